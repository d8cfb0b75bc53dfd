"""Metric windows: what happened in each minute, told once it is over."""

from typing import Any

import pytest
from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp
from littlehorse.workflow import WorkflowThread

from konik.api.pb.enums_pb2 import TASK_METRIC, WORKFLOW_METRIC
from konik.api.pb.ids_pb2 import MetricWindowId, PrincipalId, QuotaId, TaskDefId, TenantId, WfRunId, WfSpecId
from konik.api.pb.internal_pb2 import CountQuotaUse
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.metrics_pb2 import (
    ListQuotaUsageMetricsRequest,
    ListTaskMetricsRequest,
    ListWfMetricsRequest,
    MetricsList,
    MetricWindow,
    MetricWindowIdList,
    QuotaUsageMetrics,
    SearchWfMetricWindowRequest,
    TaskDefMetrics,
    TaskDefMetricsQueryRequest,
    WfSpecMetrics,
    WfSpecMetricsQueryRequest,
)
from konik.api.pb.run_requests_pb2 import ResumeWfRunRequest, StopWfRunRequest
from konik.api.pb.security_pb2 import PutTenantRequest
from konik.statemachine import limits
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp
from konik.testing.engine import Refused
from tests.engine.workshop import Cluster

MINUTE = 60


@pytest.fixture
def cluster(cluster: Cluster) -> Cluster:
    """A minute has just begun."""
    cluster.now_ms = 100 * limits.METRIC_MINUTE_MS
    cluster.put_task_def("work")
    cluster.put_workflow(lambda thread: thread.execute("work"))
    return cluster


def of_wf_spec(cluster: Cluster, name: str = "wf", **bounds: int) -> list[MetricWindow]:
    return listed(cluster, "ListWfMetrics", ListWfMetricsRequest(wf_spec=WfSpecId(name=name)), **bounds)


def of_task_def(cluster: Cluster, name: str = "work") -> list[MetricWindow]:
    return listed(cluster, "ListTaskMetrics", ListTaskMetricsRequest(task_def=TaskDefId(name=name)))


def listed(cluster: Cluster, method: str, request: Any, **bounds: int) -> list[MetricWindow]:
    for bound, ms in bounds.items():
        set_timestamp(getattr(request, bound), ms)
    found: MetricsList = cluster.get(method, request, MetricsList)
    return list(found.windows)


def figures(metrics: Message) -> dict[str, tuple[int, int, int, int]]:
    """Count, shortest, longest and whole time of what has happened at all."""
    timings = ((field.name, getattr(metrics, field.name)) for field in metrics.DESCRIPTOR.fields)
    return {
        name: (timing.count, timing.min_latency_ms, timing.max_latency_ms, timing.total_latency_ms)
        for name, timing in timings
        if timing.count
    }


def test_a_minute_tells_how_many_runs_began_and_ended_and_how_long_they_took(cluster: Cluster) -> None:
    for seconds in (1, 3):
        cluster.start(f"run-{seconds}")
        cluster.wait(seconds)
        cluster.do("work")
    cluster.wait(MINUTE)
    (window,) = of_wf_spec(cluster)
    assert figures(window.workflow) == {"started": (2, 0, 0, 0), "running_to_completed": (2, 1_000, 3_000, 4_000)}
    (window,) = of_task_def(cluster)
    assert figures(window.task) == {
        "taskrun_created_to_completed": (2, 1_000, 3_000, 4_000),
        "taskattempt_pending_to_scheduled": (2, 0, 0, 0),
        "taskattempt_scheduled_to_running": (2, 1_000, 3_000, 4_000),
        "taskattempt_running_to_success": (2, 0, 0, 0),
    }


def test_failures_and_exceptions_are_counted_apart(cluster: Cluster) -> None:
    cluster.start("failed")
    cluster.fail_task("work")
    cluster.start("thrown")
    cluster.throw("work", "out-of-stock")
    cluster.wait(MINUTE)
    (window,) = of_wf_spec(cluster)
    assert figures(window.workflow).keys() == {"started", "running_to_error", "running_to_exception"}
    (window,) = of_task_def(cluster)
    ended = {name for name in figures(window.task) if name.startswith(("taskrun", "taskattempt_running"))}
    assert ended == {
        "taskrun_created_to_error",
        "taskrun_created_to_exception",
        "taskattempt_running_to_error",
        "taskattempt_running_to_exception",
    }


