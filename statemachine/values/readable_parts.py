"""The parts of a masked input or form field that its workflow has declared readable.

Any other key stays masked, even a new one. In the path of a form's part, null stands for every item or key.
"""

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


def has_mask(value: VariableValue, readable: Iterable[str]) -> bool:
    """Whether the value has asterisks in a place where `shown` puts them."""
    document = json_text.from_value(value)
    return _shares_mask(document, _shown(document, set(readable), []))


def _shares_mask(document: Json, shown: Json) -> bool:
    if shown is document:  # It is readable, and may have asterisks of its own.
        return False
    if isinstance(document, dict) and isinstance(shown, dict):
        return any(map(_shares_mask, document.values(), shown.values(), strict=True))
    if isinstance(document, list) and isinstance(shown, list):
        return any(map(_shares_mask, document, shown, strict=True))
    return document == MASK.str


def inside(readable: Iterable[str], key: str) -> list[str]:
    """Returns the paths that lead through this key, without it."""
    start = f"[{json.dumps(key)}, "
    return [f"[{path.removeprefix(start)}" for path in readable if path.startswith(start)]


def _shown(document: Json, readable: set[str], keys: list[str | None]) -> Json:
    if (path := json.dumps(keys)) in readable:
        return document
    start = f"{path[:-1]}, " if keys else "["
    if not isinstance(document, dict | list) or not any(each.startswith(start) for each in readable):
        return MASK.str
    has_items = any(each.startswith(f"{start}null") for each in readable)
    if isinstance(document, list):
        return [_shown(item, readable, [*keys, None]) for item in document] if has_items else MASK.str
    return {key: _shown(part, readable, [*keys, None if has_items else key]) for key, part in document.items()}
