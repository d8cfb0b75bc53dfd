"""One key of a limit, which decides who gets a permit.

It stores a row for each holder, so a repeated release is harmless, and each slot names its run. Only the first waiter
can be granted, so cheap calls cannot starve an expensive one.

A rate is a token bucket in entry time. A grant only reserves its cost, which leaves the bucket when the work starts.
The bucket therefore does not refill for tasks that wait for a worker, and they cannot start in a larger burst. A
strict rate reserves likewise, and has a window of starts in place of the bucket (`windows.py`).

Invariant: while the first waiter could be granted, a message to advance the key is on its way. If time alone will allow
it, the key's timer is due by then.

Under a token bucket, a call that costs more than the count waits for a full bucket, and later calls wait until the
excess is refilled.
"""

import math
from itertools import islice
from typing import Final

from konik.api.pb.internal_pb2 import PermitGrant, PermitUpdate, Timer
from konik.api.pb.limits_pb2 import LimitKey, LimitSettings
from konik.api.pb.permits_pb2 import JointRequest, LimitId, Permit
from konik.statemachine import limits, messages, meta, version
from konik.statemachine.context import Context, Reader
from konik.statemachine.runs.permits import joint, protocol, waiters, windows
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import LIMIT_DEFS, LIMIT_KEYS, limit_def_key, limit_key
from konik.statemachine.timing import timers

ADVANCE: Final = messages.MessageKind("AdvanceLimitKey", LimitId)

_ROUNDING: Final = 1e-6
"""A shortfall of tokens that counts as none."""

_TOO_COSTLY: Final = bytes(joint.LANE_BYTES)
"""The lane of the waiters whose cost exceeds a strict rate that was lowered. It is sorted by cost."""


def is_lock(reader: Reader, name: str) -> bool:
    """Returns whether the limit is declared with `concurrent=1`, and without `lock=False`."""
    found = reader.definition(LIMIT_DEFS, limit_def_key(reader.tenant, name))
    return found is not None and found.declared.concurrent == 1 and not found.declared.is_no_lock


def settings_of(reader: Reader, state: LimitKey) -> LimitSettings:
    """Returns the settings that apply to the key. They may be shared, so do not change them."""
    limit = reader.definition(LIMIT_DEFS, limit_def_key(reader.tenant, state.id.name))
    if limit is None:
        return LimitSettings()  # A deleted limit grants everything.
    if not limit.HasField("override") and not state.HasField("override"):
        return limit.declared
    settings = LimitSettings(is_no_lock=limit.declared.is_no_lock)
    apply(settings, limit.declared)
    for layer in (limit.override, state.override):
        if layer.ByteSize():
            rate = settings.rate
            was_strict, period_ms = rate.strict, rate.period_ms
            apply(settings, layer)
            if was_strict and not rate.burst:  # Another number keeps the guarantee, and a pause keeps the window.
                rate.strict, rate.period_ms = True, rate.period_ms if rate.count else period_ms
    stops_all_keys = is_paused(limit.override) and not limit.except_overridden
    if state.HasField("override") and stops_all_keys and version.PAUSED_LIMITS.is_active(reader.txn):
        settings.concurrent = 0
    return settings


def limit_closed_ms(reader: Reader, name: str) -> int:
    """Returns until when a task has closed all keys of the limit. It may be in the past."""
    limit = reader.definition(LIMIT_DEFS, limit_def_key(reader.tenant, name))
    return milliseconds(limit.closed_until) if limit is not None and limit.HasField("closed_until") else 0


