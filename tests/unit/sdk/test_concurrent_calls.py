"""A registration's concurrent calls give what a loop would."""

import asyncio
from types import SimpleNamespace

import pytest

from konik.sdk.registration.concurrent_calls import CONCURRENT_MAX, concurrently

pytestmark = pytest.mark.asyncio

CLIENT = SimpleNamespace(_may_block=False)


async def test_results_keep_their_order_and_the_calls_in_flight_are_limited():
    running, most = set(), 0

    async def read(number):
        nonlocal most
        running.add(number)
        most = max(most, len(running))
        for _ in range(100 - number):
            await asyncio.sleep(0)
        running.remove(number)
        return -number

    assert await concurrently(CLIENT, read, range(70)) == [-number for number in range(70)]
    assert most == CONCURRENT_MAX


async def test_the_error_is_that_of_the_first_item_and_not_the_earliest():
    async def read(turns):
        for _ in range(turns):
            await asyncio.sleep(0)
        raise KeyError(turns)

    with pytest.raises(KeyError, match="5"):
        await concurrently(CLIENT, read, [5, 0])
