"""The context of one query or transaction: its caller, its timestamp, and access to the stored objects.

A transaction changes parsed objects in memory. Each is serialised and written once, with its index entries, when the
transaction succeeds. If it fails, none of its changes reach the state.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, NamedTuple, NoReturn, Protocol, final, override

from google.protobuf.message import Message
from msgspec import Struct

from konik.api.pb.ids_pb2 import StructDefId, WfSpecId
from konik.api.pb.security_pb2 import ACLAction, ACLResource
from konik.api.pb.struct_def_pb2 import StructDef
from konik.statemachine import limits, meta, version
from konik.statemachine.entry import Command, Effect
from konik.statemachine.indexing import call_lists, index_entries
from konik.statemachine.indexing.indexes import INDEXED, STATUSES
from konik.statemachine.limits.budget import FuelBudget
from konik.statemachine.limits.near_limits import NearLimits
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.registry import Permission
from konik.statemachine.rejection import Code, RefusalTag, Rejection
from konik.statemachine.security import access
from konik.statemachine.security.identity import CallerIdentity, name_in, unpack
from konik.statemachine.storage import counts, keys
from konik.statemachine.storage.tables import (
    DEFINITIONS,
    KEPT_VALUES,
    SCHEDULED_WF_RUNS,
    STRUCT_DEFS,
    TASK_RUNS,
    VARIABLES,
    WF_RUNS,
    WF_SPECS,
    Table,
    deleted_wf_spec_key,
    struct_def_key,
    struct_def_prefix,
    wf_spec_key,
)
from konik.statemachine.storage.transaction import Readable, Transaction, View
from konik.statemachine.topology import routing
from konik.statemachine.topology.routing import Routing
from konik.statemachine.values import work
from konik.statemachine.values.documents import Documents
from konik.statemachine.values.struct_defs import LATEST
from konik.statemachine.version.release import THIS, Release
from konik.statemachine.yielding import yield_point

_DEFINITIONS = frozenset(DEFINITIONS.values())

_LARGE_BYTES: dict[Table[Any], int] = {
    **dict.fromkeys((VARIABLES, KEPT_VALUES, SCHEDULED_WF_RUNS), limits.LARGE_VALUE_BYTES_MAX - limits.VALUE_BYTES_MAX),
    TASK_RUNS: 2 * limits.LARGE_VALUE_BYTES_MAX,
}
"""What large values add to the size limit of an object. A TaskRun holds its arguments and its result."""


Counted = tuple[tuple[Any, ...], str, int]
"""One status change for the metric windows: the fields of its `Subject`, its name, and its duration in ms."""


class Sendable[M: Message](Protocol):
    """The part of a `messages.MessageKind` that a sender needs."""

    name: str
    request: type[M]


class Analyser(Protocol):
    """Returns the result of a slow, pure function. A node's may instead raise, and repeat the query with the result."""

    def __call__[T](self, function: Callable[..., T], /, *arguments: Hashable) -> T: ...


class PausedWork(Protocol):
    def on_write(self, context: Context, written: Iterable[bytes]) -> None:
        """The context is about to commit these keys."""

    def close(self) -> None: ...


class Sent(NamedTuple):
    """A message that waits for delivery within a tenant. `kind` is its key in `messages.KINDS`."""

    tenant: str
    kind: str
    request: Message


@final
@dataclass(slots=True)
class Written:
    """One write of an object, for the change feed. None stands for an absent object, or a fact that is not known."""

    tenant: str
    table: Table[Any]
    key: bytes
    before: bytes | None
    after: bytes | None
    status_before: Any = None
    status_after: Any = None
    workflow: str | None = None


class _Slot(Struct, eq=False):
    """An object that a transaction has loaded or saved: its stored bytes and its current message.

    `was` is the status in the stored bytes, which lets the indexes be updated without parsing them again. It is None if
    unknown, or if `message` is no longer the object that was parsed from those bytes.
    """

    table: Table[Any]
    stored: bytes | None
    message: Any
    was: Any


