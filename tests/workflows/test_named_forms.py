"""An answer reaches only the form that the person has seen."""

import re
import shlex
from dataclasses import dataclass, make_dataclass
from datetime import timedelta

import pytest

from konik.sdk import FailedPrecondition, InvalidArgument, NotFound, ask, parallel, restart, task, workflow
from konik.sdk.agents import ToolApproval
from konik.testing import Cluster
from tests.unit.sdk.cli.terminal import connect, konik

YES, NO = ToolApproval(True), ToolApproval(False)


@dataclass
class Other:
    approved: bool


@task
def refund(euros: int) -> None: ...


@workflow
def support(pending: list[int]) -> None:
    for euros in pending:
        if ask(ToolApproval, group="support", notes=f"refund {euros}", deadline=timedelta(days=1)).approved:
            refund(euros)
    restart([5000])


@workflow
def board(users: list[str]) -> None:
    for user in parallel(users):
        ask(ToolApproval, user=user, group="board")


@pytest.fixture
def cluster():
    return Cluster(support, board)


def asked(cluster, *pending, **options):
    return cluster.forms(cluster.start(support.options(id="a_1", **options), list(pending)))[0]


@pytest.mark.parametrize("pending", [(5, 5000), (5,)], ids=["loop", "restart"])
def test_a_repeated_answer_does_nothing_and_another_is_refused(cluster, pending):
    seen, client = asked(cluster, *pending), cluster.sync_client()
    for _ in range(2):
        client.answer(seen.run, YES, "bob", id=seen.id)
    for other, user in ((NO, "bob"), (ToolApproval(True, "but"), "bob"), (YES, "eve")):
        with pytest.raises(FailedPrecondition, match="bob has already answered"):
            client.answer(seen.run, other, user, id=seen.id)
    assert (cluster.calls, [each.notes for each in client.forms()]) == ([("refund", 5)], ["refund 5000"])


FIRST_FORM = 1
"""Its position in the history."""
DISCARD = "discard:tool-approval"

ENDINGS = {
    "deadline": lambda cluster: cluster.skip(timedelta(days=2)),
    "abort": lambda cluster: cluster.abort("a_1"),
    "rewind": lambda cluster: cluster.sync_client().run(support, "a_1").rewind(FIRST_FORM, accept=[DISCARD]),
    "replace": lambda cluster: (asked(cluster, 1, 5000, if_exists="replace"), cluster.answer(YES)),
}


@pytest.mark.parametrize("ending", ENDINGS)
def test_the_id_of_a_form_that_has_gone_names_no_other(cluster, ending):
    cluster.answer(YES, id=asked(cluster, 1, 5).id)
    (seen,) = cluster.forms()
    ENDINGS[ending](cluster)
    with pytest.raises((FailedPrecondition, NotFound), match=r"was cancelled|no longer exists"):
        cluster.answer(YES, id=seen.id)
    assert set(cluster.calls) == {("refund", 1)}


def test_the_id_of_a_form_leads_to_the_same_question_after_a_rewind(cluster):
    cluster.answer(YES, id=asked(cluster, 1, 5).id)
    (seen,) = cluster.forms()
    cluster.sync_client().run(support, "a_1").rewind(refund)
    cluster.answer(YES, id=seen.id)
    assert cluster.calls == [("refund", 1), ("refund", 1), ("refund", 5)]


def test_an_id_must_fit_the_run_and_the_class(cluster):
    seen, client = asked(cluster, 5), cluster.sync_client()
    for run, id in (("b", seen.id), (seen.run, ""), (seen.run, seen), (seen.run, seen.id + "0")):
        with pytest.raises(NotFound):
            client.answer(run, YES, "bob", id=id)
    with pytest.raises(InvalidArgument, match="asks for tool-approval"):
        client.answer(seen.run, Other(True), "bob", id=seen.id)
    assert client.forms() == [seen]


def test_forms_are_listed_by_run_user_and_group_beyond_one_page(cluster):
    seen, run = asked(cluster, 5), cluster.start(board, ["ada"] * 100 + ["bob"])
    assert cluster.forms(group="support") == [seen]
    assert len(cluster.forms(run)) == len(cluster.forms(group="board")) == 101
    assert [each.user for each in cluster.forms(user="bob") + cluster.forms(run, user="bob")] == ["bob", "bob"]
    assert cluster.forms(run, user="bob", group="support") == cluster.forms(user="") == []


