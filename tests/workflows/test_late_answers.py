"""An answer that comes after a held run's race is decided is refused, or else recorded as unused."""

from datetime import timedelta

import pytest

from konik.sdk import FailedPrecondition, ask, first, sleep, workflow
from konik.sdk.agents import ToolApproval
from konik.testing import Cluster

DAY, YES = timedelta(days=1), ToolApproval(True)


def approval() -> bool:
    return ask(ToolApproval, group="support").approved


@workflow
def child() -> bool:
    return approval()


def two_days() -> None:
    sleep(DAY)
    sleep(DAY)


@workflow
def races(kind: str) -> bool | None:
    if kind == "child":
        return first(lambda: child(), lambda: sleep(DAY))
    if kind == "more steps":
        return first(approval, two_days)
    if kind == "computed":
        return first(approval, lambda: (sleep(DAY), None if kind else sleep(DAY))[1])
    return first(approval, lambda: sleep(DAY))


def paused(kind, days):
    cluster = Cluster(races)
    cluster.pause(run := cluster.start(races, kind))
    cluster.skip(days * DAY)
    return cluster, run


@pytest.mark.parametrize("kind", ["plain", "child"])
def test_an_answer_after_the_timer_is_refused(kind):
    cluster, run = paused(kind, 1.5)
    for id in (cluster.forms()[0].id, None):
        with pytest.raises(FailedPrecondition, match="no effect"):
            cluster.answer(YES, id=id)
    cluster.resume(run)
    assert run.result is None


@pytest.mark.parametrize(
    ("kind", "days", "result"), [("plain", 0.5, True), ("more steps", 1.5, True), ("computed", 1.5, None)]
)
def test_an_answer_that_may_still_win_is_accepted_and_its_loss_is_logged(kind, days, result):
    cluster, run = paused(kind, days)
    cluster.answer(YES)
    cluster.skip(DAY)
    cluster.resume(run)
    assert (run.result, "was answered, but" in str(run.logs)) == (result, result is None)
