"""The failures of nodes: their names, their classes as Python exceptions, their size limits and their masking."""

from collections.abc import Iterable, Sequence
from typing import Final

from konik.api.pb.enums_pb2 import ERROR, EXCEPTION, LHStatus
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.node_run_pb2 import Failure
from konik.api.pb.task_run_pb2 import ReportedCause
from konik.api.pb.values_pb2 import ClassOrigins, VariableValue
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs.class_names import ROOTS, bare
from konik.api.programs.steps.kinds import Kind, kind_of
from konik.statemachine import limits, version
from konik.statemachine.limits.names import TECHNICAL_FAILURES
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.errors import BUILT_IN_ERRORS
from konik.statemachine.programs.operations.exception_attributes import ALL_LOST
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.storage.transaction import Readable
from konik.statemachine.values.errors import EvaluationError


class NodeFailure(Exception):
    """The failure of a thread's current node."""

    def __init__(self, name: str, message: str, content: VariableValue | None = None) -> None:
        super().__init__(name, message)
        self.name = name
        self.message = message.encode()[: limits.FAILURE_MESSAGE_BYTES_MAX].decode(errors="ignore")
        self.content = content

    @property
    def status(self) -> LHStatus:
        """The status of a NodeRun or thread that ends with this failure."""
        return ERROR if self.name in TECHNICAL_FAILURES else EXCEPTION


def recorded(failure: Failure) -> NodeFailure:
    """Converts a stored Failure back to a NodeFailure, to handle or propagate it."""
    return NodeFailure(failure.failure_name, failure.message, failure.content if failure.HasField("content") else None)


def as_failure(error: NodeFailure | EvaluationError | Rejection) -> NodeFailure:
    """Converts an error at a node to a NodeFailure. A Rejection means that an object would have been too large."""
    if isinstance(error, NodeFailure):
        return error
    failure = NodeFailure("VAR_SUB_ERROR", error.message if isinstance(error, Rejection) else str(error))
    failure.__cause__ = error
    return failure


LIMIT_EXCEEDED: Final = "LimitExceeded"

REWOUND: Final = "%Rewound"
"""The class of `rewound`. No Python class can have this name."""

CHILD_NOT_STARTED: Final = "ChildNotStarted"

_TIMEOUT: Final = ("TimeoutError", "OSError")
_UNREADABLE_RESULT: Final = BUILT_IN_ERRORS["UnreadableResult"]
_UNSENDABLE_VALUE: Final = BUILT_IN_ERRORS["UnsendableValue"]


class NodeFailed(EvaluationError):
    """Carries a failure to the node that fails with it. Code that is shared with `nodes/` sees an EvaluationError."""

    def __init__(self, failure: Failure) -> None:
        super().__init__(failure.message)
        self.failure = failure
        self.unfit_argument: VariableAssignment | None = None
        """The argument, if the failure is that its value does not fit its type."""


NODE_ERRORS: Final = (NodeFailure, EvaluationError, Rejection)
"""The exceptions that fail a node rather than the step."""


def of(error: NodeFailure | EvaluationError | Rejection, plan: Plan) -> Failure:
    """Returns the failure that an exception at a node stands for."""
    cause: BaseException | None = error
    while cause is not None:
        if isinstance(cause, NodeFailed):
            return cause.failure
        cause = cause.__cause__
    if isinstance(error, Rejection) and error.code is Code.RESOURCE_EXHAUSTED and holds_at_limits(plan):
        return limit_exceeded(error.message)
    failure = as_failure(error)
    if failure.name in TECHNICAL_FAILURES:
        return technical(failure.name, failure.message)
    return business(plan, failure.name, failure.message, failure.content)


def holds_at_limits(plan: Plan) -> bool:
    """Whether a value that is too large for a step is a LimitExceeded. A job has no code that could be corrected."""
    return plan.has_large_values and not plan.is_task


def technical(name: str, message: str, classes: Iterable[str] = (), text: str | None = None) -> Failure:
    """A step has failed for a technical reason. `except TaskFailed` catches it."""
    return _make(name, message, _merged(classes, "TaskFailed"), text)


def business(
    plan: Plan, name: str, message: str, content: VariableValue | None, classes: Iterable[str] = ()
) -> Failure:
    """A step has raised a named failure. `classes` are those that its worker has reported, if any."""
    known = plan.programs.module.failure_classes(name, classes)
    added = ("Failure", "TaskException") if known and name not in TECHNICAL_FAILURES else ("TaskException",)
    failure = _make(name, message, _merged(known, *added), f"{name}: {message}" if message else name)
    if content is not None:
        failure.content.CopyFrom(content)
    return failure


def reported_classes(plan: Plan, classes: Iterable[str], origins: ClassOrigins) -> tuple[str, ...]:
    """Returns the WfSpec's names for the classes of a failure from a worker or a child workflow."""
    names = plan.programs.class_names
    return tuple(classes) if names is None else names.translate(classes, origins)


