"""The revisions of a TaskDef: which one a call uses, and which workers may serve it.

A call goes only to a worker that has the call's revision or a later one. A job also does not cross a forced revision,
which is an incompatible one. A queue has a *lane* for each kind of call, so that a worker skips those that it cannot
serve with one read. Tickets have the first two forms:

    queue + position                            calls of workflows, with the first revision
    queue + LATER + revision + position         with a later one
    queue + LATER + revision + JOB + position   jobs
"""

import heapq
from collections.abc import Iterator, Sequence
from functools import cache
from itertools import islice
from typing import Final, NamedTuple

from konik.api.pb.task_def_pb2 import TaskDef, TaskDefRevision
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.limits import TASK_DEF_REVISIONS_MAX
from konik.statemachine.limits.names import is_task_name
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TASK_DEFS, task_def_key
from konik.statemachine.storage.transaction import Readable, View
from konik.statemachine.values import types

FIRST: Final = 1
"""In calls and tickets, 0 also stands for the first revision."""

_LATER: Final = b"\xff"
_JOB: Final = b"\xff"
"""No position starts with these bytes, because a position starts with a log index."""
_PART_BYTES: Final = len(_LATER) + len(keys.number(0))
_SIGNATURES: Final = b"signatures"
"""Follows the key of a TaskDef in the cache of definitions. No stored key does."""

Pair = tuple[bytes, bytes]


class Signature:
    """The inputs and the result type of one revision."""

    __slots__ = ("inputs", "is_result_masked", "result")

    def __init__(self, revision: TaskDef | TaskDefRevision) -> None:
        self.inputs = [(each.name, each.type_def, each.type_def.masked) for each in revision.input_vars]
        """The name and the type of each input, and whether it is masked."""
        returned = revision.return_type
        self.result = returned.return_type if returned.HasField("return_type") else None
        self.is_result_masked = returned.return_type.masked


class Signatures:
    """Copies what every call reads of a TaskDef, because each read of a protobuf field makes a new object."""

    __slots__ = ("first", "has_several", "id", "task_def", "_later", "_stored_from", "_widened_at")

    def __init__(self, task_def: TaskDef) -> None:
        self.task_def, self.id = task_def, task_def.id
        self.first = Signature(task_def)
        self.has_several = len(task_def.revisions) > FIRST
        self._later: dict[int, Signature] = {}
        numbers = (number for number, each in enumerate(task_def.revisions, FIRST) if each.begins_stored_result)
        self._stored_from = max(numbers, default=FIRST)
        numbers = (number for number, each in enumerate(task_def.revisions, FIRST) if each.adds_members)
        self._widened_at = max(numbers, default=FIRST)

    def wants_plain_result(self, revision: int) -> bool:
        """Whether a later revision has declared the result `Stored`."""
        return (revision or FIRST) < self._stored_from

    def may_get_new_members(self, revision: int) -> bool:
        """Whether a later revision has given the result a further member of an enum or a union."""
        return (revision or FIRST) < self._widened_at

    def of(self, revision: int) -> Signature:
        """The TaskDef may have been replaced since the call, and lack its revision."""
        if revision <= FIRST or revision > len(self.task_def.revisions):
            return self.first
        if revision not in self._later:
            self._later[revision] = Signature(self.task_def.revisions[revision - 1])
        return self._later[revision]


def signatures(reader: Reader, name: str) -> Signatures | None:
    """Returns the signatures of a TaskDef, or None. They are cached for as long as the parsed TaskDef is."""
    key = task_def_key(reader.tenant, name)
    if (task_def := reader.definition(TASK_DEFS, key)) is None:
        return None
    known: Signatures | None = reader.plans.get(key + _SIGNATURES)
    if known is None or known.task_def is not task_def:
        known = reader.plans.put(key + _SIGNATURES, Signatures(task_def))
    return known


def wants_plain_result(reader: Reader, name: str, revision: int) -> bool:
    """Like `Signatures.wants_plain_result`, for the TaskDef with this name."""
    return (known := signatures(reader, name)) is not None and known.wants_plain_result(revision)


def may_get_new_members(reader: Reader, name: str, revision: int) -> bool:
    """Like `Signatures.may_get_new_members`, for the TaskDef with this name."""
    return (known := signatures(reader, name)) is not None and known.may_get_new_members(revision)


def called(task_def: TaskDef, pinned: int, arguments: Sequence[VariableValue]) -> int:
    """Returns the revision of a call: the one that its node names, or the first that takes the arguments unchanged."""
    if FIRST <= pinned <= len(task_def.revisions):
        return pinned
    same_length = [
        (number, [each.type_def for each in revision.input_vars])
        for number, revision in enumerate(task_def.revisions, FIRST)
        if len(revision.input_vars) == len(arguments)
    ]
    for number, declared in same_length:
        if not any(map(_is_of_other_type, arguments, declared, strict=False)):
            return number
    return same_length[0][0] if same_length else FIRST


