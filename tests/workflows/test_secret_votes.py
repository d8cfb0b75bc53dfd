"""Only the workflow learns who chose what in a secret vote."""

from collections import Counter
from dataclasses import dataclass

import pytest

from konik.api.pb.changes_pb2 import AwaitChangesRequest
from konik.api.pb.forms_pb2 import ListAnswersRequest
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, ListUserTaskRunRequest, ListVariablesRequest
from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.sdk import Answer, FailedPrecondition, NotInTime, WorkflowSyntaxError, ask, reveal, stage, task, workflow
from konik.sdk.admin.roles import ROLES
from konik.statemachine.rejection import Code
from konik.testing import Cluster
from tests.durations import DAY
from tests.unit.sdk.cli.terminal import connect, konik

CHOICE = "candidate-marker"


@dataclass
class Ballot:
    candidate: str


@task
def archive(name: str, candidate: str) -> None: ...


@task
def announce(turnout: int) -> None: ...


@workflow
def certify(votes: list[Answer[Ballot]]) -> None:
    archive(votes[0].user, votes[0].value.candidate)


@workflow
def elect(is_strict: bool) -> int:
    try:
        votes = ask.several(Ballot, group="board", count=2, secret=True, deadline=DAY)
    except NotInTime as late:
        if is_strict:
            raise
        votes = late.answers
    for vote in votes:
        name, candidate = vote.user, vote.value.candidate
        archive(name, candidate)
    certify(votes)
    turnout = sum(vote.value.candidate != "" for vote in votes)
    announce(turnout)
    return turnout


def everything_read(kit, run):
    id = run.id
    requests = [
        ("AwaitChanges", AwaitChangesRequest(name="all", after={"end_slot": 4096})),
        ("ListUserTaskRuns", ListUserTaskRunRequest(wf_run_id=id)),
        ("ListNodeRuns", ListNodeRunsRequest(wf_run_id=id)),
        ("ListVariables", ListVariablesRequest(wf_run_id=id)),
        *(("ListAnswers", ListAnswersRequest(format=format)) for format in ListAnswersRequest.Format.values()),
    ]
    read = [run.history(), run.variables, kit.incidents(), konik("show", "a").stdout]
    read += [kit.form(form.id, user=form.user) for form in kit.answers().forms]
    for method, request in requests:
        result = kit.engine.machine.query(method, "default", "anonymous", request.SerializeToString())
        assert result.code is Code.OK, result.message
        read.append(result.body)
    return str(read)


@pytest.mark.parametrize(("voters", "is_strict"), [(["ada", "bob"], False), (["ada"], False), (["ada"], True)])
def test_no_route_has_a_choice(monkeypatch, voters, is_strict):
    kit = connect(monkeypatch, Cluster(elect))
    kit.sync_client().subscribe("all")
    run = kit.start(elect.options(id="a"), is_strict)
    for voter in voters:
        kit.answer(Ballot(CHOICE), voter)
    kit.skip(2 * DAY)
    read = everything_read(kit, run)
    assert "ada" in read and CHOICE not in read
    if not is_strict:
        assert (archive.name, "ada", CHOICE) in kit.calls
        assert run.result == run.variables["turnout"] == len(voters)


def test_a_backend_reads_only_a_choice_that_it_has_entered_and_only_for_its_voter():
    kit = Cluster(elect)
    for name in ("portal", "other"):
        acls = ROLES["backend"].acls
        kit.engine.call("PutPrincipal", PutPrincipalRequest(id=name, per_tenant_acls={"default": acls}))
    kit.start(elect, False)
    id = kit.forms()[0].id
    with kit.called_by("portal"):
        kit.answer(Ballot(CHOICE), "ada", id=id)
        assert kit.form(id, user="ada").values == {"candidate": CHOICE}
        assert CHOICE not in str([kit.form(id, user="bob"), kit.answers()])
    with kit.called_by("other"):
        assert CHOICE not in str(kit.form(id, user="ada"))
        with pytest.raises(FailedPrecondition, match="already answered"):
            kit.answer(Ballot(CHOICE), "ada", id=id)


def test_the_workflow_may_show_the_outcome():
    @workflow
    def winner() -> str:
        votes = ask.several(Ballot, group="board", count=1, secret=True)
        counts = Counter(vote.value.candidate for vote in votes)
        ask(Ballot, group="chairs", title=f"Confirm {counts.most_common(1)[0][0]}", show=len(votes))
        return counts.most_common(1)[0][0]

    kit = Cluster(winner)
    run = kit.start(winner)
    kit.answer(Ballot("eve"), "ada")
    assert kit.forms()[0].title == "Confirm eve"
    kit.answer(Ballot(""), "bob")
    assert run.result == "eve"


def returns_them() -> list[Answer[Ballot]]:
    return ask.several(Ballot, group="board", count=2, secret=True)


def shows_them() -> None:
    ask(Ballot, group="chairs", show=ask.several(Ballot, group="board", count=2, secret=True))


def reveals_them() -> list[Answer[Ballot]]:
    votes = ask.several(Ballot, group="board", count=2, secret=True)
    return reveal(votes)


def returns_minutes() -> dict[str, str]:
    return {vote.user: vote.value.candidate for vote in ask.several(Ballot, group="board", count=2, secret=True)}


def returns_dissenters() -> list[str]:
    votes = ask.several(Ballot, group="board", count=2, secret=True)
    dissenters = sorted(vote.user for vote in votes if vote.value.candidate != "eve")
    return dissenters


def shows_each_choice() -> None:
    for vote in ask.several(Ballot, group="board", count=2, secret=True):
        stage(f"{vote.user}: {vote.value.candidate}")


def test_the_workflow_may_show_the_voters_and_weigh_their_choices():
    @workflow
    def weighted(shares: dict[str, int]) -> tuple[list[str], dict[str, int], list[str]]:
        votes = ask.several(Ballot, group="board", count=2, secret=True)
        tally: dict[str, int] = {}
        for vote in votes:
            tally[vote.value.candidate] = tally.get(vote.value.candidate, 0) + shares[vote.user]
        return [vote.user for vote in votes], tally, [vote.value.candidate for vote in votes if vote.user in shares]

    kit = Cluster(weighted)
    run = kit.start(weighted, {"ada": 2, "bob": 3})
    for voter in ("ada", "bob"):
        kit.answer(Ballot("eve"), voter)
    assert run.result == (["ada", "bob"], {"eve": 5}, ["eve", "eve"])


@pytest.mark.parametrize("body", [returns_them, shows_them, returns_minutes, returns_dissenters, shows_each_choice])
def test_showing_the_answers_needs_reveal(body):
    with pytest.raises(WorkflowSyntaxError, match="who chose what"):
        workflow(body).compile()
    assert workflow(reveals_them).compile()
