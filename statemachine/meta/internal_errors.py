"""Records which transactions failed with an internal error. This is in the state, so replicas can compare it.

A deterministic bug fails the same transactions on every replica. If one replica fails alone, its state is wrong from
that transaction on. It must detect that before it releases any result of the entry
(`cluster/maintenance/internal_errors.py`).
"""

from xxhash import xxh3_64_digest

from konik.statemachine import limits
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import View

_LISTED_BYTES_MAX = limits.INTERNAL_ERRORS_LISTED_PER_ENTRY * len(keys.number(0))

OUTCOME_BYTES_MAX = _LISTED_BYTES_MAX + len(xxh3_64_digest(b""))


def note(view: View, index: int, transaction: int) -> None:
    """Records that this transaction of entry `index` has failed."""
    before = outcome(view, index)
    if not before:
        _expire_one(view, index)
    listed, others = before[:_LISTED_BYTES_MAX], before[_LISTED_BYTES_MAX:]
    if len(listed) < _LISTED_BYTES_MAX:
        view.put(_key(index), listed + keys.number(transaction))
    else:
        view.put(_key(index), listed + xxh3_64_digest(others + keys.number(transaction)))


def outcome(view: View, index: int) -> bytes:
    """Returns the encoded numbers of the entry's failed transactions. Beyond a limit, a digest stands for the rest."""
    return view.get(_key(index)) or b""


def latest(view: View) -> int:
    """Returns the index of the latest entry with an internal error, or 0."""
    found = next(view.scan_back(keys.DEFECT, keys.after(keys.DEFECT)), None)
    return 0 if found is None else int.from_bytes(found[0].removeprefix(keys.DEFECT), "big")


def _key(index: int) -> bytes:
    return keys.DEFECT + keys.long(index)


def _expire_one(view: View, index: int) -> None:
    """Deletes the oldest record if it has expired. Each new record deletes one, so expired ones do not pile up."""
    oldest = view.first(keys.DEFECT, _key(max(0, index - limits.INTERNAL_ERRORS_KEPT_ENTRIES)))
    if oldest is not None:
        view.delete(oldest[0])
