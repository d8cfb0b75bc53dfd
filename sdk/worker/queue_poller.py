"""Polls for one queue of one task, in a worker that has too many queues for a shared poll."""

from math import ceil

from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.sdk.worker.poller import Poller, WorkerParts
from konik.sdk.worker.runner import Runner
from konik.sdk.worker.streams import WorkStream


class QueuePoller(Poller):
    """Its polls cannot be withdrawn, so the polls of idle queues may claim all free slots.

    A queue that has neither a poll nor an attempt therefore sends one poll all the same. An attempt that arrives while
    all slots are running is handed back.
    """

    def __init__(self, parts: WorkerParts, runner: Runner, queue: str) -> None:
        super().__init__(parts, [runner], runner.queues[queue])
        self._runner, poll = runner, self._greeting.worker
        poll.task_def_id.name, poll.queue, poll.task_def_revision = runner.task.name, queue, runner.revision

    def poll(self, reporting: WorkStream | None = None) -> None:
        """A stream gets at most an equal share of the slots, so that the first one to open does not take them all."""
        while self._may_poll():
            usable = self.routes.usable
            most = ceil(self._runner.limit.capacity / max(1, len(usable)))
            if not (ready := [stream for stream in usable if stream.can_poll and stream.load < most]):
                return
            stream = min(ready, key=lambda each: (each.load, each.load == 0 or each is not reporting, each.polls_ever))
            stream.poll(self.queues)

    def _may_poll(self) -> bool:
        if self._is_draining or not self._slots.free & self.queues:
            return False
        return bool(self._slots.unclaimed & self.queues) or not any(stream.load for stream in self.routes.streams)

    def _runner_of(self, scheduled: ScheduledTask) -> Runner:
        return self._runner

    async def _stop_polling(self) -> None:
        """Only closing withdraws the polls, but a task that writes to streams needs the connections to its end."""
        if self._outputs.is_used:
            await self._attempts_ended()
