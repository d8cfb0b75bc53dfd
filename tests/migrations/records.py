"""Compares all that is stored for a run and for its twin. A table or a field may differ only if it is listed here."""

import json
import re
from collections import defaultdict
from functools import cached_property, lru_cache
from itertools import pairwise, zip_longest

from google.protobuf.message import Message

from konik.api.pb.enums_pb2 import TASK_RUNNING
from konik.api.pb.permits_pb2 import Permit
from konik.api.pb.retracing_pb2 import KeptRepair
from konik.statemachine.plan.task_options import POLICY
from konik.statemachine.runs.permits import waiters
from konik.statemachine.runs.tasks.task_runs import ROUTE, copy_fields
from konik.statemachine.runs.user_tasks import OPEN
from konik.statemachine.storage import keys, tables


def _listed(reasons):
    return frozenset(" ".join(reasons.values()).split())


IGNORED = _listed(
    {
        "they count log entries, and a move is one": "META SESSION SESSION_RESULT NodeRun.sequence NodeRun.turn "
        "PendingInterrupt.turn CorrelatedEvent.arrival ExternalEventNodeRun.offered_arrival AttemptRef.place "
        "WfRun.start_arrival ExternalEventNodeRun.earliest_arrival ExternalEventNodeRun.run_start",
        "the code that has taken an event says whether it may wait again": "KEY_GUARD PART_HELD_KEY "
        "WfRun.holds_event_keys PART_KEPT_GUARD ExternalEventNodeRun.guards_key ExternalEventNodeRun.keeps_guard",
        "they belong to the test's worker": "TICKET TICKET_PLACE",
        "they derive from the compared records, and name the versions of past steps": "INDEX COUNT METRIC_COUNT",
        "they say how a call is kept in INDEX": "PART_LISTED_CALL TaskRun.is_fresh",
        "they point to timers, which are compared": "PART_TIMER",
        "the run and its twin are given the same ones": "LIMIT_DEF EXTERNAL_EVENT_DEF",
        "they record the move": "WfRun.old_wf_spec_versions WfRun.repairs_made NodeRun.repairs PART_ACTION",
        "its rows have digests of the old code's loop variables; the forms are compared": "PART_CLOSED_FORM",
        "they name the version that has created the record": "Variable.wf_spec_id TaskRunSource.wf_spec_id",
        "a move notes where a failure's classes come from, for the new code": "Failure.origins",
        "it is a hint to look for interrupts": "WfRun.has_stored_interrupts",
        "a move creates the variables that are new": "Variable.created_at",
        "it is the value that the old code had when an operator replaced it": "KeptRepair.previous",
        "a move neither writes nor deletes past log lines": "NodeRun.logs",
        "it says which version has drawn with which seed; the draws are compared": "PART_SEEDS",
        "it names the parameters with which the run has started; their values are compared": "WfRun.passed_inputs",
        "a refused repair leaves its scratch data, and the next one deletes it": "PART_WORKSPACE",
        "it counts the form's assignments, and a move can add one": "UserTaskTriggerReference.user_task_event_number",
        "a permit on other terms is requested at the move": "Permit.since TaskAttempt.schedule_time",
        "they quote a line of the code that has raised": "Failure.place Failure.message NodeRun.error_message "
        "ThreadRun.error_message",
    }
)
PAST = _listed(
    {
        "they name the code that has run": "NodeRun.wf_spec_id NodeRun.node_name NodeRun.thread_spec_name "
        "ThreadRun.wf_spec_id ThreadRun.thread_spec_name StartMultipleThreadsRun.thread_spec_name "
        "RunChildWfNodeRun.wf_spec_id ExitRun.restarted_in UserTaskRun.user_task_def_id TaskRun.task_def_revision",
        "they name the assignee that a reminder has had": "UserTaskTriggerReference.user_id "
        "UserTaskTriggerReference.user_group",
        "only a version with holds notes an abort": "ThreadRun.is_unwinding",
        "they are the options with which the step has run": "NodeRun.timeout NodeRun.deadline FailureHold.until "
        "UserTaskRun.due_time UserTaskRun.escalations "
        "SleepNodeRun.maturation_time GroupRun.limit TaskRun.timeout_seconds TaskRun.total_attempts "
        "TaskRun.permits TaskRun.queue " + " ".join(f"TaskRun.{name}" for name in POLICY),
    }
)
"""These may differ in a record that had finished at the time of the move."""
SEEN = _listed(
    {"a call keeps its inputs; the worker compares them": "TaskRun.input_variables TaskRun.task_def_revision"}
)
"""These may differ in a call that a worker had seen by then."""
RAISED = _listed(
    {"the old code has raised it; the heap's exception is compared": "Failure.classes Failure.text Failure.content"}
)
"""These may differ in the records of an error of the code that the run had left behind by then."""
REWOUND = _listed({"a move does not judge the steps that a rewind has abandoned": "NodeRun.failures NodeRun.hold"})
"""These may differ in the branches of a group that had been abandoned by then."""
GRANTED = _listed({"they have decided its place in line": "Permit.cost Permit.priority Permit.share Permit.weight"})
"""These may differ in the permits of a claim that had been granted by then."""
COUNTED = _listed(
    {
        "their keys have ids or log indexes, and they point to compared records": "PART_UNCLAIMED_EVENT "
        "PART_QUEUED_TASK PART_PARKED_TASK PART_THREAD_SET PART_INCIDENT_CAUSE CORRELATION_WAITER EVENT_QUEUE PERMIT "
        "LIMIT_BACKLOG PART_EXPIRED_EVENT",
        "its rows have positions, and point to compared forms": "PART_DISTINCT_ANSWER",
        "an incident is named after the line at which the run has failed": "INCIDENT PART_INCIDENT_MEMBERSHIP",
    }
)
"""Of these tables, only the number of rows is compared."""
POSITIONS = frozenset(
    "NodeRunId.position ThreadRun.current_node_position ThreadRun.group_position ExternalEvent.node_run_position "
    "Compensation.node_run_position WfRun.first_position KeptRepair.abandoned_from KeptRepair.abandoned_through".split()
)
"""A move may abandon NodeRuns, so these are compared without counting those."""
IDS = frozenset(
    "TaskRunId.task_guid UserTaskRunId.user_task_guid ExternalEventId.guid ExternalEventNodeRun.offered_guid "
    "ExternalEventNodeRun.offered_broadcast Permit.id Permit.prepaid_by JointRequest.ticket WfRun.incarnation".split()
)
"""These are generated. Each value in the run must stand for one value in the twin."""

