"""The clusters that are explored: real state machines in memory, whose state can be saved and restored."""

from contextlib import contextmanager
from itertools import count, product
from unittest.mock import patch

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.forms_pb2 import GuestRequest
from konik.api.pb.ids_pb2 import CorrelatedEventId, ExternalEventDefId, WfRunId
from konik.api.pb.incidents_pb2 import IncidentList, ListIncidentsRequest
from konik.api.pb.limits_pb2 import GetLimitKeyRequest, LimitKeyDetails
from konik.api.pb.permits_pb2 import LimitId
from konik.api.pb.run_requests_pb2 import ResumeWfRunRequest
from konik.api.pb.task_requests_pb2 import PollTaskResponse
from konik.api.pb.task_run_pb2 import TaskRun
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_workflows
from konik.statemachine import limits
from konik.statemachine.limits import budget
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import DEFINITIONS, WF_RUNS
from konik.statemachine.topology import slots
from konik.testing.client import EngineClient
from konik.testing.engine import Endless, Engine, MemoryView
from konik.testing.guests import as_guest, provide_public_url
from tests.engine.partitions import routed
from tests.engine.partitions.harness import Partitioned
from tests.explorer import library
from tests.explorer.constructs import RoutedTask
from tests.explorer.library import call_of
from tests.explorer.variants import NamedChild

LIMITS = {"INTERRUPT_HANDLERS_MAX": 2, "REQUESTS_QUEUED_MAX": 2}
"""The limits that users meet, low enough for a few stimuli to reach them."""

TICKETS = 4
SETTLING_MS_MAX = 100

_BOOKKEEPING = frozenset(
    table[0]
    for table in (
        *(keys.META, keys.SESSION, keys.SESSION_RESULT, keys.METRIC_COUNT, keys.METRIC_WINDOW),
        *(keys.TICKET, keys.TICKET_PLACE, keys.ASSIGNED),
    )
)
"""Tables that record how a state was reached, and that no run reads."""


def _evict(machine, changed):
    """Compiled WfSpecs stay cached unless a switch rule changes, because a revision always has the same code."""
    plans = machine._transactions.plans
    for key in changed:
        if (table := key[:1]) == keys.SWITCH_RULE:
            machine.replaced()
        elif table == keys.WF_SPEC:
            plans.links.clear()
        elif table in DEFINITIONS or table == keys.TASK_SET:
            plans.evict(key)


