"""`konik form`, and `konik answer` for people."""

import json
import re
from dataclasses import replace
from decimal import Decimal

import pytest

from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.inboxes import KEYS, TERMS, agree, bank, login, opened, runs, vote, wallet


@pytest.fixture
def cluster(monkeypatch):
    return connect(monkeypatch, bank(vote, agree))


def test_a_list_says_when_it_hides_forms(cluster):
    ids = [opened(cluster, name, days) for name, days in (("b", 2), ("a", 1), ("c", 3))]
    printed = konik("form", "--limit", "2")
    assert re.findall(r"Loan (\w) +the group credit", printed.stdout) == ["a", "b"]
    assert "has 3 forms, of which 2 are listed" in printed.stderr
    printed = konik("form", "list", "--box", "groups", "--group", "credit", "--title", "n b", "-o", "json")
    assert (json.loads(printed.stdout)["id"], printed.stderr) == (ids[0], "")
    assert konik("form", "--due-before", "1970-01-01T12:00Z").stdout == "no forms\n"
    assert "--due-before" in konik("form", "--due-before", "soon", code=2).stderr


def test_a_reviewer_works_on_a_form_under_their_own_name(cluster):
    run = cluster.start(agree, TERMS)
    id = cluster.forms()[0].id
    with login(cluster, "carol"):
        konik("form", "claim", id)
        konik("form", "save", id, "amount=7.10")
        konik("form", "save", id, "remark=fine")
        konik("form", "comment", id, "[red]\x1b[2J")
        shown = konik("form", "show", id).stdout
        assert re.search(r"(?s)carol in the group credit.*price +1.*amount +7.10 +decimal.*carol +\[red\]", shown)
        assert "\x1b" not in shown
        assert json.loads(konik("form", "show", id, "-o", "json").stdout)["schema"]["title"] == "Terms"
        konik("form", "release", id)
        konik("answer", id, "--with-draft", "rate=2")
    assert run.result == replace(TERMS, amount=Decimal("7.10"), remark="fine", rate=2.0)
    assert re.search("filled in by carol(?!,)", konik("show", run.id.id).stdout)


def test_only_a_backend_answers_as_operator_and_only_a_form_without_rules(cluster):
    first, second = opened(cluster, "a"), opened(cluster, "b")
    with cluster.called_by("portal"):
        konik("answer", first, "is_approved=true")
    with login(cluster, "carol"):
        konik("answer", second, "is_approved=true")
    assert "filled in by operator, through portal" in konik("show", "a").stdout
    assert cluster.form(second).user == "carol"
    assert "name the user" in konik("answer", cluster.start(agree, TERMS).id.id, code=1).stderr


def test_a_reviewer_sends_no_plain_data_for_a_sealed_field(monkeypatch):
    monkeypatch.setenv("KONIK_SEALING_KEYS", KEYS)
    cluster = connect(monkeypatch, bank(wallet))
    id = cluster.forms(cluster.start(wallet))[0].id
    with login(cluster, "carol"):
        assert "Stored or Sealed" in konik("answer", id, 'cards=[{"number": "1"}]', code=2).stderr
        konik("answer", id, 'cards=[{"number": {"$sealed": {"value": "1"}}}]')


def test_the_forms_of_an_absent_user_move_and_the_others_are_named(cluster):
    direct = opened(cluster, "direct", group=None, user="carol")
    opened(cluster, "claimed", 2, user="carol")
    assert konik("form", "move", "carol", "--dry-run").stdout == "would move 2 forms of carol to their groups\n"
    printed = konik("form", "move", "carol", "--yes", code=1)
    assert printed.stdout == "moved 1 form\n" and f"not moved: {direct}" in printed.stderr
    assert runs(cluster, "groups", groups=["credit"]) == "claimed"

    terms = cluster.forms(cluster.start(agree, TERMS))[0].id
    cluster.claim_form(terms, user="carol")
    assert "sam is excluded" in konik("form", "move", "carol", "--to-user", "sam", "--yes", code=1).stderr
    konik("form", "move", "carol", "--to-user", "dave", "--yes")
    assert [(x.user, x.group) for x in map(cluster.form, (direct, terms))] == [("sam", None), ("dave", "credit")]
    assert konik("form", "move", "carol").stdout == "carol has no open form\n"