_NAMES = {
    (name.startswith("PART_"), value): name
    for name, value in vars(keys).items()
    if isinstance(value, bytes) and len(value) == 1
}
_TYPES = {_NAMES[True, part]: table.message for part, table in tables.PARTS.items()} | {
    "PART_KEPT_REPAIR": KeptRepair,
    "TIMER": tables.TIMERS.message,
    "TASK_QUEUE": tables.TASK_QUEUE.message,
    "ASSIGNED": tables.ASSIGNED.message,
    "CORRELATED_EVENT": tables.CORRELATED_EVENTS.message,
    "LIMIT_KEY": tables.LIMIT_KEYS.message,
}
"""The rows of any other table are compared as bytes."""
_PLACES = re.compile(rb'flows\.py:\d+|"b0a[0-9a-f]+"')
"""What quotes a line in a cell: the place of an exception, and the copy of its Failure."""
_PACKED = re.compile(rb'\|\["packed",null,(".*?\]"),0,(".*")]')
"""The cell of a short value that is still JSON, with its form and its text."""


def step_of(record):
    """Returns the NodeRunId of a TaskRun or a UserTaskRun."""
    if hasattr(record, "source"):
        record = getattr(record.source, record.source.WhichOneof("task_run_source"))
    return record.node_run_id


def place(id):
    return id.wf_run_id.id, id.thread_run_number, id.position


def _identity(step):
    """Names a finished step in the run and in its twin, where it may have another position."""
    return *place(step.id)[:2], step.arrival_time.ToMilliseconds(), step.end_time.ToMilliseconds()


def _is_code(record):
    return record.node_name.endswith(("-NOP", "-ENTRYPOINT"))


def _is_after(at, thread):
    """Whether a place is in the thread's parent, and after the thread's group if it has one."""
    return at[1] == thread.parent_thread_id and at[2] > thread.group_position


def _table(key):
    if key[:1] != keys.WF_RUN:
        return _NAMES[False, key[:1]]
    start = keys.end_of_wf_run(key)
    return _NAMES[True, key[start : start + 1]]


