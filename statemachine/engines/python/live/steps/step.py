"""The interface of a step, and helpers for its arguments."""

from collections.abc import Callable
from dataclasses import dataclass

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.runs import failures
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.variables import Scope
from konik.statemachine.values.expressions.evaluate import evaluate
from konik.statemachine.values.value import is_null


def _nothing(at: At) -> None:
    return None


@dataclass(frozen=True, slots=True)
class StepType:
    """One kind of step. `arrive` and `proceed` raise one of `failures.NODE_ERRORS` to fail the node."""

    arrive: Callable[[At], None] = _nothing
    """Starts the work."""
    proceed: Callable[[At], bool] = lambda at: True
    """Returns whether the work has succeeded. Work that has stopped because of `cancel` returns False.

    A paused thread asks late, so a wait must compare the time of its success with its time limit (`waits.py`).
    """
    output: Callable[[At], VariableValue | None] = _nothing
    """Called directly after `proceed` has returned True."""
    cancel: Callable[[At], bool] = lambda at: True
    """Asks the work to stop, and returns whether it has. Called each time the thread is woken until it has."""
    stored_output: Callable[[At], VariableValue | None] = _nothing
    """Reads the output of a past step again, and changes nothing."""
    change: Callable[[At, At], None] | None = None
    """Makes started work match another request. It gets the thread with the old node, and with the new one."""

    def __post_init__(self) -> None:
        assert (self.output is _nothing) == (self.stored_output is _nothing), "an output needs a `stored_output`"


def value_of(at: At, assignment: VariableAssignment) -> VariableValue:
    return evaluate(assignment, Scope(at.run, at.thread))


def optional_int(at: At, assignment: VariableAssignment, what: str, least: int, most: int) -> int | None:
    """Evaluates an option of a step. Returns None if it is absent or NULL."""
    if assignment.WhichOneof("source") is None or is_null(value := value_of(at, assignment)):
        return None
    if not value.HasField("int") or not least <= value.int <= most:
        raise NodeFailed(failures.value_error(f"{what} must be an int from {least} to {most:,}"))
    return value.int
