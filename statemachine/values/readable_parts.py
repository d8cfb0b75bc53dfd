"""The parts of a masked input that its workflow has declared readable. Any other key stays masked, even a new one."""

import json
from collections.abc import Iterable, Sequence

from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import ThreadVarDef
from konik.statemachine.values.text import json_text
from konik.statemachine.values.text.json_text import Json
from konik.statemachine.values.value import MASK


def covers(readable: Iterable[str], keys: Sequence[str]) -> bool:
    """Whether the part at these keys is readable. `readable` is `ThreadVarDef.readable`."""
    return any(json.dumps(list(keys[: count + 1])) in readable for count in range(len(keys)))


def common(declarations: Iterable[ThreadVarDef | None]) -> set[str]:
    """Returns the parts that several versions all declare readable. None stands for one that lacks the input."""
    parts = [set() if declared is None else set(declared.readable) for declared in declarations]
    return set.intersection(*parts) if parts else set()


def shown(value: VariableValue, readable: Iterable[str]) -> VariableValue:
    if not (paths := set(readable)):
        return MASK
    return json_text.to_value(_shown(json_text.from_value(value), paths, []))


def _shown(document: Json, readable: set[str], keys: list[str]) -> Json:
    if (path := json.dumps(keys)) in readable:
        return document
    start = f"{path[:-1]}, " if keys else "["
    if not isinstance(document, dict) or not any(each.startswith(start) for each in readable):
        return MASK.str
    return {key: _shown(each, readable, [*keys, key]) for key, each in document.items()}