@lru_cache(50_000)
def _row(key, raw):
    table = _table(key)
    record = _TYPES[table].FromString(raw) if table in _TYPES else (key, raw)
    if table == "LIMIT_KEY" and not record.spent:  # It only dates what was spent.
        record.spent_at_ms = 0
    if table == "PART_TASK_RUN" and record.HasField("next_attempt") and record.status != TASK_RUNNING:
        copy_fields(record.next_attempt, record, ROUTE).ClearField("next_attempt")  # A rescue would use these.
    if table == "PART_USER_TASK_RUN":  # A move adds an assignment to the form's history. The assignee is compared.
        for event in [each for each in record.events if each.HasField("assigned")]:
            record.events.remove(event)
    if table == "PART_CLAIM":  # A permit that was given back still names its owner, which the next request sets.
        for permit in (each for each in record.permits if not each.id):
            permit.ClearField("owner")
    if table == "PART_KEPT_REPAIR":  # It keeps the name that was set, and `kept.name_in` translates that.
        record.name = record.name.removesuffix("_renamed")
    if table == "PART_NODE_RUN":  # So does a step that was computed again from that variable.
        for names in filter(None, (record.changed_variables, record.recomputed_from)):
            names[:] = [each.removesuffix("_renamed") for each in names]
    return table, record


