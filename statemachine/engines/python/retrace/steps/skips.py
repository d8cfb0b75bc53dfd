"""Keeps a run from compensating a step that it has skipped. Nothing ties an `undo` to its step, so any may be meant."""

from collections import Counter
from collections.abc import Iterator
from typing import Any, Final

from konik.api.pb.retracing_pb2 import RetracingProgress
from konik.statemachine.engines.python.retrace.steps import open_steps
from konik.statemachine.engines.python.retrace.tracing.history import Untraceable
from konik.statemachine.engines.python.retrace.tracing.tracer import Tracer
from konik.statemachine.plan.dataflow import lists_in, programs_of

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
    if is_conditional and any(_undos([part for part in lists_in(after) if part[:1] == ["if"]])):
        raise Untraceable("a conditional `undo` could compensate a step that it has not taken")


def _code_ahead(tracer: Tracer) -> list[Any]:
    nodes = (tracer.plan.threads[spec].nodes[name] for spec, name in open_steps.positions_ahead(tracer))
    return [program for each in nodes if each.kind == "nop" for program in programs_of(each.node)]


def _undos(code: list[Any]) -> Iterator[str]:
    """Yields the key of the task of each `undo`."""
    for part in lists_in(code):
        match part:
            case ["method", ["var", str(stack)], "append", [["tuple", str(key), *_]], *_] if stack.startswith("%undo-"):
                yield key
