"""Every page that shows a held run, or what it keeps, says that it is held."""

import re
from datetime import timedelta

import pytest
from playwright.sync_api import expect

from konik.sdk import Limit, SyncClient, parallel, task, workflow
from tests.console.browsing import look, step
from tests.console.clusters import working

pytestmark = pytest.mark.slow

accounts = Limit("accounts", concurrent=1)


@task
def copy_page(page: int) -> None:
    if page < 3:
        raise ConnectionError("the archive does not answer")


@workflow(hold_failures=timedelta(days=1))
def copy(customer: str, pages: int) -> None:
    with accounts(customer):
        for page in parallel(range(pages)):
            copy_page(page)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with working(tmp_path_factory.mktemp("cluster"), 1, [copy], [copy_page]) as cluster:
        with SyncClient(cluster.addresses) as client:
            for id, customer, pages in (("short", "acme", 5), ("waiting", "acme", 5), ("long", "globex", 400)):
                client.start(copy.options(id=id), customer, pages)
        yield cluster


def test_the_home_page_and_the_navigation_count_them(page):
    page.goto("/")
    expect(page.get_by_role("navigation", name="Console").get_by_role("link", name="Incidents")).to_have_text(
        re.compile(r"Incidents\s*2$")
    )
    held = page.get_by_role("link", name="Held now")
    expect(held).to_have_text(re.compile(r"Held now\s*2$"))
    look(page, "held-home")
    held.click()
    expect(page.get_by_role("heading", level=1)).to_have_text("Incidents")


@pytest.mark.sampled(1)
@pytest.mark.parametrize(("id", "completed"), [("short", 2), ("long", 397)])
def test_a_held_branch_does_not_count_as_running(page, id, completed):
    page.goto(f"/#/runs/{id}")
    expect(page.get_by_role("region", name="Why it is held")).to_contain_text("3 branches are held")
    page.get_by_role("region", name="Graph").get_by_role("button", name=re.compile(r"^for .*held\b")).click()
    expect(page.get_by_role("group", name="Items").locator(".legend")).to_have_text(f"3 held {completed} completed")
    expect(step(page, f"task copy-page, {completed + 3}×, held")).to_be_visible()
    look(page, f"held-branches-{id}")


def test_a_limit_says_that_the_run_which_uses_it_is_held(page):
    page.goto("/#/limits/accounts/acme")
    expect(page.get_by_role("main")).to_contain_text("1 run that uses this limit is held after a failure")
    expect(page.get_by_role("region", name="Permits in use").get_by_role("row").last).to_contain_text("held")
    look(page, "held-limit")
