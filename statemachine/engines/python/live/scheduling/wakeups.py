"""Sets of threads that are woken together.

A set is a range of keys inside a WfRun, and each key ends in a thread's number. Waking a thread only makes it look at
its situation again, so a needless wake-up is harmless. A set of any size is woken in portions.
"""

from collections.abc import Sequence
from itertools import islice
from typing import Final

from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.internal_pb2 import WakeThreads
from konik.statemachine import limits, messages
from konik.statemachine.context import Context
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.keys import last_number

LIVE: Final = keys.LIVE_THREADS
"""Threads that have not ended, except thread 0: by parent and by the position of their group."""
FAILED: Final = keys.FAILED_THREADS
"""Threads that have failed, in the same order."""
INTERRUPTED: Final = keys.PART_THREAD_SET + b"\x03"
"""Threads that wanted to move while an interrupt handler was running."""
WATCHING: Final = keys.PART_THREAD_SET + b"\x04"
"""Threads whose condition has read a key of the heap, by that key."""
WATCHING_ALL: Final = keys.PART_THREAD_SET + b"\x05"
"""Threads whose condition has read too many keys to list them."""
EXPECTING: Final = keys.PART_THREAD_SET + b"\x06"
"""Threads that wait for an external event, by its name."""
DEFERRED: Final = keys.PART_THREAD_SET + b"\x07"
"""Threads that are in their tenant's backlog."""
UNLISTED: Final = keys.PART_THREAD_SET + b"\x08"
"""If the run drops history: ended threads that their group does not list, in the order of LIVE. Never woken."""
_WATCHED: Final = keys.PART_THREAD_SET + b"\x09"
"""If the run drops history: for each thread, the sets in which it watches."""
UNCONFIRMED: Final = keys.PART_THREAD_SET + b"\x50"
"""Threads whose correlation key has not confirmed their wait, by the group in which they race. Never woken."""
UNDECIDED: Final = keys.PART_THREAD_SET + b"\x51"
"""Threads that have an event and wait for those confirmations, in the same order."""
BEATEN: Final = keys.PART_THREAD_SET + b"\x53"
"""Threads that have an event, and wait until the thread of the parent run that waits for them has moved."""
IN_REVIEW: Final = keys.PART_THREAD_SET + b"\x52"
"""Thread 0, while a message is on its way that checks whether the run is stuck. Never woken."""
UNRAISED: Final = keys.PART_THREAD_SET + b"\x80"
"""Interrupt handlers whose failures thread 0 has yet to raise, in the order in which they failed. Never woken."""
COMPUTING: Final = keys.PART_THREAD_SET + b"\x0a"
"""Threads that are between two slices of a computation. The value is their allowance of fuel. Never woken."""


def add(run: Run, threads: bytes, number: int) -> None:
    run.context.txn.put(run.prefix + threads + keys.number(number), b"\x01")


def remove(run: Run, threads: bytes, number: int) -> None:
    run.context.txn.delete(run.prefix + threads + keys.number(number))


def contains(run: Run, threads: bytes, number: int) -> bool:
    return run.context.txn.get(run.prefix + threads + keys.number(number)) is not None


def first(run: Run, threads: bytes) -> int | None:
    prefix = run.prefix + threads
    found = run.context.txn.first(prefix, keys.after(prefix))
    return None if found is None else last_number(found[0])


def remove_first(run: Run, threads: bytes) -> None:
    prefix = run.prefix + threads
    if (found := run.context.txn.first(prefix, keys.after(prefix))) is not None:
        run.context.txn.delete(found[0])


def watching(heap_key: bytes) -> bytes:
    """Returns the set of the threads that watch this key."""
    return WATCHING + bytes([len(heap_key)]) + heap_key


def watch(run: Run, sets: Sequence[bytes], number: int) -> None:
    """Adds the thread to sets of watchers. It leaves them when it is woken, or by `unwatch`."""
    if run.plan.drops_history and sets:
        unwatch(run, number)
        run.context.txn.put(run.prefix + _WATCHED + keys.number(number), " ".join(map(bytes.hex, sets)).encode())
    for threads in sets:
        add(run, threads, number)


def unwatch(run: Run, number: int) -> None:
    key = run.prefix + _WATCHED + keys.number(number)
    if (sets := run.context.txn.get(key)) is not None:
        run.context.txn.delete(key)
        for threads in sets.decode().split():
            remove(run, bytes.fromhex(threads), number)


def wake(run: Run, number: int) -> None:
    """Wakes one thread after this step."""
    wf_runs.wake_thread(run.context, NodeRunId(wf_run_id=run.wf_run.id, thread_run_number=number))


def wake_all(run: Run, threads: bytes, *, removes: bool = False) -> None:
    """Wakes all threads of a set after this step. With `removes`, each leaves the set when it is woken."""
    if first(run, threads) is not None:
        run.context.send(_wake_portion, WakeThreads(wf_run_id=run.wf_run.id, threads=threads, removes=removes))


@messages.on("WakeThreads", WakeThreads)
def _wake_portion(context: Context, request: WakeThreads) -> None:
    prefix = keys.wf_run(context.tenant, request.wf_run_id) + request.threads
    found = context.txn.scan(prefix + request.begin, keys.after(prefix))
    portion = [key for key, _ in islice(found, limits.WOKEN_PER_TRANSACTION_MAX)]
    for key in portion:
        if request.removes:
            context.txn.delete(key)
        wf_runs.wake_thread(context, NodeRunId(wf_run_id=request.wf_run_id, thread_run_number=last_number(key)))
    if len(portion) == limits.WOKEN_PER_TRANSACTION_MAX:
        rest = WakeThreads()
        rest.CopyFrom(request)
        rest.begin = portion[-1].removeprefix(prefix) + b"\0"
        context.send(_wake_portion, rest)
