"""`NAME=@FILE` reads a file as Excel or PowerShell has saved it."""

from typing import Annotated

import pytest
from typer.testing import CliRunner

from konik.sdk import Stored, SyncClient, workflow
from konik.sdk.cli.main import app


@workflow
def take_text(given: Annotated[str, Stored()]) -> Annotated[str, Stored()]:
    return given


@workflow
def take_bytes(given: Annotated[bytes, Stored()]) -> Annotated[bytes, Stored()]:
    return given


@workflow
def take_rows(given: Annotated[list[int], Stored()]) -> Annotated[list[int], Stored()]:
    return given


@pytest.mark.parametrize("content", ["[1, 2,]", "1\n2", ""])
def test_a_file_that_is_not_json_is_refused_for_a_list(konik_server, tmp_path, monkeypatch, content):
    monkeypatch.setenv("KONIK_OBJECTS", str(tmp_path / "objects"))
    (file := tmp_path / "rows.json").write_text(content)
    with SyncClient(konik_server) as client:
        client.deploy(take_rows)
    refused = CliRunner().invoke(app, ["start", "take-rows", f"given=@{file}", "--server", konik_server])
    assert refused.exit_code == 2 and "given: invalid JSON" in refused.output


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_is_decoded_for_a_string_and_unchanged_for_bytes(konik_server, tmp_path, monkeypatch, encoding):
    monkeypatch.setenv("KONIK_OBJECTS", str(tmp_path / "objects"))
    (file := tmp_path / "ids.csv").write_text("A-1\r\nZoë", encoding)
    with SyncClient(konik_server) as client:
        client.deploy(take_text, take_bytes)
        for flow, expected in (take_text, "A-1\nZoë"), (take_bytes, file.read_bytes()):
            started = CliRunner().invoke(app, ["start", flow.name, f"given=@{file}", "--server", konik_server])
            assert client.run(flow, started.stdout.strip()).result() == expected
