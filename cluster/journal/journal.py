"""The log on disk: an LMDB directory that stores each write of entries and hard state in one transaction.

`bootstrap` creates it once. `LmdbJournal.open` opens it, and refuses a log that is another node's, in use or damaged.

The class also implements pysyncobj's journal interface, with its mutating methods disabled. Only `write`, `cut` and
`reset` may change the log.
"""

import os
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import lmdb
import pysyncobj.journal

from konik.cluster import data_formats
from konik.cluster.consensus.disk import Stored
from konik.cluster.files import sync_directory
from konik.cluster.journal import identity as identities
from konik.cluster.journal import layout
from konik.cluster.journal.environment import open_environment, remove_unfinished
from konik.cluster.journal.identity import DirectoryLock, Identity, NotBootstrapped, WrongDirectory, WrongFormat
from konik.cluster.journal.layout import Extent, Write, is_format_0_log
from konik.cluster.journal.records import FORMAT, FOUNDERS, IDENTITY, LOG, PEER, CorruptLog, seal, unseal
from konik.cluster.journal.segments import Directory, Segments
from konik.cluster.journal.tail import SegmentTail
from konik.cluster.journal.writer import Cut, Fatal, Limits, Post, PutRecord, Shrink, Statistics, Writer
from konik.cluster.raft.membership import Membership, unpack
from konik.cluster.raft.messages import Entry
from konik.cluster.raft.ready import HardState
from konik.cluster.syncobj import disabled

DEFAULT_LIMITS = Limits()

TAIL_DIRECTORY = "tail"
"""It is inside the log's directory, so it is moved and deleted with the log. Releases before 0.5.0 ignore it."""

FOUNDING_BYTES = 1 << 20
"""How much `LmdbJournal.found` grows the map, so that a full map cannot block a recovery."""

_NOTHING = Entry(0, 0, b"")
"""The base of a new cluster's log, before its first entry."""


def bootstrap(
    path: str,
    identity: Identity,
    founders: Membership,
    base: Entry = _NOTHING,
    *,
    term: int = 0,
    before: Callable[[], None] = lambda: None,
) -> None:
    """Create the log of a new node. It is durable when this returns.

    The log belongs to `identity`, starts in `term`, and holds only the committed entry `base`. `founders` is the
    membership until an entry changes it. `before` is called under the lock, before the log is written, to create or
    check the node's other files. If it raises, no log is created.

    Raises WrongDirectory if a log already exists.
    """
    assert term >= base.term, f"a log after an entry of term {base.term} cannot begin in term {term}"
    os.makedirs(path, mode=0o700, exist_ok=True)
    lock = DirectoryLock(path)
    try:
        with (
            open_environment(path, DEFAULT_LIMITS.map_bytes) as environment,
            environment.begin(write=True) as transaction,
        ):
            if _holds_log(transaction):
                raise WrongDirectory(f"{path} exists already: start the node without --bootstrap or --join")
            transaction.put(FORMAT, seal(FORMAT, data_formats.NAMED))
            before()
            transaction.put(IDENTITY, seal(IDENTITY, identities.pack(identity)))
            transaction.put(FOUNDERS, seal(FOUNDERS, founders.pack()))
            layout.begin(transaction, base, HardState(term, None, base.index))
        sync_directory(path)
        sync_directory(os.path.dirname(os.path.abspath(path)))
    finally:
        lock.release()


def is_bootstrapped(path: str) -> bool:
    """Whether `path` holds a node's log. Must not be called while a node runs on it.

    An unreadable log counts as present, so that the node reports the actual error when it starts.
    """
    if not os.path.exists(os.path.join(path, "data.mdb")):
        return False
    try:
        with open_environment(path, DEFAULT_LIMITS.map_bytes) as environment, environment.begin() as transaction:
            return _holds_log(transaction)
    except lmdb.Error:
        return True


