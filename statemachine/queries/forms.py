"""The queries of an inbox: its lists of forms, the most urgent first, and one form with all that describes it."""

import json
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import groupby, islice
from operator import itemgetter
from typing import Final, NamedTuple

from konik.api.pb.forms_pb2 import Form, FormList, GetFormRequest, ListFormsRequest
from konik.api.pb.ids_pb2 import UserTaskRunId
from konik.api.pb.schemas_pb2 import ConvertAnswerRequest
from konik.api.pb.security_pb2 import ACL_USER_TASK, ANSWER, READ, SUPERVISE
from konik.api.pb.user_task_pb2 import ASSIGNED, DONE, UNASSIGNED, UserTaskRun, UserTaskRunStatus
from konik.api.programs.steps.forms import folded
from konik.statemachine import limits, version
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.indexing.index_keys import bounded_text
from konik.statemachine.queries import schemas, vote_views
from konik.statemachine.queries.calls import union
from konik.statemachine.queries.form_masks import FormMasks
from konik.statemachine.queries.plain_json.outgoing import plain
from konik.statemachine.queries.plain_json.places import Place
from konik.statemachine.queries.shared import skip_scans, typed_text, validations
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.notifications import failed_notifications
from konik.statemachine.queries.shared.pagination import Pair, Scan, between, fill
from konik.statemachine.registry import Traits, query
from konik.statemachine.rejection import invalid, not_found
from konik.statemachine.runs import form_secrets, form_successors, four_eyes, people, siblings, votes
from konik.statemachine.security.identity import GROUP_PREFIX, group_name
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import USER_TASK_RUNS, user_task_run_key
from konik.statemachine.values import work
from konik.statemachine.version import index_backfill

_READ: Final = (ACL_USER_TASK, READ)
_ANSWER: Final = (ACL_USER_TASK, ANSWER)
_OPEN: Final = (UNASSIGNED, ASSIGNED)
_ANY_CASE_KEY: Final = version.KEY + b" any case"


class _Selection(NamedTuple):
    """The criteria of one range of the index. None matches any value."""

    status: UserTaskRunStatus
    name: str | None = None
    user: str | None = None
    group: str | None = None


@query("GetForm", GetFormRequest, _READ, "user_task_run_id", traits=Traits(alternatives=(ANSWER, SUPERVISE)))
def get_form(reader: Reader, request: GetFormRequest) -> Form:
    """Raises NOT_FOUND or PERMISSION_DENIED."""
    task = require_form(reader, request)
    if task.status != DONE or request.as_voter:  # An answer stays readable after a rewind of its vote.
        task = form_successors.latest(reader, task)
    user = request.user_id or reader.principal
    is_vote = request.as_voter and siblings.is_seat(task)
    if is_vote:
        task = votes.seen_by(reader, votes.shown_seat(reader, task, user), user)
    is_foreign_seat = siblings.is_seat(task) and not people.may_see(reader, task)
    people.require_visible(reader, votes.visible_seat(reader, task) if is_foreign_seat else task)
    FormMasks(reader, request.user_id).hide_from_viewer(task)
    if is_vote:
        votes.keep_only_values_of(task, user)  # Another person's answer has got masks for its secret fields.
    if not people.is_caller(reader, user):
        reader.require(_READ, task.user_task_def_id.name)
    form = schemas.described(reader, task)
    form.user_task_run.CopyFrom(task)
    if task.status in _OPEN and task.guest:
        form.refusal = people.GUEST_REFUSAL
    elif task.status in _OPEN:
        form.refusal = four_eyes.of(reader, task).refusal(people.bound_names(reader, user))
        if not form.refusal and people.is_caller(reader, user):
            form.refusal = people.refusal(reader, task)
    elif task.status == DONE and (not is_vote or votes.is_seat_of(task, user)):
        validations.add_verdict(reader, form)
    form.is_seat = siblings.is_seat(task)
    if is_vote:
        standing = vote_views.Standing(reader, task)
        standing.add_count(form.user_task_run)
        standing.describe(form.vote, user)
    events = form.vote.history if is_vote else task.events
    form.failed_events.extend(number for number, _ in failed_notifications(reader, events))
    if request.with_json:
        form.json = as_json(reader, task)
    return form


