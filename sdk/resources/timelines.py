"""Estimates how far a walk over runs has come. Searches and bulk jobs go in the order of the runs' starts."""

from bisect import bisect_right
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress

from konik.api.pb.bulk_job_pb2 import BULK_JOB_COMPLETED, BulkJob
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.errors import NotFound
from konik.sdk.resources import jobs
lazy from konik.sdk.transport.interfaces import ApiClient

OnProgress = Callable[[int, int], None]
"""Gets how many runs are done, and how many there are."""


def no_progress(done: int, total: int) -> None:
    pass


class Timeline:
    """How many of the counted runs had started at some points in time."""

    def __init__(self) -> None:
        self.total = 0
        self._marks: list[tuple[int, int]] = []

    async def add(self, client: ApiClient, page: Sequence[WfRunId]) -> None:
        """Counts the next page of runs, at the cost of reading its last one."""
        if page and not self._marks:
            await self._mark(client, page[0])
        self.total += len(page)
        if page:
            await self._mark(client, page[-1])

    async def _mark(self, client: ApiClient, id: WfRunId) -> None:
        with suppress(NotFound):
            self._marks.append(((await client.call("GetWfRun", id, WfRun)).start_time.ToMilliseconds(), self.total))

    def expected(self, until_ms: int) -> int:
        """Extrapolates the total to that time, as if runs went on starting at the same rate."""
        if len(self._marks) < 2 or (span_ms := self._marks[-1][0] - self._marks[0][0]) <= 0:
            return 0
        return max(self.total, self.total * (until_ms - self._marks[0][0]) // span_ms)

    def done_by(self, job: BulkJob) -> int:
        """Interpolates how many of the runs the job has passed. Each partition has an equal share of them."""
        if job.status == BULK_JOB_COMPLETED:
            return self.total
        passed = [
            self.total if each.status == BULK_JOB_COMPLETED else self._before(each.last_seen_key.ToMilliseconds())
            for each in job.subprocesses
        ]
        return sum(passed) // max(len(passed), job.total_subprocesses, 1)

    def _before(self, time_ms: int) -> int:
        position = bisect_right(self._marks, time_ms, key=lambda mark: mark[0])
        if position in (0, len(self._marks)):
            return self.total if position else 0
        (start_ms, first), (end_ms, last) = self._marks[position - 1 : position + 1]
        return first + (last - first) * (time_ms - start_ms) // (end_ms - start_ms)


async def follow(client: ApiClient, started: Sequence[tuple[BulkJob, Timeline]], progress: OnProgress) -> None:
    """Waits for the jobs, and polls them in turns, because they can run concurrently. Raises WorkflowError."""
    total = sum(timeline.total for _, timeline in started)
    done = dict[str, int]()
    running = deque((jobs.follow(client, job), timeline) for job, timeline in started)
    while running:
        updates, timeline = running.popleft()
        if (latest := await anext(updates, None)) is not None:
            done[latest.id.id] = timeline.done_by(latest)
            progress(sum(done.values()), total)
            running.append((updates, timeline))
