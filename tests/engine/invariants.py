"""What must be true of every state: each check names what it found wrong."""

from collections import Counter
from collections.abc import Iterator
from typing import TypeVar

from google.protobuf.message import Message

from konik.api.pb.calls_pb2 import OpenCall
from konik.api.pb.enums_pb2 import (
    HALTED,
    HALTING,
    RUNNING,
    TASK_FAILED,
    TASK_PENDING,
    TASK_RUNNING,
    TASK_SCHEDULED,
    LHStatus,
)
from konik.api.pb.ids_pb2 import NodeRunId, TaskRunId
from konik.api.pb.incidents_pb2 import Incident, IncidentRun
from konik.api.pb.internal_pb2 import AttemptRef, Timer, WaitingTicket
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine import meta
from konik.statemachine.context import Context, Plans
from konik.statemachine.engines.littlehorse import advance, halts
from konik.statemachine.indexing import call_lists, index_entries, indexes
from konik.statemachine.indexing.index_keys import letter
from konik.statemachine.queries import calls
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.incidents import holds, membership, records, steps
from konik.statemachine.runs.queues import backfill, groups
from konik.statemachine.runs.tasks import history
from konik.statemachine.runs.user_tasks import OPEN
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage import counts, keys, tables
from konik.statemachine.storage.tables import (
    EXTERNAL_EVENTS,
    NODE_RUNS,
    TASK_RUNS,
    WF_RUNS,
    Table,
)
from konik.statemachine.timing import timers
from konik.testing.engine import MemoryView

TENANT = "default"
M = TypeVar("M", bound=Message)


def check_all(view: MemoryView) -> None:
    check_queue(view)
    check_assigned(view)
    check_tickets(view)
    check_threads(view)
    check_rest(view)
    check_waiters(view)
    check_unclaimed(view)
    check_indexes(view)
    check_counts(view)
    check_processes(view)
    check_far_timers(view)
    check_incidents(view)


def check_queue(view: MemoryView) -> None:
    """Every scheduled task waits in the queue once, every other one not at all; tasks and tickets never both wait."""
    waiting = {}
    for key, raw in _table(view, keys.TASK_QUEUE):
        attempt = AttemptRef.FromString(raw)
        waiting[tables.task_run_key(TENANT, attempt.task_run_id)] = key, attempt.attempt_number
    scheduled = {key: run for key, run in objects(view, TASK_RUNS) if run.status == TASK_SCHEDULED}
    assert waiting.keys() == scheduled.keys(), "the queue does not hold just what is scheduled"
    for key, run in scheduled.items():
        assert waiting[key][1] == len(run.attempts) - 1, "the queue holds an attempt that is not the latest"
    assert len(_table(view, keys.TASK_QUEUE)) == len(scheduled), "a task waits twice"
    marks = {raw for key, raw in _table(view, keys.WF_RUN) if keys.PART_QUEUED_TASK == _part(key)}
    assert marks == {key for key, _ in waiting.values()}, "marks and queue do not agree"
    place = len(keys.long(0) + keys.number(0))
    queues = {key[1:-place] for key, _ in _table(view, keys.TASK_QUEUE)}
    assert queues.isdisjoint(key[1:-place] for key, _ in _table(view, keys.TICKET)), "tasks and tickets both wait"


def check_assigned(view: MemoryView) -> None:
    """No two tickets hold an attempt that runs, and whatever is running will time out."""
    runs = dict(objects(view, TASK_RUNS))
    assigned = [AttemptRef.FromString(raw).place for _, raw in _table(view, keys.ASSIGNED)]
    given = [Timer.FromString(raw).task_timeout.place for _, raw in _table(view, keys.TIMER)]
    assert all(assigned.count(place) <= 1 for place in given if place), "an attempt is assigned to two tickets"
    due = {key[9:]: timers.due_of(key) for key, _ in _table(view, keys.TIMER)}
    for key, run in runs.items():
        owner = {TASK_RUNNING: key + keys.number(len(run.attempts) - 1), TASK_PENDING: key}.get(run.status)
        assert owner is None or owner in due, f"nothing will end the {run.status} of a task"
    running = (tables.task_run_key(TENANT, run.id) for run in runs.values() if run.status == TASK_RUNNING)
    at_work = set(map(tables.heartbeat_key, running))
    assert at_work.issuperset(key for key, _ in objects(view, tables.HEARTBEATS)), "a heartbeat outlives its attempt"


