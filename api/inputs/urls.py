"""Prepares a URL for aiohttp, which otherwise rewrites its path and its query."""

import re
from typing import Final
from urllib.parse import quote, urlsplit

from yarl import URL

_LEGAL: Final = "!$&'()*+,/:;=?@[]%"
_LONE_PERCENT: Final = re.compile(r"%(?![0-9A-Fa-f]{2})")


def as_written(url: str) -> URL:
    """Returns a URL whose request has the path and the query byte for byte. Raises ValueError.

    A signature in a URL covers its spelling, so `%2F` must not become `/`. Only what a request cannot hold is escaped.
    """
    parts = urlsplit(url)
    target = f"{parts.path}?{parts.query}" if parts.query else parts.path
    escaped = quote(_LONE_PERCENT.sub("%25", target), safe=_LEGAL, errors="surrogateescape")
    origin = str(URL(f"{parts.scheme}://{parts.netloc}")).removesuffix("/")  # This encodes the host and the login.
    return URL(origin + escaped, encoded=True)
