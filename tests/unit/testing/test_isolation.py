"""A cluster sees the test's patches, and nothing of an earlier test."""

import sys
from datetime import timedelta
from functools import wraps
from importlib import import_module
from unittest.mock import AsyncMock, patch

import pytest

from konik.sdk import RunFailed, WorkflowSyntaxError, task, task_context, workflow
from konik.testing import Cluster

pytestmark = pytest.mark.usefixtures("users_kit")

TASKS = """
from konik.sdk import task

real = []

@task(name="pay-out", retries=0)
def pay(cents: int) -> str:
    real.append(cents)
    return "real"

@task
async def mail(text: str) -> str:
    real.append(text)
    return "real"

@task
def log(text: str) -> None:
    real.append(text)
"""

FLOWS = """
from konik.sdk import workflow
from . import tasks
from .tasks import pay as pay_out

FEES = {"card": 1}

def fee() -> int:
    return FEES["card"]

def settle(cents: int) -> str:
    return pay_out.options(retries=0)(cents + fee())

@workflow
def child(cents: int) -> str:
    return settle(cents)

@workflow
def buy(cents: int) -> str:
    return child(cents)

@workflow
async def thank() -> str:
    tasks.log("thanks")
    return await tasks.mail("thanks")
"""


@pytest.fixture
def flows(tmp_path, monkeypatch):
    (tmp_path / "patched").mkdir()
    for name, text in {"__init__": "", "tasks": TASKS, "flows": FLOWS}.items():
        (tmp_path / "patched" / f"{name}.py").write_text(text)
    monkeypatch.syspath_prepend(tmp_path)
    yield import_module("patched.flows")
    for name in ("patched", "patched.tasks", "patched.flows"):
        del sys.modules[name]


@pytest.mark.parametrize("name", ["patched.flows.pay_out", "patched.tasks.pay"])
@pytest.mark.parametrize(
    "options",
    [
        {"return_value": "fake"},
        {"side_effect": ["fake"]},
        {"autospec": True, "return_value": "fake"},
        {"new": AsyncMock(return_value="fake")},
        {"new": lambda cents: "fake"},
    ],
)
def test_a_patched_task_runs_its_mock_until_the_patch_ends(flows, name, options):
    with patch(name, **options):
        cluster = Cluster(flows.buy)
        assert cluster.start(flows.buy, 5).result == "fake" and not flows.tasks.real
    assert cluster.start(flows.buy, 5).result == "real"
    assert cluster.calls == [("pay-out", 6)] * 2


def test_a_patch_may_follow_the_cluster(flows, monkeypatch):
    cluster = Cluster(flows.buy)
    monkeypatch.setattr(flows, "pay_out", lambda cents: f"fake {cents}")
    assert cluster.start(flows.buy, 5).result == "fake 6"
    monkeypatch.setattr(flows, "pay_out", wraps(flows.tasks.pay)(lambda cents: "wrapped"))
    assert cluster.start(flows.buy, 5).result == "wrapped"
    cluster.replace(flows.tasks.pay, lambda cents: "replaced")
    assert cluster.start(flows.buy, 5).result == "replaced"


def test_the_exception_of_a_mock_fails_the_task(flows):
    with patch.object(flows, "pay_out", side_effect=ValueError("declined")), pytest.raises(RunFailed, match="declined"):
        _ = Cluster(flows.buy).start(flows.buy, 5).result


@pytest.mark.parametrize("options", [{}, {"autospec": True}, {"new_callable": AsyncMock}])
def test_an_async_task_and_one_without_a_result_run_their_mocks(flows, options):
    with patch("patched.tasks.mail", return_value="fake", **options), patch("patched.tasks.log") as log:
        assert Cluster(flows.thank).start(flows.thank).result == "fake"
    log.assert_called_once_with("thanks")
    assert not flows.tasks.real


def test_each_cluster_sees_the_module_as_it_is_now(flows):
    def paid():
        cluster = Cluster(flows.buy)
        cluster.start(flows.buy, 5)
        return cluster.calls[0][1]

    assert paid() == 6
    with patch.dict(flows.FEES, card=2):
        assert paid() == 7
    with patch.object(flows, "fee", lambda: 3):
        assert paid() == 8
    with patch.object(flows, "fee"), pytest.raises(WorkflowSyntaxError):
        paid()
    assert paid() == 6


@task
def key() -> str:
    return task_context().idempotency_key


@workflow
def keyed() -> str:
    return key()


def test_two_clusters_share_no_idempotency_key():
    def keys():
        cluster = Cluster(keyed)
        schedule = cluster.start(keyed.every(timedelta(days=1)))
        cluster.skip(timedelta(days=1))
        runs = [cluster.start(start) for start in (key, key.options(id="a"), keyed, keyed.options(id="b"))]
        return [run.result for run in (*runs, *schedule.runs)]

    assert len({*keys(), *keys()}) == 10