def check_tickets(view: MemoryView) -> None:
    """Every ticket that waits is found by its name, and no other."""
    named = {}
    for key, raw in _table(view, keys.TICKET):
        waiting = WaitingTicket.FromString(raw)
        process = keys.of_process(keys.TICKET_PLACE, waiting.node, waiting.nonce)
        named[process + keys.long(waiting.ticket.stream) + keys.long(waiting.ticket.number + waiting.following)] = key
    assert dict(_table(view, keys.TICKET_PLACE)) == named


def check_threads(view: MemoryView) -> None:
    """No open thread is without something to wait for."""
    node_runs = dict(objects(view, NODE_RUNS))
    for key, wf_run in objects(view, WF_RUNS):
        prefix = key[: -len(keys.PART_WF_RUN)]
        threads = {thread.number: thread for thread in wf_run.thread_runs}
        first = threads[0]
        assert (wf_run.status in TERMINAL) == (first.status in TERMINAL), "the WfRun does not follow its thread 0"
        waited_for = {pending.failed_thread_run for pending in wf_run.pending_failures}
        waited_for |= {pending.interrupted_thread_id for pending in wf_run.pending_interrupts}
        launching = not any(halts.may_be_handled(threads[number]) for number in waited_for)
        assert launching, "a handler waits to be launched though nothing holds it up"
        for thread in threads.values():
            node_run = node_runs[prefix + tables.node_run_part(thread.number, thread.current_node_position)]
            _check_thread(view, prefix, threads, thread, node_run)


def _check_thread(
    view: MemoryView, prefix: bytes, threads: dict[int, ThreadRun], thread: ThreadRun, node_run: NodeRun
) -> None:
    name = f"{node_run.node_name} of thread {thread.number}"
    if thread.status == HALTING:
        children = [child for child in threads.values() if child.number in thread.child_thread_ids]
        busy = node_run.HasField("task") and _something_will_come(view, prefix, threads, node_run)
        held_up = busy or any(child.status == HALTING for child in children)
        assert held_up, f"{name} is still halting though nothing holds it up"
    if thread.status == HALTED:
        holders = {reason.WhichOneof("reason"): reason for reason in thread.halt_reasons}
        assert holders, f"{name} is halted without a reason"
        if "handling_failure" in holders:
            handler = threads[holders["handling_failure"].handling_failure.handler_thread_id]
            assert handler.status in (RUNNING, HALTING, HALTED), f"{name} waits for a handler that is {handler.status}"
    if thread.status == RUNNING:
        assert node_run.status == RUNNING, f"{name} is {LHStatus.Name(node_run.status)} in a thread that runs"
        assert _something_will_come(view, prefix, threads, node_run), f"{name} waits for nothing"


def _something_will_come(view: MemoryView, prefix: bytes, threads: dict[int, ThreadRun], node_run: NodeRun) -> bool:
    match node_run.WhichOneof("node_type"):
        case "task":
            guid = f"{node_run.id.thread_run_number}-{node_run.id.position}"
            run = TaskRun.FromString(view.pairs[prefix + tables.task_run_part(guid)])
            return run.status in (TASK_PENDING, TASK_SCHEDULED, TASK_RUNNING)
        case "external_event":
            return not node_run.external_event.timed_out
        case "sleep":
            owner = tables.node_run_key(TENANT, node_run.id)
            return any(key.endswith(owner) for key, _ in _table(view, keys.TIMER))
        case "user_task":
            key = tables.user_task_run_key(TENANT, node_run.user_task.user_task_run_id)
            return UserTaskRun.FromString(view.pairs[key]).status in OPEN
        case "exit":
            thread = threads[node_run.id.thread_run_number]
            return any(_goes_on(child) for child in threads.values() if child.number in thread.child_thread_ids)
        case "wait_for_threads":
            return any(_goes_on(threads.get(it.thread_run_number)) for it in node_run.wait_for_threads.threads)
        case "wait_for_child_wf":
            child = view.pairs[tables.wf_run_key(TENANT, node_run.wait_for_child_wf.child_wf_run_id)]
            return WF_RUNS.parse(child).status not in TERMINAL
        case "wait_for_condition":
            return True  # others may change the variables, or nobody ever
        case _:
            return False


