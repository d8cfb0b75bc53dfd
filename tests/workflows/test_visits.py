"""The figures of steps: `ListVisits` lists each stored step of a run once, and counts name their own lines."""

import logging
from collections import Counter

from konik.api.pb.incidents_pb2 import CountStepsRequest, StepCountList
from konik.api.pb.step_times_pb2 import ListVisitsRequest, VisitList
from konik.sdk import parallel, sleep, stage, workflow
from konik.statemachine import limits
from konik.testing import Cluster
from tests.workflows.retracing.library import DAY, HOUR, charge, note, started

log = logging.getLogger(__name__)


def pages(cluster, run, **options):
    request = ListVisitsRequest(wf_run_id=run.read().id, **options)
    while True:
        page = cluster.engine.get("ListVisits", request, VisitList)
        yield page
        if not page.bookmark:
            return
        request.bookmark = page.bookmark


def listed(cluster, run, label, field, **options):
    """Returns a field of all visits to the nodes with this label."""
    nodes = (node for page in pages(cluster, run, **options) for node in page.results)
    return [value for node in nodes if f"-{label}-" in node.node_name for value in getattr(node, field)]


def test_the_pages_cover_the_steps_of_all_threads_once():
    def flow() -> None:
        for cents in range(4):
            for text in parallel(["a", "b", "c"]):
                for _ in range(2):
                    note(text)
            charge(cents)

    cluster, run = started(flow)
    assert Counter(listed(cluster, run, "note", "thread_run_numbers", limit=5)) == dict.fromkeys(range(1, 13), 2)
    assert listed(cluster, run, "charge", "positions", limit=5) == listed(cluster, run, "charge", "positions")
    assert len(set(listed(cluster, run, "charge", "positions"))) == 4


def test_no_request_gets_more_than_a_page(monkeypatch):
    def flow() -> None:
        for _ in range(5):
            charge(1)

    cluster, run = started(flow)
    monkeypatch.setattr("konik.statemachine.queries.shared.pagination.PAGE_RESULTS_MAX", 4)
    found = pages(cluster, run, limit=limits.PAGE_RESULTS_MAX)
    assert [sum(len(node.positions) for node in page.results) for page in found] == [4, 3]


def test_a_visit_has_its_times_and_an_open_one_no_end():
    def flow() -> None:
        for hours in (1, 2, 48):
            sleep(hours * HOUR)

    cluster, run = started(flow)
    cluster.skip(DAY)
    arrivals = listed(cluster, run, "sleep", "arrival_ms")
    first, second, third = listed(cluster, run, "sleep", "end_ms")
    assert (first - arrivals[0], second - arrivals[1], third) == (3_600_000, 7_200_000, 0)


def test_a_caught_failure_counts_and_an_abort_does_not():
    def flow() -> None:
        for cents in (1, -1, 2):
            try:
                charge(cents)
            except ConnectionError:
                note("declined")
        sleep(DAY)

    cluster, run = started(flow)
    run.abort()
    assert listed(cluster, run, "charge", "has_failed") == [False, True, False]
    assert listed(cluster, run, "sleep", "has_failed") == [False]


def test_log_lines_are_counted_and_a_program_has_its_place():
    def flow() -> None:
        for number in range(3):
            log.warning("round %d", number)
            log.warning("again")
            charge(number)

    cluster, run = started(flow)
    (page,) = pages(cluster, run)
    assert page.log_lines == 6
    assert {node.place for node in page.results} == {"", f"test_visits.py:{flow.__code__.co_firstlineno + 2}"}


def test_a_rewind_is_named_and_is_no_second_start():
    def flow() -> None:
        note("a")
        sleep(DAY)

    cluster, run = started(flow)
    run.rewind(note)
    (page,) = pages(cluster, run)
    assert [abandoned.position for abandoned in page.abandonments] == [1]
    assert [len(node.positions) for node in page.results] == [1, 2, 2]


def test_dropped_steps_are_not_listed():
    def flow() -> None:
        for number in range(30):
            charge(number)
        sleep(DAY)

    cluster, run = started(flow, keep_steps=10)
    assert listed(cluster, run, "charge", "positions") == list(range(run.read().thread_runs[0].dropped_steps + 1, 31))


def test_runs_that_fail_at_two_lines_of_one_program_are_counted_at_each():
    @workflow
    def divide(first: int, second: int) -> int:
        part = 120 // first
        return part // second

    cluster = Cluster(divide)
    runs = [cluster.start(divide, *numbers) for numbers in ((0, 1), (1, 0), (2, 0))]
    counted = cluster.engine.get("CountSteps", CountStepsRequest(wf_spec_id=runs[0].read().wf_spec_id), StepCountList)
    places = Counter(run.read().failure.place for run in runs)
    assert len(places) == 2
    assert {count.step.place: count.failed for count in counted.results} == places


def test_a_run_with_more_stages_than_are_read_is_reported_as_truncated(monkeypatch):
    @workflow
    def staged() -> None:
        for number in range(6):
            stage(f"stage {number}")
            note("")

    monkeypatch.setattr(limits, "NODE_RUNS_TIMED_PER_END_MAX", 5)
    cluster = Cluster(staged)
    cluster.start(staged)
    assert cluster.step_times(staged).truncated == 1
