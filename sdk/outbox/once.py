"""The keys that `once` records."""

import hashlib
import multiprocessing
import os
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from typing import Final
from weakref import WeakKeyDictionary

from konik.sdk.errors import SettingError, WorkerError
from konik.sdk.language.rehearsal import is_in_thread_of_task
from konik.sdk.language.retries import SkippedWork
from konik.sdk.language.task_context import WORKER_PID, TaskContext, is_detached, task_context
from konik.sdk.outbox.loops import Call

IGNORING: Final = {"sqlite": "OR IGNORE", "mysql": "IGNORE", "mariadb": "IGNORE"}
"""The word after INSERT that skips a duplicate key, for the databases on which a savepoint would do harm.

Releasing one may commit on SQLite. On MySQL a deadlock discards it, and the failed rollback would hide that cause.
"""

_ASKED: Final = WeakKeyDictionary[TaskContext, set[tuple[str, str]]]()
"""The databases and parts for which each attempt has called `once`."""


def once_key(part: str | None) -> str | None:
    """Returns the key of a part of the current task call, or None outside a worker, where nothing is repeated.

    Raises WorkerError if the caller may work for a task that it cannot name.
    """
    if not isinstance(part, str | None):  # pyright: ignore[reportUnnecessaryIsInstance]
        raise TypeError(f"the part of once() is a string, not {type(part).__name__}; write str(…)")
    context = task_context()
    has_task = bool(context.task_run_id.task_guid)
    if is_detached() or (not has_task and (is_in_thread_of_task() or _is_in_spawned_process())):
        raise WorkerError(
            "outbox.once() cannot tell which running task it belongs to. Call it in the task's process, before the "
            "task ends. Start a thread with asyncio.to_thread, or pass the task's context: "
            "pool.submit(contextvars.copy_context().run, function)"
        )
    if not has_task:
        return None
    return hashlib.sha256(f"{context.idempotency_key}\0{part or ''}".encode(errors="surrogatepass")).hexdigest()


def checked_answer(database: str, part: str | None, is_first: bool, calls: Iterable[Call]) -> bool:
    """Returns the answer of `once`. Raises SkippedWork if it would skip a part that this attempt has used before.

    An attempt may repeat a transaction that was rolled back, because its key is then gone. It also raises instead of
    skipping a transaction without a part if one of the `calls` that lead to it is in a loop, because an earlier attempt
    may have recorded the key for another item.
    """
    asked = _ASKED.setdefault(task_context(), set())
    if (database, part or "") in asked and not is_first:
        raise SkippedWork(
            "the task has called outbox.once() twice for one part, which would skip the second transaction. Give each "
            "transaction its own part, such as the customer's id in a loop: outbox.once(…, part=str(customer))"
        )
    if not is_first and part is None and (looping := next(filter(Call.can_repeat, calls), None)) is not None:
        raise SkippedWork(
            f"outbox.once() has no part, and is called in a loop at {looping.code.co_filename}:{looping.line}, so an "
            "earlier attempt may have committed another item's transaction. Give each transaction its own part, such "
            "as outbox.once(…, part=str(customer)). If the loop only retries one transaction, pass a constant part"
        )
    asked.add((database, part or ""))
    return is_first


def _is_in_spawned_process() -> bool:
    """A spawned process knows nothing of its parent's tasks. Web servers and test runners use other kinds of pool."""
    target = getattr(multiprocessing.current_process(), "_target", None)
    is_below_worker = os.environ.get(WORKER_PID) not in (None, str(os.getpid()))
    return is_below_worker or getattr(target, "__module__", "") == "concurrent.futures.process"


def prune_before(older_than: timedelta) -> datetime:
    """Returns the time before which `prune` deletes keys. Raises SettingError."""
    if not isinstance(older_than, timedelta) or older_than < timedelta():  # pyright: ignore[reportUnnecessaryIsInstance]
        raise SettingError(f"older_than is an age, such as timedelta(days=30), not {older_than!r}")
    return datetime.now(UTC) - older_than
