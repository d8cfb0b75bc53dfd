"""`konik deploy --migrate`, `migrate`, `set`, `rewind` and `show --at`, against the test kit's cluster."""

import json
import re
from datetime import timedelta
from decimal import Decimal
from typing import Annotated

import pytest

from konik.api.pb.bulk_migration_pb2 import MigrateWfRunsRequest
from konik.sdk import Finding, InvalidArgument, MigrationGroup, MigrationReport, Var, sleep, workflow
from konik.sdk.cli import previews
from konik.testing import Cluster
from tests.samples import sample
from tests.unit.sdk.cli.runner import konik
from tests.unit.sdk.cli.terminal import connect
from tests.workflows import incident_workflows as incidents
from tests.workflows import masked_accounts as accounts
from tests.workflows import purchase_versions as shop

NEW = f"{shop.__name__}:buy"


@pytest.fixture
def cluster(monkeypatch):
    cluster = shop.with_runs()
    connect(monkeypatch, cluster)
    return cluster


def test_the_table_has_a_line_for_each_group():
    total, fraud = Finding("`total` changes", "orders.py:14", ""), "it has not called check_fraud"
    groups = (
        MigrationGroup("buy", "same", True, (), 8_112, ()),
        MigrationGroup("buy", "recomputed", True, (total,), 340, ()),
        MigrationGroup("buy", "differs", False, (Finding(fraud, "orders.py:17", "skip:check_fraud"),), 61, ()),
        MigrationGroup("buy", "stays", False, (), 1, ()),
    )
    assert str(MigrationReport(groups)).splitlines() == [
        "  8,112 runs move unchanged",
        "    340 move, and `total` changes                orders.py:14",
        "     61 stay: they have not called check_fraud   orders.py:17   (--accept skip:check_fraud)",
        "      1 stays, for other reasons",
    ]


def test_a_dry_run_shows_samples_and_deploys_nothing(cluster):
    shown = konik("deploy", NEW, "--migrate", "--dry-run", code=3).stdout
    assert re.search(r"4 runs move unchanged\n +such as plain-\d, plain-\d, plain-\d\n", shown)
    assert re.search(
        r"1 stays: it has not called check-fraud +\S+:\d+ +\(--accept skip:check-fraud\)\n +large\n", shown
    )
    assert "registered" not in shown and "continue unchanged" not in shown
    assert "no run needs to move" in konik("migrate", "buy").stdout


def test_a_migration_is_listed_and_cancelled(cluster):
    cluster.deploy(shop.buy)
    cluster.engine.call("MigrateWfRuns", MigrateWfRunsRequest(migrate={"wf_spec_id": {"name": "buy", "revision": 1}}))
    job = json.loads(konik("bulk", "list", "-o", "json").stdout)
    assert (job["workflow"], job["action"], job["state"], job["runs"]) == ("buy", "migrate to 0.1", "running", 0)
    assert "cancelled: the principal anonymous" in konik("bulk", "cancel", job["id"]).stdout
    assert "Couldn't find BulkJob other" in konik("bulk", "cancel", "other", code=1).stderr


def test_the_question_of_a_deploy_follows_its_dry_run(cluster):
    shown = konik("deploy", NEW, "--migrate", answer="n\n").stdout
    assert shown.index("4 runs move unchanged") < shown.index("register buy, and move these runs?")
    assert shop.revision(cluster, "plain-0") == 0


def test_the_exit_code_says_whether_runs_stay(cluster):
    result = konik("deploy", NEW, "--migrate", "--yes", "--output", "json", code=3)
    report = json.loads(result.stdout)
    assert (report["moved"], report["stayed"], report["groups"][2]["samples"]) == (6, 1, ["large"])
    assert "buy 0.1 is registered" in result.stderr
    assert "consent: skip:check-fraud" in konik("migrate", "large", "--dry-run", "-o", "yaml", code=3).stdout
    assert "1 run moves, although" in konik("migrate", "large", "--accept", "skip:check_fraud").stdout


def test_a_run_with_the_name_of_a_workflow_is_meant_unless_all_are(cluster):
    cluster.start(shop.old_buy.options(id="buy"), "o")
    konik("deploy", NEW, "--yes")
    assert "1 run moves" in konik("migrate", "buy").stdout
    assert "4 runs move" in konik("migrate", "buy", "--all", code=3).stdout


