"""An index from which a uniform sample of a period's WfRuns is read at a bounded cost.

An index by time cannot give one, because seeking to random times underweights a burst. Instead, each run has a rank,
which is a hash of its id, and a sample is the runs with the lowest ranks. Samples of partitions merge by rank.

As in a skip list, level 0 has all runs, and each further level the eighth with the lowest ranks. Level 0 is
`indexes.wf_runs`, so most runs have no entry here. Standalone tasks never have one.
"""

from hashlib import blake2b
from typing import Final

from konik.statemachine.indexing.index_keys import optional, under
from konik.statemachine.limits.names import is_task_name
from konik.statemachine.storage import keys

LETTER: Final = b"\x68"
FAN_OUT: Final = 8
LEVEL_MAX: Final = 8

BOUNDS: Final = {level: keys.long(2**64 // FAN_OUT**level) for level in range(1, LEVEL_MAX + 1)}
"""A level has the runs whose rank is below its bound."""


def rank(encoded_id: bytes) -> bytes:
    return blake2b(encoded_id, digest_size=8).digest()


def top_level(wf_spec: str, id: str) -> int:
    if is_task_name(wf_spec) or (own := rank(keys.text(id))) >= BOUNDS[1]:
        return 0
    return sum(own < bound for bound in BOUNDS.values())


def prefix(tenant: str, level: int, name: str, major: int | None = None, revision: int | None = None) -> bytes:
    """The WfRuns of a WfSpec, or of one version of it, in a level above 0."""
    return under(tenant, LETTER, name) + bytes([level]) + optional(major) + optional(revision)


def groups(tenant: str, top: int, name: str, major: int, revision: int) -> list[bytes]:
    """Returns the key prefixes of a WfRun with this top level."""
    return [prefix(tenant, level, name, *version) for level in range(1, top + 1) for version in ((), (major, revision))]
