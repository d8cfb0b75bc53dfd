"""The commands of a requester. Each checks whose run it is, and then builds the request of the general command.

Each names the workflow, so that its admission does not depend on whether the run exists.
"""

from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import Message

from konik.api.pb.ids_pb2 import ExternalEventDefId
from konik.api.pb.requesters_pb2 import AnswerOwnFormRequest, SendOwnRequestRequest, StartOwnRunRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.runs_pb2 import PutRequestRequest
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest
from konik.statemachine import version
from konik.statemachine.commands import events, user_tasks
from konik.statemachine.commands.wf_runs import run_wf
from konik.statemachine.context import Context
from konik.statemachine.registry import Traits, command
from konik.statemachine.rejection import already_exists, not_found
from konik.statemachine.runs import final_values, form_successors, ownership, people, requesters, wf_runs
from konik.statemachine.runs.requesters import PERMISSION
from konik.statemachine.runs.user_tasks import OPEN, drop_draft, find
from konik.statemachine.storage.tables import wf_run_key


@command("StartOwnRun", StartOwnRunRequest, PERMISSION, "wf_spec_name", version.REQUESTERS, Traits(adds_work=True))
def start_own_run(context: Context, request: StartOwnRunRequest) -> Empty:
    """Raises INVALID_ARGUMENT for wrong inputs or another's id, and ALREADY_EXISTS for a second start with the id."""
    requesters.startable(context, request.wf_spec_name)
    requesters.require_own_id(context, request.wf_spec_name, request.id)
    if context.has(wf_run_key(context.tenant, request.id)):
        raise already_exists(f"the run {request.id.id} has already been started, so nothing was changed")
    start = RunWfRequest(wf_spec_name=request.wf_spec_name, id=request.id.id, variables=request.inputs)
    _check_values(context, start)
    run_wf(context, start)
    run = wf_runs.require(context, request.id)
    run.wf_run.requester_credential = context.identity.credential
    run.save()
    return Empty()


@command("SendOwnRequest", SendOwnRequestRequest, PERMISSION, "wf_spec_name", version.REQUESTERS)
def send_own_request(context: Context, request: SendOwnRequestRequest) -> Empty:
    """Raises NOT_FOUND, PERMISSION_DENIED for a request that is not offered, and otherwise like PutRequest."""
    wf_run = requesters.require_own(context, request.id, request.wf_spec_name)
    if request.name not in requesters.offered(context.existing_plan(wf_run.wf_spec_id)):
        raise people.denied(f"this run offers its starter no request {request.name}. That needs `by_starter=True`")
    sent = PutRequestRequest(
        wf_run_id=wf_run.id,
        external_event_def_id=ExternalEventDefId(name=request.name),
        guid=f"{requesters.GUID_PREFIX}{context.now_ms:012x}-{context.new_id()}",
        content=request.content,
    )
    _check_values(context, sent)
    events.put_request(context, sent)
    return Empty()


@command("AnswerOwnForm", AnswerOwnFormRequest, PERMISSION, "wf_spec_name", version.REQUESTERS)
def answer_own_form(context: Context, request: AnswerOwnFormRequest) -> Empty:
    """Raises NOT_FOUND unless the form is assigned to the caller by name, and otherwise like CompleteUserTaskRun."""
    wf_run = requesters.require_own(context, requesters.root_of(request.id.wf_run_id), request.wf_spec_name)
    seen = find(context, request.id)
    form = None if seen is None else form_successors.latest(context, seen)
    if form is None or not requesters.is_own_form(context, wf_run, form):
        raise not_found(f"this run has no such form for {context.principal}. It may have passed to somebody else")
    if form.status in OPEN:
        drop_draft(form)  # A requester sees no draft, so none may fill the gaps of the answer.
    answer = CompleteUserTaskRunRequest(
        user_task_run_id=request.id,
        scheduled_time=request.scheduled_time,
        results=request.results,
        user_id=context.principal,
        check_constraints=True,
    )
    _check_values(context, answer)
    return user_tasks.complete_user_task_run(context, answer)


def _check_values(context: Context, request: Message) -> None:
    """These rules read the receiving run, so they apply only once that is known to be the caller's."""
    ownership.require_own_objects(context, request)
    final_values.require_trusted(context, request)
