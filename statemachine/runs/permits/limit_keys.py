"""One key of a limit, which decides who gets a permit.

It stores a row for each holder, so a repeated release is harmless, and each slot names its run. Only the first waiter
can be granted, so cheap calls cannot starve an expensive one.

A rate is a token bucket in entry time. A grant only reserves its cost, which leaves the bucket when the work starts.
The bucket therefore does not refill for tasks that wait for a worker, and they cannot start in a larger burst.

Invariant: while the first waiter could be granted, a message to advance the key is on its way. If time alone will allow
it, the key's timer is due by then.
"""

import math
from typing import Final

from konik.api.pb.internal_pb2 import PermitGrant, PermitUpdate, Timer
from konik.api.pb.limits_pb2 import LimitKey, LimitSettings
from konik.api.pb.permits_pb2 import LimitId, Permit
from konik.statemachine import limits, messages, meta
from konik.statemachine.context import Context, Reader
from konik.statemachine.runs.permits import protocol, waiters
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import LIMIT_DEFS, LIMIT_KEYS, limit_def_key, limit_key
from konik.statemachine.timing import timers

ADVANCE: Final = messages.MessageKind("AdvanceLimitKey", LimitId)

_ROUNDING: Final = 1e-6
"""A shortfall of tokens that counts as none."""


def settings_of(reader: Reader, state: LimitKey) -> LimitSettings:
    """Returns the settings that apply to the key. A deleted limit has none, and so grants everything."""
    settings, found = LimitSettings(), reader.definition(LIMIT_DEFS, limit_def_key(reader.tenant, state.id.name))
    for layer in () if found is None else (found.declared, found.override, state.override):
        apply(settings, layer)
    return settings


def apply(settings: LimitSettings, changes: LimitSettings) -> None:
    if changes.HasField("concurrent"):
        settings.concurrent = changes.concurrent
    if changes.HasField("rate"):
        settings.rate.CopyFrom(changes.rate)


