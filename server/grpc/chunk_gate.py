"""Admits the chunks that arrive on a worker's stream."""

from typing import Final

from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.api.pb.worker_pb2 import StreamChunk
from konik.cluster.gateway.router import Router
from konik.cluster.replica.frontend import Call

REMEMBERED_MAX: Final = 1_000


class ChunkGate:
    """A worker may write the output of a task if it may report that task."""

    def __init__(self, serving: Router, report: Call) -> None:
        self._serving, self._report = serving, report
        self._allowed: dict[bytes, None] = {}
        """The serialised ids of the TaskRuns that were checked, the oldest first."""

    async def on_chunk(self, chunk: StreamChunk) -> None:
        """Passes the chunk on, or drops it. A refusal must not end the stream: the run may just have been deleted."""
        id = chunk.task_run_id.SerializeToString(deterministic=True)
        if id not in self._allowed:
            request = ReportTaskRun(task_run_id=chunk.task_run_id).SerializeToString(deterministic=True)
            if await self._serving.admit_at_home(self._report, request) is not None:
                return
            if len(self._allowed) == REMEMBERED_MAX:
                del self._allowed[next(iter(self._allowed))]
            self._allowed[id] = None
        if chunk.is_complete:
            del self._allowed[id]
        self._serving.streams.write(self._report.tenant, chunk)