class Records:
    """The state of a cluster at one time."""

    def __init__(self, pairs):
        self.rows = defaultdict(dict)
        self.passed_threads = set()
        """The runs and threads in which `without_passages` has left out a NodeRun, on either side."""
        for key in sorted(key for key in pairs if _NAMES[False, key[:1]] not in IGNORED):
            table, record = _row(key, pairs[key])
            self.rows[table][key] = record

    def __getitem__(self, table):
        return self.rows[table].values()

    @cached_property
    def abandoned(self):
        """The places of the NodeRuns that repairs have given up or added, and of those that only hold log lines."""
        found = set()
        for each in self["PART_NODE_RUN"]:
            is_log = each.logs and not each.failures and each.WhichOneof("node_type") in (None, "entrypoint")
            if (is_log and each.id.position) or each.HasField("abandoned") or each.HasField("continuation"):
                run, thread, first = place(each.id)
                found |= {(run, thread, it) for it in (first, *range(first, each.abandoned.resumes_at))}
        return found | self.raised_again.keys()

    @cached_property
    def raised_again(self):
        """If a fix removes the failed clause that had caught a step's failure, a further NodeRun raises that again.

        The place of each such NodeRun, with the step's own.
        """
        found, records = {}, {place(each.id): each for each in self["PART_NODE_RUN"]}
        for (run, thread, position), each in records.items():
            if each.continuation.HasField("failure") and (again := records.get((run, thread, position + 1))):
                if again.WhichOneof("node_type") not in (None, "entrypoint"):
                    found[place(again.id)] = records[run, thread, each.continuation.replaces_from - 1]
        return found

    @cached_property
    def passages(self):
        """A failure that passes through a `finally` without steps can get a further NodeRun, which raises it again.

        Each such NodeRun with the failed step, by the `_identity` of that step.
        """
        return {
            _identity(step): (each, step)
            for step, each in pairwise(self.steps.values())
            if each.failures and step.failures and _is_code(each) and not each.HasField("hold")
            if step.failures[-1].was_properly_handled and step.failures[-1].classes == each.failures[-1].classes
        }

    def has_left(self, failed):
        """Whether the failed step's thread has taken a later step, or has ended and its parent has taken one."""
        run, number, position = place(failed.id)
        later = [(at, each) for at, each in self.steps.items() if at[0] == run and not _is_code(each)]
        for stored in self["PART_INACTIVE_THREAD_RUN"]:
            thread = stored.thread_run
            if (stored.id.wf_run_id.id, thread.number) == (run, number) and thread.HasField("end_time"):
                end = thread.end_time.ToMilliseconds()
                starts = (each.arrival_time.ToMilliseconds() for at, each in later if _is_after(at, thread))
                return not thread.is_unraised and any(each >= end for each in starts)
        return any(at[1] == number and at[2] > position for at, _ in later)

    def without_passages(self, other, before):
        """Returns the records without the `passages` that only one side has, and that the run had left by its move.

        They show which code has run, and a move does not rewrite the history. The effect of that code is compared.
        """
        one_sided = self.passages.keys() ^ other.passages.keys()
        if not one_sided:
            return self
        past = {_identity(it) for it in before.steps.values() if _identity(it) in one_sided and before.has_left(it)}
        left_out = {place(each.id): step for id, (each, step) in self.passages.items() if id in past}
        found = Records({})
        found.rows, found.raised_again = self.rows, self.raised_again | left_out
        found.passed_threads = {id[:2] for id in past}
        return found

    def is_trace_of_passage(self, name, record, value):
        """A thread that has ended after a `finally` cannot be rescued. Once its parent has continued, none can."""
        if name not in ("ThreadRun.rescuable", "GroupRun.unrescuable", "Failure.raising_thread"):
            return False
        if name == "Failure.raising_thread":  # The failure's copies in the parent have it too.
            return any(number == (value or 0) for _, number in self.passed_threads)
        ended = [each for each in self["PART_INACTIVE_THREAD_RUN"] if self._has_passed(each)]
        groups = [(it.id.wf_run_id.id, it.thread_run.parent_thread_id, it.thread_run.group_position) for it in ended]
        return record in ended if name == "ThreadRun.rescuable" else place(record.id) in groups

    def _has_passed(self, stored):
        is_ended = stored is not None and stored.thread_run.HasField("end_time")
        return is_ended and (stored.id.wf_run_id.id, stored.id.thread_run_number) in self.passed_threads

    def _is_kept_for_rescue(self, run, name):
        """Whether a name is a temporary of such a thread."""
        stored = self.rows["PART_INACTIVE_THREAD_RUN"].get(run + keys.PART_INACTIVE_THREAD_RUN + name[1:5])
        return name[5:6] == b"%" and self._has_passed(stored)

    @cached_property
    def steps(self):
        """The other NodeRuns, by their places."""
        return {at: each for each in self["PART_NODE_RUN"] if (at := place(each.id)) not in self.abandoned}

    @cached_property
    def calls(self):
        return {(each.id.wf_run_id.id, each.id.task_guid): each for each in self["PART_TASK_RUN"]}

    @property
    def event_contents(self):
        """The row of a queue precedes those of its events, whose keys extend its key."""
        events, queue = [*self["CORRELATED_EVENT"], *self["PART_EXTERNAL_EVENT"]], b"\xff"
        for key, raw in self["EVENT_QUEUE"]:
            if key.startswith(queue):
                events.append(tables.QUEUED_EVENTS.parse(raw))
            else:
                queue = key
        return {each.content.str for each in events}

    def call_of(self, step):
        return self.calls.get((step.id.wf_run_id.id, step.task.task_run_id.task_guid))

    @cached_property
    def _heap(self):
        """The cells that names reach. Addresses depend on when cells were written, so objects get new numbers."""
        objects, reached, numbers, rows = defaultdict(list), [], {}, []
        for key, cell in self["PART_HEAP"]:
            start = keys.end_of_wf_run(key) + 1
            run, name = key[:start], key[start:]
            if name[:1] == b"n":
                if not self._repeats_input(run[:-1], name, cell) and not self._is_kept_for_rescue(run[:-1], name):
                    reached.append((run, name, cell))
            elif name[:1] == b"o" and name[7:8] != b"c":
                objects[run, b"%d" % int.from_bytes(name[1:7])].append((run, name[7:], cell))
            elif name == b"h":
                rows += [(key, (key, "draws", draws)) for draws in cell.split()[4:5] if draws != b"0"]
        for run, name, cell in reached:
            addresses, _, content = cell.partition(b"|")
            for address in addresses.split():
                if (cells := objects[run, address]) and cells[0][2].startswith(b'|["scalar"'):
                    content = content.replace(b"[%s]" % address, cells[0][2])  # Equal ones may share a cell.
                    continue
                if cells and (packed := _PACKED.fullmatch(cells[0][2])) and self._holders(run, address) == 1:
                    # It has a cell of its own only if a temporary has held it too at an earlier commit.
                    content = content.replace(b"[%s]" % address, b"{%s:%s}" % packed.groups())
                    continue
                if (run, address) not in numbers:
                    numbers[run, address] = len(numbers)
                    reached += objects[run, address]
                content = content.replace(b"[%s]" % address, b"<%d>" % numbers[run, address])
            rows.append((run, (name, _PLACES.sub(b"", content))))
        return rows

    def _holders(self, run, address):
        cells = (cell.partition(b"|") for key, cell in self["PART_HEAP"] if key.startswith(run))
        return sum(content.count(b"[%s]" % address) for addresses, _, content in cells if address in addresses.split())

    def _repeats_input(self, run, name, cell):
        """An input gets its cell when code first reads it, which a move can do earlier or later than a live run."""
        part = tables.variable_part(int.from_bytes(name[1:5]), name[5:].decode(errors="replace"))
        variable = self.rows["PART_VARIABLE"].get(run + part)
        kind = variable and variable.value.WhichOneof("value")
        return kind in ("int", "str") and cell == b"|" + json.dumps([getattr(variable.value, kind)]).encode()

    def ordered(self, table):
        """Returns the keys and records of a table, in an order that does not depend on generated ids."""
        rows = self.rows[table].items()
        if table == "PART_HEAP":
            return self._heap
        if table == "PART_NODE_RUN" and self.abandoned:
            return [row for row in rows if place(row[1].id) not in self.abandoned]
        if table in ("PART_TASK_RUN", "PART_USER_TASK_RUN"):
            placed = sorted((place(step_of(each)), key, each) for key, each in rows)
            return [row for at, *row in placed if at not in self.abandoned]
        if table == "ASSIGNED":  # Its keys are the worker's tickets, and an earlier attempt may have had another queue.
            return sorted(rows, key=lambda row: (self._place_of_call(row[1].task_run_id), row[1].attempt_number))
        if table == "PART_EXTERNAL_EVENT":
            return sorted(rows, key=lambda row: (row[1].id.wf_run_id.id, row[1].content.str, row[1].thread_run_number))
        return [(key, each) for key, each in rows if not self._is_leftover(table, key, each)]

    def _place_of_call(self, id):
        call = self.calls.get((id.wf_run_id.id, id.task_guid))
        return () if call is None else place(step_of(call))

    def _is_leftover(self, table, key, record):
        """Whether a row has no effect on the run any more, so that only one of the two may have it."""
        if table == "TIMER":
            if record.HasField("sleep"):  # A sleep ignores its timer if it was cancelled, or its end was changed.
                if (step := self.steps.get(place(record.sleep))) is None or step.HasField("end_time"):
                    return True
                return step.sleep.maturation_time.ToMilliseconds() != int.from_bytes(key[1:9])
            if record.HasField("user_task_action"):  # A closed form ignores its reminders.
                step = self.steps.get(place(record.user_task_action.node_run_id))
                return not step or step.HasField("end_time")
            if record.HasField("wf_run_retention"):  # A repaired run ignores the timer of its earlier end.
                return record.subject_created_ms not in [it.end_time.ToMilliseconds() for it in self["PART_WF_RUN"]]
            return record.WhichOneof("subject") in ("metric_minute", "wf_run_deadline")  # See `watched_deadlines`.
        if table not in ("PART_KEPT_VALUE", "PART_VARIABLE", "PART_THREAD_SET"):
            return False
        run, rest = key[: (end := keys.end_of_wf_run(key))], key[end + 1 :]
        if table == "PART_THREAD_SET" and rest[:1] == b"\x04":  # A finished wait watches until the next change.
            steps = (each for at, each in self.steps.items() if at[1] == keys.last_number(key))
            return not any(each.HasField("wait_for_condition") and not each.HasField("end_time") for each in steps)
        if table == "PART_THREAD_SET" and rest == b"\x54":  # The cursor that saves reviews for a stall.
            return True
        if table == "PART_THREAD_SET":  # Needless wake-ups after a handler, and the list that saves such wake-ups.
            return rest[:1] in (b"\x03", b"\x09") or (rest[:1] == b"\x06" and self._has_offer(keys.last_number(key)))
        if table == "PART_KEPT_VALUE":  # The first value of an input that still has it, or that the code lacks.
            variable = self.rows["PART_VARIABLE"].get(run + rest)
            is_redundant = variable is None or variable.value == record.value
            # A run of version 2 keeps its first values only from its first repair on.
            return rest[:1] == keys.PART_VARIABLE and (is_redundant or self.is_of_version_2)
        # A finished branch or handler keeps the variables of its own version.
        thread = self.rows["PART_INACTIVE_THREAD_RUN"].get(run + keys.PART_INACTIVE_THREAD_RUN + rest[:4])
        return thread is not None and thread.thread_run.HasField("end_time")

    def _has_offer(self, thread):
        """Version 2 leaves a paused thread among those that expect an event, and does not mark its offer as held."""
        offered = (at[1] for at, each in self.steps.items() if each.external_event.offered_guid)
        return self.is_of_version_2 and thread in offered

    @cached_property
    def is_of_version_2(self):
        return not all(each.machine_version for each in self["PART_WF_RUN"])

    def watched_deadlines(self):
        """A workflow's deadline needs its own timer only during a pause or a handler. Further ones do nothing."""
        held = [each.id for each in self["PART_WF_RUN"] if each.thread_runs[0].halt_reasons or each.concurrent_handlers]
        return {key for key, each in self.rows["TIMER"].items() if each.wf_run_deadline in held}

    @cached_property
    def _past_errors(self):
        """The messages of the errors of code that were replaced in a hold, or have reached a clause or `finally`.

        So are those of the branches that have lost a race, which nothing reads.
        """
        raised = (each.failures for each in self["PART_NODE_RUN"] if each.failures)
        past = [first for first, *later in raised if later or first.was_properly_handled]
        losers = set()
        for stored in self["PART_INACTIVE_THREAD_RUN"]:  # A parent comes before its branches.
            run, thread = stored.id.wf_run_id.id, stored.thread_run
            group = self.steps.get((run, thread.parent_thread_id, thread.group_position))
            is_over = group is not None and group.HasField("end_time")
            has_lost = is_over and group.start_multiple_threads.group.deciding_thread not in (0, thread.number)
            if has_lost or (run, thread.parent_thread_id) in losers:
                losers.add((run, thread.number))
                past.append(thread.failure)
        return {each.message for each in past if each.failure_name == "VAR_ERROR" or each.HasField("raising_thread")}

    def is_guard_of_abandoned_wait(self, timer):
        """As in `REWOUND`, the twin's wait may have ended at another time, from which the guard's day counts."""
        guarded = timer.key_guard.external_event_def_id, timer.key_guard.key
        return timer.HasField("key_guard") and any(
            (each.external_event.external_event_def_id, each.external_event.correlation_key) == guarded
            and self._is_in_abandoned_group(*place(each.id)[:2])
            for each in self["PART_NODE_RUN"]
        )

    def _is_in_abandoned_group(self, run, number):
        for stored in self["PART_INACTIVE_THREAD_RUN"]:
            if (stored.id.wf_run_id.id, stored.id.thread_run_number) == (run, number):
                parent, position = stored.thread_run.parent_thread_id, stored.thread_run.group_position
                if position:
                    return (run, parent, position) in self.abandoned or self._is_in_abandoned_group(run, parent)
        return False

    def exempt(self, table, key, now):
        """Returns the further fields that may differ in a record, given that this was the state before the move."""
        if (before := self.rows[table].get(key)) is None:
            return frozenset()
        if table == "PART_TASK_RUN":
            is_over = before.attempts == now.attempts and (before.cancelled or now.attempts[-1].HasField("end_time"))
            is_over &= not before.is_failed_compensation  # It can still be retried.
            return PAST | SEEN if is_over else SEEN if is_seen(before) else frozenset()
        if table == "PART_KEPT_REPAIR" and self.abandoned:  # An abandoned step may have failed in only one of the two.
            return frozenset(["KeptRepair.during_failure"])
        if table == "PART_CLAIM" and before.permits[0].is_granted and before.permits[0].id == now.permits[0].id:
            return GRANTED
        if table == "PART_USER_TASK_RUN":
            return frozenset() if before.status in OPEN else PAST
        if table == "PART_NODE_RUN" and self.is_of_version_2 and not before.HasField("end_time"):
            return frozenset(["ExternalEventNodeRun.offer_is_held"])  # See `_has_offer`.
        if table == "PART_NODE_RUN" and self._is_in_abandoned_group(*place(before.id)[:2]):
            return PAST | REWOUND
        before = getattr(before, "thread_run", before)
        if table in ("PART_NODE_RUN", "PART_INACTIVE_THREAD_RUN"):
            raised = before.failures[:1] if table == "PART_NODE_RUN" else [before.failure]
            if any(each.message in self._past_errors for each in raised):
                return PAST | RAISED
        is_over = table != "PART_WF_RUN" and hasattr(before, "end_time") and before.HasField("end_time")
        return PAST if is_over else frozenset()


