"""What people type at the command line is understood, or refused in one line that names the cause."""

import email
import json
import sys
import tomllib
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from google.protobuf.json_format import MessageToDict
from typer.main import get_command
from typer.testing import CliRunner

from konik.sdk import Client, SettingError, from_environment, to_value
from konik.sdk.cli.arguments import prepared
from konik.sdk.cli.commands import new
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.loader import workflows_in
from konik.sdk.cli.main import app
from konik.sdk.cli.requests import METHODS, id_of, request_of
from konik.sdk.cli.values import in_full
from konik.sdk.client.recordings import Recording
from konik.sdk.transport.connection import Connection
from tests.unit.sdk.cli.runner import refusal

PROGRAM = "from konik.sdk import workflow\n\n\n@workflow\ndef rests() -> None: ...\n"


@pytest.fixture(autouse=True)
def no_connections(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(Connection, "channel")


@pytest.mark.parametrize(
    ("method", "words", "expected"),
    [
        ("RunWf", "variables.x=1 variables.a.b=Ada", {"variables": {"x": {"int": "1"}, "a.b": {"str": "Ada"}}}),
        (
            "RunWf",
            'variables={"x":{"int":1}} major-version=1e1',
            {"variables": {"x": {"int": "1"}}, "major_version": 10},
        ),
        ("PutQuota", "acme principal=/a/b", {"tenant": {"id": "acme"}, "principal": {"id": "/a/b"}}),
        ("RescueThreadRun", "skip_current_node=Yes", {"skip_current_node": True}),
        ("SearchWfRun", "earliest_start=1701011200000", {"earliest_start": "2023-11-26T15:06:40Z"}),
        (
            "PutExternalEventDef",
            "retention_policy.seconds_after_put=1h",
            {"retention_policy": {"seconds_after_put": "3600"}},
        ),
    ],
)
def test_fields_of_a_call_are_understood(method: str, words: str, expected: dict[str, Any]) -> None:
    assert MessageToDict(request_of(METHODS[method], words.split()), preserving_proto_field_name=True) == expected


@pytest.mark.parametrize(
    ("method", "parts"),
    [
        ("GetPrincipal", "/sales/emea"),
        ("DeletePrincipal", "/sales"),
        ("GetQuota", "acme"),
        ("DeleteQuota", "acme /sales"),
        ("GetWfRun", "/a=b/"),
        ("GetNodeRun", "a/1 2 3"),
        ("GetCheckpoint", "a/b guid 1"),
        ("DeleteCorrelatedEvent", "https://shop/7/ paid"),
        ("GetScheduledWfRun", "reports/daily"),
        ("DeleteScheduledWfRun", "reports/daily"),
        ("GetLimitKey", "mail"),
        ("GetLimitKey", "mail eu/1"),
        ("DeleteWfSpec", "task:mail 1 2"),
    ],
)
def test_the_parts_of_an_id_keep_their_slashes_also_when_they_are_joined(method: str, parts: str) -> None:
    for words in (parts.split(), [parts.replace(" ", "/")]):
        assert values_in(id_of(METHODS[method], words)) == parts.split()


def values_in(message: Any) -> list[str]:
    values = [value for _, value in message.ListFields()]
    return [text for value in values for text in (values_in(value) if hasattr(value, "ListFields") else [str(value)])]


def test_ids_that_cannot_be_joined_are_separate_words_or_json() -> None:
    assert values_in(id_of(METHODS["GetExternalEvent"], ["a/b", "paid", "c/d"])) == ["a/b", "paid", "c/d"]
    assert values_in(id_of(METHODS["GetMetricWindow"], ['{"task_def_id": {"name": "mail"}}'])) == ["mail"]


@pytest.mark.parametrize(
    ("words", "cause"),
    [
        ("call PollTask", "PollTask is a stream"),
        ("call run-wff", "did you mean RunWf?"),
        ("call RunWf id=a id=b", "id is given twice"),
        ("call RunWf id.x=a", "id has no fields"),
        ("call RunWf variables.x={a:1}", "not valid JSON"),
        ("call SearchWfRun variable_filters.var_name=a", "is a list; write it as JSON"),
        ("call SearchWfSpec name=a prefix=b", "name and prefix exclude each other"),
        ("search wfRun earliest_start=9999999d", "years, 1 to 9999"),
        ("audit --since 9999999d", "years, 1 to 9999"),
        ("member add a --timeout 1M", "minutes or months"),
        ("list -o json -o yaml", "-o is given twice"),
        ("show caf\udce9", "not valid UTF-8"),
    ],
)
def test_a_mistake_is_named(words: str, cause: str) -> None:
    assert cause in refusal(*words.split())


def paths(message: Any, depth: int) -> list[str]:
    found = [field.name for field in message.fields]
    for field in message.fields:
        inner = paths(field.message_type, depth - 1) if field.message_type and depth else []
        found += [f"{field.name}.{name}" for name in ("x", *inner)]
    return found


def test_no_field_of_any_call_ends_in_a_traceback() -> None:
    outcomes = {"understood": 0, "refused": 0}
    for method in METHODS.values():
        for path in paths(method.input_type, depth=1):
            for text in ("1", "a/b/c", "9" * 30, "null", "[null]", '{"a": []}', "9999999d"):
                try:
                    request_of(method, [f"{path}={text}"])
                    outcomes["understood"] += 1
                except UsageError:
                    outcomes["refused"] += 1
    assert min(outcomes.values()) > 1000


@pytest.mark.parametrize("content", ["null", "[]", "3", "", '{"id": 1, "id": 2}', '{"variables": 3}'])
def test_a_request_file_of_another_shape_is_refused(tmp_path: Path, content: str) -> None:
    (tmp_path / "request.json").write_text(content)
    assert "is not a RunWfRequest" in refusal("call", "RunWf", "--file", str(tmp_path / "request.json"))


EMPTY_RUN = {name: list[object]() for name in "variables steps tasks events forms children changed".split()}


@pytest.mark.parametrize(
    "document", [None, {}, [], "a", {"variables": 3}, EMPTY_RUN | {"run": {}}, EMPTY_RUN | {"run": 1}]
)
def test_other_json_is_not_taken_for_a_recording(tmp_path: Path, document: object) -> None:
    (tmp_path / "run.json").write_text(json.dumps(document))
    with pytest.raises(ValueError, match="run.json: not a recording, as `konik record RUN FILE` writes it"):
        Recording.from_file(tmp_path / "run.json")


def test_a_header_that_grpc_cannot_send_is_refused() -> None:
    assert "the tenant 'zoë'" in refusal("status", LHC_TENANT_ID="zoë")
    with pytest.raises(SettingError, match="^the token contains"):
        Client(token="secret\nsecond line")


def test_variables_may_come_from_a_file_with_crlf() -> None:
    settings = from_environment({"LHC_API_HOST": "::1\r", "LHC_API_PORT": "7\r", "LHC_API_PROTOCOL": "plaintext\r"})
    assert settings["servers"] == "[::1]:7"


def test_a_tilde_is_expanded_in_paths_only(monkeypatch: pytest.MonkeyPatch) -> None:
    def expanded(line: str) -> str:
        return " ".join(prepared(get_command(app), line.split()))

    monkeypatch.setenv("HOME", "/h")
    assert expanded("call RunWf --file=~/a --certificates ~/b") == "call RunWf --file=/h/a --certificates /h/b"
    assert expanded("backups fetch ~/a ~/b") == "backups fetch /h/a /h/b"
    assert expanded("send event key ~/a") == "send event key ~/a"
    assert "/h/none" in refusal("status", KONIK_CERTIFICATES="~/none")


@pytest.mark.parametrize("name", ["email.py", "email", "wave.py", "typer.py", "my-flow.v2.py:rests", "c:/a.py", "B.PY"])
def test_a_file_of_any_name_is_loaded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", sys.path.copy())
    file = Path("email.py" if name == "email" else name.removesuffix(":rests"))
    file.parent.mkdir(exist_ok=True)
    file.write_text(PROGRAM, encoding="utf-8-sig", newline="\r\n")
    result = CliRunner().invoke(app, ["graph", name])
    assert result.exit_code == 0 and "start: " in result.output, result.output
    assert sys.modules["email"] is email and hasattr(__import__("wave"), "open")


@pytest.mark.parametrize(
    ("line", "cause"), [("import absent", "1: ModuleNotFoundError"), ("raise SystemExit(3)", "1: SystemExit")]
)
def test_a_file_that_fails_to_import_is_named(tmp_path: Path, line: str, cause: str) -> None:
    (tmp_path / "a-b.py").write_text(line)
    with pytest.raises(UsageError, match=f"a-b.py:{cause}"):
        workflows_in(str(tmp_path / "a-b.py"))


def test_values_are_printed_in_a_form_that_programs_can_read() -> None:
    assert in_full(to_value("a\nb" * 200)) == "a\nb" * 200
    assert in_full(to_value(datetime(2026, 1, 2, tzinfo=UTC))) == "2026-01-02T00:00:00+00:00"
    assert in_full(to_value(b"\xff")) == "/w=="


def test_the_version_flag_prints_the_version() -> None:
    assert CliRunner().invoke(app, ["--version"]).output == CliRunner().invoke(app, ["version"]).output


@pytest.mark.parametrize("command", ["list", "dev", "member add", "bench failover"])
def test_the_help_shows_no_type_beside_a_flag(command: str) -> None:
    shown = CliRunner().invoke(app, [*command.split(), "-h"]).output
    assert "--help" in shown and "bool" not in shown.lower()


@pytest.mark.parametrize(
    ("origin", "url"),
    [
        ({"url": "file:///src/konik", "dir_info": {}}, "file:///src/konik"),
        ({"url": "https://g.example/k", "vcs_info": {"vcs": "git", "commit_id": "ab"}}, "git+https://g.example/k@ab"),
        ({}, None),
    ],
)
def test_a_new_project_requires_konik_from_where_it_was_installed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, origin: dict[str, object], url: str | None
) -> None:
    class Installed:
        def __init__(self, name: str) -> None: ...

        def read_text(self, name: str) -> str:
            return json.dumps(origin)

    monkeypatch.setattr(new, "distribution", Installed)
    new.new(tmp_path / "My Shop")
    project = tomllib.loads((tmp_path / "My Shop" / "pyproject.toml").read_text())["project"]
    assert (project["name"], project["dependencies"]) == ("my-shop", [f"konik @ {url}"] if url else [])


def test_a_backup_into_a_directory_points_to_the_command_for_that(tmp_path: Path) -> None:
    assert f"`konik backups take {tmp_path}`" in refusal("backup", str(tmp_path))