class OnePartition:
    """Each call returns when the cluster has nothing left to do."""

    limits = LIMITS
    run_id, key = "run", "key"
    is_connected = True
    loses_results = False

    def __init__(self, program):
        self.program = program
        self.engines = self._start()
        self.replaced = {}
        """By the step that has started it, each replaced child as the API has last shown it."""
        if program.find(NamedChild):
            self.home.view.write = self._write_and_keep_replaced
        for version in filter(None, (program.revised, program)):
            workflows = [library.next_waiter.compiled, *version.workflows]
            for engine, workflow in product(self.engines, workflows):
                provide_public_url(engine, workflow.request)
            run_blocking(register_workflows(EngineClient(self.engines[0]), workflows, is_deploy=True))
        self._settle()
        self.start_worker()

    def _start(self):
        return [Engine()]

    def deploy(self, version):
        """Makes a version of the program current again, under the next revision. Returns its WfSpecs."""
        specs = run_blocking(register_workflows(EngineClient(self.engines[0]), version.workflows, is_deploy=True))
        self._settle()
        return specs

    def _write_and_keep_replaced(self, changes):
        """One log entry can end a child and replace it. No query between two entries would see its last steps."""
        view = self.home.view
        for key, value in changes.items():
            if value and key.startswith(keys.WF_RUN) and key[keys.end_of_wf_run(key) :] == keys.PART_WF_RUN:
                old, new = WF_RUNS.parse(view.get(key) or value), WF_RUNS.parse(value)
                if old.incarnation != new.incarnation:
                    past = Engine()
                    past.view.restore(view.pairs)
                    self.replaced = self.replaced | {old.parent_trigger.triggering_node_run.SerializeToString(): past}
        MemoryView.write(view, changes)

    @classmethod
    def lowered_limits(cls):
        """A context manager. It must be active while such a cluster is used."""
        return patch.multiple(limits, **cls.limits)

    @property
    def home(self):
        """The partition of the run."""
        return self.engines[-1]

    @property
    def now_ms(self):
        return self.home.now_ms

    def call(self, method, request, response=None):
        """Runs a command or a query. Raises Refused."""
        if METHODS[method].kind is MethodKind.QUERY:
            return self.get(method, request, response)
        answer = self._command(method, request, response)
        self._settle()
        return answer

    def get(self, method, request, response):
        """Answers a query about a run."""
        return self.home.get(method, request, response)

    def call_as_guest(self, method, form, response=Empty, **fields):
        """Uses the grant of the form's notification. Raises Refused."""
        sent = next(event.task_executed.task_run for event in form.events if event.HasField("task_executed"))
        request = GuestRequest(
            grant=self.get("GetTaskRun", sent, TaskRun).source.user_task_trigger.guest_grant, **fields
        )
        request.grant.expiry_ms = limits.TIME_MS_MAX
        with as_guest(self.home):
            is_query = METHODS[method].kind is MethodKind.QUERY
            answer = (self.home.get if is_query else self.home.call)(method, request, response)
        if not is_query:
            self._settle()
        return answer

    def _command(self, method, request, response):
        return self.home.call(method, request, response)

    def _settle(self):
        """The engine starts a timer for the next millisecond where it means "at once, but in a later entry"."""
        for _ in range(SETTLING_MS_MAX):
            self._deliver()
            if self._next_due_ms() > self.now_ms + 1:
                return
            self._set_clock(self.now_ms + 1)
        raise Endless(f"the cluster still has work after {SETTLING_MS_MAX} ms")

    def _deliver(self):
        self.home.settle()

    def _next_due_ms(self):
        return min(each.next_due_ms() or limits.TIME_MS_MAX for each in self.engines)

    def _set_clock(self, time_ms):
        for each in self.engines:
            each.wait_until(time_ms)

    def incidents(self):
        return self.get("ListIncidents", ListIncidentsRequest(), IncidentList).results

    def limit(self, name):
        return self.engines[0].get(
            "GetLimitKey", GetLimitKeyRequest(id={"name": name, "key": self.key}), LimitKeyDetails
        )

    def resume_after_lost_locks(self):
        """Plays an operator who lets a rescued run continue, although another branch has had its lock."""
        while lost := [each for each in self.incidents() if "may have taken" in each.pattern]:
            self.call("ResumeWfRun", ResumeWfRunRequest(wf_run_id=lost[0].latest.wf_run_id), Empty)
            if lost[0] in self.incidents():  # A handler holds the thread.
                return

    def advance(self, until_ms):
        """Moves the clock. Each timer fires at its own time."""
        while self.now_ms < until_ms:
            self._set_clock(min(until_ms, self._next_due_ms()))
            self._settle()

    def start_worker(self):
        self.home.offer(*self.program.tasks * TICKETS, revision=limits.TASK_DEF_REVISIONS_MAX)
        if self.program.find(RoutedTask):
            for _ in range(TICKETS):
                self._poll(library.limited.name, library.QUEUE)

    def _poll(self, task, queue):
        self.home.offer(task, queue=queue, revision=limits.TASK_DEF_REVISIONS_MAX)

    def _queue_of(self, scheduled):
        site = self.program.sites[int(call_of(scheduled).rpartition("/")[2])]
        return library.QUEUE if site.is_a(RoutedTask) else ""

    def stop_worker(self):
        self.home.begin_term(self.home.machine.term + 1)  # A term starts without tickets.

    def deliveries(self):
        """Returns the attempts that the worker has received since the last call, and polls again."""
        found, engine = [], self.home
        while engine.deliveries:
            new = [PollTaskResponse.FromString(each.response()).result for each in engine.deliveries]
            engine.deliveries.clear()
            for each in new:
                self._poll(each.task_def_id.name, self._queue_of(each) if self.program.limits else "")
            found += new
        return found

    def snapshot(self):
        engines = [(each.view.snapshot(), each.index, each.now_ms, each.number, each.tickets) for each in self.engines]
        return engines, self.is_connected, self.replaced

    def restore(self, snapshot):
        engines, self.is_connected, self.replaced = snapshot
        for engine, (view, *counters) in zip(self.engines, engines, strict=True):
            changed = {key for key, _ in engine.view.pairs.items() ^ view.items()}
            engine.view.restore(view)
            _evict(engine.machine, changed)
            engine.index, engine.now_ms, engine.number, engine.tickets = counters
            engine.deliveries.clear()
            engine.effects.clear()

    @contextmanager
    def fork(self):
        """Undoes everything that the block does."""
        snapshot = self.snapshot()
        try:
            yield
        finally:
            self.restore(snapshot)

    def state(self):
        """A value that is equal for two clusters that will behave alike."""
        return tuple(
            frozenset([pair for pair in each.view.pairs.items() if pair[0][0] not in _BOOKKEEPING])
            for each in self.engines
        )


