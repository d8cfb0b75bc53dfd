"""What Django's documentation promises of a backend. It runs inside the project, beside a worker named `w`."""

import asyncio
import json
import sys
import time
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path

from django.core import checks
from django.db import transaction
from django.test import SimpleTestCase, override_settings
from django.utils import timezone
from shop import tasks
from shop.tasks import base, describe, double, echo, fail, framework, wait_for

from konik.sdk import Failure, Run, ValueConversionError, WorkerError
from konik.sdk.django.execution import shared_client
from konik.sdk.django.framework import FRAMEWORKS
from konik.sdk.django.results import Call
from konik.sdk.ids import wf_run_id

InvalidTask, exceptions, task_backends = framework.invalid_task, framework.exceptions, framework.backends
Status = base.TaskResultStatus
HOUR = timedelta(hours=1)


def until(result, *statuses):
    deadline = time.monotonic() + 120
    while result.status not in (statuses or (Status.SUCCESSFUL, Status.FAILED)):
        assert time.monotonic() < deadline, result
        time.sleep(0.02)
        result.refresh()
    return result


def signals_of(result):
    """The enqueuing process and the worker write concurrently, so the lines are sorted."""
    return sorted(json.loads(line) for line in Path(f"{result.id}.signals").read_text().splitlines())


def run_of(result):
    return Run(shared_client().client, wf_run_id(result.id), object)


