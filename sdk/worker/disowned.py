"""Answers the cluster's questions about attempts that may not have arrived, and keeps the promise not to start them."""

from collections import OrderedDict
from collections.abc import Iterable, Sequence

from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.api.pb.worker_pb2 import HeldAttempt, WorkResponse
from konik.sdk.client.async_client import Client
from konik.sdk.ids import task_run_id_text
from konik.sdk.language import attempts
from konik.sdk.worker.reporter import Reporter
from konik.sdk.worker.runner import Runner
from konik.sdk.worker.streams import POLLS_MAX, WorkStream

DISOWNED_MAX = 20 * POLLS_MAX
"""Far more than can be on their way on all streams."""


def name_of(attempt: HeldAttempt | ScheduledTask) -> tuple[str, int]:
    return task_run_id_text(attempt.task_run_id), attempt.attempt_number


class DisownedAttempts:
    """The attempts that a worker has given up before they arrived."""

    def __init__(self, client: Client, runners: Sequence[Runner]) -> None:
        self._runners = runners
        self._reporter = Reporter(client, "a disowned attempt", lambda: None)
        self._names = OrderedDict[tuple[str, int], None]()

    def on_expected(self, answer: WorkResponse, stream: WorkStream) -> None:
        """Disowns the expected attempts that have never arrived, so that they are replaced without using up a retry."""
        arrived = {name_of(attempt) for runner in self._runners for attempt in runner.arrived()}
        for attempt in answer.expected:
            if name_of(attempt) not in arrived:
                self._add(attempt)
                report = attempts.not_started(attempt)
                report.disowned_by = answer.worker
                self._reporter.send(report, stream, expires_at=0)

    def on_overdue(self, overdue: Iterable[HeldAttempt], stream: WorkStream) -> None:
        """Confirms the end of the attempts that are not here, so that their retries need not wait."""
        held = {name_of(attempt) for runner in self._runners for attempt in runner.held()}
        for attempt in overdue:
            if name_of(attempt) not in held and name_of(attempt) not in self._names:
                self._add(attempt)
                stream.report(attempts.timed_out(attempt))

    def refuse(self, scheduled: ScheduledTask, stream: WorkStream) -> bool:
        """Returns whether a delivered attempt was disowned, and so must not start.

        It is handed back again, because the first report has no effect while the attempt waits in its queue.
        """
        if not self._names or name_of(scheduled) not in self._names:
            return False
        self._reporter.send(attempts.not_started(scheduled), stream, expires_at=0)
        return True

    def cut(self) -> None:
        """Stops the reports immediately."""
        for sending in self._reporter.pending:
            sending.cancel()

    def _add(self, attempt: HeldAttempt) -> None:
        self._names[name_of(attempt)] = None
        if len(self._names) > DISOWNED_MAX:
            self._names.popitem(last=False)
