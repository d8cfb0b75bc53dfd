"""The pages of limits, and what a run says while it waits for one."""

from datetime import timedelta

import pytest
from playwright.sync_api import expect

from konik.sdk import Limit, SyncClient, workflow
from tests.console.browsing import answer, serious, take
from tests.console.clusters import working
from tests.console.limited_workflows import done, sync, unused

HOSTILE = "<img src=x onerror=alert(1)>/acme"


ledger = Limit("ledger", concurrent=1)


@workflow(hold_failures=timedelta(hours=1))
def divide(parts: int) -> None:
    with ledger("acme"):
        done.wait(str(1 / parts))


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with working(tmp_path_factory.mktemp("cluster"), 1, [sync, divide], [unused]) as cluster:
        yield cluster


@pytest.mark.slow
def test_a_waiting_run_leads_to_its_key_where_an_operator_raises_the_limit(page, cluster, images):
    with SyncClient(cluster.addresses) as client:
        for number in range(4):
            client.start(sync.options(id=f"import-{number}"), "acme", priority=int(number == 3))
        client.start(sync, HOSTILE)
    page.goto("/#/runs/import-1")
    waiting = page.get_by_role("region", name="Waiting for")
    expect(waiting).to_contain_text("Waits for the limit imports with the key acme, behind 1.")
    waiting.get_by_role("link", name="imports").click()
    holders, waiters = (
        page.get_by_role("region", name=name).get_by_role("link") for name in ("Permits in use", "Waiters")
    )
    expect(waiters).to_have_text(["import-3", "import-1", "import-2"])
    assert serious(page) == []
    take(page, images / "limit.png")
    answer(page, "Set", {"At once": "3"})
    expect(holders).to_have_count(3)

    page.get_by_role("link", name="imports", exact=True).click()
    answer(page, "Set", {"At once": "0"})
    expect(page.get_by_role("row").filter(has_text="3 at once")).to_contain_text("acme")
    page.get_by_role("link", name=HOSTILE).click()
    expect(holders).to_have_count(1)
    page.goto("/#/limits")
    expect(page.get_by_role("row").filter(has_text="imports")).to_contain_text("paused")
    assert serious(page) == []

    page.get_by_role("link", name="imports", exact=True).click()
    page.get_by_role("button", name="Set", exact=True).click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("At once").fill("1")
    dialog.get_by_label("Starts per period").fill("10")
    dialog.get_by_role("button", name="Set", exact=True).click()
    expect(page.get_by_role("main")).to_contain_text("(strict)")


@pytest.mark.slow
def test_an_incident_leads_to_the_waiters_for_its_lock(page, cluster):
    with SyncClient(cluster.addresses) as client:
        for parts in range(2):
            client.start(divide.options(id=f"divide-{parts}"), parts)
    page.goto("/#/incidents")
    page.get_by_role("link", name="division by zero").click()
    page.get_by_role("link", name="see who waits").click()
    expect(page.get_by_role("region", name="Waiters").get_by_role("link")).to_have_text(["divide-1"])
