"""Joins the fields of a completed form into the one value that a program reads."""

import math
from collections.abc import Iterator
from datetime import timedelta

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import version
from konik.statemachine.programs.codec import times
from konik.statemachine.runs.node_type import At
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.text import json_text
from konik.statemachine.values.text.json_text import Json


def answer(at: At) -> VariableValue:
    """Returns a JSON object with the tags of all fields. Raises EvaluationError."""
    results, is_exact = at.work.results, version.EXACT_ANSWERS.is_active(at.run.context.txn)
    fields = {name: _as_json(results[name], is_exact) for name in sorted(results)}
    value = json_text.to_value(fields)
    if is_exact and any(results[name].tags for name in fields):
        tags, start = list[Json](), 1
        for name, document in fields.items():
            tags += _moved_tags(results[name], start)
            start += _positions(document)
        value.tags = json_text.write(tags)
    if any(results[name].unset for name in fields):
        unset, start = 0, 1
        for name, document in fields.items():
            count = _positions(document)
            unset |= (int.from_bytes(results[name].unset, "little") & ((1 << count) - 1)) << start
            start += count
        value.unset = unset.to_bytes(start // 8 + 1, "little")
    return value


def _moved_tags(result: VariableValue, start: int) -> Iterator[Json]:
    """Yields the tags of the field at position `start`. The program that reads them refuses a malformed one."""
    tags = json_text.document(VariableValue(json_arr=result.tags or "[]"))
    for tag in tags if isinstance(tags, list) else [tags]:
        match tag:
            case [int(position), name, detail]:
                yield [start + position, name, detail]
            case _:
                yield tag


def _positions(document: Json) -> int:
    parts = document.values() if isinstance(document, dict) else document if isinstance(document, list) else ()
    return 1 + sum(map(_positions, parts))


def _as_json(result: VariableValue, is_exact: bool) -> Json:
    """A timestamp keeps the time zone in which it was entered."""
    if is_exact and not math.isfinite(result.double):
        return {"$float": repr(result.double)}
    if not result.time_zone:
        return json_text.from_value(result)
    try:
        moment = times.at_zone(
            timedelta(0, result.utc_timestamp.seconds, result.utc_timestamp.nanos // 1000), result.time_zone
        )
    except (ValueError, OverflowError):
        raise EvaluationError("a timestamp in the form has a malformed time zone") from None
    return times.clock_text(moment, False)