def is_seen(call):
    return any(each.HasField("start_time") for each in call.attempts)


def differences(run, twin, before):
    """Yields the name of each table or field that differs, with the details. `before` is the run before its move."""
    ids, (run, twin) = {}, (run.without_passages(twin, before), twin.without_passages(run, before))
    if missing := twin.watched_deadlines() - run.watched_deadlines():
        yield "Timer.wf_run_deadline", f"the run lacks {missing}"
    for table in sorted((run.rows.keys() | twin.rows.keys()) - IGNORED - _unnoticed_stall(run, twin)):
        ours, theirs = run.ordered(table), twin.ordered(table)
        if table == "PERMIT":
            unstarted = _unstarted_clocks(run, before)
            theirs = [(key, each) for key, each in theirs if key not in unstarted]
        if table == "PART_THREAD_SET":
            dropped = _watches_of_version_4(before) - run.rows[table].keys()
            theirs = [(key, each) for key, each in theirs if key not in dropped]
        if len(ours) != len(theirs) or (table not in _TYPES and table not in COUNTED and ours != theirs):
            ours, theirs = [each for _, each in ours], [each for _, each in theirs]
            only = [[each for each in one if each not in other] for one, other in ((ours, theirs), (theirs, ours))]
            yield table, f"only the run has {_brief(only[0])}, and only the twin {_brief(only[1])}"
            continue
        for (key, one), (other_key, other) in (
            zip(ours, theirs, strict=True) if table in _TYPES and table not in COUNTED else ()
        ):
            if table == "TIMER" and key[:9] != other_key[:9] and not before.is_guard_of_abandoned_wait(one):
                yield table, f"{_brief(one)} is due {int.from_bytes(key[:9]) - int.from_bytes(other_key[:9])} ms later"
            elif one is not other:
                for name, found, expected in _fields(one, other, before.exempt(table, key, one)):
                    if name in IDS and found and expected and ids.setdefault((name, found), expected) == expected:
                        continue
                    if name in POSITIONS and _is_same_position(run, twin, found, expected):
                        continue
                    if name == "Failure.was_properly_handled" and (
                        one in run.raised_again.values() or other in twin.raised_again.values()
                    ):
                        continue
                    if run.is_trace_of_passage(name, one, found or expected):
                        continue
                    if name == "UserTaskRun.results" and _is_fuller_answer(before.rows[table].get(key), one, other):
                        continue
                    if name == "UserTaskRun.due_time" and expected is None and _is_due_since_the_move(run, one):
                        continue
                    if name == "DeferredMessage.request" and one.batch.kind == "ListEarlierCalls":
                        continue  # It names the task that was called at the upgrade. A replaced call lists itself.
                    if name == "UserTaskAction.user_task_guid" and _names_its_form(run, one.user_task_action):
                        continue
                    if table == "PART_NODE_RUN" and name in _refused_kinds(before.rows[table].get(key), one, other):
                        continue
                    if name == "ThreadRun.output" and table == "PART_WF_RUN" and _has_left_its_exit(run, one):
                        continue
                    if name in _RECEIPTS and found in _late_receipts(run, before):
                        continue
                    yield name, f"it is {_brief(found)}, and the twin has {_brief(expected)}, in {key}"


