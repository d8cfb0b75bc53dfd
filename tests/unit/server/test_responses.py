"""Writes to a caller's stream."""

import asyncio
from unittest.mock import AsyncMock

import pytest
from google.protobuf.empty_pb2 import Empty
from grpc._cython.cygrpc import ExecuteBatchError

from konik.server.responses import write


def test_a_write_that_fails_before_the_cancellation_is_seen_counts_as_a_disconnect():
    with pytest.raises(asyncio.CancelledError):
        asyncio.run(write(AsyncMock(write=AsyncMock(side_effect=ExecuteBatchError)), Empty()))
