"""The Find page shows whole values, and its address is its state."""

from collections.abc import Iterator

import pytest
from playwright.sync_api import Page, expect

from konik.sdk import task, workflow
from tests.console.browsing import begin, look
from tests.console.clusters import working
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

REPORT = "The water came through the ceiling while nobody was at home, and it ruined the piano of Mr Ødegård. " * 2


@task
def notify() -> None:
    pass


@workflow
def inspection(tenant: str) -> None:
    pass


@workflow
def damage(report: str) -> None:
    inspection("Nora O'Dowd")
    notify()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with working(tmp_path_factory.mktemp("cluster"), 1, (inspection, damage), (notify,)) as cluster:
        yield cluster


def find(page: Page, text: str) -> None:
    page.get_by_role("searchbox", name="Find").fill(text)
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", level=1)).to_contain_text(text)


def test_the_text_the_workflow_and_the_page_survive_a_reload_and_back(page: Page) -> None:
    for number in range(27):
        begin(page, "inspection", f"flat-{number:02}", tenant={"str": "Jörg B. Müller-Kjærby"})
    begin(page, "damage", "leak", report={"str": "Jörg Kjærby has called"})
    page.goto("/#/runs")
    find(page, "kjaerby / jorg?")
    page.get_by_label("Workflow").select_option("inspection")
    expect(page.locator("mark")).to_have_text(["Jörg B. Müller-Kjærby"] * 25)
    page.get_by_role("button", name="Next").click()

    def expect_second_page() -> None:
        expect(page.locator("tbody").get_by_role("link")).to_have_text(["flat-01", "flat-00"])
        expect(page.get_by_role("searchbox", name="Find")).to_have_value("kjaerby / jorg?")
        expect(page.get_by_label("Workflow")).to_have_value("inspection")

    expect_second_page()
    page.reload()
    expect_second_page()
    page.get_by_role("link", name="flat-00").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("flat-00")
    page.go_back()
    expect_second_page()


def test_a_child_is_found_by_the_id_that_its_parent_shows(page: Page) -> None:
    begin(page, "damage", "flood", report={"str": REPORT})
    page.goto("/#/runs")
    find(page, "odegard piano")
    expect(page.locator("mark")).to_have_text([REPORT])
    look(page, "find-long-text")
    page.get_by_role("link", name="flood").click()
    shown = page.get_by_role("row").filter(has_text="Nora O'Dowd").locator(".id").inner_text()
    find(page, shown)
    expect(page.locator("mark")).to_have_text([shown])
    expect(page.locator("tbody").get_by_role("link")).to_have_text(["Nora O'Dowd"])
