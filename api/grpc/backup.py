"""Streams a backup of the state to a caller, as fast as the caller reads it."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing

from konik.api.pb.cluster_pb2 import BackupPart
from konik.api.responses import RpcContext, write
from konik.statemachine.entry import Result, ok, refused
from konik.statemachine.rejection import Code

STALL_SECONDS_MAX = 60.0
"""A caller that reads nothing for this long is disconnected, because its snapshot occupies the node's disk."""


async def send(backup: AsyncGenerator[BackupPart], context: RpcContext) -> Result:
    """Writes the parts of a backup into the call. Raises Rejection as `Administration.backup` does."""
    async with aclosing(backup):
        async for part in backup:
            try:
                async with asyncio.timeout(STALL_SECONDS_MAX):
                    await write(context, part)
            except TimeoutError:
                return refused(Code.DEADLINE_EXCEEDED, f"the caller has read nothing for {STALL_SECONDS_MAX:.0f} s")
    return ok()