def _has_left_its_exit(run, wf_run):
    """Before version 4, a run that has failed at its exit keeps the unused result until it has compensated."""
    *past, _ = (step for at, step in run.steps.items() if at[:2] == (wf_run.id.id, 0))
    has_failed = any(each.HasField("exit") and each.failures for each in past)
    return has_failed and wf_run.machine_version < 4 and not wf_run.HasField("end_time")


def _unstarted_clocks(run, before):
    """Returns the keys of the fair-queueing clocks that the run lacks because its waiters have queued again.

    A clock is the tag of the last grant with one priority, and tags count from it. The twin may have one from a grant
    before the move, while the run's new requests count from zero. Waiters that keep their places need their clock.
    """
    found, needed = set(), set()
    for state_key in run.rows["LIMIT_KEY"]:
        line = keys.PERMIT + state_key.removeprefix(keys.LIMIT_KEY)
        for key, raw in run["PERMIT"]:
            if key.startswith(line + waiters.QUEUE):
                clock = line + waiters._CLOCKS + waiters._priority(Permit.FromString(raw).priority)
                if key not in before.rows["PERMIT"]:
                    found.add(clock)
                elif clock in before.rows["PERMIT"]:
                    needed.add(clock)
    return found - needed - run.rows["PERMIT"].keys()


