"""The laws of a run, one in each module. Importing a module registers its rules."""

from tests.explorer.laws import (
    asyncio_oracle,
    calls,
    compensation,
    delays,
    events,
    exceptions,
    exchanges,
    held_failures,
    holding,
    permits,
    progress,
    records,
    repairs,
    stopping,
    variants,
    work,
)

__all__ = [
    "asyncio_oracle",
    "calls",
    "compensation",
    "delays",
    "events",
    "exceptions",
    "exchanges",
    "held_failures",
    "holding",
    "permits",
    "progress",
    "records",
    "repairs",
    "stopping",
    "variants",
    "work",
]
