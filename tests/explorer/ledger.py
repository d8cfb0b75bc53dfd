"""The ledger: what the cluster has acknowledged, what the worker has done, and what the public API shows.

The laws see nothing else of a history. Two histories with equal ledgers and equal states therefore have equal futures.
"""

from itertools import takewhile
from typing import NamedTuple

from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, HALTED
from konik.api.pb.ids_pb2 import VariableId, WfRunId
from konik.api.pb.queries_pb2 import ExternalEventList, ListExternalEventsRequest, ListNodeRunsRequest, NodeRunList
from konik.api.pb.runs_pb2 import ListThreadRunsRequest, ThreadRunList
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import INTERRUPT, WfRun
from konik.sdk.language.task_context import TaskContext
from tests.explorer.abandonment import Abandonment, Part
from tests.explorer.constructs import Child, Deadline, OnInterrupt, Restart, RetriedTask, Timeout
from tests.explorer.exchanges import Collect, Spawn
from tests.explorer.library import BACKOFF_S, call_of
from tests.explorer.programs import Program, Site

WAITS = frozenset(("external_event", "sleep", "user_task", "wait_for_condition", "acquire"))
LEAVES = WAITS | {"task", "send_event"}
STEPS = LEAVES | {"compensation", "start_multiple_threads", "wait_for_child_wf"}
CANCELLATIONS = ("Aborted", "DeadlineReached")
WARNINGS = ("The code before this step ran after", "The form was answered")
"""The starts of the warnings that the engine may log in these histories. Every other log line is a mark."""


class Outcome(NamedTuple):
    """How something has ended. Both fields are empty if it has succeeded."""

    exception: str = ""
    text: str = ""


OK = Outcome()
GIVEN_UP = Outcome("given up")
"""A rewind has stopped the step."""


class Sent(NamedTuple):
    """An acknowledged event, interrupt or request. Its content is unique."""

    name: str
    content: str
    waiters: int = 0
    """How many steps waited for it."""
    after: frozenset[str] = frozenset()
    """The interrupts that were sent before it, and whose handlers had not finished."""
    scope: str | None = None
    """The run that it is addressed to, or None if it has a key."""
    follows: frozenset[Site] = frozenset()
    """The sleeps of no time that were over in an earlier millisecond, although their threads had not moved on."""
    generation: int | None = None
    time_ms: int | None = None
    """The ledger's generation and time when it was sent. Only `fresh` has them, so that more ledgers are equal."""


class Sending(NamedTuple):
    """An event that a step has sent."""

    call: str
    step: tuple
    answer: str
    """The field of `SendEventRun.answer` that is set, if any."""


class Attempt(NamedTuple):
    call: str
    number: int
    task: str
    key: str
    scheduled: bytes
    has_succeeded: bool | None = None
    """None while the worker has it."""
    ended_ms: int = 0
    started_ms: int = 0
    is_late: bool = False
    """It has timed out, and its worker has yet to report it."""
    backs_off: bool = False
    """It has raised RetryAfter, and closed the key of `slot`."""


class Mark(NamedTuple):
    """One call of `library.mark`."""

    site: Site
    scope: str
    word: str
    value: str
    time_ms: int

    @property
    def call(self):
        return f"{self.scope}/{self.site.number}"


class Step(NamedTuple):
    """A NodeRun that is a step, or that has failed."""

    thread: tuple[Site | None, int]
    """The site of its child workflow or None, and the number of its thread."""
    position: int
    kind: str
    site: Site | None
    scope: str
    started_ms: int
    outcome: Outcome | None
    work: bytes
    """The id of its task or form, the kind of answer to its event, or the event that it has added to a batch."""
    was_held: bool = False
    held_until_ms: int | None = None
    """Set while its failure is held."""
    awaits_turn: bool = False
    """Its outcome has arrived, and its thread may not move yet."""
    was_rescued: bool = False

    @property
    def id(self):
        return self.thread, self.position

    @property
    def call(self):
        return f"{self.scope}/{self.site.number}"

    @property
    def is_in_handler(self):
        return self.site is not None and bool(self.site.inside(OnInterrupt))

    @property
    def is_cleanup(self):
        return self.site is None or self.site.is_cleanup


