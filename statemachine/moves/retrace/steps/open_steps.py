"""Compares the step at which a thread stands with all that the new code asks of it. `installation.py` changes it.

| the open step                                     | with the same arguments | with other arguments        |
|---------------------------------------------------|-------------------------|-----------------------------|
| a wait, or a call that no worker has got          | gets the new options    | gets those too              |
| a call that may have had its effect               | gets the new options    | starts `again`, on consent  |
| a form, whose arguments are its content and rules | gets fields and people  | starts `again`, on consent  |
| a group or a child workflow, or any finished work | continues               | differs like a past step    |
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from konik.api.pb.enums_pb2 import RUNNING, TASK_PENDING, TASK_RUNNING, TASK_SCHEDULED, TASK_SUCCESS
from konik.api.pb.repairs_pb2 import Finding
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs.steps import fields
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.definitions import child_key
from konik.statemachine.engines.python.kernel import requests
from konik.statemachine.engines.python.live.control import locks
from konik.statemachine.engines.python.live.steps import STEPS, task, waits
from konik.statemachine.moves import adoption
from konik.statemachine.moves.analysis import reachability
from konik.statemachine.moves.retrace.steps import open_options
from konik.statemachine.moves.retrace.tracing import findings, history, outcomes
from konik.statemachine.moves.retrace.tracing.history import PastStep, Untraceable
from konik.statemachine.moves.retrace.tracing.tracer import AT_STEP, BEFORE_STEP, Tracer
from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.plan.labels import label
from konik.statemachine.runs.events import uuid_keys
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.permits import requests as permit_requests
from konik.statemachine.runs.tasks import changes
from konik.statemachine.runs.tasks.task_runs import OPEN
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import EXTERNAL_EVENTS, LIMIT_DEFS, limit_def_key

OPTIONS: Final = frozenset(field.path for field in fields.with_role(Kind.TASK, fields.OPTION))


def is_open(record: PastStep) -> bool:
    """Returns whether a move reconciles the step. A failed one counts while a rescue could start it again."""
    if not record.is_last or not version.WHOLE_REQUESTS.is_active(record.run.context.txn):
        return False
    return history.is_present(record.run, record.thread) and outcomes.has_started(record)


def is_unseen(record: PastStep) -> bool:
    """Returns whether the arguments of an open step have had no effect. For a form, that means its assignee."""
    if record.plan.kind == Kind.TASK:
        return changes.is_unseen(task.task_of(record))
    if record.plan.kind == Kind.EXTERNAL_EVENT:
        return waits.is_unanswered(record)
    is_over = record.node_run.status in TERMINAL or record.node_run.HasField("cancellation")
    # An answered form can still be open in a paused run, and its answer must not be lost.
    return record.plan.traits.is_correctable and not is_over and not adoption.is_answered(record)


def is_unfinished_call(record: PastStep) -> bool:
    """Returns whether it is a call that a move can give up. A compensation is always made exactly once."""
    if record.plan.kind != Kind.TASK or record.plan.node.compensates or not is_open(record):
        return False
    return task.task_of(record).task_run.status in OPEN and not record.node_run.HasField("cancellation")


def is_repeated(record: PastStep, plan: Plan) -> bool:
    """Returns whether giving up the step could make the new code repeat its effect."""
    # A call that no worker has got has had no effect that could be repeated.
    if not _has_own_effect(record.plan) or not is_open(record) or (record.plan.kind == Kind.TASK and is_unseen(record)):
        return False
    own = label(record.plan.node)
    return any(each == own for each, _ in plan.programs.statements_of_steps)


def _has_own_effect(step: NodePlan) -> bool:
    """The effects of a child workflow are those of its steps."""
    return step.traits.has_effect and step.kind != Kind.RUN_CHILD_WF


def compare(record: PastStep, own: Tracer, new: Tracer, earlier: Sequence[Finding]) -> Iterator[Finding]:
    """Notes the new request in its cursor, and yields what changes. Both tracers have just reached the step."""
    number = record.thread.number
    cursor, step = new.cursors[number], new.node(new.cursors[number])
    name, place = label(record.plan.node).name, findings.place_of(step)
    try:
        old, request = (requests.whole(each.node(each.cursors[number]), each.evaluator(number)) for each in (own, new))
    except NodeFailed as error:
        raise findings.would_fail(error.failure) from None
    changed = requests.changes(old, request)
    if unknown := [each for each in changed if not fields.is_reconciled(step.kind, each)]:
        raise Untraceable(f"it has {findings.done(step)} with another `{unknown[0]}`; try again after that step", place)
    _require_blocks(old, request, earlier if step.traits.is_wait else (), place)
    _require_kept_locks(record, old, request, place)
    _require_grantable(record, old, request, place)
    if step.kind == Kind.TASK:
        _require_readable_result(record, step, place)
    if cursor.replaces:
        yield findings.replaced(record.plan, step)
    elif not OPTIONS.isdisjoint(changed):
        yield findings.change(f"the open step {name} gets other options{_effect_of_options(record)}", place)
    yield from open_options.compare(record, (own, new), old, request)
    if step.kind == Kind.TASK:
        _drop_kept_arguments(record, request)
    if STEPS[step.kind].change is not None:
        cursor.request.CopyFrom(request)
        new.run.context.fuel += request.ByteSize()
        if cursor.replaces and new.trace.ByteSize() > limits.HEAP_BYTES_RETRACED_MAX:
            raise Untraceable("it has too many open calls with large arguments that change", place)


def _require_readable_result(record: PastStep, step: NodePlan, place: str) -> None:
    call = task.task_of(record)
    if call.task_run.status in (TASK_RUNNING, TASK_SUCCESS) and changes.expects_other_result(call, step.node.task):
        text = f"its call of {call.task_def} returns a plain value, and the new code reads a Stored one"
        raise Untraceable(f"{text}; let it finish on its own code, or rewind it to that step", place)


def _effect_of_options(record: PastStep) -> str:
    if record.plan.kind != Kind.TASK or is_unseen(record):
        return ""
    is_retrying = task.task_of(record).task_run.status in (TASK_PENDING, TASK_SCHEDULED)
    return " for its pending retry, which is still made" if is_retrying else " from its next attempt"


def _drop_kept_arguments(record: PastStep, request: Node) -> None:
    """Many branches can pass the same large value, and the workspace must not store it for each."""
    call, is_kept = task.task_of(record).task_run, not is_unseen(record)
    for argument, stored in zip(request.task.variables, call.input_variables, strict=False):
        if is_kept or argument.literal_value == stored.value:
            argument.ClearField("literal_value")


def _require_blocks(old: Node, new: Node, earlier: Sequence[Finding], place: str) -> None:
    """Work that has started cannot wait for a permit. A wait may get it late, if a consent must name that limit."""
    owned = [(each.limit, each.key.literal_value) for block in old.blocks for each in block.permits]
    named = {name for each in earlier for name in each.consent.partition(":")[2].split("+")}
    for each in (each for block in new.blocks for each in block.permits):
        if (each.limit, each.key.literal_value) not in owned and each.limit not in named:
            text = f"it has no permit of {each.limit}, under which the new code takes its open step; try again later"
            raise Untraceable(text, place)


def _require_kept_locks(record: PastStep, old: Node, new: Node, place: str) -> None:
    """A thread cannot keep a lock while it waits for a permit outside it."""
    before, after = (
        [each for block in node.blocks for each in sorted((x.limit, x.key.literal_value.str) for x in block.permits)]
        for node in (old, new)
    )
    for index, kept in enumerate(after):
        has_lock = kept in before and locks.is_lock(record.run, kept[0])
        if has_lock and (added := set(after[:index]) - set(before[: before.index(kept)])):
            text = f"it would have to give up the lock {kept[0]} to wait for {min(added)[0]}"
            raise Untraceable(f"{text}; try again after that block", place)


def _require_grantable(record: PastStep, old: Node, new: Node, place: str) -> None:
    """A run of the new code would have failed at a cost that no window of a strict rate can hold."""
    run, scope = record.run, Scope(record.run, record.thread)
    before, after = ([it.task.permits, it.acquire.permits, *(each.permits for each in it.blocks)] for it in (old, new))
    try:
        wanted = [it for each in after if each not in before for it in permit_requests.permits(run, each, scope)]
    except NodeFailed as error:
        raise findings.would_fail(error.failure) from None
    for permit in wanted:
        # In a dry run, a new limit is not declared yet.
        limit = run.context.definition(LIMIT_DEFS, limit_def_key(run.context.tenant, permit.limit.name))
        if limit is not None and permit_requests.excess(limit, permit.cost):  # Its text could show a masked cost.
            text = f"its open step would cost more than the strict rate of {limit.name} allows"
            raise Untraceable(f"{text}; lower the cost, or raise the rate", place)


def awaits_permits(last: PastStep) -> bool:
    """Returns whether a repaired thread waits before its next step, under the deadline of that step."""
    node_run = last.node_run
    if not node_run.HasField("continuation") or node_run.continuation.HasField("failure") or node_run.failures:
        return False
    is_timed = node_run.HasField("deadline") or (last.thread.status == RUNNING and last.run.may_have_blocks)
    return is_timed and version.WHOLE_REQUESTS.is_active(last.run.context.txn)


def postponed_deadlines(own: Tracer, new: Tracer, lasts: Sequence[PastStep]) -> Iterator[Finding]:
    """Notes those deadlines in the cursors, and yields what changes."""
    for last in filter(awaits_permits, lasts):
        number, now_ms = last.thread.number, last.run.now_ms
        for tracer in (own, new):
            cursor = tracer.cursors[number]
            del cursor.alarms[:]
            if cursor.state == BEFORE_STEP:
                request = requests.of(tracer.node(cursor), tracer.evaluator(number), now_ms, is_refused=True)
                cursor.alarms.extend(request.alarms)
        old, alarms, step = own.cursors[number].alarms, new.cursors[number].alarms, new.node(new.cursors[number])
        if old != alarms:
            has_passed = any(each.due_ms <= now_ms for each in (*old, *alarms))
            yield (
                findings.timing(step) if has_passed else findings.change(findings.OTHER_TIMER, findings.place_of(step))
            )


def missed_events(new: Tracer, lasts: Sequence[PastStep]) -> Iterator[Finding]:
    """Finds the waits whose new key has had an event since their start, which another thread has received."""
    waits_by_event = defaultdict[str, list[PastStep]](list)
    for last in lasts:
        if (cursor := new.cursors[last.thread.number]).replaces and last.plan.kind == Kind.EXTERNAL_EVENT:
            waits_by_event[cursor.request.external_event.external_event_def_id.name].append(last)
    for event, replaced in waits_by_event.items():
        receipts = _receipts(new.run, event)
        for wait in replaced:
            cursor, since = new.cursors[wait.thread.number], milliseconds(wait.node_run.arrival_time)
            computed = cursor.request.external_event.correlation_key.literal_value.str
            key = uuid_keys.of_wait(new.run.context, event, computed)
            if receipts is None or any(ms >= since and thread != wait.thread.number for ms, thread in receipts[key]):
                yield findings.timing(new.node(cursor))


def _receipts(run: Run, event_def: str) -> defaultdict[str, list[tuple[int, int]]] | None:
    """Returns the times and the threads of the run's events by their keys, or None if they are too much to read."""
    found, size = defaultdict[str, list[tuple[int, int]]](list), 0
    # With one thread, no other thread can have received an event.
    if not run.wf_run.greatest_threadrun_number:
        return found
    prefix = run.prefix + keys.PART_EXTERNAL_EVENT + keys.text(event_def)
    for count, (_, stored) in enumerate(run.context.scan(prefix, keys.after(prefix))):
        if count == limits.STEPS_SEARCHED_MAX or (size := size + len(stored)) > limits.HEAP_BYTES_RETRACED_MAX:
            return None
        run.context.fuel += limits.FUEL_PER_WAKEUP
        event = EXTERNAL_EVENTS.parse(stored)
        wait = run.find_node_run(event.thread_run_number, event.node_run_position)
        if wait is not None and wait.HasField("external_event"):
            found[wait.external_event.correlation_key].append((milliseconds(event.created_at), event.thread_run_number))
    return found


