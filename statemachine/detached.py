"""Work on one run that is too long for one transaction or query, such as retracing a long computation.

The work gets a context of its own, and pauses where its programs report progress. The node keeps it in memory until the
caller repeats its request.

For a command that is only a cache, as a paused session is. The state has the progress after which the next slice ends,
and the time of the work. A replica without the cache starts over, and reaches the same point. The work must therefore
take no number from an entry before it pauses, and starts over if anything that it has read changes. Its writes reach
the state in the slice that finishes it.

A query instead keeps seeing the run's home as it was in its first slice.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from itertools import islice
from typing import Any, Final, override

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.internal_pb2 import DetachedWork
from konik.statemachine import limits
from konik.statemachine.context import Context, Reader
from konik.statemachine.programs.meter import UNLIMITED
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Transaction, View
from konik.statemachine.yielding import Pausable

_KEY: Final = keys.META + b"detached"
"""A partition has one such command in progress, which bounds the memory."""

_PAIRS_PER_READ: Final = 16


class _ReadState:
    """The state under the work. It notes what is read, and keeps no scan of the store open."""

    def __init__(self, view: View) -> None:
        self.view = view
        """That of the current slice."""
        self.read: set[bytes] = set()
        self.meta: dict[bytes, bytes | None] = {}
        """The values of the keys that the machine also writes outside transactions."""
        self.scanned: set[tuple[bytes, bytes]] = set()

    def get(self, key: bytes) -> bytes | None:
        value = self.view.get(key)
        self.read.add(key)
        if key.startswith(keys.META):
            self.meta[key] = value
        return value

    def first(self, start: bytes, stop: bytes) -> tuple[bytes, bytes] | None:
        self.scanned.add((start, stop))
        return self.view.first(start, stop)

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        self.scanned.add((start, stop))
        while pairs := list(islice(self.view.scan(start, stop), _PAIRS_PER_READ)):
            yield from pairs
            start = pairs[-1][0] + b"\0"

    def scan_back(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        self.scanned.add((start, stop))
        while pairs := list(islice(self.view.scan_back(start, stop), _PAIRS_PER_READ)):
            yield from pairs
            stop = pairs[-1][0]

    def put(self, key: bytes, value: bytes) -> None:
        self.view.put(key, value)

    def delete(self, key: bytes) -> None:
        self.view.delete(key)

    def write(self, changes: Mapping[bytes, bytes | None]) -> None:
        self.view.write(changes)


class _Detached[T]:
    def __init__(self, reader: Reader, view: View, work: Callable[[Context], T], given: object) -> None:
        self.context = reader.sibling(view)
        self.context.on_progress = self._on_progress
        self.given = given
        self.allowance = self.spent = 0
        self.used_ms = 0
        self._first_number = 0
        self._work = Pausable(partial(work, self.context))

    def resume(self, reader: Reader, allowance: int) -> T | None:
        self.allowance, self.used_ms = allowance, reader.now_ms
        self._first_number = self.context.counter
        try:
            return self._work.resume()
        except BaseException:
            self.close()
            raise

    def _on_progress(self, fuel: int) -> None:
        self.spent += fuel
        while self.spent >= self.allowance and self.context.counter == self._first_number:
            self._work.pause()

    def can_resume(self, given: object) -> bool:
        return self.given == given and self._work.can_resume()

    def on_write(self, context: Context, written: Iterable[bytes]) -> None:
        """Frees the work once its caller has stopped repeating the request."""
        if context.now_ms > self.used_ms + limits.DETACHED_MS_MAX:
            context.plans.drop(self)

    def close(self) -> None:
        self._work.close()
        self.context.on_progress = None
        self.context.derived.clear()


def _given(context: Context, record: DetachedWork) -> object:
    return record.purpose, record.time_ms, context.identity, context.plans.generation


class _DetachedCommand[T](_Detached[T]):
    def __init__(self, context: Context, work: Callable[[Context], T], record: DetachedWork) -> None:
        self.source = _ReadState(context.txn)
        super().__init__(context, self.source, work, _given(context, record))
        self.context.now_ms = record.time_ms
        self._is_stale = False

    @override
    def on_write(self, context: Context, written: Iterable[bytes]) -> None:
        read, scanned = self.source.read, self.source.scanned
        if not self._is_stale:
            self._is_stale = any(key in read or any(start <= key < stop for start, stop in scanned) for key in written)
        super().on_write(context, written)

    def is_valid(self, context: Context, record: DetachedWork) -> bool:
        self.on_write(context, context.uncommitted_keys())
        if self._is_stale or self.allowance != record.spent or not self.can_resume(_given(context, record)):
            return False
        return all(context.txn.get(key) == value for key, value in self.source.meta.items())


def command[T](context: Context, purpose: bytes, position: bytes | None, work: Callable[[Context], T]) -> T | None:
    """Does one slice, and returns the result of `work` if that has finished it.

    `purpose` must be the same only for the same work. `position` changes with what the work reads, or is None if that
    can change at any time. Such work could start over in every slice, so it gets one slice of any length instead.
    """
    fuel = limits.FUEL_PER_DETACHED_SLICE
    context.flush()
    stored = context.txn.get(_KEY)
    record = DetachedWork.FromString(stored or b"")
    is_recent = stored is not None and context.now_ms <= record.used_ms + limits.DETACHED_MS_MAX
    is_own = is_recent and record.purpose == purpose
    is_moving = position is None or (is_own and record.position != position)
    if is_moving or not is_own:
        record = DetachedWork(purpose=purpose, position=position, time_ms=context.now_ms)
    paused: _DetachedCommand[T] | None = context.plans.paused.pop(_KEY, None) if is_own else None
    if paused is not None and not paused.is_valid(context, record):
        paused.close()
        paused = None
    current = paused or _DetachedCommand(context, work, record)
    current.source.view = context.txn
    context.lend(current.context)
    result = current.resume(context, UNLIMITED if is_moving else record.spent + fuel)
    if result is not None:
        context.join(current.context, current.context.fuel if not record.spent else fuel)
        current.close()
        if is_own:
            context.txn.delete(_KEY)
        return result
    context.fuel += fuel
    if is_recent and not is_own:
        current.close()  # It waits for the other command.
        return None
    record.spent, record.used_ms = current.allowance, context.now_ms
    context.txn.put(_KEY, record.SerializeToString(deterministic=True))
    context.plans.keep(_KEY, current)
    return None


class _Snapshot:
    """The state with one run's home as it was at the start. Everything else is current."""

    def __init__(self, reader: Reader, id: WfRunId) -> None:
        self.source = _ReadState(reader.txn)
        self._home = keys.WF_RUN + keys.text(reader.tenant) + keys.text_prefix(keys.root_text(id))
        self.view = Transaction(self.source)
        """Has the first values of the keys that have changed since then."""

    def on_write(self, context: Context, written: Iterable[bytes]) -> None:
        changed = [key for key in written if key.startswith(self._home) and key not in self.view.written]
        self.view.write(dict(zip(changed, map(context.txn.sibling().get, changed), strict=True)))

    def close(self) -> None:
        pass


