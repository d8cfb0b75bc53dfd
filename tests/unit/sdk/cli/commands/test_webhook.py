"""`konik deploy` registers every webhook that it loads, and `konik incidents` sends a delivery again."""

import re
import sys

import pytest
from typer.testing import CliRunner

from konik.sdk.cli.main import app
from konik.testing import Cluster
from tests.unit.sdk.cli.terminal import connect

WORKFLOW = """
from konik.sdk import Event, workflow

paid = Event("paid", int)

@workflow
def buy() -> int:
    return paid.wait("a")
"""
WEBHOOK = """
from konik.sdk import Event, Webhook

Webhook("bank", paid := Event("paid", int), signature="stripe", key="{key}", content="cents")
"""


@pytest.fixture
def konik(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    connect(monkeypatch, Cluster())
    (tmp_path / "hooked_shop.py").write_text(WORKFLOW)
    (tmp_path / "hooked_bank.py").write_text(WEBHOOK.format(key="id"))
    (tmp_path / "body.json").write_text('{"order": "a", "cents": 5}\r\n', "utf-8-sig")

    def run(line, exit_code=0):
        done = CliRunner().invoke(app, line.split(), input="y\n", catch_exceptions=False)
        assert done.exit_code == exit_code, done.output
        return done.output

    yield run
    for name in ("hooked_shop", "hooked_bank", "hooked_fix"):
        sys.modules.pop(name, None)


def test_a_webhook_in_a_file_of_its_own_is_deployed_corrected_and_deleted(konik, tmp_path):
    assert "webhook bank is new or changes" in konik("deploy . --dry-run")
    assert "bank" not in konik("webhook list")
    assert "no address until the nodes have the setting `public`, and the secret file default.bank" in konik("deploy .")
    assert "webhook bank is new" not in konik("deploy .")
    assert konik("webhook send bank body.json", 1).startswith("failed: the key is missing")
    konik("start buy --id run")
    (tmp_path / "hooked_fix.py").write_text(WEBHOOK.format(key="order"))
    assert "register the webhook bank?" in konik("deploy hooked_fix.py")
    (incident,) = re.findall(r'"id": "(\w+)"', konik("incidents list --output json"))
    assert "1 of the deliveries to webhook:bank" in konik(f"incidents rescue {incident}")
    assert konik("result run") == "5\n"
    konik("webhook delete bank")
    assert "bank" not in konik("webhook list")
