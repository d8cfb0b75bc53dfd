"""Deduplication: each command runs once, however often it is sent.

A node numbers its commands, and resends an unanswered one under the same number. The result of each command is recorded
in the session of the node's process (`ledger.py`), so a duplicate gets the first result. Each batch carries the
process's floor: the lowest number that it still waits for. Results below the floor are deleted, and such a number is
rejected from then on, because its command may already have run. The floor of a quiet or dead process does not rise, so
the leader has its results deleted when their callers have timed out (`expire_results`).

Request ids that clients choose work in the same way, also across nodes. They are kept for a limited time and up to a
limited number for each tenant. Their floor is a creation time.
"""

from google.protobuf.empty_pb2 import Empty
from xxhash import xxh3_64_digest

from konik.api.pb.internal_pb2 import Timer
from konik.statemachine import limits, questions, version
from konik.statemachine.context import Context
from konik.statemachine.dedup import idempotency, ledger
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

_FORGOTTEN = refused(Code.ABORTED, "the outcome of this command is no longer known; look before you repeat it")

_NUMBER_MAX = 2**64 - 1

_PACKED_DONE = bytes([DONE.code]) + keys.number(0)

_SHORT_CODE = 255
"""Stands for the code of a ShortResult. No status has it."""


class ShortResult(Result):
    """A success whose body only identifies the answer's object. See `execution/short_results.py`."""

    __slots__ = ()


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
    code = _SHORT_CODE if isinstance(result, ShortResult) else result.code
    return _digest(command) + bytes([code]) + keys.number(len(message)) + message + result.body


def _unpack(command: Command, raw: bytes) -> Result:
    if raw[:8] != _digest(command):
        return refused(Code.INVALID_ARGUMENT, "this request id was used for another request; choose a new one")
    # `_pack` writes 8 bytes of digest, 1 of code and 4 of length, then the message and the body.
    end = 13 + int.from_bytes(raw[9:13], "big")
    if raw[8] == _SHORT_CODE:
        return ShortResult(Code.OK, "", raw[end:])
    return Result(Code(raw[8]), raw[13:end].decode(), raw[end:])


class Results:
    """Recalls and remembers the results of one entry's commands. It keeps their pages in memory until `flush`."""

    def __init__(self, view: View, now_ms: int) -> None:
        self._view, self._now_ms = view, now_ms
        self._pages: dict[tuple[str, bytes, int], ledger.Page] = {}

    def recall(self, command: Command) -> Result | None:
        """Returns the result of a duplicate, a rejection if the outcome is unknown, or None for a new command."""
        view, id = self._view, command.id
        page, bit = self._page(id), ledger.bit_of(id)
        if page.ran & bit:
            return _stored_result(view, command) if page.with_result & bit else DONE
        if id.number < page.floor:
            return _FORGOTTEN
        if command.client_id is None:
            return None
        known_to_client = _recall_client(view, command, command.client_id, self._now_ms)
        if known_to_client is not None:
            # Store this answer too. An id that is rejected as being from the future could be valid when the node
            # resends the command, and the first answer must stand.
            self._remember_number(command, known_to_client)
        return known_to_client

    def remember(self, command: Command, result: Result) -> None:
        """Stores the result under every id with which the command may be sent again.

        The wrong partition's refusal and a question are not stored under the client's id, with which the command must
        still run.
        """
        self._remember_number(command, result)
        if (id := command.client_id) is None or routing.refused_slot(result) is not None or questions.is_asking(result):
            return
        if not id.created_ms and (key := idempotency.key_of(self._view, command)):
            idempotency.remember(self._view, command, key, result, self._now_ms)
        else:
            _remember_client(self._view, command, id, _pack(command, result), self._now_ms)

    def flush(self) -> None:
        """Writes the pages. Call it at the entry's end, and before a command that can end a session."""
        if self._pages:
            self._view.write({page.key: page.stored() for page in self._pages.values() if page.ran})
            self._pages.clear()

    def _remember_number(self, command: Command, result: Result) -> None:
        page, bit = self._page(command.id), ledger.bit_of(command.id)
        page.ran |= bit
        if result is not DONE or not page.key:
            page.with_result |= bit
            self._view.put(ledger.result_key(command.id), _pack(command, result))

    def _page(self, id: CommandId) -> ledger.Page:
        name = id.node, id.nonce, id.number // ledger.NUMBERS_PER_PAGE
        if (page := self._pages.get(name)) is not None:
            return page
        if not version.COMMAND_LEDGER.is_active(self._view):
            return _legacy_page(self._view, id)
        page = self._pages[name] = ledger.read(self._view, id)
        page.floor = _floor(self._view, id)
        return page


