"""Runs operational events while clients call, and reports each one as a row of a table."""

import time
from collections import Counter
from collections.abc import Callable

from rich.console import Console

from tests.operations.clients import Clients, WasGone, longest, that_count

QUIET_SECONDS = 5.0
"""How long the clients are observed after each event."""

console = Console(highlight=False)


class Table:
    """The table, with one row for each event."""

    def __init__(self, **more_clients: str) -> None:
        """`more_clients` are the headings of further columns, by the name of their client."""
        self._clients = {"konik": "longest call, Konik's client", "published": "LittleHorse's client"} | more_clients
        headings = ["event", "until all are ready", *self._clients.values(), "errors"]
        self.rows = [f"| {' | '.join(headings)} |", "|---" * len(headings) + "|"]
        self.errors = 0

    def without_calls(self, what: str, event: Callable[[], None]) -> None:
        """Runs an event while no client calls, and adds a row."""
        console.print(f"{what} …")
        started = time.time()
        event()
        self.rows.append(f"| {what} | {time.time() - started:.0f} s |" + " |" * (len(self._clients) + 1))

    def under_calls(
        self, event: Callable[[], None], clients: Clients, was_gone: WasGone, settle: Callable[[], None] = lambda: None
    ) -> None:
        """Runs an event, which its docstring names, and adds a row. `settle` waits for calls that are still pending."""
        what, started = str(event.__doc__), time.time()
        console.print(f"{what} …")
        event()
        took = time.time() - started
        time.sleep(QUIET_SECONDS)
        settle()
        calls = [call for call in that_count(clients.calls, was_gone) if call.at + call.took >= started]
        failed = Counter(f"{call.client} at {call.server}: {call.error}" for call in calls if call.error is not None)
        for error, times in failed.items():
            console.print(f"  {times} times {error}")
        self.errors += failed.total()
        slowest = " | ".join(f"{longest(calls, client):.2f} s" for client in self._clients)
        self.rows.append(f"| {what} | {took:.0f} s | {slowest} | {failed.total()} |")
        console.print(self.rows[-1], markup=False)

    def end(self, clients: Clients) -> bool:
        """Adds the number of lost runs, and returns whether there were no losses and no errors."""
        found = clients.ask("check")
        clients.end()
        self.rows += ["", f"Runs acknowledged: {found['acknowledged']:,}. Lost: {found['lost']:,}."]
        return bool(found["lost"] == self.errors == 0)