@pytest.mark.parametrize(
    ("words", "message"),
    sample(
        [
            (("deploy", NEW, "--migrate", "--accept", "skipp:check_fraud"), "did you mean skip:check_fraud?"),
            (("deploy", NEW, "--accept", "skip:check_fraud"), "--accept needs --migrate"),
            (("migrate", "by"), "there is no workflow or run by"),
            (("set", "large", "totl=1"), "has no variable 'totl'; did you mean 'total'?"),
            (("set", "large", "total=much"), "total: expected a decimal number"),
            (("set", "large", "total"), "write NAME=VALUE"),
            (("rewind", "small", "--to", "paid"), "there is no run small"),
            (("show", "large", "--at", "paid", "--watch"), "cannot be combined"),
        ],
        every=3,
    ),
)
def test_a_mistake_is_a_usage_error(cluster, words, message):
    assert message in konik(*words, code=2).stderr


def test_repairs_show_in_the_history(cluster):
    run = cluster.run(shop.old_buy, "fee-0")
    konik("set", "fee-0", "total=35.50", "is_large=true")
    assert (run.variables["total"], run.variables["is_large"]) == (Decimal("35.50"), True)
    konik("rewind", "fee-0", "--to", "approved", "--accept", "discard:approved", "--accept", "overwrite:total")
    shown = konik("show", "fee-0").stdout
    assert "set is_large, total" in shown and "rewound" in shown and "(abandoned)" in shown
    cluster.pause(run)
    konik("rewind", "fee-0", "--to", "approved", "--accept", "discard:approved")
    assert "continue after the repair" in konik("show", "fee-0").stdout


def test_a_step_shows_the_variables_that_it_has_changed(cluster):
    position = re.search(r"#(\d+)\W+approved", konik("show", "fee-0").stdout)[1]
    shown = konik("show", "fee-0", "--at", position).stdout
    assert "  fee = 1\n" in shown and "  total = 10  -> 11\n" in shown
    found = json.loads(konik("show", "fee-0", "--at", "approved", "-o", "json").stdout)
    assert found["step"]["position"] == int(position)


def desk_with(monkeypatch, flow, *seats):
    desk = incidents.with_runs(flow, *seats)
    connect(monkeypatch, desk)
    return desk, desk.incidents()[0].id[:6]


def test_the_runs_of_an_incident_get_a_value_and_are_rewound(monkeypatch):
    desk, id = desk_with(monkeypatch, incidents.share, 0, 0)
    assert "did you mean 'seats'" in konik("incidents", "set", id, "seat=4", code=2).stderr
    assert "set seats in 2 held runs of share?" in konik("incidents", "set", id, "seats=9", answer="n\n").stdout
    assert konik("incidents", "set", id, "seats=4", "--yes").stdout == "2 of 2 runs changed\n"
    refused = konik("incidents", "rewind", id, "--to", "look_up", "--yes", code=1)
    assert refused.stdout == "0 of 2 runs rewound, 2 refused\n" and "it owes" in refused.stderr
    assert (
        konik("incidents", "rewind", id, "--to", "look_up", "--compensate", "--yes").stdout == "2 of 2 runs rewound\n"
    )
    assert desk.run(incidents.share, "run-1").result == 30


def test_the_runs_of_an_incident_are_migrated(monkeypatch):
    desk, id = desk_with(monkeypatch, incidents.share, 0)
    desk.deploy(incidents.checked_share)
    assert "is not a consent" in konik("incidents", "migrate", id, "--accept", "check", code=2).stderr
    assert "accept skip:check" in konik("incidents", "migrate", id, "--yes", code=1).stderr
    shown = konik("incidents", "migrate", id, "--accept", "skip:check", answer="y\n").stdout
    assert "move 1 held run of share to version 0.1?" in shown and "1 of 1 run moved" in shown


