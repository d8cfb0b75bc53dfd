"""Joins the fields of a completed form into the one value that a program reads, and checks it beforehand."""

import math
from collections.abc import Iterable, Iterator, Mapping
from datetime import timedelta
from itertools import islice

from konik.api.pb.enums_pb2 import VariableType
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.exchanges import UNKNOWN
from konik.api.programs.notes import BUILT, KEPT_KEY, PLAIN, UNBUILT, VALIDATED
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.sessions import checks
from konik.statemachine.engines.python.live.steps import answer_parts
from konik.statemachine.programs.codec import times
from konik.statemachine.programs.codec.checks import pointer
from konik.statemachine.runs.node_type import At
from konik.statemachine.storage.tables import USER_TASK_DEFS, user_task_def_key
from konik.statemachine.values import work
from konik.statemachine.values.errors import EvaluationError, InvalidValue
from konik.statemachine.values.ingest import ingest
from konik.statemachine.values.text import json_text
from konik.statemachine.values.text.json_text import Json
from konik.statemachine.values.value import is_null, kind, of_json_obj


def answer(at: At) -> VariableValue:
    """Returns a JSON object with the tags of all fields. Raises EvaluationError."""
    return _joined(at.work.results, version.EXACT_ANSWERS.is_active(at.run.context.txn))


def wrong_parts(at: At, form: UserTaskRun, sent: Mapping[str, VariableValue], is_strict: bool) -> dict[str, str]:
    """Implements `Engine.check_answer`. The run will also get the saved results that `sent` does not replace."""
    context, plan = at.run.context, at.run.plan_of(at.thread)
    if (definition := context.load(USER_TASK_DEFS, user_task_def_key(context.tenant, form.user_task_def_id))) is None:
        return {}
    types = {each.name: each.type for each in definition.fields}
    given = {*sent, *form.results} if version.SAVED_FIELDS.is_active(context.txn) else sent
    missing = dict.fromkeys(each.name for each in definition.fields if each.required and each.name not in given)
    wrong, results = dict[str, str](), dict[str, VariableValue]()
    for name in sorted({*form.results, *sent} - missing.keys()):
        if name in sent and name not in types:
            wrong[pointer("", name)] = "no such field"
        elif name in sent and not is_null(sent[name]) and kind(sent[name]) != types[name]:
            wrong[pointer("", name)] = f"a value of the type {VariableType.Name(types[name])}"
        elif (value := _well_formed(context, sent[name] if name in sent else form.results[name])) is None:
            wrong[pointer("", name)] = "a well-formed value"
        else:
            results[name] = value
    try:
        joined = _joined(results, is_exact=True)
    except EvaluationError:
        return wrong or {"": "a smaller answer"}
    type_of = plan.programs.form_type if is_strict else plan.programs.output_type
    described = type_of(at.thread.thread_spec_name, at.plan.name)
    if described != UNKNOWN and not (is_strict and _is_usual(at, types, results)):
        originals = [sent[name] for name in results if name in sent]
        wrong = checks.of_answer(context, plan, described, joined, originals, is_strict) | wrong
    wrong = answer_parts.wrong(at, form, results) | wrong
    return dict(islice(wrong.items(), limits.WRONG_FIELDS_MAX))


def as_sent(context: Context, results: Mapping[str, VariableValue]) -> VariableValue | None:
    """Implements `Engine.joined_answer`."""
    texts = {name: value.json_obj or value.json_arr for name, value in results.items() if value.claim == UNBUILT}
    values = {name: _well_formed(context, results[name]) for name in sorted(results) if name not in texts}
    formed = {name: value for name, value in values.items() if value is not None}
    if len(formed) < len(values):
        return None
    try:
        joined = _joined(formed, is_exact=True)
    except EvaluationError:
        return None
    if texts:
        members = [f"{json_text.write(name)}:{text}" for name, text in sorted(texts.items())]
        members += [f"{json_text.write(KEPT_KEY)}:{joined.json_obj}"] if formed else []
        return VariableValue(json_obj=f"{{{','.join(members)}}}", claim=UNBUILT)
    claims = {value.claim for value in formed.values()}
    if not joined.claim and (claim := next((known for known in (BUILT, PLAIN) if known in claims), None)):
        joined.claim = claim
    return joined


def _is_usual(at: At, fields: Iterable[str], results: Mapping[str, VariableValue]) -> bool:
    """Recognises an answer that fits by its pattern, as a start does. A pattern has the fields in their order."""
    if not version.RECOGNISED_ANSWERS.is_active(at.run.context.txn) or any(x.tags for x in results.values()):
        return False
    ordered = {name: _as_json(results[name], is_exact=True) for name in fields if name in results}
    if len(ordered) < len(results):
        return False
    declared = at.run.plan_of(at.thread).programs.declared_answer(at.thread.thread_spec_name, at.plan.name)
    return not declared.needs_check(VariableValue(json_obj=json_text.write_tree(ordered)))


def _well_formed(context: Context, sent: VariableValue) -> VariableValue | None:
    try:
        value = ingest(sent, None, "the field", context)
        context.spend(work.of_walking(value))
        _joined({"": value}, is_exact=True)
    except InvalidValue, EvaluationError:
        return None
    return value


def _joined(results: Mapping[str, VariableValue], is_exact: bool) -> VariableValue:
    fields = {name: _as_json(results[name], is_exact) for name in sorted(results)}
    value = of_json_obj(json_text.write_tree(fields))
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
    if results and all(results[name].claim == VALIDATED for name in fields):
        value.claim = VALIDATED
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
    except ValueError, OverflowError:
        raise EvaluationError("a timestamp in the form has a malformed time zone") from None
    return times.clock_text(moment, False)
