"""Failed and aborted runs on a real node, as the SDK and the command line present them."""

import asyncio
import logging
import re
import shlex
import threading
from datetime import timedelta

import pytest
from typer.testing import CliRunner

from konik.sdk import (
    Client,
    RunFailed,
    SyncClient,
    Worker,
    Workflow,
    from_environment,
    parallel,
    sleep,
    task,
    undo,
    workflow,
)
from konik.sdk.builder import SpawnedThreads
from konik.sdk.cli.main import app

pytestmark = pytest.mark.slow

log = logging.getLogger(__name__)
is_broken, is_downloading = threading.Event(), threading.Event()
happened = []


@task(retries=0)
def send(to: str) -> str:
    if to != "a" and is_broken.is_set():
        raise ConnectionError("[away]")
    return to


@task(retries=0)
def recall(to: str) -> None:
    happened.append(f"recalled {to}")
    if to == "lost":
        raise LookupError("no such letter")


@task(timeout=timedelta(hours=1))
async def download() -> None:
    is_downloading.set()
    try:
        await asyncio.Event().wait()
    finally:
        await asyncio.sleep(0.05)
        happened.append("download stopped")


@workflow
def one(people: list[str]) -> str:
    return send(people[1])


@workflow
def everybody(people: list[str]) -> list[str]:
    return [send(to) for to in parallel(people)]


@workflow
def parent(people: list[str]) -> str:
    return one(people)


@workflow
def compensates(people: list[str]) -> list[str]:
    undo(recall, "a")
    undo(recall, "lost")
    log.warning("writing to %d people", len(people))
    return everybody(people)


@workflow
def drains(people: list[str]) -> None:
    while people:
        send(people.pop())


@workflow
async def downloads() -> None:
    undo(recall, "a")
    await download()


@workflow
def sleeps() -> None:
    undo(recall, "a")
    sleep(timedelta(days=1))


def in_threads(wf):
    threads = [wf.spawn_thread(lambda child, to=to: child.execute("send", to), f"to-{to}") for to in "ab"]
    wf.wait_for_threads(SpawnedThreads.from_list(*threads))


@pytest.fixture(scope="module")
def server(shared_cluster):
    """A node with these workflows and a worker for them."""
    is_ready, is_over = threading.Event(), threading.Event()

    async def work():
        async with Client(**from_environment()) as client:
            for each in (parent, compensates, drains, downloads, sleeps):
                await each.register(client)
            await Workflow("in-threads", in_threads).register(client)
            async with Worker(client, [send, recall, download], grace_s=0):
                is_ready.set()
                await asyncio.to_thread(is_over.wait)

    worker = threading.Thread(target=lambda: asyncio.run(work()))
    worker.start()
    try:
        assert is_ready.wait(60)
        yield shared_cluster.addresses[0]
    finally:
        is_over.set()
        worker.join()


@pytest.fixture
def client(server):
    is_broken.set()
    happened.clear()
    with SyncClient(**from_environment()) as client:
        yield client


@pytest.fixture
def konik(server):
    def run(command, *words):
        ended = CliRunner().invoke(app, [command, "--server", server, *words])
        assert ended.exit_code == 0, ended.output
        return ended.output.strip()

    return run


def failure_of(run):
    with pytest.raises(RunFailed) as caught:
        run.result()
    return caught.value


def follow_the_advice(konik, id):
    page = konik("show", id, "--watch")
    is_broken.clear()
    commands = re.findall("`konik (rescue [^`]*)`", page)
    assert commands, page
    for command in commands:
        konik(*shlex.split(command))
    assert "COMPLETED" in konik("show", id, "--watch").splitlines()[0]


@pytest.mark.parametrize("flow", [one, everybody, parent], ids=lambda each: each.name)
def test_the_rescue_that_is_offered_works(client, konik, flow):
    follow_the_advice(konik, client.start(flow, ["a", "b", "c"]).id)


def test_so_does_the_one_for_the_threads_of_a_built_workflow(client, konik):
    id = konik("start", "in-threads")
    follow_the_advice(konik, id)


def test_a_compensated_run_begins_with_its_original_cause(client, konik):
    run = client.start(compensates, ["a", "b"])
    cause = f"ConnectionError: [away] (test_failures_and_aborts.py:{everybody.function.__code__.co_firstlineno + 2})"
    failed = failure_of(run)
    assert str(failed).splitlines()[0] == cause
    assert [(name, str(each.text)) for name, each in failed.failed_compensations] == [("recall", "no such letter")]
    assert (run.status, failed.failure) == ("ERROR", "TASK_FAILURE")

    page = konik("show", run.id)
    assert page.splitlines()[0] == cause
    for part in (
        "writing to 2 people",
        "send has failed: TASK_FAILURE\n  in thread 2, one of the 2 branches of parallel\n  in the child workflow",
        "to = b",
        "Compensations: 1 succeeded, 1 failed\n  recall failed: LookupError: no such letter",
        "recall (undo)",
        f"`konik rescue {run.id} --compensations` repeats them",
        f"cannot be rescued. `konik rerun {run.id}`",
    ):
        assert part in page
    assert not re.search(f"konik rescue (?!{run.id} --compensations)|NOP|%|workflow's code", page)


def test_an_error_in_the_workflows_code_is_shown_with_its_line(client, konik):
    page = konik("show", client.start(one, []).id, "--watch")
    assert page.startswith("IndexError: list index out of range (test_failures_and_aborts.py:")
    assert "konik rescue" not in page


def test_a_retry_gets_an_input_as_it_was_before_the_run_changed_it(client, konik):
    first = client.start(drains, ["b", "a"])
    failure_of(first)
    assert konik("show", konik("rerun", first.id), "--watch").count("│ send ") == 2


def test_an_abort_cancels_the_running_task_before_it_compensates(client):
    run = client.start(downloads)
    assert is_downloading.wait(30)
    run.abort("wrong file")
    failed = failure_of(run)
    assert (failed.failure, failed.cause.classes[0], failed.cause.text) == ("aborted", "Aborted", "wrong file")
    assert happened == ["download stopped", "recalled a"]


def test_a_run_is_paused_resumed_and_terminated(client):
    run = client.start(sleeps)
    run.pause()
    assert run.status == "HALTED"
    run.resume()
    assert run.status == "RUNNING"
    run.terminate()
    assert (failure_of(run).failure, happened) == ("terminated", [])


@pytest.mark.parametrize(("command", "kind", "calls"), [("abort", "Aborted", 1), ("terminate", "Terminated", 0)])
def test_the_command_line_ends_a_run(client, konik, command, kind, calls):
    id = client.start(sleeps).id
    assert konik(command, id, "--reason", "no longer needed") == ""
    page = konik("show", id, "--watch")
    assert page.startswith(f"{kind}: no longer needed")
    assert len(happened) == calls
    assert "has already finished with EXCEPTION" in konik(command, id)
