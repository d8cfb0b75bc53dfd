"""A run that moves "unchanged" keeps its open steps, its times, its events and its history."""

import pytest

from konik.testing import Cluster
from tests.earlier_versions import cluster_of_version, sdk_of_any_version
from tests.workflows.python import module_of
from tests.workflows.retracing.library import findings

PROGRAM = """
from dataclasses import dataclass
from datetime import timedelta
from typing import Annotated

from annotated_types import Le

from konik.sdk import Event, Limit, ask, interrupt, parallel, sleep, workflow

DAY = timedelta(days=1)
desk = Limit("desk", concurrent=5)
paid = Event("paid", int, queue=10)
moved = Event("moved", int)

@dataclass
class Check:
    euros: Annotated[int, Le(100)]

@workflow(name="flow")
def flow(customer: str) -> int:
    @interrupt(moved, pauses=False)
    def on_moved(to: int) -> None:
        sleep(DAY)

    BODY
    return 1
"""

FORM = 'ask(Check, group="clerks", due=2 * DAY)'
BLOCK = 'with desk("a", cost=2): sleep(DAY)'

EDITS = {
    "due time": (FORM, "2 * DAY", "3 * DAY", "the open step check gets another due time"),
    "no due time": (FORM, ", due=2 * DAY", "", "the open step check gets another due time"),
    "field": (FORM, "Le(100)]", "Le(100)]\n    note: str = ''", "the open step check gets other fields"),
    "bound": (FORM, "Le(100)", "Le(10)", "the open step check gets other fields"),
    "permit": (BLOCK, "cost=2", "cost=3", "the open step sleep gets other permits"),
    "branches": ("for _ in parallel([1, 2, 3], limit=1): sleep(DAY)", "limit=1", "limit=3", "gets another limit"),
    "retention": (FORM, '"flow"', '"flow", retention=DAY', "the new retention applies"),
    "history": (FORM, '"flow"', '"flow", keep_steps=10', "its history keeps fewer steps"),
    "searches": (FORM, '"flow"', '"flow", searchable=[]', "searches no longer find it by `customer`"),
    "deadline": (FORM, '"flow"', '"flow", deadline=9 * DAY', "a timer changes"),
}


def migrated(body, old, new, cluster=None, prepare=lambda cluster, program, run: None):
    text = PROGRAM.replace("BODY", body)
    assert old in text
    before, after = module_of(text), module_of(text.replace(old, new))
    cluster = cluster or Cluster()
    cluster.deploy(before.flow)
    run = cluster.start(before.flow, "ada")
    prepare(cluster, before, run)
    forecast = cluster.deploy(after.flow, migrate=True, dry_run=True, force=True)
    report = cluster.deploy(after.flow, migrate=True, force=True)
    assert findings(forecast) == findings(report)
    return report


@pytest.mark.parametrize("name", EDITS)
def test_the_report_names_each_change(name):
    body, old, new, expected = EDITS[name]
    report = migrated(body, old, new)
    assert (report.groups[0].verdict, report.moved) == ("recomputed", 1)
    assert [expected in each for each in findings(report)] == [True]


@pytest.mark.parametrize("body", sorted({each[0] for each in EDITS.values()}))
def test_an_edit_of_later_code_changes_nothing(body):
    assert migrated(body, "return 1", "sleep(DAY)\n    return 2").groups[0].verdict == "same"


def test_it_names_the_result_of_a_run_that_waits_for_its_handler():
    def finish(cluster, program, run):
        cluster.interrupt(run, program.moved, 1)
        cluster.send(program.paid, "k", 1)

    (found,) = findings(migrated("paid.wait('k')", "return 1", "return 2", prepare=finish))
    assert "gets another result" in found


def test_it_names_the_deadline_of_a_run_in_its_clean_up():
    def abort(cluster, program, run):
        run.abort()

    body = "try: sleep(DAY)\n    finally: sleep(2 * DAY)"
    assert findings(migrated(body, '"flow"', '"flow", deadline=9 * DAY', prepare=abort))


def test_it_names_the_early_events_that_it_drops():
    before = PROGRAM.replace("BODY", "sleep(DAY)\n    paid.wait('k')")
    old, new = module_of(before), module_of(before.replace("queue=10", "queue=10, before_run=False"))
    cluster = Cluster(old.flow)
    cluster.interrupt("early", old.paid, 1)
    cluster.skip(old.DAY)
    cluster.start(old.flow.options(id="early"), "ada")
    assert findings(cluster.deploy(new.flow, migrate=True)) == ["any paid from before its start is dropped"]


def test_an_earlier_machine_version_gives_its_own_verdict():
    body, old, new, _ = EDITS["due time"]
    with sdk_of_any_version():
        assert migrated(body, old, new, cluster_of_version(7)).groups[0].verdict == "same"
