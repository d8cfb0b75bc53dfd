"""An operator finds what waits, and steers it."""

import asyncio
import re
from datetime import timedelta
from threading import Event

import pytest
from playwright.sync_api import expect

from konik.sdk import Limit, SyncClient, Worker, task
from tests.console.browsing import answer, look, take
from tests.console.clusters import working
from tests.unit.sdk.cli.terminal import konik

pytestmark = pytest.mark.slow

INCIDENT_MS_MAX = 90_000
rendered = Event()


@task(queue="mail")
def send_mail(to: str, subject: str = "Welcome") -> None:
    pass


@task(limit=Limit("renderer", concurrent=1), timeout=timedelta(minutes=10))
async def render(report: str) -> None:
    await asyncio.to_thread(rendered.wait)


@task
def index(document):
    return repr(document)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with working(tmp_path_factory.mktemp("cluster"), 1, [], [send_mail, render, index]) as cluster:
        yield cluster
        rendered.set()


@pytest.fixture
def client(cluster):
    with SyncClient(cluster.addresses) as client:
        yield client


def question(page, action, expected):
    page.get_by_role("button", name=action, exact=True).click()
    expect(page.get_by_role("dialog")).to_contain_text(expected)
    look(page, f"queues-{action.lower()}")
    page.get_by_role("dialog").get_by_role("button", name="Close").click()


def test_a_growing_backlog_leads_to_the_worker_and_its_call(page, client):
    client.start(render, "January")
    page.goto("/")
    growing = page.get_by_role("region", name="Queues that need attention").get_by_role("row", name="growing")
    for number in range(60):
        client.start(render, f"week {number}")
        page.wait_for_timeout(1000)
        if growing.count():
            break
    expect(growing).to_contain_text("a minute")
    page.get_by_label("State").select_option("running a task")
    expect(page.locator(".runs tbody tr")).to_have_text([re.compile("January.*running")])
    page.goto("/#/queues/render/default")
    page.get_by_role("button", name="Running 1").click()
    calls = page.get_by_role("table", name="Calls")
    calls.get_by_role("link", name=re.compile(r":\d+:")).click()
    expect(page.get_by_role("region", name="Running now")).to_contain_text("January")
    expect(page.get_by_role("heading", level=1)).to_contain_text("live")
    look(page, "queues-worker")


def test_a_misspelt_queue_is_found_from_the_first_page_and_its_jobs_are_moved(page, client, cluster, images):
    client.start(send_mail.options(delay=timedelta(days=1)), "alan@example.com")
    jobs = [client.start(send_mail.options(queue="mial"), f"user{n}@example.com") for n in range(5)]
    page.goto("/#/incidents")
    expect(page.get_by_role("row", name="no worker")).to_contain_text("queue mial", timeout=INCIDENT_MS_MAX)
    look(page, "queues-incident")
    for command, said in {"status": "The nodes are healthy.", "incidents": "no worker", "queue": "no worker"}.items():
        shown = client.wait_for(asyncio.to_thread(konik, command, "--server", cluster.addresses[0])).stdout
        assert "queue mial" in shown and said in shown and "No problems" not in shown
    for path in ("workers", "queues"):
        page.goto(f"/#/{path}")
        expect(page.get_by_role("heading", level=1)).to_have_text(path.title())
        expect(page.get_by_role("main")).to_contain_text(re.compile("wait for a worker1.*mial"))
        look(page, f"queues-{path}")
    take(page, images / "queues.png")

    page.goto("/")
    backlog = page.get_by_role("region", name="Queues that need attention").get_by_role("row", name="mial")
    expect(backlog).to_contain_text("no worker")
    expect(page.get_by_role("row", name="user4@example.com")).to_contain_text("queued")
    look(page, "queues-first")
    backlog.get_by_role("link").click()
    expect(page.get_by_role("table", name="Calls")).to_contain_text("user0@example.com")
    look(page, "queues-misspelt")
    question(page, "Move", re.compile("5 waiting calls.*Workers serve mail"))
    answer(page, "Move", {"To the queue": "mail"})
    expect(page.get_by_role("status")).to_have_text("Finished: 5 of 5 calls moved to mail")
    assert [job.result(30) for job in jobs] == [None] * 5
    assert client.incidents() == []


def test_a_task_is_paused_and_its_jobs_are_counted_before_they_are_aborted_and_deleted(page, client):
    page.goto("/#/queues")
    page.get_by_role("combobox", name="Task").select_option("index")
    answer(page, "Pause", {})
    client.start_many(index, [(number,) for number in range(30)])
    question(page, "Abort", "30 waiting jobs in all queues of index")
    answer(page, "Abort", {})
    expect(page.get_by_role("status")).to_have_text("Finished: 30 of 30 jobs aborted")
    answer(page, "Resume", {})
    assert client.start(index, "kept").result(30) == "'kept'"

    page.goto("/#/runs")
    page.get_by_label("State").select_option("business error, aborted or terminated")
    expect(page.locator(".runs .status")).to_have_text(["aborted"] * 25)
    page.get_by_label("Select all on this page").check()
    page.get_by_role("button", name="Select all matching").click()
    question(page, "Delete", "30 runs will be deleted")
    answer(page, "Delete", {})
    expect(page.get_by_role("status")).to_have_text("Finished: 30 of 30 runs deleted")
    assert len(list(client.runs(index))) == 1


def test_a_job_is_started_with_json_and_found_by_its_argument(page):
    for typed, returned in (("[1]", "[1]"), ("memo", "'memo'")):
        page.goto("/#/workflows/task%3Aindex")
        answer(page, "Start", {"document": typed})
        expect(page.get_by_role("main")).to_contain_text(f"Result{returned}")
    page.goto("/#/workflows/task%3Aindex")
    page.get_by_label("Where").fill("document=memo")
    page.get_by_label("Where").press("Enter")
    expect(page.locator(".runs tbody tr")).to_have_text([re.compile("memo")])


def test_a_worker_that_has_exited_is_gone(page, client):
    worker = Worker(client.client, [index], worker_id="brief")
    client.wait_for(worker.__aenter__())
    page.goto("/#/workers/brief")
    expect(page.get_by_role("heading", level=1)).to_have_text("brief live")
    client.wait_for(worker.__aexit__(None, None, None))
    expect(page.get_by_role("heading", level=1)).to_have_text("brief gone")
