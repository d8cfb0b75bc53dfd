"""What happens to a cluster while clients call, as the rows of a table."""

import time
from collections import Counter
from collections.abc import Callable

from rich.console import Console

from tests.operations.clients import Clients, WasGone, longest, that_count

QUIET_SECONDS = 5.0
"""How long to look on after each event."""

console = Console(highlight=False)


class Table:
    """Grows with each event."""

    def __init__(self, **more_clients: str) -> None:
        """`more_clients` are the headings of further columns, by the name of their client."""
        self._clients = {"konik": "longest call, Konik's client", "published": "published client"} | more_clients
        headings = ["event", "until all are ready", *self._clients.values(), "errors"]
        self.rows = [f"| {' | '.join(headings)} |", "|---" * len(headings) + "|"]
        self.errors = 0

    def without_calls(self, what: str, event: Callable[[], None]) -> None:
        """Has something happen while nobody calls."""
        console.print(f"{what} …")
        began = time.time()
        event()
        self.rows.append(f"| {what} | {time.time() - began:.0f} s |" + " |" * (len(self._clients) + 1))

    def under_calls(
        self, event: Callable[[], None], clients: Clients, was_gone: WasGone, settle: Callable[[], None] = lambda: None
    ) -> None:
        """Runs an event, which its docstring names, and adds a row. `settle` waits for calls that are still pending."""
        what, began = str(event.__doc__), time.time()
        console.print(f"{what} …")
        event()
        took = time.time() - began
        time.sleep(QUIET_SECONDS)
        settle()
        calls = [call for call in that_count(clients.calls, was_gone) if call.at + call.took >= began]
        failed = Counter(f"{call.client} at {call.server}: {call.error}" for call in calls if call.error is not None)
        for error, times in failed.items():
            console.print(f"  {times} times {error}")
        self.errors += failed.total()
        slowest = " | ".join(f"{longest(calls, client):.2f} s" for client in self._clients)
        self.rows.append(f"| {what} | {took:.0f} s | {slowest} | {failed.total()} |")
        console.print(self.rows[-1], markup=False)

    def end(self, clients: Clients) -> bool:
        """Notes what is lost of what was acknowledged; whether all was well."""
        found = clients.ask("check")
        clients.end()
        self.rows += ["", f"Of {found['acknowledged']} WfRuns that were acknowledged {found['lost']} were lost."]
        return bool(found["lost"] == self.errors == 0)