def require_form(reader: Reader, request: GetFormRequest | ConvertAnswerRequest) -> UserTaskRun:
    task = reader.load(USER_TASK_RUNS, user_task_run_key(reader.tenant, request.user_task_run_id))
    if task is None or (request.HasField("scheduled_time") and request.scheduled_time != task.scheduled_time):
        raise not_found("the form no longer exists, because its run or its step was deleted. List the forms again")
    return task


def as_json(reader: Reader, task: UserTaskRun) -> str:
    plan, answer, shown = schemas.types_of_form(reader, task)
    document = {"shown": plain(task.shown, Place.of_value(reader, plan, shown))}
    values = task.results if task.status == DONE else {**task.initial, **task.results}
    record = Place.of_value(reader, plan, answer)
    for key, fields in (("initial", task.initial), ("values", values)):
        document[key] = {name: plain(fields[name], record.inner(name)) for name in sorted(fields)}
    return json.dumps(document)


@query("ListForms", ListFormsRequest, _READ, traits=Traits(alternatives=(ANSWER, SUPERVISE), filters_names=True))
def list_forms(reader: Reader, request: ListFormsRequest) -> FormList:
    """Raises INVALID_ARGUMENT for an unknown box, and PERMISSION_DENIED if a person asks for the forms of others."""
    selections = _with_spellings(reader, _supervised(reader, request) or _permitted(reader, request))
    # During an upgrade, the index of SearchUserTaskRun stands in. It has the same forms, in the order of creation.
    is_ranked = index_backfill.is_complete(reader, indexes.RANKED_FORMS)
    index = indexes.ranked_forms if is_ranked else indexes.user_task_runs

    is_offer, user = request.box == ListFormsRequest.GROUPS, request.user_id or reader.principal
    title = typed_text.TypedText(request.title)

    rows = vote_views.Rows(reader, lambda seat: _is_assigned(seat, request) and _is_selected(seat, selections))

    def pick(id: bytes) -> bytes | None:
        task = load(reader, id)
        if not _matches(task, request, title) or (is_offer and not _is_offered(reader, task, user)):
            return None
        task.has_draft = task.status in _OPEN and bool(task.results)
        if siblings.is_seat(task) and not request.with_seats:
            if not rows.has(task):
                return None
            vote_views.make_row(reader, task, user)
        return _summary(reader, task).SerializeToString()

    page, box = FormList(), keys.number(request.box)
    if not request.bookmark:
        ids = _counted(reader, (index(reader.tenant, *each) for each in selections))
        whole_box = vote_views.Rows(reader, partial(_is_selected, selections=selections))

        def is_counted(task: UserTaskRun) -> bool:
            return (request.with_seats or whole_box.has(task)) and (not is_offer or _is_offered(reader, task, user))

        _count(reader, page, ids, ids if is_offer else vote_views.sharing_runs(ids), is_counted)
    if request.name:
        selections = [each._replace(name=request.name) for each in selections if each.name in (None, request.name)]
    prefixes = [index(reader.tenant, *each) for each in selections]
    scan = _merged(reader, prefixes, box if is_ranked else box + keys.long(indexes.LAST_RANK))
    is_bounded = is_ranked and request.HasField("due_before") and request.box != ListFormsRequest.ANSWERED
    wanted = between(box, None, milliseconds(request.due_before) - 1 if is_bounded else None)
    return fill(reader, request, page, wanted, scan=scan, pick=pick, at_least=limits.PAGE_LOOKUPS_MIN)


def _is_offered(reader: Reader, task: UserTaskRun, user: str) -> bool:
    """Whether the user could answer this unclaimed form. A person who has a seat of a vote needs no other."""
    if four_eyes.of(reader, task).refusal(people.bound_names(reader, user)):
        return False
    return not siblings.is_seat(task) or next(siblings.of_users(reader, task, [user]), None) is None


