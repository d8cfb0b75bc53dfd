"""Builds `/openapi.json`.

Each request lists the schemas again, so the document follows every deploy and the caller's permissions. Only the
document of each distinct list is cached.
"""

import asyncio
import json
from functools import lru_cache
from hashlib import blake2b
from typing import Final

from konik.api.pb.schemas_pb2 import ListSchemasRequest, SchemaList
from konik.api.programs import openapi
from konik.api.programs.http_routes import JSON
from konik.cluster.gateway.router import Router
from konik.cluster.replica.frontend import Call
from konik.server.auth.callers import Caller
from konik.server.http.resources import Resource
from konik.statemachine.entry import Result, refused
from konik.statemachine.rejection import Code

SCHEMA_BYTES_MAX: Final = 8_000_000
SCHEMAS_MAX: Final = 10_000
SECONDS_MAX: Final = 60.0
CACHED_BYTES_MAX: Final = 8_000_000
"""Of all cached documents, before compression. The latest one stays even if it is larger."""


async def document(serving: Router, by: Caller, prefix: str = "") -> Resource | Result:
    """Returns the JSON that describes what the caller may use, or a refusal. Other calls run between its pages."""
    try:
        async with asyncio.timeout(SECONDS_MAX), _turn(serving):
            return await _built(serving, Call("ListSchemas", by.tenant, by.principal, stale=by.stale), prefix)
    except TimeoutError:
        return refused(Code.UNAVAILABLE, "the node could not build the OpenAPI document in time. Try again")


@lru_cache(maxsize=1)
def _turn(serving: Router) -> asyncio.Lock:
    """A node builds one document at a time, which bounds its memory."""
    return asyncio.Lock()


@lru_cache(maxsize=1)
def _cache(serving: Router) -> dict[bytes, Resource]:
    """The documents by the digest of their schemas. The least recently used one is first."""
    return {}


async def _built(serving: Router, call: Call, prefix: str) -> Resource | Result:
    listed, size = SchemaList(), 0
    while True:
        request = ListSchemasRequest(prefix=prefix, bookmark=listed.bookmark)
        if (page := await serving.query(call, request.SerializeToString(), None)).code is not Code.OK:
            return page
        listed.ClearField("bookmark")
        size += listed.MergeFromString(page.body)
        if size > SCHEMA_BYTES_MAX or len(listed.results) > SCHEMAS_MAX:
            return refused(Code.FAILED_PRECONDITION, "the document is too large. Select fewer workflows with `prefix`")
        if not listed.bookmark:
            return await _cached(_cache(serving), listed)
        await asyncio.sleep(0)  # A node without peers answers a query without waiting.


async def _cached(cache: dict[bytes, Resource], listed: SchemaList) -> Resource:
    key = blake2b(listed.SerializeToString(deterministic=True)).digest()
    cache[key] = cache.pop(key) if key in cache else await asyncio.to_thread(_encoded, listed)
    while len(cache) > 1 and sum(len(resource.content) for resource in cache.values()) > CACHED_BYTES_MAX:
        del cache[next(iter(cache))]
    return cache[key]


def _encoded(listed: SchemaList) -> Resource:
    """`json.dumps` would hold the interpreter's lock for the whole document."""
    parts = json.JSONEncoder(separators=(",", ":")).iterencode(openapi.document(listed.results))
    return Resource("".join(parts).encode(), JSON)
