"""The answered forms by period, person and workflow, each with what was shown, proposed and answered."""

import json
from typing import Final

from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.forms_pb2 import AnsweredForm, AnswerList, ListAnswersRequest
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.security_pb2 import ACL_USER_TASK, READ
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.programs.exchanges import UNKNOWN
from konik.api.programs.json_schema import has_keyword
from konik.api.programs.notes import NOTES
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.indexing.index_keys import folded
from konik.statemachine.plan import mask_tables
from konik.statemachine.queries import answer_lines, forms, schemas
from konik.statemachine.queries.calls import union
from konik.statemachine.queries.shared.lookups import require_version
from konik.statemachine.queries.shared.pagination import between, fill
from konik.statemachine.registry import Traits, query
from konik.statemachine.rejection import Rejection, invalid
from konik.statemachine.storage.tables import NODE_RUNS, node_run_key
from konik.statemachine.values.value import MASK

_READ: Final = (ACL_USER_TASK, READ)

_MASK_TABLES_SINCE, _NOTES_SINCE = 4, 6
"""From these language versions on, a module lacks that part only if it would be empty."""


@query("ListAnswers", ListAnswersRequest, _READ, traits=Traits(filters_names=True))
def list_answers(reader: Reader, request: ListAnswersRequest) -> AnswerList:
    """Raises INVALID_ARGUMENT for an unknown format or WfSpec, and UNAVAILABLE until earlier answers are indexed."""
    if request.format not in request.Format.values():
        raise invalid(f"format must be one of {', '.join(request.Format.keys())}, but is {request.format}")
    workflow, person = request.wf_spec_name or None, folded(request.user_id) if request.user_id else None
    if workflow:
        require_version(reader, workflow, None, None)
    shown = dict[tuple[bytes, str, str], set[str] | None]()

    def pick(id: bytes) -> bytes | None:
        task, work = forms.load(reader, id), reader.work
        step = reader.load(NODE_RUNS, node_run_key(reader.tenant, task.node_run_id)) or NodeRun()
        task.wf_spec_name = task.wf_spec_name or step.wf_spec_id.name
        if workflow not in (None, task.wf_spec_name):
            return None
        if (place := (step.wf_spec_id.SerializeToString(), step.thread_spec_name, step.node_name)) not in shown:
            shown[place] = _unmasked_fields(reader, task, step)
        row = answer_lines.formatted(_described(reader, task, shown[place]), request.format).SerializeToString()
        reader.loaded_bytes += len(row) + reader.work - work  # The page ends before the limit of work is reached.
        return row

    common = indexes.answers(reader.tenant, workflow, person, None)
    groups = [
        indexes.answers(reader.tenant, each, person, name)
        for name in _readable_names(reader)
        for each in ((workflow, "") if workflow else (None,))
    ]
    first = _rank(request.until) + 1 if request.HasField("until") else None
    wanted = between(common, first, _rank(request.since) if request.HasField("since") else None)
    page = AnswerList(header=answer_lines.CSV_HEADER if request.format == request.CSV and not request.bookmark else "")
    scan = union(reader, groups, common)
    return fill(reader, request, page, wanted, scan=scan, pick=pick, at_least=limits.PAGE_LOOKUPS_MIN)


def _rank(time: Timestamp) -> int:
    """Returns the rank of the first whole millisecond at or after the time."""
    return indexes.LAST_RANK - time.seconds * 1000 + -time.nanos // 1_000_000


def _readable_names(reader: Reader) -> list[str | None]:
    """None stands for all. Other forms are not scanned, so no bookmark tells of them."""
    if reader.allows(_READ, ""):
        return [None]
    return [name for name in forms.stored_names(reader) if reader.allows(_READ, name)]


def _described(reader: Reader, task: UserTaskRun, unmasked: set[str] | None) -> AnsweredForm:
    for values in (task.initial, task.results):
        for name in () if unmasked is None else set(values) - unmasked:
            values[name].CopyFrom(MASK)
    try:
        document = forms.as_json(reader, task)
    except Rejection:  # One answer with a malformed time zone must not hide the others.
        for value in task.results.values():
            value.ClearField("time_zone")
        document = forms.as_json(reader, task)
    completion = indexes.completion(task)
    return AnsweredForm(
        id=task.id,
        scheduled_time=task.scheduled_time,
        answered_time=completion.time,
        wf_spec_name=task.wf_spec_name,
        name=task.user_task_def_id.name,
        title=task.title,
        notes=task.notes,
        user_id=task.user_id,
        user_group=task.user_group,
        caller=completion.caller,
        json=document,
    )


def _unmasked_fields(reader: Reader, task: UserTaskRun, step: NodeRun) -> set[str] | None:
    """Returns the fields that the workflow's version records as having no masked part. None stands for all."""
    types = schemas.types_of_form(reader, task)
    if (plan := types.plan) is None:
        return set()
    if not plan.spec.module:  # The builder cannot mask a form's field.
        return None
    language = plan.programs.module.definitions.language
    if not types.fields or language < _MASK_TABLES_SINCE:
        return set()
    try:
        schema = json.loads(schemas.of_form(reader, task, None)[0])
        table = mask_tables.read(plan.programs.document)
    except Rejection:
        return set()
    fields = {name for name, each in schema["properties"].items() if not has_keyword(schema, each, "x-masked")}
    is_noted = NOTES in plan.programs.document or language >= _NOTES_SINCE
    if table is None:  # No value that the code reads is masked.
        is_read = plan.programs.output_type(step.thread_spec_name, step.node_name) != UNKNOWN
        return fields if is_noted or is_read else set()
    edges = plan.spec.thread_specs[step.thread_spec_name].nodes[step.node_name].outgoing_edges
    outputs = [table.outputs.get(f"{step.thread_spec_name}/{edge.sink_node_name}", {}) for edge in edges]
    if any(each.get("") for each in outputs):  # The whole answer is masked.
        return set()
    if is_noted or types.answer[1] not in table.declared:
        return fields
    # Before 0.6.0, only the graph node that reads the answer knows its masks.
    return {name for name in fields if not all(each.get(f"{name}.", True) for each in outputs)}
