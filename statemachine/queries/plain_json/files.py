"""Finds the files in stored values."""

from collections.abc import Iterable
from typing import Final

from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.object_paths import FILES
from konik.statemachine.queries.plain_json import outgoing

_KEY: Final = "$stored"


def names_by_path(values: Iterable[VariableValue]) -> dict[str, str]:
    """Files with the same content can share a path, which then has the first name. A `content` alone has none."""
    names: dict[str, str] = {}
    pending = [(outgoing.plain(value), "") for value in values if _KEY.encode() in value.SerializeToString()]
    for part, name in pending:
        match part:
            case {"$stored": str(envelope)} if len(part) == 1:
                path = envelope.rpartition(":")[2]
                if path.split("/")[1:2] == [FILES]:
                    names[path] = names.get(path) or name
            case dict():
                given = part["name"] if isinstance(part.get("name"), str) and "media_type" in part else ""
                pending += ((member, given if key == "content" else "") for key, member in part.items())
            case list():
                pending += ((item, "") for item in part)
    return names
