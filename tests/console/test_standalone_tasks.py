"""Tasks that start by themselves, delayed starts, and schedules with an interval."""

import json
import re
import subprocess
from dataclasses import dataclass
from decimal import Decimal
from typing import Annotated, Literal
from urllib.request import Request, urlopen

import pytest
from playwright.sync_api import expect

from konik.sdk import Sealed, SyncClient, task
from tests.console.browsing import answer, look, refusal, step
from tests.console.clusters import working

pytestmark = pytest.mark.slow

outages: list[str] = []


@task(retries=0)
def send_mail(to: str, copies: int = 1) -> str:
    if outages:
        raise ConnectionError(outages.pop())
    return f"{copies} to {to}"


@task
def check_pin(pin: Annotated[str, Sealed()]) -> bool:
    return pin.isdigit()


SIGN = "it's $HOME, `pwd` <b>\\ \x1b[0m\u202e"


@dataclass
class Parcel:
    weight: Decimal
    signs: list[Literal[SIGN]]
    carrier: str | None = "post"


@task
def weigh(parcel: Parcel) -> str:
    return f"{parcel.weight} kg by {parcel.carrier}{''.join(parcel.signs)}"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with working(tmp_path_factory.mktemp("cluster"), 1, [], [send_mail, check_pin, weigh]) as cluster:
        yield cluster


def start(page, **texts):
    page.goto("/#/workflows")
    page.get_by_role("link", name="task:send-mail").click()
    answer(page, "Start", texts)
    return page.get_by_role("heading", level=1)


def test_a_task_is_started_and_rerun(page):
    expect(start(page, to="ada")).to_contain_text("completed")
    expect(page.get_by_role("main")).to_contain_text("1 to ada")
    expect(step(page, "task send-mail, completed")).to_be_visible()
    for name in ("start", "end"):
        expect(step(page, name).locator("..")).to_have_class(re.compile("good"))
    look(page, "task")
    answer(page, "Rerun", {"copies": "2"})
    expect(page.get_by_role("main")).to_contain_text("2 to ada")
    page.get_by_role("link", name="task:send-mail").click()
    expect(page.get_by_role("region", name="Runs").locator(".runs .status")).to_have_text(["completed"] * 2)
    look(page, "task-page")


def test_the_record_of_a_task_has_typed_fields(page):
    page.goto("/#/workflows/task%3Aweigh")
    answer(page, "Start", {"Weight": "2.50"})
    expect(page.get_by_role("main")).to_contain_text("2.50 kg by post")


def test_the_curl_command_works_and_its_text_stays_text(page):
    page.goto("/#/workflows/task%3Aweigh")
    page.get_by_text("Call with curl").click()
    command = page.locator("details pre").inner_text()
    look(page, "curl")
    assert command.replace("\n", "").isprintable()
    words = subprocess.check_output(["sh", "-c", f"printf '%s\\0' {command}"], text=True)
    _, url, _, header, _, body, _ = words.split("\0")
    with urlopen(Request(url, body.encode(), dict([header.split(": ")]))) as response:
        assert json.load(response)["result"] == f"1.00 kg by post{SIGN}"


def test_a_failed_task_is_rescued_and_offers_no_repair_of_code(page):
    outages.append("the mail server is down")
    expect(start(page, to="grace")).to_contain_text("failed")
    expect(page.get_by_role("region", name="Why it failed")).to_contain_text("the mail server is down")
    repairs = page.get_by_role("button", name=re.compile("Migrate|Rewind|Set a variable"))
    expect(repairs).to_have_count(0)
    look(page, "task-failed")
    page.get_by_role("link", name="Incidents").click()
    page.get_by_role("link", name="the mail server is down").click()
    answer(page, "Rescue", {})
    expect(page.get_by_role("region", name="Bulk jobs")).to_contain_text("1 of 1")
    expect(repairs).to_have_count(0)


def test_a_rerun_keeps_the_options_of_the_start(page, cluster):
    with SyncClient(cluster.addresses) as client:
        client.start(send_mail.options(id="patient", retries=1), "alan").result(30)
    page.goto("/#/runs/patient")
    outages.append("the mail server is down")
    answer(page, "Rerun", {"to": "ken"})
    expect(page.get_by_role("main")).to_contain_text("1 to ken")
    expect(page.get_by_role("main")).not_to_contain_text("%options")


def test_a_task_with_a_sealed_input_is_not_started_with_plain_text(page):
    page.goto("/#/workflows/task%3Acheck-pin")
    assert "cannot make the Stored or Sealed values" in refusal(page, "Start")


def test_a_delayed_start_says_until_when_and_is_aborted(page):
    heading = start(page, to="barbara", Delay="1h30m")
    expect(heading).to_contain_text("delayed")
    expect(page.get_by_role("region", name="Waiting for")).to_contain_text(re.compile(r"delayed until .+\(in \d"))
    look(page, "delayed")
    page.get_by_role("navigation", name="Console").get_by_role("link", name="Runs").click()
    row = page.get_by_role("row").filter(has_text="delayed")
    expect(row).to_contain_text("Begins at")
    look(page, "delayed-list")
    row.get_by_role("link").click()
    answer(page, "Abort", {})
    expect(heading).to_contain_text("aborted")
    look(page, "delayed-aborted")


def test_a_schedule_starts_a_task_at_an_interval(page):
    page.goto("/#/schedules")
    page.get_by_role("button", name="Start a schedule").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Workflow").select_option("task:send-mail")
    for label, text in {"Minute": "2s", "Id": "often", "to": "dennis"}.items():
        dialog.get_by_label(re.compile(f"^{label}")).fill(text)
    dialog.get_by_role("button", name="Start a schedule").click()
    expect(page.get_by_role("row").filter(has_text="often")).to_contain_text(re.compile("every 2 seconds.*completed"))
    page.get_by_role("link", name="often").click()
    expect(page.get_by_role("main")).to_contain_text("every 2 seconds")
    look(page, "interval")
    answer(page, "Delete", {})