def keep_origins(plan: Plan, failure: Failure, reported: ClassOrigins) -> None:
    """Stores what a worker has reported about the failure's classes, for the parent workflow."""
    if reported.paths:
        failure.origins.CopyFrom(reported)
    elif plan.programs.module.class_names is not None:
        failure.origins.incomplete = True


def add_causes(plan: Plan, failure: Failure, causes: Sequence[ReportedCause]) -> None:
    """Gives a task's failure the chain of causes that its worker has reported."""
    if not version.TASK_CAUSES.is_in(plan.programs.module.definitions.language):
        return
    for each in causes[: limits.FAILURE_CAUSES_MAX]:
        classes, failure = reported_classes(plan, each.classes, each.origins), failure.cause
        if each.name:
            failure.CopyFrom(business(plan, each.name, each.text, each.content, classes))
            failure.has_lost_content = not each.HasField("content")
        else:
            message = ": ".join(filter(None, (*each.classes[:1], each.text)))
            failure.CopyFrom(technical("TASK_FAILURE", message, classes, each.text))
            if classes and "Exception" not in classes:  # Such as the CancelledError behind asyncio's TimeoutError.
                failure.classes[:] = classes
        keep_origins(plan, failure, each.origins)
        failure.attributes = each.attributes
    failure.has_lost_cause = len(causes) > limits.FAILURE_CAUSES_MAX


def of_child(plan: Plan, child: Plan, failure: Failure) -> Failure:
    """A child workflow has failed. Its parent may have a class for a business error that the child knew by name."""
    named = Failure()
    named.CopyFrom(failure)
    named.ClearField("raising_thread")  # That is a thread of the child.
    _translate(plan, child, named)
    if "TaskException" in named.classes:
        named.classes[:] = plan.programs.module.failure_classes(named.failure_name, named.classes)
    return named


def _translate(plan: Plan, child: Plan, failure: Failure) -> None:
    """Replaces the child's names for the classes of the failure and its causes with the parent's."""
    if (names := child.programs.class_names) is not None:
        names.complete(failure.classes, failure.origins)
        failure.classes[:] = dict.fromkeys(map(bare, failure.classes))
    elif plan.programs.module.class_names is not None:
        failure.origins.incomplete = True
    failure.classes[:] = reported_classes(plan, failure.classes, failure.origins)
    if failure.HasField("cause"):
        _translate(plan, child, failure.cause)


def of_arguments(error: NodeFailed, node: Node) -> Failure:
    """Evaluating a step's arguments has failed. An input that does not fit a child must not look like its failure."""
    failure, child = error.failure, node.run_child_wf
    unfit = [name for name, each in sorted(child.inputs.items()) if each == error.unfit_argument]
    if not unfit or "Exception" not in failure.classes:
        return failure
    text = f"the argument {unfit[0]!a} of {child.wf_spec_name} cannot be sent: {failure.text}"
    message = f"{CHILD_NOT_STARTED}: {'*****' if failure.masked else text}"
    named = _make(failure.failure_name, message, (CHILD_NOT_STARTED, *failure.classes), text)
    named.masked, named.place = failure.masked, failure.place
    return named


def task_timeout(task: str, *, is_lost: bool) -> Failure:
    return technical(
        "TIMEOUT", f"Task {task} timed out" + (", because its worker was lost" if is_lost else ""), _TIMEOUT
    )


def not_in_time(node: Node) -> Failure:
    """A form that nobody answers is a business outcome, so its name ends the run as EXCEPTION and not as ERROR."""
    classes = ("NotInTime", "TaskFailed", *_TIMEOUT, *ROOTS)
    match kind_of(node):
        case Kind.USER_TASK:
            return _make("not-answered", f"{node.user_task.user_task_def_name} was not answered in time", classes)
        case Kind.EXTERNAL_EVENT:
            message = f"{node.external_event.external_event_def_id.name} did not arrive in time"
        case Kind.WAIT_FOR_CONDITION:
            message = "the condition did not become true in time"
        case _:
            message = "the step did not finish in time"
    return _make("TIMEOUT", message, classes)


def deadline_reached() -> Failure:
    return _make("TIMEOUT", "The deadline was reached", ("DeadlineReached", "BaseException"))


def aborted(reason: str) -> Failure:
    return _make("aborted", f"Aborted: {reason}" if reason else "Aborted", ("Aborted", "BaseException"), reason)


def rewound() -> Failure:
    """Cancels the step of a run that is being rewound. No code catches it."""
    return _make("rewound", "Rewound: the run continues from an earlier step", (REWOUND, "BaseException"))


def terminated(reason: str) -> Failure:
    message = f"Terminated: {reason}" if reason else "Terminated"
    return _make("terminated", message, ("Terminated", "BaseException"), reason)


def is_limit(failure: Failure) -> bool:
    return LIMIT_EXCEEDED in failure.classes


