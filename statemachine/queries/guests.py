"""What a guest reads."""

from konik.api.pb.forms_pb2 import Form, GuestForm, GuestRequest
from konik.api.pb.user_task_pb2 import DONE, UserTaskRun
from konik.statemachine.context import Reader
from konik.statemachine.queries import form_masks, schemas
from konik.statemachine.queries.shared import validations
from konik.statemachine.registry import query
from konik.statemachine.runs import form_secrets, guests
from konik.statemachine.storage.tables import USER_TASK_DEFS, user_task_def_key


@query("GetGuestForm", GuestRequest, None, guests.SUBJECT, traits=guests.TRAITS)
def get_guest_form(reader: Reader, request: GuestRequest) -> GuestForm:
    """Copies the fields that a guest may read, so that a later field is hidden. Raises FAILED_PRECONDITION."""
    task = guests.form_of(reader, request.grant)
    if task.status == DONE:
        return GuestForm(status=_verdict(reader, task))
    form_masks.list_secrets(reader, task)
    form_secrets.hide(reader, task)
    visible = UserTaskRun(
        title=task.title,
        notes=task.notes,
        shown=task.shown if task.HasField("shown") else None,
        initial=task.initial,
        results=task.results,
        secret_fields=task.secret_fields,
    )
    definition = reader.definition(USER_TASK_DEFS, user_task_def_key(reader.tenant, task.user_task_def_id))
    form = Form(user_task_run=visible, fields=definition.fields if definition else ())
    form.schema, form.shown_schema = schemas.of_form(reader, task, definition)
    return GuestForm(form=form, upload_bytes_left=guests.upload_bytes_left(task))


def _verdict(reader: Reader, task: UserTaskRun) -> GuestForm.Status:
    form = Form(user_task_run=task)
    validations.add_verdict(reader, form)
    if form.HasField("asked_again"):
        return GuestForm.ASKED_AGAIN
    return GuestForm.VALIDATING if form.is_being_validated else GuestForm.ANSWERED
