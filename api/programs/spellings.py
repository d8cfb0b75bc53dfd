"""Recognises the spellings of one key, such as `total_cents` and `totalCents`."""


def folded(key: str) -> bytes:
    """Only ASCII letters count, because Unicode's tables depend on Python's version."""
    return key.encode(errors="replace").replace(b"_", b"").lower()
