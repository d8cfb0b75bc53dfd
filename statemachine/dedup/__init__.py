"""Deduplication: each command runs once, however often it is sent.

A node numbers its commands, and resends an unanswered one under the same number. The result of each command is stored
in the session of the node's process, so a duplicate gets the first result. Each batch carries the process's floor: the
lowest number that it still waits for. Results below the floor are deleted, and such a number is rejected from then on,
because its command may already have run.

Request ids that clients choose work in the same way, also across nodes. They are kept for a limited time and up to a
limited number for each tenant. Their floor is a creation time.
"""

from collections.abc import Iterable

from google.protobuf.empty_pb2 import Empty
from xxhash import xxh3_64_digest

from konik.api.pb.internal_pb2 import Timer
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.dedup import idempotency
from konik.statemachine.entry import DONE, ClientId, Command, CommandId, Process, Result, refused
from konik.statemachine.partitions import surveys
from konik.statemachine.rejection import Code
from konik.statemachine.security import identity
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import View
from konik.statemachine.timing import batches, timers
from konik.statemachine.topology import routing

NONCE_BYTES = 16

TOO_OLD = refused(Code.ABORTED, "the request id is too old: whether it was run is no longer known")

_COMPUTED_KEYS_MAX = 10_000

_PACKED_DONE = bytes([DONE.code]) + keys.number(0)


def _result_key(id: CommandId) -> bytes:
    return keys.of_process(keys.SESSION_RESULT, id.node, id.nonce) + keys.long(id.number)


def _client_key(command: Command, id: ClientId) -> bytes:
    name = identity.name_in(command.principal)  # A repetition can have other groups.
    return keys.CLIENT_RESULT + keys.text(command.tenant) + keys.text(name) + keys.rare_text(id.text)


def _digest(command: Command) -> bytes:
    """Detects different requests that share an id by mistake. Forging gains nothing, so a fast hash is enough."""
    digest: bytes = xxh3_64_digest(surveys.as_sent(command))
    return digest


def _pack(command: Command, result: Result) -> bytes:
    if result is DONE:
        return _digest(command) + _PACKED_DONE
    message = result.message.encode()
    return _digest(command) + bytes([result.code]) + keys.number(len(message)) + message + result.body


def _unpack(command: Command, raw: bytes) -> Result:
    if raw[:8] != _digest(command):
        return refused(Code.INVALID_ARGUMENT, "this request id was used for another request; choose a new one")
    # `_pack` writes 8 bytes of digest, 1 of code and 4 of length, then the message and the body.
    end = 13 + int.from_bytes(raw[9:13], "big")
    return Result(Code(raw[8]), raw[13:end].decode(), raw[end:])


def recall(view: View, command: Command, now_ms: int) -> Result | None:
    """Returns the stored result of a duplicate, a rejection if the outcome is unknown, or None for a new command."""
    known = view.get(_result_key(command.id))
    if known is not None:
        return _unpack(command, known)
    if _is_forgotten(view, command.id):
        return refused(Code.ABORTED, "the outcome of this command is no longer known; look before you repeat it")
    if command.client_id is None:
        return None
    known_to_client = _recall_client(view, command, command.client_id, now_ms)
    if known_to_client is not None:
        # Store this answer too. An id that is rejected as being from the future could be valid when the node resends
        # the command, and the first answer must stand.
        view.put(_result_key(command.id), _pack(command, known_to_client))
    return known_to_client


def _is_forgotten(view: View, id: CommandId) -> bool:
    """Returns whether the number is below its process's floor, or the process's session has ended."""
    floor = view.get(keys.of_process(keys.SESSION, id.node, id.nonce))
    if floor is None:
        return has_ended(view, Process(id.node, id.nonce))
    return id.number < int.from_bytes(floor, "big")


def _recall_client(view: View, command: Command, id: ClientId, now_ms: int) -> Result | None:
    if not id.created_ms and (key := idempotency.key_of(view, command)):
        return idempotency.recall(view, command, key)
    if id.created_ms > now_ms + limits.CLIENT_ID_AHEAD_MS_MAX:
        return refused(
            Code.INVALID_ARGUMENT,
            "the request id is from the future; take its creation time from the konik-time of an earlier answer",
        )
    known = view.get(_client_key(command, id))
    if known is not None:
        return _unpack(command, known)
    if id.created_ms < _client_floor(view, command.tenant, now_ms):
        return TOO_OLD
    return None


def remember(view: View, command: Command, result: Result, now_ms: int) -> None:
    """Stores the result under every id with which the command may be sent again.

    The wrong partition's refusal is not stored under the client's id, with which the command must still be able to run.
    """
    packed = _pack(command, result)
    if command.client_id is None or routing.refused_slot(result) is not None:
        view.put(_result_key(command.id), packed)
    elif not command.client_id.created_ms and (key := idempotency.key_of(view, command)):
        view.put(_result_key(command.id), packed)
        idempotency.remember(view, command, key, result, now_ms)
    else:
        _remember_client(view, command, command.client_id, packed, now_ms)


def raise_floor(view: View, floor: CommandId) -> None:
    """Deletes the process's results below `floor.number`, which it no longer waits for."""
    process = Process(floor.node, floor.nonce)
    session = keys.of_process(keys.SESSION, *process)
    lowest = _number(view, session)
    # A late floor must not reopen an ended session, whose stored floor was deleted.
    if floor.number <= lowest or (lowest == 0 and has_ended(view, process)):
        return
    view.write(dict.fromkeys(_result_keys(view, process, lowest, floor.number)) | {session: keys.long(floor.number)})


