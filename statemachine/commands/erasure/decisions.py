"""The part of a staff member's answer that outlasts an erasure: its booleans and choices, unless they are masked."""

import json
from copy import deepcopy
from typing import Any

from konik.api.pb.user_task_pb2 import DONE, UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import version
from konik.statemachine.queries import answers, schemas
from konik.statemachine.queries.form_masks import FormMasks, step_of
from konik.statemachine.rejection import Rejection
from konik.statemachine.runs import people
from konik.statemachine.runs.wf_runs import Run


def of(run: Run, form: UserTaskRun) -> dict[str, VariableValue]:
    """Returns them by their fields. A draft is no decision, and a guest's or a requester's answer is their data."""
    if form.status != DONE or form.guest or run.wf_run.masked or _is_requesters(run, form):
        return {}
    reader, answer = run.context, deepcopy(form)
    answers.add_defaults(reader, answer)
    readable = FormMasks(reader).unmasked_results(answer, step_of(reader, form))
    try:
        schema = json.loads(schemas.of_form(reader, form, None)[0])
    except Rejection:
        schema = {}
    kept = {}
    for name in readable:
        kind = answer.results[name].WhichOneof("value") or ""
        value = getattr(answer.results[name], kind) if kind else None
        if kind == "bool" or _is_choice(schema, schema.get("properties", {}).get(name, {}), _plain(kind, value)):
            kept[name] = VariableValue(**{kind: value})
    return kept


def _is_requesters(run: Run, form: UserTaskRun) -> bool:
    """A child workflow has the starter of its parent."""
    if not version.ERASED_REQUESTERS.is_active(run.context.txn):
        return False
    return people.is_same(run.context, form.user_id, run.wf_run.started_by)


def _plain(kind: str, value: Any) -> Any:
    return json.loads(value) if kind == "json_arr" else value


def _is_choice(root: dict[str, Any], schema: dict[str, Any], value: Any) -> bool:
    """Whether the schema lists the value, or each of its items. A union can also take any other string."""
    if "$ref" in schema:
        schema = root["$defs"][schema["$ref"].rpartition("/")[2]]
    if "anyOf" in schema:
        return any(_is_choice(root, member, value) for member in schema["anyOf"])
    if isinstance(value, list):
        return bool(value) and all(_is_choice(root, schema.get("items", {}), item) for item in value)
    return isinstance(value, str | int | float) and value in schema.get("enum", ())
