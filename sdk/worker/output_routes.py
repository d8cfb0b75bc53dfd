"""Chooses the Work stream that carries each attempt's output, and another one when that breaks."""

from collections.abc import Callable, Sequence
from functools import partial

from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.sdk.worker.outputs import Output
from konik.sdk.worker.streams import WorkStream


class OutputRoutes:
    """The outputs of a worker's attempts, from their first piece until their reports are stored."""

    def __init__(self, streams: Callable[[], Sequence[WorkStream]]) -> None:
        self._streams = streams
        self._routes: dict[Output, WorkStream | None] = {}
        """None while no stream is open."""

    def open(self, scheduled: ScheduledTask, stream: WorkStream) -> Output:
        """Returns the output of an attempt that the stream has delivered."""
        output = Output(scheduled, partial(self.send, stream))
        if output.is_used:
            self.send(stream, output)
        return output

    def send(self, preferred: WorkStream | None, output: Output) -> None:
        """Queues the unsent pieces. An output stays with one node while it can, which keeps its pieces in order."""
        if output.is_reported:
            return
        stream = self._routes.get(output, preferred)
        if stream is None or not stream.is_writable:
            stream = next((each for each in self._streams() if each.is_writable), None)
            output.rewind()
        self._routes[output] = stream
        if stream is not None:
            stream.send(output)

    def on_stream_change(self) -> None:
        for output, stream in list(self._routes.items()):
            if stream is None or not stream.is_writable:
                self.send(None, output)

    def forget(self, output: Output) -> None:
        output.is_reported = True
        self._routes.pop(output, None)
