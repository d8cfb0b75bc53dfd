"""`validate`: runs the checks of a value's own class, which need Python, in a worker."""

import re
from collections.abc import Iterator, Mapping
from functools import cache
from typing import Any, TypeVar, cast

from konik.api.pb.task_run_pb2 import VarNameAndVal
from konik.api.programs.notes import ITEM, Note
from konik.sdk.errors import ValueConversionError, WorkflowError
from konik.sdk.language.tasks import Parameter, Task
from konik.sdk.names import dashed, prefixed
from konik.sdk.values.conversion import from_value, to_value
from konik.sdk.values.narrowing import class_of
from konik.sdk.values.notes import NoteReader
from konik.sdk.values.records import is_record, record_of

T = TypeVar("T")

RECORDS_ONLY = "validate() takes one value whose annotation is a record class, such as a dataclass or a pydantic model"


def validate(value: T) -> T:
    """Checks a record with its class's validators, `__post_init__` and patterns, and returns what the class has built.

    The cluster runs no Python, so without this a caller in another language can give a workflow a value that its class
    refuses. It is a step, which a worker with the workflow's tasks runs. Raises ValueError.
    """
    if not is_record(kind := class_of(value)):
        raise WorkflowError(RECORDS_ONLY)
    try:
        built = cast(object, from_value(to_value(value, kind), kind))
    except ValueConversionError as error:
        raise ValueError(str(error)) from None
    return cast(T, task_for(kind).function(built))


class Validation(Task[Any]):
    """A worker builds a task's argument with its class. This task gets the class's refusal in place of the argument."""

    def _argument(self, variable: VarNameAndVal, parameter: Parameter) -> Any:
        try:
            return from_value(variable.value, parameter.annotation)
        except ValueConversionError as error:
            return error


@cache
def task_for(kind: type) -> Validation:
    (reader := NoteReader(str)).read(kind)

    def check(value: Any) -> Any:
        """Checks a value with its own class."""
        if isinstance(value, ValueConversionError):
            raise ValueError(str(value))
        for missed in _missed_patterns(value, Note(), reader.records, kind.__name__):
            raise ValueError(missed)
        return value

    check.__annotations__ = {"value": kind, "return": kind}
    words = "-".join(re.findall("[a-z0-9]+", dashed(kind.__name__)))
    return Validation(check, prefixed(kind, f"validate-{words}".rstrip("-"))).options(non_retryable=[ValueError])


def _missed_patterns(value: Any, note: Note, records: Mapping[type, Note], place: str) -> Iterator[str]:
    """pydantic checks its own patterns. No constructor checks those of msgspec's `Meta`."""
    kind = class_of(value)
    if isinstance(value, str):
        if note.pattern and not re.search(note.pattern, value):
            yield f"{place} does not match {note.pattern}"
    elif is_record(kind):
        for name in record_of(kind).fields:
            part = Note() if hasattr(kind, "__pydantic_validator__") else records.get(kind, Note()).part(name)
            yield from _missed_patterns(getattr(value, name, None), part, records, f"{kind.__name__}.{name}")
    elif issubclass(kind, Mapping | list | tuple | set | frozenset):
        for key, item in value.items() if issubclass(kind, Mapping) else enumerate(value):
            yield from _missed_patterns(item, note.parts.get(str(key)) or note.part(ITEM), records, place)