def _count(
    reader: Reader, page: FormList, ids: set[bytes], doubtful: set[bytes], is_counted: Callable[[UserTaskRun], bool]
) -> None:
    """Counts a doubtful form only if it has read it, so a capped count is a lower bound."""
    loaded_bytes = reader.loaded_bytes
    count = len(ids) - len(doubtful)
    page.is_count_capped = len(ids) > limits.FORMS_COUNTED_MAX
    for id in islice(sorted(doubtful), limits.FORMS_COUNTED_MAX + 1):
        if reader.loaded_bytes - loaded_bytes > limits.PAGE_BYTES_MAX:
            page.is_count_capped = True
            break
        count += is_counted(load(reader, id))
    set_count(page, count)
    reader.loaded_bytes = loaded_bytes  # The page has its own allowance.


def _supervised(reader: Reader, request: ListFormsRequest) -> list[_Selection]:
    """Returns the open forms that a lead asks for, or nothing for any other request."""
    groups = reader.supervised_groups() if request.box == ListFormsRequest.OPEN and not request.user_id else set()
    if not groups or reader.allows(_READ, ""):
        return []
    if named := {group_name(each) for each in request.user_groups}:
        return _of_groups(sorted(named), *_OPEN) if named <= groups else []
    return [*_permitted(reader, request), *_of_groups(sorted(groups), *_OPEN)]


def _with_spellings(reader: Reader, selections: list[_Selection]) -> list[_Selection]:
    """Adds the other spellings under which forms were given to the selected user."""
    found = dict.fromkeys(selections)
    for status, user in dict.fromkeys((selection.status, selection.user) for selection in selections):
        if user is None or not _matches_any_case(reader, user):
            continue
        names = spellings(reader, status, user)
        own = [selection for selection in selections if (selection.status, selection.user) == (status, user)]
        found |= dict.fromkeys(selection._replace(user=name) for name in names for selection in own)
    return list(found)


def spellings(reader: Reader, status: UserTaskRunStatus, user: str) -> list[str]:
    """Returns the user's name, and its other spellings under which forms with this status are stored."""

    def seek(prefix: bytes, start: bytes) -> Pair | None:
        return reader.first(prefix + start, keys.after(prefix))

    prefix = indexes.users_with_forms(reader.tenant, status)
    similar = map(keys.shown, skip_scans.matching(seek, prefix, typed_text.folded(user), equal=True))
    return [user, *(name for name in similar if name != user and folded(name) == folded(user))]


def _matches_any_case(reader: Reader, user: str) -> bool:
    """True is cached. The version is stored next to the entry time, which would wake a live inbox for every entry."""
    if reader.plans.get(_ANY_CASE_KEY):
        return True
    if not version.ANY_CASE_USERS.is_active(reader.txn):
        return reader.identity.ignores_case and user == reader.principal
    return reader.plans.put(_ANY_CASE_KEY, True)


def _permitted(reader: Reader, request: ListFormsRequest) -> list[_Selection]:
    """Returns the part of the box that the caller may see, so that no count and no bookmark tells of another form."""
    whole = _box(reader, request, is_reader=True)
    if reader.allows(_READ, ""):
        return whole
    is_member = all(reader.identity.is_in(each) for each in request.user_groups if each)
    is_own = is_member and (request.user_id in ("", reader.principal) or people.is_caller(reader, request.user_id))
    own = _box(reader, request, is_reader=False) if is_own else []
    if not reader.allows(_READ, None):
        if not is_own:
            raise people.denied(
                f"{reader.principal} can list only their own forms and those of their groups. "
                "Listing others needs READ on user tasks"
            )
        if reader.allows(_ANSWER, ""):
            return own
    found = list[_Selection]()
    for name in stored_names(reader):
        visible = whole if reader.allows(_READ, name) else own if reader.allows(_ANSWER, name) else []
        reader.spend(work.PER_OBJECT * (1 + len(visible)))
        found += (each._replace(name=name) for each in visible)
    return found


