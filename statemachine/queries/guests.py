"""What a guest reads."""

from konik.api.pb.forms_pb2 import Form, GuestForm, GuestRequest
from konik.api.pb.user_task_pb2 import DONE, UserTaskRun
from konik.statemachine.context import Reader
from konik.statemachine.queries import form_masks
from konik.statemachine.queries.shared import validations
from konik.statemachine.registry import query
from konik.statemachine.runs import guests


@query("GetGuestForm", GuestRequest, None, guests.SUBJECT, traits=guests.TRAITS)
def get_guest_form(reader: Reader, request: GuestRequest) -> GuestForm:
    """Raises FAILED_PRECONDITION."""
    task = guests.form_of(reader, request.grant)
    if task.status == DONE:
        return GuestForm(status=_verdict(reader, task))
    form = form_masks.for_outsider(reader, task, "results")
    return GuestForm(form=form, upload_bytes_left=guests.upload_bytes_left(task))


def _verdict(reader: Reader, task: UserTaskRun) -> GuestForm.Status:
    form = Form(user_task_run=task)
    validations.add_verdict(reader, form)
    if form.HasField("asked_again"):
        return GuestForm.ASKED_AGAIN
    return GuestForm.VALIDATING if form.is_being_validated else GuestForm.ANSWERED
