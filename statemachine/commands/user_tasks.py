"""Commands on a UserTaskRun: assign it, save progress, comment on it, complete it or cancel it."""

from collections.abc import Mapping

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import UserTaskDefId, UserTaskRunId
from konik.api.pb.security_pb2 import ACL_USER_TASK, RUN, WRITE_METADATA
from konik.api.pb.user_task_pb2 import (
    DONE,
    AssignUserTaskRunRequest,
    CancelUserTaskRunRequest,
    CompleteUserTaskRunRequest,
    DeleteUserTaskRunCommentRequest,
    EditUserTaskRunCommentRequest,
    PutUserTaskRunCommentRequest,
    SaveUserTaskRunProgressRequest,
    UserTaskEvent,
    UserTaskRun,
)
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.registry import command
from konik.statemachine.rejection import failed_precondition, invalid, not_found
from konik.statemachine.runs import user_tasks, wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.node_type import At, at_node
from konik.statemachine.runs.nodes.user_task import cancellation_name
from konik.statemachine.runs.user_tasks import OPEN, require, save
from konik.statemachine.storage.tables import USER_TASK_DEFS, USER_TASK_RUNS, user_task_def_key
from konik.statemachine.values.errors import EvaluationError, InvalidValue
from konik.statemachine.values.ingest import ingest
from konik.statemachine.values.value import is_null, kind


@command("AssignUserTaskRun", AssignUserTaskRunRequest, (ACL_USER_TASK, WRITE_METADATA), "user_task_run_id")
def assign_user_task_run(context: Context, request: AssignUserTaskRunRequest) -> Empty:
    """Assigns the task to a user, a group or both. The one that the request omits is cleared.

    Raises INVALID_ARGUMENT, NOT_FOUND, or FAILED_PRECONDITION if it has finished, or has a user and `override_claim` is
    not set.
    """
    user_id = request.user_id if request.HasField("user_id") else None
    user_group = request.user_group if request.HasField("user_group") else None
    if user_id is not None and not user_id.strip():
        raise invalid("UserId can't be empty")
    if user_group is not None and not user_group.strip():
        raise invalid("UserGroup can't be empty")
    if user_id is None and user_group is None:
        raise invalid("Must specify userGroup or userId")
    task = require(context, request.user_task_run_id)
    if task.HasField("user_id") and not request.override_claim:
        raise failed_precondition("the task is assigned to a user already; set override_claim to take it away")
    user_tasks.assign(_thread_position(context, task), task, user_id, user_group)
    return Empty()


def _thread_position(context: Context, task: UserTaskRun) -> At:
    """Returns the position of the thread that waits for the task. Raises FAILED_PRECONDITION if it has finished."""
    if task.status not in OPEN:
        raise failed_precondition("the UserTaskRun has ended already")
    at = at_node(context, task.node_run_id)
    if at is None:
        raise AssertionError(f"no thread waits for the open UserTaskRun {task.id.user_task_guid}")
    return at


@command("CompleteUserTaskRun", CompleteUserTaskRunRequest, (ACL_USER_TASK, RUN), "user_task_run_id")
def complete_user_task_run(context: Context, request: CompleteUserTaskRunRequest) -> Empty:
    """Completes the task with its results. Does nothing if it has already finished.

    Raises NOT_FOUND, INVALID_ARGUMENT for invalid results, or FAILED_PRECONDITION if the UserTaskDef was deleted.
    With `scheduled_time`, also FAILED_PRECONDITION if the task was cancelled, has lost a race or has another answer.
    """
    task = require(context, request.user_task_run_id)
    is_named = request.HasField("scheduled_time") and version.NAMED_FORMS.is_active(context.txn)
    if is_named and request.scheduled_time != task.scheduled_time:
        raise not_found("the form no longer exists: a later run has its run's id. List the open forms again")
    if task.status not in OPEN and not is_named:
        return Empty()
    run = wf_runs.find(context, task.id.wf_run_id)
    _check(context, task.user_task_def_id, request, takes_null=run is not None and run.plan.semantics.keeps_null)
    if task.status not in OPEN:
        _require_repetition(context, task, request)
        return Empty()
    if is_named and run is not None and version.LATE_ANSWERS.is_active(context.txn):
        if engine_of(run.plan).is_beaten(run, task.node_run_id.thread_run_number):
            raise failed_precondition(
                f"another branch of first() has finished before the form {task.user_task_def_id.name}, "
                "so this answer has no effect"
            )
    if request.user_id and request.user_id != task.user_id:
        user_tasks.set_assignee(
            context, task, request.user_id, task.user_group if task.HasField("user_group") else None
        )
    for field, value in _ingest_results(context, request.results).items():
        task.results[field].CopyFrom(value)
    task.status = DONE
    user_tasks.add_event(context, task).completed.SetInParent()
    save(context, task)
    wf_runs.wake_thread(context, task.node_run_id)
    return Empty()