def limit_exceeded(text: str, name: str = "VAR_ERROR") -> Failure:
    """The default name blames the workflow's own code, so a rescue could not repeat a step."""
    return _make(name, f"LimitExceeded: {text}", (LIMIT_EXCEEDED, "BaseException"), text)


def is_unreadable_result(failure: Failure) -> bool:
    return tuple(failure.classes) == _UNREADABLE_RESULT


def is_undelivered_value(failure: Failure) -> bool:
    """Whether a value could not travel to or from the workflow's code."""
    return tuple(failure.classes) in (_UNREADABLE_RESULT, _UNSENDABLE_VALUE)


def lost_result(task: str, reason: str) -> Failure:
    """Its name blames the step, so that a rescue repeats the call."""
    text = f"the task {task} has done its work, but its result is lost: {reason}"
    return _make("VAR_MUTATION_ERROR", f"{_UNREADABLE_RESULT[0]}: {text}", _UNREADABLE_RESULT, text)


def value_error(text: str) -> Failure:
    return _make("VAR_ERROR", f"ValueError: {text}", ("ValueError", *ROOTS), text)


def status_of(failure: Failure) -> LHStatus:
    return ERROR if failure.failure_name in TECHNICAL_FAILURES else EXCEPTION


def mask(state: Readable, failure: Failure) -> None:
    """Marks the failure and its causes as masked.

    Programs can still read `text` and `content`, which are hidden when a client reads them. The message is replaced
    now, because it is copied to fields that are never hidden.
    """
    while True:
        # Programs can read the message of a business error. A second masking must not keep the replaced one.
        if not failure.masked and "TaskException" in failure.classes and version.MASKED_TASKS.is_active(state):
            failure.unmasked_message = failure.message
        failure.masked = True
        failure.message = f"{failure.classes[0] if failure.classes else failure.failure_name}: *****"
        if not failure.HasField("cause"):
            return
        failure = failure.cause


def shorten(failure: Failure, plan: Plan | None = None) -> None:
    """Cuts the failure and its causes to a size that every object which stores them has room for.

    `plan` is that of the programs which may catch it.
    """
    marks_loss = plan is not None and version.LOST_CONTENTS.is_in(plan.programs.module.definitions.language)
    text_max, content_max = limits.FAILURE_MESSAGE_BYTES_MAX, limits.FAILURE_CONTENT_BYTES_MAX
    for _ in range(limits.FAILURE_CAUSES_MAX):
        _shorten_one(failure, text_max, content_max, marks_loss)
        if not failure.HasField("cause"):
            return
        failure, text_max, content_max = failure.cause, limits.CAUSE_BYTES_MAX, limits.CAUSE_BYTES_MAX
    _shorten_one(failure, text_max, content_max, marks_loss)
    failure.ClearField("cause")


def summary(failure: Failure) -> Failure:
    """Returns a small copy for lists, without content and causes."""
    short = Failure()
    short.CopyFrom(failure)
    short.ClearField("content")
    short.ClearField("cause")
    short.ClearField("origins")
    short.ClearField("attributes")
    _shorten_one(short, limits.FAILURE_SUMMARY_BYTES_MAX, 0)
    return short


def cut(text: str, bytes_max: int) -> str:
    return text.encode()[:bytes_max].decode(errors="ignore")


def _shorten_one(failure: Failure, text_max: int, content_max: int, marks_loss: bool = False) -> None:
    failure.failure_name = cut(failure.failure_name, limits.PLACE_BYTES_MAX)
    failure.message, failure.text = cut(failure.message, text_max), cut(failure.text, text_max)
    if failure.unmasked_message:
        failure.unmasked_message = cut(failure.unmasked_message, text_max)
    classes = [cut(name, limits.PROGRAM_NAME_BYTES_MAX) for name in failure.classes]
    if len(classes) > limits.FAILURE_CLASSES_MAX:
        half = limits.FAILURE_CLASSES_MAX // 2
        classes[half:-half] = []
    failure.classes[:] = classes
    if failure.origins.ByteSize() > limits.FAILURE_ORIGINS_BYTES_MAX:
        failure.origins.CopyFrom(ClassOrigins(incomplete=True))
    if len(failure.attributes.encode()) > limits.FAILURE_ATTRIBUTES_BYTES_MAX:
        failure.attributes = ALL_LOST
    if failure.content.ByteSize() > content_max:
        failure.ClearField("content")
        failure.has_lost_content = marks_loss
        failure.message += f" (its content was dropped because it exceeds {content_max:,} bytes)"


def _make(name: str, message: str, classes: Iterable[str], text: str | None = None) -> Failure:
    return Failure(failure_name=name, message=message, classes=classes, text=message if text is None else text)


def _merged(classes: Iterable[str], *added: str) -> tuple[str, ...]:
    """Returns the classes without duplicates, ending in Exception and BaseException."""
    return (*dict.fromkeys(name for name in (*classes, *added) if name not in ROOTS), *ROOTS)
