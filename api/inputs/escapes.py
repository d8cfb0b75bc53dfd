"""Makes users' text safe to show in a terminal or a log."""

import re

CONTROL = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]")
"""All control characters but tab and newline, and those that reorder the text around them."""


def printable(text: str) -> str:
    """Writes each control character as Python escapes it, such as `\\x1b`."""
    return CONTROL.sub(lambda found: ascii(found[0])[1:-1], text.replace("\r\n", "\n"))


def printable_json(text: str) -> str:
    """Like `printable`, with JSON's escapes, so that the text keeps its meaning."""
    return CONTROL.sub(lambda found: f"\\u{ord(found[0]):04x}", text)
