"""Names what a caller without the SDK could send or read differently than the classes say."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from konik.sdk.language.tasks import Task
from konik.sdk.language.validation import Validation
from konik.sdk.logs import logger
from konik.sdk.values.notes import NoteReader
from konik.sdk.values.records import library_of, record_of
from konik.sdk.values.schema import has_constant_default

log = logger(__name__)

_INCOMING: Final = ("input", "event")
_OUTGOING: Final = ("result", "reply", "failure")


def warn_of_workflow(name: str, exchanged: Mapping[tuple[str, str], Any], tasks: Iterable[Task[Any]]) -> None:
    """Takes the annotations of the values that the workflow exchanges, and the tasks that it calls."""
    validated = _read(each.returns for each in tasks if isinstance(each, Validation))
    for (kind, form), annotation in exchanged.items():
        if kind == "form":
            _warn_of_form(form, annotation, is_validated=annotation in validated.records)
    incoming = _read(each for (kind, _), each in exchanged.items() if kind in _INCOMING)
    if places := [x for kind, each in incoming.needing_code.items() if kind not in validated.records for x in each]:
        log.warning(
            "only the SDK checks %s, so %s can get a value from another caller that its class refuses. "
            "Write `value = validate(value)` in the workflow",
            *(", ".join(dict.fromkeys(places)), name),
        )
    if aliased := list(_aliased_fields(incoming)):
        log.warning("%s does not read the validation alias of %s. Write alias= instead", name, ", ".join(aliased))
    every = _read(each for (kind, _), each in exchanged.items() if kind in (*_INCOMING, *_OUTGOING, "form"))
    _warn_of_unions(name, every)


def warn_of_job(task: Task[Any]) -> None:
    incoming = _read(each.annotation for each in task.parameters if not each.is_context)
    drawn = [
        f"{kind.__name__}.{name}"
        for kind in incoming.records
        for name, field in record_of(kind).fields.items()
        if field.factory is not None and not has_constant_default(field)
    ]
    if drawn and task.retries != 0:
        log.warning(
            "if a caller without the SDK leaves out %s, each attempt of the job %s computes another default. "
            "Make the field required, or use the task's idempotency key",
            *(", ".join(drawn), task.name),
        )
    plain = {kind.__name__ for kind in incoming.records if library_of(kind) not in ("pydantic", "msgspec")}
    if patterns := [x for x, why in incoming.unchecked.items() if why == "pattern" and x.partition(".")[0] in plain]:
        log.warning(
            "nothing checks the pattern of %s in the job %s. Use a pydantic model", ", ".join(patterns), task.name
        )
    _warn_of_unions(task.name, _read(task.types))


def _read(annotations: Iterable[Any]) -> NoteReader:
    reader = NoteReader(str)
    for each in annotations:
        reader.read(each)
    return reader


def _warn_of_form(name: str, form: Any, *, is_validated: bool) -> None:
    listed = ", ".join(f"{field} ({reason})" for field, reason in _read([form]).unchecked.items())
    if listed and not is_validated:
        log.warning("the cluster accepts answers to the form %s without checking %s", name, listed)


def _aliased_fields(reader: NoteReader) -> Iterator[str]:
    for kind in reader.records:
        declared = getattr(kind, "__pydantic_fields__", {})
        for name, field in record_of(kind).fields.items():
            if name in declared and declared[name].validation_alias not in (None, field.written):
                yield f"{kind.__name__}.{name}"


def _warn_of_unions(name: str, reader: NoteReader) -> None:
    for one, other in sorted(reader.lookalikes):
        log.warning(
            "in the plain JSON of %s, nothing tells %s from %s. Give each a tag, such as kind: Literal['%s']",
            *(name, one, other, one.lower()),
        )