class Plans:
    """A cache of definitions by key: compiled WfSpecs, and other definitions parsed.

    All transactions share the cached objects and must not change them. Writing a key evicts its object.
    """

    def __init__(self) -> None:
        self._cached: dict[bytes, Any] = {}
        self.get = self._cached.get
        self.links: dict[Hashable, Any] = {}
        """What the straight path and the feed have worked out from any number of definitions and task sets."""
        self.open_calls: dict[tuple[str, bytes], tuple[Any, ...]] = {}
        """The keys and links of the TaskRuns that the straight path has written lately, by tenant and id."""
        self.unfinished: dict[bytes, tuple[Any, Any]] = {}
        """What queries have computed for their next call, oldest first. Commands never read it."""
        self.paused: dict[Hashable, Any] = {}
        """The `PausedWork` that is between two slices, oldest first. No result depends on it."""
        self.generation = 0
        """Changes whenever a definition may have changed."""
        self.near_limits = NearLimits()
        """Commands only write it, for a metric."""

    def put[T](self, key: bytes, definition: T) -> T:
        if len(self._cached) >= limits.DEFINITIONS_KEPT_MAX:
            self.clear()
        self._cached[key] = definition
        return definition

    def evict(self, key: bytes) -> None:
        """Evicts the definition under `key`, which has changed or may have."""
        self._cached.pop(key, None)
        self.generation += 1
        self.links.clear()
        self.open_calls.clear()

    def clear(self) -> None:
        self._cached.clear()
        self.generation += 1
        self.links.clear()
        self.open_calls.clear()

    def keep(self, key: Hashable, work: PausedWork) -> None:
        if (earlier := self.paused.pop(key, None)) is not None:
            earlier.close()
        self.paused[key] = work

    def drop(self, work: PausedWork) -> None:
        self.paused = {key: each for key, each in self.paused.items() if each is not work}
        work.close()

    def drop_all(self) -> None:
        while self.paused:
            self.paused.popitem()[1].close()

    def routing(self, state: Readable) -> Routing:
        """Returns the routing table. It is cached like a definition, so one partition never pays for a lookup."""
        known: Routing | None = self.get(routing.TABLE_KEY)
        return known or self.put(routing.TABLE_KEY, routing.current(state))


