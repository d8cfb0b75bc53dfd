"""The budgets of the public listener, in virtual time."""

import asyncio

import pytest

from konik.server.http.plain.responses import Problem
from konik.server.http.plain.spool import UploadSpool
from konik.server.http.public import budgets
from konik.server.http.public.budgets import ARRIVING_BYTES_MAX, BURST_SECONDS, WAIT_SECONDS_MAX, ArrivingBodies, Rate
from tests.virtual_loop import VirtualLoop


def test_a_rate_allows_a_burst_then_delays_and_then_refuses():
    async def scenario():
        rate = Rate(8)
        started = asyncio.get_running_loop().time()

        async def waited(key):
            return round(asyncio.get_running_loop().time() - started, 3) if await rate.turn(key) else None

        *flood, other = await asyncio.gather(*(waited("flood") for _ in range(1000)), waited("other"))
        assert flood.count(0) == 8 * BURST_SECONDS
        assert flood[40:42] == [0.125, 0.25]
        assert flood.count(None) == 1000 - 8 * (BURST_SECONDS + WAIT_SECONDS_MAX)
        assert other == 0
        await asyncio.sleep(2 * BURST_SECONDS)
        assert await rate.turn("later")
        assert list(rate._last_turns) == ["later"]

    asyncio.run(scenario(), loop_factory=VirtualLoop)


async def body(*chunks, stalls=False):
    for chunk in chunks:
        yield chunk
        await asyncio.sleep(0)
    if stalls:
        await asyncio.Event().wait()


@pytest.mark.parametrize(("count_max", "sizes", "evicted"), [(3, (1, 1, 1), 0), (9, (1, ARRIVING_BYTES_MAX - 2, 1), 1)])
@pytest.mark.asyncio
async def test_the_oldest_or_largest_body_gives_way_to_a_new_one(count_max, sizes, evicted):
    bodies = ArrivingBodies(count_max)
    stalled = [asyncio.create_task(bodies.read(body(bytes(size), stalls=True))) for size in sizes]
    await asyncio.sleep(0)
    assert await bodies.read(body(b"sig", b"ned")) == b"signed"
    with pytest.raises(Problem, match="too many requests are arriving"):
        await stalled.pop(evicted)
    assert not any(task.done() for task in stalled)
    for task in stalled:
        task.cancel()
    await asyncio.wait(stalled)
    assert bodies._bytes == 0


@pytest.mark.parametrize(("limit", "most"), [("SPOOLED_BYTES_MAX", 25), ("SPOOLED_BODIES_MAX", 2)])
@pytest.mark.asyncio
async def test_the_slowest_spooled_body_gives_way_and_a_complete_one_never(monkeypatch, tmp_path, limit, most):
    monkeypatch.setattr(budgets, limit, most)
    bodies, spool = budgets.SpooledBodies(), UploadSpool(tmp_path, lambda: 0)

    async def size_of(chunks):
        async with bodies.received(chunks, spool) as spooled:
            return len(spooled.file.read())

    async with bodies.received(body(bytes(10)), spool):
        stalled = asyncio.create_task(size_of(body(bytes(10), stalls=True)))
        await asyncio.sleep(0.01)
        assert await size_of(body(bytes(10))) == 10
        with pytest.raises(Problem, match="too many requests are arriving"):
            await stalled
        async with bodies.received(body(bytes(10)), spool):
            with pytest.raises(Problem, match="too many requests are arriving"):
                await size_of(body(bytes(10)))
    assert not bodies._transfers
