"""A vote, read from its seats: its id, the seat of each person, and its one thread of comments.

No record stands for a vote. Its seats are the forms in the branches of one step, which `sdk/language/votes.py` starts.
The first seat gives the vote its id, and stores the comments. A draft belongs to the person who has saved it, also
after the seat has passed to somebody else.
"""

from collections.abc import Iterator
from copy import deepcopy
from itertools import islice
from typing import Final

from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.user_task_pb2 import DONE, UserTaskEvent, UserTaskRun
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.programs.steps.forms import folded
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.runs import four_eyes, people, siblings
from konik.statemachine.storage import keys, tables
from konik.statemachine.values import work

_STEPS_MAX: Final = 64
"""The latest steps of a branch in which its seat is looked for. Each answer that a validator refuses adds a few."""
_COMMENT_IDS: Final = 2**16
"""More comments than one form can store. In a vote's thread, each seat has a range of ids of this size."""


def group_of(reader: Reader, step: NodeRun | UserTaskRun) -> NodeRun:
    """Returns the step that has started the branch of a step or a form. It is empty for the main thread."""
    id = step.id if isinstance(step, NodeRun) else step.node_run_id
    prefix = keys.wf_run(reader.tenant, id.wf_run_id)
    thread = _thread(reader, prefix, id.thread_run_number)
    if not thread.number:
        return NodeRun()
    key = prefix + tables.node_run_part(thread.parent_thread_id, thread.group_position)
    return reader.load(tables.NODE_RUNS, key) or NodeRun()


def steps_of(reader: Reader, group: NodeRun, branch: int) -> Iterator[NodeRun]:
    """Yields the steps of one of the group's branches, the latest first."""
    prefix = keys.wf_run(reader.tenant, group.id.wf_run_id)
    for position in islice(range(_thread(reader, prefix, branch).current_node_position, -1, -1), _STEPS_MAX):
        reader.spend(work.PER_OBJECT)
        if (step := reader.load(tables.NODE_RUNS, prefix + tables.node_run_part(branch, position))) is not None:
            yield step


def forms_of(reader: Reader, group: NodeRun, branch: int) -> Iterator[UserTaskRun]:
    """Yields a branch's forms, the latest first. If a validator refuses a seat's answer, a form follows the seat."""
    return filter(None, (_form_of(reader, step) for step in steps_of(reader, group, branch)))


def seats(reader: Reader, form: UserTaskRun) -> Iterator[UserTaskRun]:
    """Yields the seats of the form's vote, in any status. A group lists only its first THREADS_SHOWN_MAX branches."""
    group = group_of(reader, form)
    for branch in group.start_multiple_threads.child_thread_ids:
        yield from islice(filter(siblings.is_seat, forms_of(reader, group, branch)), 1)


def first_seat(reader: Reader, form: UserTaskRun) -> UserTaskRun:
    """Returns the seat whose id is the vote's. A form that is no seat stands for itself."""
    if not siblings.is_seat(form):
        return form
    return next((seat for seat in seats(reader, form) if is_same_question(seat, form)), form)


def is_same_question(seat: UserTaskRun, other: UserTaskRun) -> bool:
    """A repair can replace the open seats by ones that show something else. No answer may pass between the two."""
    return (seat.title, seat.notes, seat.shown) == (other.title, other.notes, other.shown)


def open_seats(reader: Reader, form: UserTaskRun, user: str | None = None) -> Iterator[UserTaskRun]:
    """Yields those of the user, or all. The empty name stands for the free ones."""
    found = siblings.of_users(reader, form, None if user is None else [user])
    return (seat for seat in islice(found, limits.THREADS_SHOWN_MAX) if is_same_question(seat, form))


def seat_for(reader: Reader, form: UserTaskRun, user: str) -> UserTaskRun:
    """Returns the form on which the user's command acts. For a vote, that is their own seat, or else a free one."""
    if not siblings.is_seat(form) or is_seat_of(form, user):
        return form
    return _takeable(reader, form, user) or _answered(reader, form, user) or form


def shown_seat(reader: Reader, form: UserTaskRun, user: str) -> UserTaskRun:
    """Like `seat_for`, for reading. A person who has no seat and can take none gets one that the caller may see."""
    form = next(siblings.of_users(reader, form, None), form)  # After a repair, it has the current question.
    return _answered(reader, form, user) or _takeable(reader, form, user) or visible_seat(reader, form)


def visible_seat(reader: Reader, form: UserTaskRun) -> UserTaskRun:
    """Returns a seat that the caller may see, if possible an open one. An escalation can give seats other groups."""
    for candidates in (open_seats(reader, form), [form], seats(reader, form)):
        for seat in candidates:
            if people.may_see(reader, seat):
                return seat
    return form


