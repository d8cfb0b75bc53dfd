"""Divides a node's resources: its memory among the buffers that grow with its load, and its time among tenants.

With a lower memory limit, a node refuses callers earlier and takes checkpoints more often. Otherwise the cgroup of its
pod or service would kill it at peak load.
"""

from dataclasses import dataclass, fields

DEFAULT_BYTES = 2 << 30
"""The default memory limit. One process never needs more."""
MINIMUM_BYTES = 384 << 20
"""The lowest limit. With less, one call of the largest size would not fit."""
IDLE_BYTES = 192 << 20
"""The memory of an idle node, plus a margin for objects that Python frees late."""


@dataclass(frozen=True, slots=True)
class Memory:
    """The limits of the buffers in bytes. The defaults fit in DEFAULT_BYTES together, including object overhead."""

    calls: int = 192 << 20
    """Requests whose results this node waits for."""
    http_waits: int = 88 << 20
    """Claims and other HTTP requests that wait, with their connections."""
    queue: int = 128 << 20
    """Commands that wait at the leader for an entry."""
    held: int = 64 << 20
    """Workers' reports that wait for their tenant's quota."""
    log: int = 256 << 20
    """Entries since the last checkpoint."""
    changes: int = 64 << 20
    """Changes of the state since the last checkpoint."""
    pages: int = 64 << 20
    """The pages that a checkpoint writes."""
    blocks: int = 16 << 20
    """The opened blocks of the state."""
    stream_chunks: int = 32 << 20
    """The streamed output that workers have sent to this node."""
    stream_readers: int = 16 << 20
    """Streamed output that waits for lagging readers."""

    @classmethod
    def within(cls, total: int) -> Memory:
        """Returns the limits scaled down to a node that may use `total` bytes."""
        share = min(1.0, (total - IDLE_BYTES) / (DEFAULT_BYTES - IDLE_BYTES))
        return cls(**{each.name: int(share * getattr(DEFAULT_MEMORY, each.name)) for each in fields(cls)})


DEFAULT_MEMORY = Memory()


@dataclass(frozen=True, slots=True)
class TenantShares:
    """What one tenant may use per second under contention. Commands are limited by quotas instead."""

    query_seconds: float = 0.05
    """Time spent on its queries."""
    short_streams: float = 10.0
    """Worker streams that close soon after opening, without having received a task."""


DEFAULT_SHARES = TenantShares()


def process_share(total: int, processes: int) -> int:
    """Returns the limit of each process of a node that may use `total` bytes. It is never below MINIMUM_BYTES."""
    return max(MINIMUM_BYTES, total // processes)


def replicas_within(total: int) -> int:
    """Returns how many replicas fit into `total` bytes. A single one needs no separate process for the gateway."""
    return max(1, total // MINIMUM_BYTES - 1)


def shortfall(total: int, processes: int) -> str | None:
    """Returns advice for the operator if the shares of that many processes add up to more than `total`."""
    if total >= processes * MINIMUM_BYTES:
        return None
    return (
        f"at peak load its {processes} processes need {MINIMUM_BYTES >> 20} MiB each, but memory_bytes is "
        f"{total >> 20} MiB: set it to at least {processes * MINIMUM_BYTES >> 20} MiB, or add nodes"
    )
