"""A worker with child processes, against a scripted node."""

import logging
import os
import signal

import psutil
import pytest

from konik.api.pb.enums_pb2 import TASK_FAILED, TASK_SUCCESS
from konik.sdk import Interceptor, Worker, WorkerError, task
from konik.sdk.language.task_context import CANCELLED
from konik.sdk.worker.processes import handles, pool
from tests.polling import until
from tests.unit.sdk.worker import child_tasks
from tests.unit.sdk.worker.child_tasks import act, note, notes, resources
from tests.unit.sdk.worker.process_workers import report, result
from tests.unit.sdk.worker.process_workers import working as working

pytestmark = pytest.mark.asyncio
slow = pytest.mark.slow


def have_ended(name):
    return not any(map(child_tasks.is_running, notes(name)))


@pytest.mark.slow
async def test_a_crash_fails_only_its_own_attempt_and_says_why(working):
    async with working(processes=2) as stream:
        stream.put("neighbour", "wait")
        await until(lambda: notes("waiting"))
        for action, text in [("exit", "exited with code 3"), ("kill", "SIGKILL"), ("segfault", "SIGSEGV")]:
            crash = await report(stream, action)
            assert crash.status == TASK_FAILED and text in crash.error.message
        assert crash.log_output.str.index("in act") < crash.log_output.str.index("in segfault")
        await until(lambda: have_ended("descendants"))
        note("released")
        assert (await stream.reports.get()).status == TASK_SUCCESS


async def test_the_context_and_the_logging_of_the_worker_reach_a_child(working, caplog):
    caplog.set_level(logging.DEBUG, "shop")
    async with working() as stream:
        stream.put("aborted", "beat")
        await until(lambda: notes("waiting"))
        stream.cancel("aborted")
        assert (await stream.reports.get()).error.message == CANCELLED
        assert await result(stream, "use_context") == [False, "plain", "async"]
    assert [piece for each in stream.messages for chunk in each.chunks for piece in chunk.pieces] == ["1", "2"]
    (record,) = (each for each in caplog.records if each.name == "shop")
    assert (record.getMessage(), record.order) == ("sold 3", 7) and "KeyError" in record.exc_text


@slow
@pytest.mark.parametrize("action", ["hang", "hang_in_c", "catch_everything", "flood", "return_a_part"])
async def test_a_timeout_ends_the_child_and_its_descendants_before_the_report(working, monkeypatch, caplog, action):
    monkeypatch.setattr(handles, "STOP_GRACE_S", 2)
    async with working() as stream:
        first, stream.timeout_s = await result(stream, "pid"), 1
        assert "timeout" in (await report(stream, action)).error.message
        assert not child_tasks.is_running(first) and f"in {action}" in caplog.text
        assert bool(notes("finally")) == (action in ("hang", "flood"))
        await until(lambda: have_ended("descendants"))
        assert await result(stream, "pid") != first


@slow
async def test_a_kill_ends_the_child_and_frees_its_slot(working):
    async with working() as stream:
        stream.put("job", "hang")
        await until(lambda: notes("waiting"))
        stream.cancel("job", kill=True)
        assert "terminated" in (await stream.reports.get()).error.message
        assert have_ended("waiting") and await result(stream, "echo", "next") == "next"


@slow
async def test_the_end_of_the_grace_period_stops_an_attempt(working):
    async with working(grace_s=0, interceptors=[resources]) as stream:
        stream.put("job", "hang")
        await until(lambda: notes("waiting"))
    assert notes("finally") == notes("closed") == notes("waiting")


@slow
async def test_a_child_is_replaced_after_its_attempts_or_above_its_memory(working):
    async with working(max_attempts_per_child=3, max_memory_per_child=300 << 20, interceptors=[resources]) as stream:
        pids = [await result(stream, action) for action in ["owner"] * 4 + ["leak", "owner"]]
    assert [notes("opened").index(each) for each in pids] == [0, 0, 0, 1, 1, 2]
    assert notes("closed") == notes("opened")


@slow
async def test_children_draw_different_numbers_and_keep_the_imports_temporary_folder(working):
    async with working(max_attempts_per_child=1) as stream:
        assert len({await result(stream, "draw") for _ in range(3)}) == 3


@slow
async def test_a_task_can_use_processes_and_large_values(working):
    async with working() as stream:
        assert await result(stream, "use_processes") == [-signal.SIGTERM] * 2
        assert await result(stream, "echo", "x" * 700_000) == "x" * 700_000


@slow
async def test_a_failing_set_up_is_an_error_at_the_start(working):
    note("broken")
    with pytest.raises(WorkerError, match="(?s)could not start: OSError: no database.*around_process"):
        async with working(processes=2, interceptors=[resources]):
            pass
    assert len(notes("tried")) <= 2


@slow
async def test_a_set_up_that_fails_later_is_retried_with_backoff_and_costs_no_attempt(working, monkeypatch, caplog):
    monkeypatch.setattr(pool, "BACKOFF_S_MIN", 0.1)
    async with working(interceptors=[resources]) as stream:
        broken = note("broken")
        await report(stream, "exit")
        stream.put("next", "pid")
        await until(lambda: "starts in 0.4 s: OSError: no database" in caplog.text)
        assert not stream.worker.is_ready and not stream.polls and stream.reports.empty()
        broken.unlink()
        assert (await stream.reports.get()).status == TASK_SUCCESS and stream.worker.is_ready


@slow
async def test_a_killed_template_or_idle_child_is_replaced(working):
    async with working(interceptors=[resources]) as stream:
        os.kill(await result(stream, "pid"), signal.SIGKILL)
        await until(lambda: len(notes("opened")) == 2 and stream.worker.is_ready)
        stream.put("job", "wait")
        await until(lambda: notes("waiting"))
        psutil.Process(notes("waiting")[0]).parent().kill()
        assert "template process was killed" in (await stream.reports.get()).error.message
        assert await result(stream, "pid") and have_ended("waiting")


@slow
async def test_a_bound_method_is_copied_and_a_local_definition_is_refused(working):
    @task
    def local() -> None:
        pass

    class Local(Interceptor):
        pass

    async with working([task(child_tasks.Greeter("Ada").greet)]) as stream:
        assert await result(stream) == "Ada"
    for options, subject in [({"tasks": [local]}, "task local"), ({"interceptors": [Local()]}, "interceptor Local")]:
        with pytest.raises(WorkerError, match=f"the {subject} can be neither imported nor copied.*top level"):
            async with working(**options):
                pass


async def test_an_async_task_stays_in_the_worker(working):
    @task
    async def pid() -> int:
        return os.getpid()

    async with working([pid]) as stream:
        assert await result(stream) == os.getpid()


async def test_options_that_cannot_work_are_refused(client, monkeypatch):
    for options, text in [
        ({"processes": 0}, "processes is 0"),
        ({"processes": 1, "max_memory_per_child": "1GB"}, "whole number"),
        ({"max_attempts_per_child": 1}, "needs processes"),
        ({"preload": True}, "needs processes"),
    ]:
        with pytest.raises(WorkerError, match=text):
            Worker(client, [act], **options)
    monkeypatch.delattr(os, "fork")
    with pytest.raises(WorkerError, match="Windows"):
        Worker(client, [act], processes=1)
