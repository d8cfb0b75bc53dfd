"""The list of runs: its selection, its bulk jobs, its figures and its address, on three nodes."""

import re
from datetime import UTC, datetime, timedelta

import pytest
from playwright.sync_api import expect

from konik.sdk import SyncClient, sleep, task, workflow
from tests.console.browsing import answer, assert_address_keeps_list, look, refusal
from tests.console.clusters import working
from tests.polling import eventually

pytestmark = pytest.mark.slow

DAY = timedelta(days=1)
BROKEN = {"bank"}


@task(retries=0)
def debit() -> None:
    if BROKEN:
        raise ConnectionError("the bank is down")


@workflow
def idle() -> None:
    sleep(DAY)


@workflow
def collect() -> None:
    debit()


@workflow(hold_failures=DAY)
def patient() -> None:
    debit()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with working(tmp_path_factory.mktemp("selection"), 3, (idle, collect, patient), (debit,)) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def client(cluster):
    with SyncClient(cluster.addresses) as client:
        yield client


def start(client, prefix, count, of=idle):
    return [client.start(of.options(id=f"{prefix}-{number:02}")) for number in range(count)]


def remaining(client, prefix):
    return sorted(run.id for run in client.runs(idle) if run.id.startswith(prefix))


def rows(page):
    return page.locator("table.runs tbody tr")


def selected(page):
    return page.get_by_role("group", name="Selected runs").locator("span").first


def report(page):
    return page.get_by_role("region", name="Bulk jobs").get_by_role("status").first


def select_all_matching(page, count):
    expect(rows(page)).to_have_count(25)
    page.get_by_label("Select all on this page").check()
    page.get_by_role("button", name="Select all matching").click()
    expect(selected(page)).to_have_text(f"{count} selected, {count - 25} not on this page")


def test_a_deletion_of_all_matching_runs_spares_unticked_ones_a_later_one_and_a_reused_id(page, client):
    runs = start(client, "all", 30)
    page.goto("/#/runs?id=all")
    select_all_matching(page, 30)
    page.get_by_label("Choose all-01").uncheck()
    page.get_by_role("button", name="Next").click()
    page.get_by_label("Choose all-28").uncheck()
    page.get_by_role("button", name="Delete").click()
    dialog = page.get_by_role("dialog")
    expect(dialog).to_contain_text(re.compile("28 runs will be deleted.*skips its finally.*all-00, all-02,.*3 more"))
    assert page.request.post("/littlehorse.LittleHorse/DeleteWfRun", data={"id": {"id": runs[0].id}}).ok
    for id in ("all-00", "all-later"):
        client.start(idle.options(id=id))
    dialog.get_by_role("button", name="Delete").click()

    expect(report(page)).to_have_text("Finished: 27 of 28 runs deleted, 1 skipped")
    expect(page.get_by_role("region", name="Bulk jobs")).to_contain_text("all-00 skipped: the run no longer exists")
    assert remaining(client, "all") == ["all-00", "all-01", "all-28", "all-later"]


@pytest.mark.parametrize("clearing", ["button", "header"])
def test_after_clearing_all_matching_runs_one_tick_is_one_run(page, client, clearing):
    runs = start(client, clearing, 26)
    page.goto(f"/#/runs?id={clearing}")
    select_all_matching(page, 26)
    (page.get_by_role("button", name="Clear") if clearing == "button" else page.get_by_label("Select all on")).click()
    page.get_by_label(f"Choose {runs[3].id}").check()
    expect(selected(page)).to_have_text("1 selected")
    assert "No selected run is paused" in refusal(page, "Resume")
    assert "No selected run is failed or held" in refusal(page, "Rescue")
    answer(page, "Pause", {"Reason": "audit"})
    expect(report(page)).to_have_text("Finished: 1 of 1 run paused")
    assert [run.id for run in runs if run.status == "HALTED"] == [runs[3].id]
    assert runs[3].history().actions[-1].reason == "audit"


def test_ticks_last_while_the_user_turns_the_pages(page, client):
    start(client, "turned", 26)
    page.goto("/#/runs?id=turned")
    page.get_by_label("Choose turned-00").check()
    page.get_by_role("button", name="Next").click()
    page.get_by_label("Choose turned-25").check()
    expect(rows(page)).to_contain_text(["turned-25", "Not on this page, and still selected"])
    page.get_by_role("button", name="Previous").click()
    expect(rows(page)).to_have_count(26)
    expect(page.get_by_label("Choose turned-00")).to_be_checked()
    expect(selected(page)).to_have_text("2 selected")


def test_a_selected_run_that_leaves_the_live_page_stays_visible_and_other_filters_drop_it(page, client):
    leaving, _ = start(client, "live", 2)
    page.goto("/#/runs?id=live&state=running")
    page.get_by_label("Choose live-00").check()
    leaving.pause()
    expect(rows(page).last).to_contain_text(re.compile("live-00.*Not on this page, and still selected"))
    expect(page.get_by_label("Choose live-00")).to_be_checked()
    look(page, "selection")
    for state in ("paused", "running"):
        page.get_by_label("State").select_option(state)
        expect(rows(page).locator(".status")).to_have_text([state])
        expect(selected(page)).to_have_count(0)


