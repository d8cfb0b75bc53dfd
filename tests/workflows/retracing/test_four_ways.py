"""The example of `statemachine/moves/README.md`."""

from datetime import timedelta

import pytest

from konik.sdk import sleep, task, workflow
from konik.testing import Cluster
from tests.workflows.migrated_runs import Upgrade

MONTH = timedelta(days=30)


@task
def charge(customer: str) -> int:
    return 10


def old(customer: str) -> int:
    points = 0
    for _ in range(12):
        points += charge(customer)
        sleep(MONTH)
    return points


def new(customer: str) -> int:
    points = 0
    for _ in range(12):
        points += 2 * charge(customer)
        sleep(MONTH)
    return points


@pytest.mark.parametrize(
    ("options", "way", "result"),
    [
        ({}, {"migrate": True}, 240),
        ({}, {"from_now_on": True}, 140),
        ({"keep_steps": 10}, {"migrate": True, "accept": ["unchecked"]}, 140),
        ({"keep_steps": 10}, {"migrate": True}, 120),
    ],
    ids=["retracing", "switch", "unchecked handover", "no consent"],
)
def test_a_deploy_moves_the_run(options, way, result):
    before, after = (workflow(name="subscription", **options)(function) for function in (old, new))
    cluster = Cluster(before)
    run = cluster.start(before, "ada")
    cluster.skip(9.5 * MONTH)
    cluster.deploy(after, **way)
    cluster.skip(3 * MONTH)
    assert run.result == result


def test_a_migration_plan_moves_the_run():
    upgrade = Upgrade(old, new, "ada")
    upgrade.cluster.skip(9.5 * MONTH)
    upgrade.migrate("sleep")
    upgrade.cluster.skip(3 * MONTH)
    assert upgrade.run.result == 140
