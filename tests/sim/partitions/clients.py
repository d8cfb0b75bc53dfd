"""Clients whose work crosses partitions: correlation keys, event queues, changes of definitions and searches."""

from collections import Counter
from functools import partial
from typing import TYPE_CHECKING, Final

from google.protobuf.message import Message
from littlehorse.workflow import Workflow, WorkflowThread

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventDefRequest
from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.ids_pb2 import CorrelatedEventId, TaskDefId, VariableId, WfRunId
from konik.api.pb.metadata_requests_pb2 import DeleteTaskDefRequest, PutTaskDefRequest, PutWfSpecRequest
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.runs_pb2 import TerminateWfRunRequest
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.entry import Result
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from tests.sim.guarantees import SEARCH_PAGE, query
from tests.sim.world import Violation

if TYPE_CHECKING:
    from tests.sim.partitions.cluster import Partitioned

QUEUED: Final = "queued"
"""The name of the ExternalEventDef with a queue, and of the WfSpec that takes one event from it."""
SINGLE: Final = "single"
"""The same for an event without a queue, which its first correlation deletes."""
KEYS: Final = ("left", "middle", "right")


def definitions() -> list[tuple[str, Message]]:
    return [
        *_taking(QUEUED, CorrelatedEventConfig(queue_limit=1_000)),
        *_taking(SINGLE, CorrelatedEventConfig(delete_after_first_correlation=True)),
    ]


def _taking(name: str, config: CorrelatedEventConfig) -> list[tuple[str, Message]]:
    def take(thread: WorkflowThread) -> None:
        key, item = thread.declare_str("key").required(), thread.declare_int("item")
        item.assign(thread.wait_for_event(name, correlation_id=key))

    event_def = PutExternalEventDefRequest(name=name, correlated_event_config=config)
    wf_spec = PutWfSpecRequest.FromString(Workflow(name, take).compile().SerializeToString())
    return [("PutExternalEventDef", event_def), ("PutWfSpec", wf_spec)]


class QueueUser:
    """Puts numbered events into queues, and starts one WfRun for each that takes an event from the same queue."""

    def __init__(self, cluster: "Partitioned", pause: float) -> None:
        self._cluster, self._pause = cluster, pause
        self._keys: list[str] = []
        """The key of each event and of its WfRun, by their number."""
        self._completed = 0
        """The WfRuns below this number are known to have completed."""

    def begin(self) -> None:
        cluster, world = self._cluster, self._cluster.world
        if not cluster.is_faulty:
            return
        number, key = len(self._keys), world.random.choice(KEYS)
        self._keys.append(key)
        cluster.counts["queued events"] += 1
        event = PutCorrelatedEventRequest(key=key)
        event.external_event_def_id.name, event.content.int = QUEUED, number
        run = RunWfRequest(wf_spec_name=QUEUED, id=_taker(number))
        run.variables["key"].str = key
        world.after(world.between(0, 0.3), partial(cluster.call, "PutCorrelatedEvent", event))
        world.after(world.between(0, 0.3), partial(cluster.call, "RunWf", run))
        world.after(world.between(0, 2) * self._pause, self.begin)

    def is_done(self) -> bool:
        while self._completed < len(self._keys):
            id = _taker(self._completed)
            found = query(self._cluster.home(id).machine, "GetWfRun", WfRunId(id=id))
            if found.code is not Code.OK or WfRun.FromString(found.body).status != COMPLETED:
                return False
            self._completed += 1
        return True

    def check(self) -> None:
        """Each event has gone to exactly one WfRun of its key."""
        taken = Counter[tuple[int, str]]()
        for number, key in enumerate(self._keys):
            id = VariableId(wf_run_id=WfRunId(id=_taker(number)), name="item")
            found = query(self._cluster.home(id.wf_run_id.id).machine, "GetVariable", id)
            taken[Variable.FromString(found.body).value.int, key] += 1
        if taken != (put := Counter(enumerate(self._keys))):
            raise Violation(f"events that no run has taken: {put - taken}; taken too often: {taken - put}")


def _taker(number: int) -> str:
    return f"taker-{number}"


