"""Wakes the queries that wait for a change of the state.

`KeyWaiters` serves a query that names one key, whose changes the state machine signals. `Watches` serves any query.
The replica records which key prefixes the query read, and wakes the watcher when a key with one of them is written.

A prefix is a key's first byte, or the key up to and including a zero byte. Strings in keys end in a zero byte, so all
keys of a WfRun and its descendants share a prefix. So do all entries of an index that have the same first value.
"""

from collections.abc import Callable, Collection, Iterator
from typing import override

from konik.statemachine.entry import KeyChanged
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Transaction, View

_ZEROS = 2
"""The most zero bytes in a prefix. More would wake fewer watchers in vain, but each key would have more prefixes."""


class KeyWaiters:
    """The waiters at one replica. Each is called once, and must check for itself whether to wait again."""

    def __init__(self) -> None:
        self._at: dict[bytes, dict[int, Callable[[], None]]] = {}
        """The callbacks, by key and then by number."""
        self._number = 0
        self.waiting = 0

    def wait(self, place: bytes, then: Callable[[], None]) -> int:
        """Calls `then` once, after the next change of the key `place`. Returns a number for `forget`."""
        self._number += 1
        self._at.setdefault(place, {})[self._number] = then
        self.waiting += 1
        return self._number

    def forget(self, place: bytes, number: int) -> None:
        """Removes the waiter with that key and number."""
        waiters = self._at.get(place, {})
        if waiters.pop(number, None) is not None:
            self.waiting -= 1
            if not waiters:
                del self._at[place]

    def on_change(self, change: KeyChanged) -> None:
        """Wakes the waiters of the key that changed."""
        self._call(self._at.pop(change.place, {}))

    def wake_all(self) -> None:
        """Wakes every waiter, because the node is stopping or a snapshot may have changed any key."""
        by_key, self._at = self._at, {}
        for waiters in by_key.values():
            self._call(waiters)

    def _call(self, waiters: dict[int, Callable[[], None]]) -> None:
        self.waiting -= len(waiters)
        for then in waiters.values():
            then()


def prefixes_of(key: bytes) -> Iterator[bytes]:
    """Yields all prefixes of a key, the shortest first."""
    end = 1
    yield key[:end]
    for _ in range(_ZEROS):
        end = key.find(0, end) + 1
        if not end:
            return
        yield key[:end]


def prefix_of(start: bytes, stop: bytes) -> bytes:
    """Returns the longest prefix that all keys of a range share."""
    *_, longest = (prefix for prefix in prefixes_of(start) if stop <= keys.after(prefix))
    return longest


class ReadTracker(Transaction):
    """A transaction for one query that records the prefixes that it reads. It writes nothing."""

    def __init__(self, view: View) -> None:
        super().__init__(view)
        self.prefixes: set[bytes] = set()

    @override
    def get(self, key: bytes) -> bytes | None:
        *_, longest = prefixes_of(key)
        self.prefixes.add(longest)
        return super().get(key)

    @override
    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        self.prefixes.add(prefix_of(start, stop))
        return super().scan(start, stop)

    @override
    def scan_back(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        self.prefixes.add(prefix_of(start, stop))
        return super().scan_back(start, stop)

    @override
    def first(self, start: bytes, stop: bytes) -> tuple[bytes, bytes] | None:
        self.prefixes.add(prefix_of(start, stop))
        return super().first(start, stop)


class Watches:
    """The watches at one replica. Each fires once, and its watcher then runs the query again."""

    def __init__(self, listen: Callable[[Callable[[Collection[bytes]], None] | None], None]) -> None:
        """`listen` sets the callback that receives the keys of every write. It gets None while nothing is watched."""
        self._listen = listen
        self._at: dict[bytes, set[int]] = {}
        self._watches: dict[int, tuple[set[bytes], Callable[[], None]]] = {}
        self._number = 0

    def __len__(self) -> int:
        return len(self._watches)

    def follow(self, prefixes: set[bytes], then: Callable[[], None]) -> int:
        """Calls `then` once, when a key with one of these prefixes is written. Returns a number for `forget`."""
        if not self._watches:
            self._listen(self._on_write)
        self._number += 1
        self._watches[self._number] = prefixes, then
        for prefix in prefixes:
            self._at.setdefault(prefix, set()).add(self._number)
        return self._number

    def forget(self, number: int) -> None:
        """Cancels the watch with that number."""
        prefixes, _ = self._watches.pop(number, (set[bytes](), None))
        for prefix in prefixes:
            numbers = self._at[prefix]
            numbers.discard(number)
            if not numbers:
                del self._at[prefix]
        if not self._watches:
            self._listen(None)

    def wake_all(self) -> None:
        """Fires every watch, because the node is stopping or a snapshot may have changed any key."""
        self._wake(set(self._watches))

    def _on_write(self, changed: Collection[bytes]) -> None:
        at = self._at
        self._wake({number for key in changed for prefix in prefixes_of(key) for number in at.get(prefix, ())})

    def _wake(self, numbers: set[int]) -> None:
        for number in sorted(numbers):
            _, then = self._watches[number]
            self.forget(number)
            then()
