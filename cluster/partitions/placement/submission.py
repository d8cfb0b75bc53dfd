"""Runs an internal command as a coroutine."""

import asyncio
from functools import partial

from google.protobuf.message import Message

from konik.cluster.futures import resolve
from konik.cluster.partitions.interface import Partition
from konik.statemachine.entry import Result


def method_of(request: Message) -> str:
    """Returns the internal command that is named after the request's type."""
    return f"konik.{request.DESCRIPTOR.name}"


async def submit(partition: Partition, request: Message) -> Result:
    """Runs the request's internal command, and returns its result."""
    answer: asyncio.Future[Result] = asyncio.get_running_loop().create_future()
    raw = request.SerializeToString(deterministic=True)
    partition.submit_internal(method_of(request), raw, partial(resolve, answer))
    return await answer
