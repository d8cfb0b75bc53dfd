"""Describes how two stages differ. Lines with a minus are the general path's, and lines with a plus the straight's."""

from collections.abc import Iterator
from contextlib import suppress
from difflib import unified_diff
from itertools import islice
from typing import Any

from google.protobuf.message import DecodeError

from konik.statemachine.storage import keys, tables
from tests.straight.traces import Serialised, Stage

LINES_MAX = 200
LINE_CHARACTERS_MAX = 1_000

_NAMES = {value: name for name, value in vars(keys).items() if isinstance(value, bytes) and "PART_" not in name}
_PART_NAMES = {value: name.removeprefix("PART_") for name, value in vars(keys).items() if name.startswith("PART_")}


def describe(general: Stage, straight: Stage) -> str:
    return "\n".join(line[:LINE_CHARACTERS_MAX] for line in islice(_differences(general, straight), LINES_MAX))


def _differences(general: Stage, straight: Stage) -> Iterator[str]:
    for name in general.facts | straight.facts:
        yield from _diff(name, general.facts.get(name), straight.facts.get(name))
    for key, (old, _) in sorted((general.writes | straight.writes).items()):
        name, table = _table(key)
        values = [stage.writes[key][1] if key in stage.writes else old for stage in (general, straight)]
        if table is not None:
            values = [None if raw is None else Serialised(table.message, raw) for raw in values]
        yield from _diff(f"{name} {key!r}", *values)


def _table(key: bytes) -> tuple[str, tables.Table[Any] | None]:
    """Returns the name of the key's table, and the table if it holds messages. The key may be malformed."""
    if key.startswith(keys.WF_RUN) and key.count(0) >= 2:
        part = key[keys.end_of_wf_run(key) :][:1]
        return _PART_NAMES.get(part, "unknown part"), tables.PARTS.get(part)
    name = _NAMES.get(key[:1], "unknown table")
    return name, getattr(tables, name, None) or getattr(tables, f"{name}S", None)


def _diff(title: str, general: Any, straight: Any) -> Iterator[str]:
    if general != straight:
        yield f"{title}:"
        lines = list(unified_diff(_lines(general), _lines(straight), lineterm=""))[3:]
        # Equal messages can have different bytes.
        yield from (f"  {line}" for line in lines or (f"-{general!r}", f"+{straight!r}"))


def _lines(value: Any) -> list[str]:
    if isinstance(value, Serialised):
        with suppress(DecodeError):
            return str(value.type.FromString(value.raw)).splitlines()
    if isinstance(value, list):
        return [line for item in value for line in _lines(item)]
    if isinstance(value, dict):
        return [f"{name}: {line}" for name, item in value.items() for line in _lines(item)]
    return [repr(value)]
