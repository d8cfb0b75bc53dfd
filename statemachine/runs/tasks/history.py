"""Keeps a TaskRun's history of attempts within the size limit.

A task may be attempted a thousand times, with a long error message each time. Its history must not make the TaskRun too
large to store, because that would end it or lose a worker's report. So the oldest attempts lose their logs first, then
their outputs and long error messages, and finally they are dropped.

A placeholder then takes the first position in the list. It has no `schedule_time`, and its `log_output` is the number
of dropped attempts.
"""

from collections.abc import Sequence

from konik.api.pb.enums_pb2 import TASK_FAILED
from konik.api.pb.task_run_pb2 import TaskAttempt, TaskRun
from konik.statemachine import limits

_SLACK_BYTES = 100_000
"""Bytes that are freed beyond the excess, so that the next attempts need not trim again."""


def latest_number(task_run: TaskRun) -> int:
    """Returns the number of the latest attempt. Numbers start at 0 and include dropped attempts."""
    dropped = _dropped(task_run)
    return dropped + len(task_run.attempts) - (2 if dropped else 1)


def trim(task_run: TaskRun, has_large_values: bool = False) -> bool:
    """Trims the history until the TaskRun fits its limits. Returns False if it is too large without any history.

    With `has_large_values`, the arguments and the result have limits of their own, and do not count.
    """
    excess = task_run.ByteSize() - limits.TASK_RUN_BYTES_MAX
    if excess > 0 and has_large_values:
        excess -= arguments_bytes(task_run) + task_run.attempts[-1].output.ByteSize()
    kept_max = limits.UNLIMITED_ATTEMPTS_KEPT_MAX if task_run.unlimited_retries else limits.TASK_ATTEMPTS_KEPT_MAX
    if excess <= 0 and len(task_run.attempts) <= kept_max:
        return True
    attempts, dropped = task_run.attempts, _dropped(task_run)
    if dropped:
        excess -= attempts[0].ByteSize()
        del attempts[0]
    if excess > 0:
        excess -= _shorten(attempts[:-1], excess + _SLACK_BYTES)
    to_drop = 0
    # The latest attempt always stays, and `>=` leaves one position for the placeholder.
    while to_drop < len(attempts) - 1 and (excess > 0 or len(attempts) - to_drop >= kept_max):
        excess -= attempts[to_drop].ByteSize()
        to_drop += 1
    del attempts[:to_drop]
    if dropped + to_drop:
        attempts.insert(0, _placeholder(dropped + to_drop))
    return excess <= 0


def arguments_bytes(task_run: TaskRun) -> int:
    return sum(argument.value.ByteSize() for argument in task_run.input_variables[:])


def _shorten(attempts: Sequence[TaskAttempt], wanted: int) -> int:
    """Clears logs, and then details, oldest first, until `wanted` bytes are freed. Returns the bytes freed."""
    freed = 0
    for clear in (_clear_log, _clear_details):
        for attempt in attempts:
            if freed >= wanted:
                return freed
            before = attempt.ByteSize()
            clear(attempt)
            freed += before - attempt.ByteSize()
    return freed


def _dropped(task_run: TaskRun) -> int:
    """Returns the number of dropped attempts. Only the placeholder has no `schedule_time`."""
    first = task_run.attempts[0]
    return 0 if first.HasField("schedule_time") else first.log_output.int


def _placeholder(dropped: int) -> TaskAttempt:
    attempt = TaskAttempt(status=TASK_FAILED)
    attempt.log_output.int = dropped
    attempt.error.message = f"the first {dropped} attempts are no longer kept"
    return attempt


def _clear_log(attempt: TaskAttempt) -> None:
    attempt.ClearField("log_output")


def _clear_details(attempt: TaskAttempt) -> None:
    attempt.ClearField("output")
    if attempt.HasField("error"):
        attempt.error.message = attempt.error.message[: limits.OLD_ERROR_CHARACTERS_MAX]
        attempt.error.ClearField("attributes")
        attempt.error.ClearField("causes")
