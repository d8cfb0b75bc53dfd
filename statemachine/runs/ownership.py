"""Keeps a `Stored` value or a `File` from entering a run, a key or a schedule for which its object was not written.

An object's path names its owner (`objectstore/names.py`). A caller could otherwise read another run's object through a
run of its own, and the collector would remove the object with its owner. The SDK copies an object for its new owner.
Other callers cannot, so they are refused. What a workflow sends is not checked, because the collector follows events in
the change feed.
"""

import re
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final

from google.protobuf.message import Message

from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.object_paths import FILES, escaped
from konik.statemachine import limits, version
from konik.statemachine.context import Context, Reader
from konik.statemachine.rejection import Rejection, wrong_fields
from konik.statemachine.runs import entrances
from konik.statemachine.runs.entrances import Entrance
from konik.statemachine.version.released import ownership as released

_KEYS: Final = ("$stored", "$stored+sealed")
_PATH: Final = re.compile(
    rf"(?P<tenant>[-\w=]+)/(?P<files>{FILES}/)?(?P<owner>(?:runs|schedules|events/[-\w=]+)/[-\w=]+)/"
    r"2\d{9}-[0-9a-f]{64}",
    re.ASCII,
)

_PROBLEM: Final = "a file or a Stored value belongs to another run, event or schedule"
_EXPECTED: Final = "one that was uploaded for this receiver, or that Konik's SDK has copied"


def require_own_objects(context: Context, request: Message) -> None:
    """Raises INVALID_ARGUMENT if a caller's request has a foreign object. `problem_of_report` covers tasks' reports."""
    if not version.OWNED_FILES.is_active(context.txn):
        return released.require_own_objects(context, request)
    if (entrance := entrances.of_request(context, request)) is not None and (found := refusal(context, entrance)):
        raise found


def problem_of_report(context: Context, task_run: TaskRun, values: Iterable[VariableValue]) -> str | None:
    """Says why a task's result, or the content of its exceptions, cannot enter the run."""
    if not version.OWNED_FILES.is_active(context.txn):
        return released.problem_of_report(context, task_run, values)
    found = refusal(context, entrances.of_call(task_run, values))
    return None if found is None else found.message


def refusal(reader: Reader, entrance: Entrance) -> Rejection | None:
    return wrong_fields(_PROBLEM, found) if (found := wrong(reader, entrance)) else None


def wrong(reader: Reader, entrance: Entrance) -> dict[str, str]:
    """Returns what is expected of each value that has a foreign object, by its JSON Pointer."""
    folders = {"/".join(map(escaped, (reader.tenant, *owner))) for owner in entrance.owners}
    suspects = [
        (path, text)
        for path, value in entrance.values
        for text in _envelopes(reader, value)
        if _is_foreign(text, folders)
    ]
    received = {text for value in entrance.received for text in _envelopes(reader, value)} if suspects else ()
    paths = dict.fromkeys(path for path, text in suspects if text not in received)
    return dict.fromkeys(islice(paths, limits.WRONG_FIELDS_MAX), _EXPECTED)


def _envelopes(reader: Reader, value: VariableValue) -> Iterator[str]:
    return (text for text in entrances.members(reader, value, _KEYS) if isinstance(text, str))


def _is_foreign(envelope: str, folders: set[str]) -> bool:
    """An upload can have any content. In another form than `bytes`, a worker would follow the envelopes in it."""
    head, _, path = envelope.rpartition(":")
    if (found := _PATH.fullmatch(path)) is None:
        return False
    is_misread = bool(found["files"]) and head.rpartition(":")[2] != "bytes"
    return is_misread or f"{found['tenant']}/{found['owner']}" not in folders