def test_a_task_that_is_tried_again_is_one_task_with_several_attempts(cluster: Cluster) -> None:
    def patient(thread: WorkflowThread) -> None:
        thread.execute("work", retries=1)

    def pause(request: PutWfSpecRequest) -> None:
        (task,) = (node.task for node in request.thread_specs["entrypoint"].nodes.values() if node.HasField("task"))
        task.exponential_backoff.base_interval_ms = 5_000
        task.exponential_backoff.multiplier = 2
        task.exponential_backoff.max_delay_ms = 9_000

    cluster.put_workflow(patient, "patient", pause)
    cluster.start(name="patient")
    cluster.fail_task("work")
    cluster.wait(5)
    cluster.do("work")
    cluster.wait(MINUTE)
    counted = figures(of_task_def(cluster)[0].task)
    assert counted["taskattempt_pending_to_scheduled"] == (2, 5_000, 5_000, 5_000)
    assert counted["taskattempt_running_to_error"][0] == counted["taskattempt_running_to_success"][0] == 1
    assert counted["taskrun_created_to_completed"] == (1, 5_000, 5_000, 5_000)
    assert "taskrun_created_to_error" not in counted


def test_a_run_that_is_stopped_for_a_while_tells_so(cluster: Cluster) -> None:
    cluster.put_event_def("paid")
    cluster.put_workflow(lambda thread: thread.wait_for_event("paid"))
    cluster.start()
    cluster.call("StopWfRun", StopWfRunRequest(wf_run_id=WfRunId(id="run")))
    cluster.wait(2)
    cluster.call("ResumeWfRun", ResumeWfRunRequest(wf_run_id=WfRunId(id="run")))
    cluster.wait(MINUTE)
    counted = figures(of_wf_spec(cluster, "")[0].workflow)
    assert counted["running_to_halted"][0] == 1
    assert counted["halted_to_running"] == (2, 2_000, 2_000, 4_000), "the run, and its thread"


def test_the_current_minute_is_not_told_yet_and_quiet_ones_never_are(cluster: Cluster) -> None:
    cluster.start("first")
    cluster.wait(MINUTE - 1)
    assert not of_wf_spec(cluster)
    cluster.wait(1)
    assert len(of_wf_spec(cluster)) == 1
    cluster.wait(5 * MINUTE)
    cluster.start("second")
    cluster.wait(MINUTE)
    starts = [window.id.window_start.seconds for window in of_wf_spec(cluster)]
    assert starts == [100 * MINUTE, 106 * MINUTE]


def test_nobody_has_to_call_for_a_minute_to_end(cluster: Cluster) -> None:
    cluster.start()
    assert cluster.machine.next_due_ms() == 101 * limits.METRIC_MINUTE_MS


def test_what_a_refused_command_would_have_done_is_not_counted(cluster: Cluster) -> None:
    cluster.start()
    with pytest.raises(Refused):
        cluster.start()
    cluster.wait(MINUTE)
    assert figures(of_wf_spec(cluster)[0].workflow)["started"][0] == 1


def test_answers_hold_all_figures_also_those_of_what_has_not_happened(cluster: Cluster) -> None:
    cluster.start()
    cluster.wait(MINUTE)
    for window in (*of_wf_spec(cluster), *of_wf_spec(cluster, "")):
        assert len(window.workflow.ListFields()) == 8
    for window in (*of_task_def(cluster), *of_task_def(cluster, "")):
        assert len(window.task.ListFields()) == 8


def test_totals_are_those_of_one_tenant(cluster: Cluster) -> None:
    cluster.put_workflow(lambda thread: thread.execute("work"), "other")
    cluster.start("a")
    cluster.wait(1)
    cluster.do("work")
    cluster.start("b", "other")
    cluster.wait(2)
    cluster.do("work")
    cluster.call("PutTenant", PutTenantRequest(id="elsewhere"))
    cluster.tenant = "elsewhere"
    cluster.put_workflow(lambda thread: None)
    cluster.start()
    cluster.wait(MINUTE)
    assert figures(of_wf_spec(cluster, "")[0].workflow)["started"][0] == 1
    cluster.tenant = "default"
    (total,) = of_wf_spec(cluster, "")
    assert figures(total.workflow) == {"started": (2, 0, 0, 0), "running_to_completed": (2, 1_000, 2_000, 3_000)}
    assert not total.id.HasField("wf_spec_id") and total.id.metric_type == WORKFLOW_METRIC
    assert total.id.tenant_id.id == "default"


