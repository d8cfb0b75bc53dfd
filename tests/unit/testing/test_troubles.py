"""What fails a run on a cluster fails it in the test kit, and does not raise in the test."""

import asyncio
from datetime import timedelta

import pytest

from konik.sdk import WorkerError, task_context
from konik.testing import Cluster
from tests.unit.testing.troubles import OUTCOMES, misbehave, outcome_of, troubled


@pytest.mark.parametrize("how", OUTCOMES)
def test_a_task_goes_wrong_as_on_a_cluster(how):
    async def start():
        return Cluster(troubled).start(troubled, how, {})

    run = asyncio.run(start())
    assert outcome_of(lambda: run.result)[0] == OUTCOMES[how]


def test_a_task_whose_arguments_do_not_fit_is_not_called():
    cluster = Cluster(troubled)
    assert cluster.start(troubled, "none", {}).status == "ERROR"
    assert cluster.calls == []


def test_a_heartbeat_after_the_timeout_raises_the_workers_error():
    cluster, raised = Cluster(troubled), []

    def slow(how):
        cluster.skip(timedelta(minutes=2))
        with pytest.raises(WorkerError, match="the attempt is over"):
            task_context().heartbeat()
        raised.append(how)

    cluster.replace(misbehave, slow)
    assert cluster.start(troubled, "slow", {}).failure == "TIMEOUT"
    assert raised == ["slow"]
