"""Advice on the key of an event that no run waits for."""

import re
from typing import Final

_UUID: Final = re.compile(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")


def case_advice(key: str) -> str:
    """Empty unless the key is a UUID with capitals. Refusals store the advice, so it must not change."""
    if key == key.lower() or not _UUID.fullmatch(key):
        return ""
    return "A run that has a UUID as its key waits for it in lower case"
