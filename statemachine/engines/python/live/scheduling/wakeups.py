"""Sets of threads that are woken together.

A set is a range of keys inside a WfRun, and each key ends in a thread's number. Waking a thread only makes it look at
its situation again, so a needless wake-up is harmless. A set of any size is woken in portions.
"""

from bisect import bisect_left
from collections.abc import Sequence
from itertools import islice
from typing import Final

from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.internal_pb2 import WakeThreads
from konik.statemachine import limits, messages, version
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
"""Threads that are in a backlog."""
UNLISTED: Final = keys.PART_THREAD_SET + b"\x08"
"""If the run drops history: ended threads that their group does not list, in the order of LIVE. Never woken."""
_WATCHED: Final = keys.PART_THREAD_SET + b"\x09"
"""For each thread, the sets in which it watches. Before version 6, only if the run drops history."""
UNCONFIRMED: Final = keys.PART_THREAD_SET + b"\x50"
"""Threads whose correlation key has not confirmed their wait, by the group in which they race. Never woken."""
UNDECIDED: Final = keys.PART_THREAD_SET + b"\x51"
"""Threads that wait for those confirmations or for a validation, in the same order."""
VALIDATING: Final = keys.PART_THREAD_SET + b"\x55"
"""Threads whose arrival a worker validates, in the same order. Never woken."""
BEATEN: Final = keys.PART_THREAD_SET + b"\x53"
"""Threads that have an event, and wait until the thread of the parent run that waits for them has moved."""
IN_REVIEW: Final = keys.PART_THREAD_SET + b"\x52"
"""Thread 0, while a message is on its way that checks whether the run is stuck. Never woken."""
UNRAISED: Final = keys.PART_THREAD_SET + b"\x80"
"""Interrupt handlers whose failures thread 0 has yet to raise, in the order in which they failed. Never woken."""
COMPUTING: Final = keys.PART_THREAD_SET + b"\x0a"
"""Before version 9: threads that are between two slices. The value is their allowance of fuel. Never woken."""
AFTER_COMPUTATION: Final = keys.PART_THREAD_SET + b"\x0b"
"""No set, but the run's own backlog. See `backlog.py`."""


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
    if sets and (run.plan.drops_history or version.ENDED_WATCHES.is_active(run.context.txn)):
        unwatch(run, number)
        run.context.txn.put(run.prefix + _WATCHED + keys.number(number), " ".join(map(bytes.hex, sets)).encode())
    member = keys.number(number)
    run.context.txn.write({run.prefix + threads + member: b"\x01" for threads in sets})


def unwatch(run: Run, number: int) -> None:
    _unwatch(run.context, run.prefix, keys.number(number))


def _unwatch(context: Context, run_prefix: bytes, member: bytes) -> None:
    if (sets := context.txn.get(run_prefix + _WATCHED + member)) is not None:
        for threads in (_WATCHED, *map(bytes.fromhex, sets.decode().split())):
            context.txn.delete(run_prefix + threads + member)


def wake(run: Run, number: int) -> None:
    """Wakes one thread after this step."""
    wf_runs.wake_thread(run.context, NodeRunId(wf_run_id=run.wf_run.id, thread_run_number=number))


def wake_all(run: Run, threads: bytes, *, removes: bool = False) -> None:
    """Wakes all threads of a set after this step. With `removes`, each leaves the set when it is woken."""
    if first(run, threads) is not None:
        run.context.send(_wake_portion, WakeThreads(wf_run_id=run.wf_run.id, threads=threads, removes=removes))


def wake_watchers(run: Run, heap_keys: Sequence[bytes]) -> None:
    """Wakes the threads whose conditions have read one of these keys, in the order of the keys."""
    sets = [WATCHING_ALL, *map(watching, heap_keys)]
    watched = _with_members(run, sorted(sets))
    for threads in sets:
        if threads in watched:
            run.context.send(_wake_portion, WakeThreads(wf_run_id=run.wf_run.id, threads=threads, removes=True))


def _with_members(run: Run, sets: list[bytes]) -> set[bytes]:
    """Returns those of the sorted sets that have a member. Each seek skips all empty sets before the key it finds."""
    found, position, stop = set[bytes](), 0, keys.after(run.prefix + sets[-1])
    while position < len(sets) and (member := run.context.txn.first(run.prefix + sets[position], stop)):
        key = member[0].removeprefix(run.prefix)
        position = bisect_left(sets, key)
        if key.startswith(sets[position - 1]):
            found.add(sets[position - 1])
    return found


@messages.on("WakeThreads", WakeThreads)
def _wake_portion(context: Context, request: WakeThreads) -> None:
    run_prefix = keys.wf_run(context.tenant, request.wf_run_id)
    prefix = run_prefix + request.threads
    ends_watches = request.threads.startswith(WATCHING) and version.ENDED_WATCHES.is_active(context.txn)
    found = context.txn.scan(prefix + request.begin, keys.after(prefix))
    portion = [key for key, _ in islice(found, limits.WOKEN_PER_TRANSACTION_MAX)]
    for key in portion:
        if request.removes:
            context.txn.delete(key)
        if ends_watches:  # Otherwise each further key of the same change would wake it again.
            _unwatch(context, run_prefix, key.removeprefix(prefix))
        wf_runs.wake_thread(context, NodeRunId(wf_run_id=request.wf_run_id, thread_run_number=last_number(key)))
    if len(portion) == limits.WOKEN_PER_TRANSACTION_MAX:
        rest = WakeThreads()
        rest.CopyFrom(request)
        rest.begin = portion[-1].removeprefix(prefix) + b"\0"
        context.send(_wake_portion, rest)
