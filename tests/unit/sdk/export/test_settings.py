"""Wrong settings are refused before anything connects, and no message quotes a secret."""

import sys

import pytest
from typer.testing import CliRunner

from konik.sdk import Client
from konik.sdk.cli.main import app
from konik.sdk.export.kafka_settings import producer_settings

KAFKA = ("export", "kafka", "warehouse", "127.0.0.1:9092")
WEBHOOK = ("export", "webhook", "billing", "http://127.0.0.1/hooks")
SECRET = "whsec_" + "A" * 32


@pytest.fixture
def refused(monkeypatch, tmp_path):
    monkeypatch.setattr(Client, "channel", lambda *_: pytest.fail("the command has connected"))
    monkeypatch.chdir(tmp_path)

    def run(*arguments, file=b"", **variables):
        (tmp_path / "file").write_bytes(file)
        result = CliRunner().invoke(app, arguments, env=variables)
        assert isinstance(result.exception, SystemExit), result.exception
        assert "hunter2" not in result.output and result.output.count("\n") == 1
        return result.exit_code, result.output

    return run


def test_a_variable_takes_precedence_over_the_file(tmp_path):
    (tmp_path / "file").write_text("# SASL\n\nsasl.username = ada\r\nsasl.password=old\nssl.key.password=a=b#c\n")
    settings = producer_settings("127.0.0.1:9092", tmp_path / "file", {"KONIK_PRODUCER_SASL_PASSWORD": "new\n"})
    assert [settings[name] for name in ("sasl.username", "sasl.password", "ssl.key.password")] == [
        "ada",
        "new",
        "a=b#c",
    ]


@pytest.mark.parametrize(
    ("arguments", "given", "message"),
    [
        ((*KAFKA, "--producer-config", "file"), {"file": b"a=b\nsasl.password hunter2=="}, "line 2 of file"),
        ((*KAFKA, "--producer-config", "file"), {"file": b'sasl.password = "hunter2"'}, "line 1 of file is in quotes"),
        ((*KAFKA, "--producer-config", "file"), {"file": b"\xff"}, "file: line 1 is not valid UTF-8"),
        ((*KAFKA, "--producer-config", "file"), {"file": "a=b\r\nc".encode("utf-16")}, "line 2 of file"),
        ((*KAFKA, "--producer-config", "file"), {"file": b"topic.request.required.acks=0"}, "request.required.acks"),
        (KAFKA, {"KONIK_PRODUCER_PARTITIONER": "random"}, "setting partitioner itself"),
        ((*KAFKA, "--cluster-id", "my cluster"), {"LHC_TENANT_ID": "acme"}, "'my cluster_acme_execution' cannot name"),
        (WEBHOOK, {}, "KONIK_WEBHOOK_SECRET has no signing secret"),
        (WEBHOOK, {"KONIK_WEBHOOK_SECRET": f"{SECRET} whsec_hunter2"}, "secret 2 in KONIK_WEBHOOK_SECRET"),
        ((*WEBHOOK, "--secret-file", "file"), {"file": b"hunter2\xff" * 5}, "file: line 1 is not valid UTF-8"),
        ((*WEBHOOK, "--secret-file", "file"), {"file": f"{SECRET} hunter2".encode("utf-16")}, "secret 2 in file"),
        ((*WEBHOOK, "--secret-file", "file"), {"KONIK_WEBHOOK_SECRET": SECRET}, "remove one of them"),
        ((*WEBHOOK, "--type", "wf_run.done"), {}, "choose from wf_run.completed, wf_run.deleted"),
        (WEBHOOK[:3], {"KONIK_WEBHOOK_URL": "127.0.0.1/hunter2"}, "URL is not of the form"),
        (WEBHOOK[:3], {"KONIK_WEBHOOK_URL": "http://127.0.0.1:hunter2"}, "URL is not of the form"),
    ],
)
def test_a_wrong_setting_is_a_usage_error(refused, arguments, given, message):
    code, line = refused(*arguments, **given)
    assert code == 2 and message in line


@pytest.mark.parametrize(("arguments", "package"), [(KAFKA, "confluent_kafka"), (WEBHOOK, "standardwebhooks.webhooks")])
def test_a_missing_extra_is_named(refused, monkeypatch, arguments, package):
    monkeypatch.delitem(sys.modules, f"konik.sdk.export.{arguments[1]}", raising=False)
    monkeypatch.setitem(sys.modules, package, None)
    code, line = refused(*arguments)
    assert code == 1 and f"needs the package {package}; run pip install '.[{arguments[1]}]'" in line