def _goes_on(thread: ThreadRun | None) -> bool:
    """Whether there is more to come of it, or of a handler that makes up for it; operators may let it go on, too."""
    return thread is None or thread.status not in TERMINAL or bool(thread.child_thread_ids)


def check_rest(view: MemoryView) -> None:
    """Every WfRun has come as far as it can: nobody was passed over who could go on."""
    if _table(view, keys.DEFERRED):
        return
    for key, wf_run in objects(view, WF_RUNS):
        context = Context(view, Plans(), TENANT, "", meta.now_ms(view), 0, 0)
        run = wf_runs.find(context, wf_run.id)
        assert run is not None
        assert not wf_runs.is_suspended(context, wf_run.id), f"no message will continue {key!r}"
        advance.advance(run)
        context.flush()
        moved = {key for key, value in context.txn._writes.items() if view.get(key) != value}
        assert not moved and not context.sent, f"{key!r} could go on: {sorted(moved)}"


def check_waiters(view: MemoryView) -> None:
    """Those who wait for a correlated event are the open NodeRuns with a correlation key, no more and no less."""
    waiting = {NodeRunId.FromString(raw).SerializeToString() for _, raw in _table(view, keys.CORRELATION_WAITER)}
    places = {
        (keys.wf_run_text(wf_run.id), thread.number, thread.current_node_position)
        for _, wf_run in objects(view, WF_RUNS)
        for thread in wf_run.thread_runs
    }
    open_ = {
        node_run.id.SerializeToString(): node_run
        for _, node_run in objects(view, NODE_RUNS)
        if (keys.wf_run_text(node_run.id.wf_run_id), node_run.id.thread_run_number, node_run.id.position) in places
        and node_run.external_event.HasField("correlation_key")
        and node_run.status in (RUNNING, HALTED)
        and not node_run.external_event.HasField("external_event_id")
    }
    assert waiting <= open_.keys(), "somebody waits who has ended"
    served = [open_[id] for id in open_.keys() - waiting]
    assert all(node_run.status == HALTED for node_run in served), "an event that has come is taken at once"


def check_unclaimed(view: MemoryView) -> None:
    """The list of unclaimed events holds just those."""
    listed = sorted(
        (key[: key.index(keys.PART_UNCLAIMED_EVENT)], raw.decode())
        for key, raw in _table(view, keys.WF_RUN)
        if _part(key) == keys.PART_UNCLAIMED_EVENT
    )
    unclaimed = sorted(
        (keys.wf_run(TENANT, event.id.wf_run_id), event.id.guid)
        for _, event in objects(view, EXTERNAL_EVENTS)
        if not event.claimed
    )
    assert listed == unclaimed


def check_indexes(view: MemoryView) -> None:
    """The index is a function of the objects."""
    context = Context(view, Plans(), TENANT, "", 0, 0, 0)
    expected: dict[bytes, bytes] = {}
    for table in indexes.INDEXED:
        for _, found in objects(view, table):
            expected |= index_entries.entries(context, table, found)
    assert {key: id for key, id in _table(view, keys.INDEX) if letter(key) != call_lists.LETTER} == expected
    check_call_lists(view)


