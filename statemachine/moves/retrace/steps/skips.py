"""Keeps a run from compensating a step that it has skipped. Nothing ties an `undo` to its step, so any may be meant."""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from konik.api.pb.retracing_pb2 import RetracingProgress
from konik.api.programs import tree
from konik.api.programs.serialization import parse_block
from konik.api.programs.walker import Code, find
from konik.statemachine.moves.retrace.steps import open_steps
from konik.statemachine.moves.retrace.tracing.history import Untraceable
from konik.statemachine.moves.retrace.tracing.tracer import Tracer
from konik.statemachine.plan.clauses import undo_calls

COULD_COMPENSATE: Final = "a new `undo` could compensate a step that it has not taken"


def check_undos_ahead(progress: RetracingProgress, own: Tracer, new: Tracer) -> None:
    """Raises Untraceable if the new code may yet register a compensation that the old code would not."""
    if not progress.has_skipped:
        return
    before, after = _code_ahead(own), _code_ahead(new)
    if Counter(_undos(after)) - Counter(_undos(before)):
        raise Untraceable(COULD_COMPENSATE)
    # If both versions have the skipped step, its condition has changed, and that may also guard its `undo`.
    known = {f"skip:{step.name}" for step, _ in own.plan.programs.statements_of_steps}
    is_conditional = any(each.consent in known for each in progress.findings)
    if is_conditional and any(_undos(find(after, tree.If))):
        raise Untraceable("a conditional `undo` could compensate a step that it has not taken")


def _code_ahead(tracer: Tracer) -> Code:
    nodes = (tracer.plan.threads[spec].nodes[name] for spec, name in open_steps.positions_ahead(tracer))
    return [parse_block(each.program) for each in nodes]


def _undos(code: Code) -> Iterator[str]:
    """Yields the key of the task of each `undo`."""
    for call in undo_calls(code):
        match call.arguments:
            case [tree.TupleDisplay([str(key), *_])]:
                yield key