def _require_repetition(context: Context, task: UserTaskRun, request: CompleteUserTaskRunRequest) -> None:
    """Raises FAILED_PRECONDITION unless the request would have left the finished task as it is."""
    form = f"the form {task.user_task_def_id.name}"
    if task.status != DONE:
        raise failed_precondition(f"{form} was cancelled or has timed out, so this answer has no effect")
    saved = next((dict(each.saved.results) for each in reversed(task.events) if each.HasField("saved")), {})
    results = saved | _ingest_results(context, request.results)
    if request.user_id not in ("", task.user_id) or results != dict(task.results):
        raise failed_precondition(
            f"{task.user_id or 'a user'} has already answered {form}, so this answer has no effect"
        )


def _check(context: Context, id: UserTaskDefId, request: CompleteUserTaskRunRequest, *, takes_null: bool) -> None:
    form = context.load(USER_TASK_DEFS, user_task_def_key(context.tenant, id))
    if form is None:
        raise failed_precondition(f"UserTaskDef {id.name} version {id.version} was deleted: nobody can fill it in")
    fields = {field.name: field for field in form.fields}
    for name in sorted(request.results):
        of = kind(request.results[name])
        # In a Python workflow, None is a valid answer for a field of any type.
        if takes_null and name in fields and is_null(request.results[name]):
            continue
        if name not in fields or of is None or of != fields[name].type:
            raise invalid(f"Field [name = {name}] is not defined in UserTask schema or has different type")
    missing = [field.name for field in form.fields if field.required and field.name not in request.results]
    if missing:
        raise invalid(f"[{','.join(missing)}] are mandatory fields")


def _ingest_results(context: Context, results: Mapping[str, VariableValue]) -> dict[str, VariableValue]:
    """Returns the results in their stored form. Raises INVALID_ARGUMENT for a malformed value."""
    try:
        return {name: ingest(results[name], None, f"field {name}", context) for name in sorted(results)}
    except InvalidValue as error:
        raise invalid(str(error)) from error


@command("CancelUserTaskRun", CancelUserTaskRunRequest, (ACL_USER_TASK, RUN), "user_task_run_id")
def cancel_user_task_run(context: Context, request: CancelUserTaskRunRequest) -> Empty:
    """Cancels the task, which fails its graph node. Does nothing if it has already finished. Raises NOT_FOUND."""
    task = require(context, request.user_task_run_id)
    if task.status not in OPEN:
        return Empty()
    try:
        cancellation_name(_thread_position(context, task))
    except EvaluationError as error:
        raise invalid(f"the name of the exception cannot be evaluated: {error}") from error
    user_tasks.cancel(context, task)
    wf_runs.wake_thread(context, task.node_run_id)
    return Empty()


@command("SaveUserTaskRunProgress", SaveUserTaskRunProgressRequest, (ACL_USER_TASK, RUN), "user_task_run_id")
def save_user_task_run_progress(context: Context, request: SaveUserTaskRunProgressRequest) -> UserTaskRun:
    """Replaces the task's saved results, without changing its assignee.

    Raises NOT_FOUND, or FAILED_PRECONDITION if it has finished, or another user has it and the policy forbids that.
    """
    task = require(context, request.user_task_run_id)
    cautious = request.policy == SaveUserTaskRunProgressRequest.FAIL_IF_CLAIMED_BY_OTHER
    if cautious and task.HasField("user_id") and task.user_id != request.user_id:
        raise failed_precondition("the task is assigned to another user")
    if task.status not in OPEN:
        raise failed_precondition("the UserTaskRun has ended already")
    task.results.clear()
    saved = user_tasks.add_event(context, task).saved
    saved.user_id = request.user_id
    for field, value in _ingest_results(context, request.results).items():
        task.results[field].CopyFrom(value)
        saved.results[field].CopyFrom(value)
    return _save_with_reserve(context, task)


