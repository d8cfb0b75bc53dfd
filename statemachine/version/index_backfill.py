"""Backfills a new index from the objects that were stored before it, while the cluster keeps serving.

Once the index's version is active, `index_entries` maintains the entries of every object that changes. This module
visits all objects in background batches, one tenant after another unless the table is cluster-wide. Until it has
finished, searches that use the index are rejected with UNAVAILABLE.
"""

from typing import Any

from konik.api.pb.internal_pb2 import IndexFilling, Timer
from konik.statemachine import limits
from konik.statemachine.context import Context, Reader
from konik.statemachine.indexing import index_entries, index_keys
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import PARTS, TENANTS, Table, tenant_key
from konik.statemachine.timing import batches, timers
from konik.statemachine.version.release import Listing, NewIndex


def begin(context: Context, letter: bytes) -> None:
    """Starts to backfill an index that has just become active."""
    context.txn.put(_in_progress_key(letter), b"\1")
    if context.release.indexes[letter].stored in keys.OF_THE_CLUSTER:
        _schedule_batch(context, letter)
    else:
        _next_tenant(context, keys.TENANT, letter)


def require_complete(reader: Reader, prefix: bytes) -> None:
    """Raises UNAVAILABLE if `prefix` belongs to an index that is not complete yet."""
    if prefix[:1] == keys.INDEX and not is_complete(reader, index_keys.letter(prefix)):
        raise Rejection(Code.UNAVAILABLE, "this search's index is being built after an upgrade; try again later")


def is_complete(reader: Reader, letter: bytes) -> bool:
    """True is cached. It is read from keys next to the entry time, which would wake a live view for every entry."""
    index, key = reader.release.indexes.get(letter), _in_progress_key(letter)
    if index is None or reader.plans.get(key):
        return True
    return index.since.is_active(reader.txn) and reader.txn.get(key) is None and reader.plans.put(key, True)


def _in_progress_key(letter: bytes) -> bytes:
    """Returns a key that exists while the index is being backfilled."""
    return keys.META + b"filling" + letter


@timers.on("index_filling")
def _on_batch_due(context: Context, filling: IndexFilling, created_ms: int) -> None:
    index = context.release.indexes[filling.index]
    objects, cursor = _next_objects(context, index, filling.begin)
    for raw in objects:
        for entry, id in index_entries.entries(context, index.table, index.table.parse(raw)).items():
            if index_keys.letter(entry) == filling.index:
                context.txn.put(entry, id)
    if cursor is not None:
        _schedule_batch(context, filling.index, cursor)
    elif index.stored not in keys.OF_THE_CLUSTER:
        _next_tenant(context, tenant_key(context.tenant) + b"\0", filling.index)
    else:
        _finish(context, filling.index)


def _next_objects(context: Context, index: NewIndex, begin: bytes) -> tuple[list[bytes], bytes | None]:
    """Returns the stored objects of one batch, and the cursor of the next batch if there is one."""
    prefix = _prefix(index, context.tenant)
    rest = context.scan(begin or prefix, keys.after(prefix))
    if isinstance(index.stored, Listing):
        batch, cursor = batches.take(rest, limits.INDEXED_LOOKUPS_PER_BATCH)
        return [raw for _, id in batch if (raw := context.txn.get(index.stored.key(context.tenant, id)))], cursor
    batch, cursor = batches.take(rest, limits.INDEXED_PER_BATCH)
    return [raw for key, raw in batch if _belongs_to(index.table, key, len(prefix))], cursor


def _prefix(index: NewIndex, tenant: str) -> bytes:
    """Returns the prefix of the keys that the backfill reads for a tenant."""
    if isinstance(index.stored, Listing):
        return index.stored.prefix(tenant)
    return index.stored if index.stored in keys.OF_THE_CLUSTER else index.stored + keys.text(tenant)


def _belongs_to(table: Table[Any], key: bytes, tenant_end: int) -> bool:
    """Returns whether the key belongs to the table. The keys of a WfRun hold objects of many tables."""
    if key[:1] != keys.WF_RUN:
        return True
    part = keys.end_of_text(key, tenant_end)
    return PARTS.get(key[part : part + 1]) is table


def _next_tenant(context: Context, start: bytes, letter: bytes) -> None:
    """Continues with the first tenant at or after the key `start` that has objects, or finishes if there is none."""
    for _, raw in list(context.scan(start, keys.after(keys.TENANT))):
        tenant = TENANTS.parse(raw).id.id
        prefix = _prefix(context.release.indexes[letter], tenant)
        if context.first(prefix, keys.after(prefix)) is not None:
            context.enter(tenant)
            _schedule_batch(context, letter)
            return
    _finish(context, letter)


def _finish(context: Context, letter: bytes) -> None:
    context.txn.delete(_in_progress_key(letter))


def _schedule_batch(context: Context, letter: bytes, begin: bytes = b"") -> None:
    timer = Timer(index_filling=IndexFilling(index=letter, begin=begin))
    batches.schedule(context, keys.INDEX + letter, timer)