def _result_keys(view: View, process: Process, start: int, stop: int) -> Iterable[bytes]:
    """Returns the keys that may hold the results with start <= number < stop.

    Most numbers have a result, so computing the keys is cheaper than a scan. A large range is scanned instead: a
    process that could not reach a leader for an hour may have skipped a million numbers.
    """
    prefix = keys.of_process(keys.SESSION_RESULT, *process)
    if stop - start <= _COMPUTED_KEYS_MAX:
        return [prefix + keys.long(number) for number in range(start, stop)]
    return [key for key, _ in view.scan(prefix + keys.long(start), prefix + keys.long(stop))]


def end_session(view: View, process: Process) -> None:
    """Deletes the results of a process that has ended, and leaves a tombstone that rejects its late commands."""
    for key in _result_keys(view, process, 0, 2**64 - 1):
        view.delete(key)
    view.delete(keys.of_process(keys.SESSION, *process))
    view.put(keys.of_process(keys.ENDED_SESSION, *process), b"")


def forget_ended(view: View, process: Process) -> None:
    """Deletes the tombstone of an ended session, once no late command can arrive any more."""
    view.delete(keys.of_process(keys.ENDED_SESSION, *process))


@keys.cached(1024)
def _by_age(tenant: str) -> bytes:
    """Returns the prefix of the keys that continue with an id's creation time and its key."""
    return keys.CLIENT_RESULT_BY_AGE + keys.text(tenant)


@keys.cached(1024)
def _count_key(tenant: str) -> bytes:
    return keys.META + b"client-ids" + keys.text(tenant)


@keys.cached(1024)
def _floor_key(tenant: str) -> bytes:
    return keys.META + b"client-id-floor" + keys.text(tenant)


def _number(view: View, key: bytes) -> int:
    raw = view.get(key)
    return 0 if raw is None else int.from_bytes(raw, "big")


def _client_floor(view: View, tenant: str, now_ms: int) -> int:
    return max(now_ms - limits.CLIENT_ID_AGE_MS_MAX, _number(view, _floor_key(tenant)))


def _remember_client(view: View, command: Command, id: ClientId, packed: bytes, now_ms: int) -> None:
    tenant, key = command.tenant, _client_key(command, id)
    by_age, count = _by_age(tenant), _number(view, _count_key(tenant)) + 1
    age_key = by_age + keys.long(id.created_ms) + key
    view.write({_result_key(command.id): packed, key: packed, age_key: b"", _count_key(tenant): keys.long(count)})
    if count == 1:
        _start_expiry_timer(view, tenant, now_ms)
    _expire_client_ids(view, tenant, now_ms, limits.CLIENT_IDS_EXPIRED_PER_COMMAND)


def _start_expiry_timer(view: View, tenant: str, now_ms: int) -> None:
    """Starts a timer for the time at which all of the tenant's current ids will have expired."""
    due_ms = now_ms + limits.CLIENT_ID_AGE_MS_MAX + 1
    timer = Timer(tenant=tenant, client_ids=Empty())
    view.put(timers.key(due_ms, _count_key(tenant)), timer.SerializeToString(deterministic=True))


@timers.on("client_ids")
def _on_client_ids_expired(context: Context, subject: Empty, created_ms: int) -> None:
    """Deletes expired ids. Commands normally do this, but the tenant may never send another one."""
    txn, tenant, batch = context.txn, context.tenant, limits.CLIENT_IDS_EXPIRED_PER_BATCH
    if _expire_client_ids(txn, tenant, context.now_ms, batch) == batch:
        batches.schedule(context, _count_key(tenant), Timer(client_ids=subject))
    elif _number(txn, _count_key(tenant)):
        _start_expiry_timer(txn, tenant, context.now_ms)
    else:
        txn.delete(_count_key(tenant))
        txn.delete(_floor_key(tenant))  # The age limit now rejects every id that the floor did.


def _expire_client_ids(view: View, tenant: str, now_ms: int, most: int) -> int:
    """Deletes up to `most` of the tenant's oldest ids that exceed the age or number limit. Returns how many."""
    prefix, count = _by_age(tenant), _number(view, _count_key(tenant))
    young = prefix + keys.long(max(now_ms - limits.CLIENT_ID_AGE_MS_MAX, 0))
    start, removed, floor = prefix, 0, 0
    while removed < most:  # Usually there is at most one, and then `first` is cheaper than a scan.
        stop = young if count - removed <= limits.CLIENT_IDS_PER_TENANT_MAX else keys.after(prefix)
        if (oldest := view.first(start, stop)) is None:
            break
        age_key, start = oldest[0], oldest[0] + b"\0"
        view.write({age_key: None, age_key[len(prefix) + 8 :]: None})
        removed, floor = removed + 1, int.from_bytes(age_key[len(prefix) : len(prefix) + 8], "big") + 1
    if removed:
        floor = max(floor, _number(view, _floor_key(tenant)))
        view.write({_count_key(tenant): keys.long(count - removed), _floor_key(tenant): keys.long(floor)})
    return removed


def has_ended(view: View, process: Process) -> bool:
    """Returns whether the process's session has ended."""
    return view.get(keys.of_process(keys.ENDED_SESSION, *process)) is not None


def sessions(view: View) -> list[Process]:
    """Returns the processes that have an open session."""
    found = []
    for key, _ in view.scan(keys.SESSION, keys.after(keys.SESSION)):
        found.append(Process(key[1 : -NONCE_BYTES - 1].decode(), key[-NONCE_BYTES:]))
    return found
