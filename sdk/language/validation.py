"""`validate`: runs the checks of a value's own class, which need Python, in a worker."""

import re
from collections.abc import Callable
from enum import StrEnum, auto
from functools import cache
from typing import Any, cast, override

from konik.api.pb.task_run_pb2 import VarNameAndVal
from konik.sdk.errors import ValueConversionError, WorkflowError
from konik.sdk.language.tasks import Parameter, Task
from konik.sdk.names import dashed, prefixed
from konik.sdk.values import reasons, rules, schema
from konik.sdk.values.conversion import revalidated, to_value
from konik.sdk.values.narrowing import class_of
from konik.sdk.values.records import is_record, library_of, record_of

RECORDS_ONLY = "validate() takes one value whose annotation is a record class, such as a dataclass or a pydantic model"


def validate[T](value: T) -> T:
    """Checks a record with its class's validators, `__post_init__` and patterns, and returns what the class has built.

    A workflow does that by itself for each value from outside, so this is for one that its code has built or changed.
    It is a step, which a worker with the workflow's tasks runs. Raises ValueError.
    """
    if not is_record(kind := class_of(value)):
        raise WorkflowError(RECORDS_ONLY)
    try:
        built = cast(object, revalidated(to_value(value, kind), kind))
    except ValueConversionError as error:
        raise ValueError(str(error)) from None
    return cast(T, task_for(kind).function(built))


class Validation(Task[Any]):
    """A worker builds a task's argument with its class. This task gets the class's refusal in place of the argument."""

    _checks_values = True

    @override
    def _argument(self, variable: VarNameAndVal, parameter: Parameter) -> Any:
        try:
            return revalidated(variable.value, parameter.annotation)
        except ValueConversionError as error:
            return error


class Arrival(StrEnum):
    """How a value enters a run."""

    INPUT = auto()
    EVENT = auto()
    EVENTS = auto()
    FORM = auto()
    RESULT = auto()
    VARIABLE = auto()
    """An operator sets it."""


class AutomaticValidation(Validation):
    """A task that the compiler adds where a value enters a run."""

    annotation: Any
    arrival: Arrival
    workflow: str


class Construction(Validation):
    """A task that the compiler adds where a workflow builds a pydantic model whose validation needs Python."""

    key: object
    """The calls of one workflow share the task if this is equal."""
    is_rare = True
    """Whether a run calls the task only for input that it cannot convert itself."""


def construction_task(model: Any, given: Any, workflow: str, name: str) -> Construction:
    def build(data: Any) -> Any:
        """Builds a model with its own validators."""
        if isinstance(data, ValueConversionError):
            raise ValueError(reason_for(data, given))
        return model.model_validate(data) if library_of(model) == "pydantic" else model(**data)

    build.__annotations__ = {"data": given, "return": model}
    # As in Python, the workflow gets any exception of a validator at once.
    return Construction(build, f"{workflow}-build-{_words(name)}".rstrip("-")).options(non_retryable=[Exception])


@cache
def task_for(kind: type) -> Validation:
    name = prefixed(kind, f"validate-{_words(kind.__name__)}".rstrip("-"))
    return Validation(_check_for(kind), name).options(non_retryable=[ValueError])


def automatic_task(annotation: Any, workflow: str, arrival: Arrival, name: str) -> AutomaticValidation:
    task = AutomaticValidation(_check_for(annotation), f"{workflow}-validate-{arrival}-{_words(name)}".rstrip("-"))
    task.annotation = annotation
    task.arrival = arrival
    task.workflow = workflow
    return task.options(non_retryable=[ValueError])


def _check_for(annotation: Any) -> Callable[[Any], Any]:
    def check(value: Any) -> Any:
        """Checks a value with its own class."""
        if isinstance(value, ValueConversionError):
            raise ValueError(reason_for(value, annotation))
        if problem := rules.first_problem(value, annotation):
            raise ValueError(problem.partition(": ")[0] if schema.is_masked(annotation) else problem)
        return value

    check.__annotations__ = {"value": annotation, "return": annotation}
    return check


def reason_for(refusal: ValueConversionError, annotation: Any) -> str:
    """Readers see it even if the type has a mask."""
    if not schema.is_masked(annotation):
        return str(refusal)
    is_model = is_record(annotation) and library_of(annotation) == "pydantic"
    fields = record_of(annotation).fields.values() if is_model else ()
    return reasons.without_secrets(refusal, {field.written: schema.is_masked(field.type) for field in fields})


def _words(name: str) -> str:
    return "-".join(re.findall("[a-z0-9]+", dashed(name)))