class Terminator:
    """Terminates a WfRun that waits for a key, then puts an event for that key, and starts a WfRun that needs it."""

    def __init__(self, cluster: "Partitioned", pause: float) -> None:
        self._cluster, self._pause = cluster, pause
        self._count = 0

    def begin(self) -> None:
        cluster, world = self._cluster, self._cluster.world
        if not cluster.is_faulty:
            return
        key = f"key-{self._count}"
        self._count += 1
        cluster.counts["abandoned waits"] += 1
        terminated, successor = (RunWfRequest(wf_spec_name=SINGLE, id=f"{role}-{key}") for role in ("quitter", "heir"))
        terminated.variables["key"].str = successor.variables["key"].str = key
        self._call_in_turn(
            ("RunWf", terminated),
            ("TerminateWfRun", TerminateWfRunRequest(wf_run_id=WfRunId(id=terminated.id))),
            ("PutCorrelatedEvent", PutCorrelatedEventRequest(key=key, external_event_def_id={"name": SINGLE})),
            ("RunWf", successor),
        )
        world.after(world.between(0, 2) * self._pause, self.begin)

    def _call_in_turn(self, *calls: tuple[str, Message]) -> None:
        if calls:
            self._cluster.call(*calls[0], lambda _: self._call_in_turn(*calls[1:]))

    def is_done(self) -> bool:
        """Each successor has got its event. If one was lost, the cluster never comes to rest."""
        for id in (f"heir-key-{number}" for number in range(self._count)):
            found = query(self._cluster.home(id).machine, "GetWfRun", WfRunId(id=id))
            if found.code is not Code.OK or WfRun.FromString(found.body).status != COMPLETED:
                return False
        return True

    def check(self) -> None:
        """No key still has the event that its successor has taken."""
        for number in range(self._count):
            id = CorrelatedEventId(key=f"key-{number}", external_event_def_id={"name": SINGLE})
            if any(query(group.machine, "GetCorrelatedEvent", id).code is Code.OK for group in self._cluster.groups):
                raise Violation(f"{id.key} still has the event that a run has taken")


class Registrar:
    """Registers and deletes TaskDefs. Once a change is answered, it expects every partition to show it."""

    def __init__(self, cluster: "Partitioned", pause: float) -> None:
        self._cluster, self._pause = cluster, pause
        self._count = 0
        self._deleted: set[str] = set()
        """The names whose deletion has started."""
        self._is_busy = False

    def begin(self) -> None:
        self._is_busy = self._cluster.is_faulty
        if not self._is_busy:
            return
        name = f"passing-{self._count}"
        if self._count and name not in self._deleted and self._cluster.world.chance(0.5):
            self._deleted.add(name)
            request = DeleteTaskDefRequest(id=TaskDefId(name=name), force=True)
            self._cluster.call("DeleteTaskDef", request, lambda _: self._on_answer(name, Code.NOT_FOUND))
        else:
            self._count += 1
            name = f"passing-{self._count}"
            self._cluster.call("PutTaskDef", PutTaskDefRequest(name=name), lambda _: self._on_answer(name, Code.OK))

    def _on_answer(self, name: str, expected: Code) -> None:
        def then(number: int, node: str, found: Result) -> None:
            self._cluster.counts["copies read"] += 1
            if found.code is not expected and (expected is Code.NOT_FOUND or name not in self._deleted):
                raise Violation(f"after its change was answered, partition {number} answers {found} for {name}")

        for group in self._cluster.groups:
            if (node := group.serving()) is not None:
                node.read("GetTaskDef", TaskDefId(name=name), partial(then, group.number))
        self._cluster.world.after(self._cluster.world.between(0, 2) * self._pause, self.begin)

    def is_done(self) -> bool:
        return not self._is_busy

    def check(self) -> None:
        """Partition 0 has exactly the TaskDefs that were not deleted. The cluster compares the others with it."""
        for name in (f"passing-{number + 1}" for number in range(self._count)):
            found = query(self._cluster.groups[0].machine, "GetTaskDef", TaskDefId(name=name))
            if (found.code is Code.OK) == (name in self._deleted):
                raise Violation(f"partition 0 answers {found} for {name}")


class Searcher:
    """Pages through all WfRuns. A search must return each run once, and every run that was acknowledged before it."""

    def __init__(self, cluster: "Partitioned", pause: float) -> None:
        self._cluster, self._pause = cluster, pause

    def begin(self) -> None:
        cluster, world = self._cluster, self._cluster.world
        if cluster.is_faulty:
            self._ask(SearchWfRunRequest(limit=SEARCH_PAGE), set(cluster.guarantees.started), Counter())
            world.after(world.between(0, 2) * self._pause, self.begin)

    def _ask(self, request: SearchWfRunRequest, acknowledged: set[str], found: Counter[str]) -> None:
        def on_page(gateway: str, result: Result) -> None:
            if result.code is not Code.OK:
                raise Violation(f"{gateway} answers a search with {result}")
            page = WfRunIdList.FromString(result.body)
            found.update(map(keys.wf_run_text, page.results))
            if page.HasField("bookmark"):
                self._ask(SearchWfRunRequest(limit=request.limit, bookmark=page.bookmark), acknowledged, found)
                return
            self._cluster.counts["searches checked"] += 1
            missing, repeated = acknowledged - found.keys(), [id for id, times in found.items() if times > 1]
            if missing or repeated:
                raise Violation(f"a search has missed {sorted(missing)}, and has repeated {repeated}")

        self._cluster.read("SearchWfRun", request, on_page)

    def is_done(self) -> bool:
        return True

    def check(self) -> None:
        """Each search is checked at its last page."""
