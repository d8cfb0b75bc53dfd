"""Names the lines of new code that its author should look at, although they give the right result."""

import inspect
import logging
from collections.abc import Iterable
from contextlib import suppress
from pathlib import PurePath
from typing import Any, Final

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs import tree, walker
from konik.sdk.language.tasks import Task
from konik.sdk.language.validation import Arrival, AutomaticValidation
from konik.sdk.logs import logger
from konik.sdk.registration.specs import nodes_of, programs_of, version_text
from konik.sdk.values.notes import NoteReader
lazy from konik.sdk.compiler.compiled import Compiled

log = logger(__name__)

_EXCHANGED: Final = ("input", "event", "form", "result", "reply", "failure")


def warn_of_workflow(new: Compiled, current: WfSpec | None) -> None:
    name = new.request.name
    _warn_of_validators(new)
    for place in new.redundant_validations:
        log.warning(
            "%s: %s checks this value when it arrives, so `validate` never raises here. Remove the call", place, name
        )
    if new.dropped_logs and current is not None and _stores_debug_lines(current):
        for place in new.dropped_logs:
            log.warning(
                "%s: %s %s stores this debug line, and the new version does not. To keep it, write "
                "@workflow(debug_logs=True)",
                *(place, name, version_text(current.id)),
            )
    _warn_of_unions(name, _read(each for (kind, _), each in new.exchanged.items() if kind in _EXCHANGED))


def warn_of_job(task: Task[Any]) -> None:
    _warn_of_unions(task.name, _read(task.types))


def place_of(definition: Any) -> str:
    """Returns FILE:LINE of a class or a function, or an empty string if it has no source."""
    with suppress(OSError, TypeError):
        return f"{PurePath(inspect.getfile(inspect.unwrap(definition))).name}:{inspect.getsourcelines(definition)[1]}"
    return ""


def _warn_of_validators(new: Compiled) -> None:
    steps = {node.task.task_def_id.name: node for node in nodes_of(new.request)}
    for task in (each for each in new.tasks if isinstance(each, AutomaticValidation) and each.name in steps):
        if task.arrival is Arrival.EVENTS:  # The step for a single event has the same rules.
            continue
        reader = NoteReader(str, opens_envelopes=False)
        reader.read(task.annotation)
        rules = (_at(f"{part} ({rule})", part, reader) if part else rule for part, rule in reader.unchecked.items())
        log.warning(
            "%s: %s needs a Python worker, which checks %s. Without one, the values of other callers are not accepted. "
            "Run `konik worker` for it",
            *(steps[task.name].places[0], new.request.name, ", ".join(rules)),
        )


def _stores_debug_lines(spec: WfSpec) -> bool:
    programs = [program for node in nodes_of(spec) for program in programs_of(node)]
    return any(each.level < logging.INFO for each in walker.find(programs, tree.WriteLog))


def _read(annotations: Iterable[Any]) -> NoteReader:
    reader = NoteReader(str)
    for each in annotations:
        reader.read(each)
    return reader


def _at(text: str, part: str, reader: NoteReader) -> str:
    """Adds the line of the class to a text about `part`, which is `Class` or `Class.field`."""
    place = next((place_of(kind) for kind in reader.records if kind.__name__ == part.partition(".")[0]), "")
    return f"{text} at {place}" if place else text


def _warn_of_unions(name: str, reader: NoteReader) -> None:
    for one, other in sorted(reader.lookalikes):
        log.warning(
            "in the plain JSON of %s, nothing tells %s from %s. Give each a tag, such as kind: Literal['%s']",
            *(name, one, _at(other, other, reader), one.lower()),
        )