def test_a_dry_run_covers_the_runs_of_the_incident_and_moves_none(monkeypatch):
    desk, id = desk_with(monkeypatch, incidents.share, 0, 0, 3)
    desk.deploy(incidents.checked_share)
    refused = konik("incidents", "migrate", id, "--dry-run", code=3).stdout
    assert "2 runs stay" in refused and "skip:check" in refused
    assert "2 runs move" in konik("incidents", "migrate", id, "--dry-run", "--accept", "skip:check", "--yes").stdout
    assert "2 of 2 runs moved" in konik("incidents", "migrate", id, "--accept", "skip:check", "--yes").stdout


@pytest.mark.slow
def test_a_dry_run_covers_failed_runs(monkeypatch):
    desk, _ = desk_with(monkeypatch, incidents.share, 0)
    konik("fail", "run-0", "--yes")
    desk.deploy(incidents.checked_share)
    ((id, state),) = [(each.id, each.state) for each in desk.incidents()]
    shown = konik("incidents", "migrate", id, "--dry-run", "--accept", "skip:check", code=3).stdout
    assert state == "failed" and "1 run stays: it has already compensated" in shown


def test_a_paused_run_is_halted_only_in_json(cluster):
    konik("pause", "fee-0")
    for shown in (konik("show", "fee-0").stdout, konik("list", "--status", "paused").stdout):
        assert "PAUSED" in shown and "HALTED" not in shown
    assert json.loads(konik("list", "--status", "halted", "-o", "json").stdout)["status"] == "HALTED"


def test_business_errors_are_listed_last_and_not_as_failed(monkeypatch):
    desk, id = desk_with(monkeypatch, incidents.share, -1, -1, 0)
    shown = konik("incidents").stdout
    assert shown.index("held") < shown.index("business") and "failed" not in shown
    assert [each.is_business_error for each in desk.incidents()] == [True, False]
    assert "dismiss 2 runs of share with a business error?" in konik("incidents", "abort", id, answer="n\n").stdout


def test_a_run_that_joins_an_incident_during_the_question_is_left_out(monkeypatch):
    desk, id = desk_with(monkeypatch, incidents.old_total, 1, 1)

    def confirm_late(question):
        desk.skip(timedelta(seconds=1))
        desk.start(incidents.old_total.options(id="late"), 1)
        return question.startswith("dismiss 2 ")

    monkeypatch.setattr(previews, "confirmed", confirm_late)
    konik("incidents", "abort", id)
    assert [(incident.runs, incident.latest_run) for incident in desk.incidents()] == [(1, "late")]


def test_a_deploy_names_the_failed_runs_that_it_leaves(monkeypatch):
    desk, _ = desk_with(monkeypatch, incidents.old_total, 1, 1)
    for mode in ("--dry-run", "--yes"):
        shown = konik("deploy", f"{incidents.__name__}:fixed_total", "--migrate", mode).stderr
        assert "2 runs of total have ended with ERROR" in shown and "`konik migrate total --failed`" in shown
    konik("migrate", "total", "--failed")
    assert not konik("deploy", f"{incidents.__name__}:fixed_total", "--migrate", "--yes").stderr


@workflow
def deliver(card: Annotated[str, Var(masked=True)], note: str | None, label: str) -> None:
    sleep(timedelta(days=1))


@pytest.fixture
def delivery(monkeypatch):
    desk = Cluster(deliver)
    connect(monkeypatch, desk)
    return desk.start(deliver.options(id="run"), "4242", "fragile", "new")


def test_null_clears_a_variable_that_may_be_none(delivery):
    konik("set", "run", "note=null", "label=null")
    assert (delivery.variables["note"], delivery.variables["label"]) == (None, "null")


def test_the_mask_cannot_replace_a_masked_value(delivery):
    assert "card is masked" in konik("set", "run", "card=*****", code=1).stderr
    with pytest.raises(InvalidArgument, match="card is masked"):
        delivery.set(**delivery.variables)
    konik("set", "run", "card=5555", "label=*****")
    assert delivery.variables["label"] == "*****"


def test_the_masked_fields_of_a_record_keep_their_values(monkeypatch):
    desk = connect(monkeypatch, Cluster(accounts.bill))
    run = desk.start(accounts.bill.options(id="run"), accounts.ADA)
    konik("set", "run", f"account={json.dumps(run.variables['account'] | {'limit': 600})}")
    desk.send(accounts.paid, "key", "")
    assert run.result.startswith("Ada DE02 600 4711")