class Reader:
    """The context of a query: read-only access to the state."""

    analyse: Analyser | None = None
    """Only a query has it."""
    on_progress: Callable[[int], None] | None = None
    """Is told of the fuel that long programs spend, at points that every replica reaches. See `detached.py`."""
    lag_ms = 0
    """For a query: how far the node's clock is ahead of `now_ms`, which stands still while no entry is applied."""

    def __init__(
        self,
        view: View,
        plans: Plans,
        tenant: str,
        principal: str,
        now_ms: int,
        release: Release = THIS,
        *,
        last_first: bool = False,
        is_overdue: Callable[[], bool] = lambda: False,
    ) -> None:
        self.txn = Transaction(view)
        self.plans = plans
        self.tenant = tenant
        self._caller = principal
        self.now_ms = now_ms
        self.release = release
        self.last_first = last_first
        """Whether a search returns its results in reverse order, which usually means newest first."""
        self.is_overdue = is_overdue
        """Returns whether the query has used up its time on the event loop. Always False for a command."""
        self.loaded_bytes = 0
        """The total size of the objects that the query has loaded, as a measure of its work."""
        self.work = 0
        """What `spend` has counted."""
        self.work_max = limits.WORK_PER_TRANSACTION_MAX
        """The limit of `work`. Only the straight path may lower it, because a declined attempt changes nothing."""

    @property
    def principal(self) -> str:
        """The caller's name. It is empty for a timer or a deferred message."""
        return name_in(self._caller)

    @property
    def identity(self) -> CallerIdentity:
        """The caller. A query has all of its groups, and a command those that `security/narrowing.py` has chosen."""
        return unpack(self._caller)

    @property
    def routing(self) -> Routing:
        """The latest routing table that this partition knows."""
        return self.plans.get(routing.TABLE_KEY) or self.plans.routing(self.txn)

    @property
    def is_partitioned(self) -> bool:
        """Whether the state has a routing table. Without one, this log holds every home."""
        return self.routing is not routing.SINGLE

    def spend(self, units: int) -> None:
        """Counts work. Raises WorkExceeded. The count must not depend on what is cached across transactions."""
        self.work += units
        if self.work > self.work_max and version.WORK_LIMITS.is_active(self.txn):
            raise work.WorkExceeded

    def require(self, permission: Permission, name: str) -> None:
        """Raises PERMISSION_DENIED unless the caller also has this permission, for an object besides the subject."""
        alternatives = access.query_alternatives(permission)
        access.authorise(self.txn, self.tenant, self._caller, permission, lambda: name, alternatives)

    def inactive_indexes(self, table: Table[Any]) -> frozenset[bytes]:
        """Returns the table's indexes whose version is not active yet."""
        inactive: frozenset[bytes] = frozenset()
        for letter, index in self.release.indexes.items():  # Most writes ask, and a generator would cost more.
            if index.table is table and not index.since.is_active(self.txn):
                inactive |= {letter}
        return inactive

    def allows(self, permission: tuple[ACLResource, ACLAction], name: str | None) -> bool:
        """Whether the caller has the permission for that name. The empty name stands for all, and None for any one."""
        return access.allows(self.txn, self.tenant, self._caller, permission, name)

    def supervised_groups(self) -> set[str]:
        return access.supervised_groups(self.txn, self.tenant, self._caller)

    def only_views(self, resource: ACLResource, name: str) -> bool:
        """Whether the caller has VIEW for that name, but not READ."""
        return access.only_views(self.txn, self.tenant, self._caller, resource, name)

    @contextmanager
    def as_context(self) -> Iterator[Context]:
        """Provides a context over the same state for code that needs one. It must not be committed."""
        context = self.sibling(self.txn)
        try:
            yield context
        finally:
            context.derived.clear()

    def sibling(self, view: View) -> Context:
        """Returns a context with the same caller and time."""
        context = Context(view, self.plans, self.tenant, self._caller, self.now_ms, 0, 0, self.release)
        context.analyse = self.analyse
        return context

    def load[M: Message](self, table: Table[M], key: bytes) -> M | None:
        """Returns the object under `key`, or None."""
        raw = self.txn.get(key)
        if raw is None:
            return None
        self.loaded_bytes += len(raw)
        return table.parse(raw)

    def load_existing[M: Message](self, table: Table[M], key: bytes) -> M:
        """Like `load`, for an object that an invariant guarantees, such as that of an index entry."""
        found = self.load(table, key)
        assert found is not None, f"the state refers to a {table.message.DESCRIPTOR.name} that is not stored"
        return found

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Yields the stored pairs with start <= key < stop, in key order."""
        return self.txn.scan(start, stop)

    def scan_back(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Like `scan`, in reverse order."""
        return self.txn.scan_back(start, stop)

    def first(self, start: bytes, stop: bytes) -> tuple[bytes, bytes] | None:
        """Returns the first pair that `scan` would yield, or None."""
        return self.txn.first(start, stop)

    def plan(self, key: bytes) -> Plan | None:
        """Returns the compiled WfSpec under `key`, or None. A deleted version is still found, for its WfRuns."""
        plan: Plan | None = self.plans.get(key)
        if plan is not None:
            return plan
        raw = self.txn.get(key)
        if raw is None:
            raw = self.txn.get(deleted_wf_spec_key(key))
        return None if raw is None else self.plans.put(key, Plan(WF_SPECS.parse(raw), version.active(self.txn)))

    def existing_plan(self, id: WfSpecId) -> Plan:
        """Like `plan`, for a version that a stored object refers to, and thereby keeps stored."""
        plan = self.plan(wf_spec_key(self.tenant, id))
        assert plan is not None, f"the WfSpec {id.name} {id.major_version}.{id.revision} is gone"
        return plan

    def definition[M: Message](self, table: Table[M], key: bytes) -> M | None:
        """Returns the definition under `key`, or None. It is shared, so do not change it."""
        known: M | None = self.plans.get(key)
        if known is not None:
            return known
        raw = self.txn.get(key)
        return None if raw is None else self.plans.put(key, table.parse(raw))

    def struct_def(self, id: StructDefId) -> StructDef | None:
        """Returns that version of a StructDef (-1: the latest), or None. It is shared, so do not change it."""
        if id.version == LATEST:
            prefix = struct_def_prefix(self.tenant, id.name)
            latest = self.first(prefix, keys.after(prefix))
            return None if latest is None else self.definition(STRUCT_DEFS, latest[0])
        return None if id.version < 0 else self.definition(STRUCT_DEFS, struct_def_key(self.tenant, id))