MAIN = (None, 0)


class Run(NamedTuple):
    id: bytes
    site: Site | None
    """The site that has started it, or None for the root."""
    status: int
    outcome: Outcome | None


class Handler(NamedTuple):
    """One call of a handler."""

    site: Site
    scope: str
    thread: int
    outcome: Outcome | None
    is_aborted: bool


class Repairs(NamedTuple):
    """What the stimuli of `repairs.py` have done to the run."""

    migrations: int = 0
    switches: int = 0
    """The deploys from now on."""
    switch_position: int = 0
    """Of the run's latest switch, where retracing begins."""
    setting: int = 0
    is_released: bool = False
    """This and `setting` are the values that were assigned to the variables of these names."""
    drafts: frozenset[bytes] = frozenset()
    """The ids of the forms in which `Work` has saved a draft."""
    refusal: str = ""
    """Why the last repair was refused, if it was."""
    rewinds: int = 0
    target: int = 0
    """The position to which the run was last rewound."""
    is_rewinding: bool = False
    abandoned_steps: tuple[Step, ...] = ()
    abandoned_marks: tuple[Mark, ...] = ()
    abandoned_children: tuple[Run, ...] = ()


class Ledger(NamedTuple):
    program: Program
    now_ms: int

    generation: int = 0
    """How many runs have had the id. The fields about a run are about the latest."""
    needs_delay: bool = False
    """The first run is to be started with a delay."""
    delayed_until_ms: int = 0
    """Set while that run exists, and has not begun. Its generation begins with its code."""
    is_paused: bool = False
    has_worker: bool = True
    partitions: int = 1
    is_connected: bool = True
    is_closed: bool = False
    """Whether the limits are set to 0."""
    lock_holders: tuple[str, ...] = ()
    """The ids of the lock's granted permits."""
    aborts: int = 0
    aborted: frozenset = frozenset()
    """The threads that have yet to raise the last abort."""
    is_terminated: bool = False
    sent: tuple[Sent, ...] = ()
    answered: frozenset[str] = frozenset()
    skipped: frozenset[str] = frozenset()
    attempts: tuple[Attempt, ...] = ()
    parts: tuple[str, ...] = ()
    """Each execution of a checkpointed part of a task."""
    repairs: Repairs = Repairs()

    runs: tuple[Run, ...] = ()
    """The root, and then its children."""
    orphans: tuple[bytes, ...] = ()
    """The unfinished children of earlier roots."""
    failed_orphans: tuple[bytes, ...] = ()
    """The failed ones, which a rescue makes unfinished again."""
    first_position: int = 0
    """Where the root has last started or restarted."""
    is_restarting: bool = False
    """The root stands at its `restart`, and waits for its handlers."""
    steps: tuple[Step, ...] = ()
    marks: frozenset[Mark] = frozenset()
    handlers: tuple[Handler, ...] = ()
    receipts: frozenset[Mark] = frozenset()
    """The marks of all waits that have received an event, also in earlier runs."""
    dropped: frozenset[str] = frozenset()
    """The `fresh` events that this run or an earlier one has listed as dropped."""
    sends: frozenset[Sending] = frozenset()
    """Also those of earlier runs, and those that a rewind has abandoned."""

    @property
    def scope(self):
        return f"run{self.generation}"

    @property
    def outcome(self):
        return self.runs[0].outcome if self.runs else None

    @property
    def is_live(self):
        return bool(self.runs) and self.outcome is None

    @property
    def open_steps(self):
        return [each for each in self.steps if each.outcome is None]

    @property
    def held_steps(self):
        return [each for each in self.steps if each.held_until_ms is not None]

    @property
    def open_attempts(self):
        return [each for each in self.attempts if each.has_succeeded is None]

    @property
    def open_handlers(self):
        return [each for each in self.handlers if each.outcome is None]

    @property
    def is_held(self):
        return self.is_paused or any(each.site.construct.pauses for each in self.open_handlers)

    @property
    def free_steps(self):
        """The open steps that nothing holds: no pause, no handler, and no partition that cannot be reached."""
        if self.is_paused:
            return []
        steps = [each for each in self.open_steps if each.is_in_handler or not self.is_held]
        return [each for each in steps if self.is_connected or each.kind not in ("external_event", "send_event")]

    def waiting_for(self, event):
        """An event for the run does not reach its children."""
        waits = [each for each in self.open_steps if each.kind == "external_event"]
        return [each for each in waits if each.site.construct.event == event and (event != "own" or not each.thread[0])]

    def batch_before(self, step):
        """The events that a `Collect` had taken when it began this wait."""
        earlier = [
            e for e in self.steps if (e.thread, e.site) == (step.thread, step.site) and e.position < step.position
        ]
        taken = takewhile(lambda each: each.outcome == OK and each.kind == "external_event", reversed(earlier))
        return [each.work.decode() for each in taken]

    def attempts_of(self, call):
        return [each for each in self.attempts if each.call == call]

    def marked(self, word, site=None):
        return [each for each in self.marks if each.word == word and site in (None, each.site)]

    def run_of(self, site):
        """The run that executes a site."""
        child = next(iter(site.inside(Child)), None)
        return next(each for each in self.runs if each.site is child)

    def limit_ms(self, site):
        """When a timeout or a deadline that has started is over. A restart starts the deadline again."""
        return max(each.time_ms for each in self.marked("begins", site)) + site.construct.limit_s(site) * 1000

    def is_overdue_at(self, time_ms):
        """Whether the root's deadline has passed then, unless it restarts before."""
        deadlines = [each for each in self.program.body if each.is_a(Deadline) and self.marked("begins", each)]
        return any(self.limit_ms(each) <= time_ms for each in deadlines)

    def timers_ms(self):
        """The times at which something is due for an open step, including those that have passed."""
        steps = [each for each in self.open_steps if each.site is not None]
        found = [step.started_ms + 1000 * each for step in steps for each in step.site.construct.timers_s(step.site)]
        limits = {site for step in steps for site in step.site.cancellers if site.is_a(Timeout)}
        found += [self.limit_ms(site) for site in limits] + self.closures_ms()
        for step in steps:
            if step.site.is_a(RetriedTask):
                last = self.attempts_of(step.call)[-1:]
                found += [each.ended_ms + BACKOFF_S * 1000 for each in last if each.has_succeeded is False]
        return found

    def closures_ms(self):
        """The future times at which the delay of a RetryAfter ends."""
        ends = (each.ended_ms + BACKOFF_S * 1000 for each in self.attempts if each.backs_off)
        return [each for each in ends if each > self.now_ms]

    def next_timer_ms(self):
        return min((each for each in self.timers_ms() if each > self.now_ms), default=None)

    def is_next_timer_tied(self):
        """Whether another timer is due in the same second, so that either may take effect first."""
        next_ms = self.next_timer_ms()
        return sum(next_ms <= each < next_ms + 1000 for each in self.timers_ms()) > 1