class SmallBatches(OnePartition):
    """Splits all work into the smallest portions, so that each kind of continuation is needed."""

    limits = LIMITS | {
        "FUEL_PER_SHARE": 1_500,
        "SENT_PER_ENTRY_MAX": 1,
        "WOKEN_PER_TRANSACTION_MAX": 1,
        "FORWARDED_PER_TRANSACTION_MAX": 1,
        "DELETED_PER_TRANSACTION_MAX": 4,
        "FUEL_PER_SLICE": 250,
    }

    def _start(self):
        """Computations are sliced only while the partition counts as shared."""
        engine = Engine()
        engine.view.put(budget._ACTIVITY_KEY, keys.long(limits.TIME_MS_MAX) + engine.tenant.encode())
        return [engine]


class TwoPartitions(OnePartition):
    """The run is in one partition, and the key of its events and limits is in the other, as is a run with that id."""

    def _start(self):
        self._cluster = cluster = Partitioned(2)
        self.run_id = cluster.run_id(1)
        self.key = next(key for number in count() if self._is_in_first_partition(key := f"key-{number}"))
        return cluster.partitions

    def _is_in_first_partition(self, key):
        ids = (CorrelatedEventId(key=key, external_event_def_id=ExternalEventDefId(name=e)) for e in library.EVENTS)
        homes = [slots.of_correlation("default", id) for id in ids]
        homes += [slots.of_limit("default", LimitId(name=name, key=key)) for name in self.program.limits]
        homes.append(slots.of_wf_run("default", WfRunId(id=key)))
        return all(self._cluster.routing.owner(each) == 0 for each in homes)

    def _command(self, method, request, response):
        answer = routed.call(self._cluster, method, request, response)
        for each in self.engines:
            if each.unexpected:
                raise each.unexpected.pop()
        return answer

    def _deliver(self):
        if self.is_connected:
            self._cluster.deliver()
        for each in self.engines:
            each.settle()

    def connect(self, is_connected):
        """While the partitions are not connected, their messages to each other stay in their outboxes."""
        self.is_connected = is_connected
        self._settle()

    def carry(self, sender):
        """Delivers the outbox of one partition, but not the answers."""
        self._cluster.carry(sender)
        self._settle()


class WithOutages(OnePartition):
    """`laws/outages.py` takes it down after every stimulus."""

    def be_down_until(self, time_ms):
        """Moves the clock without a log entry, so that the timers up to that time fire late."""
        for engine in self.engines:
            engine.now_ms = time_ms
        self._settle()


class WithOutagesInTwoPartitions(TwoPartitions, WithOutages):
    pass


class Erasing(OnePartition):
    """`laws/erasure.py` tries to erase its run after every stimulus, in batches of five keys."""

    limits = LIMITS | {"WORK_PER_ERASED_KEY": limits.WORK_PER_PHASE_MAX // 5}


class ErasingInTwoPartitions(TwoPartitions, Erasing):
    pass