class LmdbJournal(pysyncobj.journal.Journal):  # type: ignore[misc]  # pysyncobj has no types
    """A `disk.Journal` in an LMDB directory. Its own thread writes, and all methods run on the event loop."""

    def __init__(
        self, path: str, lock: DirectoryLock, environment: lmdb.Environment, post: Post, fatal: Fatal, limits: Limits
    ) -> None:
        """Use `open` instead."""
        self._path, self._lock, self._environment = path, lock, environment
        self._post, self._fatal, self._limits = post, fatal, limits
        self._extent: Extent | None = None
        """The stored entries as `load` found them, or None before that. Stale after `start`, because the writer tracks
        its own."""
        self._writer: Writer | None = None
        """The thread that writes; None until `start`."""
        with environment.begin() as transaction:
            _check_format(transaction, path)
            self._names_format = transaction.get(FORMAT) is not None
            self.identity = read_identity(transaction, path)
            """The owner of the log, as read when it was opened."""
            self.founders = read_founders(transaction)
            """The membership when the log was created. It applies until a checkpoint has another."""
            self._directories = _read_directories(transaction)
            """The directory of each founder that this node has met. An id is written once and never replaced."""
            self._hard_state = layout.read_hard_state(transaction)
            """The hard state of the last write issued, durable or not."""
        self._first = 0
        """The last requested compaction index. The writer deletes earlier entries gradually. Valid after `load`."""
        self._last = _NOTHING
        """The last entry issued for writing, durable or not. Valid after `load`."""
        owner = self.identity.cluster + self.identity.directory
        segments = Segments(Directory(Path(path, TAIL_DIRECTORY)), owner, time.time)
        self.tail = SegmentTail(segments, ThreadPoolExecutor(1, "konik-tail"), post, fatal)

    @classmethod
    def open(
        cls,
        path: str,
        node: str | None,
        cluster: bytes | None,
        post: Post,
        fatal: Fatal,
        limits: Limits = DEFAULT_LIMITS,
    ) -> LmdbJournal:
        """Open the log in directory `path`. It must belong to `node` and to `cluster`, as far as they are given.

        `post` runs a callback on the event loop, and may be called from any thread. `fatal` is called on the writer
        thread after a disk failure. It is then unknown which writes are durable, so the process must exit.

        Raises DirectoryRefused or CorruptLog.
        """
        if not os.path.exists(os.path.join(path, "data.mdb")):
            raise _not_bootstrapped(path)
        lock = DirectoryLock(path)
        environment = None
        try:
            remove_unfinished(path)
            environment = open_environment(path, limits.map_bytes)
            journal = cls(path, lock, environment, post, fatal, limits)
            identities.check(journal.identity, path, cluster, node)
            return journal
        except BaseException:
            if environment is not None:
                environment.close()
            lock.release()
            raise

    # the log

    def load(self) -> Stored:
        """Read the log without its tail. Raises CorruptLog if a record is damaged or missing."""
        with self._environment.begin() as transaction:
            records = scan_records(transaction, LOG)
            self._hard_state, entries, self._extent = layout.read_entries(transaction, records, self._path)
        self._first, self._last = entries[0].index, entries[-1]
        return Stored(self._hard_state, entries)

    def reset(self, base: Entry) -> Stored:
        """As in `disk.Journal`."""
        assert self._writer is None and self._extent is not None, "a log is reset after load and before start"
        self._hard_state = HardState(self._hard_state.term, self._hard_state.vote, base.index)
        with self._environment.begin(write=True) as transaction:
            self._extent = layout.replace_log(transaction, self._extent, base, self._hard_state)
        self._first, self._last = base.index, base
        return Stored(self._hard_state, [base])

    def found(self, identity: Identity, founders: Membership, last: Entry) -> None:
        """Turn the log into that of a new cluster, and append `last`. Call it after `load`.

        All entries become committed. The vote and the old members' directories are deleted. The change is durable when
        this returns, and nothing has changed if it raises lmdb.Error. Reopen the log before using it.
        """
        assert self._writer is None and self._extent is not None, "a log begins another cluster after load"
        self._environment.set_mapsize(self._environment.info()["map_size"] + FOUNDING_BYTES)
        with self._environment.begin(write=True) as transaction:
            for peer in self._directories:
                transaction.delete(PEER + peer.encode())
            transaction.put(IDENTITY, seal(IDENTITY, identities.pack(identity)))
            transaction.put(FOUNDERS, seal(FOUNDERS, founders.pack()))
            hard_state = HardState(last.term, None, last.index)
            layout.write(transaction, self._extent, Write(0, hard_state, [last], reset=False))

    def start(self, synced: Callable[[int], None], trouble: Callable[[str | None], None]) -> None:
        """As in `disk.Journal`."""
        assert self._writer is None and self._extent is not None, "a log is started once, after load"
        self._writer = Writer(self._environment, self._extent, self._limits, self._post, synced, trouble, self._fatal)
        self._writer.start()
        self.tail.start()
        if not self._names_format:
            self._writer.ask(PutRecord(FORMAT, data_formats.NAMED))

    def write(self, number: int, hard_state: HardState, entries: Sequence[Entry], reset: bool = False) -> None:
        """As in `disk.Journal`."""
        self._running.ask(Write(number, hard_state, entries, reset))
        self._hard_state = hard_state
        if entries:
            self._last = entries[-1]
            self._first = entries[0].index if reset else self._first

    def cut(self, index: int) -> None:
        """As in `disk.Journal`."""
        self._running.ask(Cut(index))
        self._first = max(self._first, index)

    def shrink(self, done: Callable[[], None]) -> None:
        """Return the space of the entries that were cut to the file system, if that is quick. Then call `done`."""
        self._running.ask(Shrink(done))

    def close(self) -> None:
        """Close the log once all issued writes are synced. Writes that a full disk blocks are dropped."""
        self.tail.close()
        (self._writer or self._environment).close()
        self._lock.release()

    @property
    def statistics(self) -> Statistics:
        """Counts and times of the writes since `start`."""
        return self._running.statistics

    @property
    def _running(self) -> Writer:
        assert self._writer is not None, "the log is not started"
        return self._writer

    # the founders that this node has met

    @property
    def directories(self) -> Mapping[str, bytes]:
        """The data directory with which this node first met each founder."""
        return self._directories

    def record_directory(self, peer: str, directory: bytes) -> None:
        """Permanently record the data directory of the founder `peer`."""
        self._directories[peer] = directory
        self._running.ask(PutRecord(PEER + peer.encode(), directory))

    # pysyncobj's contract

    def __len__(self) -> int:
        return self._last.index - self._first + 1

    def __getitem__(self, place: int) -> tuple[bytes, int, int]:
        if place != -1:
            raise IndexError("only the last entry can be read here; the core has the whole log")
        return self._last.data, self._last.index, self._last.term

    def getCurrentTerm(self) -> int:
        return self._hard_state.term

    def getVotedForNodeId(self) -> str | None:
        return self._hard_state.vote

    def getRaftCommitIndex(self) -> int:
        return self._hard_state.commit

    def _destroy(self) -> None:
        self.close()

    add = disabled("add", "the core appends, write stores")
    clear = disabled("clear", "reset replaces the log, at start alone")
    deleteEntriesFrom = disabled("deleteEntriesFrom", "the core truncates, write stores")
    deleteEntriesTo = disabled("deleteEntriesTo", "cut deletes entries that a checkpoint covers")
    setRaftCommitIndex = disabled("setRaftCommitIndex", "the core decides it, write stores")
    setCurrentTerm = disabled("setCurrentTerm", "the core decides it, write stores")


