"""The page of a run that is held at a lost result."""

from dataclasses import dataclass

import pytest
from playwright.sync_api import expect

from konik.sdk import SyncClient, task, workflow
from tests.console.browsing import step
from tests.console.clusters import working

pytestmark = pytest.mark.slow


@dataclass
class Payment:
    id: str

    def __post_init__(self):
        self.id = f"R-{self.id}"


@task
def capture(payments: list[Payment]) -> str:
    return object()


@workflow
def settle(payment: Payment) -> str:
    return capture([payment, Payment("b")])


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with working(tmp_path_factory.mktemp("cluster"), 1, [settle], [capture]) as cluster:
        with SyncClient(cluster.addresses) as client:
            client.start(settle.options(id="lost"), Payment("a"))
        yield cluster


def test_it_says_how_to_continue_and_shows_records_without_their_marks(page):
    page.goto("/#/runs/lost")
    held = page.get_by_role("region", name="Why it is held")
    expect(held).to_contain_text("The task has done its work. Rescue runs it again, with the same idempotency key.")
    expect(held).to_contain_text("run konik rescue RUN --result JSON.")

    step(page, "task capture, held").click()
    expect(page.get_by_role("main")).to_contain_text('[{"id": "R-a"}, {"id": "R-b"}]')
    expect(page.get_by_role("main")).not_to_contain_text("$final")
