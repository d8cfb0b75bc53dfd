"""The attributes of an exception: those that its `__init__` has set, or the plain ones that came with its `Failure`.

`sdk/language/error_attributes.py` writes the same JSON for the exception of a task.
"""

import json
import math
from typing import Final

from konik.api.pb.node_run_pb2 import Failure
from konik.api.programs import enum_tags
from konik.api.programs.class_names import bare
from konik.statemachine import limits, version
from konik.statemachine.programs import documents
from konik.statemachine.programs.errors import Error, InvalidProgram, raised, unsupported
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value, loaded
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.values import members
from konik.statemachine.programs.values.kinds import Expired, type_name
from konik.statemachine.programs.values.mappings import GAP, Dict

_STRING_MAX: Final = 500
_OTHERS: Final = "*"
"""The key that stands for the attributes which did not fit."""
ALL_LOST: Final = '{"*":[]}'

_LOST: Final = Expired("an attribute that is not plain")


def assign(meter: Meter, error: Value, name: str, value: Value) -> None:
    """Implements `self.name = value` in `__init__`."""
    if type(error) is not Error or error.failure:
        raise unsupported(f"assigning to {type_name(error)}.{name}")
    put(meter, error, name, value)


def put(meter: Meter, error: Error, name: str, value: Value) -> None:
    error.is_literal = False
    if error.attributes is None:
        error.attributes = Dict(meter)
    loaded(error.attributes).put(meter, name, value)


def find(runtime: Runtime, error: Error, name: str) -> Value:
    """Returns the instance's attribute, or GAP if it has none. Raises Unsupported for one that has not arrived."""
    if error.attributes is None and (stored := loaded(error.failure)):
        runtime.spend(10 + len(stored) // 32)
        if text := Failure.FromString(stored).attributes:
            error.attributes = _parse(runtime, text)
    if error.attributes is None:
        return GAP
    value = loaded(error.attributes).get(runtime, name)
    if type(value) is Expired:
        raise raised(
            "Unsupported",
            f"{error.classes[0]}.{name} has not arrived from its task or workflow. Only None, a bool, a number and a "
            "short string do. In place of an enum member, let the exception keep its .value",
        )
    return value


def has(runtime: Runtime, error: Error, name: str) -> bool:
    """Whether the exception has the attribute or a reported property of that name, even if its value is lost."""
    if find(runtime, error, f"{name}()") is not GAP or (
        error.attributes is not None and loaded(error.attributes).has(runtime, name)
    ):
        return True
    if error.attributes is not None and not are_known(runtime, error):
        raise unsupported(f"testing for {error.classes[0]}.{name}, whose attributes have not all arrived,")
    return False


def inherits(meter: Meter, error: Error, name: str, ancestry: tuple[str, ...]) -> bool:
    """Whether the worker has reported that one of these classes defines the exception's property."""
    if error.attributes is None:
        return False
    meter.spend(len(ancestry))
    owner = loaded(error.attributes).get(meter, f"{name}()")
    return type(owner) is str and owner in map(bare, ancestry)


def are_known(meter: Meter, error: Error) -> bool:
    """Whether `find` has seen every attribute, so that the class's applies. An older worker reports none."""
    if error.attributes is None:
        return "TaskFailed" not in error.classes
    return not loaded(error.attributes).has(meter, _OTHERS)


def _parse(runtime: Runtime, text: str) -> Dict:
    """Any worker may have written the text."""
    runtime.spend(len(text))
    try:
        document = documents.expect(dict, documents.parse(text), "attributes")
    except InvalidProgram:
        document = {_OTHERS: []}
    return Dict(runtime, [(name, _read(runtime, value)) for name, value in document.items()])


def _read(runtime: Runtime, document: object) -> Value:
    """An enum's member is a list of its value and its tag. Any other list stands for a lost attribute."""
    match document:
        case [str() | int() as value, detail] if version.TRAVELLING_ENUMS.is_in(runtime.language):
            if (tag := enum_tags.parse(detail)) is not None and _is_plain(value) and type(value) is not bool:
                return runtime.definitions.codec.enums.member(tag, value, runtime)
    return document if _is_plain(document) else _LOST


def _written(meter: Meter, value: Value) -> object:
    if members.is_value_member(value) and _is_plain(value.value) and version.TRAVELLING_ENUMS.is_in(meter.language):
        return [value.value, members.tag_of(value)]
    return value if _is_plain(value) else []


def attach(meter: Meter, error: Error, failure: Failure) -> None:
    """Lets the attributes of an exception that a program has made travel to the parent workflow."""
    if error.attributes is None:
        return
    entries: list[str] = []
    for name, value in loaded(error.attributes).pairs(meter):
        entries.append(f"{json.dumps(name)}:{json.dumps(_written(meter, value))}")
        meter.spend_text(len(entries[-1]))
    entries.sort(key=lambda each: (len(each), each))
    kept, free = list[str](), limits.FAILURE_ATTRIBUTES_BYTES_MAX - len(ALL_LOST)
    for entry in entries:
        if (free := free - len(entry) - 1) < 0:
            kept.append(ALL_LOST[1:-1])
            break
        kept.append(entry)
    failure.attributes = "{" + ",".join(kept) + "}"


def _is_plain(value: Value) -> bool:
    if type(value) is str:
        return len(value) <= _STRING_MAX
    if type(value) is int:
        return -(2**63) <= value < 2**63
    # The attributes travel as JSON, which has no NaN or infinity.
    return value is None or type(value) is bool or (type(value) is float and math.isfinite(value))
