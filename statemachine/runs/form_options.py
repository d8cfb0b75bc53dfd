"""Evaluates what a new form shows and proposes, and whom it excludes."""

from base64 import b64decode
from collections.abc import Sequence
from contextlib import suppress
from typing import cast

from konik.api.pb.enums_pb2 import BYTES, DOUBLE, STR, TIMESTAMP, VariableType
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs import durations
from konik.api.programs.steps import forms
from konik.statemachine import limits, version
from konik.statemachine.programs.codec import times
from konik.statemachine.runs import failures, form_secrets, own_values
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.variables import Scope
from konik.statemachine.storage.tables import USER_TASK_DEFS, user_task_def_key
from konik.statemachine.values import work
from konik.statemachine.values.casts import to_text
from konik.statemachine.values.expressions.evaluate import evaluate
from konik.statemachine.values.numbers import INT_MAX, INT_MIN
from konik.statemachine.values.text import json_text
from konik.statemachine.values.text.json_text import Json
from konik.statemachine.values.value import MASK, NULL, is_null, kind


def invalid_option(text: str) -> NodeFailed:
    """Returns a ValueError for the workflow. Retracing would take a VAR_ERROR for the failure of a program."""
    return NodeFailed(failures.technical("VAR_SUB_ERROR", f"ValueError: {text}", ["ValueError"], text))


def fill(at: At, form: UserTaskRun) -> None:
    """Raises NodeFailed or EvaluationError."""
    node = at.plan.node.user_task
    if title := string(at, node.title):
        form.title = MASK.str if at.run.masks(node.title) else one_line(title)
    if (shown := _only_item(_evaluated(at, node.shown))) is not None:
        form.shown.CopyFrom(MASK if at.run.masks(node.shown) else _value(shown))
    hide(at, form)
    form.is_secret = node.is_secret
    if node.fixed and at.run.masks(node.initial):
        raise invalid_option("the run is masked as a whole, so its form cannot show the fields that are Fixed()")
    initial = _only_item(own_values.unserialized(at.run.context, _evaluated(at, node.initial)))
    if isinstance(initial, dict) and not at.run.masks(node.initial):
        _propose(at, form, initial)
    if node.HasField("excluded"):
        names = _without_absent_starter(at, json_text.from_value(_evaluated(at, node.excluded)))
        form.excluded.extend(forms.checked_excluded(names, invalid_option))
    if (key := string(at, node.distinct)) is not None:
        forms.check_distinct(key, invalid_option)
        form.distinct = key


def hide(at: At, form: UserTaskRun) -> None:
    """Replaces the masked parts of what the form shows. A migration can add some."""
    form_secrets.add(form, at.plan.node.user_task)
    if form.HasField("shown") and (paths := at.plan.node.user_task.hidden):
        shown = json_text.from_value(form.shown)
        for path in paths:
            shown = _hidden(at, shown, cast(list[Json], json_text.parse(path)))
        form.shown.CopyFrom(json_text.to_value(shown))


def string(at: At, option: VariableAssignment) -> str | None:
    """Returns None if the option is absent or NULL."""
    return None if is_null(value := _evaluated(at, option)) else to_text(value)


def _without_absent_starter(at: At, names: Json) -> Json:
    """A schedule's run has no starter to exclude. An old run may have one that is unknown, so it keeps failing."""
    if not version.ABSENT_STARTERS.is_active(at.run.context.txn):
        return names
    wf_run = at.run.wf_run
    if wf_run.started_by or not version.RUN_ACTIONS.is_in(wf_run.machine_version) or not isinstance(names, list):
        return names
    return [name for name in names if name != ""]


def _evaluated(at: At, option: VariableAssignment) -> VariableValue:
    value = evaluate(option, Scope(at.run, at.thread)) if option.WhichOneof("source") else NULL
    if value.ByteSize() > limits.FORM_OPTION_BYTES_MAX:
        size = f"{value.ByteSize():,} bytes, and the limit is {limits.FORM_OPTION_BYTES_MAX:,}"
        raise invalid_option(f"an option of ask() has {size}. Show a link to a large document")
    return value


def _only_item(option: VariableValue) -> Json:
    items = json_text.from_value(option)
    return items[0] if isinstance(items, list) and items else None


def one_line(title: str) -> str:
    line, most = " ".join(title.split()), limits.FORM_TITLE_CHARACTERS_MAX
    return line if len(line) <= most else f"{line[: most - 1]}…"


def _hidden(at: At, document: Json, path: Sequence[Json]) -> Json:
    """Returns the document with a mask at the end of the path. See `UserTaskNode.hidden`."""
    if not path:
        return MASK.str
    key, *rest = path
    at.run.context.spend(work.PER_PART + len(path) + (len(document) if isinstance(document, dict | list) else 0))
    if isinstance(document, dict):
        return {name: _hidden(at, each, rest) if key in (None, name) else each for name, each in document.items()}
    if isinstance(document, list):
        return [_hidden(at, each, rest) if key in (None, index) else each for index, each in enumerate(document)]
    return document


def _propose(at: At, form: UserTaskRun, initial: dict[str, Json]) -> None:
    context = at.run.context
    definition = context.load(USER_TASK_DEFS, user_task_def_key(context.tenant, form.user_task_def_id))
    for field in () if definition is None else definition.fields:
        if field.name in initial:
            with suppress(ValueError, OverflowError):  # No answer could have that value, so the field starts empty.
                value = _value(initial[field.name], field.type)
                if is_null(value) or kind(value) == field.type:
                    form.initial[field.name].CopyFrom(value)


def _value(document: Json, wanted: VariableType | None = None) -> VariableValue:
    """Gives a proposal the type of its field, so that a client can send it back as the answer."""
    match document:
        case str() if wanted == BYTES:
            return VariableValue(bytes=b64decode(document))
        case str() if wanted == TIMESTAMP:
            time = times.parse_datetime(document)
            value = VariableValue(time_zone=times.zone_text(time) if time.tzinfo else "")
            value.utc_timestamp.FromDatetime(time)
            return value
        case int(number) | {"$float": str(number)} if wanted == DOUBLE:
            return VariableValue(double=float(number))
        case str() if wanted == DOUBLE:  # pydantic and msgspec write a timedelta as text.
            return VariableValue(double=durations.parse_duration(document).total_seconds())
        case int() | float() if wanted == STR:  # It is the value of an enum's member.
            return VariableValue(str=str(document))
        case int() if not INT_MIN <= document <= INT_MAX:
            return VariableValue(str=str(document))
    return json_text.to_value(document)
