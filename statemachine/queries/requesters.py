"""The queries of a requester. Every answer is built from a list of what may be shown, and never by removing fields."""

import json
from collections.abc import Iterator
from itertools import chain

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, RUNNING
from konik.api.pb.forms_pb2 import Form
from konik.api.pb.ids_pb2 import UserTaskRunId, WfRunId
from konik.api.pb.requesters_pb2 import (
    CheckOwnUploadRequest,
    GetStartFormRequest,
    ListOwnRunsRequest,
    OwnOutcome,
    OwnRun,
    OwnRunList,
    StartForm,
    StartFormList,
)
from konik.api.pb.user_task_pb2 import ASSIGNED, DONE, UserTaskRun, UserTaskRunStatus
from konik.api.pb.wf_run_pb2 import ThreadRun, WfRun
from konik.api.programs.exchanges import Key
from konik.api.programs.json_schema import has_keyword
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits.names import is_task_name
from konik.statemachine.queries import conversions, export_rows, forms, outcomes, run_rows, schema_lists, schemas
from konik.statemachine.queries.form_masks import for_outsider
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.queries.shared.pagination import between, everything, fill
from konik.statemachine.registry import Traits, query
from konik.statemachine.rejection import Rejection, failed_precondition
from konik.statemachine.runs import outputs, requesters, stages
from konik.statemachine.runs.requesters import PERMISSION
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage import keys, tables
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.values import work

_ANY_NAME = Traits(filters_names=True)


@query("ListStartForms", Empty, PERMISSION, traits=_ANY_NAME)
def list_start_forms(reader: Reader, request: Empty) -> StartFormList:
    names = (name for name in schema_lists.wf_spec_names(reader, "") if not is_task_name(name))
    return StartFormList(wf_spec_names=[name for name in names if reader.allows(PERMISSION, name)])


@query("GetStartForm", GetStartFormRequest, PERMISSION, "wf_spec_name")
def get_start_form(reader: Reader, request: GetStartFormRequest) -> StartForm:
    """Raises NOT_FOUND, or FAILED_PRECONDITION for a job or a builder workflow."""
    plan = requesters.startable(reader, request.wf_spec_name)
    return StartForm(
        id=requesters.new_id(reader, plan.name, request.key),
        schema=schemas.get_workflow_schema(reader, plan.spec.id).inputs,
        types={name: plan.entrypoint.types[name] for name in plan.programs.module.definitions.inputs},
    )


@query("ListOwnRuns", ListOwnRunsRequest, PERMISSION, traits=_ANY_NAME)
def list_own_runs(reader: Reader, request: ListOwnRunsRequest) -> OwnRunList:
    requesters.require_login(reader)
    waiting = {requesters.root_of(id.wf_run_id).id for id in _form_ids(reader, ASSIGNED)}

    def pick(id: bytes) -> bytes | None:
        wf_run = reader.load_existing(tables.WF_RUNS, tables.wf_run_key(reader.tenant, WfRunId.FromString(id)))
        if not requesters.is_own(reader, wf_run):
            return None
        spent = reader.work
        shown = _summary(reader, wf_run)
        shown.needs_answer = wf_run.id.id in waiting
        reader.loaded_bytes += shown.ByteSize() + reader.work - spent  # The page ends before the limit of work.
        return shown.SerializeToString()

    index = indexes.requested_wf_runs(reader.tenant, reader.principal, reader.identity.credential)
    return fill(reader, request, OwnRunList(), everything(index), pick=pick, limit_default=limits.RUNS_LISTED_MAX)


@query("GetOwnRun", WfRunId, PERMISSION, traits=_ANY_NAME)
def get_own_run(reader: Reader, request: WfRunId) -> OwnRun:
    """Raises NOT_FOUND."""
    wf_run = requesters.require_own(reader, request)
    shown = _summary(reader, wf_run)
    described = schemas.get_workflow_schema(reader, wf_run.wf_spec_id)
    shown.inputs_schema = described.inputs
    shown.result_schema = described.result
    for name in requesters.offered(reader.existing_plan(wf_run.wf_spec_id)):
        offer = shown.requests.add(name=name, reply=_latest_reply(reader, wf_run, name))
        declared = schemas.require_event_def(reader, name).type_information
        if declared.HasField("return_type"):
            offer.schema = described.events[name]
            offer.type.CopyFrom(declared.return_type)
    free_bytes = limits.PAGE_BYTES_MAX - shown.ByteSize()
    for task in chain(_forms(reader, wf_run, ASSIGNED), _forms(reader, wf_run, DONE)):
        shown.needs_answer |= task.status == ASSIGNED
        form = _form(reader, task)
        free_bytes -= form.ByteSize()
        if free_bytes < 0 and shown.forms:
            break
        shown.forms.append(form)
    return shown


