"""The functions that tell who has started the run, who has answered a form, and who has validated a value."""

from datetime import UTC
from itertools import takewhile

from konik.api.programs.notes import VALIDATED
from konik.statemachine import version
from konik.statemachine.programs.errors import Error, type_error, value_error
from konik.statemachine.programs.library.tables import function
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations import exception_attributes
from konik.statemachine.programs.operations.text import charged
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.values.kinds import Tuple
from konik.statemachine.values.value import is_null


@function("konik.started_by", since=version.FORM_OPTIONS)
def _started_by(runtime: Runtime, /) -> str:
    return charged(runtime, runtime.host.started_by())


@function("konik.is_validated", since=version.VALIDATION_STEPS)
def _is_validated(runtime: Runtime, name: str | None, /) -> bool:
    """Returns whether an input, or else the output of the last step, needs no worker to apply the rules of its type."""
    runtime.spend(100)
    value = runtime.host.output(0) if name is None else runtime.host.variable(0, name)
    if value is None or is_null(value) or value.claim == VALIDATED:
        return True
    return name is not None and runtime.host.is_default(name, value)


@function("konik.answered", since=version.FORM_OPTIONS)
def _answered(runtime: Runtime, /) -> Tuple:
    """Returns the user, the caller and the time. Like a step's output, they exist only directly after the form."""
    if (form := runtime.host.form()) is not None:
        runtime.spend(100 + form.ByteSize() // 16)
        for event in form.events:
            if event.HasField("completed"):
                return Tuple(runtime, [form.user_id or form.guest, event.caller, event.time.ToDatetime(UTC)])
    raise value_error("the last step is no form that has been answered")


@function("konik.is_guest_answer", since=version.GUESTS)
def _is_guest_answer(runtime: Runtime, /) -> bool:
    """Returns whether a guest has answered the last step's form."""
    form = runtime.host.form()
    runtime.spend(100 + (0 if form is None else form.ByteSize() // 16))
    return form is not None and bool(form.guest)


@function("konik.comments", since=version.FORM_COMMENTS)
def _comments(runtime: Runtime, /) -> Tuple:
    """Returns the user, the text and the time of each comment, as the form had them when it was answered."""
    form, found = runtime.host.form(), dict[int, Tuple]()
    runtime.spend(100 + (0 if form is None else form.ByteSize() // 16))
    events = () if form is None else form.vote_comments or form.events
    for event in takewhile(lambda event: not event.HasField("completed"), events):
        if event.HasField("comment_deleted"):
            found.pop(event.comment_deleted.user_comment_id, None)
        elif event.WhichOneof("event") in ("comment_added", "comment_edited"):
            written = event.comment_added if event.HasField("comment_added") else event.comment_edited
            parts = [written.user_id, charged(runtime, written.comment), event.time.ToDatetime(UTC)]
            found[written.user_comment_id] = Tuple(runtime, parts)
    return Tuple(runtime, list(found.values()))


@function("konik.keep_answers", since=version.PARTIAL_VOTES)
def _keep_answers(runtime: Runtime, error: Value, answers: Value, /) -> None:
    """Sets `error.answers`. The exception stays the engine's, so a run that does not catch it fails as before."""
    if type(error) is not Error:
        raise type_error("only an exception can carry the answers of a vote")
    runtime.spend(20)
    exception_attributes.put(runtime, error, "answers", answers)