@contextmanager
def snapshot(reader: Reader, id: WfRunId) -> Iterator[None]:
    """Lets a query that may pause keep reading the run as it is now."""
    kept = _Snapshot(reader, id)
    reader.txn = kept.view
    reader.plans.keep(kept, kept)
    try:
        yield
    finally:
        reader.plans.drop(kept)


class _DetachedQuery[T](_Detached[T]):
    def __init__(self, reader: Reader, id: WfRunId, work: Callable[[Context], T], given: object) -> None:
        self.snapshot = _Snapshot(reader, id)
        super().__init__(reader, self.snapshot.view, work, given)

    @override
    def on_write(self, context: Context, written: Iterable[bytes]) -> None:
        self.snapshot.on_write(context, written)
        super().on_write(context, written)


def query[T](reader: Reader, id: WfRunId, purpose: bytes, given: object, work: Callable[[Context], T]) -> T | None:
    """Like `command`, for work on the run `id`. It starts over if `given` is not the same."""
    plans, key = reader.plans, keys.WF_RUN + purpose
    paused: _DetachedQuery[Any] | None = plans.paused.pop(key, None)
    if paused is not None and not paused.can_resume(given):
        paused.close()
        paused = None
    current = paused or _DetachedQuery(reader, id, work, given)
    current.snapshot.source.view = reader.txn
    result: T | None = current.resume(reader, current.spent + limits.FUEL_PER_DETACHED_SLICE)
    if result is not None:
        current.close()
        return result
    queries = [each for each in plans.paused.values() if isinstance(each, _DetachedQuery)]
    if len(queries) >= limits.UNFINISHED_QUERIES_MAX:
        plans.drop(queries[0])
    plans.keep(key, current)
    return None