def test_a_vain_rescue_says_so_and_no_run_counts_as_failed_after_a_good_one(page, client):
    start(client, "collect", 3, collect)
    page.goto("/#/runs?workflow=collect&state=failed")
    failed = page.locator("figcaption > span").filter(has_text="Failed").locator("b")
    for said, left in ((", 3 failed again", 3), ("", 0)):
        expect(rows(page).locator(".status")).to_have_text(["failed"] * 3)
        expect(failed).to_have_text("3")
        if not left:
            BROKEN.clear()
        page.get_by_label("Select all on this page").check()
        answer(page, "Rescue", {})
        expect(report(page)).to_have_text(f"Finished: 3 of 3 runs retried{said}")
        expect(rows(page)).to_have_count(left)
    expect(failed).to_have_text("0")

    page.get_by_role("link", name="All jobs").click()
    page.get_by_label("State").select_option("finished")
    page.reload()
    expect(page.get_by_label("State")).to_have_value("finished")
    expect(page.get_by_role("status").nth(1)).to_have_text("Finished: 3 of 3 runs retried, 3 failed again")
    look(page, "bulk-jobs")


def test_held_runs_have_a_filter(page, client):
    BROKEN.add("bank")
    start(client, "patient", 1, patient)
    page.goto("/#/runs")
    page.get_by_label("State").select_option("held")
    expect(rows(page).locator(".status")).to_have_text(["held"])


@pytest.mark.parametrize("path", ["runs", "workflows/idle"])
def test_the_filters_and_the_page_are_in_the_address(page, client, path):
    prefix = f"page{len(path)}"
    start(client, prefix, 27)
    page.goto(f"/#/{path}")
    page.get_by_label("Id", exact=True).fill(prefix)
    page.get_by_label("State").select_option("running")
    page.get_by_label(re.compile(r"^From \(")).fill("2020-01-01T10:30")
    page.get_by_role("button", name="Next").click()
    expect(rows(page)).to_have_count(2)
    assert_address_keeps_list(page)


def test_a_period_of_one_minute_has_that_minutes_runs_in_every_time_zone(page, client):
    (run,) = start(client, "minute", 1)
    started = page.request.post("/littlehorse.LittleHorse/GetWfRun", data={"id": run.id}).json()["startTime"]
    minute = datetime.fromisoformat(started).astimezone(UTC)
    with page.context.browser.new_context(timezone_id="Asia/Kolkata") as abroad:
        page.goto("/#/runs?id=minute")
        tab = abroad.new_page()
        tab.goto(page.url)
        for name in ("From", "Until"):
            tab.get_by_label(name).fill(f"{minute + timedelta(hours=5.5):%Y-%m-%dT%H:%M}")
        expect(tab).to_have_url(re.compile("until="))
        page.goto(tab.url)
    expect(page.get_by_label("Until")).to_have_value(f"{minute.astimezone():%Y-%m-%dT%H:%M}")
    expect(rows(page)).to_have_count(1)


@pytest.mark.parametrize("query", ["state=lost", "workflow=idle&version=new", "from=today", "stage=paid"])
def test_a_wrong_filter_in_the_address_is_an_error_and_lists_no_runs(page, query):
    page.goto(f"/#/runs?{query}")
    expect(page.get_by_role("alert")).to_be_visible()
    expect(rows(page)).to_have_count(0)


def test_a_job_outlives_its_page_and_its_leader_and_reaches_each_run_once(page, client, cluster):
    since = datetime.now(UTC)
    runs = client.start_many(idle, [()] * 500)
    page.goto(f"/#/runs?workflow=idle&from={since:%Y-%m-%dT%H:%M:%S.%f}Z")
    select_all_matching(page, 500)
    leader = cluster.leader()
    with page.expect_response("**/ControlWfRuns") as response:
        page.get_by_role("button", name="Pause").click()
        page.get_by_role("dialog").get_by_role("button", name="Pause").click()
    request = {"id": response.value.json()["jobs"][0]["id"]}

    def paused():
        job = page.request.post("/littlehorse.LittleHorse/GetBulkJob", data=request).json()
        return int(job["bulkControl"].get("succeeded", 0))

    before = eventually(paused, "the job has started")
    leader.kill()
    assert before < len(runs), "the job has finished before the failover"
    page.goto("/#/bulk-jobs")
    page.reload()
    expect(page.get_by_role("status").first).to_have_text("Finished: 500 of 500 runs paused", timeout=30_000)
    assert {run.id for run in client.runs(idle, status="paused", since=since)} == {run.id for run in runs}
