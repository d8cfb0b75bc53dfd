"""Ordinary jobs and workflows take the straight path from their start to their deletion."""

import pytest

from konik.api.pb.enums_pb2 import COMPLETED
from konik.sdk import Workflow
from konik.statemachine.runs.tasks.task_runs import Task
from tests.samples import sample
from tests.straight import programs
from tests.straight.circumstances import BASIC, CASES
from tests.straight.sites import Site

METHODS = "RunWf", "konik.OfferTickets", "ReportTask", "wf_run_retention"
CONNECTION = "konik.OfferTickets", "request"


def assert_straight(site):
    paths = site.engine.machine.paths
    assert paths["RunWf", ""] and paths["wf_run_retention", ""] and paths[CONNECTION] <= 1, paths
    assert {(method, reason) for method, reason in paths if method in METHODS and reason} <= {CONNECTION}


@pytest.fixture
def general_contexts(monkeypatch):
    """The contexts in which the general code has changed a call's status.

    A part of a command can fall back to that code while the command counts as straight.
    """
    found, set_status = [], Task.set_status
    monkeypatch.setattr(Task, "set_status", lambda task, to: (found.append(task.context), set_status(task, to)))
    return found


@pytest.mark.parametrize("is_waiting", [True, False], ids=["waiting", "queued"])
@pytest.mark.parametrize("is_shared", sample([True, False], every=2), ids=["konik", "littlehorse"])
@pytest.mark.parametrize("name", programs.ORDINARY)
def test_with_each_kind_of_worker(name, is_shared, is_waiting, general_contexts):
    site = Site(programs.ORDINARY[name], is_shared=is_shared, is_waiting=is_waiting)
    site.register()
    site.poll()
    site.start()
    if isinstance(site.program, Workflow):  # Its engine schedules the first call.
        general_contexts.clear()
    site.finish()
    assert site.wf_run.status == COMPLETED
    site.expire()
    assert_straight(site)
    assert not any(each.plans is site.engine.machine._transactions.plans for each in general_contexts)


CLUSTERS = "tenant", "principal", "tracing", "partitions", "change_feed"


@pytest.mark.parametrize("case", [case for case in CASES if case.program in BASIC and case.name in CLUSTERS], ids=str)
def test_in_each_kind_of_cluster(case):
    assert_straight(case.play())


def test_a_batch_of_jobs():
    site = Site(programs.echo)
    site.register()
    site.cluster.start_many(programs.echo, [("ada",), ("bob",), ("eve",)])
    site.work()
    site.expire()
    assert_straight(site)
    assert site.engine.machine.paths["wf_run_retention", ""] == 3


def test_a_start_with_large_options_is_not_cached():
    errors = tuple(type(f"Error{number}".ljust(80, "x"), (Exception,), {}) for number in range(15))
    site = Site(programs.echo.options(non_retryable=errors))
    site.register()
    site.start()
    assert site.engine.machine.paths["RunWf", "large value"] == 1


def test_the_keys_of_a_limit_do_not_fill_the_cache():
    site = Site(programs.echo)
    site.register()
    site.cluster.start(programs.echo.options(limit=programs.lock("ada")), "ada")
    assert not site.engine.machine._transactions.plans.links


def test_nothing_takes_the_path_if_it_is_off():
    machine = CASES[0].play().engine.machine.oracle.twin
    assert {reason for method, reason in machine.paths if method in METHODS} == {"off"}
