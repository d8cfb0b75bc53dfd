"""Callers who start runs with events and queue events for keys, and repeat every call.

Each letter is a number. One that was lost would leave a run waiting, and one that was delivered twice would show in a
result or be left over.
"""

from datetime import timedelta
from functools import partial

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.ids_pb2 import ExternalEventDefId, WfRunId
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Event, from_value, sleep, to_value, workflow
from konik.sdk.resources.searches import search_request
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import EXTERNAL_EVENTS
from tests.sim.clients import Call
from tests.sim.counts import stored
from tests.sim.guarantees import found, query
from tests.sim.nodes import START_SECONDS_MAX, Nodes
from tests.sim.workload import FIRST
from tests.sim.world import Violation

READERS = 2
DIRECT = 2
"""The letters that each reader gets with a start."""
QUEUED = 3
"""The letters that each reader takes from the key's queue."""

letter = Event("letter", int, queue=READERS * QUEUED)


@workflow
def reader(key: str) -> list[int]:
    """Its waits time out often, so that offers cross them, and it sleeps, so that letters queue."""
    seen = [letter.wait(f"{key}-direct") for _ in range(DIRECT)]
    while len(seen) < DIRECT + QUEUED:
        try:
            seen.append(letter.wait(key, timeout=timedelta(milliseconds=50)))
        except TimeoutError:
            sleep(timedelta(milliseconds=150))
    return seen


class Mailbox:
    """One key, and the runs that compete for its letters."""

    def __init__(self, cluster, number):
        self.cluster, self.key, self.open = cluster, f"box-{number}", 0
        self.runs = [f"{self.key}-{each}" for each in range(READERS)]

    def begin(self):
        """A reader's starts race. Each is made safe to repeat by either an event id or a request id."""
        for id in self.runs:
            start = reader.options(id=id, if_exists="use")
            self._call("RunWf", start.with_event(letter, -1, id="first").request(self.key), once=False)
            self._call("RunWf", start.with_event(letter, -2).request(self.key))
        self._queue(0)

    def _queue(self, number):
        """Sends each letter after the previous one is acknowledged, which defines their order."""
        if number < READERS * QUEUED:
            name = ExternalEventDefId(name=letter.name)
            request = PutCorrelatedEventRequest(key=self.key, external_event_def_id=name, content=to_value(number))
            self._call("PutCorrelatedEvent", request, partial(self._queue, number + 1))

    def _call(self, method, request, then=lambda: None, once=True):
        """Sends the request, and sends it again after its answer, as a caller does whose answer was lost."""
        world = self.cluster.world

        def answered(result):
            if result.code is not Code.OK:
                raise Violation(f"{method} for {self.key} is answered {result}")
            self.open -= 1
            then()
            world.after(world.between(0, 0.5), call.send)

        self.open += 1
        call = Call(self.cluster, method, request, answered, once=once)
        world.after(world.between(0, 0.1), call.send)

    def _read(self, machine):
        return [WfRun.FromString(query(machine, "GetWfRun", WfRunId(id=id)).body) for id in self.runs]

    def is_done(self, machine):
        return not self.open and all(run.status == COMPLETED for run in self._read(machine))

    def check(self, machine):
        results = [from_value(run.thread_runs[0].output) for run in self._read(machine)]
        queued = [each[DIRECT:] for each in results]
        is_in_order = all(each == sorted(each) for each in queued)
        has_direct = all(sorted(each[:DIRECT]) == [-2, -1] for each in results)
        if not (has_direct and is_in_order and sorted(sum(queued, [])) == list(range(READERS * QUEUED))):
            raise Violation(f"the readers of {self.key} have received {results}")
        if found(machine, search_request(reader.name, where={"key": self.key})) != set(self.runs):
            raise Violation(f"the readers of {self.key} are not found by their input")


class Mailboxes(Nodes):
    """A cluster with the usual faults, whose runs are those of `Mailbox`."""

    def __init__(self, *args):
        super().__init__(*args)
        self.mailboxes = []
        self._callers = []

    def _define(self):
        super()._define()
        for method, request in (("PutExternalEventDef", reader.compiled.events[0]), ("PutWfSpec", reader.compile())):
            answers = []
            Call(self, method, request, answers.append).send()
            self._until(partial(bool, answers), START_SECONDS_MAX, lambda: "the workflow could not be defined")

    def _start_faults(self):
        super()._start_faults()
        self._open_mailbox()

    def _open_mailbox(self):
        if self.is_faulty:
            self.mailboxes.append(Mailbox(self, len(self.mailboxes)))
            self.mailboxes[-1].begin()
            self.world.after(self.world.between(0, 1.2), self._open_mailbox)

    def _is_done(self):
        if not super()._is_done():
            return False
        machine = max(self.running(), key=lambda node: node.services.applier.applied).services.machine
        return all(each.is_done(machine) for each in self.mailboxes)

    def _unfinished(self):
        return f"open calls: {[(each.key, each.open) for each in self.mailboxes]}; {super()._unfinished()}"

    def _run_round(self, seconds, steps):
        super()._run_round(seconds, steps)
        node = self.nodes[0]  # All nodes have the same state now.
        for each in self.mailboxes:
            each.check(node.services.machine)
        events = stored(node.store, FIRST, EXTERNAL_EVENTS)
        unclaimed = [
            each.id for each in events if each.id.external_event_def_id.name == letter.name and not each.claimed
        ]
        if left := [*unclaimed, *node.store.scan(keys.EVENT_QUEUE, keys.after(keys.EVENT_QUEUE))]:
            raise Violation(f"letters are left over: {left}")