def _stored_result(view: View, command: Command) -> Result:
    raw = view.get(ledger.result_key(command.id))
    return _FORGOTTEN if raw is None else _unpack(command, raw)


def _floor(view: View, id: CommandId) -> int:
    """Returns the lowest number of the process that may run. None may after its session has ended."""
    stored = view.get(keys.of_process(keys.SESSION, id.node, id.nonce))
    if stored is None:
        return _NUMBER_MAX if has_ended(view, Process(id.node, id.nonce)) else 0
    return int.from_bytes(stored, "big")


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


def raise_floor(view: View, floor: CommandId) -> None:
    """Deletes the process's results below `floor.number`, which it no longer waits for."""
    process = Process(floor.node, floor.nonce)
    session = keys.of_process(keys.SESSION, *process)
    lowest = _number(view, session)
    # A late floor must not reopen an ended session, whose stored floor was deleted.
    if floor.number <= lowest or (lowest == 0 and has_ended(view, process)):
        return
    view.write(_forget(view, process, lowest, floor.number) | {session: keys.long(floor.number)})


def _forget(view: View, process: Process, start: int, stop: int) -> dict[bytes, bytes | None]:
    if not version.COMMAND_LEDGER.is_active(view):
        return _legacy_forget(view, process, start, stop)
    return ledger.forget(view, process, start, stop)


def stored_numbers(view: View, process: Process) -> range:
    """Returns the range from the lowest to the highest number for which the process has a stored result."""
    start, stop = _result_keys(process, ledger.NUMBERS_END)
    if (first := view.first(start, stop)) is None:
        return range(0)
    last = next(view.scan_back(start, stop))
    return range(ledger.number_in(first[0]), ledger.number_in(last[0]) + 1)


def expire_results(view: View, process: Process, last_number: int) -> None:
    """Deletes the process's results up to this number. The ledger still keeps their commands from running again."""
    view.write({key: None for key, _ in view.scan(*_result_keys(process, last_number + 1))})


def _result_keys(process: Process, stop: int) -> tuple[bytes, bytes]:
    return ledger.result_key(CommandId(*process, 0)), ledger.result_key(CommandId(*process, stop))


def end_session(view: View, process: Process) -> None:
    """Deletes the results of a process that has ended, and leaves a tombstone that rejects its late commands."""
    view.write(_forget(view, process, 0, _NUMBER_MAX))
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
    view.write({key: packed, age_key: b"", _count_key(tenant): keys.long(count)})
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


# Legacy: the behaviour and the data of earlier versions.


def _legacy_page(view: View, id: CommandId) -> ledger.Page:
    """Every result is stored. The page has no key, and is only valid for this command."""
    bit = 0 if view.get(ledger.result_key(id)) is None else ledger.bit_of(id)
    return ledger.Page(b"", bit, bit, _floor(view, id))


def _legacy_forget(view: View, process: Process, start: int, stop: int) -> dict[bytes, bytes | None]:
    found = view.scan(ledger.result_key(CommandId(*process, start)), ledger.result_key(CommandId(*process, stop)))
    return {key: None for key, _ in found}
