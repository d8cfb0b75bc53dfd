"""An action on many runs shows their number first, and a dry run changes nothing."""

import asyncio
import json
from datetime import UTC, datetime

import pytest
from typer.testing import CliRunner

from konik.sdk import WorkflowError, sleep, task, undo, workflow
from konik.sdk.cli.main import app
from konik.testing import Cluster
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows import incident_workflows as incidents

LATER = datetime(2100, 1, 1, tzinfo=UTC)


@task(retries=0)
def release() -> None:
    raise ConnectionError("down")


@workflow
def rest(seconds: int) -> None:
    if seconds == 99:
        undo(release)
    sleep(seconds)


@pytest.fixture
def cluster(monkeypatch):
    cluster = connect(monkeypatch, Cluster(rest, retries=False))
    for seconds in (0, 0, 0, 3600):
        cluster.start(rest, seconds)
    cluster.start(rest, 3600).abort()
    return cluster


def deletion(status="completed", name="rest"):
    return "bulk", "delete", name, "--status", status, "--until", "2100-01-01"


def left():
    return len(konik("list", "-o", "json").stdout.splitlines())


def test_a_deletion_counts_asks_and_deletes_what_it_has_counted(cluster):
    assert konik(*deletion(), "--dry-run", "--yes").stdout == "would permanently delete 3 runs of rest\n"
    assert "permanently delete 3 runs of rest?" in CliRunner().invoke(app, deletion(), input="n\n").stdout
    assert konik(*deletion(), "--since", "2099-01-01").stdout == "no run of rest matches\n"
    assert left() == 5
    assert konik(*deletion(), "--yes").stdout == "deleted 3 runs of rest\n"
    assert left() == 2


def test_a_deletion_names_a_wrong_filter(cluster):
    assert "by the status 'running'" in konik(*deletion("running"), code=2).stderr
    assert "no workflow or task rset" in konik(*deletion(name="rset"), code=2).stderr


@pytest.mark.parametrize(("dry_run", "runs"), [(True, 5), (False, 4)])
def test_the_sdk_deletes_failed_runs(cluster, dry_run, runs):
    assert asyncio.run(cluster.client().delete_runs(rest, status="failed", until=LATER, dry_run=dry_run)) == 1
    assert left() == runs


def test_a_deletion_says_which_run_it_has_kept(cluster):
    cluster.start(rest.options(id="owing"), 99).abort()
    with pytest.raises(WorkflowError, match="owing could not be deleted"):
        asyncio.run(cluster.client().delete_runs(rest, status="failed", until=LATER))


def test_the_plain_call_shows_the_count_and_asks_nothing(cluster):
    fields = "wf_spec_name=rest", "wf_run_status=completed", "earliest_start=1970-01-01Z", "latest_start=2100-01-01"
    done = konik("call", "CreateBulkJob", *(f"bulk_delete_wf_run.{each}" for each in fields))
    assert "matches 3 runs" in done.stderr and json.loads(done.stdout)["id"]


def test_a_forced_undeploy_counts_the_live_runs(cluster):
    assert "although 1 live run may then fail" in konik("undeploy", "rest", "--force", "--dry-run").stdout
    assert "only with --force" in konik("undeploy", "rest", "0.0", "--dry-run").stdout


def test_every_action_on_an_incident_has_a_dry_run(monkeypatch):
    desk = connect(monkeypatch, incidents.with_runs(incidents.share, 0, 0))
    (incident,) = desk.incidents()
    for verb, *more in map(str.split, ("abort", "fail", "rescue --skip", "set seats=1", "rewind --to look_up")):
        assert "2 held runs" in konik("incidents", verb, incident.id, *more, "--dry-run", "--yes").stdout
    for act in (desk.abort_incident, desk.fail_incident, desk.rescue_incident):
        assert act(incident, dry_run=True).total == 2
    assert desk.repair_incident(incident, set={"seats": 1}, dry_run=True).total == 2
    assert konik("bulk", "list", "-o", "json").stdout == ""
    desk.run(incidents.share, incident.latest_run).abort()
    assert desk.abort_incident(incident, dry_run=True).total == 1
