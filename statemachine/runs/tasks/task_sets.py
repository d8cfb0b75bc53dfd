"""Task sets: the queues that one shared ticket can serve, stored once for all workers that have the same ones.

A shared ticket names its set by a digest, and excludes the queues for which its worker has no slot. Tickets with the
same set and the same exclusions wait in one line. An index leads from each queue to the sets that have it:

    TASK_SET + tenant + digest                             the set
    SERVED_QUEUE + tenant + TaskDef + queue + digest       the queue's number in the set, and the worker's revision
    TICKET + SHARED + tenant + digest + excluded + position
"""

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping
from hashlib import blake2b
from itertools import chain, islice
from struct import Struct
from typing import Final

from konik.api.pb.task_requests_pb2 import SharedPoll, TaskSet
from konik.api.pb.task_run_pb2 import TaskRun
from konik.statemachine.context import Context, Reader
from konik.statemachine.runs.tasks import queue_pauses, revisions
from konik.statemachine.runs.tasks.revisions import Lane, Pair, Placed
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Transaction

DIGEST_BYTES: Final = 16

POSITION: Final = Struct(">QI")
"""Ends the key of every ticket and queued attempt: the index of an entry, and a number within it."""

LINES_COMPARED_MAX: Final = 8
"""An attempt gets the oldest ticket of at most this many lines, so that its cost does not grow with the workers."""

_SHARED: Final = keys.TICKET + b"\xfe"
"""No encoded tenant starts with this byte."""
_SERVED: Final = Struct(">II")


def queue_name(task_def: str, queue: str) -> str:
    """Returns what stands for the TaskDef in the keys of one of its queues. No TaskDef's name has a slash."""
    return f"{task_def}/{queue}" if queue else task_def


@keys.cached(1024)
def queue_prefix(table: bytes, tenant: str, name: str) -> bytes:
    return table + keys.text(tenant) + keys.text(name)


def digest_of(tasks: TaskSet) -> bytes:
    return blake2b(tasks.SerializeToString(deterministic=True), digest_size=DIGEST_BYTES).digest()


def store(context: Context, digest: bytes, tasks: TaskSet) -> None:
    txn, key = context.txn, _key(context.tenant, digest)
    if txn.get(key) is None:
        context.plans.evict(key)
        txn.put(key, tasks.SerializeToString(deterministic=True))
        for number, each in enumerate(tasks.queues):
            served = _SERVED.pack(number, max(each.revision, revisions.FIRST))
            txn.put(_served(context.tenant, each.task_def, each.queue) + digest, served)


def delete(context: Context, digest: bytes) -> None:
    for each in _load(context, digest).queues:
        context.txn.delete(_served(context.tenant, each.task_def, each.queue) + digest)
    context.txn.delete(key := _key(context.tenant, digest))
    context.plans.evict(key)


def serving(txn: Transaction, tenant: str, task_def: str) -> Iterator[bytes]:
    """Yields the digests of the sets that have the TaskDef, once for each of their queues."""
    prefix = queue_prefix(keys.SERVED_QUEUE, tenant, task_def)
    return (key[-DIGEST_BYTES:] for key, _ in txn.scan(prefix, keys.after(prefix)))


def served_queues(reader: Reader, task_def: str) -> Iterator[tuple[bytes, str]]:
    """Like `serving`, with the name of each queue."""
    prefix = queue_prefix(keys.SERVED_QUEUE, reader.tenant, task_def)
    for key, served in reader.txn.scan(prefix, keys.after(prefix)):
        digest = key[-DIGEST_BYTES:]
        yield digest, _queues_of(reader, digest).names[_SERVED.unpack(served)[0]][1]


def is_served(reader: Reader, task_run: TaskRun) -> bool:
    """Returns whether the set of any worker that is not lost can serve the call."""
    prefix = _served(reader.tenant, task_run.task_def_id.name, task_run.queue)
    known = (_SERVED.unpack(served)[1] for _, served in reader.txn.scan(prefix, keys.after(prefix)))
    lane = revisions.lane_of(reader.txn, task_run)
    return any(revisions.serves(reader, task_run.task_def_id.name, revision, lane) for revision in known)


def all_lines(tenant: str) -> bytes:
    """Returns the prefix of all of a tenant's lines."""
    return _SHARED + keys.text(tenant)


def job_versions(context: Context, digest: bytes) -> Mapping[str, int]:
    """Returns the version of `task:NAME` that the set's workers have, by task."""
    return _queues_of(context, digest).job_versions


def line(tenant: str, poll: SharedPoll) -> bytes:
    """Returns the prefix under which such a ticket waits."""
    return _SHARED + keys.text(tenant) + poll.worker[:DIGEST_BYTES] + bytes([len(poll.excluded)]) + poll.excluded


