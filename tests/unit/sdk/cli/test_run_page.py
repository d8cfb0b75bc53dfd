"""What `konik show` says about repairs and held attempts."""

import asyncio
import io
from dataclasses import dataclass
from datetime import timedelta

import pytest
from rich.console import Console

from konik.sdk import Event, Limit, interrupt, parallel, sleep, task, timeout, wait_until, workflow
from konik.sdk.cli.run_page.page import read_page
from konik.sdk.cli.run_page.sections import sections
from konik.sdk.cli.run_page.table import steps_view
from konik.sdk.cli.run_page.waits import explanation
from konik.sdk.cli.values import shown
from konik.sdk.values.conversion import to_value
from konik.testing import Cluster
from tests.unit.sdk.cli.terminal import connect, konik


@task
def charge() -> None:
    raise ConnectionError


@workflow
def pay() -> None:
    charge()


def page_of(cluster, run):
    return asyncio.run(read_page(cluster.client(), run.read()))


@pytest.mark.parametrize("width", [80, 200])
def test_each_repair_is_a_row_after_its_step(width):
    cluster = Cluster(pay, retries=False)
    run = cluster.start(pay)
    for skip in (False, True):
        cluster.rescue_incident(cluster.incidents()[0], skip=skip)
    console = Console(file=io.StringIO(), width=width)
    console.print(steps_view(page_of(cluster, run), width))
    words = console.file.getvalue().replace(",", " ").split()
    assert [each for each in words if each in ("ERROR", "rescued", "skipped")] == [
        "ERROR",
        "rescued",
        "ERROR",
        "skipped",
    ]


def test_a_held_attempt_says_what_it_waits_for():
    cluster = Cluster(pay, retries=True)
    run = cluster.start(pay)
    cluster.pause(run)
    cluster.skip(timedelta(minutes=1))
    page = page_of(cluster, run)
    assert (
        explanation(page.waits[0], page.run)[0] == "The run is paused: attempt 2 of 4 of charge starts when it resumes."
    )


asked = Event("asked", str)


@workflow
def blocked() -> None:
    is_done = False

    @interrupt(asked)
    def answer(question: str) -> None:
        wait_until(lambda: is_done)

    sleep(timedelta(hours=1))
    is_done = True


def test_a_handler_that_waits_for_its_paused_workflow_is_explained():
    cluster = Cluster(blocked)
    cluster.interrupt(run := cluster.start(blocked), asked, "")
    (advice,) = sections(page_of(cluster, run))[-1]
    assert "needs `pauses=False`; `konik incidents blocked` lists stuck runs" in advice


@workflow
def patient(way: str, catches: bool) -> None:
    try:
        if way == "block":
            with timeout(timedelta(hours=1)):
                asked.wait("key")
        elif way == "branch":
            for key in parallel(["key"]):
                asked.wait(key, timeout=timedelta(hours=1))
        else:
            asked.wait("key", timeout=timedelta(hours=1))
    except TimeoutError:
        if not catches:
            raise


@pytest.mark.parametrize("way", ["block", "branch", "wait"])
@pytest.mark.parametrize("catches", [True, False])
def test_a_timeout_is_a_timeout_error_and_fails_its_step_only_if_it_is_not_caught(way, catches):
    cluster = Cluster(patient)
    run = cluster.start(patient, way, catches)
    cluster.skip(timedelta(hours=1))
    page, console = page_of(cluster, run), Console(file=io.StringIO(), width=80)
    console.print(steps_view(page, 80), *(line for section in sections(page) for line in section))
    shown = " ".join([console.file.getvalue(), *(each.error for each in cluster.incidents())])
    assert ("TIMED OUT" in shown, "ERROR" in shown) == (catches, not catches)
    assert "TimeoutError" in shown and "NotInTime" not in shown and "DeadlineReached" not in shown


@workflow(hold_failures=timedelta(days=3))
def holding(is_bug: bool) -> None:
    if is_bug:
        raise ValueError("a bug")
    charge()


@pytest.mark.parametrize(("is_bug", "way_on"), [(False, "`konik rescue run`"), (True, "--migrate")])
def test_a_held_run_says_why_and_what_can_be_done(is_bug, way_on):
    cluster = Cluster(holding, retries=False)
    run = cluster.start(holding.options(id="run"), is_bug)

    def shown():
        console, page = Console(file=io.StringIO(), width=200), page_of(cluster, run)
        console.print(steps_view(page, 200), *(line for section in sections(page) for line in section), sep="\n")
        return console.file.getvalue()

    error = "ValueError: a bug" if is_bug else "ConnectionError"
    assert all(each in shown() for each in ("HELD", error, "It holds this failure until", way_on, "`konik fail run`"))
    cluster.skip(timedelta(days=3))
    assert "HELD" not in shown() and "hold expired" in shown()


