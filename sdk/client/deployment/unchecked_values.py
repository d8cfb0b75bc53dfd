"""Names what a caller without the SDK could send or read differently than the classes say."""

from collections.abc import Iterable, Mapping
from typing import Any, Final

from konik.sdk.language.tasks import Task
from konik.sdk.language.validation import AutomaticValidation
from konik.sdk.logs import logger
from konik.sdk.values import rules
from konik.sdk.values.notes import NoteReader

log = logger(__name__)

_INCOMING: Final = ("input", "event")
_OUTGOING: Final = ("result", "reply", "failure")


def warn_of_workflow(name: str, exchanged: Mapping[tuple[str, str], Any], tasks: Iterable[Task[Any]]) -> None:
    """Takes the annotations of the values that the workflow exchanges, and the tasks that it calls."""
    validations = (each for each in tasks if isinstance(each, AutomaticValidation))
    if places := [place for each in validations for place in rules.needing_python(each.annotation)]:
        log.warning(
            "%s needs a Python worker, which checks %s in the values of other callers. Run `konik worker` for it",
            *(name, ", ".join(dict.fromkeys(places))),
        )
    every = _read(each for (kind, _), each in exchanged.items() if kind in (*_INCOMING, *_OUTGOING, "form"))
    _warn_of_unions(name, every)


def warn_of_job(task: Task[Any]) -> None:
    _warn_of_unions(task.name, _read(task.types))


def _read(annotations: Iterable[Any]) -> NoteReader:
    reader = NoteReader(str)
    for each in annotations:
        reader.read(each)
    return reader


def _warn_of_unions(name: str, reader: NoteReader) -> None:
    for one, other in sorted(reader.lookalikes):
        log.warning(
            "in the plain JSON of %s, nothing tells %s from %s. Give each a tag, such as kind: Literal['%s']",
            *(name, one, other, one.lower()),
        )
