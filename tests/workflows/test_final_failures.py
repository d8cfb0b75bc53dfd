"""The last attempt that the cluster makes is the one that its worker logs as an ERROR."""

from datetime import timedelta

import msgspec
import pytest

from konik.api.pb.enums_pb2 import TASK_TIMEOUT
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.sdk import RetryAfter, task, workflow
from konik.sdk.language.failure_log import is_final
from konik.testing import Cluster


class ValidationError(Exception):
    pass


class Library:
    class ConnectionError(Exception):
        pass


ERRORS = {
    "listed": ConnectionResetError,
    "namesake of listed": Library.ConnectionError,
    "excluded": ValidationError,
    "namesake of excluded": msgspec.ValidationError,
    "busy": lambda: RetryAfter(20),
}


@task(retries=2, retry_on=[ConnectionError, msgspec.MsgspecError], non_retryable=[ValidationError])
def fetch(error: str) -> None:
    raise ERRORS[error]()


@workflow
def fetching(error: str) -> None:
    fetch(error)


def levels(caplog, started, error):
    caplog.set_level("INFO", name := "konik.sdk.worker.attempts")
    cluster = Cluster(fetching, retries=True)
    cluster.start(started, error)
    cluster.skip(timedelta(minutes=1))
    return [each.levelname for each in caplog.records if each.name == name]


@pytest.mark.parametrize("started", [fetch, fetching], ids=["job", "workflow"])
@pytest.mark.parametrize(
    ("error", "retries"), [("listed", 2), ("namesake of listed", 0), ("excluded", 0), ("namesake of excluded", 2)]
)
def test_classes_with_one_name_are_told_apart(caplog, started, error, retries):
    assert levels(caplog, started, error) == ["WARNING"] * retries + ["ERROR"]


@pytest.mark.parametrize(("error", "earlier"), [("listed", "WARNING"), ("busy", "INFO")])
def test_a_failure_whose_retry_would_expire_is_final(caplog, error, earlier):
    job = fetch.options(backoff=timedelta(seconds=20), expires=timedelta(seconds=35))
    assert levels(caplog, job, error) == [earlier, "ERROR"]


def test_the_duration_of_the_attempt_counts_towards_the_expiry():
    scheduled = ScheduledTask(retries_left=3, expires_in_ms=60_000, backoff_ms=10_000)
    assert [is_final(scheduled, ReportTaskRun(status=TASK_TIMEOUT), each) for each in (49, 50)] == [False, True]
