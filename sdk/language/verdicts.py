"""Answers a node's question about a value from outside, with the class in a task's signature."""

import json
from collections.abc import Callable
from contextlib import suppress
from datetime import timedelta
from itertools import islice
from typing import Any, Final

lazy import msgspec

from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.verdicts_pb2 import ValueQuestion, ValueVerdict
from konik.api.programs.notes import BUILT, KEPT_KEY, PLAIN, UNBUILT
from konik.objectstore.names import Owner
from konik.sdk.errors import ValueAccessError, ValueConversionError
from konik.sdk.language.forms import form_fields
from konik.sdk.language.tasks import Task
from konik.sdk.language.validation import reason_for
from konik.sdk.values import rules, transfers
from konik.sdk.values.building import WrongFields, built
from konik.sdk.values.codec.choices import Enumeration
from konik.sdk.values.codec.classes import RecordShape
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.shape import Dialect, walk
from konik.sdk.values.conversion import as_plain, revalidated, to_value
from konik.sdk.values.records import MISSING, Field, JsonPath, part_at, read_at, record_of
from konik.sdk.values.schema import holds_envelope

_WRONG_PARTS_MAX: Final = 50
_CHARACTERS_MAX: Final = 500
"""Of a wrong part's path and of its reason."""


class _NoOwner(Exception):
    """The built value has a `Stored` part, and the cluster has yet to generate the id of the run that will own it."""


def verdict_on(question: ValueQuestion, task: Task[Any], tenant: str) -> ValueVerdict:
    """`task` is that of the question's first builder. It runs the user's code, and may transfer objects."""
    verdict = ValueVerdict(id=question.id, task=task.name)
    annotation = _annotation(task, question.builders[0])
    arrived = ScheduledTask(variables=[{"value": question.value}])
    try:
        with transfers.in_task(arrived), transfers.owned_by(_owner(question, tenant)):
            value = _built(question, annotation)
            if question.is_answer:
                for key, result in form_fields(value).items():
                    verdict.fields[key].CopyFrom(result)
            else:
                verdict.value.CopyFrom(to_value(value, annotation))
    except _NoOwner:
        # The class has accepted an input, so the verdict needs no value: the run builds it again, under its own id.
        if not question.builders[0].HasField("parameter"):
            verdict.wrong.add(reason="the value has a Stored part, so it can be set only in one run at a time")
    except ValueAccessError as error:
        verdict.problem = str(error)[:_CHARACTERS_MAX]
    except WrongFields as error:
        for path, reason in islice(error.fields.items(), _WRONG_PARTS_MAX):
            verdict.wrong.add(path=path[:_CHARACTERS_MAX], reason=reason[:_CHARACTERS_MAX] or "its class refuses it")
    except ValueConversionError as error:
        verdict.wrong.add(reason=reason_for(error, annotation)[:_CHARACTERS_MAX])
    return verdict


def _annotation(task: Task[Any], builder: ValueQuestion.Builder) -> Any:
    if not builder.HasField("parameter"):
        return task.returns
    return [parameter for parameter in task.parameters if not parameter.is_context][builder.parameter].annotation


def _owner(question: ValueQuestion, tenant: str) -> Callable[[], Owner]:
    def owner() -> Owner:
        if not question.owner:
            raise _NoOwner
        return Owner(tenant, question.owner[0], tuple(question.owner[1:]))

    return owner


def _built(question: ValueQuestion, annotation: Any) -> object:
    sent = question.value
    if sent.claim != UNBUILT and (sent.claim in (BUILT, PLAIN) or sent.tags or sent.unset):
        return _written_by_sdk(question, annotation)
    return built(_as_json(question, annotation), annotation)


def _written_by_sdk(question: ValueQuestion, annotation: Any) -> object:
    """Only Konik's own format has tags, which the class's library cannot read."""
    try:
        value = revalidated(question.value, annotation)
        rules.require(value, annotation)
    except ValueAccessError:
        raise
    except ValueConversionError:
        built(_as_json(question, annotation), annotation)  # Its refusal names the wrong fields.
        raise
    return value


def _as_json(question: ValueQuestion, annotation: Any) -> str:
    sent: VariableValue = question.value
    text = sent.json_obj or sent.json_arr or msgspec.json.encode(as_plain(sent), enc_hook=str).decode()
    if not question.is_answer:
        return text
    members = _members(text)
    if sent.claim != UNBUILT:
        return _with_fields({}, members, annotation)
    return text if (kept := members.pop(KEPT_KEY, None)) is None else _with_fields(members, _members(kept), annotation)


def _members(text: str | msgspec.Raw) -> dict[str, msgspec.Raw]:
    try:
        return msgspec.json.decode(text, type=dict[str, msgspec.Raw])
    except msgspec.DecodeError:
        raise WrongFields({"": "an object is expected"}) from None


def _with_fields(sent: dict[str, msgspec.Raw], fields: dict[str, msgspec.Raw], form: type) -> str:
    """Adds a form's fields to a sender's own JSON, at the paths at which the class looks for them."""
    document = json.loads(msgspec.json.encode(sent))
    known = [field for field in record_of(form).fields.values() if field.written in fields]
    members: Any = {key: item for key, item in fields.items() if all(key != field.written for field in known)} | sent
    omitted = (field for field in known if not _is_given(field, document))
    moved = [(read_at(form, field), _as_declared(fields[field.written], field.type)) for field in omitted]
    for path, member in sorted(moved, key=lambda pair: len(pair[0])):  # A path can lead into another field.
        members = _placed(members, path, member)
    return msgspec.json.encode(members).decode()


def _is_given(field: Field, document: object) -> bool:
    return any(part_at(document, path) is not MISSING for path in (*field.aliases, (field.name,), (field.argument,)))


def _as_declared(member: msgspec.Raw, annotation: Any) -> msgspec.Raw:
    """Respells a form's field, which has any enum as a string and a duration in seconds, as the libraries read it."""
    shape = shape_of(annotation, Dialect.JSON)
    parts = list(walk(shape))
    is_respelt = any(isinstance(part, Enumeration) or part.kind is timedelta for part in parts)
    runs_code = any(isinstance(part, RecordShape) and record_of(part.kind).validator for part in parts)
    if is_respelt and not runs_code and not holds_envelope(annotation):
        with suppress(ValueConversionError, TypeError):  # The class gives the reason, or reads it as it is.
            return msgspec.Raw(msgspec.json.encode(shape.read(msgspec.json.decode(member), exact=False)))
    return member


def _placed(whole: object, path: JsonPath, member: msgspec.Raw) -> object:
    """Returns the document with the member at this path."""
    if not path:
        return member
    if isinstance(whole, msgspec.Raw):
        whole = msgspec.json.decode(whole)
    step = path[0]
    if isinstance(step, str):
        members = whole if isinstance(whole, dict) else {}
        members[step] = _placed(members.get(step), path[1:], member)
        return members
    items = whole if isinstance(whole, list) else []
    # A negative index counts from the end, which must be beyond the items that are there.
    items += [None] * (-step if step < 0 else step + 1 - len(items))
    items[step] = _placed(items[step], path[1:], member)
    return items
