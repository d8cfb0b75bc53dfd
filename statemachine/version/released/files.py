"""Checks whose files an answer has in version 7, which takes every `_` in a run's id for a separator."""

from collections.abc import Iterator, Sequence

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.object_paths import FILES, escaped
from konik.statemachine.context import Reader
from konik.statemachine.storage import keys
from konik.statemachine.values import work
from konik.statemachine.values.text import json_text


def has_foreign(reader: Reader, value: VariableValue, run: WfRunId, shown: Sequence[VariableValue] = ()) -> bool:
    """Whether the value has a file that is neither of the run or an ancestor, nor among the `shown` values."""
    if not (paths := set(_paths(reader, value))):
        return False
    paths -= {path for each in shown for path in _paths(reader, each)}
    parts = keys.wf_run_text(run).split("_")
    owners = ("_".join(parts[: count + 1]) for count in range(len(parts)))
    folders = {f"{escaped(reader.tenant)}/{FILES}/runs/{escaped(each)}" for each in owners}
    return any(path.rpartition("/")[0] not in folders for path in paths)


def _paths(reader: Reader, value: VariableValue) -> Iterator[str]:
    if b"$stored" not in value.SerializeToString():
        return
    reader.spend(work.of_walking(value))
    pending = [json_text.from_value(value)]
    for part in pending:
        match part:
            case {"$stored": str(text)} if (path := text.rpartition(":")[2]).split("/")[1:2] == [FILES]:
                yield path
            case dict():
                pending += part.values()
            case list():
                pending += part
