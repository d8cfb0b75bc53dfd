"""A call that is being retried gets the new options, also without a history or with a worker whose clock is wrong."""

import pytest

from konik.sdk import workflow
from konik.statemachine.runs.tasks import attempts
from konik.testing import Cluster
from tests.workflows.retracing.library import HOUR, charge, deploy, findings, note
from tests.workflows.retracing.unserved_runs import Unserved, charging


@pytest.mark.parametrize("hours", [1, 2])
def test_an_unchecked_move_changes_the_options_or_keeps_the_run(hours):
    def retrying(retries, hours):
        def flow(size: int) -> int:
            for _ in range(20):
                note("a")
            return charge.options(retries=retries, timeout=size * hours * HOUR)(-1)

        return flow

    cluster = Cluster(old := workflow(name="flow", keep_steps=10)(retrying(1000, 1)), retries=True)
    run = cluster.start(old, 1)
    deploy(cluster, retrying(0, hours), keep_steps=10)
    (found,) = findings(run.migrate(dry_run=True))
    assert found == "unchecked" if hours == 1 else "computes an option" in found
    run.migrate(accept=["unchecked"])
    cluster.skip(HOUR / 60)
    assert run.status == ("ERROR" if hours == 1 else "RUNNING")


@pytest.mark.parametrize("offset_ms", [-86_400_000, 60_000, 86_400_000])
def test_a_longer_backoff_does_not_depend_on_the_clock_of_the_worker(offset_ms, monkeypatch):
    end = attempts.end
    monkeypatch.setattr(attempts, "end", lambda task, status, ms, delay: end(task, status, ms + offset_ms, delay))
    shop = Unserved(charging(1, retries=1, backoff=HOUR, jitter=0))
    shop.engine.fail(shop.engine.poll("charge"))
    shop.engine.wait(5_000)
    shop.move(charging(1, retries=1, backoff=2 * HOUR, jitter=0))
    assert shop.call().attempts[-1].due_time.ToMilliseconds() == shop.engine.now_ms + 2_200_000
