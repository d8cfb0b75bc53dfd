"""Makes the calls for many independent definitions at once. Each then costs a node half as much."""

from collections.abc import Awaitable, Callable, Iterable
from itertools import batched
from typing import Final
lazy import asyncio

from konik.sdk.transport.interfaces import ApiClient

CONCURRENT_MAX: Final = 32


async def concurrently[Item, Found](
    client: ApiClient, call: Callable[[Item], Awaitable[Found]], items: Iterable[Item]
) -> list[Found]:
    """Returns the result for each item, or raises the error of the first item that has one."""
    if client._may_block:  # pyright: ignore[reportPrivateUsage]
        return [await call(item) for item in items]

    found = list[Found]()
    for batch in batched(items, CONCURRENT_MAX, strict=False):
        for outcome in await asyncio.gather(*map(call, batch), return_exceptions=True):
            if isinstance(outcome, BaseException):
                raise outcome
            found.append(outcome)
    return found
