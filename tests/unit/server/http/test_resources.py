"""Compression and conditional requests, for the console's files and the OpenAPI document."""

import asyncio
import gzip
from unittest.mock import Mock

import pytest
from starlette.requests import Request

from konik.server.http.resources import Resource

pytestmark = pytest.mark.asyncio

CONTENT = b"konik " * 100


async def get(resource, **headers):
    raw = [(name.replace("_", "-").encode(), value.encode()) for name, value in headers.items()]
    return await resource.response(Request({"type": "http", "headers": raw}), {"content-security-policy": "x"})


@pytest.mark.parametrize("accepted", ["gzip", "br, GZIP, zstd", "deflate,gzip;q=1.0", "gzip ; q=0.05, *;q=0"])
async def test_a_client_that_accepts_gzip_gets_it(accepted):
    response = await get(Resource(CONTENT, "text/css"), accept_encoding=accepted)
    assert (response.headers["content-encoding"], response.headers["vary"]) == ("gzip", "Accept-Encoding")
    assert gzip.decompress(response.body) == CONTENT


@pytest.mark.parametrize("accepted", ["", "identity", "br", "gzip;q=0", "br;q=1, gzip; q=0.000", "notgzip"])
async def test_any_other_client_gets_the_plain_body(accepted):
    response = await get(Resource(CONTENT, "text/css"), accept_encoding=accepted)
    assert (response.body, response.headers.get("content-encoding")) == (CONTENT, None)
    assert response.headers["vary"] == "Accept-Encoding"


async def test_a_font_is_not_compressed_again():
    assert (await get(Resource(CONTENT, "font/woff2"), accept_encoding="gzip")).body == CONTENT


async def test_concurrent_and_later_requests_share_one_compression(monkeypatch):
    monkeypatch.setattr(gzip, "compress", compress := Mock(wraps=gzip.compress))
    resource = Resource(CONTENT, "text/css")
    for _ in range(2):
        await asyncio.gather(*(get(resource, accept_encoding="gzip") for _ in range(3)))
    assert compress.call_count == 1


@pytest.mark.parametrize("accepted", ["gzip", "identity"])
async def test_a_stored_response_is_confirmed_only_by_a_node_with_the_same_content(accepted):
    stored = await get(Resource(CONTENT, "text/css"), accept_encoding=accepted)
    assert stored.headers["cache-control"] == "private, no-cache"
    asking = {"accept_encoding": accepted, "if_none_match": f'"other", W/{stored.headers["etag"]}'}
    same = await get(Resource(CONTENT, "text/css"), **asking)
    assert (same.status_code, same.body, same.headers["content-security-policy"]) == (304, b"", "x")
    assert (await get(Resource(CONTENT.upper(), "text/css"), **asking)).status_code == 200


async def test_each_encoding_has_its_own_etag():
    resource = Resource(CONTENT, "text/css")
    compressed = await get(resource, accept_encoding="gzip")
    assert (await get(resource, if_none_match=compressed.headers["etag"])).body == CONTENT
