"""A guest's commands. Each checks the grant, and raises FAILED_PRECONDITION if it has expired or its form is closed."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.forms_pb2 import GuestRequest
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest, SaveUserTaskRunProgressRequest, UserTaskRun
from konik.statemachine import version
from konik.statemachine.commands.user_tasks import complete_user_task_run, save_user_task_run_progress
from konik.statemachine.context import Context
from konik.statemachine.registry import command
from konik.statemachine.runs import guests, user_tasks


@command("SaveGuestForm", GuestRequest, None, guests.SUBJECT, version.GUESTS, guests.TRAITS)
def save_guest_form(context: Context, request: GuestRequest) -> Empty:
    """The page saves while the guest types, so consecutive saves leave one event."""
    form = _open_form(context, request)
    if form.events[-1].is_guest:
        del form.events[-1]
    draft = SaveUserTaskRunProgressRequest(user_task_run_id=form.id, results=request.results)
    save_user_task_run_progress(context, draft)
    return Empty()


@command("AnswerGuestForm", GuestRequest, None, guests.SUBJECT, version.GUESTS, guests.TRAITS)
def answer_guest_form(context: Context, request: GuestRequest) -> Empty:
    """Checks the answer like a person's. Raises INVALID_ARGUMENT with the wrong fields."""
    form = guests.form_of(context, request.grant)
    answer = CompleteUserTaskRunRequest(user_task_run_id=form.id, results=request.results)
    return complete_user_task_run(context, answer)


@command("ChargeGuestUpload", GuestRequest, None, guests.SUBJECT, version.GUESTS, guests.TRAITS)
def charge_guest_upload(context: Context, request: GuestRequest) -> Empty:
    """Raises RESOURCE_EXHAUSTED beyond the form's limit."""
    form = _open_form(context, request)
    form.guest_upload_bytes += guests.upload_charge(request.upload_bytes, guests.upload_bytes_left(form))
    user_tasks.save(context, form)
    return Empty()


def _open_form(context: Context, request: GuestRequest) -> UserTaskRun:
    form = guests.form_of(context, request.grant)
    if form.status not in user_tasks.OPEN:
        raise guests.closed()
    return form