@query("CheckOwnUpload", CheckOwnUploadRequest, PERMISSION, "wf_spec_name")
def check_own_upload(reader: Reader, request: CheckOwnUploadRequest) -> Empty:
    """Raises unless the id is the caller's, and its start, an open form or an offered request takes a file."""
    requesters.require_own_id(reader, request.wf_spec_name, request.id)
    if reader.txn.get(tables.wf_run_key(reader.tenant, request.id)) is None:
        fields = [get_start_form(reader, GetStartFormRequest(wf_spec_name=request.wf_spec_name)).schema]
    else:
        run = get_own_run(reader, request.id)
        fields = [form.schema for form in run.forms if form.user_task_run.status == ASSIGNED]
        fields += (offer.schema for offer in run.requests if offer.schema and run.outcome.status == RUNNING)
    if not any(has_keyword(schema, schema, "x-file") for schema in map(json.loads, fields)):
        raise failed_precondition(f"this run of {request.wf_spec_name} takes no file from its requester now")
    return Empty()


def _summary(reader: Reader, wf_run: WfRun) -> OwnRun:
    plan = reader.existing_plan(wf_run.wf_spec_id)
    inputs = {} if wf_run.restarts else run_rows.inputs_of(reader, wf_run, plan, set())
    is_finished = wf_run.status in TERMINAL
    outputs.include(reader, wf_run)
    main = visible(wf_run.thread_runs[0])
    return OwnRun(
        id=wf_run.id,
        wf_spec_name=plan.name,
        start_time=wf_run.start_time,
        end_time=wf_run.end_time if is_finished else None,
        stage=stages.of(reader, wf_run),
        inputs=export_rows.line(inputs),
        outcome=_outcome(reader, wf_run, main, ("result", "")) if is_finished else OwnOutcome(status=RUNNING),
    )


def _outcome(reader: Reader, wf_run: WfRun, thread: ThreadRun, output: Key) -> OwnOutcome:
    """Only a declared business error has a message for users. Others have internals or an operator's reason."""
    whole = conversions.finished(reader, wf_run, thread, output)
    shown = OwnOutcome(status=whole.status, failure_name=whole.failure_name if whole.status == EXCEPTION else "")
    if whole.status == COMPLETED or (shown.failure_name and _is_declared(reader, wf_run, thread)):
        shown.json = whole.json
        shown.failure_message = whole.failure_message
    return shown


def _is_declared(reader: Reader, wf_run: WfRun, thread: ThreadRun) -> bool:
    return "Failure" in outcomes.failure_of(reader, wf_run, thread).classes


def _latest_reply(reader: Reader, wf_run: WfRun, name: str) -> OwnOutcome | None:
    events = keys.wf_run(reader.tenant, wf_run.id) + keys.PART_EXTERNAL_EVENT + keys.text(name)
    own = events + keys.text_prefix(requesters.GUID_PREFIX)
    if (latest := next(reader.scan_back(own, keys.after(own)), None)) is None:
        return None
    try:
        handler = outcomes.await_reply(reader, tables.EXTERNAL_EVENTS.parse(latest[1]).id)
    except Rejection as rejection:
        return OwnOutcome(status=RUNNING if rejection.awaits else ERROR)
    return _outcome(reader, wf_run, handler, ("reply", name))


def _form_ids(reader: Reader, status: UserTaskRunStatus, since_ms: int | None = None) -> Iterator[UserTaskRunId]:
    """Yields the caller's forms of all runs. One person has far fewer than a run and its children can have."""
    for user in forms.spellings(reader, status, reader.principal):
        wanted = between(indexes.user_task_runs(reader.tenant, status, None, user, None), since_ms, None)
        for _, id in reader.scan(wanted.start, wanted.stop):
            reader.spend(work.PER_PART)
            yield UserTaskRunId.FromString(id)


def _forms(reader: Reader, wf_run: WfRun, status: UserTaskRunStatus) -> Iterator[UserTaskRun]:
    for id in _form_ids(reader, status, milliseconds(wf_run.start_time)):
        if requesters.root_of(id.wf_run_id) == wf_run.id:
            task = reader.load_existing(tables.USER_TASK_RUNS, tables.user_task_run_key(reader.tenant, id))
            if requesters.is_own_form(reader, wf_run, task):
                yield task


def _form(reader: Reader, task: UserTaskRun) -> Form:
    """It has no draft, because a colleague may have saved that before the form came to the caller."""
    answer = ["results"] if task.status == DONE else []
    return for_outsider(reader, task, "id", "scheduled_time", "user_task_def_id", "status", "due_time", *answer)
