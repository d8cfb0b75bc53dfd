"""Serves a body that rarely changes: compressed once, and not sent to a client that has it."""

import asyncio
import gzip
import re
from collections.abc import Mapping
from hashlib import blake2b
from http import HTTPStatus
from typing import Final

from starlette.datastructures import Headers
from starlette.requests import Request
from starlette.responses import Response
from starlette.staticfiles import StaticFiles

from konik.server.http.calls import GZIP

_ACCEPTS_GZIP: Final = re.compile(r"(^|,)\s*gzip\s*($|,|;\s*q=(1|0\.0*[1-9]))", re.IGNORECASE)
"""Starlette's middleware would compress for each request, and also for `gzip;q=0`."""


class Resource:
    """A body and its media type. The ETag is a digest of the body, so it means the same on every node and release."""

    def __init__(self, content: bytes, media_type: str) -> None:
        self.content = content
        self._media_type = media_type
        self._digest = blake2b(content, digest_size=16).hexdigest()
        self._compressed = b""
        self._compressing = asyncio.Lock()

    async def response(self, request: Request, headers: Mapping[str, str]) -> Response:
        """A client may store the response, but must ask before each use. A 304 has the `headers` too."""
        is_font = self._media_type.startswith("font/")  # WOFF2 is compressed already.
        accepted = ",".join(request.headers.getlist("accept-encoding"))
        compresses = not is_font and _ACCEPTS_GZIP.search(accepted) is not None
        etag = f'"{self._digest}-{GZIP}"' if compresses else f'"{self._digest}"'
        sent = {**headers, "cache-control": "private, no-cache", "etag": etag, "vary": "Accept-Encoding"}
        if StaticFiles().is_not_modified(Headers(sent), request.headers):
            return Response(status_code=HTTPStatus.NOT_MODIFIED, headers=sent)
        if not compresses:
            return Response(self.content, headers=sent, media_type=self._media_type)
        async with self._compressing:
            if not self._compressed:
                self._compressed = await asyncio.to_thread(gzip.compress, self.content, mtime=0)
        return Response(self._compressed, headers=sent | {"content-encoding": GZIP}, media_type=self._media_type)
