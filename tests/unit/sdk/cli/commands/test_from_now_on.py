"""`--from-now-on`, and switches in `konik show` and `konik list`, against the test kit's cluster."""

import json
import re

import pytest

from konik.sdk import workflow
from konik.sdk.admin.roles import ROLES
from tests.durations import MONTH
from tests.security.principals import act_with
from tests.unit.sdk.cli.runner import konik as konik_with_input
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows import billing
from tests.workflows.billing import CARD, total_next_month
from tests.workflows.switches import periods


@pytest.fixture
def cluster(monkeypatch):
    return connect(monkeypatch, billing.subscribed())


def deploy(name, *options, code=0):
    return konik("deploy", f"{billing.__name__}:{name}", "--yes", *options, code=code)


def test_the_report_classifies_the_variables_once_and_before_the_registration(cluster):
    shown = re.sub(r"\S+\.py:\d+", "PLACE", deploy("repriced", "--from-now-on").stdout)
    assert shown.splitlines()[-5:] == [
        "subscription: 1 run takes the new code at the next round of `while True`    PLACE",
        "  kept         paid_total",
        "  recomputed   price                                                        PLACE",
        "  new          reminders = 0                                                PLACE",
        "subscription 0.1 is registered",
    ]
    assert total_next_month(cluster) == 22


def test_an_obstacle_is_shown_before_the_question(cluster):
    shown = konik_with_input("deploy", f"{billing.__name__}:with_fee", "--from-now-on", answer="n\n").stdout
    assert re.search(r"1 run keeps the old code\n.*because .*`fee`.*register subscription\?", shown, re.DOTALL)
    assert "is registered" not in shown


def test_code_that_a_worker_has_registered_reaches_the_runs_only_after_the_question(cluster):
    cluster.sync_client().register(billing.always)
    for answer, total in (("n\n", 20), ("y\n", 32)):
        assert "switch these runs?" in konik_with_input("deploy", f"{billing.__name__}:always", answer=answer).stdout
        assert total_next_month(cluster) == total


def test_the_exit_code_and_the_document_say_whether_runs_stay(cluster):
    assert "(--accept skip:charge)" in deploy("in_arrears", "--from-now-on", "--dry-run", code=3).stdout
    report = json.loads(deploy("in_arrears", "--from-now-on", "-o", "json", code=3).stdout)
    assert (report["moved"], report["stayed"], report["groups"][0]["loops"][0]["source"]) == (0, 1, "while True")
    assert re.search(r"It cannot switch to version 0.1.*\n.*--accept skip:charge", konik("show", "ada").stdout)
    assert "moved: 1" in konik("migrate", "subscription", "--from-now-on", "--accept=skip:charge", "-o", "yaml").stdout
    assert "It will switch" in konik("show", "ada").stdout


def test_a_rollback_brings_switched_runs_back(cluster):
    deploy("repriced", "--from-now-on")
    cluster.skip(MONTH)
    assert "dropped      reminders" in konik("rollback", "subscription", "--from-now-on", "--dry-run").stdout
    assert total_next_month(cluster) == 34
    assert json.loads(konik("rollback", "subscription", "--from-now-on", "--yes", "-o", "json").stdout)["moved"] == 1
    assert total_next_month(cluster) == 44
    assert re.findall(r"from (\S+) to (\S+), at", konik("show", "ada").stdout) == [("0.0", "0.1"), ("0.1", "0.2")]


def test_a_run_shows_its_pending_switch_and_then_the_carried_values(cluster, tmp_path):
    deploy("repriced", "--from-now-on")
    assert "It will switch to version 0.1 at the next round of its loop." in konik("show", "ada").stdout
    assert "ada" in konik("list", "subscription", "--version", "0.0").stdout
    cluster.skip(MONTH)
    assert "ada" not in konik("list", "subscription", "--version", "0.0").stdout
    shown, document = konik("show", "ada").stdout, konik("show", "ada", "-o", "json").stdout
    for line in ("switch to version 0.1", "kept +paid_total = 10", "recomputed +price = 12", "new +reminders = 0"):
        assert re.search(line, shown)
    assert "It will switch" not in shown and CARD not in shown + document
    assert json.loads(document)["switches"][0]["variables"]["card"] == {"str": "*****"}
    assert "it has switched" in konik("record", "ada", str(tmp_path / "run.json"), code=1).stderr


def listen(step: int) -> None:
    count = 0
    while billing.said.wait("room"):
        count += step


def listener(step):
    @workflow
    def room(count: int) -> int:
        listen(step)
        return count

    return room


def test_a_switch_at_a_wait_in_a_helper_precedes_that_wait_and_shows_no_value_of_a_namesake(cluster):
    cluster.deploy(old := listener(1))
    cluster.start(old.options(id="room"), 77)
    cluster.send(billing.said, "room", "hello")
    cluster.skip(MONTH)
    cluster.deploy(listener(2), from_now_on=True)
    shown = konik("show", "room").stdout
    assert "kept         count (in a helper)\n" in shown
    assert shown.index("switch to version 0.1") < shown.rindex("RUNNING")


def test_a_run_shows_why_it_has_not_switched(cluster):
    cluster.start(billing.old.options(id="empty"), CARD, 0)
    deploy("repriced", "--from-now-on")
    cluster.skip(MONTH)
    assert re.search("cannot switch to version 0.1.*\n.*ZeroDivisionError", konik("show", "empty").stdout)


@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("deploy billing.py --from-now-on --migrate", "either --migrate"),
        ("migrate ada --from-now-on", "applies to all runs of a workflow"),
        ("migrate subscription --from-now-on --failed", "no next round"),
        ("rollback subscription --accept skip:charge", "--accept needs --from-now-on"),
        ("list --version 0.0", "name the workflow"),
    ],
)
def test_wrong_options_are_refused(cluster, command, message):
    assert message in konik(*command.split(), code=2).stderr


def test_a_consent_that_no_run_would_wait_for_is_needed_before_the_registration(monkeypatch):
    connect(monkeypatch, periods.started(periods.chain(periods.in_arrears)))
    command = "deploy", f"{periods.__name__}:chain_in_advance", "--yes", "--from-now-on"
    assert "--accept again:charge" in konik(*command, code=1).stderr
    assert "billing 0.1 is registered" in konik(*command, "--accept", "again:charge").stdout


@pytest.mark.parametrize(
    ("acls", "message"),
    [
        (ROLES["deployer"].acls.acls, "--from-now-on --accept again:charge"),
        ([{"resources": ["ACL_ALL_RESOURCES"], "allowed_actions": ["READ", "WRITE_METADATA"]}], "REPAIR"),
    ],
)
def test_a_plain_deploy_refuses_a_repeated_step_also_if_it_may_not_check(monkeypatch, acls, message):
    cluster = connect(monkeypatch, periods.started(periods.chain(periods.in_arrears)))
    command = "deploy", f"{periods.__name__}:chain_in_advance", "--yes"
    act_with(cluster, *acls)
    assert message in konik(*command, code=1).stderr
    assert "billing 0.1 is registered" in konik(*command, "--force").stdout
