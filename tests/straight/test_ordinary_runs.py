"""Ordinary jobs and workflows take the straight path from their start to their deletion."""

import pytest

from konik.api.pb.enums_pb2 import COMPLETED
from konik.sdk import Workflow
from konik.statemachine.indexing import indexes
from konik.statemachine.machine import Machine
from konik.statemachine.runs.tasks.task_runs import Task
from konik.statemachine.runs.wf_runs import WAKE_THREAD
from konik.statemachine.storage import keys
from konik.statemachine.straight import starts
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


@pytest.mark.parametrize("text", ["Anna Berger-Lindner", "A Long Text. " * 6], ids=["name", "long"])
@pytest.mark.parametrize("program", BASIC)
def test_with_words_to_index(program, text):
    site = Site(programs.ORDINARY[program])
    site.text = text
    site.register()
    site.start()
    site.finish()
    site.expire()
    assert_straight(site)
    words = indexes.all_words("default", indexes.INPUT_WORDS)
    assert site.engine.view.first(words, keys.after(words)) is None


CLUSTERS = "tenant", "principal", "tracing", "partitions", "change_feed"


@pytest.mark.parametrize("case", [case for case in CASES if case.program in BASIC and case.name in CLUSTERS], ids=str)
def test_in_each_kind_of_cluster(case):
    assert_straight(case.play())


@pytest.mark.parametrize("program", [programs.sleeping, programs.waiting, programs.parent], ids=lambda each: each.name)
def test_a_thread_that_a_timer_an_event_or_a_child_wakes(program):
    site = Site(program)
    site.register()
    site.start()
    site.finish()
    assert site.wf_run.status == COMPLETED and site.engine.machine.paths[WAKE_THREAD.name, ""]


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
    machine, sizes = site.engine.machine, []
    for number in range(2, 5):
        site.cluster.start(programs.echo.options(limit=programs.lock(number, cost=number)), "ada")
        sizes.append(len(machine._transactions.plans.links))
    assert len(set(sizes)) == 1 and machine.paths["RunWf", ""] == 3


@pytest.mark.parametrize("name", ["keyed-calls", "pooled-job"])
def test_a_call_that_gets_its_permits_at_once_needs_no_further_transaction(name, monkeypatch):
    site = Site(programs.PROGRAMS[name])
    site.register()
    site.poll()
    deliveries, kinds = site.engine.machine._deliveries, []
    deliver = deliveries.deliver

    def record(progress, context):
        kinds.extend(each.kind for each in context.sent)
        return deliver(progress, context)

    monkeypatch.setattr(deliveries, "deliver", record)
    site.start()
    site.work()
    assert site.wf_run.status == COMPLETED and not [each for each in kinds if each.endswith("Permit")]


def test_an_exception_is_reported_once_and_the_general_path_takes_over(monkeypatch):
    site, reported = Site(programs.echo), []
    site.register()
    machine = site.engine.machine = Machine(site.engine.view, None, on_straight_error=lambda *x: reported.append(x))
    del machine.oracle
    del machine._deliveries.deliver_deferred  # The oracle's hook.
    monkeypatch.setattr(starts, "of", lambda *_: 1 / 0)
    site.start()
    site.start()
    site.work()
    assert site.wf_run.status == COMPLETED and machine.paths["RunWf", "error"] == 2
    assert [(method, type(error)) for _, method, error in reported] == [("RunWf", ZeroDivisionError)]


def test_nothing_takes_the_path_if_it_is_off():
    machine = CASES[0].play().engine.machine.oracle.twin
    assert {reason for method, reason in machine.paths if method in METHODS} == {"off"}