def first_tickets(context: Context, task_def: str, queue: str, lane: Lane) -> list[Pair]:
    """Returns the first ticket of each line that can serve such an attempt, up to LINES_COMPARED_MAX."""
    txn, tenant = context.txn, context.tenant
    if not (few := first_sets(context, task_def, queue)):
        return []
    waiting = queue_prefix(keys.TASK_QUEUE, tenant, queue_name(task_def, queue))
    if not lane.is_job and txn.first(*lane.span(waiting)) is not None:
        return []  # Such a ticket would have taken that attempt. For a job, the caller has checked this.
    sets: Iterator[Pair] = iter(few)
    if len(few) > LINES_COMPARED_MAX:  # Begin at any set, so that each gets its turn.
        start = _served(tenant, task_def, queue)
        middle = start + blake2b(POSITION.pack(context.index, context.counter), digest_size=4).digest()
        sets = chain(txn.scan(middle, keys.after(start)), txn.scan(start, middle))
    return list(islice(heads_of_lines(txn, able_to_serve(context, task_def, sets, lane)), LINES_COMPARED_MAX))


def first_sets(context: Context, task_def: str, queue: str) -> list[Pair]:
    """Returns the sets that have the queue, up to one more than LINES_COMPARED_MAX."""
    start = _served(context.tenant, task_def, queue)
    return list(islice(context.txn.scan(start, keys.after(start)), LINES_COMPARED_MAX + 1))


def able_to_serve(context: Context, task_def: str, sets: Iterable[Pair], lane: Lane) -> Iterator[tuple[bytes, int]]:
    """For each set whose revision serves the lane, yields the prefix of its lines, and the queue's number in it."""
    for key, served in sets:
        number, revision = _SERVED.unpack(served)
        if revisions.serves(context, task_def, revision, lane):
            yield all_lines(context.tenant) + key[-DIGEST_BYTES:], number


def heads_of_lines(txn: Transaction, sets: Iterable[tuple[bytes, int]]) -> Iterator[Pair]:
    """Yields the first ticket of each line that does not exclude the queue. `sets` come from `able_to_serve`."""
    for lines, number in sets:
        start, stop = lines, keys.after(lines)
        while (ticket := txn.first(start, stop)) is not None:
            its_line = ticket[0][: -POSITION.size]
            if not int.from_bytes(its_line[len(lines) + 1 :], "little") >> number & 1:
                yield ticket
            start = keys.after(its_line)


def lanes_for(context: Context, poll: SharedPoll) -> list[Iterator[Placed]]:
    """Returns the attempts that such a ticket can serve, lane by lane."""
    found = _queues_of(context, poll.worker[:DIGEST_BYTES]).nonempty(context, int.from_bytes(poll.excluded, "little"))
    return [lane for queue in found for lane in revisions.lanes_for(context, *queue)]


class _Queues:
    """The queues of a set, in the order of their keys."""

    def __init__(self, tenant: str, tasks: TaskSet) -> None:
        self._queues = sorted(
            (queue_prefix(keys.TASK_QUEUE, tenant, queue_name(each.task_def, each.queue)), number, each.revision)
            for number, each in enumerate(tasks.queues)
        )
        self._prefixes = [prefix for prefix, _, _ in self._queues]
        self.job_versions = {each.task_def: each.job_version for each in tasks.queues if each.HasField("job_version")}
        self.names = [(each.task_def, each.queue) for each in tasks.queues]

    def nonempty(self, reader: Reader, excluded: int) -> Iterator[tuple[str, bytes, int, Pair]]:
        """Yields the task, prefix, revision and first pair of each. One read skips any number of empty queues."""
        txn, prefixes, at = reader.txn, self._prefixes, 0
        while at < len(prefixes) and (first := txn.first(prefixes[at], keys.after(prefixes[-1]))) is not None:
            at = bisect_right(prefixes, first[0])
            prefix, number, revision = self._queues[at - 1]
            if first[0].startswith(prefix) and not excluded >> number & 1:
                if not queue_pauses.is_paused(reader, *self.names[number]):
                    yield self.names[number][0], prefix, revision, first


def _queues_of(reader: Reader, digest: bytes) -> _Queues:
    key = _key(reader.tenant, digest)
    return reader.plans.get(key) or reader.plans.put(key, _Queues(reader.tenant, _load(reader, digest)))


def _load(reader: Reader, digest: bytes) -> TaskSet:
    raw = reader.txn.get(_key(reader.tenant, digest))
    assert raw is not None, "a worker is stored without its task set"
    return TaskSet.FromString(raw)


def _key(tenant: str, digest: bytes) -> bytes:
    return keys.TASK_SET + keys.text(tenant) + digest


@keys.cached(1024)
def _served(tenant: str, task_def: str, queue: str) -> bytes:
    return queue_prefix(keys.SERVED_QUEUE, tenant, task_def) + keys.text(queue)
