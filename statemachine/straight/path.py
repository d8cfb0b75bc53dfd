"""Tries each command, timer and wake-up on the straight path, and counts which path it takes."""

from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import Any, Final

from google.protobuf.message import DecodeError, Message

from konik.api.pb.internal_pb2 import Timer
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.entry import Command
from konik.statemachine.execution.transactions import EntryProgress, Transactions
from konik.statemachine.messages import MessageKind
from konik.statemachine.registry import StoredAnswer
from konik.statemachine.runs import entrances, failures
from konik.statemachine.runs.wf_runs import WAKE, WAKE_THREAD, Run
from konik.statemachine.storage.tables import TASK_RUNS
from konik.statemachine.straight import runs, workflows
from konik.statemachine.straight.commands import HANDLERS
from konik.statemachine.straight.guards import Declined
from konik.statemachine.timing import timers
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.work import WorkExceeded
from konik.statemachine.version.release import THIS

OnError = Callable[[int, str, Exception], None]
"""Gets an entry's index, a method or a kind of timer, and the unexpected exception after which the general path ran.

A bug could affect every command, so it is called only once for each method and class of exception.
"""

_REFUSALS: Final = (*failures.NODE_ERRORS, InvalidValue, DecodeError)
"""The general path words these errors, and decides whom they fail."""


class StraightPath:
    """Each method runs first in a transaction. If it declines, it leaves the context as it was."""

    def __init__(
        self, transactions: Transactions, paths: Counter[tuple[str, str]], on_error: OnError | None, *, is_on: bool
    ) -> None:
        self._transactions, self._paths, self._on_error = transactions, paths, on_error
        self._reported: set[tuple[str, type[Exception]]] = set()
        self._is_on = is_on and transactions.release is THIS

    def run(
        self, progress: EntryProgress, context: Context, command: Command, request: Message
    ) -> bytes | StoredAnswer | None:
        """Returns the answer to an admitted command, or None if the general path must run it."""
        if command.method in HANDLERS:
            return self._try(progress, context, command.method, _execute, request)
        self._paths[command.method, "method"] += 1
        return None

    def fire(self, progress: EntryProgress, context: Context, timer: Timer) -> None:
        """Fires the timer on either path."""
        if (subject := timers.subject_of(timer)) != "wf_run_retention":
            self._paths[subject, "method"] += 1
        elif self._try(progress, context, subject, _delete, timer):
            return
        timers.fire(context, timer)

    def receiver(self, progress: EntryProgress, kind: MessageKind[Any]) -> Callable[[Context, Any], None]:
        """Returns the function that receives such a message on either path."""
        return partial(self._wake, progress, kind) if kind is WAKE_THREAD or kind is WAKE else kind.receive

    def _wake(self, progress: EntryProgress, kind: MessageKind[Any], context: Context, id: Any) -> None:
        run_id, thread = (id, 0) if kind is WAKE else (id.wf_run_id, id.thread_run_number)
        run = workflows.ordinary_run(context, run_id, thread) if self._is_on else None
        if run is None or not self._try(progress, context, kind.name, _move, (run, thread)):
            kind.receive(context, id)

    def _try[T](
        self,
        progress: EntryProgress,
        context: Context,
        name: str,
        act: Callable[[EntryProgress, Context, Any], T],
        subject: object,
    ) -> T | None:
        before = progress.transactions, progress.messages_left, progress.work
        sessions, work_max = context.sessions, context.work_max
        # The general path repeats a declined attempt. With the full limit, that would double the longest pause.
        context.work_max = work_max // 10
        try:
            if not self._is_on:
                raise Declined("off")
            if not version.STRAIGHT_PATH.is_active(self._transactions.view):
                raise Declined("upgrade")
            answer = act(progress, context, subject)
            context.flush()
        except Declined as declined:
            reason = declined.args[0]
        except _REFUSALS:
            reason = "refusal"
        except WorkExceeded:
            reason = "fuel"
        except self._transactions.fatal:
            raise
        except Exception as error:  # If it is no bug of this path, the general one meets it too.
            reason = "error"
            if self._on_error is not None and (name, type(error)) not in self._reported:
                self._reported.add((name, type(error)))
                self._on_error(progress.index, name, error)
        else:
            self._paths[name, ""] += 1
            return answer
        finally:
            context.work_max = work_max
        self._paths[name, reason] += 1
        progress.transactions, progress.messages_left, progress.work = before
        context.start_over(progress.used, sessions)
        return None


def _execute(progress: EntryProgress, context: Context, request: Message) -> bytes | StoredAnswer:
    assert context.command is not None
    handler, raw = HANDLERS[context.command.method], context.command.request
    if len(raw) > limits.OBJECT_BYTES_MAX:
        raise Declined("large value")
    if not handler.request.fits(raw):
        raise Declined("request")
    if entrances.may_need_check(raw):
        raise Declined("stored value")
    return handler.run(progress, context, request)


def _move(progress: EntryProgress, context: Context, woken: tuple[Run, int]) -> bool:
    context.unload(TASK_RUNS)
    workflows.wake(*woken)
    return True


def _delete(progress: EntryProgress, context: Context, timer: Timer) -> bool:
    runs.on_retention_expired(context, timer)
    return True
