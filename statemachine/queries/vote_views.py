"""Shows a vote as one thing: one row in a list, and one page with its count and its answers so far."""

from collections import Counter
from collections.abc import Callable, Collection

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.forms_pb2 import Form, FormVote
from konik.api.pb.ids_pb2 import UserTaskRunId
from konik.api.pb.user_task_pb2 import CANCELLED, DONE, UserTaskRun
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.queries import vote_history
from konik.statemachine.queries.form_masks import FormMasks
from konik.statemachine.queries.shared import validations
from konik.statemachine.runs import form_secrets, siblings, votes
from konik.statemachine.runs.user_tasks import OPEN


class Standing:
    """The count and the answers of the vote to which a seat belongs."""

    def __init__(self, reader: Reader, seat: UserTaskRun) -> None:
        self._reader = reader
        self._seat = seat
        self._group = votes.group_of(reader, seat)
        branches = self._group.start_multiple_threads.child_thread_ids
        latest = (next(votes.forms_of(reader, self._group, branch), None) for branch in branches)
        self._forms = list(filter(None, latest))
        self._answers = [form for form in self._forms if _is_accepted(reader, form)]

    def add_count(self, task: UserTaskRun) -> None:
        started = self._group.start_multiple_threads
        task.seats = started.group.count
        is_whole = len(started.child_thread_ids) == started.group.count
        task.answered_seats = len(self._answers) if is_whole else started.group.completed

    def has_draft_of(self, user: str) -> bool:
        return any(form.status in OPEN and votes.has_draft_of(form, user) for form in self._forms)

    def describe(self, vote: FormVote, user: str) -> None:
        first = votes.first_seat(self._reader, self._seat)
        vote.id.CopyFrom(first.id)
        vote.scheduled_time.CopyFrom(first.scheduled_time)
        vote.status = self._status()
        vote.claimants.extend(form.user_id for form in self._forms if form.status in OPEN and form.user_id)
        masks = FormMasks(self._reader, user)
        vote.history.extend(vote_history.of(self._reader, self._seat, self._answers, vote.status, user))
        free_bytes = limits.PAGE_BYTES_MAX // 2 - vote.ByteSize()  # The other half is for the user's own seat.
        for form in sorted(self._answers, key=lambda form: indexes.completion(form).time.ToNanoseconds()):
            answer = _answer(masks, form, user)
            if (free_bytes := free_bytes - answer.ByteSize()) < 0:
                break
            vote.answers.append(answer)

    def _status(self) -> FormVote.Status:
        group = self._group.start_multiple_threads.group
        if group.completed == group.count or len(self._answers) == group.count or self._is_overtaken():
            return FormVote.DECIDED
        if any("NotInTime" in failure.classes for failure in self._group.failures):
            return FormVote.TIMED_OUT
        if next(votes.open_seats(self._reader, self._seat), None) is not None:
            return FormVote.OPEN
        # What is left of an open vote can be answers that are being validated, or asked for again.
        is_closed = any(form.status == CANCELLED for form in (self._seat, *self._forms))
        return FormVote.CANCELLED if is_closed else FormVote.OPEN

    def _is_overtaken(self) -> bool:
        """Whether `until` has closed the vote. It is a condition that races the branch in which the seats are asked."""
        race = votes.group_of(self._reader, self._group)
        group = race.start_multiple_threads.group
        if race.status != COMPLETED or group.count != 2 or not group.HasField("deciding_thread"):
            return False
        steps = votes.steps_of(self._reader, race, group.deciding_thread)
        return any(step.HasField("wait_for_condition") for step in steps)


def _is_accepted(reader: Reader, form: UserTaskRun) -> bool:
    if form.status != DONE:
        return False
    validations.add_verdict(reader, verdict := Form(user_task_run=form))
    return not verdict.is_being_validated and not verdict.HasField("asked_again")


def _answer(masks: FormMasks, form: UserTaskRun, user: str) -> UserTaskRun:
    """A backend may read every answer, but it shows this one to the user."""
    masks.hide_from_viewer(form)
    if not votes.is_seat_of(form, user):
        for name in set(form.secret_fields).intersection(form.results):
            form.results[name].CopyFrom(form_secrets.shown(form, name, form.results[name]))
        if form.is_secret:
            form.results.clear()
    return UserTaskRun(
        id=form.id,
        scheduled_time=form.scheduled_time,
        user_task_def_id=form.user_task_def_id,
        status=form.status,
        user_id=form.user_id,
        results=form.results,
        events=[indexes.completion(form)],
    )


def make_row(reader: Reader, seat: UserTaskRun, user: str) -> None:
    """Makes a listed seat stand for its vote."""
    standing = Standing(reader, seat)
    standing.add_count(seat)
    seat.has_draft = standing.has_draft_of(user)
    first = votes.first_seat(reader, seat)
    seat.id.CopyFrom(first.id)
    seat.scheduled_time.CopyFrom(first.scheduled_time)


class Rows:
    """Chooses the one open seat that stands for each vote in a list. A free seat comes before a claimed one."""

    def __init__(self, reader: Reader, is_in_list: Callable[[UserTaskRun], bool]) -> None:
        self._reader = reader
        self._is_in_list = is_in_list
        self._chosen: dict[tuple[bytes, str], str] = {}

    def has(self, form: UserTaskRun) -> bool:
        if not siblings.is_seat(form) or form.status not in OPEN:
            return True
        vote = form.id.wf_run_id.SerializeToString(), form.distinct
        if vote not in self._chosen:
            candidates = (seat for names in ([""], None) for seat in siblings.of_users(self._reader, form, names))
            self._chosen[vote] = next(filter(self._is_in_list, candidates), form).id.user_task_guid
        return self._chosen[vote] == form.id.user_task_guid


def sharing_runs(ids: Collection[bytes]) -> set[bytes]:
    """Returns the ids of the forms whose run has another among them. Only those can be further seats of a vote."""
    runs = {id: UserTaskRunId.FromString(id).wf_run_id.SerializeToString() for id in ids}
    counts = Counter(runs.values())
    return {id for id, run in runs.items() if counts[run] > 1}