@workflow(hold_failures=timedelta(days=3))
def share(parts: int) -> float:
    return 12 / parts


def test_a_run_that_is_held_on_a_bad_input_is_repaired_as_its_page_says(monkeypatch):
    run = connect(monkeypatch, Cluster(share)).start(share.options(id="run"), 0)
    text = konik("show", "run").stdout
    assert text.index("`konik set run NAME=VALUE`") < text.index("`konik rescue run`")
    konik("set", "run", "parts=4", "--yes")
    konik("rescue", "-y", "run")
    assert run.result == 3


@pytest.mark.parametrize("kind", ["stored", "sealed", "stored+sealed"])
def test_an_envelope_is_shown_as_its_kind(kind):
    envelope = {f"${kind}": "one:bytes:c2VjcmV0"}
    assert shown(to_value(envelope)) == f"<{kind}>"
    assert shown(to_value({"scan": envelope, "name": "Ada"})) == f'{{"scan": <{kind}>, "name": "Ada"}}'


ledger = Limit("ledger", concurrent=1)


@workflow(hold_failures=timedelta(days=3))
def book() -> None:
    with ledger("acme"):
        charge()


def test_a_limit_says_that_the_run_which_uses_it_is_held(monkeypatch):
    cluster = connect(monkeypatch, Cluster(book, retries=False))
    for id in ("first", "second"):
        cluster.start(book.options(id=id))
    text = konik("limit", "show", "ledger", "acme").stdout
    assert "1 run that uses it is held" in text and "first (held)" in text and "second (held)" not in text


@workflow
def heavy() -> None:
    text = "a"
    while True:
        _ = text * 900_000


@pytest.mark.parametrize("flow", [heavy, pay], ids=lambda flow: flow.name)
def test_a_run_out_of_fuel_is_told_what_to_do(flow):
    cluster = Cluster(flow, retries=False)
    advice = sections(page_of(cluster, cluster.start(flow)))[-1]
    for remedy in "search a set instead of a list", "instead of `create_task`":
        assert (remedy in " ".join(advice)) == (flow is heavy)


@task
async def mail() -> None:
    raise ConnectionError


@workflow(hold_failures=timedelta(days=1))
async def mail_as_completed() -> None:
    for each in asyncio.as_completed([mail()]):
        await each


@workflow(hold_failures=timedelta(days=1))
async def mail_directly() -> None:
    await mail()


@pytest.mark.parametrize("flow", [mail_as_completed, mail_directly], ids=lambda flow: flow.name)
def test_a_held_failure_whose_call_no_rescue_repeats_is_told_to_rewind(flow):
    cluster = Cluster(flow, retries=False)
    advice = " ".join(sections(page_of(cluster, cluster.start(flow)))[-1])
    assert "It holds this failure" in advice
    assert ("a rescue would not call that task. `konik rewind" in advice) == (flow is mail_as_completed)


@dataclass
class Payment:
    id: str

    def __post_init__(self):
        self.id = f"R-{self.id}"


@task
def capture(payment: Payment) -> Payment:
    return payment


@workflow
def settle(payment: Payment) -> list[Payment]:
    return [capture(payment), Payment("b")]


def test_the_mark_of_a_final_record_is_printed_only_in_raw_messages(monkeypatch):
    cluster = connect(monkeypatch, Cluster(settle))
    run = cluster.start(settle.options(id="run"), Payment("a"))
    assert "$final" in run.read().thread_runs[0].output.json_arr

    result = '[{"id": "R-a"}, {"id": "R-b"}]'
    assert konik("result", "run").stdout == f"{result}\n"
    page = konik("show", "run").stdout
    assert f"It has returned {result}" in page and "$final" not in page
    assert "$final" in konik("show", "run", "-o", "json").stdout


def test_a_rerun_sends_the_mark_again(monkeypatch):
    connect(monkeypatch, Cluster(capture)).start(capture.options(id="job"), Payment("a"))
    assert konik("rerun", "-y", "job", "--wait").stdout.splitlines()[-1] == '{"id": "R-a"}'


def test_a_key_that_only_has_the_name_of_the_mark_is_printed():
    assert shown(to_value({"$final": 1})) == '{"$final": 1}'
