"""Tells calls in another order from calls with other arguments. Steps are matched by position, so they look alike."""

from collections.abc import Iterator
from contextlib import suppress
from copy import copy, deepcopy
from hashlib import blake2b
from itertools import islice
from typing import Final

from konik.api.pb.repairs_pb2 import Finding
from konik.api.pb.retracing_pb2 import RetracingProgress, TraceCursor
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits, version
from konik.statemachine.engines.python.kernel import requests
from konik.statemachine.engines.python.kernel.requests import Request
from konik.statemachine.engines.python.retrace import findings
from konik.statemachine.engines.python.retrace.history import Untraceable
from konik.statemachine.engines.python.retrace.tracer import BEFORE_STEP, FAILED, Tracer
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.plan.dataflow import lists_in, programs_of
from konik.statemachine.plan.labels import label

_HORIZON: Final = 200
"""How many past differences are kept, and how many future steps are computed."""


def note(progress: RetracingProgress, new: Tracer, cursor: TraceCursor, made: Request, asked: Request) -> None:
    """Records that the step at the cursor was taken with other arguments."""
    if len(progress.mismatches) == _HORIZON or not version.WHOLE_REQUESTS.is_active(new.run.context.txn):
        return
    step, nodes = new.node(cursor), new.plan.threads[cursor.thread_spec].nodes
    if (before := _digest(step, made)) != (after := _digest(step, asked)):
        following = [program for edge in step.edges for program in programs_of(nodes[edge.sink].node)]
        is_read = step.kind == "run_child_wf" or any(each[:1] == ["output"] for each in lists_in(following))
        progress.mismatches.add(name=label(step.node).name, made=before, asked=after, is_read=is_read)


def compare(progress: RetracingProgress, own: Tracer, new: Tracer) -> Iterator[Finding]:
    """Finds the past calls that only the new code has yet to make. Raises Untraceable if results change places."""
    if not (made := {each.made for each in progress.mismatches}):
        return
    changed = {each.name for each in progress.mismatches if each.asked not in made}
    for each in progress.mismatches:
        if each.is_read and each.name not in changed:
            raise Untraceable(f"it has taken the steps {each.name} in another order, so their results would be swapped")
    if repeated := {call: step for call, step in islice(_future(new), _HORIZON) if call in made}:
        expected = dict(islice(_future(own), _HORIZON))
        yield from (findings.again(step) for call, step in repeated.items() if call not in expected)


def _future(present: Tracer) -> Iterator[tuple[bytes, NodePlan]]:
    """Yields the next steps of each thread if all succeed, until its code needs a result. It works on a copy."""
    present.commit()
    run, heap = present.run, copy(present.heap)
    heap.written = dict(heap.written)
    tracer = Tracer(run, present.plan, deepcopy(present.trace), heap)
    tracer.host.ms = run.now_ms
    for number, cursor in sorted(tracer.cursors.items()):
        with suppress(Untraceable):
            while cursor.state != FAILED and tracer.session.meter.used < limits.FUEL_PER_RETRACED_STEP_MAX:
                if (step := tracer.node(cursor)).kind == "nop" or not step.edges:
                    break
                if cursor.state == BEFORE_STEP or cursor.replaces:
                    request = requests.of(step, tracer.evaluator(number), run.now_ms)
                    run.context.fuel += limits.FUEL_PER_NODE
                    tracer.charge()
                    yield _digest(step, request), step
                tracer.host.load_output, cursor.state, cursor.node = _unknown, BEFORE_STEP, step.edges[0].sink
                tracer.advance(run.thread(number), cursor, stops_at_crash=True)
        tracer.charge()


def _unknown() -> VariableValue:
    raise Untraceable("the step has no result yet")


def _digest(step: NodePlan, request: Request) -> bytes:
    call = blake2b(f"{step.kind} {label(step.node).name} ".encode(), digest_size=16)
    for each in request.arguments:
        if isinstance(each, VariableValue):
            call.update(b"%d " % each.ByteSize() + each.SerializeToString(deterministic=True))
    return call.digest()
