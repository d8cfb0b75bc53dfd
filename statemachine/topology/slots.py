"""Slots: the unit in which homes are assigned to partitions.

A home hashes to a slot, and the routing table maps slots to partitions. The hash is part of the stored format. It is
computed from the encoded key parts, so a request and a stored key give the same slot.
"""

from typing import Final

from xxhash import xxh3_64_intdigest

from konik.api.pb.ids_pb2 import CorrelatedEventId, ScheduledWfRunId, WfRunId
from konik.api.pb.permits_pb2 import LimitId
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import limit_home

COUNT: Final = 4096

_ROOT_BYTES_MAX: Final = 48
"""A key keeps only this much of a long id, so no more of a root's id may decide its slot."""


def of_wf_run(tenant: str, id: WfRunId) -> int:
    """Returns the slot of a WfRun, which is that of its root."""
    return _of_root(keys.text(tenant), keys.text(keys.wf_run_text(id)))


def of_correlation(tenant: str, id: CorrelatedEventId) -> int:
    """Returns the slot of a correlation key, with its events and waiters."""
    return _hash(keys.text(tenant) + keys.text(id.external_event_def_id.name) + keys.text(id.key))


def of_limit(tenant: str, id: LimitId) -> int:
    """Returns the slot of one key of a limit, with its holders and waiters."""
    return _hash(limit_home(tenant, id))


def of_schedule(tenant: str, id: ScheduledWfRunId) -> int:
    return _hash(keys.text(tenant) + keys.text(id.id))


def of_bulk_jobs(tenant: str) -> int:
    """Returns the slot of a tenant's bulk jobs. They share a home, because they wait for each other."""
    return _hash(keys.text(tenant))


def of_key(key: bytes) -> int | None:
    """Returns the slot of a stored key, or None for a definition or a key that belongs to its log."""
    if key[:1] == keys.WF_RUN:
        tenant_end = keys.end_of_text(key, 1)
        return _of_root(key[1:tenant_end], key[tenant_end : keys.end_of_text(key, tenant_end)])
    parts = keys.HOMES.get(key[:1])
    if not parts:
        return None
    end = 1
    for _ in range(parts):
        end = keys.end_of_text(key, end)
    return _hash(key[1:end])


def _of_root(tenant: bytes, wf_run: bytes) -> int:
    return _hash(tenant + wf_run[:-1].partition(b"_")[0][:_ROOT_BYTES_MAX])


def _hash(home: bytes) -> int:
    digest: int = xxh3_64_intdigest(home)
    return digest % COUNT
