"""Tells calls in another order from calls with other arguments. Steps are matched by position, so they look alike.

A past call with other arguments always needs the consent `arguments:`, and this module only adds to that. The run also
needs `again:` if one of the next steps repeats that call, or if the call is *displaced* and its step is reachable. The
report names every other reachable step that can get the old arguments as unchecked.
"""

from collections.abc import Iterator
from contextlib import suppress
from copy import copy, deepcopy
from hashlib import blake2b
from itertools import zip_longest
from typing import Final

from konik.api.pb.repairs_pb2 import Finding
from konik.api.pb.retracing_pb2 import RetracingProgress
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import CHILD, ThreadRun
from konik.api.programs import tree
from konik.api.programs.serialization import comparable_argument, parse_argument
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.kernel import requests
from konik.statemachine.engines.python.kernel.requests import Request
from konik.statemachine.moves.analysis import reachability
from konik.statemachine.moves.analysis.loop_items import LoopItems
from konik.statemachine.moves.retrace.tracing import findings
from konik.statemachine.moves.retrace.tracing.history import Untraceable
from konik.statemachine.moves.retrace.tracing.tracer import BEFORE_STEP, FAILED, Tracer
from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.plan.dataflow import branches_of
from konik.statemachine.plan.labels import label
from konik.statemachine.plan.node_code import code_of
from konik.statemachine.version.released.untyped.loop_items import UntypedLoopItems

_HORIZON: Final = 200
"""How many past differences are kept, and how many future steps are computed.

Beyond it, one displaced call is kept for each name, and stands for all later ones.
"""


def note(
    progress: RetracingProgress, own: Tracer, new: Tracer, thread: ThreadRun, made: Request, asked: Request
) -> None:
    """Records that the step at which the thread stands was taken with other arguments."""
    if not version.WHOLE_REQUESTS.is_active(new.run.context.txn):
        return
    cursor = new.cursors[thread.number]
    step, nodes = new.node(cursor), new.plan.threads[cursor.thread_spec].nodes
    name, is_full = label(step.node).name, len(progress.mismatches) >= _HORIZON
    if is_full and any(each.name == name for each in progress.mismatches[_HORIZON:]):
        return
    if (before := _digest(step, made)) == (after := _digest(step, asked)):
        return
    changed = [
        index for index, pair in enumerate(zip(made.arguments, asked.arguments, strict=False)) if pair[0] != pair[1]
    ]
    if version.FIXED_ARGUMENTS.is_active(new.run.context.txn):
        _note_possible_repeats(progress, own, new, step, {index: made.arguments[index] for index in changed})
    items = _items(own, thread, changed)
    is_displaced = bool(items and items - _items(new, thread, changed)) or _has_moved(own, new, thread.number)
    if is_displaced or not is_full:
        following = [code_of(nodes[edge.sink].node) for edge in step.edges]
        is_read = step.kind == Kind.RUN_CHILD_WF or any(new.plan.programs.search.find(following, tree.StepOutput))
        progress.mismatches.add(name=name, made=before, asked=after, is_read=is_read, is_displaced=is_displaced)


def _note_possible_repeats(
    progress: RetracingProgress, own: Tracer, new: Tracer, step: NodePlan, past: dict[int, object]
) -> None:
    """`past` has the old value of each changed argument."""
    statements = _statements(new, step)
    # Any other statement is new, so even a fixed argument of it can be the old value.
    known = [*_statements(own, step).values(), *(code for (_, name), code in statements.items() if name == step.name)]
    for spec, thread in sorted(new.plan.threads.items()):
        for name, node in sorted(thread.nodes.items()):
            if label(node.node) == label(step.node) and name not in progress.possible_repeats:
                given, is_new = enumerate(_expressions(new.plan, spec, node)), statements.get((spec, name)) not in known
                if all(_can_become(new.plan, each, past[index], is_new) for index, each in given if index in past):
                    progress.possible_repeats.append(name)