def observed(ledger, cluster):
    """Returns the ledger with what the worker has received, and with what the API shows now."""
    if "lock" in ledger.program.limits:
        if not ledger.is_paused:
            cluster.resume_after_lost_locks()
        ledger = ledger._replace(lock_holders=tuple(each.id for each in cluster.limit("lock").holders))
    new = [_attempt(each)._replace(started_ms=cluster.now_ms) for each in cluster.deliveries()]
    attempts = sorted([*ledger.attempts, *new], key=lambda each: each.call)
    ledger = ledger._replace(now_ms=cluster.now_ms, attempts=tuple(attempts))
    if not ledger.generation:
        return ledger
    root = WfRunId(id=cluster.run_id)
    is_overdue = ledger.is_overdue_at(ledger.now_ms)
    earlier = _Reader(ledger, cluster)
    if ledger.repairs.rewinds:
        ledger, cluster = _without_abandoned(ledger, Abandonment(cluster, ledger))
    current = _Reader(ledger, cluster)
    current.read_handlers(root)
    current.read(root, None)
    for orphan in (*ledger.orphans, *ledger.failed_orphans):
        if orphan not in (each.id for each in current.runs):  # A child with a chosen id may have replaced it.
            earlier.read(WfRunId.FromString(orphan), None)
    ended = {each.id for each in ledger.steps if each.outcome is not None}
    raised = {each.thread for each in current.steps if each.id not in ended and _is_aborted(each)}
    if current.first_position != ledger.first_position:  # A restart begins with new variables.
        ledger = ledger._replace(repairs=ledger.repairs._replace(setting=0, is_released=False))
    ledger = ledger._replace(
        repairs=ledger.repairs._replace(switch_position=current.switch_position),
        first_position=current.first_position,
        is_restarting=current.is_restarting,
        runs=tuple(current.runs),
        orphans=tuple(sorted({each.id for each in earlier.runs if each.outcome is None})),
        failed_orphans=tuple(sorted({each.id for each in earlier.runs if each.outcome not in (None, OK)})),
        steps=tuple(current.steps),
        marks=frozenset(current.marks),
        handlers=tuple(current.handlers),
        receipts=ledger.receipts | {each for each in current.marks + earlier.marks if each.word == "received"},
        dropped=ledger.dropped | current.dropped | earlier.dropped,
        sends=_with_sends(ledger, current, earlier),
        aborted=ledger.aborted - raised,
    )
    # Law 5 leaves open whether a workflow's deadline ends a pause, as an abort does, or waits for its end.
    if not ledger.is_live or is_overdue and ledger.runs[0].status != HALTED:
        return ledger._replace(is_paused=False)
    return ledger


