"""The guarantees for clients and workers, checked during the faults and when the cluster is idle."""

from collections import Counter
from typing import TYPE_CHECKING

from google.protobuf.message import Message

from konik.api.pb.enums_pb2 import COMPLETED, TASK_PENDING, TASK_SCHEDULED
from konik.api.pb.ids_pb2 import TaskRunId, VariableId, WfRunId
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import WfRun
from konik.cluster.callers.polls import PollStream
from konik.statemachine.entry import Process, Result
from konik.statemachine.machine import Machine
from konik.statemachine.rejection import Code
from konik.statemachine.runs.tasks.tickets import in_row
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TICKETS
from konik.statemachine.storage.transaction import Readable
from tests.sim.workload import FIRST, TASKS, WF_SPECS
from tests.sim.world import Violation

if TYPE_CHECKING:
    from tests.sim.node import Node

Attempt = tuple[str, str, int]
"""The run's id, the task's guid and the attempt's number."""

RequestKey = tuple[str, str]
"""A tenant and a request id."""


class Guarantees:
    def __init__(self) -> None:
        self._states: dict[int, int | None] = {}  # index -> the state checksum after that entry
        self._delivered: set[Attempt] = set()
        self._completed: set[str] = set()
        self.running: list[str] = []
        self._results: dict[RequestKey, Result] = {}
        self.started: dict[str, int] = {}  # acknowledged run -> its initial value of `n`
        self.lost: set[str] = set()  # acknowledged runs that a recovery or a restore has lost
        self.lost_attempts: set[Attempt] = set()

    # during the faults

    def state(self, node: str, index: int, sum: int | None) -> None:
        """The same log gives the same state."""
        known = self._states.setdefault(index, sum)
        if known != sum:
            raise Violation(f"the state of {node} differs after entry {index}")

    def delivered(self, attempt: Attempt) -> None:
        """An attempt is delivered at most once."""
        if attempt in self._delivered:
            raise Violation(f"{attempt} is delivered a second time")
        self._delivered.add(attempt)

    def answered(self, request: RequestKey, result: Result) -> None:
        """A request id has one result, whichever node answers."""
        known = self._results.setdefault(request, result)
        if known != result:
            raise Violation(f"request {request} was answered {known} and now {result}")

    def read(self, node: str, wf_run: str, found: Result) -> None:
        """Every read after an acknowledgement finds the run."""
        if found.code is not Code.OK:
            raise Violation(f"{node} does not find {wf_run}, which was acknowledged: {found}")

    def limit_to_state(self, index: int, committed: int, sum: int, state: Readable, machine: Machine) -> None:
        """Limits the guarantees to the surviving node's state after entry `index`.

        Its log is known to equal the others' up to `committed`. A later request may have had another result in the old
        cluster, so an answer stays guaranteed only if this state has it.
        """
        self._states = {place: known for place, known in self._states.items() if place <= committed}
        self.state("the surviving node", index, sum)
        self._results = {id: result for id, result in self._results.items() if has_result(state, id, result)}
        lost = {id for id in self.started if query(machine, "GetWfRun", WfRunId(id=id)).code is not Code.OK}
        self.started = {id: initial for id, initial in self.started.items() if id not in lost}
        self.lost |= lost
        self.lost_attempts |= {attempt for attempt in self._delivered if not _was_assigned(machine, attempt)}
        self._delivered -= self.lost_attempts
        self._completed.clear()

    @property
    def answers(self) -> dict[RequestKey, Result]:
        return dict(self._results)

    # at rest

    def is_done(self, machine: Machine) -> bool:
        """Returns whether all acknowledged runs have completed."""
        self.running = [id for id in self.started if id not in self._completed]
        for id in self.running:
            if _status(machine, id) != COMPLETED:
                return False
            self._completed.add(id)
        return True

    def at_rest(self, nodes: list["Node"], streams: list[tuple[Process, PollStream]]) -> None:
        """Checks an idle cluster: equal states, no pending work, and correct results."""
        first, *others = [dict(_pairs(node)) for node in nodes]
        for node, pairs in zip(nodes[1:], others, strict=True):
            if pairs != first:
                other = sorted(key for key in pairs.keys() | first.keys() if pairs.get(key) != first.get(key))
                raise Violation(f"{node.name} differs from {nodes[0].name} in {other[:5]}")
        for node in nodes:
            self._check_nothing_is_pending(node)
        self._check_tickets(streams, nodes[0])
        pending = keys.ASSIGNED, keys.TASK_QUEUE + keys.text(FIRST)  # The other tenant has no workers.
        if left := [key for key in first if key.startswith(pending)]:
            raise Violation(f"tasks are still queued or assigned: {left}")
        for id, initial in self.started.items():
            self._check_result(nodes[0], id, initial)
        for node in nodes:
            self._check_search(node)

    def _check_search(self, node: "Node") -> None:
        """A search for completed runs finds every acknowledged run."""
        assert node.services is not None
        machine = node.services.machine
        completed = (found(machine, SearchWfRunRequest(wf_spec_name=name, status=COMPLETED)) for name in WF_SPECS)
        if missing := self.started.keys() - set[str]().union(*completed):
            raise Violation(f"{node.name} does not find {sorted(missing)} among the completed runs")

    def _check_nothing_is_pending(self, node: "Node") -> None:
        services = node.services
        assert services is not None
        left = (
            services.callers.proposer.waiting,
            services.callers.proposer.inbox,
            services.callers.reads.waiting,
            services.callers.polls.unsettled,
        )
        if any(left):
            raise Violation(f"{node.name} still has {left} calls, forwarded commands, reads and deliveries")

    def _check_tickets(self, streams: list[tuple[Process, PollStream]], node: "Node") -> None:
        """The state has exactly one ticket for each open poll."""
        held = Counter((*process, stream.id, number) for process, stream in streams for number in stream.open)
        waiting = Counter[tuple[str, bytes, int, int]]()
        for _, raw in node.store.scan(keys.TICKET, keys.after(keys.TICKET)):
            found = TICKETS.parse(raw)
            waiting.update((found.node, found.nonce, each.stream, each.number) for each in in_row(raw))
        if held != waiting:
            raise Violation(f"lost tickets: {held - waiting}, extra tickets: {waiting - held}")

    def _check_result(self, node: "Node", id: str, initial: int) -> None:
        """Each task adds one, so the result shows whether each report was accepted once."""
        assert node.services is not None
        machine = node.services.machine
        variable = Variable.FromString(
            query(machine, "GetVariable", VariableId(wf_run_id=WfRunId(id=id), name="n")).body
        )
        if variable.value.int != initial + TASKS:
            raise Violation(f"{id} started with {initial} and finished with {variable.value.int}")


