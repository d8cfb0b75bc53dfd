"""`konik role` for a requester, and `konik list --started-by`."""

import json

import pytest

from tests.requesters.purchases import BOB, start
from tests.unit.sdk.cli.terminal import connect, konik


@pytest.fixture(autouse=True)
def _connected(kit, monkeypatch):
    connect(monkeypatch, kit)


def role(verb, *workflows, code=0):
    options = [word for name in workflows for word in ("--workflow", name)]
    return konik("role", verb, "requester", "--group", "staff", *options, code=code)


def rows(*command):
    return [json.loads(line) for line in konik(*command, "--output", "json").stdout.splitlines()]


def holders():
    return {row["name"]: row for row in rows("role", "list")}


def test_the_role_is_granted_and_revoked_by_workflow():
    assert "--workflow NAME" in role("grant", code=2).stderr
    konik("role", "grant", "reviewer", "--group", "staff")
    role("grant", "purchase")
    assert "now has the role requester of payroll and leave" in role("grant", "payroll", "leave").stdout
    assert "already has" in role("grant", "purchase").stdout
    assert "no longer has" in role("revoke", "payroll").stdout
    assert "did not have" in role("revoke", "payroll").stdout
    staff = holders()["staff"]
    assert (staff["roles"], staff["workflows"], staff["other_acls"]) == (
        ["reviewer", "requester"],
        ["purchase", "leave"],
        0,
    )
    role("revoke")
    assert holders()["staff"]["roles"] == ["reviewer"]


def test_runs_are_listed_by_their_starter(call):
    start(call)
    his = start(call, BOB)
    assert [run["id"]["id"] for run in rows("list", "--started-by", "bob")] == [his.id]
    assert "empty" in konik("list", "--started-by", "", code=2).stderr


def test_a_list_says_that_it_has_stopped_at_its_default_limit(call):
    start(call)
    assert konik("list").stderr == ""
    for number in range(20):
        start(call, item=str(number))
    assert "For more, pass --limit" in konik("list").stderr
    assert konik("list", "--limit", "20").stderr == ""