def _is_of_other_type(value: VariableValue, declared: TypeDefinition) -> bool:
    return not types.compatible(declared, types.type_of(value))


def key_part(revision: int) -> bytes:
    """Returns what precedes the position in the key of an attempt or a ticket."""
    # A worker can name any revision, so the number is capped to fit the key.
    return _LATER + keys.number(min(revision, TASK_DEF_REVISIONS_MAX + 1)) if revision > FIRST else b""


class Lane(NamedTuple):
    """The attempts of one queue that the same workers can serve. Lanes compare in the order of their keys."""

    revision: int
    is_job: bool

    @property
    def key_part(self) -> bytes:
        return _job_part(self.revision) if self.is_job else key_part(self.revision)

    def span(self, queue: bytes) -> tuple[bytes, bytes]:
        """Returns the range of its keys."""
        start = queue + self.key_part
        return start, start + _LATER


_FIRST_LANE: Final = Lane(FIRST, False)
_lane: Final = cache(Lane)


@cache
def _job_part(revision: int) -> bytes:
    return _LATER + keys.number(revision) + _JOB


def lane_of(state: Readable, task_run: TaskRun) -> Lane:
    """Returns the lane in which the call's next attempt waits."""
    is_job = is_task_name(task_run.source.wf_spec_id.name) and version.JOB_DEPLOYS.is_active(state)
    revision = task_run.task_def_revision
    return _lane(revision or FIRST, is_job) if revision or is_job else _FIRST_LANE


def task_def_of(reader: Reader, name: str) -> TaskDef | None:
    return reader.definition(TASK_DEFS, task_def_key(reader.tenant, name))


def can_serve(task_def: TaskDef | None, revision: int, lane: Lane) -> bool:
    """Returns whether a worker with this revision may get the lane's attempts."""
    revision = revision or FIRST
    if revision <= lane.revision or not lane.is_job or task_def is None:
        return revision >= lane.revision
    return not any(each.is_forced for each in task_def.revisions[lane.revision : revision])


def serves(reader: Reader, name: str, revision: int, lane: Lane) -> bool:
    """Like `can_serve`, for the TaskDef with this name."""
    return (revision or FIRST) == lane.revision or can_serve(task_def_of(reader, name), revision, lane)


def heads(
    state: View, queue: bytes, revision: int = TASK_DEF_REVISIONS_MAX, first: Pair | None = None
) -> Iterator[tuple[Lane, Pair]]:
    """Yields the first attempt of each lane up to that revision. A caller that has the queue's `first` passes it."""
    last = revision or FIRST
    stop = queue + key_part(last + 1)
    found = first or state.first(queue, stop)
    while found is not None and found[0] < stop:
        lane = lane_in(queue, found[0])
        yield lane, found
        found = None if lane == (last, True) else state.first(lane.span(queue)[1], stop)


def servable(state: View, task_def: TaskDef | None, queue: bytes, revision: int) -> list[Iterator[Pair]]:
    """Returns the attempts of each lane that a worker with this revision can serve."""
    lanes = (lane for lane, _ in heads(state, queue, revision) if can_serve(task_def, revision, lane))
    return [state.scan(*lane.span(queue)) for lane in lanes]


Placed = tuple[bytes, Pair]
"""A queued attempt after its place, by which those of all queues are ordered."""


def lanes_for(
    reader: Reader, name: str, queue: bytes, revision: int, first: Pair | None = None
) -> list[Iterator[Placed]]:
    """Returns the attempts of each lane that a worker with this revision can serve. `first` is as for `heads`."""
    found = heads(reader.txn, queue, revision, first)
    return [
        _placed(reader.txn, head, *lane.span(queue)) for lane, head in found if serves(reader, name, revision, lane)
    ]


def _placed(state: View, head: Pair, start: bytes, stop: bytes) -> Iterator[Placed]:
    """Most polls take only the head, and need no scan."""
    offset = len(start)
    yield head[0][offset:], head
    for pair in state.scan(head[0] + b"\0", stop):
        yield pair[0][offset:], pair


def oldest(lanes: Sequence[Iterator[Placed]], count: int) -> list[Pair]:
    """Returns up to `count` attempts of these lanes, the longest-waiting one first."""
    if not lanes:
        return []
    return [pair for _, pair in islice(lanes[0] if len(lanes) == 1 else heapq.merge(*lanes), count)]


def lane_in(queue: bytes, key: bytes) -> Lane:
    """Returns the lane in the key of an attempt. For a ticket's key, it has the worker's revision."""
    start = len(queue)
    return _later_lane(key[start : start + _PART_BYTES + 1]) if key.startswith(_LATER, start) else _FIRST_LANE


@cache
def _later_lane(part: bytes) -> Lane:
    return Lane(int.from_bytes(part[len(_LATER) : _PART_BYTES], "big"), part.endswith(_JOB))