def test_a_list_has_the_last_hour_unless_it_is_asked_for_more(cluster: Cluster) -> None:
    cluster.start("old")
    cluster.wait(90 * MINUTE)
    cluster.start("new")
    cluster.wait(MINUTE)
    first, last = 100 * limits.METRIC_MINUTE_MS, 190 * limits.METRIC_MINUTE_MS
    assert len(of_wf_spec(cluster)) == 1
    assert len(of_wf_spec(cluster, window_start=first)) == 2
    assert len(of_wf_spec(cluster, window_start=first + 1)) == 1
    assert len(of_wf_spec(cluster, window_start=first, window_end=last - 1)) == 1
    assert not of_wf_spec(cluster, window_start=last, window_end=first)


def test_a_list_ends_after_a_hundred_windows(cluster: Cluster) -> None:
    for number in range(102):
        cluster.start(f"run-{number}")
        cluster.wait(MINUTE)
    found = of_wf_spec(cluster, window_start=0)
    assert len(found) == 100
    assert found[0].id.window_start.seconds == 100 * MINUTE


def test_windows_of_a_workflow_are_found_whatever_its_version(cluster: Cluster) -> None:
    cluster.start("old")
    cluster.wait(MINUTE)
    cluster.put_workflow(lambda thread: None)
    cluster.start("new")
    cluster.wait(MINUTE)

    def found(**more: Any) -> list[tuple[int, int]]:
        request = SearchWfMetricWindowRequest(wf_spec_name="wf", **more)
        page: MetricWindowIdList = cluster.get("SearchWfMetricWindow", request, MetricWindowIdList)
        return [(id.wf_spec_id.revision, id.window_start.seconds // MINUTE) for id in page.results]

    assert found() == [(0, 100), (1, 101)]
    assert found(limit=1) == [(0, 100)]
    assert found(latest_only=True) == [(1, 101)]
    with pytest.raises(Refused) as refused:
        cluster.get("SearchWfMetricWindow", SearchWfMetricWindowRequest(), MetricWindowIdList)
    assert refused.value.code is Code.INVALID_ARGUMENT


def test_a_window_is_got_by_its_id(cluster: Cluster) -> None:
    cluster.start()
    cluster.wait(MINUTE)
    for window in (*of_wf_spec(cluster), *of_wf_spec(cluster, ""), *of_task_def(cluster), *of_task_def(cluster, "")):
        asked = MetricWindowId()
        asked.CopyFrom(window.id)
        asked.tenant_id.id = "whatever"
        assert cluster.get("GetMetricWindow", asked, MetricWindow) == window
    asked.metric_type = TASK_METRIC
    asked.window_start.seconds += 1
    beyond_all_time = MetricWindowId(window_start=Timestamp(seconds=2**63 - 1))
    nowhere = MetricWindowId(), MetricWindowId(wf_spec_id=WfSpecId(name="wf", revision=-1)), beyond_all_time
    for missing in (asked, *nowhere):
        with pytest.raises(Refused) as refused:
            cluster.get("GetMetricWindow", missing, MetricWindow)
        assert refused.value.code is Code.NOT_FOUND


def test_after_two_weeks_nothing_is_left_of_a_window(cluster: Cluster) -> None:
    cluster.start()
    cluster.wait(MINUTE)
    kept = [of_wf_spec(cluster, window_start=0), of_wf_spec(cluster, "", window_start=0)]
    assert all(kept)
    cluster.wait(14 * 24 * 3600 - 2 * MINUTE)
    assert [of_wf_spec(cluster, window_start=0), of_wf_spec(cluster, "", window_start=0)] == kept
    cluster.wait(MINUTE)
    assert not list(cluster.view.scan(keys.METRIC_WINDOW, keys.after(keys.METRIC_WINDOW)))


def test_many_windows_are_made_and_deleted_portion_by_portion(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """No entry does more than one of them, whatever there is."""
    monkeypatch.setattr("konik.statemachine.metrics.windows.METRIC_WINDOWS_PER_TRANSACTION_MAX", 2)
    for name in "abcde":
        cluster.put_workflow(lambda thread: None, name)
        cluster.start(name, name)

    def windows() -> int:
        return sum(1 for _ in cluster.view.scan(keys.METRIC_WINDOW, keys.after(keys.METRIC_WINDOW)))

    def steps() -> list[int]:
        """How many there are after each entry, until none is due."""
        seen = [windows()]
        while (due_ms := cluster.machine.next_due_ms()) is not None and due_ms <= cluster.now_ms + 1:
            cluster.wait(0.001)
            seen.append(windows())
        return seen

    cluster.wait(MINUTE)
    assert steps() == [3, 5, 6]
    assert figures(of_wf_spec(cluster, "")[0].workflow)["started"][0] == 5
    cluster.wait(14 * 24 * 3600)
    assert steps() == [4, 2, 0, 0]


def test_a_minute_of_which_something_is_left_when_the_next_one_ends_is_told_whole(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("konik.statemachine.metrics.windows.METRIC_WINDOWS_PER_TRANSACTION_MAX", 1)
    cluster.start("first")
    cluster.now_ms += 2 * limits.METRIC_MINUTE_MS - 1
    cluster.start("second")
    for _ in range(9):
        cluster.wait(0.001)
    assert [len(of_wf_spec(cluster)), len(of_task_def(cluster))] == [2, 2]


def test_what_nodes_say_of_a_quota_is_added_up(cluster: Cluster) -> None:
    ids = [QuotaId(tenant=TenantId(id="default"), principal=principal) for principal in (None, PrincipalId(id="ada"))]
    for id in (ids[0], ids[0], ids[1]):
        use = CountQuotaUse.Use(quota_id=id, observed=5, throttled=2, throttle_ms=1_500)
        cluster.call("konik.CountQuotaUse", CountQuotaUse(uses=[use]))
    cluster.wait(MINUTE)
    found = [listed(cluster, "ListQuotaUsageMetrics", ListQuotaUsageMetricsRequest(quota_id=id)) for id in ids]
    assert [[window.quota_usage for window in windows] for windows in found] == [
        [QuotaUsageMetrics(requests_observed=10, requests_throttled=4, total_throttle_time_ms=3_000)],
        [QuotaUsageMetrics(requests_observed=5, requests_throttled=2, total_throttle_time_ms=1_500)],
    ]
    window = found[1][0]
    assert window.id.quota_id == ids[1]
    assert cluster.get("GetMetricWindow", window.id, MetricWindow) == window
    cluster.call("PutTenant", PutTenantRequest(id="elsewhere"))
    cluster.tenant = "elsewhere"
    with pytest.raises(Refused, match="not found"):
        cluster.get("GetMetricWindow", window.id, MetricWindow)
    cluster.wait(14 * 24 * 3600)
    assert not list(cluster.view.scan(keys.METRIC_WINDOW, keys.after(keys.METRIC_WINDOW)))


def test_minutes_are_summed_over_the_span_in_which_a_moment_lies(cluster: Cluster) -> None:
    began = Timestamp(seconds=100 * MINUTE)
    for seconds in (1, 3):
        cluster.start(f"run-{seconds}")
        cluster.wait(seconds)
        cluster.do("work")
        cluster.wait(2 * MINUTE)
    cluster.start("failed")
    cluster.fail_task("work")
    cluster.start("thrown")
    cluster.throw("work", "out-of-stock")
    cluster.start("waiting")
    cluster.wait(MINUTE)
    cluster.start("in-the-sixth-minute")
    cluster.wait(MINUTE)

    def runs(**asked: Any) -> Any:
        return cluster.get("GetWfSpecMetricsWindow", WfSpecMetricsQueryRequest(**asked), WfSpecMetrics)

    assert runs(wf_spec_id=WfSpecId(name="wf"), window_start=Timestamp(seconds=began.seconds + 299)) == WfSpecMetrics(
        wf_spec_id=WfSpecId(name="wf"),
        window_start=began,
        total_started=5,
        total_completed=2,
        total_errored=2,
        start_to_complete_max=3_000,
        start_to_complete_avg=2_000,
    )
    assert [runs(window_length=length).total_started for length in ("MINUTES_5", "HOURS_2", "DAYS_1")] == [1, 6, 6]
    assert runs(wf_spec_id=WfSpecId(name="another")).total_started == 0
    asked = TaskDefMetricsQueryRequest(task_def_name="work", window_start=began)
    assert cluster.get("GetTaskDefMetricsWindow", asked, TaskDefMetrics) == TaskDefMetrics(
        task_def_id=TaskDefId(name="work"),
        window_start=began,
        total_scheduled=5,
        total_started=4,
        total_completed=2,
        total_errored=2,
        schedule_to_start_max=3_000,
        schedule_to_start_avg=1_000,
    )


@pytest.mark.parametrize(
    ("asked", "reason"), [({"window_type": 9}, "MINUTES_5, HOURS_2"), ({"window_start": Timestamp(seconds=-1)}, "1970")]
)
def test_a_span_that_cannot_be_is_refused(cluster: Cluster, asked: Any, reason: str) -> None:
    with pytest.raises(Refused, match=reason):
        cluster.get("GetTaskDefMetricsWindow", TaskDefMetricsQueryRequest(**asked), TaskDefMetrics)