def _box(reader: Reader, request: ListFormsRequest, *, is_reader: bool) -> list[_Selection]:
    user, groups = request.user_id or reader.principal, reader.identity.groups or ()
    named_groups = [group_name(each) for each in request.user_groups]
    match request.box:
        case ListFormsRequest.MINE:
            return [_Selection(ASSIGNED, user=user)]
        case ListFormsRequest.ANSWERED:
            return [_Selection(DONE, user=user)]
        case ListFormsRequest.GROUPS:
            return _of_groups(named_groups or groups, UNASSIGNED)
        case ListFormsRequest.OPEN if request.user_id:
            return [_Selection(ASSIGNED, user=user), *_of_groups(named_groups, *_OPEN)]
        case ListFormsRequest.OPEN if named_groups:
            return _of_groups(named_groups, *_OPEN)
        case ListFormsRequest.OPEN if is_reader:
            return [_Selection(status) for status in _OPEN]
        case ListFormsRequest.OPEN:
            return [_Selection(ASSIGNED, user=user), *_of_groups(groups, *_OPEN)]
    raise invalid(f"box must be one of {', '.join(ListFormsRequest.Box.keys())}, but is {request.box}")


def _of_groups(groups: Iterable[str], *statuses: UserTaskRunStatus) -> list[_Selection]:
    """A form has its group as the workflow has spelt it, with or without the slash."""
    spellings = (each for name in groups if name for each in (name, GROUP_PREFIX + name) if group_name(each) == name)
    return [_Selection(status, group=each) for each in spellings for status in statuses]


def stored_names(reader: Reader, after: str | None = None) -> Iterator[str]:
    """Yields the name of each UserTaskDef that has forms, also of a deleted one. A key has only a long name's start."""
    prefix = indexes.named_user_task_runs(reader.tenant)
    start = prefix if after is None else keys.after(prefix + bounded_text(after))
    while (found := reader.first(start, keys.after(prefix))) is not None:
        key, id = found
        yield load(reader, id).user_task_def_id.name
        start = keys.after(key[: keys.end_of_text(key, len(prefix))])


def _merged(reader: Reader, prefixes: Sequence[bytes], common: bytes) -> Scan:
    """Returns a Scan that has each form once. In its keys, `common` replaces the prefixes."""
    every = union(reader, prefixes, common)

    def scan(start: bytes, stop: bytes) -> Iterator[Pair]:
        return (pair for pair, _ in groupby(every(max(start, common), max(stop, common))))

    return scan


def _counted(reader: Reader, prefixes: Iterable[bytes]) -> set[bytes]:
    """Returns the ids under the prefixes, and stops once there are more than FORMS_COUNTED_MAX."""
    ids = set[bytes]()
    for prefix in prefixes:
        ids.update(map(itemgetter(1), islice(reader.scan(prefix, keys.after(prefix)), limits.FORMS_COUNTED_MAX + 1)))
        if len(ids) > limits.FORMS_COUNTED_MAX:
            break
    return ids


def set_count(page: FormList, count: int) -> None:
    page.count = min(count, limits.FORMS_COUNTED_MAX)
    page.is_count_capped |= count > limits.FORMS_COUNTED_MAX


def load(reader: Reader, id: bytes) -> UserTaskRun:
    return get(reader, USER_TASK_RUNS, user_task_run_key(reader.tenant, UserTaskRunId.FromString(id)))


def _matches(task: UserTaskRun, request: ListFormsRequest, title: typed_text.TypedText) -> bool:
    if request.HasField("due_before"):
        if not task.HasField("due_time") or milliseconds(task.due_time) >= milliseconds(request.due_before):
            return False
    if not _is_assigned(task, request):
        return False
    # No index is needed here, so the text can also be inside a word, as it is in languages that have no blanks.
    return request.title.casefold() in task.title.casefold() or title.matches([task.title])


def _is_assigned(task: UserTaskRun, request: ListFormsRequest) -> bool:
    return not request.assignee or folded(task.user_id) == folded(request.assignee)


def _is_selected(task: UserTaskRun, selections: Iterable[_Selection]) -> bool:
    own = _Selection(task.status, task.user_task_def_id.name, task.user_id, task.user_group)
    return any(all(part in (None, value) for part, value in zip(parts, own, strict=True)) for parts in selections)


def _summary(reader: Reader, task: UserTaskRun) -> UserTaskRun:
    form_secrets.hide_ballot(reader, task)
    completions = [each for each in task.events if each.HasField("completed")]
    for field in ("results", "shown", "initial", "events", "vote_comments"):
        task.ClearField(field)
    task.events.extend(completions)
    return task