def moved_calls(own: Tracer, new: Tracer, earlier: Sequence[Finding]) -> Iterator[Finding]:
    """Finds the steps that are ignored or gone from a child, but that the new code has only moved to the future."""
    consents = {each.consent for each in earlier if each.consent.startswith("extra:")}
    consents |= {f"extra:{name}" for _, name in _calls_of_children(own) - _calls_of_children(new)}
    if consents:
        expected = Counter((label(each.node), is_below) for each, is_below in _steps_ahead(own))
        for step, is_below in _steps_ahead(new):
            name = label(step.node)
            expected[name, is_below] -= 1
            # The new code has the step ahead more often than the old code, so the ignored call would be made again.
            if expected[name, is_below] < 0 and f"extra:{name.name}" in consents and not name.compensates:
                yield findings.again(step)


def _calls_of_children(tracer: Tracer) -> Counter[tuple[str, str]]:
    """Counts the steps with an effect, by the child's name and their own."""
    starts = {label(each.node).name: each for each in _nodes(tracer.plan) if each.kind == Kind.RUN_CHILD_WF}
    return Counter((name, label(each.node).name) for name in starts for each in _effects(tracer.run, starts[name]))


def _nodes(plan: Plan) -> Iterator[NodePlan]:
    return (node for _, thread in sorted(plan.threads.items()) for _, node in sorted(thread.nodes.items()))


