"""Clients that change and read shared ledgers concurrently through any node, and record their histories."""

from collections.abc import Hashable, Iterable, Iterator
from math import inf
from typing import TYPE_CHECKING, NamedTuple

from konik.api.pb.event_requests_pb2 import PutExternalEventRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ExternalEventList, ListExternalEventsRequest
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.statemachine.entry import Result
from konik.statemachine.rejection import Code
from tests.linearisability.checker import Operation, Outcome, check
from tests.linearisability.ledger import Ledger
from tests.sim.clients import Call
from tests.sim.world import Violation

if TYPE_CHECKING:
    from tests.sim.nodes import Nodes


class Pending(NamedTuple):
    ledger: str
    called: float
    input: Hashable


class LedgerClient:
    """Writes, reads and clears ledgers, one call at a time, for as long as there are faults."""

    def __init__(self, cluster: "Nodes", name: str, ledgers: int, pause: float) -> None:
        self.cluster, self.name, self._ledgers, self._pause = cluster, name, ledgers, pause
        self._written = 0
        self.pending: Pending | None = None
        """The command that has no answer yet."""

    def begin(self) -> None:
        if not self.cluster.is_faulty:
            return
        draw = self.cluster.world.random
        ledger = f"ledger-{draw.randrange(self._ledgers)}"
        what = draw.choice(("write", "write", "read", "read", "read", "clear"))
        if what == "read":
            self._read(ledger)
        elif what == "clear":
            self._command(ledger, what, "DeleteWfRun", DeleteWfRunRequest(id=WfRunId(id=ledger)), {Code.OK: "cleared"})
        else:
            self._write(ledger)

    def _next(self) -> None:
        self.cluster.world.after(self.cluster.world.between(0, 2) * self._pause, self.begin)

    def _write(self, ledger: str) -> None:
        """Writes a new guid, or sometimes repeats the last one."""
        if self.cluster.world.chance(0.8):
            self._written += 1
        guid = f"{self.name}-{self._written}"
        request = PutExternalEventRequest(wf_run_id=WfRunId(id=ledger), guid=guid)
        request.external_event_def_id.name = "go"
        outputs = {Code.OK: "written", Code.ALREADY_EXISTS: "exists"}
        self._command(ledger, ("write", guid), "PutExternalEvent", request, outputs)

    def _command(
        self,
        ledger: str,
        input: Hashable,
        method: str,
        request: PutExternalEventRequest | DeleteWfRunRequest,
        outputs: dict[Code, str],
    ) -> None:
        self.pending = Pending(ledger, called := self.cluster.world.now, input)

        def then(result: Result) -> None:
            self.pending = None
            self._record(ledger, called, input, outputs[result.code])
            self._next()

        Call(self.cluster, method, request, then, once=True).send()

    def _read(self, ledger: str) -> None:
        """Reads at one node. If that node dies, the read is left out of the history."""
        called = self.cluster.world.now

        def then(server: str, found: Result) -> None:
            guids = (event.id.guid for event in ExternalEventList.FromString(found.body).results)
            self._record(ledger, called, "read", tuple(sorted(guids)))

        self.cluster.read("ListExternalEvents", ListExternalEventsRequest(wf_run_id=WfRunId(id=ledger)), then)
        self._next()

    def _record(self, ledger: str, called: float, input: Hashable, output: Hashable) -> None:
        self.cluster.counts["ledger calls"] += 1
        history = self.cluster.histories.setdefault(ledger, [])
        history.append(Operation(self.name, called, self.cluster.world.now, input, output))


def unanswered_commands(ledger_clients: Iterable[LedgerClient]) -> Iterator[tuple[str, Operation]]:
    """Yields each unanswered command with its ledger. It may have taken effect, or may still do so."""
    for client in ledger_clients:
        if (it := client.pending) is not None:
            yield it.ledger, Operation(client.name, it.called, inf, it.input, None)


def check_ledgers(histories: dict[str, list[Operation]], ledger_clients: Iterable[LedgerClient]) -> None:
    """Raises Violation if a history is not linearisable, or if the checker cannot decide."""
    unanswered = list(unanswered_commands(ledger_clients))
    for ledger, history in sorted(histories.items()):
        verdict = check(Ledger(), [*history, *(operation for where, operation in unanswered if where == ledger)])
        if verdict.outcome is not Outcome.LINEARISABLE:
            raise Violation(f"{ledger} is not linearisable: {verdict}")
