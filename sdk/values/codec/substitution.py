"""Replaces the envelopes in a VariableValue, and leaves its types and tags as they are."""

import json
import re
from collections.abc import Callable
from typing import Final

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.values.codec.messages import parts_of
from konik.sdk.values.markers import MARKINGS, Marking

_COLLECTIONS: Final = ("json_obj", "json_arr", "struct", "array", "map")
_IN_JSON: Final = re.compile(rf'(\{{\s*"({"|".join(map(re.escape, MARKINGS))})"\s*:\s*)("[^"]*")(?=\s*\}})')
"""Inside a JSON string the quotes are escaped, so a match is always an object of the document."""


def may_have_envelopes(value: VariableValue) -> bool:
    """A quick test, which most values fail."""
    return value.WhichOneof("value") in _COLLECTIONS and b"$s" in value.SerializeToString()


def with_envelopes(value: VariableValue, change: Callable[[Marking, str], str]) -> VariableValue:
    """Returns a copy in which each envelope has the text that `change` returns for it."""

    def in_json(found: re.Match[str]) -> str:
        if "\\" in found[3]:  # Konik writes no escapes into an envelope.
            return found[0]
        return found[1] + json.dumps(change(MARKINGS[found[2]], found[3][1:-1]), ensure_ascii=False)

    pending = [changed := VariableValue.FromString(value.SerializeToString())]
    for part in pending:
        entries = part.map.entries
        if (case := part.WhichOneof("value")) in ("json_obj", "json_arr"):
            setattr(part, case, _IN_JSON.sub(in_json, getattr(part, case)))
        elif len(entries) == 1 and entries[0].key.str in MARKINGS and entries[0].value.HasField("str"):
            entries[0].value.str = change(MARKINGS[entries[0].key.str], entries[0].value.str)
        pending += parts_of(part)
    return changed