def _effects(run: Run, step: NodePlan) -> Iterator[NodePlan]:
    """Yields the step if it has an effect, or such steps of the child that it starts and of its descendants."""
    pending, seen = [step], set[bytes]()
    while pending:
        if _has_own_effect(found := pending.pop()):
            yield found
        elif name := found.node.run_child_wf.wf_spec_name:
            key = child_key(run.context, found.node.run_child_wf, name)
            if key is not None and key not in seen and (child := run.context.plan(key)) is not None:
                seen.add(key)
                pending += _nodes(child)
                run.context.fuel += limits.FUEL_PER_PROGRAM * len(pending)


def positions_ahead(tracer: Tracer) -> list[reachability.Position]:
    """Returns the graph nodes that the threads can still reach. A step that has started counts only in a loop."""
    starts = []
    for cursor in tracer.cursors.values():
        has_started, position = cursor.state == AT_STEP and not cursor.replaces, (cursor.thread_spec, cursor.node)
        starts += reachability.successors(tracer.plan, *position) if has_started else [position]
    reached = reachability.reachable(tracer.plan, starts)
    tracer.run.context.fuel += limits.FUEL_PER_PROGRAM * len(reached)
    return reached


def _steps_ahead(tracer: Tracer) -> list[tuple[NodePlan, bool]]:
    """Returns the steps with an effect that the threads can still reach. An open one counts only in a loop.

    A loop reaches all its steps, so those below a thread's place in the code are listed once more, with True.
    """
    threads, reached = tracer.plan.threads, positions_ahead(tracer)
    steps = [(spec, at, step) for spec, at in reached for step in _effects(tracer.run, threads[spec].nodes[at])]
    places = sorted({(each.thread_spec, _rank(each.node)) for each in tracer.cursors.values()})
    tracer.run.context.fuel += len(steps) * len(places)
    below = [step for spec, at, step in steps for own, rank in places if own == spec and rank < _rank(at)]
    return [(step, False) for _, _, step in steps] + [(step, True) for step in below]


def _rank(node: str) -> tuple[int, str]:
    """The name of a step starts with its number in the order of the code."""
    number = node.partition("-")[0]
    # Comparing the length first sorts the digits as numbers.
    return len(number), number