def _refused_kinds(before, step, twin):
    """Returns the fields for the kinds of a past step that has started on neither side, as after a deadline.

    They are empty, and only name the code that has run. A record that the move has given to the new code is compared.
    """
    if before is None or before.wf_spec_id != step.wf_spec_id:
        return ()
    kinds = [each.WhichOneof("node_type") for each in (step, twin)]
    for each, kind in zip((step, twin), kinds, strict=True):
        is_refused = each.failures and each.arrival_time == each.end_time and not _is_code(each)
        if not is_refused or getattr(each, kind).ByteSize():
            return ()
    return [f"NodeRun.{each}" for each in kinds]


_RECEIPTS = ("ExternalEvent.created_at", "ExternalEventNodeRun.event_time")


def _late_receipts(run, before):
    """A wait listens at a new key from the move on. Returns when such waits have got the events that were there."""
    guids = set()
    for at in before.steps.keys() & run.steps.keys():
        old, new = before.steps[at].external_event, run.steps[at].external_event
        if (old.external_event_def_id, old.correlation_key) != (new.external_event_def_id, new.correlation_key):
            guids |= {new.offered_guid, new.external_event_id.guid}
    events = (each for each in run["PART_EXTERNAL_EVENT"] if each.id.guid in guids)
    return [each.created_at for each in events if each.content.str in before.event_contents]


