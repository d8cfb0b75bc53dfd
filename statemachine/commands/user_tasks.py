"""Commands on a UserTaskRun: assign it, save progress, comment on it, complete it or cancel it.

Each raises PERMISSION_DENIED if the rules of `runs/people.py` or `runs/four_eyes.py` forbid it.
"""

from collections.abc import Mapping
from copy import deepcopy

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import UserTaskRunId
from konik.api.pb.security_pb2 import ACL_USER_TASK, ANSWER, REASSIGN, RUN, SUPERVISE, WRITE_METADATA
from konik.api.pb.user_task_pb2 import (
    ASSIGNED,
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
from konik.api.programs.steps.forms import REFUSED, check_guest, folded
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.queries import form_masks
from konik.statemachine.registry import Traits, command
from konik.statemachine.rejection import failed_precondition, invalid, not_found, wrong_fields
from konik.statemachine.runs import (
    built_answers,
    form_proposals,
    form_returns,
    form_secrets,
    form_successors,
    four_eyes,
    people,
    siblings,
    user_tasks,
    votes,
    wf_runs,
)
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.node_type import At, at_node
from konik.statemachine.runs.nodes.user_task import cancellation_name
from konik.statemachine.runs.user_tasks import OPEN, require, save
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.security.identity import group_name
from konik.statemachine.storage.tables import USER_TASK_DEFS, USER_TASK_RUNS, user_task_def_key
from konik.statemachine.values.errors import EvaluationError, InvalidValue
from konik.statemachine.values.ingest import ingest
from konik.statemachine.values.value import is_null, kind

_FOR_PEOPLE = Traits(alternatives=(ANSWER,))
_WITH_FORM = _FOR_PEOPLE._replace(answers_with=USER_TASK_RUNS)


@command(
    "AssignUserTaskRun",
    AssignUserTaskRunRequest,
    (ACL_USER_TASK, WRITE_METADATA),
    "user_task_run_id",
    traits=Traits(alternatives=(REASSIGN, RUN, ANSWER, SUPERVISE)),
)
def assign_user_task_run(context: Context, request: AssignUserTaskRunRequest) -> Empty:
    """Assigns the task to a user, a group or both, or to a guest. What the request omits is cleared.

    A caller without WRITE_METADATA or REASSIGN can only claim the task for itself, or release its own claim.
    With SUPERVISE, it can also release the task, or give it to somebody else within its group.

    Raises INVALID_ARGUMENT, NOT_FOUND, or FAILED_PRECONDITION if it has finished, or has a user and `override_claim` is
    not set.
    """
    user_id = request.user_id if request.HasField("user_id") else None
    user_group = request.user_group if request.HasField("user_group") else None
    if user_id is not None and not user_id.strip():
        raise invalid("UserId can't be empty")
    if user_group is not None and not user_group.strip():
        raise invalid("UserGroup can't be empty")
    has_guest = request.HasField("guest")
    if (user_id is None and user_group is None) != has_guest:
        raise invalid("a guest's form has no user or group" if has_guest else "Must specify userGroup or userId")
    task = _seat_to_assign(context, _current(context, request.user_task_run_id), request)
    if has_guest:
        _require_invitable(context, task, request.guest)
    elif not people.has(context, task, WRITE_METADATA):
        if user_id == context.principal and user_group is None:
            user_group = _group_of(task)  # A claim keeps the group.
        if not people.has(context, task, REASSIGN) and _is_passed_on(context, task, user_id, user_group):
            user_group = _group_of(task)
        elif not people.has(context, task, REASSIGN):
            _claim_or_release(context, task, user_id, user_group, request.reason)
            return Empty()
    if task.guest and not request.override_claim:
        raise failed_precondition("a guest has the form; set override_claim to take it away, which ends the link")
    if task.HasField("user_id") and not request.override_claim:
        raise failed_precondition("the task is assigned to a user already; set override_claim to take it away")
    if has_guest:
        task.guest = request.guest
        task.guest_upload_bytes = 0
        user_tasks.drop_draft(task, unless_by_guest=task.guest)
    for form in (task, *_seats_that_follow(context, task, user_id, user_group)):
        _assign(_thread_position(context, form), form, user_id, user_group, request.reason)
    return Empty()


def _require_invitable(context: Context, task: UserTaskRun, address: str) -> None:
    """A login could name a mailbox of its own, so `exclude` and `distinct` apply to the caller too."""
    if not (people.has(context, task, REASSIGN) or people.has(context, task, WRITE_METADATA)):
        raise people.denied("sending a form to a guest needs REASSIGN or WRITE_METADATA on ACL_USER_TASK")
    check_guest(address, invalid)
    if not (first := user_tasks.first_guest(task)):
        raise failed_precondition("the workflow has not opened this form with guest=. Assign it to a user or a group")
    if task.notes.startswith(REFUSED) and folded(address) != folded(first):
        raise failed_precondition(f"the form shows the refused answer of {first}, so no other guest can get it")
    _require_eligible(context, task, people.bound_names(context, address))


def _seat_to_assign(context: Context, task: UserTaskRun, request: AssignUserTaskRunRequest) -> UserTaskRun:
    """Only a request that overrides a claim means the very seat that it names. Raises FAILED_PRECONDITION."""
    if not version.WHOLE_VOTES.is_active(context.txn):
        return task
    if task.is_secret and not siblings.is_seat(task):
        raise failed_precondition(f"the form has the secret answer of {task.user_id}, so nobody else can get it")
    if not (request.override_claim and task.status == ASSIGNED):
        return votes.seat_for(context, task, request.user_id or context.principal)
    if siblings.is_seat(task) and request.user_id and not votes.is_seat_of(task, request.user_id):
        if next(votes.open_seats(context, task, request.user_id), None) is not None:
            raise failed_precondition(f"{request.user_id} already has a seat of this vote. Choose another person")
    return task


def _seats_that_follow(
    context: Context, task: UserTaskRun, user_id: str | None, user_group: str | None
) -> list[UserTaskRun]:
    """A vote passes to another group with all its free seats."""
    if not version.WHOLE_VOTES.is_active(context.txn):
        return []
    if not siblings.is_seat(task) or user_id is not None or user_group == task.user_group:
        return []
    return [seat for seat in siblings.of_users(context, task, [""]) if seat.id != task.id]


def _current(context: Context, id: UserTaskRunId) -> UserTaskRun:
    return form_successors.latest(context, require(context, id))


def _is_passed_on(context: Context, task: UserTaskRun, user_id: str | None, user_group: str | None) -> bool:
    """Whether the caller is a lead who gives the task to somebody else within its group."""
    is_own = folded(user_id or "") == folded(context.principal) or (
        user_id is None and people.is_caller(context, task.user_id)
    )
    return not is_own and (user_group is None or _is_group_of(task, user_group)) and people.is_lead(context, task)


def _claim_or_release(
    context: Context, task: UserTaskRun, user_id: str | None, user_group: str | None, reason: str
) -> None:
    """Changes only whether the caller is the task's user. A repetition does nothing."""
    if not (people.has(context, task, ANSWER) or people.has(context, task, RUN)):
        raise people.denied(f"{context.principal} can only pass a form of their groups to somebody else in its group")
    name = people.acting_name(context, task, context.principal)
    if user_id not in (None, name) or (user_group is not None and not _is_group_of(task, user_group)):
        raise people.denied(
            f"{name} can only claim this form, or release it to the group that it has. Any other assignment needs "
            "the permission REASSIGN or WRITE_METADATA on ACL_USER_TASK"
        )
    at = _thread_position(context, task)
    people.require_unclaimed(context, task)
    if task.user_id != (user_id or ""):
        _assign(at, task, user_id, _group_of(task), reason)


def _assign(at: At, task: UserTaskRun, user_id: str | None, user_group: str | None, reason: str) -> None:
    if user_id is not None:
        _require_eligible(at.run.context, task, [user_id])
    number = len(task.events)
    user_tasks.assign(at, task, user_id, user_group)
    _sign(at.run.context, task.events[number], reason)


def _add_event(context: Context, task: UserTaskRun) -> UserTaskEvent:
    event = user_tasks.add_event(context, task)
    _sign(context, event)
    return event


def _sign(context: Context, event: UserTaskEvent, reason: str = "") -> None:
    """Records the authenticated caller, which can differ from the name in the request."""
    if version.PEOPLE.is_active(context.txn):
        event.caller, event.reason = context.principal, reason
        event.is_guest = context.identity.is_guest


def _group_of(task: UserTaskRun) -> str | None:
    return task.user_group if task.HasField("user_group") else None


def _is_group_of(task: UserTaskRun, group: str) -> bool:
    return task.HasField("user_group") and group_name(group) == group_name(task.user_group)


def _require_eligible(context: Context, task: UserTaskRun, names: list[str]) -> None:
    """Raises PERMISSION_DENIED if `exclude` or `distinct` keeps one of the names from answering."""
    if refusal := four_eyes.of(context, task).refusal(names):
        raise people.denied(refusal)


def _thread_position(context: Context, task: UserTaskRun) -> At:
    """Returns the position of the thread that waits for the task. Raises FAILED_PRECONDITION if it has finished."""
    if task.status not in OPEN:
        raise failed_precondition("the UserTaskRun has ended already")
    at = at_node(context, task.node_run_id)
    if at is None:
        raise AssertionError(f"no thread waits for the open UserTaskRun {task.id.user_task_guid}")
    return at


@command(
    "CompleteUserTaskRun", CompleteUserTaskRunRequest, (ACL_USER_TASK, RUN), "user_task_run_id", traits=_FOR_PEOPLE
)
def complete_user_task_run(context: Context, request: CompleteUserTaskRunRequest) -> Empty:
    """Completes the task with its results. Does nothing if it has already finished.

    Raises NOT_FOUND, INVALID_ARGUMENT for invalid results, or FAILED_PRECONDITION if the UserTaskDef was deleted.
    For a person, or with `scheduled_time`, also FAILED_PRECONDITION if the task was cancelled, has lost a race, has
    another answer, or has a successor with another title or other notes.
    """
    task = require(context, request.user_task_run_id)
    latest = form_successors.latest(context, task)
    seat, user = _seat_and_name(context, latest, request.user_id)
    is_person = people.is_person(context, task)
    is_named = request.HasField("scheduled_time") and version.NAMED_FORMS.is_active(context.txn)
    if is_named and request.scheduled_time != task.scheduled_time:
        raise not_found("the form no longer exists: a later run has its run's id. List the open forms again")
    must_count, names = is_named or is_person, people.bound_names(context, user or task.guest)
    if must_count or siblings.is_seat(task):
        form_successors.require_same_wording(context, task, seat)
        task = seat
    if task.status in OPEN:
        if is_person:
            people.require_unclaimed(context, task)
        _require_eligible(context, task, names)
    elif not must_count:
        return Empty()
    form_masks.list_secrets(context, task)
    run = wf_runs.find(context, task.id.wf_run_id)
    omitted = form_proposals.for_omitted(None if run is None else run.plan, task, request.results)
    if omitted or form_secrets.masks_among(task, request.results):
        whole = form_secrets.restored(task, request.results) | omitted
        request = deepcopy(request)
        for field, value in whole.items():
            request.results[field].CopyFrom(value)
    # A validator could turn the asterisks into something that passes for a value.
    if task.status in OPEN and (wrong := form_secrets.unrecognised_rows(task, request.results)):
        raise wrong_fields(f"the answer does not fit the form {task.user_task_def_id.name}", wrong)
    building = None if run is None else built_answers.building_for(run, task)
    if run is not None and building is not None:
        request = built_answers.with_built_results(run, task, building, request)
    if run is not None and task.status in OPEN and version.CHECKED_ANSWERS.is_active(context.txn):
        is_strict = is_person or request.check_constraints or run.plan.is_strict_in(context.txn)
        if wrong := engine_of(run.plan).check_answer(run, task, request.results, is_strict=is_strict):
            raise wrong_fields(f"the answer does not fit the form {task.user_task_def_id.name}", wrong)
    _check(context, task, request, takes_null=run is not None and run.plan.semantics.keeps_null)
    if building is not None:
        building.finish()
    if task.status not in OPEN:
        _require_repetition(context, task, user, request)
        return Empty()
    if must_count and run is not None and version.LATE_ANSWERS.is_active(context.txn):
        if engine_of(run.plan).is_beaten(run, task.node_run_id.thread_run_number):
            raise failed_precondition(
                f"another branch of first() has finished before the form {task.user_task_def_id.name}, "
                "so this answer has no effect"
            )
    if user and user != task.user_id:
        user_tasks.set_assignee(context, task, user, _group_of(task))
        _sign(context, task.events[-1])
    for field, value in _ingest_results(context, request.results).items():
        task.results[field].CopyFrom(value)
    task.status = DONE
    if run is not None and version.RANKED_FORMS.is_active(context.txn):
        task.wf_spec_name = run.wf_run.wf_spec_id.name
        task.parent_wf_spec_names.extend(_awaiting_workflows(run))
    _add_event(context, task).completed.SetInParent()
    if siblings.is_seat(task) and version.WHOLE_VOTES.is_active(context.txn):
        task.vote_comments.extend(votes.comments(context, task))
    four_eyes.record(context, task, names)
    save(context, task)
    form_returns.on_answered(context, task, names)
    wf_runs.wake_thread(context, task.node_run_id)
    return Empty()


def _awaiting_workflows(run: Run) -> list[str]:
    """Returns the names of the other workflows of which the run is a part."""
    if not version.CHILD_ANSWERS.is_active(run.context.txn):
        return []
    names = set[str]()
    parent = wf_runs.awaiting_parent(run)
    while parent is not None:
        names.add(parent.wf_run.wf_spec_id.name)
        parent = wf_runs.awaiting_parent(parent)
    return sorted(names - {run.wf_run.wf_spec_id.name})


def _seat_and_name(context: Context, task: UserTaskRun, given: str) -> tuple[UserTaskRun, str]:
    """Returns the form that a save or an answer changes, and the name under which the caller acts on it."""
    if not version.WHOLE_VOTES.is_active(context.txn):
        return _legacy_seat_and_name(context, task, given)
    seat = votes.seat_for(context, task, people.voter(context, task, given))
    user = people.acting_name(context, seat, given)
    if siblings.is_seat(seat) and seat.status in OPEN:
        votes.keep_only_values_of(seat, user)
    return seat, user


def _require_repetition(context: Context, task: UserTaskRun, user: str, request: CompleteUserTaskRunRequest) -> None:
    """Raises FAILED_PRECONDITION unless the request would have left the finished task as it is."""
    form = f"the form {task.user_task_def_id.name}"
    if task.status != DONE:
        raise failed_precondition(f"{form} was cancelled or has timed out, so this answer has no effect")
    if siblings.is_taken(task, user) and version.WHOLE_VOTES.is_active(context.txn):
        raise failed_precondition("the vote has ended, or has no free seat, so this answer has no effect")
    results = form_proposals.saved(task) | _ingest_results(context, request.results)
    # Accepting a repetition would confirm a guess of a secret answer.
    is_equal = results == dict(task.results) and not form_secrets.is_foreign_ballot(context, task)
    if (user and not people.is_same(context, user, task.user_id)) or not is_equal:
        raise failed_precondition(
            f"{task.user_id or 'a user'} has already answered {form}, so this answer has no effect"
        )


def _check(context: Context, task: UserTaskRun, request: CompleteUserTaskRunRequest, *, takes_null: bool) -> None:
    id = task.user_task_def_id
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
    given = {*request.results, *(task.results if takes_null and version.SAVED_FIELDS.is_active(context.txn) else ())}
    missing = [field.name for field in form.fields if field.required and field.name not in given]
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
    if task.status == DONE and siblings.is_seat(task) and version.WHOLE_VOTES.is_active(context.txn):
        task = next(votes.open_seats(context, task), task)
    if task.status not in OPEN:
        return Empty()
    try:
        cancellation_name(_thread_position(context, task))
    except EvaluationError as error:
        raise invalid(f"the name of the exception cannot be evaluated: {error}") from error
    user_tasks.cancel(context, task)
    _sign(context, task.events[-1], request.reason)
    wf_runs.wake_thread(context, task.node_run_id)
    return Empty()


@command(
    "SaveUserTaskRunProgress",
    SaveUserTaskRunProgressRequest,
    (ACL_USER_TASK, RUN),
    "user_task_run_id",
    traits=_WITH_FORM,
)
def save_user_task_run_progress(context: Context, request: SaveUserTaskRunProgressRequest) -> UserTaskRun:
    """Replaces the task's saved results, without changing its assignee.

    Raises NOT_FOUND, or FAILED_PRECONDITION if it has finished, or another user has it and the policy forbids that.
    """
    task, user = _seat_and_name(context, _current(context, request.user_task_run_id), request.user_id)
    if task.status in OPEN and people.is_person(context, task):
        people.require_unclaimed(context, task)
    cautious = request.policy == SaveUserTaskRunProgressRequest.FAIL_IF_CLAIMED_BY_OTHER
    cautious |= siblings.is_seat(task) and version.WHOLE_VOTES.is_active(context.txn)
    if cautious and task.HasField("user_id") and not _is_claimant(context, task, user):
        raise failed_precondition("the task is assigned to another user")
    if task.status not in OPEN:
        raise failed_precondition("the UserTaskRun has ended already")
    # A saved result can become part of the answer.
    _require_eligible(context, task, people.bound_names(context, user or task.guest))
    if siblings.is_seat(task) and not task.HasField("user_id"):  # A colleague must not get the draft of a vote.
        _assign(_thread_position(context, task), task, user, _group_of(task), "")
    form_masks.list_secrets(context, task)
    results = _ingest_results(context, deepcopy(form_secrets.restored(task, request.results)))
    if wrong := form_secrets.unrecognised_rows(task, results):  # The draft would replace their masked values.
        raise wrong_fields(f"the draft does not fit the form {task.user_task_def_id.name}", wrong)
    _drop_drafts(context, task, results)
    task.results.clear()
    saved = _add_event(context, task).saved
    saved.user_id = user
    saved.guest = task.guest
    for field, value in results.items():
        task.results[field].CopyFrom(value)
        saved.results[field].CopyFrom(value)
    return _save_with_reserve(context, task)


def _drop_drafts(context: Context, task: UserTaskRun, results: Mapping[str, VariableValue]) -> None:
    """Empties the earlier saves. Their events stay, because they record who has worked on the form.

    A secret that is still in `results` stays in the first save that has it, which tells who may read it.
    """
    if not version.LATEST_DRAFTS.is_active(context.txn):
        return
    if not wf_runs.require(context, task.id.wf_run_id).plan.semantics.replaces_drafts:
        return
    secrets = {name: results[name] for name in task.secret_fields if name in results}
    for draft in (event.saved.results for event in task.events if event.HasField("saved")):
        for name in list(draft):
            if secrets.get(name) == draft[name]:
                del secrets[name]
            else:
                del draft[name]


def _is_claimant(context: Context, task: UserTaskRun, user: str) -> bool:
    """As on LittleHorse, the name that a backend gives for the form of a builder workflow must match exactly."""
    if task.user_id == user or (user == context.principal and people.is_caller(context, task.user_id)):
        return True
    if not people.is_same(context, user, task.user_id):
        return False
    return wf_runs.require(context, task.id.wf_run_id).plan.semantics.has_codec


def _save_with_reserve(context: Context, task: UserTaskRun) -> UserTaskRun:
    """Saves the task, if that leaves enough space to record its end later."""
    form_masks.list_secrets(context, task)
    context.require_capacity(USER_TASK_RUNS, task.ByteSize() + limits.RESERVE_BYTES)
    save(context, task)
    shown = deepcopy(task) if task.secret_fields or task.is_secret else task
    form_secrets.hide(context, shown)
    return shown


@command(
    "PutUserTaskRunComment", PutUserTaskRunCommentRequest, (ACL_USER_TASK, RUN), "user_task_run_id", traits=_WITH_FORM
)
def put_user_task_run_comment(context: Context, request: PutUserTaskRunCommentRequest) -> UserTaskRun:
    """Adds a comment. Raises INVALID_ARGUMENT or NOT_FOUND."""
    user = _author(context, request.user_task_run_id, request.user_id)
    _check_comment(user, request.comment)
    task = user_tasks.shared_form(context, _current(context, request.user_task_run_id))
    id = 1 + sum(event.HasField("comment_added") for event in task.events)
    written = _add_event(context, task).comment_added
    written.user_comment_id, written.user_id, written.comment = id, user, request.comment
    return _save_comments(context, task)


@command(
    "EditUserTaskRunComment",
    EditUserTaskRunCommentRequest,
    (ACL_USER_TASK, RUN),
    "user_task_run_id",
    traits=_WITH_FORM,
)
def edit_user_task_run_comment(context: Context, request: EditUserTaskRunCommentRequest) -> UserTaskRun:
    """Edits a comment. The old text stays in the events. Raises INVALID_ARGUMENT, NOT_FOUND or FAILED_PRECONDITION."""
    _require_id(request.user_comment_id)
    user = _author(context, request.user_task_run_id, request.user_id)
    _check_comment(user, request.comment)
    task, id = _with_comment(context, request.user_task_run_id, request.user_comment_id)
    edited = _add_event(context, task).comment_edited
    edited.user_comment_id = id
    edited.user_id = user
    edited.comment = request.comment
    return _save_comments(context, task)


@command(
    "DeleteUserTaskRunComment",
    DeleteUserTaskRunCommentRequest,
    (ACL_USER_TASK, RUN),
    "user_task_run_id",
    traits=_WITH_FORM,
)
def delete_user_task_run_comment(context: Context, request: DeleteUserTaskRunCommentRequest) -> UserTaskRun:
    """Deletes a comment. Its text stays in the events. Raises NOT_FOUND or FAILED_PRECONDITION."""
    _require_id(request.user_comment_id)
    user = _author(context, request.user_task_run_id, request.user_id)
    if not user.strip():
        raise failed_precondition("user_id is missing")
    task, id = _with_comment(context, request.user_task_run_id, request.user_comment_id)
    deleted = _add_event(context, task).comment_deleted
    deleted.user_comment_id = id
    deleted.user_id = user
    return _save_comments(context, task)


def _save_comments(context: Context, task: UserTaskRun) -> UserTaskRun:
    """The seat that stores a vote's comments can be a colleague's, so the result has none of its values."""
    shown = _save_with_reserve(context, task)
    if siblings.is_seat(task) and version.WHOLE_VOTES.is_active(context.txn):
        return votes.seen_by(context, shown, context.principal)
    return shown


def _author(context: Context, id: UserTaskRunId, given: str) -> str:
    """Returns the name for a comment. As on LittleHorse, a backend's request is checked before its task is loaded."""
    if not version.PEOPLE.is_active(context.txn):
        return given
    is_backend = context.allows((ACL_USER_TASK, RUN), "")
    if is_backend:
        return given
    task = _current(context, id)
    if siblings.is_seat(task) and version.WHOLE_VOTES.is_active(context.txn):
        task = votes.shown_seat(context, task, context.principal)
    return people.acting_name(context, task, given)


def _require_id(comment_id: int) -> None:
    if comment_id == 0:
        raise failed_precondition("user_comment_id is missing")


def _check_comment(user_id: str, comment: str) -> None:
    if not user_id.strip():
        raise invalid("user_id is missing")
    if not comment.strip():
        raise invalid("the comment is empty")


def _with_comment(context: Context, id: UserTaskRunId, comment_id: int) -> tuple[UserTaskRun, int]:
    """Returns the form that has the comment, and its id there. Raises NOT_FOUND, or FAILED_PRECONDITION if deleted."""
    task = _current(context, id)
    own_id = comment_id
    if version.WHOLE_VOTES.is_active(context.txn):
        task, own_id = votes.holder_of(context, task, comment_id)
    history = [event for event in task.events if _is_about(event, own_id)]
    if not history:
        raise not_found(f"Couldn't find comment {comment_id}")
    if history[-1].HasField("comment_deleted"):
        raise failed_precondition(f"comment {comment_id} was deleted")
    if (author := history[0].comment_added.user_id) != context.principal and people.is_person(context, task):
        raise people.denied(f"comment {comment_id} is by {author}, and only its author can change it")
    return task, own_id


def _is_about(event: UserTaskEvent, comment_id: int) -> bool:
    kind = event.WhichOneof("event") or ""
    return kind.startswith("comment") and getattr(event, kind).user_comment_id == comment_id


# Legacy: the behaviour and the data of earlier versions.


def _legacy_seat_and_name(context: Context, task: UserTaskRun, given: str) -> tuple[UserTaskRun, str]:
    user = people.acting_name(context, task, given)
    return (siblings.is_taken(task, user) and siblings.seat_of(context, task, user)) or task, user