def scan_records(transaction: lmdb.Transaction, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
    """Yields the keys that begin with `prefix` and their sealed records, in order."""
    with transaction.cursor() as cursor:
        cursor.set_range(prefix)
        for key, record in cursor:
            if not bytes(key).startswith(prefix):
                return
            yield bytes(key), bytes(record)


def _holds_log(transaction: lmdb.Transaction) -> bool:
    return transaction.get(IDENTITY) is not None or transaction.get(FORMAT) is not None


def _check_format(transaction: lmdb.Transaction, path: str) -> None:
    record = transaction.get(FORMAT)
    if record is not None and (named := unseal(FORMAT, bytes(record))) != data_formats.NAMED:
        raise WrongFormat(data_formats.describe_unknown(path, named))
    if is_format_0_log(transaction):
        raise WrongFormat(
            f"{path} has format 0 and must be migrated first. `konik server` migrates a single node. For a cluster, "
            "see docs/operations/upgrading.md"
        )


def read_identity(transaction: lmdb.Transaction, path: str) -> Identity:
    """Returns the owner of the log. Raises NotBootstrapped or CorruptLog."""
    record = transaction.get(IDENTITY)
    if record is None:
        raise _not_bootstrapped(path)
    return identities.unpack(unseal(IDENTITY, bytes(record)))


def read_founders(transaction: lmdb.Transaction) -> Membership:
    """Returns the members that the log started with. Raises CorruptLog."""
    record = transaction.get(FOUNDERS)
    if record is None:
        raise CorruptLog("the record of the members that the log began with is missing")
    return unpack(unseal(FOUNDERS, bytes(record)))


def _read_directories(transaction: lmdb.Transaction) -> dict[str, bytes]:
    return {key[len(PEER) :].decode(): unseal(key, record) for key, record in scan_records(transaction, PEER)}


def _not_bootstrapped(path: str) -> NotBootstrapped:
    return NotBootstrapped(
        f"{path} holds no log. In a new cluster, start the node with `konik server --bootstrap`. If the cluster runs "
        "already, and this node is new or has lost its disk, start it with --join and add it with `konik member add`"
    )
