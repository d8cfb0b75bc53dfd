"""Limits hold across partitions, while messages are late, leaders change and partitions split."""

from contextlib import suppress

import pytest

from konik.api.pb.run_requests_pb2 import ResumeWfRunRequest
from konik.api.pb.task_requests_pb2 import PollTaskResponse
from konik.sdk import RetryAfter, sleep, task, workflow
from konik.sdk.language import reports
from konik.sdk.language.attempts import run_blocking
from konik.sdk.language.task_context import heartbeat_of
from konik.sdk.registration.workflows import register_workflows
from konik.statemachine import limits
from konik.testing.client import EngineClient
from konik.testing.engine import Refused
from tests.durations import SECOND
from tests.engine import permits
from tests.engine.partitions import routed
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.limited_runs import KEYS, STEPS, Story, crm, imports
from tests.engine.partitions.recovering import Survivor
from tests.engine.partitions.splitting import visible
from tests.engine.reading import status_of
from tests.samples import sample


@pytest.mark.sampled(2)
@pytest.mark.parametrize("seed", sample(range(100), every=100))
def test_no_permit_is_granted_beyond_its_limit_or_left_behind(seed):
    story = Story(seed)
    cluster, random = story.cluster, story.random
    weights = {story.start: 2, story.control: 1, story.poll: 4, story.report: 2, story.carry: 6, story.wait: 2}
    weights[cluster.fail_over] = 0.3
    story.start()
    for step, act in enumerate(random.choices(list(weights), list(weights.values()), k=STEPS)):
        story.split() if step == STEPS // 2 else act()
        story.take_deliveries()
    assert story.started > crm.concurrent
    for id in story.runs:
        with suppress(Refused):
            routed.call(cluster, "ResumeWfRun", ResumeWfRunRequest(wf_run_id=id))
    for _ in range(3):
        cluster.wait(60)
        story.take_deliveries()
        while story.running:
            story.report()
    cluster.wait(60)
    permits.check_nothing_is_left(*story.views)


@workflow
def rest(key: int) -> None:
    with imports(key):
        sleep(SECOND)


def test_a_request_that_a_recovered_partition_has_lost_is_served():
    cluster = Partitioned(2)
    home, other = cluster.partitions
    run_blocking(register_workflows(EngineClient(home), [rest.compiled]))
    cluster.deliver()
    survivor = Survivor(other)
    ids = [cluster.run_id(0, f"run{number}") for number in range(KEYS * (imports.concurrent + 1))]
    for number, id in enumerate(ids):
        home.start(id, "rest", key=number % KEYS)
    cluster.deliver()
    survivor.recover()
    for _ in range(60):
        cluster.wait(1)
    assert {status_of(home, id) for id in ids} == {"COMPLETED"}


@task
def probe() -> None: ...


@workflow
def probes() -> None:
    probe()


def test_a_call_without_the_limit_closes_its_keys_in_all_partitions():
    cluster = Partitioned(2)
    home, other = cluster.partitions
    run_blocking(register_workflows(EngineClient(home), [rest.compiled, probes.compiled]))
    cluster.deliver()
    other.start(cluster.run_id(1, "probe"), "probes")
    other.offer("probe", revision=limits.TASK_DEF_REVISIONS_MAX)
    attempt = PollTaskResponse.FromString(other.deliveries.pop().response()).result
    report = heartbeat_of(attempt)
    report.MergeFrom(reports.raised(RetryAfter(10, close=imports)))
    other.call("ReportTask", report)
    cluster.deliver()
    ids = [cluster.run_id(0, f"run{key}") for key in range(2 * KEYS)]
    for key, id in enumerate(ids):
        home.start(id, "rest", key=key)
    for seconds, status in ((9, "RUNNING"), (4, "COMPLETED")):
        for _ in range(seconds):
            cluster.wait(1)
        assert {status_of(home, id) for id in ids} == {status}
    permits.check_nothing_is_left(*map(visible, cluster.partitions))