class Promises(SimpleTestCase):
    databases = {"default"}

    def test_a_result_goes_through_its_statuses_with_times_and_workers(self):
        before = timezone.now()
        result = wait_for.enqueue("released")
        assert (result.status, result.attempts, result.started_at, result.finished_at) == (Status.READY, 0, None, None)
        assert before <= (enqueued_at := result.enqueued_at) <= timezone.now() and len(result.id) < 64
        until(result, Status.RUNNING)
        assert (result.worker_ids, result.finished_at, result.is_finished) == (["w"], None, False)
        self.assertRaisesMessage(ValueError, "not finished", lambda: result.return_value)
        Path("released").touch()
        assert (until(result).status, result.return_value, result.errors) == (Status.SUCCESSFUL, None, [])
        assert result.enqueued_at == enqueued_at and result.started_at == result.last_attempted_at
        assert before - HOUR < result.started_at <= result.finished_at < before + HOUR
        assert result == wait_for.get_result(result.id) == task_backends["default"].get_result(result.id)

    def test_values_make_a_round_trip_through_json(self):
        result = echo.enqueue((1, 2), b"bytes", 10**30, 1.0, "\ud800", None, function={1: True}, call=float("inf"))
        expected = [[1, 2], "bytes", 10**30, 1.0, "\ud800", None], {"function": {"1": True}, "call": float("inf")}
        assert repr((result.args, result.kwargs)) == repr(tuple(until(result).return_value)) == repr(expected)
        self.assertRaises(TypeError, echo.enqueue, timezone.now())
        self.assertRaises(ValueError, echo.enqueue, b"\xff")

    def test_async_tasks_and_methods(self):
        async def use():
            result = await double.aenqueue(21)
            while not result.is_finished:
                await result.arefresh()
            return (await double.aget_result(result.id)).return_value

        assert asyncio.run(use()) == 42

    def test_an_error_has_its_class_and_traceback_and_is_not_retried(self):
        for how, kind, text in [
            ("raise", tasks.Declined, "the card has expired"),
            ("exit", SystemExit, "sys.exit(3)"),
            ("business", Failure, "no stock"),
            ("result", TypeError, "set"),
            ("size", ValueConversionError, "bytes"),
        ]:
            with self.subTest(how):
                result = until(fail.enqueue(how))
                (error,) = result.errors
                assert (result.status, result.attempts) == (Status.FAILED, 1) and result.finished_at
                assert error.exception_class is kind, error
                assert error.traceback.startswith("Traceback") and text in error.traceback, error
                assert ["task_finished", "TaskBackend", "FAILED", True, 1] in signals_of(result)
                self.assertRaisesMessage(ValueError, "Task failed", getattr, result, "return_value")

    def test_an_error_keeps_its_class_if_the_log_is_cut(self):
        assert until(fail.enqueue("long")).errors[0].exception_class is KeyError

    def test_a_result_that_is_too_large_beside_its_arguments_is_signalled_as_failed(self):
        assert until(echo.enqueue("x" * 4_100_000)).status == Status.SUCCESSFUL
        result = until(echo.enqueue("x" * 4_300_000))
        assert (result.status, result.errors[0].exception_class) == (Status.FAILED, ValueConversionError)
        assert ["task_finished", "TaskBackend", "FAILED", True, 1] in signals_of(result)

    def test_a_string_counts_with_its_size_in_utf_8(self):
        text = "\u0436" * 200_000 + "\\\ud800"
        assert until(echo.enqueue(text)).return_value == [[text], {}]
        with self.assertRaisesRegex(ValueConversionError, "pass its key"):
            echo.enqueue(text * 22)

    def test_signals(self):
        assert signals_of(until(double.enqueue(1))) == [
            ["task_enqueued", "TaskBackend", "READY", False, 0],
            ["task_finished", "TaskBackend", "SUCCESSFUL", True, 0],
            ["task_started", "TaskBackend", "RUNNING", False, 0],
        ]

    def test_the_context_and_the_queues(self):
        result = until(describe.using(queue_name="e_mail").enqueue())
        assert result.return_value == [1, result.id, "RUNNING", "e_mail", ["w"], 0]
        assert describe.get_result(result.id).task.queue_name == "e_mail"
        self.assertRaises(InvalidTask, describe.using, queue_name="other")

    def test_a_task_waits_for_a_worker_of_its_queue(self):
        waiting = double.using(backend="patient", queue_name="unserved").enqueue(1)
        until(double.using(backend="patient").enqueue(1))
        waiting.refresh()
        assert (waiting.status, waiting.attempts) == (Status.READY, 0)

    def test_configured_retries_keep_each_error_and_finish_once(self):
        result = until(describe.using(backend="patient").enqueue(failures=1))
        assert result.return_value == [2, result.id, "RUNNING", "default", ["w", "w"], 1]
        assert result.started_at < result.last_attempted_at and result.errors[0].exception_class is KeyError
        failed = until(describe.using(backend="patient").enqueue(failures=2))
        assert (failed.status, failed.attempts, len(failed.errors)) == (Status.FAILED, 2, 2)
        backed_off = until(describe.enqueue(failures=1, backs_off=True))
        for each, status in ((result, "SUCCESSFUL"), (failed, "FAILED"), (backed_off, "SUCCESSFUL")):
            assert [line[2] for line in signals_of(each) if line[0] == "task_finished"] == [status]

    def test_a_failed_task_can_be_rescued(self):
        result = until(describe.enqueue(failures=1))
        assert result.status == Status.FAILED
        shared_client().wait_for(run_of(result).rescue())
        assert (until(result, Status.SUCCESSFUL).attempts, len(result.errors)) == (2, 1)

    def test_higher_priorities_go_first(self):
        self.assertRaisesMessage(InvalidTask, "'concurrent'", echo.using, priority=1)
        until(wait_for.using(backend="ranked").enqueue("ranked"), Status.RUNNING)
        results = [echo.using(backend="ranked", priority=each).enqueue() for each in (0, -100, 100, 5)]
        Path("ranked").touch()
        assert [each.task.priority for each in sorted(map(until, results), key=lambda x: x.started_at)] == [
            100,
            5,
            0,
            -100,
        ]

    def test_run_after(self):
        soon = timezone.now() + timedelta(seconds=0.5)
        assert until(echo.using(run_after=soon).enqueue()).started_at >= soon
        assert until(echo.using(run_after=soon - HOUR).enqueue()).status == Status.SUCCESSFUL
        later = echo.get_result(echo.using(run_after=soon + HOUR).enqueue(1).id)
        assert (later.status, later.task.run_after, later.args) == (Status.READY, soon + HOUR, [1])
        shared_client().wait_for(run_of(later).abort("not needed"))
        assert (until(later).status, later.attempts, later.errors[0].exception_class) == (Status.FAILED, 0, WorkerError)
        assert "not needed" in later.errors[0].traceback

    @override_settings(USE_TZ=False)
    def test_times_are_local_without_time_zone_support(self):
        soon = datetime.now() + timedelta(seconds=0.3)  # noqa: DTZ005
        result = until(echo.using(run_after=soon).enqueue())
        assert soon - HOUR < result.enqueued_at and soon <= result.started_at < soon + HOUR

    def test_a_result_that_is_missing_or_of_another_task(self):
        result, foreign = echo.enqueue(), echo.using(backend="ranked", run_after=timezone.now() + HOUR).enqueue()
        for id in ("absent", "", "a/b c", "x" * 5000, foreign.id):
            self.assertRaises(exceptions.TaskResultDoesNotExist, echo.get_result, id)
        self.assertRaises(exceptions.TaskResultMismatch, double.get_result, result.id)

    def test_a_transaction_holds_back_only_what_waits_for_its_commit(self):
        results = []
        with self.assertRaises(KeyError), transaction.atomic():
            transaction.on_commit(partial(results.append, "never"))
            results.append(until(double.enqueue(1)))
            raise KeyError
        with transaction.atomic():
            transaction.on_commit(lambda: results.append(until(double.enqueue(2))))
        assert [each.return_value for each in results] == [2, 4]

    def test_a_task_enqueues_on_its_workers_cluster(self):
        assert until(double.get_result(until(tasks.enqueue_another.enqueue()).return_value)).return_value == 8

    def test_a_worker_neither_imports_nor_runs_what_is_not_declared(self):
        self.assertRaisesMessage(InvalidTask, "write @task", base.task(tasks.undeclared).enqueue)
        call, carrier = Call([], {}, "default", "default", 0, None, 0).dumps(), echo.get_backend()._carrier("default")
        for path in ("os.abort", "shop.tasks.undeclared", "shop.tests.hidden"):
            run = shared_client().start(carrier, path, call)
            self.assertRaisesMessage(Exception, "is not a Django task that this worker has imported", run.result, 120)
        assert not Path("ran").exists() and "shop.tests" not in sys.modules
        assert task_backends["default"].get_result(run.id).errors[0].exception_class is WorkerError

    def test_feature_flags(self):
        for alias in ("default", "ranked"):
            backend = task_backends[alias]
            assert backend.supports_defer and backend.supports_async_task and backend.supports_get_result
            assert backend.supports_priority == (alias == "ranked")

    def test_system_checks(self):
        assert checks.run_checks() == []
        for given, text in [
            ({"OPTIONS": {"retry": 1}}, "'retry'"),
            ({"OPTIONS": {"retries": -1}}, "retries"),
            ({"OPTIONS": {"concurrent": "8"}}, "concurrent"),
            ({"OPTIONS": {"prefix": "my shop"}}, "my shop"),
            ({"QUEUES": ["a-b", "a_b"]}, "punctuation"),
        ]:
            with override_settings(TASKS={"default": {"BACKEND": "konik.sdk.django.TaskBackend", **given}}):
                error, *_ = errors = checks.run_checks()
                assert errors == [error] * len(FRAMEWORKS), "each framework checks its backends"
                assert error.id == "konik.E001" and text in error.msg, error
