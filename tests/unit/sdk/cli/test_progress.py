"""The estimates of long operations."""

import asyncio
from types import SimpleNamespace

import pytest

from konik.api.pb.bulk_job_pb2 import BULK_JOB_COMPLETED, BulkJob
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.cli.progress import progress_lines
from konik.sdk.resources.timelines import Timeline, follow


def test_lines_begin_after_two_seconds_and_have_the_time_left(capsys):
    clock = [0]
    update = progress_lines("deleting", lambda: clock[0])
    for clock[0] in range(8):  # noqa: B020
        update(100 * clock[0], 6_200)
    assert capsys.readouterr().err.splitlines() == [
        "deleting: 200 of about 6,200 runs, about 1 min left",
        "deleting: 700 of about 6,200 runs, about 55 s left",
    ]


@pytest.mark.asyncio
async def test_a_burst_of_starts_does_not_mislead_the_progress_of_a_job():
    async def call(method, id, kind):
        return WfRun(start_time={"seconds": int(id.id)})

    timeline = Timeline()
    for starts in range(0, 1_000, 10), range(1_000, 1_100):
        await timeline.add(SimpleNamespace(call=call), [WfRunId(id=str(each)) for each in starts])
    job = BulkJob(subprocesses=[{"last_seen_key": {"seconds": 990}}])
    assert (timeline.done_by(job), timeline.total) == (100, 200)


@pytest.mark.asyncio
async def test_a_job_counts_while_an_earlier_one_still_runs():
    polls = {"slow": 3, "quick": 1}

    async def call(method, request, kind):
        polls[request.id.id] -= 1
        return BulkJob(id=request.id, status=None if polls[request.id.id] else BULK_JOB_COMPLETED)

    client = SimpleNamespace(call=call, clock=SimpleNamespace(sleep=lambda seconds: asyncio.sleep(0)))
    slow, quick, shown = Timeline(), Timeline(), []
    slow.total, quick.total = 100, 5
    started = [(BulkJob(id={"id": "slow"}), slow), (BulkJob(id={"id": "quick"}), quick)]
    await follow(client, started, lambda done, total: shown.append(done))
    assert sorted(set(shown)) == [0, 5, 105]
