"""A form's files in a real S3-compatible server, from the browser's upload to a colleague's download."""

from dataclasses import dataclass
from pathlib import Path

import pytest
from playwright.sync_api import expect

from konik.sdk import File, SyncClient, ask, workflow
from tests.console.forms import button, field
from tests.processes.server_processes import Cluster
from tests.s3_server import s3_client, s3_server, use_s3

pytestmark = pytest.mark.slow

PICTURE = Path(__file__).parents[2] / "docs/images/schedule.png"
LEDGER = bytes(range(256)) * 24_000
"""It is written in two parts, and read in several chunks."""


@dataclass
class Evidence:
    photo: File
    ledger: File


@workflow
def collect() -> list[int]:
    evidence = ask(Evidence, group="clerks")
    return [evidence.photo.size, evidence.ledger.size]


@pytest.fixture(scope="module")
def endpoint(tmp_path_factory):
    with s3_server(tmp_path_factory.mktemp("s3"), "files") as url:
        yield url


@pytest.fixture(scope="module")
def cluster(endpoint, tmp_path_factory):
    with pytest.MonkeyPatch.context() as environment:
        use_s3(endpoint, environment)
        with Cluster(tmp_path_factory.mktemp("cluster"), size=1, http_files="s3://files/konik") as cluster:
            yield cluster.bootstrap()


def test_a_colleague_sees_and_downloads_what_was_uploaded(page, cluster, endpoint):
    with SyncClient(cluster.addresses) as client:
        client.deploy(collect)
        run = client.start(collect)
        page.goto(f"/#/forms/{client.forms(run)[0].id}")
        field(page, "I am").fill("ada")
        field(page, "Photo").set_input_files(PICTURE)
        expect(page.get_by_role("img", name=PICTURE.name)).to_be_visible()
        field(page, "Ledger").set_input_files({"name": "März.bin", "mimeType": "", "buffer": LEDGER})
        expect(button(page, "Remove März.bin")).to_be_visible()
        button(page, "Answer").click()
        sizes = [PICTURE.stat().st_size, len(LEDGER)]
        assert run.result(30) == sizes
    assert sorted(item["Size"] for item in s3_client(endpoint).list_objects_v2(Bucket="files")["Contents"]) == sizes

    with page.context.browser.new_page() as colleague:  # Her browser has no copy of the uploads.
        colleague.goto(page.url)
        preview = colleague.get_by_role("img", name=PICTURE.name)
        expect(preview).to_have_js_property("complete", True)
        assert preview.evaluate("image => image.naturalWidth") > 0
        with colleague.expect_download() as download:
            colleague.get_by_role("button", name="Download März.bin").click()
        assert (download.value.suggested_filename, download.value.path().read_bytes()) == ("März.bin", LEDGER)