SEARCH_PAGE = 7


def _pairs(node: "Node") -> list[tuple[bytes, bytes]]:
    tables = range(255)
    return [pair for table in tables for pair in node.store.scan(bytes([table]), bytes([table + 1]))]


def query(machine: Machine, method: str, request: Message, tenant: str = FIRST) -> Result:
    return machine.query(method, tenant, "anonymous", request.SerializeToString())


def found(machine: Machine, request: SearchWfRunRequest, tenant: str = FIRST) -> set[str]:
    """Returns the ids of all runs that a search finds, on all its pages."""
    request.limit = SEARCH_PAGE
    ids: set[str] = set()
    while True:
        page = WfRunIdList.FromString(query(machine, "SearchWfRun", request, tenant).body)
        ids.update(map(keys.wf_run_text, page.results))
        if not page.HasField("bookmark"):
            return ids
        request.bookmark = page.bookmark


def has_result(state: Readable, request: RequestKey, answer: Result) -> bool:
    """Returns whether the state has this result for the request id, so that the request would not run again."""
    tenant, id = request
    record = state.get(keys.CLIENT_RESULT + b"".join(map(keys.text, (tenant, "anonymous", id))))
    return record is not None and record.endswith(answer.message.encode() + answer.body)


def _was_assigned(machine: Machine, attempt: Attempt) -> bool:
    run, guid, number = attempt
    found = query(machine, "GetTaskRun", TaskRunId(wf_run_id=WfRunId(id=run), task_guid=guid))
    attempts = TaskRun.FromString(found.body).attempts
    return number < len(attempts) and attempts[number].status not in (TASK_SCHEDULED, TASK_PENDING)


def _status(machine: Machine, id: str) -> int:
    found = query(machine, "GetWfRun", WfRunId(id=id))
    return int(WfRun.FromString(found.body).status)