def is_paused(settings: LimitSettings) -> bool:
    has_no_slot = settings.HasField("concurrent") and not settings.concurrent
    # Zero means that the limit grants nothing. An absent field means that it does not limit.
    return has_no_slot or (settings.HasField("rate") and not settings.rate.count)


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
        self._rate = self._settings.rate
        self._limit_closed_ms = limit_closed_ms(context, id.name)
        self._arrived = ""
        """The id of a joint request that this transaction has queued."""
        self._refill()

    def _refill(self) -> None:
        state, rate = self.state, self._rate
        if state.spent:
            # Without a period the limit no longer has a rate, so all that was spent is forgiven.
            added = (self._now_ms - state.spent_at_ms) * rate.count / rate.period_ms if rate.period_ms else state.spent
            state.spent = state.spent - added if state.spent - added > _ROUNDING else 0
        state.spent_at_ms = self._now_ms
        if state.HasField("closed_until") and milliseconds(state.closed_until) <= self._now_ms:
            state.ClearField("closed_until")
        if rate.strict or state.HasField("window"):
            self._slide_window()

    def _slide_window(self) -> None:
        state, rate = self.state, self._rate
        if rate.strict:
            state.window.kept_ms = max(state.window.kept_ms, rate.period_ms)
            owed, state.spent = math.ceil(state.spent), 0  # The rate was a bucket until now.
            self._spend(owed)
        windows.expire(state.window, self._now_ms)
        if not state.window.times_ms:
            state.ClearField("window")

    def _spend(self, cost: int) -> None:
        """A negative cost undoes a start. Only a bucket takes it back."""
        state, rate = self.state, self._rate
        if not rate.strict:
            state.spent = max(state.spent + cost, 0)
        elif cost > 0:
            state.window.kept_ms = max(state.window.kept_ms, rate.period_ms)
            windows.record(state.window, self._now_ms, cost, rate.period_ms)

    def override(self, changes: LimitSettings, *, reset: bool) -> None:
        if reset:
            self.state.ClearField("override")
            self.state.ClearField("closed_until")
        apply(self.state.override, changes)
        self._settings = settings_of(self._context, self.state)
        self._rate = self._settings.rate
        if self._rate.strict:
            self._slide_window()

    def acquire(self, permit: Permit) -> None:
        """Grants or queues a permit. One that is already granted has lost its row in a recovery."""
        txn, state = self._context.txn, self.state
        state.masked |= permit.masked
        is_refunded = bool(permit.prepaid_by) and not permit.is_granted and self._refund(permit.prepaid_by, permit.cost)
        keeps_place = is_refunded and bool(permit.lent_by)
        is_busy = state.waiters or state.in_lanes
        # A repeated request gets its grant again, and takes no second slot.
        if (granted := txn.get(self._holder(permit.id))) is not None:
            self._context.send(protocol.GRANT, PermitGrant(permit=Permit.FromString(granted)))
        elif is_busy and (place := waiters.place_of(txn, self._rows, permit.id)) is not None:
            if permit.is_granted:
                self._dequeue(place, is_granted=True)
                self._grant(permit)
        elif permit.is_placeholder:
            self._set_aside(permit, permit.lane)
        # A new request may skip the queue only if nobody waits, or if it moves a start that is already counted.
        elif permit.is_granted or ((not is_busy or keeps_place) and self._ready_ms(permit) == self._now_ms):
            self._grant(permit)
        else:
            set_timestamp(permit.since, self._now_ms)
            permit.has_waited = bool(permit.block) and version.STRICT_RATES.is_active(txn)
            if permit.HasField("joint"):
                self._arrived, permit.joint.wait = permit.id, JointRequest.QUEUED
            waiters.add(self._context, permit)
            state.waiters += 1

    def _refund(self, id: str, cost: int) -> bool:
        """Takes a holder's start back, once, because a borrower pays at its own time. Returns if a window had it."""
        self.update(PermitUpdate(id=id, has_started=True))  # The block's request can overtake that message.
        holder = Permit.FromString(self._context.txn.get(self._holder(id)) or b"")
        if not holder.started_ms:
            return False
        self._set_started(id, 0)
        # A bucket refills, so after this millisecond it may no longer lack those tokens.
        if holder.HasField("thread") and not self._rate.strict and holder.started_ms == self._now_ms:
            self._spend(-min(cost, holder.cost))
        return windows.take_back(self.state.window, holder.started_ms, min(cost, holder.cost))

    def _set_started(self, id: str, started_ms: int) -> None:
        if (granted := self._context.txn.get(row := self._holder(id))) is not None:
            holder = Permit.FromString(granted)
            holder.started_ms = started_ms
            self._context.txn.put(row, holder.SerializeToString(deterministic=True))

    def update(self, update: PermitUpdate) -> None:
        txn, state, row = self._context.txn, self.state, self._holder(update.id)
        # A closure is only ever extended, so a shorter one that arrives later cannot reopen the key.
        if update.closes_until_ms and update.closes_until_ms > max(self._now_ms, milliseconds(state.closed_until)):
            set_timestamp(state.closed_until, update.closes_until_ms)
        if (granted := txn.get(row)) is None:
            if update.is_release and (place := waiters.place_of(txn, self._rows, update.id)) is not None:
                self._dequeue(place, is_granted=False)
            return
        permit = Permit.FromString(granted)
        if permit.is_metered and permit.has_started != update.has_started:
            permit.has_started, taken = update.has_started, permit.cost if update.has_started else -permit.cost
            state.reserved -= taken
            self._spend(taken)
            if permit.lent_by and taken > 0:
                self._set_started(permit.lent_by, self._now_ms)
            # Only `_refund` needs the time.
            lends = self._rate.strict or (permit.HasField("thread") and version.RATES_OF_CALLS.is_active(txn))
            permit.started_ms = self._now_ms if taken > 0 and lends else 0
        if update.is_release:
            txn.delete(row)
            self._count_holder(permit, -1)
            if update.is_abandoned and not state.holders:
                state.abandoned_by.CopyFrom(permit.thread)
                state.abandoned_until_ms = self._now_ms + limits.ABANDONED_LOCK_MS
            # A permit that never started only frees its reservation. A started one has already paid its cost.
            state.reserved -= permit.cost if permit.is_metered and not permit.has_started else 0
        else:
            txn.put(row, permit.SerializeToString(deterministic=True))

    def advance(self) -> None:
        """Grants what the settings allow, and stores the key."""
        state = self.state
        due_ms = self._serve() if state.waiters else None
        if self._arrived or state.keeper:
            self._announce_waits()
        is_used = state.holders or state.borrowers or state.waiters or state.in_lanes or state.override.ByteSize()
        # Deleting an unused key would reset its rate, its closure and its window, so it stays until they are over.
        if not is_used and (state.spent or state.HasField("closed_until") or state.HasField("window")):
            idle_ms = self._refilled_ms(0) or 0, milliseconds(state.closed_until), windows.empty_ms(state.window)
            due_ms = max(idle_ms) or None
        if not is_used and state.abandoned_until_ms > self._now_ms:
            due_ms = max(due_ms or 0, state.abandoned_until_ms)
        is_stored = bool(is_used) or due_ms is not None
        self._set_timer(due_ms, keeps_earlier=is_stored)
        self._context.save(LIMIT_KEYS, self._key, state if is_stored else None)

    def _serve(self) -> int | None:
        """Grants the first waiters, or sets them aside. Returns when time alone will let the next one be granted."""
        state, served = self.state, 0
        self._recall(_TOO_COSTLY)
        while state.waiters:
            if (found := waiters.first(self._context.txn, self._rows)) is None:
                assert state.in_lanes >= state.waiters, "a key counts more waiters than it has"
                break
            place, permit = found
            is_too_costly = self._is_too_costly(permit)
            if not is_too_costly and (due_ms := self._ready_ms(permit)) != self._now_ms:
                if due_ms is None and permit.is_borrowed and permit.block:
                    self._reclaim()
                return due_ms
            if served == limits.GRANTED_PER_TRANSACTION_MAX:
                self._context.send(ADVANCE, LimitId(name=state.id.name, key=state.id.key))
                break
            lane = _TOO_COSTLY if is_too_costly else self._lane_ahead(permit)
            left = self._remove(place, is_granted=lane is None).lane
            if lane is None:
                self._grant(permit)
            else:
                self._set_aside(permit, lane)
            self._recall(left)
            served += 1
        return None

    def _reclaim(self) -> None:
        """Asks one queued call for its reserved tokens, because it may wait for the worker of the first waiter.

        That call either releases its permit or has started. Both advance the key, which then asks the next one.
        """
        if self.state.reserved and not is_paused(self._settings):
            holders = waiters.listed(self._context.txn, self._rows + waiters.HOLDERS)
            for granted in islice(holders, limits.HOLDERS_SEARCHED_MAX):
                # Only a call that still waits for a worker has reserved tokens that it could give back.
                if granted.HasField("task") and granted.is_metered and granted.cost and not granted.has_started:
                    if not granted.block:  # A block starts as soon as its grant arrives.
                        self._context.send(protocol.RECLAIM, PermitGrant(permit=granted))
                    return

    def _is_too_costly(self, permit: Permit) -> bool:
        return self._rate.strict and 0 < self._rate.count < permit.cost

    def _lane_ahead(self, permit: Permit) -> bytes | None:
        """Returns a lane in which an earlier call waits for a key that this one needs too."""
        for lane in joint.lanes(permit) if self.state.in_lanes else ():
            found = waiters.first(self._context.txn, self._rows, lane)
            if found is not None and found[1].joint.ticket < permit.joint.ticket:
                return lane
        return None

    def _set_aside(self, permit: Permit, lane: bytes) -> None:
        """The run hears of a placeholder too, because its release may have overtaken it."""
        permit.lane = lane
        if permit.HasField("joint"):
            self._announce(permit, JointRequest.ASIDE)
        order = keys.long(permit.cost) + self._context.next_arrival() if lane == _TOO_COSTLY else permit.joint.ticket
        waiters.add_to_lane(self._context, self._rows, permit, order)
        self.state.in_lanes += 1
        self.state.waiters += not permit.is_placeholder

    def _recall(self, lane: bytes) -> None:
        """Returns the first waiter of a lane to the queue. When it leaves the queue, it recalls the next one."""
        if not lane or not self.state.in_lanes or not (found := waiters.first(self._context.txn, self._rows, lane)):
            return
        place, permit = found
        # A placeholder keeps its lane closed, and a waiter that is still too costly would only be set aside again.
        if not permit.is_placeholder and not (lane == _TOO_COSTLY and self._is_too_costly(permit)):
            waiters.add(self._context, self._remove(place, is_granted=False))
            self.state.waiters += 1

    def _announce_waits(self) -> None:
        """Tells a new joint request how it waits, and the keeper if it may no longer keep its other permits."""
        txn, state, keeper = self._context.txn, self.state, self.state.keeper
        is_open = not is_paused(self._settings) and self._open_ms() == self._now_ms
        first, state.keeper = waiters.first(txn, self._rows), ""
        for id in filter(None, (keeper, self._arrived)):
            # A joint request that has lost its turn too often keeps its other permits while it is first, or it would
            # starve.
            if is_open and first is not None and first[1].id == id and joint.is_overdue(first[1]):
                state.keeper = id
                if id != keeper:
                    self._announce(first[1], JointRequest.NEXT)
            elif (place := waiters.place_of(txn, self._rows, id)) is not None and not waiters.is_in_lane(place):
                self._announce(waiters.at(txn, self._rows, place), JointRequest.QUEUED)

    def _announce(self, permit: Permit, wait: JointRequest.Wait) -> None:
        permit.joint.wait = wait
        self._context.send(protocol.GRANT, PermitGrant(permit=permit))

    def _ready_ms(self, permit: Permit) -> int | None:
        """Returns when the permit can be granted, or None if time alone does not suffice."""
        state, settings, rate = self.state, self._settings, self._rate
        needs_slot = not permit.is_borrowed or not settings.concurrent  # A pause stops borrowers too.
        if needs_slot and settings.HasField("concurrent") and state.holders >= settings.concurrent:
            return None
        ready_ms: int | None = self._now_ms
        if rate.strict:
            ready_ms = windows.ready_ms(state.window, rate, state.reserved + permit.cost)
        elif settings.HasField("rate"):
            size = rate.burst or rate.count
            # A greater cost takes a full bucket, and leaves debt.
            spare = size - state.reserved - min(permit.cost, size)
            ready_ms = self._refilled_ms(spare) if spare >= 0 else None
        return None if ready_ms is None else max(ready_ms, self._open_ms())

    def _open_ms(self) -> int:
        """Returns when the closures of the key and of its limit are over, which may be now."""
        return max(self._now_ms, milliseconds(self.state.closed_until), self._limit_closed_ms)

    def _refilled_ms(self, missing: int) -> int | None:
        """Returns when at most that many tokens are missing from the bucket, or None if it does not refill."""
        rate, excess = self._rate, self.state.spent - missing - _ROUNDING
        if not rate.count:
            return None
        return min(self._now_ms + max(math.ceil(excess * rate.period_ms / rate.count), 0), limits.TIME_MS_MAX)

    def _grant(self, permit: Permit) -> None:
        permit.is_metered = self._settings.HasField("rate") and not permit.is_granted
        permit.is_strict = permit.is_metered and self._rate.strict
        permit.is_granted, permit.has_started = True, False
        if self.state.abandoned_until_ms:
            permit.is_regained = permit.thread == self.state.abandoned_by
            if not permit.is_regained:
                self.state.ClearField("abandoned_by")
                self.state.abandoned_until_ms = 0
        set_timestamp(permit.since, self._now_ms)
        self._context.txn.put(self._holder(permit.id), permit.SerializeToString(deterministic=True))
        self._count_holder(permit, 1)
        self.state.reserved += permit.cost if permit.is_metered else 0
        grant = PermitGrant()
        grant.permit.CopyFrom(permit)
        self._context.send(protocol.GRANT, grant)

    def _count_holder(self, permit: Permit, change: int) -> None:
        if waiters.is_borrowing_call(permit):
            self.state.borrowers += change
        else:
            self.state.holders += change

    def _dequeue(self, place: bytes, *, is_granted: bool) -> None:
        self._recall(self._remove(place, is_granted=is_granted and not waiters.is_in_lane(place)).lane)

    def _remove(self, place: bytes, *, is_granted: bool) -> Permit:
        permit = waiters.remove(self._context, self._rows, place, is_granted=is_granted)
        self.state.waiters -= not permit.is_placeholder
        self.state.in_lanes -= waiters.is_in_lane(place)
        return permit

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
