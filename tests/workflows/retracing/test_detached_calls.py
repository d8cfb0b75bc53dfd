"""A move also gives new options to the calls at which no thread stands: reminders and failed compensations."""

from dataclasses import dataclass

import pytest

from konik.sdk import Limit, ask, parallel, reminder, sleep, undo, workflow
from konik.testing import Cluster
from tests.workflows.retracing.library import DAY, HOUR, charge, deploy, findings, keys, made


@dataclass
class Approval:
    ok: bool


def started_with_retries(old):
    flow = workflow(name="flow")(old)
    cluster = Cluster(flow, retries=True)
    keys.clear()
    return cluster, cluster.start(flow)


@pytest.mark.parametrize("is_paused", [False, True])
def test_an_unfinished_reminder_gets_the_new_options(is_paused):
    def reminding(retries):
        nudge = charge.options(retries=retries, backoff=HOUR)

        def flow() -> None:
            ask(Approval, group="sales", reminders=[reminder(9 * DAY, charge, -1), reminder(HOUR, nudge, -1)])

        return flow

    cluster, run = started_with_retries(reminding(1))
    if is_paused:
        cluster.pause(run)
    cluster.skip(HOUR)
    deploy(cluster, reminding(3))
    assert run.migrate().moved == 1
    if is_paused:
        cluster.resume(run)
    cluster.skip(DAY)
    assert (len(keys), len(set(keys))) == (4, 1)


@pytest.mark.parametrize("is_caught", [False, True])
def test_a_failed_compensation_is_retried_with_the_new_options(is_caught):
    bank = Limit("bank", concurrent=1)

    def compensating(**options):
        refund = charge.options(**options)

        def flow() -> None:
            try:
                for cents in parallel([-1]):
                    undo(refund, cents)
                    charge(-2)
            except ConnectionError:
                if not is_caught:
                    raise
            sleep(9 * DAY)

        return flow

    cluster, run = started_with_retries(compensating(retries=0))
    deploy(cluster, compensating(retries=2, limit=bank))
    report = run.migrate()
    assert report.moved == 1 and "the failed compensation charge gets other options" in findings(report)
    run.rescue(compensations=True)
    cluster.skip(DAY)
    assert (made(cluster).count("charge -1"), len(set(keys))) == (4, 2)