def _watches_of_version_4(before):
    """Up to version 4, every condition watches the heap's header. A move tests it again, which ends that watch."""
    if all(each.machine_version > 4 for each in before["PART_WF_RUN"]):
        return set()
    return {key for key in before.rows["PART_THREAD_SET"] if key[keys.end_of_wf_run(key) + 1 : -4] == b"\x04\x01h"}


def _unnoticed_stall(run, twin):
    """Returns the tables of incidents if only the move has noticed that a run of version 2 is stuck (law 8).

    That version has no such incident, so the twin gets it only when something wakes it.
    """
    is_stall = all(b"none of its code can make true" in raw for _, raw in run["INCIDENT"])
    is_unnoticed = twin.is_of_version_2 and run["INCIDENT"] and is_stall and not twin["INCIDENT"]
    return {"INCIDENT", "PART_INCIDENT_CAUSE", "PART_INCIDENT_MEMBERSHIP"} if is_unnoticed else set()


def _names_its_form(run, action):
    """A timer that a move starts has the generated id of its form. The twin's has none if version 2 has started it."""
    return action.user_task_guid == run.steps[place(action.node_run_id)].user_task.user_task_run_id.user_task_guid


def _is_due_since_the_move(run, form):
    """A form that has opened before version 6 has no due time. A move gives it the end of its step."""
    step = run.steps[place(form.node_run_id)]
    return form.due_time in (step.deadline, step.timeout) and all(x.machine_version < 6 for x in run["PART_WF_RUN"])


def _is_fuller_answer(before, form, twin):
    """An answer from before the move keeps a field that the new code lacks, and for which the twin has not asked."""
    is_kept = before is not None and before.results == form.results
    return is_kept and twin.results and all(form.results.get(name) == twin.results[name] for name in twin.results)


def _is_same_position(run, twin, found, expected):
    ours, theirs = (
        {position, *(step.id.position for at, step in records.raised_again.items() if at[2] == position)}
        for records, position in ((run, found), (twin, expected))
    )
    if any(at[2] == found for at in run.abandoned) and any(at[2] == expected for at in twin.abandoned):
        return True
    return any(one[2] in ours and other[2] in theirs for one, other in zip(run.steps, twin.steps, strict=False))


def _fields(one, other, exempt):
    """Yields the innermost fields that differ."""
    ours, theirs = dict(one.ListFields()), dict(other.ListFields())
    for field in ours | theirs:
        if (name := _name(field)) in IGNORED or name in exempt:
            continue
        if (found := ours.get(field)) == (expected := theirs.get(field)):
            continue
        for pair in zip_longest(found, expected or ()) if hasattr(found, "add") else [(found, expected)]:
            if all(isinstance(each, Message) for each in pair) and field.message_type.name not in _VALUES:
                yield from _fields(*pair, exempt)
            elif pair[0] != pair[1]:
                yield name, *pair


_VALUES = ("Timestamp", "VariableValue", "WfSpecId")


@lru_cache(None)
def _name(field):
    return f"{field.containing_type.name}.{field.name}"


def _brief(value):
    return " ".join(str(value).split())[:400]
