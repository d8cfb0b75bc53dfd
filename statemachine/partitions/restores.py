"""What a restore writes into the state of each partition: where the state came from, and whether it is paused.

A paused partition fires no timer and keeps no worker's ticket, so no attempt starts. It answers queries and commands.
Neither key needs the version gate: every node of the cluster is restored by a release that knows them.
"""

from typing import Final

from konik.statemachine import meta
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable

ORIGIN_KEY: Final = keys.META + b"restored from"
PAUSED_KEY: Final = keys.META + b"restored paused"

LINEAGE_TERMS: Final = 1 << 20
"""How many terms a restored or recovered cluster skips.

The original cluster may have continued, and may still be running. The state machine's ids consist of term and index,
and must be unique across both. The new cluster therefore starts in a term that the original will not reach.
"""


def count(state: Readable) -> int:
    """Returns how often the partition was restored or recovered, by any release."""
    return meta.term(state) // LINEAGE_TERMS


def origin(state: Readable) -> int:
    """Returns a number that identifies the restored state, or 0 if the cluster was not restored."""
    return int.from_bytes(state.get(ORIGIN_KEY) or b"", "big")


def is_paused(state: Readable) -> bool:
    return state.get(PAUSED_KEY) is not None
