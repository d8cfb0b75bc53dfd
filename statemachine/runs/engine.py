"""The interface between a stored run and the engine that advances it.

A Plan's `semantics` selects the engine. Code outside `engines/` never asks which one that is: it calls an operation
below, or reads a rule of `Semantics`. A parent and its child workflow can have different engines, so an engine also
uses this interface to act on another run.
"""

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import ClassVar, override

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import NodeRunId, WfRunId
from konik.api.pb.node_run_pb2 import Failure, FailureHold
from konik.api.pb.repairs_pb2 import RepairAction, RepairResult, StepVariables
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.programs.notes import Note
from konik.api.programs.tree import Json
from konik.statemachine.context import Context, Reader
from konik.statemachine.plan.compiled import Plan, Semantics
from konik.statemachine.rejection import Rejection, failed_precondition
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import wf_spec_key

_ENGINES: dict[Semantics, Engine] = {}


class Engine(ABC):
    """Advances and controls the runs of one `Semantics`. An engine has no state, and defining one registers it.

    Each operation saves what it changes. It runs in its caller's transaction, so a Rejection undoes it.
    """

    semantics: ClassVar[Semantics]

    @override
    def __init_subclass__(cls) -> None:
        assert cls.semantics not in _ENGINES, f"{cls.__name__} is a second engine for its semantics"
        _ENGINES[cls.semantics] = cls()

    # Advancing

    @abstractmethod
    def wake(self, run: Run, thread: int | None) -> None:
        """Advances the run as far as it can. `thread` is given if the cause concerns only that thread.

        A needless call is harmless, but a missing one leaves the run stuck.
        """

    def start_task(self, run: Run) -> None:
        """Starts the step at which a new standalone task stands. Raises Rejection if it cannot."""
        raise AssertionError("a standalone task has Python's semantics")

    @abstractmethod
    def deliver(self, run: Run, event: ExternalEvent) -> None:
        """Passes a stored event to an interrupt handler, or to a thread that waits for it."""

    @abstractmethod
    def fail_step(self, run: Run, thread: int, position: int, reason: str) -> None:
        """Fails an unfinished NodeRun whose wait can no longer succeed. Its thread can handle the failure."""

    @abstractmethod
    def fail(self, run: Run, reason: str) -> None:
        """Ends an unfinished run with an INTERNAL_ERROR that it cannot handle."""

    def is_beaten(self, run: Run, thread: int) -> bool:
        """Returns whether the thread has lost a race, and only a pause or a handler delays its abort."""
        return False

    # Control by an operator or by the parent run

    @abstractmethod
    def pause(self, run: Run, thread: ThreadRun, *, by_parent: bool = False) -> None:
        """Keeps the thread and its descendants from moving. Does nothing if it is paused or has finished."""

    @abstractmethod
    def resume(self, run: Run, thread: ThreadRun, *, by_parent: bool = False) -> None:
        """Reverts `pause`. Descendants that were paused separately stay paused."""

    @abstractmethod
    def pausing_thread(self, run: Run, thread: ThreadRun) -> ThreadRun | None:
        """Returns the HALTED thread that keeps this one's tasks from starting attempts, or None.

        The engine calls `tasks.pauses.release_parked` when that thread resumes or is terminated.
        """

    @abstractmethod
    def abort(self, run: Run, reason: str, *, by_parent: bool = False) -> None:
        """Cancels the run, and lets it clean up if it can. Does nothing if it has finished."""

    @abstractmethod
    def terminate(self, run: Run, failure: Failure, *, is_deleted_next: bool = False) -> None:
        """Ends an unfinished run with the failure, stops its work, and runs none of its code.

        With `is_deleted_next`, no part of that may be left to a later transaction.
        """

    @abstractmethod
    def migrate(self, run: Run) -> None:
        """Accepts the migration plan that the run was just given, or raises Rejection. The caller wakes the run."""

    # Rescue

    @abstractmethod
    def is_rescuable(self, thread: ThreadRun) -> bool:
        """Returns whether a failed thread can continue at the step where it failed."""

    @abstractmethod
    def rescue(self, run: Run, thread: int | None, *, skip: bool) -> None:
        """Continues a failed thread, and every thread and parent run that failed because of it.

        None stands for the thread in which the run's failure began, which may be in a child workflow. `skip` continues
        after the failed step. Raises FAILED_PRECONDITION.
        """

    @abstractmethod
    def end_hold(self, run: Run, thread: int, outcome: FailureHold.Outcome) -> None:
        """Retries, skips or releases the failure that a thread holds.

        Raises FAILED_PRECONDITION, and has then changed nothing.
        """

    @abstractmethod
    def on_child_rescued(self, parent: Run, child: Run) -> None:
        """Continues a rescue in the run that waited for a child of the other engine. Raises FAILED_PRECONDITION."""

    # Retracing. Each operation does one metered slice, and is called again until its result `is_done`.

    def repair(self, run: Run, action: RepairAction, *, is_of_job: bool = False) -> RepairResult:
        """Keeps its progress in the run. An impossible migration is a result, and other refusals raise Rejection."""
        raise _needs_python()

    def preview(self, reader: Reader, id: WfRunId, plan: Plan, request: RepairAction.Migrate) -> RepairResult:
        """Judges a migration to `plan`, which need not be registered. The node keeps the progress for that object."""
        raise _needs_python()

    def variables_at(self, reader: Reader, id: NodeRunId) -> StepVariables:
        """Raises NOT_FOUND or FAILED_PRECONDITION."""
        raise _needs_python()

    # Values

    @abstractmethod
    def evaluate(self, run: Run, thread: int, assignment: VariableAssignment) -> VariableValue:
        """Returns the value of an assignment that holds a program."""

    def loop_items(self, run: Run, thread: ThreadRun) -> dict[str, bytes]:
        """Returns the digests of the thread's loop variables, by their names in the source."""
        return {}

    @abstractmethod
    def read(self, reader: Reader, plan: Plan, stored: Variable, fuel: int) -> Variable:
        """Implements `current_value`. The stored Variable is not changed."""

    @abstractmethod
    def check_inputs(self, context: Context, plan: Plan, given: Mapping[str, VariableValue]) -> None:
        """Raises INVALID_ARGUMENT if a run could not read one of the inputs, which fit their TypeDefinitions."""

    @abstractmethod
    def reads_alike(
        self, context: Context, plan: Plan, pairs: Mapping[str, tuple[VariableValue, VariableValue]]
    ) -> bool:
        """Returns whether a run would get the same value from both encodings of each input, whose bytes differ."""

    def check_answer(
        self, run: Run, form: UserTaskRun, sent: Mapping[str, VariableValue], *, is_strict: bool
    ) -> dict[str, str]:
        """Returns what is expected of each wrong part of an answer to an open form, by its JSON Pointer.

        `is_strict` also refuses what a run can read but the form's schema excludes.
        """
        return {}

    def joined_answer(self, context: Context, results: Mapping[str, VariableValue]) -> VariableValue | None:
        """Returns the fields of an answer as the one value that its class judges, or None if one is malformed."""
        return None

    def check_event(
        self, context: Context, plan: Plan, name: str, content: VariableValue, sent: VariableValue
    ) -> dict[str, str]:
        """Like a strict `check_answer`. `sent` is the content as it was before `ingest`."""
        return {}

    def check_value(
        self, context: Context, plan: Plan, described: Json, value: VariableValue, note: Note, rounded: set[float]
    ) -> dict[str, str]:
        """Like `check_event`, for a value of the given type. `rounded` has the numbers that have lost digits."""
        return {}

    def complete_result(self, context: Context, plan: Plan, task_run: TaskRun, sent: VariableValue) -> dict[str, str]:
        """Completes the latest attempt's output for a declared task, and returns its wrong parts like `check_answer`.

        A business error's content counts as its output. `sent` is the output as it was before `ingest`.
        """
        return {}

    def takes_result(self, run: Run, step: NodeRunId, result: VariableValue) -> bool:
        """Returns whether the code after a task can read this result, which fits the TaskDef."""
        return True

    def check_completion(self, run: Run, step: NodeRunId, task: str, result: VariableValue) -> dict[str, str]:
        """Like a strict `check_answer`, for a result that a caller has sent with the task's token."""
        return {}

    def results_read_alike(self, run: Run, step: NodeRunId, one: VariableValue, other: VariableValue) -> bool:
        """Like `reads_alike`, for two results of a task."""
        return False

    @abstractmethod
    def on_assigned(self, run: Run, name: str, by: Run) -> None:
        """Reacts to a new value in a stored Variable. `by` is the run itself, or a child that inherits the variable."""


def _needs_python() -> Rejection:
    return failed_precondition(
        "only the runs of a @workflow function can be retraced, and this workflow is a built graph"
    )


def engine_of(plan: Plan) -> Engine:
    return _ENGINES[plan.semantics]


def current_value(reader: Reader, stored: Variable, fuel: int = 0) -> Variable:
    """Returns a Variable of any run with its current value. With `fuel`, one that needs more is marked as omitted."""
    plan = reader.plan(wf_spec_key(reader.tenant, stored.wf_spec_id))
    return stored if plan is None else engine_of(plan).read(reader, plan, stored, fuel)
