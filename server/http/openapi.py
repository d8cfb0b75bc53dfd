"""Serves `/openapi.json`."""

import asyncio
import json
from functools import lru_cache
from typing import Final

from konik.api.pb.schemas_pb2 import ListSchemasRequest, SchemaList
from konik.api.programs import openapi
from konik.cluster.gateway.router import Router
from konik.cluster.replica.frontend import Call
from konik.server.auth.callers import Caller
from konik.statemachine.entry import Result, ok, refused
from konik.statemachine.rejection import Code

SCHEMA_BYTES_MAX: Final = 8_000_000
SCHEMAS_MAX: Final = 10_000
SECONDS_MAX: Final = 60.0


async def document(serving: Router, by: Caller, prefix: str = "") -> Result:
    """Returns the JSON that describes what the caller may use. Other calls run between the pages that it reads."""
    try:
        async with asyncio.timeout(SECONDS_MAX), _turn(serving):
            return await _built(serving, Call("ListSchemas", by.tenant, by.principal, stale=by.stale), prefix)
    except TimeoutError:
        return refused(Code.UNAVAILABLE, "the node could not build the OpenAPI document in time. Try again")


@lru_cache(maxsize=1)
def _turn(serving: Router) -> asyncio.Lock:
    """A node builds one document at a time, which bounds its memory."""
    return asyncio.Lock()


async def _built(serving: Router, call: Call, prefix: str) -> Result:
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
            return ok(await asyncio.to_thread(_encoded, listed))
        await asyncio.sleep(0)  # A node without peers answers a query without waiting.


def _encoded(listed: SchemaList) -> bytes:
    """`json.dumps` would hold the interpreter's lock for the whole document."""
    return "".join(json.JSONEncoder(separators=(",", ":")).iterencode(openapi.document(listed.results))).encode()
