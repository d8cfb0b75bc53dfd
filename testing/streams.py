"""What the test kit's tasks have written to streams. Unlike a node, it drops nothing."""

from collections import Counter
from collections.abc import Callable
from itertools import count

from konik.api.pb.enums_pb2 import TASK_RUNNING, TASK_SUCCESS
from konik.api.pb.streams_pb2 import ReadStreamRequest, StreamPieces
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.worker_pb2 import StreamChunk
from konik.sdk.ids import wf_run_id_text
from konik.sdk.language.pieces import Sink, append_to
from konik.statemachine.queries.shared.stream_cursors import StreamPosition, is_wanted
from konik.statemachine.storage.encoding import milliseconds

_BUFFER = 1


class Streams:
    """The chunks of all runs, each with at most one piece."""

    def __init__(self) -> None:
        self._chunks: dict[tuple[str, str, int], dict[int, StreamChunk]] = {}
        self._numbers = count(1)
        """All runs share them, as in a node's buffer, so the cursor of a replaced run skips nothing of the next."""

    def sink(self, scheduled: ScheduledTask, run: Callable[[], WfRun | None]) -> Sink:
        """Returns the receiver of one attempt's pieces. `run` returns its run, unless that was deleted."""
        counts = Counter[str]()

        def write(name: str, text: str | int) -> None:
            chunk = StreamChunk(task_run_id=scheduled.task_run_id, attempt_number=scheduled.attempt_number, name=name)
            if isinstance(text, int):
                chunk.offset = counts[name] = counts[name] + text
            else:
                chunk.offset, counts[name] = counts[name], counts[name] + 1
                append_to(chunk, text)
            if (found := run()) is not None:
                self._chunks.setdefault(_identity(found), {})[next(self._numbers)] = chunk

        if scheduled.attempt_number:  # A worker also starts a retry with a chunk without a name.
            write("", 0)
        return write

    def on_report(self, report: ReportTaskRun, run: Callable[[], WfRun | None]) -> None:
        """Ends each stream to which a failed attempt has written, as a worker does."""
        if report.status in (TASK_SUCCESS, TASK_RUNNING) or not self._chunks or (found := run()) is None:
            return
        chunks, task, attempt = self._chunks.get(_identity(found), {}), report.task_run_id, report.attempt_number
        names = {
            each.name
            for each in chunks.values()
            if each.name and (each.task_run_id, each.attempt_number) == (task, attempt)
        }
        for name in sorted(names):
            chunks[next(self._numbers)] = StreamChunk(
                task_run_id=task, attempt_number=attempt, name=name, has_failed=True
            )

    def read(self, run: WfRun, request: ReadStreamRequest) -> StreamPieces:
        """Returns the items after the request's cursor. Raises Rejection."""
        cursor, found = StreamPosition(request.after, request.name), StreamPieces()
        start = cursor.buffers.get(_BUFFER, 0)
        for number, chunk in list(self._chunks.get(_identity(run), {}).items()):
            if number > start and is_wanted(request.name, chunk.name):
                cursor.read(_BUFFER, number, chunk, found)
        return found


def _identity(run: WfRun) -> tuple[str, str, int]:
    """Tells a run from an earlier one with its id."""
    return wf_run_id_text(run.id), run.incarnation, milliseconds(run.start_time)