def _expressions(plan: Plan, spec: str, step: NodePlan) -> list[tree.Expression]:
    """Returns the step's arguments. One that was just saved in a temporary is replaced by its computation."""
    flow = plan.programs.dataflow_of(spec)
    preamble = flow.preamble(step.name) if flow else None
    statements = preamble.statements if preamble else []
    saved = {each.target: each.value for each in statements}
    given = (parse_argument(each.program).value if each.program else None for each in requests.given(step))
    return [saved.get(each, each) if isinstance(each, tree.Var) else each for each in given]


def _can_become(plan: Plan, code: tree.Expression, past: object, is_new: bool) -> bool:
    """Another literal cannot, nor an f-string with text that the past value lacks, nor a known fixed argument."""
    if isinstance(code, str | int | float) and isinstance(past, VariableValue):
        return code in (past.str, past.int, past.double, past.bool) and is_new
    if isinstance(code, tree.FString) and isinstance(past, VariableValue) and past.HasField("str"):
        for piece in code.pieces:
            match piece:
                case str(text) | tree.FormatField(str(text), None, None) if text not in past.str:
                    return False
    return is_new or not plan.programs.fixed_values.is_fixed(code)


def _arguments(step: NodePlan) -> list[tree.Encode | None]:
    return [comparable_argument(each.program) if each.program else None for each in requests.given(step)]


def _items(tracer: Tracer, thread: ThreadRun, indexes: list[int]) -> set[bytes]:
    """Returns the values of the loop items from which these arguments of the thread's step are computed."""
    lineage = [thread]
    while lineage[-1].type == CHILD:
        lineage.append(tracer.run.thread(lineage[-1].parent_thread_id))
    cursors = [tracer.cursors[each.number] for each in lineage]
    analysis = LoopItems if version.TYPED_ANALYSES.is_active(tracer.run.context.txn) else UntypedLoopItems
    items = analysis(tracer.plan, [(each.thread_spec, each.node) for each in cursors])
    arguments = [each for index, each in enumerate(_arguments(tracer.node(cursors[0]))) if index in indexes]
    names = items.nearest(tracer.plan.programs.search.names_in(arguments))
    tracer.run.context.fuel += items.visits
    if not names:
        return set()
    reader = tracer.reader()
    values = [reader.show(thread.number, name) for name in names]
    tracer.run.context.fuel += reader.meter.used
    return {each.SerializeToString(deterministic=True) for each in values if each is not None}


def _statements(tracer: Tracer, step: NodePlan) -> dict[reachability.Position, object]:
    """Returns how each statement with such a step computes its arguments, in the order of the code."""
    found, own = dict[reachability.Position, object](), label(step.node)
    nodes = [(spec, node) for spec, each in tracer.plan.threads.items() for node in each.nodes.values()]
    tracer.run.context.fuel += len(nodes)
    # The numbers in the names of nodes have no leading zeros, so a shorter one is smaller.
    for spec, node in sorted(nodes, key=lambda each: (len(each[1].name), each[1].name, each[0])):
        if node.kind == own.kind and label(node.node) == own and (flow := tracer.plan.programs.dataflow_of(spec)):
            tracer.run.context.fuel += limits.FUEL_PER_PROGRAM
            code = _arguments(node)
            origins = [flow.origins(node.name, each) for each in flow.search.names_in(code)]
            found[spec, node.name] = flow.anonymous(code), origins
    return found


def _has_moved(own: Tracer, new: Tracer, thread: int) -> bool:
    """Returns whether another statement with that step now computes its arguments as this one did."""
    cursor = own.cursors[thread]
    before, after = (_statements(each, own.node(cursor)) for each in (own, new))
    made = before.get((cursor.thread_spec, cursor.node))
    if made is None or made == after.get((new.cursors[thread].thread_spec, new.cursors[thread].node)):
        return False
    return any(had != made == has for had, has in zip_longest(before.values(), after.values()))