def is_seat_of(form: UserTaskRun, user: str) -> bool:
    return bool(form.user_id) and folded(form.user_id) == folded(user)


def _takeable(reader: Reader, form: UserTaskRun, user: str) -> UserTaskRun | None:
    """Of the free seats, one with the user's draft comes first, and one with a colleague's draft last."""
    if user and (claimed := next(open_seats(reader, form, user), None)) is not None:
        return claimed

    def rank(seat: UserTaskRun) -> tuple[bool, bool, bool]:
        return not has_draft_of(seat, user), bool(seat.results), seat.id != form.id

    free = open_seats(reader, form, "")
    allowed = (seat for seat in free if not people.is_person(reader, seat) or people.may_see(reader, seat))
    return min(allowed, key=rank, default=None)


def _answered(reader: Reader, form: UserTaskRun, user: str) -> UserTaskRun | None:
    if (answer := four_eyes.counted_answer(reader, form, user)) is None:
        return None
    key = keys.wf_run(reader.tenant, form.id.wf_run_id) + tables.node_run_part(answer.thread, answer.position)
    seat = _form_of(reader, reader.load(tables.NODE_RUNS, key) or NodeRun())
    return seat if seat is not None and is_seat_of(seat, user) else None


def _form_of(reader: Reader, step: NodeRun) -> UserTaskRun | None:
    if not step.user_task.HasField("user_task_run_id"):
        return None
    return reader.load(tables.USER_TASK_RUNS, tables.user_task_run_key(reader.tenant, step.user_task.user_task_run_id))


def _thread(reader: Reader, prefix: bytes, number: int) -> ThreadRun:
    """Returns an empty thread for the main one, and for one that was dropped."""
    found = reader.load(tables.INACTIVE_THREAD_RUNS, prefix + tables.inactive_thread_run_part(number))
    return ThreadRun() if found is None else found.thread_run


# Drafts


def has_draft_of(seat: UserTaskRun, user: str) -> bool:
    return seat.status != DONE and bool(seat.results) and folded(_author(seat)) == folded(user)


def keep_only_values_of(seat: UserTaskRun, user: str) -> None:
    """Removes the answer, the draft and the earlier saves of every other person."""
    if folded(_author(seat)) != folded(user):
        seat.results.clear()
    for event in seat.events:
        if _is_foreign_save(event, user):
            event.saved.results.clear()


def _is_foreign_save(event: UserTaskEvent, user: str) -> bool:
    return event.HasField("saved") and folded(event.saved.user_id) != folded(user)


def _author(seat: UserTaskRun) -> str:
    """Returns the person whose values the seat's `results` are."""
    if seat.status == DONE:
        return seat.user_id
    return next((event.saved.user_id for event in reversed(seat.events) if event.HasField("saved")), "")


# Comments


def is_comment(event: UserTaskEvent) -> bool:
    return (event.WhichOneof("event") or "").startswith("comment")


def comments(reader: Reader, form: UserTaskRun) -> list[UserTaskEvent]:
    """Returns the events of the vote's comments. Before version 8, and after a repair, several seats can have some."""
    found = list[UserTaskEvent]()
    for number, seat in enumerate(seats(reader, form), 1):
        for event in map(deepcopy, filter(is_comment, seat.events)):
            getattr(event, event.WhichOneof("event") or "").user_comment_id += number * _COMMENT_IDS
            found.append(event)
    return sorted(found, key=time_of)


def seen_by(reader: Reader, seat: UserTaskRun, user: str) -> UserTaskRun:
    """Returns a copy of the seat with the comments of the whole vote, and without the work of other people."""
    shown = deepcopy(seat)
    keep_only_values_of(shown, user)
    del shown.events[:]
    del shown.vote_comments[:]
    own = [event for event in seat.events if not is_comment(event) and not _is_foreign_save(event, user)]
    shown.events.extend(sorted([*own, *comments(reader, seat)], key=time_of))
    return shown


def holder_of(reader: Reader, form: UserTaskRun, comment_id: int) -> tuple[UserTaskRun, int]:
    """Returns the form that stores a comment, and the id that the comment has in it."""
    number, own_id = divmod(comment_id, _COMMENT_IDS)
    if number <= 0 or not siblings.is_seat(form):
        return form, comment_id
    seat = next(islice(seats(reader, form), number - 1, None), None)
    return (form, comment_id) if seat is None else (seat, own_id)


def time_of(event: UserTaskEvent) -> int:
    return event.time.ToNanoseconds()
