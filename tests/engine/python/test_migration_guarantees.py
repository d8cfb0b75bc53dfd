"""A migration reveals no masked value, and changes nothing about an entry before version 3."""

from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from typing import Annotated

import pytest

from konik.sdk import InvalidArgument, Var, ask, first, reminder, sleep, struct, task, to_value, workflow
from konik.statemachine.version.release import THIS
from konik.testing import Cluster
from konik.testing.engine import Engine
from tests.durations import HOUR
from tests.workflows.migrated_runs import Approval, Upgrade, note, paid

Secret = Annotated[str, Var(masked=True)]


@struct
@dataclass
class Login:
    user: str
    password: Secret


def with_input(kind):
    def flow(card: kind) -> None:
        paid.wait("key")
        note(card)

    return workflow(flow)


def with_result(kind):
    @task
    def fetch_card() -> kind:
        return "hunter2"

    def flow(unused: str) -> None:
        card = fetch_card()
        paid.wait("key")
        note(card)

    return workflow(flow)


@pytest.mark.parametrize("version, subject", [(with_input, "`card`"), (with_result, "the result of fetch-card")])
def test_a_run_stays_if_the_new_code_would_show_a_masked_variable(version, subject):
    cluster = Cluster(old := version(Secret))
    cluster.start(old, "hunter2")
    report = cluster.deploy(version(str), migrate=True, force=True)
    assert str(report).strip().startswith(f"1 run stays: {subject} is masked, and the new code would show it")


def test_a_new_mask_also_hides_the_variable_at_earlier_steps():
    cluster = Cluster(old := with_input(str))
    run = cluster.start(old, "hunter2")
    assert cluster.deploy(with_input(Secret), migrate=True, force=True).moved == 1
    assert run.variables == run.variables(at=0) == {"card": "*****"}


def test_neither_reports_nor_refusals_nor_earlier_variables_have_a_masked_field():
    def version(start):
        def flow(login: Login, seats: int) -> None:
            tail = login.password[start:]
            note(tail)
            note(str(1 // seats))

        return workflow(hold_failures=timedelta(days=1))(flow)

    cluster = Cluster(old := version(0), retries=False)
    run = cluster.start(old, Login("ada", "hunter2"), 0)
    report = cluster.deploy(version(1), migrate=True)
    wrong = {"user": "", "password": ["hunter2"]}
    with pytest.raises(InvalidArgument) as by_client:
        cluster.repair_incident(*cluster.incidents(old), set={"login": wrong})
    refused = cluster.repair_incident(*cluster.incidents(old), set={"login": to_value(wrong)})
    assert (report.stayed, refused.refused) == (1, 1)
    assert "unter2" not in repr((report, by_client.value, refused, run.variables(at=note)))


def migrated_with_a_late_reminder():
    def old() -> None:
        first(lambda: ask(Approval, group="sales", reminders=[reminder(HOUR, note, "late")]), lambda: paid.wait("key"))
        sleep(2 * HOUR)

    def new() -> None:
        sleep(2 * HOUR)

    upgrade = Upgrade(old, new)
    upgrade.cluster.send(paid, "key", 1)
    upgrade.migrate("sleep")
    return upgrade


def test_the_timer_of_a_branch_that_ended_before_the_migration_does_nothing():
    upgrade = migrated_with_a_late_reminder()
    upgrade.cluster.skip(2 * HOUR)
    assert upgrade.has_migrated and (upgrade.run.status, upgrade.cluster.calls) == ("COMPLETED", [])


@pytest.mark.usefixtures("any_version")
def test_before_version_3_that_timer_fails_as_it_does_on_a_replica_of_the_last_release(monkeypatch):
    monkeypatch.setattr("konik.testing.cluster.Engine", partial(Engine, THIS._replace(known=2), active_version=2))
    upgrade = migrated_with_a_late_reminder()
    with pytest.raises(KeyError, match="parallel-1"):
        upgrade.cluster.skip(2 * HOUR)