def test_an_answer_without_an_id_takes_the_users_only_form(cluster):
    client = cluster.sync_client()
    run = client.start(board, ["ada", "ada", "bob"])
    client.answer(run, YES, "Bob")
    for user in ("bob", "ada"):
        with pytest.raises(FailedPrecondition, match="Pass the id of the form"):
            client.answer(run, YES, user)
    assert [each.user for each in client.forms(run)] == ["ada", "ada"]


@workflow
def approve() -> None:
    ask(ToolApproval, group="support")


@workflow
def poll() -> None:
    ask.several(ToolApproval, group="board", count=2)


@pytest.mark.parametrize("child", [approve, poll])
def test_an_answer_without_an_id_does_not_choose_among_runs(child):
    @workflow
    def both() -> None:
        for _ in parallel([1, 2]):
            child()

    cluster = Cluster(both)
    run = cluster.start(both)
    forms = cluster.forms()
    with pytest.raises(FailedPrecondition, match="Pass the id of the form"):
        cluster.sync_client().answer(run.id, YES, "bob")
    assert cluster.forms() == forms


def looping() -> None:
    for _ in range(2):
        ask(ToolApproval, group="support")


def restarting() -> None:
    ask(ToolApproval, group="support")
    restart()


def forgetting() -> None:
    ask(ToolApproval, group="support")
    for euros in range(30):
        refund(euros)
    ask(ToolApproval, group="support")


def delegating() -> None:
    approve()
    approve()


@pytest.mark.parametrize("is_command", [False, True])
@pytest.mark.parametrize("function", [looping, restarting, forgetting, delegating])
def test_a_double_click_without_an_id_does_not_answer_the_next_form(monkeypatch, function, is_command):
    flow = workflow(keep_steps=10)(function)
    client = connect(monkeypatch, Cluster(flow)).sync_client()
    run = client.start(flow)
    if is_command:
        konik("answer", run.id, "approved=true")
        assert "Pass the id of the form" in konik("answer", run.id, "approved=true", code=1).stderr
    else:
        client.answer(run, YES, "bob")
        with pytest.raises(FailedPrecondition, match="Pass the id of the form"):
            client.answer(run, YES, "bob")
    assert len(client.forms(run)) == 1


def test_an_answer_without_an_id_does_not_reach_the_run_that_has_replaced_its_own(cluster):
    asked(cluster, 5)
    asked(cluster, 5000, if_exists="replace")
    with pytest.raises(FailedPrecondition, match="Pass the id of the form"):
        cluster.sync_client().answer("a_1", YES, "bob")


@dataclass
class Receipt:
    number: int


def test_a_form_of_another_class_and_the_seats_of_a_vote_need_no_id(monkeypatch):
    @workflow
    def settle() -> int:
        ask.several(ToolApproval, group="board", count=2)
        return ask(Receipt, group="accounts").number

    client = connect(monkeypatch, Cluster(settle)).sync_client()
    run = client.start(settle)
    konik("assign", run.id, "--user", "ada")
    assert [form.user for form in client.forms(run)] == ["ada", None]
    for user in ("ada", "bob"):
        client.answer(run, YES, user)
    konik("answer", run.id, "number=7")
    assert run.result() == 7


def test_a_filled_in_field_that_an_older_form_lacks_is_refused(cluster):
    newer = make_dataclass("ToolApproval", [("approved", bool), ("up_to", int, 0)])
    asked(cluster, 5)
    with pytest.raises(InvalidArgument, match="has no field up_to"):
        cluster.answer(newer(True, 50))
    cluster.answer(newer(True))
    assert cluster.calls == [("refund", 5)]


def test_the_command_that_konik_show_suggests_can_be_repeated(cluster, monkeypatch):
    asked(connect(monkeypatch, cluster), 5, 5000)
    command = shlex.split(re.search(r"konik\s+(answer\s+\S+)", konik("show", "a_1").stdout)[1])
    for _ in range(2):
        konik(*command, "approved=true")
    assert "already answered" in konik(*command, "approved=false", code=1).stderr
    assert cluster.calls == [("refund", 5)]
