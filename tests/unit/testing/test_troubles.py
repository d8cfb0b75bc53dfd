"""What fails a run on a cluster fails it in the test kit, and does not raise in the test."""

import asyncio
import threading
from datetime import timedelta

import pytest

from konik.sdk import WorkerError, task, task_context, workflow
from konik.testing import Cluster, rehearse
from tests.samples import sample
from tests.unit.testing.troubles import HOLD, OUTCOMES, misbehave, outcome_of, troubled


@pytest.mark.parametrize("how", sample(OUTCOMES, every=3))
def test_a_task_goes_wrong_as_on_a_cluster(how):
    async def start():
        cluster = Cluster(troubled, retries=False)
        run = cluster.start(troubled, how, {})
        cluster.skip(HOLD)
        return run

    run = asyncio.run(start())
    assert outcome_of(lambda: run.result)[0] == OUTCOMES[how]


def test_a_plain_task_runs_in_the_thread_of_an_async_test():
    async def start():
        cluster = Cluster(troubled, retries=False)
        cluster.replace(misbehave, lambda how: str(threading.get_ident()))
        result = cluster.start(troubled, "", {}).result
        await asyncio.sleep(0)
        return result

    assert asyncio.run(start()) == str(threading.get_ident())


def test_a_local_run_lists_keyword_arguments_as_the_kit_does():
    @task
    def pay(payer: str, payee: str) -> None: ...

    @workflow
    def transfer() -> None:
        pay(payee="bob", payer="ada")

    cluster = Cluster(transfer)
    cluster.start(transfer)
    with rehearse() as local:
        transfer()
    assert local.calls == cluster.calls == [("pay", "ada", "bob")]


def test_a_task_whose_arguments_do_not_fit_is_not_called():
    cluster = Cluster(troubled, retries=False)
    assert cluster.start(troubled, "literal", {}).is_held
    assert cluster.calls == []


def test_a_heartbeat_after_the_timeout_raises_the_workers_error():
    cluster, raised = Cluster(troubled, retries=False), []

    def slow(how):
        cluster.skip(timedelta(minutes=2))
        with pytest.raises(WorkerError, match="the attempt is over"):
            task_context().heartbeat()
        raised.append(how)

    cluster.replace(misbehave, slow)
    assert cluster.start(troubled, "slow", {}).failure == "TIMEOUT"
    assert raised == ["slow"]
