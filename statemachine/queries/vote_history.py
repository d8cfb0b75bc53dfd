"""Merges the events of a vote's seats into one history, as one user sees it."""

from collections.abc import Iterator, Sequence
from copy import deepcopy

from konik.api.pb.forms_pb2 import FormVote
from konik.api.pb.user_task_pb2 import UserTaskEvent, UserTaskRun
from konik.api.programs.steps.forms import folded
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.runs import siblings, user_tasks, votes


def of(
    reader: Reader, seat: UserTaskRun, answers: Sequence[UserTaskRun], status: FormVote.Status, user: str
) -> list[UserTaskEvent]:
    """`answers` are the forms whose answers count."""
    forms = list(_forms(reader, seat))
    opening = min((form.events[0] for form in forms), key=votes.time_of)
    answered = [_answer(form) for form in answers]
    events = [
        opening,
        *_own_work(forms, user),
        *answered,
        *_escalations(forms),
        *(event for form in forms for event in form.events if event.HasField("task_executed")),
        *votes.comments(reader, seat),
        *_end(forms, answered, status),
    ]
    return sorted(events, key=votes.time_of)


def _forms(reader: Reader, seat: UserTaskRun) -> Iterator[UserTaskRun]:
    """Yields the seats, those that they continue after a migration, and the forms that ask a voter again."""
    group = votes.group_of(reader, seat)
    branches = [*group.start_multiple_threads.child_thread_ids, seat.node_run_id.thread_run_number]
    for branch in dict.fromkeys(branches):
        forms = list(votes.forms_of(reader, group, branch))
        opened = next(filter(siblings.is_seat, forms), seat).scheduled_time.ToNanoseconds()
        yield from (form for form in reversed(forms) if form.scheduled_time.ToNanoseconds() >= opened)


def _answer(form: UserTaskRun) -> UserTaskEvent:
    event = deepcopy(indexes.completion(form))
    event.completed.user_id = form.user_id
    return event


def _own_work(forms: Sequence[UserTaskRun], user: str) -> list[UserTaskEvent]:
    """Returns the user's saves, without values, and the assignments of their seat. A successor has copies of saves."""
    found = dict[bytes, UserTaskEvent]()
    for form in forms:
        for number, event in enumerate(form.events):
            names = event.saved.user_id, event.assigned.old_user_id, event.assigned.new_user_id
            is_work = event.HasField("saved") or (event.caller and not user_tasks.is_part_of_answer(form, number))
            if is_work and folded(user) in map(folded, filter(None, names)):
                own = deepcopy(event)
                if own.HasField("saved"):
                    own.saved.results.clear()
                found[own.SerializeToString(deterministic=True)] = own
    return list(found.values())


def _escalations(forms: Sequence[UserTaskRun]) -> list[UserTaskEvent]:
    """Each seat has its own timer, so an escalation is known by its number. Only one seat can get its user."""
    found = dict[int, UserTaskEvent]()
    for form in forms:
        for event in form.events:
            if event.assigned.is_escalation:
                number = sum(planned.time.ToNanoseconds() <= votes.time_of(event) for planned in form.escalations)
                if number not in found or event.assigned.new_user_id:
                    found[number] = event
    return list(found.values())


def _end(
    forms: Sequence[UserTaskRun], answered: Sequence[UserTaskEvent], status: FormVote.Status
) -> list[UserTaskEvent]:
    if status == FormVote.OPEN:
        return []
    cancellations = [
        event for form in forms if not form.successor for event in form.events if event.HasField("cancelled")
    ]
    if status != FormVote.DECIDED:
        # A caller cancels one seat, and the run then cancels the others.
        return sorted(cancellations, key=lambda event: (not event.caller, votes.time_of(event)))[:1]
    last = sorted([*answered, *cancellations], key=votes.time_of)[-1:]
    return [UserTaskEvent(time=event.time, decided={}) for event in last]
