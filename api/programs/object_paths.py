"""The parts of an object's path that both the SDK and the cluster need. `objectstore/names.py` has the rest."""

import re
from typing import Final

FILES: Final = "files"
"""Follows the tenant in the path of a `File`. A node serves no other object."""


def escaped(text: str) -> str:
    """Encodes a name as one part of a path. Capitals are escaped too, because some file systems ignore case."""
    return re.sub(r"[^a-z0-9_-]", lambda found: "=" + found[0].encode().hex("="), text) or "="
