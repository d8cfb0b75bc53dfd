"""A vote has one history, whichever seat its reader has."""

from functools import cache

import pytest

from konik.api.pb.forms_pb2 import Form, GetFormRequest
from konik.api.pb.user_task_pb2 import CancelUserTaskRunRequest
from konik.sdk import ask, reassign, workflow
from konik.sdk.client.open_forms import FormId
from konik.testing import Cluster
from tests.durations import DAY
from tests.workflows.board_votes import Vote, board, opened, tell


@cache
def electing(title="Elect", **assignee):
    escalations = [reassign(DAY, **assignee)]

    @workflow(name="elect")
    def elect() -> None:
        ask.several(Vote, group="board", count=4, title=title, secret=True, escalate=escalations, deadline=3 * DAY)

    return elect


def read(kit, id, user):
    request = GetFormRequest(user_task_run_id=FormId.parse(id).task, user_id=user, as_voter=True)
    return kit.engine.get("GetForm", request, Form)


def history(kit, id, user):
    lines = []
    for event in read(kit, id, user).vote.history:
        kind = "escalated" if event.assigned.is_escalation else event.WhichOneof("event")
        names = event.assigned.new_user_id, event.assigned.new_user_group, event.completed.user_id, event.saved.user_id
        assert not event.saved.results
        lines.append(" ".join([kind, *filter(None, names)]))
    return lines


@pytest.mark.parametrize("is_migrated", [False, True])
@pytest.mark.parametrize("assignee", [{"user": "chair"}, {"group": "heads"}, {"user": "chair", "group": "heads"}])
def test_every_reader_sees_each_event_once_and_only_their_own_saves(assignee, is_migrated):
    kit, _, id = opened(electing(**assignee))
    kit.answer(Vote(True), "ana", id=id)
    kit.skip(DAY / 4)
    kit.save_form(id, {"remark": "unsure"}, user="ben")
    kit.comment_on_form(id, "see the report", user="ben")
    kit.skip(DAY)
    if is_migrated:
        kit.deploy(corrected := electing("Elect the chair", **assignee))
        assert kit.migrate(corrected, accept=["again:vote", "arguments:vote"]).moved
    start = ["assigned board", "completed ana"]
    own = ["assigned ben board", "saved ben"]
    rest = ["comment_added", " ".join(["escalated", *assignee.values()])]
    for end in ([], ["cancelled"]):
        assert history(kit, id, "ben") == [*start, *own, *rest, *end]
        assert history(kit, id, "ana") == history(kit, id, "eve") == [*start, *rest, *end]
        kit.skip(2 * DAY)


@pytest.mark.parametrize("count", [2, 3])
def test_a_decided_vote_ends_with_its_decision(count):
    kit, _, id = opened(board, count)
    for user in ("ana", "ben"):
        kit.skip(DAY)
        kit.answer(Vote(True), user, id=id)
    assert history(kit, id, "eve") == ["assigned board", "task_executed", "completed ana", "completed ben", "decided"]


def test_a_cancelled_vote_ends_with_the_reason():
    kit, _, id = opened()
    request = CancelUserTaskRunRequest(user_task_run_id=FormId.parse(kit.forms()[-1].id).task, reason="withdrawn")
    kit.engine.call("CancelUserTaskRun", request)
    assert [event.reason for event in read(kit, id, "eve").vote.history if event.HasField("cancelled")] == ["withdrawn"]


def test_a_failed_notification_is_marked_for_every_reader():
    def fail(form):
        raise ConnectionError

    kit = Cluster(board, retries=False)
    kit.replace(tell, fail)
    kit.start(board)
    id = kit.forms()[0].id
    kit.answer(Vote(True), "ana", id=id)
    for form in (read(kit, id, user) for user in ("ana", "eve")):
        assert [form.vote.history[number].task_executed.is_notification for number in form.failed_events] == [True]
