"""The command line seals, stores and opens values, against a real node."""

import base64
import json
import time
from dataclasses import dataclass
from datetime import date
from typing import Annotated

import pytest
from typer.testing import CliRunner

from konik.objectstore import names as object_names
from konik.sdk import Event, Request, Sealed, SyncClient, ask, interrupt, workflow
from konik.sdk.cli.main import app
from tests.workflows.envelopes.clinic import KEY, SECRET, Notes, Patient, Scan, Secret, echo, files

pytestmark = pytest.mark.slow

noted, asked = Event("noted", Notes), Request("asked", Notes, reply=Notes)


@dataclass
class Release:
    signature: Notes


@workflow
def intake(patient: Patient, ssn: Secret, born: Annotated[date, Sealed()], scan: Scan) -> tuple[Patient, Secret, Notes]:
    @interrupt(asked)
    def on_asked(notes: Notes) -> Notes:
        return notes

    notes = noted.wait("ada")
    ask(Release, user="ada")
    return patient, ssn, notes


@pytest.fixture
def konik(konik_server, tmp_path, monkeypatch):
    monkeypatch.setenv("KONIK_SERVERS", konik_server)
    monkeypatch.setenv("KONIK_OBJECTS", str(tmp_path / "objects"))
    monkeypatch.setenv("KONIK_SEALING_KEYS", f"one:{base64.b64encode(KEY).decode()}")
    with SyncClient(konik_server) as client:
        client.deploy(intake, echo)

    def invoke(*arguments, exit_code=0):
        done = CliRunner().invoke(app, list(arguments))
        assert done.exit_code == exit_code, (done.output, done.exception)
        return done.output.strip() or str(done.exception)

    return invoke


def test_inputs_are_converted_by_their_types_and_other_values_on_request(konik, konik_server, tmp_path):
    patient = json.dumps({"name": "Ada", "ssn": SECRET, "scan": "x-ray"})
    marked = json.dumps({"$stored+sealed": {"value": SECRET}})
    run = konik("start", "intake", f"patient={patient}", f"ssn={SECRET}", "born=1815-12-10", "scan=first")

    assert konik("request", run, "asked", marked) == SECRET
    konik("set", run, "scan=second")
    konik("send", "noted", "ada", marked)
    konik("answer", run, f"signature={marked}", "--user", "ada")

    assert json.loads(konik("result", run)) == [{"name": "Ada", "ssn": SECRET, "scan": "eC1yYXk="}, SECRET, SECRET]
    assert konik("variables", run, "ssn") == SECRET
    assert SECRET not in konik("show", run) + konik("variables", run)
    with SyncClient(konik_server) as client:
        found = client.run(intake, run).variables()
    assert (found["patient"], found["born"], found["scan"]) == (
        Patient("Ada", SECRET, b"x-ray"),
        date(1815, 12, 10),
        b"second",
    )
    assert {each.parent.name for each in files(tmp_path / "objects")} == {run, "ada"}


def test_a_retry_has_its_own_copy_of_a_file_when_the_first_run_is_collected(konik, tmp_path, monkeypatch, caplog):
    (tmp_path / "scan").write_text("x" * 2_000_000)
    first = konik("start", "echo", f"scan=@{tmp_path / 'scan'}")
    second = konik("rerun", first)
    konik("delete", first, "--yes")
    monkeypatch.setattr(object_names, "now", lambda: time.time() + 3 * 86_400)

    caplog.set_level("INFO", "konik.sdk.client.collector")
    assert konik("objects", "collect", "--once") == "removed 0 objects"
    assert "Objects kept: 2 too young" in caplog.text
    assert konik("objects", "collect", "--once", "--min-age", "2d").endswith("removed 0 objects")
    assert konik("objects", "collect", "--once", "--min-age", "2d", "--keep-unused", "0s").endswith("removed 1 object")
    assert konik("result", second) == "x" * 2_000_000


def test_a_collector_refuses_options_that_cannot_be_meant(konik):
    assert "has no unit" in konik("objects", "collect", "--keep-unused", "30", exit_code=2)
    assert "Leave out --all-tenants" in konik("objects", "collect", "--once", "--all-tenants", exit_code=2)


def test_a_schedule_needs_an_id_and_a_file_must_exist(konik, tmp_path):
    assert "needs an id" in konik("schedule", "start", "echo", "0 8 1 1 *", "scan=a", exit_code=1)
    assert "No such file" in konik("start", "echo", "scan=@/missing", exit_code=2)

    konik("schedule", "start", "echo", "0 8 1 1 *", "scan=a", "--id", "yearly")

    assert [each.parent.name for each in files(tmp_path / "objects")] == ["yearly"]