class Context(Reader):
    """The context of one transaction: read and write access to the state.

    `load` returns the same object each time, and a change to it is written only if `save` is called. New ids come from
    `index`, the log entry's index, and `counter`. `release` describes what this replica's code supports.

    `derived` caches wrappers of stored objects, such as a `Run`, so that the whole transaction shares them. They refer
    back to the context, so the cache is cleared when the transaction ends. Otherwise the reference cycle would put
    them in memory until the garbage collector runs.
    """

    # With this many attributes in its dictionary, CPython would stop specialising the accesses to all of them.
    __slots__ = (
        "_changed",
        "_documents",
        "_other_homes",
        "_slots",
        "_steps",
        "_timer_ms",
        "_work_due",
        "_work_due_by_key",
        "budget",
        "bytes_max",
        "command",
        "counted",
        "counter",
        "derived",
        "effects",
        "failing_step",
        "fuel",
        "index",
        "long_session",
        "redefined",
        "sent",
        "sessions",
        "step",
        "written",
    )

    def __init__(
        self,
        view: View,
        plans: Plans,
        tenant: str,
        principal: str,
        now_ms: int,
        index: int,
        counter: int,
        release: Release = THIS,
        budget: FuelBudget | None = None,
    ) -> None:
        super().__init__(view, plans, tenant, principal, now_ms, release)
        self.index = index
        self.counter = counter
        self.command: Command | None = None
        """The command that caused this transaction. None for a timer or a deferred message."""
        self.effects: list[Effect] = []
        self.sent: list[Sent] = []
        self.counted: list[Counted] = []
        self.written: list[Written] | None = None
        """The writes of objects so far. None while no tenant has a subscription."""
        self.derived: dict[bytes, Any] = {}
        self.bytes_max = limits.OBJECT_BYTES_MAX
        self.budget = budget or FuelBudget()
        self.fuel = 0
        """The fuel that this transaction has spent. The machine charges it to `budget` at the end."""
        self.redefined: list[bytes] = []
        """The keys of the definitions that this transaction has changed."""
        self._documents: Documents | None = None
        self.step = 0
        """The number of the step that is to blame if the work exceeds its limit now. 0 stands for none."""
        self.failing_step = 0
        """If this transaction repeats one that has exceeded the limit, the `step` of that one."""
        self.sessions = self.long_session = 0
        """How many sessions have started, and which has exceeded its slice. `start_over` keeps the latter."""
        self._other_homes: tuple[Context, Transaction] | None = None
        self._steps = 0
        self._timer_ms = limits.TIME_MS_MAX
        self._work_due = 0
        self._work_due_by_key: dict[bytes, int] = {}
        self._slots: dict[bytes, _Slot] = {}
        self._changed: dict[bytes, _Slot | Written] = {}

    @property
    def documents(self) -> Documents:
        if self._documents is None:
            self._documents = Documents()
        return self._documents

    def send[M: Message](self, kind: Sendable[M], request: M) -> None:
        """Sends a message to another object. It is delivered after this transaction has committed."""
        self.sent.append(Sent(self.tenant, kind.name, request))

    def deliver_now[M: Message](self, receive: Callable[[Context, M], None], request: M) -> None:
        """Runs a message's transaction before this one has committed. It reaches the state only if this one does.

        Neither sees the other's writes, so its home must be another one. It may only write, and send messages.
        """
        if self._other_homes is None:
            buffered = self.txn.sibling()
            made = Context(buffered, self.plans, self.tenant, "", self.now_ms, self.index, 0, self.release, self.budget)
            self._other_homes = made, buffered
        other = self._other_homes[0]
        other.counter, other.sent = self.counter, self.sent
        receive(other, request)
        other.commit()
        self.counter = other.counter

    def lend(self, other: Context) -> None:
        """Lets a `sibling` over this transaction take numbers from this entry. Only `join` makes them count."""
        other.index, other.counter, other.budget, other.command = self.index, self.counter, self.budget, self.command
        if other.written is None:
            other.written = []

    def join(self, other: Context, fuel: int) -> None:
        """Takes over what that sibling has done. Objects that this context has loaded are outdated afterwards."""
        other.flush()
        self.redefined += other.redefined
        other.commit()
        self.counter = other.counter
        self.fuel += fuel
        self.work += other.work
        self.sent += other.sent
        self.effects += other.effects
        self.counted += other.counted
        if self.written is not None and other.written:
            self.written += other.written
        self._slots = {}
        self.derived.clear()

    def bytes_in_memory(self) -> int:
        """Returns the stored size of the objects that this context has parsed."""
        return sum(len(slot.stored or b"") for slot in self._slots.values())

    def uncommitted_keys(self) -> list[bytes]:
        return [*self.txn.written, *self._changed]

    def expect_work(self, key: bytes, units: int) -> None:
        """Announces roughly what the next flush will spend on the object under `key`."""
        self._work_due += units - self._work_due_by_key.get(key, 0)
        self._work_due_by_key[key] = units

    def has_spent_slice(self) -> bool:
        """Whether a WfRun must leave its next step to a later entry."""
        return self.work + self._work_due > limits.WORK_PER_PHASE_MAX and version.WORK_LIMITS.is_active(self.txn)

    def begin_step(self, node_name: str) -> None:
        """Attributes the following work to a graph node. Raises Rejection if that work has turned out to be too much.

        WorkExceeded can interrupt any change, so no step can catch it. Instead the machine rolls the transaction back,
        and repeats it with `failing_step`. That step then fails before it has changed anything.
        """
        self._steps += 1
        if self._steps == self.failing_step:
            self.work += limits.WORK_PER_PHASE_MAX + 1  # No further step may follow in this transaction.
            raise Rejection(Code.RESOURCE_EXHAUSTED, work.too_much(f"node {node_name}"))
        # A step that has spent more than a slice keeps the blame, so that the repetition is cheap.
        if self.work + self._work_due <= 2 * limits.WORK_PER_PHASE_MAX:
            self.step = self._steps

    def pass_stopping_point(self) -> bool:
        """Counts a point at which a WfRun could wait. Returns whether it must, because of `stop_earlier`."""
        self._steps += 1
        return self._steps == self.failing_step

    def stop_earlier(self) -> NoReturn:
        """Makes the machine roll the transaction back, without its fuel, and repeat it to the last stopping point."""
        self.step, self.fuel = self._steps, 0
        raise work.WorkExceeded

    def enter(self, tenant: str) -> None:
        """Switches to another tenant. Objects saved so far are flushed first, so they are indexed in their own."""
        if tenant != self.tenant:
            self.flush()
            self.tenant = tenant

    @override
    def load[M: Message](self, table: Table[M], key: bytes) -> M | None:
        slot = self._slots.get(key)
        if slot is None:
            stored = self.txn.get(key)
            loaded = None if stored is None else table.parse(stored)
            was = STATUSES[table](loaded) if stored is not None and table in STATUSES else None
            self._slots[key] = _Slot(table, stored, loaded, was)
            return loaded
        message: M | None = slot.message
        return message

    def has(self, key: bytes) -> bool:
        """Whether `load` would return an object. It parses nothing."""
        slot = self._slots.get(key)
        return (self.txn.get(key) if slot is None else slot.message) is not None

    def save[M: Message](self, table: Table[M], key: bytes, message: M | None) -> None:
        """Stores `message` under `key`. Further changes to it are included until the next flush. None deletes."""
        slot = self._slots.get(key)
        if slot is None:
            slot = self._slots[key] = _Slot(table, self.txn.get(key), message, None)
        elif slot.message is not message:
            slot.message, slot.was = message, None
        self._changed[key] = slot

    def expose[M: Message](
        self, table: Table[M], key: bytes, message: M, stored: bytes | None = None, was: Any = None
    ) -> None:
        """Makes `load` return an object that the caller has parsed or made. `_Slot` describes the last arguments."""
        self._slots[key] = _Slot(table, stored, message, was)

    def store[M: Message](self, table: Table[M], key: bytes, message: M, status: Any = None) -> None:
        """Writes a small object at once. The caller updates its indexes and counts, and tells the change feed."""
        self.txn.put(key, raw := message.SerializeToString(deterministic=True))
        self._slots[key] = _Slot(table, raw, message, status)

    def note_write(self, write: Written) -> None:
        """Tells the change feed of a write that has bypassed `save`, in order with the saved objects."""
        assert self.written is not None, "no tenant has a subscription"
        if self._changed:
            self._changed[b"\0" + write.key] = write  # A later `save` of the key must not replace it.
        else:
            self.written.append(write)

    def take_back(self, key: bytes) -> bool:
        """Undoes `create`, so that the caller can write the object itself. Returns False if a flush has written it."""
        if self._slots[key].stored is not None:
            return False
        del self._slots[key], self._changed[key]
        return True

    def unload(self, table: Table[Any]) -> None:
        """Forgets the table's objects that earlier transactions have loaded, before the caller writes it as bytes."""
        self._slots = {key: slot for key, slot in self._slots.items() if slot.table is not table}

    def reindex(self, key: bytes) -> None:
        """Declares that an indexed field other than the status has changed in the loaded object under `key`."""
        slot = self._changed[key] = self._slots[key]
        slot.was = None

    def remove[M: Message](self, table: Table[M], key: bytes) -> None:
        """Deletes the object under `key`."""
        self.save(table, key, None)

    def create[M: Message](self, table: Table[M], key: bytes, message: M, grows_by: int = 0) -> None:
        """Like `save`, for a new object that holds user data and may still grow by `grows_by` bytes.

        The size is checked now instead of at the flush, so that the code that creates the object can handle the
        Rejection.
        """
        size = message.ByteSize()
        if size + grows_by > self.bytes_max:
            self.require_capacity(table, size + grows_by, self._large_bytes(table, key, message))
            yield_point()
        self.spend(work.PER_OBJECT + size // work.STORED_BYTES_PER_UNIT)
        self.save(table, key, message)

    @override
    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        self.flush()
        return self.txn.scan(start, stop)

    @override
    def first(self, start: bytes, stop: bytes) -> tuple[bytes, bytes] | None:
        self.flush()
        return self.txn.first(start, stop)

    def next_number(self) -> int:
        """Returns a number that is unique within this log entry."""
        self.counter += 1
        return self.counter

    def next_arrival(self) -> bytes:
        """Returns bytes that sort by time, and within one millisecond by the order of the log."""
        return keys.long(self.now_ms) + self.next_place()

    def next_place(self) -> bytes:
        """Returns bytes that sort by the order of the log."""
        return keys.long(self.index) + keys.number(self.next_number())

    def new_id(self) -> str:
        """Returns a unique id of 32 hexadecimal digits.

        The id includes the partition, because logs share their indexes, and the term. A cluster restored from this
        one's state uses other terms, so their ids differ too.
        """
        partition = routing.own_number(self.txn) if self.is_partitioned else 0
        return f"{partition:02x}{meta.term(self.txn):010x}{self.index:012x}{self.next_number():08x}"

    def flush(self) -> None:
        """Writes the changed objects and their index entries into the transaction."""
        if not self._changed:
            return
        if self._work_due:
            self._work_due, self._work_due_by_key = 0, {}
        changed, self._changed = self._changed, {}
        for key, slot in changed.items():
            if type(slot) is not Written:
                self._write(key, slot)
            elif self.written is not None:
                self.written.append(slot)

    def commit(self) -> None:
        """Writes all changes to the state.

        Nothing can be rejected after `flush`. An exception after that would leave the state half written, so it is
        fatal.
        """
        if self._changed:
            self.flush()
        if self.plans.paused:
            for each in self.plans.paused.values():
                each.on_write(self, self.txn.written)
        self.txn.commit()
        if self._other_homes is not None:
            self._other_homes[1].commit()
            self._other_homes = None
        self.derived.clear()
        self.redefined.clear()

    def leave_timer_time(self, entry_ms: int) -> None:
        """Advances `now_ms` from a late timer's due time to the entry's time, also for the messages that follow."""
        if self.now_ms < entry_ms:
            self._timer_ms = self.now_ms
            self.now_ms = entry_ms

    @property
    def fired_ms(self) -> int:
        """The time up to which timers have fired. After `leave_timer_time`, those up to `now_ms` still follow."""
        return min(self._timer_ms, self.now_ms)

    def reuse(self, tenant: str) -> Context:
        """Resets this committed context for the next transaction, which usually needs the same loaded objects."""
        self.tenant, self.work, self._documents = tenant, 0, None
        self.step = self.failing_step = self._steps = 0
        self.sent, self.effects, self.counted, self.bytes_max = [], [], [], limits.OBJECT_BYTES_MAX
        if len(self._slots) > limits.OBJECTS_CACHED_MAX:
            self._slots = {}
        return self

    def roll_back(self) -> None:
        """Discards the output of a failed transaction, and any definitions cached from its uncommitted writes."""
        self.effects.clear()
        self.sent.clear()
        self.counted.clear()
        self._other_homes = None
        self.derived.clear()
        if self.redefined:
            self.plans.clear()

    def start_over(self, counter: int, sessions: int) -> None:
        """Discards all that this transaction has done, with its fuel and work. The arguments are as at its start."""
        self.roll_back()
        self.txn.discard()
        if self.written:
            self.written.clear()
        self.counter, self.sessions, self._documents = counter, sessions, None
        self.fuel = self.work = self.step = self._steps = self._work_due = 0
        self._slots, self._changed, self._work_due_by_key = {}, {}, {}

    def redefine(self, key: bytes) -> None:
        """Declares that this transaction changes the definition under `key`."""
        self.redefined.append(key)
        self.plans.evict(key)

    def _write(self, key: bytes, slot: _Slot) -> None:
        table, stored, message = slot.table, slot.stored, slot.message
        raw = None if message is None else message.SerializeToString(deterministic=True)
        # Callers may save an unchanged object. That must write no index entry, and no change for the feed.
        if raw == stored:
            return
        if table in _DEFINITIONS:
            self.redefine(key)
        if raw is None:
            self.txn.delete(key)
        else:
            if len(raw) > self.bytes_max:
                self.require_capacity(table, len(raw), self._large_bytes(table, key, message))
                yield_point()
            self.txn.put(key, raw)
        if table in counts.COUNTED:
            counts.update(self, table, stored, message, slot.was)
            if table is TASK_RUNS:
                call_lists.update(self, key, stored, message, slot.was)
        status = index_entries.update(self, table, stored, message, slot.was) if table in INDEXED else None
        if self.written is not None:
            self.written.append(Written(self.tenant, table, key, stored, raw, slot.was, status))
        slot.stored, slot.was = raw, status

    def require_capacity(self, table: Table[Any], size: int, large_bytes: int = 0) -> None:
        """Raises Rejection if an object of that size is too large to store."""
        if size > self.bytes_max + large_bytes:
            raise _too_large(self.txn, table, size, limits.OBJECT_BYTES_MAX + large_bytes)

    def _large_bytes(self, table: Table[Any], key: bytes, message: Any) -> int:
        """Returns how far large values may take the object beyond `bytes_max`.

        An object that has them keeps that capacity if its run moves to an earlier language version.
        """
        if table not in _LARGE_BYTES or not version.LARGE_RUNS.is_active(self.txn):
            return 0
        if not has_large_value(self.txn.get(key) or b""):
            plan = self._plan_of_owner(table, key, message)
            if plan is None or not plan.has_large_values:
                return 0
        return _LARGE_BYTES[table]

    def _plan_of_owner(self, table: Table[Any], key: bytes, message: Any) -> Plan | None:
        if table is not SCHEDULED_WF_RUNS:
            prefix = key[: keys.end_of_wf_run(key)]
            run = self.derived.get(prefix)  # A new run is saved after its Variables.
            message = self.load(WF_RUNS, prefix + keys.PART_WF_RUN) if run is None else run.wf_run
        return None if message is None else self.plan(wf_spec_key(self.tenant, message.wf_spec_id))


def has_large_value(stored: bytes) -> bool:
    """Whether a stored object is larger than any object without large values can be."""
    return len(stored) > limits.OBJECT_BYTES_MAX + limits.RESERVE_BYTES


_WITH_VALUES = frozenset(
    {"Checkpoint", "CorrelatedEvent", "ExternalEvent", "ScheduledWfRun", "TaskRun", "UserTaskRun", "Variable"}
)
"""The objects that a single large value can fill."""


def _too_large(state: Readable, table: Table[Any], size: int, bytes_max: int) -> Rejection:
    kind = table.message.DESCRIPTOR.name
    message = f"the {kind} would have {size} bytes; what is stored has {bytes_max} at most"
    if kind in _WITH_VALUES and version.STORED_ADVICE.is_active(state):
        message += f". {limits.USE_STORED}"
    return size_refusal(state, message)


def size_refusal(state: Readable, message: str) -> Rejection:
    """Unlike a quota's refusal with the same code, no retry cures it."""
    tag = RefusalTag.TOO_LARGE.value if version.SIZE_TAGS.is_active(state) else b""
    return Rejection(Code.RESOURCE_EXHAUSTED, message, body=tag)