def compare(progress: RetracingProgress, own: Tracer, new: Tracer) -> Iterator[Finding]:
    """Finds the past calls that only the new code has yet to make. Raises Untraceable if results change places."""
    if not (made := {each.made for each in progress.mismatches}):
        return
    changed = {each.name for each in progress.mismatches if each.asked not in made}
    unlisted = {each.name for each in progress.mismatches[_HORIZON:]}
    for each in progress.mismatches:
        is_swapped = each.is_displaced and (each.asked in made or each.name in unlisted)
        # If every requested call of that name was also made, the calls are the same and only their order differs.
        if each.is_read and (is_swapped or each.name not in changed):
            raise Untraceable(f"it has taken the steps {each.name} in another order, so their results would be swapped")
    calls, unknown = _future(new)
    again = list[NodePlan]()
    if repeated := {call: step for call, step in calls.items() if call in made}:
        expected, _ = _future(own)
        again += (step for call, step in repeated.items() if call not in expected)
    matched = {each.asked for each in progress.mismatches}
    displaced = {each.name for each in progress.mismatches if each.is_displaced and each.made not in matched}
    again += (step for step in unknown if label(step.node).name in displaced | unlisted)
    again += (step for step in calls.values() if label(step.node).name in unlisted)
    yield from map(findings.again, again)
    # A new formula can permute the arguments. Only a computed step and a kept difference would show that.
    is_full, reported = len(progress.mismatches) >= _HORIZON, {label(step.node) for step in again}
    consents = {each.consent for each in progress.findings}
    unchecked = [*unknown, *(calls.values() if is_full else ())]
    if version.FIXED_ARGUMENTS.is_active(new.run.context.txn):
        unchecked = [each for each in unchecked if each.name in progress.possible_repeats]
    for step in unchecked:
        has_effect = step.kind != Kind.EXTERNAL_EVENT
        if has_effect and findings.arguments(step).consent in consents and label(step.node) not in reported:
            reported.add(label(step.node))
            yield findings.may_repeat(step)


def _future(present: Tracer) -> tuple[dict[bytes, NodePlan], list[NodePlan]]:
    """Computes the next steps of each thread if all succeed, until its code needs a result. It works on a copy.

    Returns them by their digests, and the steps that are reachable beyond them or in new branches.
    """
    present.commit()
    run, plan, heap = present.run, present.plan, copy(present.heap)
    heap.written = dict(heap.written)
    tracer = Tracer(run, plan, deepcopy(present.trace), heap)
    tracer.host.ms = run.now_ms
    calls, frontier, left = dict[bytes, NodePlan](), list[reachability.Position](), _HORIZON
    for number, cursor in sorted(tracer.cursors.items()):
        with suppress(Untraceable):
            # The future is computed only up to a fixed number of steps and amount of fuel. The rest counts as unknown.
            while left and cursor.state != FAILED and tracer.session.meter.used < limits.FUEL_PER_UNSLICED_RETRACING:
                if (step := tracer.node(cursor)).kind == Kind.NOP or not step.edges:
                    break
                group = run.node_run(run.thread(number)).start_multiple_threads.group
                if cursor.state == BEFORE_STEP or group.started < group.count:
                    frontier += reachability.entrypoints(plan, branches_of(step.node))
                if cursor.state == BEFORE_STEP or cursor.replaces:
                    calls[_digest(step, requests.of(step, tracer.evaluator(number), run.now_ms))] = step
                    run.context.fuel += limits.FUEL_PER_NODE
                    left -= 1
                tracer.host.load_output, cursor.state, cursor.node = _unknown, BEFORE_STEP, step.edges[0].sink
                tracer.advance(run.thread(number), cursor, stops_at_crash=True)
        tracer.charge()
        frontier.append((cursor.thread_spec, cursor.node))
    beyond = [plan.threads[spec].nodes[name] for spec, name in reachability.reachable(plan, frontier)]
    run.context.fuel += limits.FUEL_PER_PROGRAM * len(beyond)
    return calls, [each for each in beyond if each.edges and not each.node.compensates]


def _unknown() -> VariableValue:
    raise Untraceable("the step has no result yet")


def _digest(step: NodePlan, request: Request) -> bytes:
    call = blake2b(f"{step.kind} {label(step.node).name} ".encode(), digest_size=16)
    for each in request.arguments:
        if isinstance(each, VariableValue):
            call.update(b"%d " % each.ByteSize() + each.SerializeToString(deterministic=True))
    return call.digest()
