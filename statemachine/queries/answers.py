"""The answered forms by period, person and workflow, each with what was shown, proposed and answered.

An omitted field that the form did not show has its default, unless that is computed, as by `uuid4`. A field is `*****`
unless the workflow's version records that no part of it is masked. `@workflow` versions from before 0.4.0 never record
that. If the code ignores the answer, those before language version 6 may not, nor one too large to store its
descriptions.
"""

from typing import Final

from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.forms_pb2 import AnsweredForm, AnswerList, ListAnswersRequest
from konik.api.pb.security_pb2 import ACL_USER_TASK, READ
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.programs.steps.forms import folded
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.queries import export_rows, forms, schemas
from konik.statemachine.queries.calls import union
from konik.statemachine.queries.export_rows import Part
from konik.statemachine.queries.form_masks import FormMasks, step_of
from konik.statemachine.queries.plain_json.places import Place
from konik.statemachine.queries.shared import validations
from konik.statemachine.queries.shared.lookups import require_version
from konik.statemachine.queries.shared.pagination import between, fill
from konik.statemachine.registry import Traits, query
from konik.statemachine.rejection import Rejection, invalid
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.values.text import json_text

_READ: Final = (ACL_USER_TASK, READ)


@query("ListAnswers", ListAnswersRequest, _READ, traits=Traits(filters_names=True))
def list_answers(reader: Reader, request: ListAnswersRequest) -> AnswerList:
    """Raises INVALID_ARGUMENT for an unknown format or WfSpec, and UNAVAILABLE until earlier answers are indexed."""
    if request.format not in request.Format.values():
        raise invalid(f"format must be one of {', '.join(request.Format.keys())}, but is {request.format}")
    workflow, person = request.wf_spec_name or None, folded(request.user_id) if request.user_id else None
    if workflow:
        require_version(reader, workflow, None, None)
    masks = FormMasks(reader)

    def pick(id: bytes) -> bytes | None:
        task, work = forms.load(reader, id), reader.work
        step = step_of(reader, task)
        task.wf_spec_name = task.wf_spec_name or step.wf_spec_id.name
        if workflow not in (None, task.wf_spec_name, *task.parent_wf_spec_names):
            return None
        if validations.is_refused(reader, task, step):
            return None
        add_defaults(reader, task)
        masks.hide(task, step)
        try:
            form = _formatted(reader, task, request.format)
        except Rejection:  # One answer with a malformed time zone must not hide the others.
            for value in task.results.values():
                value.ClearField("time_zone")
            form = _formatted(reader, task, request.format)
        row = form.SerializeToString()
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
    scan = union(reader, groups, common)
    return fill(reader, request, AnswerList(), wanted, scan=scan, pick=pick, at_least=limits.PAGE_LOOKUPS_MIN)


def _rank(time: Timestamp) -> int:
    """Returns the rank of the first whole millisecond at or after the time."""
    return indexes.LAST_RANK - time.seconds * 1000 + -time.nanos // 1_000_000


def _readable_names(reader: Reader) -> list[str | None]:
    """None stands for all. Other forms are not scanned, so no bookmark tells of them."""
    if reader.allows(_READ, ""):
        return [None]
    return [name for name in forms.stored_names(reader) if reader.allows(_READ, name)]


def add_defaults(reader: Reader, task: UserTaskRun) -> None:
    """The run reads an omitted field as its default. An erased field was not omitted."""
    if task.is_erased:
        return
    for name, default in schemas.types_of_form(reader, task).defaults.items():
        if name not in task.results:
            task.results[name].CopyFrom(json_text.to_value(default))


def _formatted(reader: Reader, task: UserTaskRun, wanted: ListAnswersRequest.Format) -> AnsweredForm:
    if wanted == ListAnswersRequest.FIELDS:
        return _described(reader, task)
    form = AnsweredForm(answered_time=indexes.completion(task).time)
    if wanted == ListAnswersRequest.JSON_LINES:
        form.line = export_rows.line(_row(reader, task))
    else:
        form.row.run = keys.wf_run_text(task.id.wf_run_id)
        form.row.cells.extend(export_rows.cells(reader, _row(reader, task)))
    return form


def _row(reader: Reader, task: UserTaskRun) -> dict[str, Part]:
    plan, answer, shown = schemas.types_of_form(reader, task)
    record = Place.of_value(reader, plan, answer)
    completion = indexes.completion(task)
    run = keys.wf_run_text(task.id.wf_run_id)
    return {
        "answered": completion.time,
        "user": task.user_id or task.guest or None,
        "caller": completion.caller or None,
        "workflow": task.wf_spec_name,
        "run": run,
        "name": task.user_task_def_id.name,
        "title": task.title,
        "notes": task.notes,
        "shown": export_rows.part_of(task.shown, Place.of_value(reader, plan, shown)),
        "initial": export_rows.record_of(task.initial, record),
        "values": export_rows.record_of(task.results, record, has_tables=True),
        "group": task.user_group or None,
        "created": task.scheduled_time,
        "id": f"{run}~{task.id.user_task_guid}~{milliseconds(task.scheduled_time)}",
    }


def _described(reader: Reader, task: UserTaskRun) -> AnsweredForm:
    completion = indexes.completion(task)
    return AnsweredForm(
        id=task.id,
        scheduled_time=task.scheduled_time,
        answered_time=completion.time,
        wf_spec_name=task.wf_spec_name,
        name=task.user_task_def_id.name,
        title=task.title,
        notes=task.notes,
        user_id=task.user_id or task.guest,
        user_group=task.user_group,
        caller=completion.caller,
        json=forms.as_json(reader, task),
    )