def _with_sends(ledger, *readers):
    latest = [*ledger.sends, *(each for reader in readers for each in reader.sends)]
    return frozenset({each.step: each for each in latest}.values())


def _without_abandoned(ledger, abandonment):
    """Returns the ledger with the abandoned part of the history set aside, and a cluster that lists only the rest."""
    found = _Reader(ledger, Part(abandonment, is_abandoned=True))
    found.read(abandonment.root, None)
    attempts = sorted(abandonment.renamed(ledger.attempts), key=lambda each: each.call)
    reported = {each.call for each in attempts if each.has_succeeded is not None}
    # A rewind ends in a pause if one of its compensations has failed.
    has_failed = any(each.kind == "compensation" and each.outcome not in (None, OK) for each in found.steps)
    is_paused = has_failed and found.runs[0].status == HALTED
    known = {each.work for each in ledger.repairs.abandoned_steps}
    ledger = ledger._replace(
        attempts=tuple(attempts),
        parts=tuple(each for each in ledger.parts if each.partition(":")[0] in reported),
        answered=ledger.answered - {e.call for e in found.steps if e.kind == "user_task" and e.work not in known},
        receipts=ledger.receipts | {each for each in found.marks if each.word == "received"},
        dropped=ledger.dropped | found.dropped,
        sends=_with_sends(ledger, found),
        repairs=ledger.repairs._replace(
            is_rewinding=abandonment.is_pending,
            abandoned_steps=tuple(found.steps),
            abandoned_marks=tuple(found.marks),
            abandoned_children=tuple(found.runs[1:]),
        ),
    )
    return (ledger._replace(is_paused=True) if is_paused else ledger), Part(abandonment, is_abandoned=False)


def _is_aborted(step):
    return step.outcome is not None and step.outcome.exception == "Aborted"


def _attempt(scheduled):
    call, key = call_of(scheduled), TaskContext(scheduled).idempotency_key
    return Attempt(call, scheduled.attempt_number, scheduled.task_def_id.name, key, scheduled.SerializeToString())


def _outcome(status, failure):
    """An ExceptionGroup gets the text of its first exception, which ends its message."""
    if status in (ERROR, EXCEPTION):
        name = failure.classes[0] if failure.classes else failure.failure_name
        return Outcome(name, failure.message.rpartition(": ")[2] if name == "ExceptionGroup" else failure.text)
    return OK if status == COMPLETED else None


def _scope_of(run, cluster):
    """An orphan has the scope of an earlier run."""
    return cluster.get("GetVariable", VariableId(wf_run_id=run.id, name="scope"), Variable).value.str