def _save_with_reserve(context: Context, task: UserTaskRun) -> UserTaskRun:
    """Saves the task, if that leaves enough space to record its end later."""
    context.require_capacity(USER_TASK_RUNS, task.ByteSize() + limits.RESERVE_BYTES)
    save(context, task)
    return task


@command("PutUserTaskRunComment", PutUserTaskRunCommentRequest, (ACL_USER_TASK, RUN), "user_task_run_id")
def put_user_task_run_comment(context: Context, request: PutUserTaskRunCommentRequest) -> UserTaskRun:
    """Adds a comment. Raises INVALID_ARGUMENT or NOT_FOUND."""
    _check_comment(request.user_id, request.comment)
    task = require(context, request.user_task_run_id)
    id = 1 + sum(event.HasField("comment_added") for event in task.events)
    written = user_tasks.add_event(context, task).comment_added
    written.user_comment_id, written.user_id, written.comment = id, request.user_id, request.comment
    return _save_with_reserve(context, task)


@command("EditUserTaskRunComment", EditUserTaskRunCommentRequest, (ACL_USER_TASK, RUN), "user_task_run_id")
def edit_user_task_run_comment(context: Context, request: EditUserTaskRunCommentRequest) -> UserTaskRun:
    """Edits a comment. The old text stays in the events. Raises INVALID_ARGUMENT, NOT_FOUND or FAILED_PRECONDITION."""
    _require_id(request.user_comment_id)
    _check_comment(request.user_id, request.comment)
    task = _with_comment(context, request.user_task_run_id, request.user_comment_id)
    edited = user_tasks.add_event(context, task).comment_edited
    edited.user_comment_id, edited.user_id = request.user_comment_id, request.user_id
    edited.comment = request.comment
    return _save_with_reserve(context, task)


@command("DeleteUserTaskRunComment", DeleteUserTaskRunCommentRequest, (ACL_USER_TASK, RUN), "user_task_run_id")
def delete_user_task_run_comment(context: Context, request: DeleteUserTaskRunCommentRequest) -> UserTaskRun:
    """Deletes a comment. Its text stays in the events. Raises NOT_FOUND or FAILED_PRECONDITION."""
    _require_id(request.user_comment_id)
    if not request.user_id.strip():
        raise failed_precondition("user_id is missing")
    task = _with_comment(context, request.user_task_run_id, request.user_comment_id)
    deleted = user_tasks.add_event(context, task).comment_deleted
    deleted.user_comment_id, deleted.user_id = request.user_comment_id, request.user_id
    return _save_with_reserve(context, task)


def _require_id(comment_id: int) -> None:
    if comment_id == 0:
        raise failed_precondition("user_comment_id is missing")


def _check_comment(user_id: str, comment: str) -> None:
    if not user_id.strip():
        raise invalid("user_id is missing")
    if not comment.strip():
        raise invalid("the comment is empty")


def _with_comment(context: Context, id: UserTaskRunId, comment_id: int) -> UserTaskRun:
    """Loads the task and checks that it has the comment. Raises NOT_FOUND, or FAILED_PRECONDITION if deleted."""
    task = require(context, id)
    history = [event for event in task.events if _is_about(event, comment_id)]
    if not history:
        raise not_found(f"Couldn't find comment {comment_id}")
    if history[-1].HasField("comment_deleted"):
        raise failed_precondition(f"comment {comment_id} was deleted")
    return task


def _is_about(event: UserTaskEvent, comment_id: int) -> bool:
    kind = event.WhichOneof("event") or ""
    return kind.startswith("comment") and getattr(event, kind).user_comment_id == comment_id