def check_call_lists(view: MemoryView) -> None:
    """Each unfinished call is listed once, in the group of its queue and state, unless it runs in the default queue."""
    context = Context(view, Plans(), TENANT, "", 0, 0, 0)
    ids = [each.id for _, each in objects(view, TASK_RUNS)]
    ids += [
        TaskRunId(wf_run_id=it.id) for _, it in objects(view, WF_RUNS) if it.is_delayed and it.status not in TERMINAL
    ]
    expected = {
        (call.id.SerializeToString(), keys.text(call.task), keys.text(call.queue), call.state)
        for call in (calls.describe(context, id) for id in ids)
        if call.state and (call.state, call.queue) != (OpenCall.RUNNING, "default")
    }
    listed = {
        key: (id.SerializeToString(), group.task, group.queue, group.state)
        for group in groups.find(context)
        for key, id in groups.entries(context, group)
    }
    assert sorted(listed.values()) == sorted(
        expected if backfill.is_complete(context) else expected & {*listed.values()}
    )
    pointers = [raw for key, raw in _table(view, keys.WF_RUN) if _part(key) == keys.PART_LISTED_CALL]
    fresh = [key for group in groups.find(context) if group.is_fresh for key, _ in groups.entries(context, group)]
    assert sorted(pointers + fresh) == [key for key, _ in _table(view, keys.INDEX) if letter(key) == call_lists.LETTER]
    assert all(group.calls == len(list(groups.entries(context, group))) for group in groups.find(context))
    queued = [each for _, each in objects(view, TASK_RUNS) if each.status == TASK_SCHEDULED]
    for task in {each.task_def_id.name for each in queued}:
        ids = sorted(each.id.SerializeToString() for each in queued if each.task_def_id.name == task)
        prefix = indexes.task_runs(TENANT, task, TASK_SCHEDULED)
        assert sorted(id for _, id in calls.scheduled(context, task)(prefix, keys.after(prefix))) == ids
        assert calls.count_scheduled(context, task) == len(ids)


def check_counts(view: MemoryView) -> None:
    """What is kept is what somebody would count."""
    counted: Counter[bytes] = Counter()
    for _, node_run in objects(view, NODE_RUNS):
        spec = node_run.wf_spec_id
        counted[counts.node_runs(TENANT, spec.name, spec.major_version, spec.revision)] += 1
    for _, run in objects(view, TASK_RUNS):
        if run.status == TASK_SCHEDULED and not run.is_fresh:
            counted[counts.waiting_task_runs(TENANT, run.task_def_id.name)] += 1
    counted.update(call_lists.count_key(key) for key, _ in _table(view, keys.INDEX) if letter(key) == call_lists.LETTER)
    assert {key: counts.of_row(raw) for key, raw in _table(view, keys.COUNT)} == counted


def check_processes(view: MemoryView) -> None:
    """Nothing is kept for a process that is gone, and nothing is assigned to it."""
    gone = {key[1:] for key, _ in _table(view, keys.ENDED_SESSION)}
    assert gone.isdisjoint(key[1:] for key, _ in _table(view, keys.SESSION)), "a process that is gone has a session"
    kept = [key for key, _ in _table(view, keys.SESSION_RESULT) if any(key[1:].startswith(one) for one in gone)]
    assert not kept, "results are kept for a process that is gone"
    held = [key[1:] for table in (keys.TICKET_PLACE, keys.ASSIGNED) for key, _ in _table(view, table)]
    assert not [key for key in held if any(key.startswith(one) for one in gone)], "a process that is gone waits"


def check_far_timers(view: MemoryView) -> None:
    """Every mark of a timer that is far off leads to one of the same WfRun."""
    timers_there = {key for key, _ in _table(view, keys.TIMER)}
    marks = [(key, raw) for key, raw in _table(view, keys.WF_RUN) if _part(key) == keys.PART_TIMER]
    assert all(place in timers_there for _, place in marks), "a WfRun has a mark for a timer that is gone"