class _Reader:
    """Reads a run and its children through the public API."""

    def __init__(self, ledger, cluster):
        self.runs, self.steps, self.marks, self.handlers, self.sends = [], [], [], [], []
        self.first_position, self.switch_position, self.is_restarting = 0, 0, False
        self._program, self._scope, self._cluster = ledger.program, ledger.scope, cluster
        self.dropped, self._fresh = set(), {each.content for each in ledger.sent if each.name == "fresh"}

    def read_handlers(self, id):
        if not self._program.handlers:
            return
        for each in self._cluster.get("ListThreadRuns", ListThreadRunsRequest(wf_run_id=id), ThreadRunList).results:
            if each.type == INTERRUPT:
                trigger = each.interrupt_trigger_id
                site = self._program.handlers[trigger.external_event_def_id.name.replace("-", "_")]
                outcome = _outcome(each.status, each.failure)
                self.handlers.append(Handler(site, trigger.guid, each.number, outcome, each.aborted))

    def _read_child(self, start, cluster):
        id = start.run_child_wf.child_wf_run_id
        if cluster.get("GetWfRun", id, WfRun).parent_trigger.triggering_node_run != start.id:
            cluster = cluster.replaced[start.id.SerializeToString()]
        self.read(id, self._program.site_of(start), cluster)

    def read(self, id, started_by, cluster=None):
        cluster = cluster or self._cluster
        run = cluster.get("GetWfRun", id, WfRun)
        self.runs.append(Run(id.SerializeToString(), started_by, run.status, _outcome(run.status, run.failure)))
        if started_by is None:
            self.first_position, self.switch_position = run.first_position, run.switch_position
        if self._fresh:
            events = cluster.get("ListExternalEvents", ListExternalEventsRequest(wf_run_id=id), ExternalEventList)
            self.dropped |= self._fresh & {each.content.str for each in events.results if each.dropped_reason}
        scopes = {} if started_by else {each.thread: each.scope for each in self.handlers}
        for node in cluster.get("ListNodeRuns", ListNodeRunsRequest(wf_run_id=id), NodeRunList).results:
            kind, failures = node.WhichOneof("node_type"), node.failures
            for line in node.logs:
                if line.text.startswith(WARNINGS):
                    continue
                site, scope, word, value = line.text.split(" ", 3)
                time_ms = node.arrival_time.ToMilliseconds()
                self.marks.append(Mark(self._program.sites[int(site)], scope, word, value, time_ms))
            if kind == "exit" and not node.HasField("end_time"):
                self.is_restarting |= self._program.site_of(node) in self._program.find(Restart)
            if node.run_child_wf.HasField("child_wf_run_id") and not failures:
                if not self._program.site_of(node).is_a(Spawn):
                    self._read_child(node, cluster)
            elif kind in STEPS or failures:
                site, thread = self._program.site_of(node), node.id.thread_run_number
                if kind == "task" and "compensate" in node.node_name:
                    kind, site = "compensation", None  # All compensations of one task share a graph node.
                work = node.user_task.user_task_run_id if kind == "user_task" else node.task.task_run_id
                work = (node.send_event.WhichOneof("answer") or "").encode() or work.SerializeToString()
                if kind == "external_event" and site.is_a(Collect) and node.status == COMPLETED:
                    work = node.external_event.sent_guid.encode()
                if node.send_event.WhichOneof("recipient"):
                    scope = _scope_of(run, cluster)
                    step = scope, run.incarnation, node.id.SerializeToString()
                    self.sends.append(Sending(f"{scope}/{site.number}", step, work.decode()))
                is_given_up = node.status == HALTED and node.HasField("end_time")
                self.steps.append(
                    Step(
                        (started_by, thread),
                        node.id.position,
                        kind,
                        site,
                        scopes.get(thread, self._scope),
                        node.arrival_time.ToMilliseconds(),
                        GIVEN_UP if is_given_up else _outcome(node.status, failures[-1] if failures else None),
                        work,
                        node.HasField("hold"),
                        node.hold.until.ToMilliseconds() if node.HasField("hold") and not node.hold.outcome else None,
                        bool(node.turn),
                        any(each.kind == each.RESCUE for each in node.repairs),
                    )
                )
