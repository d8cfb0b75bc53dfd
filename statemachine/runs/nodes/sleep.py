"""SLEEP: waits for a duration or until a timestamp."""

from datetime import UTC, datetime
from typing import Final

from konik.api.pb.enums_pb2 import INT
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.runs import node_type
from konik.statemachine.runs.node_type import At, NodeType, register
from konik.statemachine.runs.variables import Scope
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.values import types
from konik.statemachine.values.casts import coerce, to_text
from konik.statemachine.values.errors import EvaluationError, shortened
from konik.statemachine.values.expressions.evaluate import evaluate
from konik.statemachine.values.value import is_null


def _arrive(at: At) -> None:
    schedule(at, _maturation_ms(at, at.run.now_ms - at.waited_ms) - at.node_run.sleep.shortened_ms)


def _maturation_ms(at: At, now_ms: int) -> int:
    node = at.plan.node.sleep
    scope = Scope(at.run, at.thread)
    if node.HasField("raw_seconds"):
        due = now_ms + _whole_number(evaluate(node.raw_seconds, scope)) * 1000
    elif node.HasField("timestamp"):
        due = _whole_number(evaluate(node.timestamp, scope))
    else:
        due = _iso_ms(to_text(evaluate(node.iso_date, scope)))
    if not 0 <= due <= limits.TIME_MS_MAX:
        message = "the time to sleep until must lie in the years 1970 to 9999"
        raise EvaluationError(message, with_values=f"{message}, not {due} ms after 1970")
    return due


def _whole_number(value: VariableValue) -> int:
    """A TIMESTAMP counts as its milliseconds since the epoch."""
    if is_null(value):
        raise EvaluationError("NULL does not say how long to sleep")
    return coerce(value, types.primitive(INT)).int


def _iso_ms(text: str) -> int:
    try:
        parsed = datetime.fromisoformat(text)
    except ValueError as error:
        message = "iso_date must be an ISO-8601 time such as 2026-12-31T00:00:00.000Z"
        raise EvaluationError(message, with_values=f"{message}, not '{shortened(text)}'") from error
    aware = parsed if parsed.tzinfo else parsed.replace(tzinfo=UTC)
    elapsed = aware - datetime(1970, 1, 1, tzinfo=UTC)
    return elapsed.days * 86_400_000 + elapsed.seconds * 1000 + elapsed.microseconds // 1000


def schedule(at: At, due_ms: int) -> None:
    set_timestamp(at.node_run.sleep.maturation_time, due_ms)
    at.run.save_node_run(at.node_run)
    node_type.start_timer(at, due_ms, "sleep")


def _proceed(at: At) -> bool:
    sleep = at.node_run.sleep
    if sleep.matured:
        return True
    if not at.plan.node.sleep.HasField("raw_seconds"):
        due = _maturation_ms(at, at.run.now_ms)
        if due != milliseconds(sleep.maturation_time):
            schedule(at, due)
    return False


@node_type.on_timer("sleep", Kind.SLEEP)
def _on_timer(context: Context, node_run: NodeRun) -> bool:
    """Ignores an outdated timer. Each change of the wake-up time starts a new timer and leaves the old one running."""
    node_run.sleep.matured = context.now_ms >= milliseconds(node_run.sleep.maturation_time)
    return node_run.sleep.matured


SLEEP_NODE: Final = register(NodeType(Kind.SLEEP, arrive=_arrive, proceed=_proceed))
