"""Supervises one running attempt, and decides what is reported for it.

The cluster starts no retry of a supervised attempt until the report comes, so that report waits for the function's real
end. A function that does not end in time is *abandoned*: it is reported, although it still runs.

Jobs and the calls of a `@workflow` are supervised, unless it was compiled for a language version below 5.

* An `async def` function that catches its cancellation is waited for like a thread, but for at least 1 s. Its result
  does not count.
* If the worker confirms nothing, the cluster ends the attempt 15 s after a thread would have been abandoned.
* An unanswered heartbeat or checkpoint, as during an election, postpones the timeout by up to 5 s.
"""

import asyncio
from collections.abc import Callable
from enum import Enum, auto

from konik.api.pb.enums_pb2 import TASK_FAILED
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.sdk.errors import WorkerError
from konik.sdk.ids import task_run_id_text
from konik.sdk.language import attempts, failure_log
from konik.sdk.worker.executors import Call, Crashed, Execution

FURTHER_TIMEOUTS = 3
"""How many times its timeout a function may take to end, while its retry waits. The cluster has the same number."""

_ADVICE = "Raise its `timeout`, or start the worker with `--processes`, which stops a function at its timeout"


class _Cause(Enum):
    """Why the worker ends an attempt."""

    TIMEOUT = auto()
    REFUSAL = auto()
    """The cluster has refused a heartbeat, because the attempt is over."""
    SHUTDOWN = auto()
    KILL = auto()


class Attempt:
    """Calls `on_report` exactly once: when the function has ended, or when it is abandoned."""

    def __init__(
        self,
        call: Call,
        execution: Execution,
        on_report: Callable[[Attempt, ReportTaskRun], None],
        *,
        abandon_at_timeout: bool,
    ) -> None:
        self.call, self.execution, self._on_report = call, execution, on_report
        self._further_timeouts = 0 if abandon_at_timeout else FURTHER_TIMEOUTS
        self._cause: _Cause | None = None
        self._why = self._stack = ""
        self._is_reported = self._was_cancelled = False
        self._abandonment: asyncio.TimerHandle | None = None
        call.lease.guard(self._on_lease_end)
        execution.ended.add_done_callback(self._on_end)

    def cancel(self, *, kill: bool) -> None:
        """A thread cannot be killed. It is not abandoned either, because it must keep its permits while it runs."""
        self.call.cancellation.request()
        if not kill or self._cause is not None:
            return
        if self.execution.stop_s:
            self._stop(_Cause.KILL, "its run was terminated", 0)
        else:
            failure_log.log.warning(
                "%s (%s) cannot be killed, because it runs in a thread; start the worker with `--processes`",
                *(self.call.task.name, task_run_id_text(self.call.scheduled.task_run_id)),
            )

    def shut_down(self, why: str) -> None:
        """Ends the attempt because its worker exits."""
        self._stop(_Cause.SHUTDOWN, why, 0)

    def _on_lease_end(self, refusal: str | None) -> None:
        scheduled, timeout_s = self.call.scheduled, self.call.lease.timeout_s
        has_retry = scheduled.retries_left and not self.call.cancellation.is_requested()
        patience_s = self._further_timeouts * timeout_s if scheduled.is_supervised and has_retry else 0
        if refusal is None:
            self._stop(_Cause.TIMEOUT, f"it took longer than its timeout of {timeout_s:g} s", patience_s)
        else:
            self._stop(_Cause.REFUSAL, refusal, patience_s)

    def _stop(self, cause: _Cause, why: str, patience_s: float) -> None:
        call, execution = self.call, self.execution
        if execution.ended.done():
            return
        if self._abandonment is None:
            self._cause, self._why, self._stack = cause, why, execution.stack()
            self._was_cancelled = call.cancellation.is_requested()
            call.lease.end()
            call.cancellation.end(is_visible=call.scheduled.is_supervised and cause is not _Cause.SHUTDOWN)
            execution.interrupt()
        else:
            self._abandonment.cancel()
        self._abandonment = asyncio.get_running_loop().call_later(max(patience_s, execution.stop_s), self._abandon)

    def _on_end(self, ended: asyncio.Future[ReportTaskRun]) -> None:
        crash, scheduled = ended.exception(), self.call.scheduled
        if self._is_reported:
            return
        report = ended.result() if crash is None else attempts.unfinished(scheduled, str(crash))
        if self._cause is not None and not self._counts(report):
            self._report(self._stopped("was stopped", self._why, report))
            return
        if isinstance(crash, Crashed):
            report.log_output.str = self._log("failed", WorkerError(str(crash)), report)
        self._report(report)

    def _counts(self, late: ReportTaskRun) -> bool:
        """Only a function that was not interrupted, and has not seen its timeout, has certainly done all its work."""
        if self.execution.stop_s:
            return False
        return late.HasField("retry_after") if late.status == TASK_FAILED else not self.call.cancellation.has_seen_end

    def _abandon(self) -> None:
        if not self.execution.ended.done():
            is_slow_thread = self._cause is _Cause.TIMEOUT and not self.execution.stop_s
            why = f"{self._why}, and its thread still runs. {_ADVICE}" if is_slow_thread else self._why
            self._report(self._stopped("was abandoned", why, None))

    def _stopped(self, verb: str, why: str, own: ReportTaskRun | None) -> ReportTaskRun:
        """Returns the report of an attempt that the worker has ended. `own` is None if the function still runs."""
        scheduled, is_timeout = self.call.scheduled, self._cause is _Cause.TIMEOUT
        report = attempts.unfinished(scheduled, why)
        if scheduled.is_supervised and is_timeout:
            report = attempts.timed_out(scheduled)
        elif scheduled.is_supervised and self._cause is _Cause.SHUTDOWN and own is not None and scheduled.has_retries:
            report.retry_after.SetInParent()  # Another attempt follows at once, and uses up no retry.
        report.log_output.str = self._log(verb, TimeoutError(why) if is_timeout else WorkerError(why), report)
        if own is not None and own.HasField("log_output"):
            report.log_output.CopyFrom(own.log_output)
        return report

    def _log(self, verb: str, error: Exception, report: ReportTaskRun) -> str:
        """Logs the failure, and returns its text. The stack is only text, because frames can hold sealed values."""
        text = str(error)
        if stack := self._stack or self.execution.stack():
            error.add_note(note := f"Traceback (most recent call last):\n{stack.rstrip()}")
            text += f"\n{note}"
        is_needed = not self._was_cancelled and self._cause is not _Cause.REFUSAL
        is_final = is_needed and failure_log.is_final(self.call.scheduled, report, self.call.lease.elapsed_s)
        return failure_log.write(self.call.task.name, self.call.scheduled, verb, error, text, is_final=is_final)

    def _report(self, report: ReportTaskRun) -> None:
        self._is_reported = True
        if self._abandonment is not None:
            self._abandonment.cancel()
        self.call.lease.end()
        self.call.permits.close()
        self._on_report(self, report)
