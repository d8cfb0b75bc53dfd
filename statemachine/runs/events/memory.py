"""What a run remembers of events that are no longer stored. Each kind has a limit, beyond which the oldest goes.

After steps are dropped, a run still knows the latest 100 ids, and the latest 1,000 of events that were addressed to it
and are repeated with the same content. Deleting the run forgets them, except under `"use-running"`.
"""

from hashlib import blake2b
from typing import Final

from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.storage import keys

_DIGEST_BYTES: Final = 8
_LAST_NUMBER: Final = 2**62


def digest(name: str, guid: str, content_digest: bytes) -> bytes:
    named = keys.rare_text(name) + keys.rare_text(guid)
    return blake2b(named + content_digest, digest_size=_DIGEST_BYTES).digest()


def received(context: Context, run: bytes) -> bytes:
    """Returns the joined digests of the latest events whose senders have chosen their ids. `run` is a key prefix."""
    return context.txn.get(run + keys.PART_EVENT_IDS) or b""


def set_received(context: Context, run: bytes, digests: bytes) -> None:
    if digests or received(context, run):
        context.txn.put(run + keys.PART_EVENT_IDS, digests[-limits.EVENT_IDS_KEPT * _DIGEST_BYTES :])


def is_newest(context: Context, prefix: bytes, record: bytes) -> bool:
    newest = context.txn.first(prefix, keys.after(prefix))
    return newest is not None and newest[1] == record


def append(context: Context, prefix: bytes, record: bytes) -> bytes | None:
    """Adds a record to a list, and returns the one that it displaces. The numbers fall, so the newest is the first."""
    newest = context.txn.first(prefix, keys.after(prefix))
    number = _LAST_NUMBER if newest is None else int.from_bytes(newest[0][len(prefix) :], "big") - 1
    context.txn.put(prefix + keys.long(number), record)
    if (oldest := context.txn.get(key := prefix + keys.long(number + limits.EVENT_RECORDS_KEPT))) is not None:
        context.txn.delete(key)
    return oldest
