"""`@PATH` passes a `File` in each command that takes values, against a real node."""

import base64
import json
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated

import pytest
from pydantic import BaseModel
from typer.testing import CliRunner

from konik.sdk import Event, File, Masked, Request, Sealed, SyncClient, ask, interrupt, task, workflow
from konik.sdk.cli.main import app
from tests.polling import eventually
from tests.workflows.envelopes.clinic import KEY

pytestmark = pytest.mark.slow

SCAN = File("scan.pdf", "application/pdf", 14, b"%PDF-1.4\r\n\xff\xfe\0\n")
PHOTO = File("Küche 1", "image/png", 8, b"\x89PNG\r\n\x1a\n")


class Claim(BaseModel):
    handle: File | str
    photos: list[File]


@dataclass
class Receipts:
    first: File | None = None
    more: list[File] = field(default_factory=list)
    handle: str = ""


scanned, added = Event("scanned", File), Event("added-pages", list[File])
named = Request("named", File, reply=str)


@workflow
def file_claim(scan: File, claim: Claim, extra: File | None) -> tuple[File, Claim, File | None]:
    return scan, claim, extra


@workflow
def file_secrets(masked: Masked[File], sealed: Annotated[File, Sealed()]) -> Annotated[File, Sealed()]:
    return sealed


@workflow
def collect_files(scan: File) -> tuple[File, File, list[File], Receipts]:
    more: list[File] = []

    @interrupt(added)
    def on_added(files: list[File]) -> None:
        more.extend(files)

    @interrupt(named)
    def on_named(file: File) -> str:
        return file.name

    receipts = ask(Receipts, user="ada")
    return scan, scanned.wait("ada"), more, receipts


@task
def count_pages(scan: File) -> int:
    return scan.size


@pytest.fixture
def client(konik_server, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("KONIK_SERVERS", konik_server)
    monkeypatch.setenv("KONIK_OBJECTS", str(tmp_path / "objects"))
    monkeypatch.setenv("KONIK_SEALING_KEYS", f"one:{base64.b64encode(KEY).decode()}")
    for file in SCAN, PHOTO:
        Path(file.name).write_bytes(file.content)
    with SyncClient(konik_server) as client:
        client.deploy(file_claim, file_secrets, collect_files)
        yield client


def konik(*arguments, exit_code=0):
    done = CliRunner().invoke(app, list(arguments))
    assert done.exit_code == exit_code, (done.output, done.exception)
    return done.output.strip()


def test_a_start_reads_a_file_only_in_the_place_of_one_and_a_rerun_copies_it(client):
    claim = json.dumps({"handle": "@scan.pdf", "photos": ["@Küche 1", "@scan.pdf"]})
    run = konik("start", "file-claim", "scan=@scan.pdf", f"claim={claim}", "extra=@Küche 1")
    expected = Claim(handle="@scan.pdf", photos=[PHOTO, SCAN]), PHOTO
    assert client.run(file_claim, run).result() == (SCAN, *expected)
    assert client.run(file_claim, konik("rerun", run, "scan=@Küche 1")).result() == (PHOTO, *expected)


def test_a_file_can_be_masked_or_sealed(client):
    run = konik("start", "file-secrets", "masked=@Küche 1", "sealed=@scan.pdf")
    assert client.run(file_secrets, run).result() == SCAN


def test_a_job_and_a_schedule_take_a_file(client):
    client.start(count_pages, PHOTO)
    run = konik("start", "count-pages", "scan=@scan.pdf")
    assert json.loads(konik("variables", run, "scan"))["size"] == SCAN.size
    konik("schedule", "start", "collect-files", "0 8 1 1 *", "scan=@scan.pdf", "--id", "yearly-scan")
    assert [path.read_bytes() for path in Path("objects/default/files/schedules").glob("*/*")] == [SCAN.content]


def test_repairs_events_requests_and_forms_take_files(client):
    run = konik("start", "collect-files", "scan=@scan.pdf")
    (form,) = eventually(lambda: client.forms(client.run(collect_files, run)), "the form")
    konik("set", run, "scan=@Küche 1")
    assert konik("request", run, "named", "@Küche 1") == PHOTO.name
    konik("send", "scanned", "ada", "@scan.pdf")
    konik("interrupt", run, "added-pages", '["@scan.pdf"]')
    konik("form", "save", form.id, "first=@scan.pdf", "--user", "ada")
    konik("answer", run, 'more=["@Küche 1"]', "handle=@ada", "--user", "ada")
    assert client.run(collect_files, run).result() == (PHOTO, SCAN, [SCAN], Receipts(SCAN, [PHOTO], "@ada"))


def test_a_wrong_file_is_a_usage_error(client):
    Path("broken.png").write_text("{}")
    for argument, message in (
        ("scan=@missing.pdf", "No such file"),
        ("scan=@.", "Is a directory"),
        ("scan=@broken.png", "is JSON"),
        ("scan=scan.pdf", "a file as @PATH"),
        ("claim=@scan.pdf", 'write a file as "@PATH"'),
        ('claim={"handle": "", "photos": ["scan.pdf"]}', "claim.photos[0]: expected a file as @PATH"),
    ):
        assert message in konik("start", "file-claim", argument, exit_code=2)