def check_incidents(view: MemoryView) -> None:
    """Incidents hold exactly the failed and the retrying runs, and count them. No failed run was aborted in bulk."""
    memberships = dict(objects(view, tables.INCIDENT_MEMBERSHIPS))
    entries = {each.entry for each in memberships.values()}
    incidents = {key: Incident.FromString(raw) for key, raw in _table(view, keys.INCIDENT) if key not in entries}
    assert all(IncidentRun.FromString(view.pairs[entry]).HasField("time") for entry in entries)
    assert {key: each.wf_runs for key, each in incidents.items()} == Counter(m.incident for m in memberships.values())
    causes = {key: raw.decode() for key, raw in _table(view, keys.WF_RUN) if _part(key) == keys.PART_INCIDENT_CAUSE}
    if _table(view, keys.DEFERRED):
        return
    held = Counter(records.membership_key(key[: keys.end_of_wf_run(key)], id) for key, id in causes.items())
    assert held == {key: each.causes for key, each in memberships.items()}
    failed = {
        key[:-1] + keys.PART_INCIDENT_CAUSE + b"\0"
        for key, run in objects(view, WF_RUNS)
        if run.status in wf_runs.FAILED and run.failure.failure_name not in ("aborted", "terminated")
    }
    retrying = {
        key[: keys.end_of_wf_run(key)] + keys.PART_INCIDENT_CAUSE + keys.text(task.id.task_guid)
        for key, task in objects(view, TASK_RUNS)
        if task.status in (TASK_PENDING, TASK_SCHEDULED, TASK_RUNNING)
        and task.source.HasField("task_node")
        and not task.cancelled
        and any(each.status == TASK_FAILED or not each.HasField("error") for each in task.attempts[:-1])
        and history.latest_number(task) > task.uncounted_attempts  # Failures before a rescue do not count.
    }
    live = [key[:-1] for key, run in objects(view, WF_RUNS) if run.status == RUNNING]
    may_be_stuck = {run + keys.PART_INCIDENT_CAUSE + membership.STALL for run in live}
    compensations = {
        key[: keys.end_of_wf_run(key)] + keys.PART_INCIDENT_CAUSE + b"\x02" + keys.text(task.id.task_guid)
        for key, task in objects(view, TASK_RUNS)
        if task.is_failed_compensation and task.status not in (TASK_PENDING, TASK_SCHEDULED, TASK_RUNNING)
    }
    holding = [(key, node_run) for key, node_run in objects(view, NODE_RUNS) if steps.is_held(node_run)]
    holders = {
        key[: keys.end_of_wf_run(key)] + holds.THREADS + keys.number(node_run.id.thread_run_number)
        for key, node_run in holding
    }
    counted = Counter({key[:-1]: run.threads_held for key, run in objects(view, WF_RUNS)})
    assert counted == Counter(key[: keys.end_of_wf_run(key)] for key, _ in holding), "held threads are miscounted"
    late = {
        key[:-1] + keys.PART_INCIDENT_CAUSE
        for key, _ in _table(view, keys.WF_RUN)
        if _part(key) == keys.PART_LATE_EVENT
    }
    assert causes.keys() - may_be_stuck == failed | retrying | compensations | holders | late


OWN_TABLES: dict[Table[Message], bytes] = {
    tables.BULK_JOBS: keys.BULK_JOB,
    tables.CORRELATED_EVENTS: keys.CORRELATED_EVENT,
    tables.EXTERNAL_EVENT_DEFS: keys.EXTERNAL_EVENT_DEF,
    tables.METRIC_WINDOWS: keys.METRIC_WINDOW,
    tables.MIGRATION_PLANS: keys.MIGRATION_PLAN,
    tables.RETENTION_RULES: keys.RETENTION_RULES,
    tables.SWITCH_PLANS: keys.SWITCH_PLAN,
    tables.SWITCH_RULES: keys.SWITCH_RULE,
    tables.SERVED_VERSIONS: keys.SERVED_VERSIONS,
    tables.NAME_OWNERS: keys.NAME_OWNER,
    tables.PLAIN_TASKS: keys.PLAIN_TASK,
    tables.PRINCIPALS: keys.PRINCIPAL,
    tables.QUOTAS: keys.QUOTA,
    tables.SCHEDULED_WF_RUNS: keys.SCHEDULED_WF_RUN,
    tables.STRUCT_DEFS: keys.STRUCT_DEF,
    tables.TASK_DEFS: keys.TASK_DEF,
    tables.USER_TASK_DEFS: keys.USER_TASK_DEF,
    tables.WF_SPECS: keys.WF_SPEC,
    tables.WORKFLOW_EVENT_DEFS: keys.WORKFLOW_EVENT_DEF,
}
"""Objects that are no part of a WfRun, and how their keys begin."""


def objects(view: MemoryView, table: Table[M]) -> Iterator[tuple[bytes, M]]:
    own = keys.DELETED_WF_SPEC if table is tables.DELETED_WF_SPECS else OWN_TABLES.get(table)
    for key, raw in _table(view, keys.WF_RUN if own is None else own):
        if own is not None or tables.PARTS.get(_part(key)) is table:
            yield key, table.parse(raw)


def _part(key: bytes) -> bytes:
    """Which part of a WfRun the key belongs to."""
    end = keys.end_of_text(key, keys.end_of_text(key, 1))
    return key[end : end + 1]


def _table(view: MemoryView, table: bytes) -> list[tuple[bytes, bytes]]:
    return list(view.scan(table, keys.after(table)))