class Key:
    """A key within one transaction, which must end with `advance`."""

    def __init__(self, context: Context, id: LimitId) -> None:
        self._context, self._key = context, limit_key(context.tenant, id)
        self._rows = waiters.rows(context.tenant, id)
        self._now_ms = meta.now_ms(context.txn)  # A timer's context has its due time, which can be long ago.
        self.state = context.load(LIMIT_KEYS, self._key) or LimitKey(id=id)
        self._settings = settings_of(context, self.state)
        self._refill()

    def _refill(self) -> None:
        state, rate = self.state, self._settings.rate
        if state.spent:
            added = (self._now_ms - state.spent_at_ms) * rate.count / rate.period_ms if rate.period_ms else state.spent
            state.spent = state.spent - added if state.spent - added > _ROUNDING else 0
        state.spent_at_ms = self._now_ms
        if state.HasField("closed_until") and milliseconds(state.closed_until) <= self._now_ms:
            state.ClearField("closed_until")

    def override(self, changes: LimitSettings, *, reset: bool) -> None:
        if reset:
            self.state.ClearField("override")
            self.state.ClearField("closed_until")
        apply(self.state.override, changes)
        self._settings = settings_of(self._context, self.state)

    def acquire(self, permit: Permit) -> None:
        """Grants or queues a permit. One that is already granted has lost its row in a recovery."""
        txn, state = self._context.txn, self.state
        state.masked |= permit.masked
        if (held := txn.get(self._holder(permit.id))) is not None:
            self._context.send(protocol.GRANT, PermitGrant(permit=Permit.FromString(held)))
        elif state.waiters and (place := waiters.place_of(txn, self._rows, permit.id)) is not None:
            if permit.is_granted:
                self._dequeue(place, is_granted=True)
                self._grant(permit)
        elif permit.is_granted or (not state.waiters and self._ready_ms(permit) == self._now_ms):
            self._grant(permit)
        else:
            set_timestamp(permit.since, self._now_ms)
            waiters.add(self._context, permit)
            state.waiters += 1

    def update(self, update: PermitUpdate) -> None:
        txn, state, row = self._context.txn, self.state, self._holder(update.id)
        if update.closes_until_ms > max(self._now_ms, milliseconds(state.closed_until)):
            set_timestamp(state.closed_until, update.closes_until_ms)
        if (held := txn.get(row)) is None:
            if update.is_release and (place := waiters.place_of(txn, self._rows, update.id)) is not None:
                self._dequeue(place, is_granted=False)
            return
        permit = Permit.FromString(held)
        if permit.is_metered and permit.has_started != update.has_started:
            permit.has_started, taken = update.has_started, permit.cost if update.has_started else -permit.cost
            state.spent, state.reserved = max(state.spent + taken, 0), state.reserved - taken
        if update.is_release:
            txn.delete(row)
            state.holders -= 1
            state.reserved -= permit.cost if permit.is_metered and not permit.has_started else 0
        else:
            txn.put(row, permit.SerializeToString(deterministic=True))

    def advance(self) -> None:
        """Grants what the settings allow, and stores the key."""
        state, granted, due_ms = self.state, 0, None
        while state.waiters:
            found = waiters.first(self._context.txn, self._rows)
            assert found is not None, "a key counts more waiters than it has"
            if (due_ms := self._ready_ms(found[1])) != self._now_ms:
                break
            due_ms = None
            if granted == limits.GRANTED_PER_TRANSACTION_MAX:
                self._context.send(ADVANCE, LimitId(name=state.id.name, key=state.id.key))
                break
            self._dequeue(found[0], is_granted=True)
            self._grant(found[1])
            granted += 1
        is_used = state.holders or state.waiters or state.override.ByteSize()
        if not is_used and (state.spent or state.HasField("closed_until")):
            due_ms = max(self._refilled_ms(0) or 0, milliseconds(state.closed_until)) or None
        is_stored = bool(is_used) or due_ms is not None
        self._set_timer(due_ms, keeps_earlier=is_stored)
        self._context.save(LIMIT_KEYS, self._key, state if is_stored else None)

    def _ready_ms(self, permit: Permit) -> int | None:
        """Returns when the permit can be granted, or None if time alone does not suffice."""
        state, settings = self.state, self._settings
        if settings.HasField("concurrent") and state.holders >= settings.concurrent:
            return None
        ready_ms: int | None = self._now_ms
        if settings.HasField("rate"):
            size = settings.rate.burst or settings.rate.count
            spare = (
                size - state.reserved - min(permit.cost, size)
            )  # A greater cost takes a full bucket, and leaves debt.
            ready_ms = self._refilled_ms(spare) if spare >= 0 else None
        return None if ready_ms is None else max(ready_ms, milliseconds(state.closed_until))

    def _refilled_ms(self, missing: int) -> int | None:
        """Returns when at most that many tokens are missing from the bucket, or None if it does not refill."""
        rate, excess = self._settings.rate, self.state.spent - missing - _ROUNDING
        if not rate.count:
            return None
        return min(self._now_ms + max(math.ceil(excess * rate.period_ms / rate.count), 0), limits.TIME_MS_MAX)

    def _grant(self, permit: Permit) -> None:
        permit.is_metered = self._settings.HasField("rate") and not permit.is_granted
        permit.is_granted, permit.has_started = True, False
        set_timestamp(permit.since, self._now_ms)
        self._context.txn.put(self._holder(permit.id), permit.SerializeToString(deterministic=True))
        self.state.holders += 1
        self.state.reserved += permit.cost if permit.is_metered else 0
        self._context.send(protocol.GRANT, PermitGrant(permit=permit))

    def _dequeue(self, place: bytes, *, is_granted: bool) -> None:
        waiters.remove(self._context, self._rows, place, is_granted=is_granted)
        self.state.waiters -= 1

    def _holder(self, id: str) -> bytes:
        return self._rows + waiters.HOLDERS + id.encode()

    def _set_timer(self, due_ms: int | None, *, keeps_earlier: bool) -> None:
        """A timer that fires too early is harmless, and keeping it saves two writes for most calls."""
        state = self.state
        if state.due_ms and keeps_earlier and (due_ms is None or state.due_ms <= due_ms):
            return
        if state.due_ms:
            timers.stop(self._context, state.due_ms, self._key, may_be_far=False)
        state.due_ms = 0 if due_ms is None else max(due_ms, self._now_ms + 1)
        if state.due_ms:
            timers.start(self._context, state.due_ms, self._key, Timer(limit_key=state.id))


@protocol.ACQUIRE.on_receipt()
def _on_acquire(context: Context, permit: Permit) -> None:
    key = Key(context, permit.limit)
    key.acquire(permit)
    key.advance()


@protocol.UPDATE.on_receipt()
def _on_update(context: Context, update: PermitUpdate) -> None:
    key = Key(context, update.limit)
    key.update(update)
    key.advance()


@ADVANCE.on_receipt()
def _on_advance(context: Context, id: LimitId) -> None:
    Key(context, id).advance()


@messages.on("ReopenLimitKey", LimitId)
def on_reopen(context: Context, id: LimitId) -> None:
    key = Key(context, id)
    key.state.ClearField("closed_until")
    key.advance()


@timers.on("limit_key")
def _on_timer(context: Context, id: LimitId, created_ms: int) -> None:
    key = Key(context, id)
    key.state.due_ms = 0
    key.advance()
