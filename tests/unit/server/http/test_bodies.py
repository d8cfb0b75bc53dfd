"""How a request's body is timed, decoded and limited. The clock is virtual."""

import asyncio
import gzip
import random
from itertools import chain, repeat

import pytest
from starlette.requests import Request

from konik.server.http import bodies
from konik.server.http.calls import CallRefused
from tests.virtual_loop import VirtualLoop

TEXT = b"item,amount\n" + b"window,120.00\n" * 100_000
GZIPPED = ("content-encoding", "gzip")


def request(parts, *headers):
    """Each part is bytes, or the seconds of a pause."""
    remaining = iter(parts)

    async def receive():
        for part in remaining:
            if isinstance(part, bytes):
                return {"type": "http.request", "body": part, "more_body": True}
            await asyncio.sleep(part)
        return {"type": "http.request"}

    return Request({"type": "http", "headers": [(name.encode(), value.encode()) for name, value in headers]}, receive)


def run(work):
    return asyncio.run(work, loop_factory=VirtualLoop)


def refusal(work):
    with pytest.raises(CallRefused) as raised:
        run(work)
    return raised.value


def cut(data, size):
    return [data[start : start + size] for start in range(0, len(data), size)]


@pytest.mark.parametrize(
    "parts",
    [[0.1, bytes(1_000)] * 2_000, [6.4, bytes(64_000)] * 30, [bytes(900_000), 59, b"x"], [9, b"x"]],
    ids=["steady", "in bursts", "an earned pause", "a late start"],
)
def test_a_body_at_10_kb_a_second_is_read_to_its_end(parts):
    assert run(bodies.read(request(parts))) == b"".join(part for part in parts if isinstance(part, bytes))


@pytest.mark.parametrize(
    "parts",
    [[0.1, bytes(900)] * 2_000, [1, b"x"] * 20, [bytes(2_000_000), 61, b"x"], [11, b"x"]],
    ids=["steady", "a trickle", "a long pause", "no start"],
)
def test_a_slower_body_gets_408(parts):
    assert refusal(bodies.read(request(parts))).status == 408


def test_the_time_that_the_node_takes_does_not_count():
    async def read_slowly():
        return [await asyncio.sleep(100, chunk) async for chunk in bodies.chunks(request([1, b"a", 1, b"b"]))]

    assert run(read_slowly()) == [b"a", b"b"]


@pytest.mark.parametrize("size", [1, 1_000, 1 << 20])
@pytest.mark.parametrize("coding", ["gzip", "X-Gzip", "identity, gzip"])
def test_gzip_members_are_decoded_wherever_the_chunks_end(coding, size):
    parts = cut(gzip.compress(TEXT) + gzip.compress(b"") + gzip.compress(b"end"), size)
    assert run(bodies.read(request(parts, ("content-encoding", coding)))) == TEXT + b"end"


def test_a_small_body_that_expands_comes_in_small_pieces():
    async def sizes():
        return [len(chunk) async for chunk in bodies.chunks(request([gzip.compress(bytes(10 << 20))], GZIPPED))]

    found = run(sizes())
    assert (sum(found), min(found) > 0, max(found) <= 1 << 20) == (10 << 20, True, True)


@pytest.mark.parametrize(
    "body",
    [b"plain", gzip.compress(b"text")[:-1], gzip.compress(b"text")[:-8] + bytes(8), gzip.compress(b"text") + b"more"],
    ids=["plain", "truncated", "a wrong checksum", "a tail"],
)
def test_damaged_gzip_is_refused(body):
    assert refusal(bodies.read(request([body], GZIPPED))).message == "the request is not valid gzip data"


def test_gzip_that_continues_without_content_is_refused():
    empty_blocks = b"\0\0\0\xff\xff" * 10_000
    endless = request(chain([gzip.compress(b"")[:10]], repeat(empty_blocks)), GZIPPED)
    assert refusal(bodies.read(endless)).message == "the request is not valid gzip data"


@pytest.mark.parametrize("codings", [["br"], ["deflate"], ["gzip, gzip"], ["gzip", "zstd"]], ids=str)
def test_another_coding_gets_415_with_the_supported_one(codings):
    refused = refusal(bodies.read(request([b"x"], *(("content-encoding", coding) for coding in codings))))
    assert (refused.status, refused.headers) == (415, {"accept-encoding": "gzip"})


def test_the_limit_counts_decoded_bytes():
    noise = random.Random(0).randbytes(1_000)
    longer = gzip.compress(noise)
    assert run(bodies.read(request([longer], GZIPPED, ("content-length", str(len(longer)))), 1_000)) == noise
    assert refusal(bodies.read(request([gzip.compress(bytes(1_001))], GZIPPED), 1_000)).status == 413
    assert refusal(bodies.read(request([noise, b"x"]), 1_000)).status == 413
    assert refusal(bodies.decompressed(gzip.compress(bytes(bodies.BODY_BYTES_MAX + 1)))).status == 413


def test_a_declared_size_above_the_limit_is_refused_before_the_body_comes():
    assert refusal(bodies.read(request([1_000], ("content-length", "1001")), 1_000)).status == 413
