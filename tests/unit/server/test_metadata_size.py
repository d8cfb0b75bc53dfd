"""Large tokens and long error messages get through every time. gRPC rejects oversized metadata at random."""

from random import Random

import grpc
import pytest
from google.rpc.status_pb2 import Status

from konik.cluster.config.address import Address
from konik.server.auth.callers import Listener
from konik.server.grpc.methods import RPCS
from konik.server.responses import DETAILS, shortened
from konik.statemachine.entry import refused
from konik.statemachine.rejection import Code
from tests.unit.server.listeners import listening

WHOAMI = next(path for path, rpc in RPCS.items() if rpc.name == "Whoami")


@pytest.mark.asyncio
@pytest.mark.parametrize("size", [12_000, 60_000])
async def test_a_large_token_is_always_accepted(serving, unused_tcp_port, size):
    address = Address("127.0.0.1", unused_tcp_port)
    async with listening(serving, address, Listener()), grpc.aio.insecure_channel(str(address)) as channel:
        for _ in range(30):
            await channel.unary_unary(WHOAMI)(b"", metadata=[("authorization", "Bearer " + "x" * size)])
    assert len(serving.calls) == 30


@pytest.mark.asyncio
@pytest.mark.parametrize("retry_ms", [0, 100])
@pytest.mark.parametrize("letter", ["é", "語", "👻"])
async def test_a_long_error_reaches_a_client_with_default_limits(serving, unused_tcp_port, letter, retry_ms):
    address = Address("127.0.0.1", unused_tcp_port)
    serving.answer = lambda: refused(Code.ABORTED, f"Value {letter * 980} is wrong", retry_ms=retry_ms)
    async with listening(serving, address, Listener()), grpc.aio.insecure_channel(str(address)) as channel:
        for _ in range(20):
            with pytest.raises(grpc.aio.AioRpcError) as error:
                await channel.unary_unary(WHOAMI)(b"")
            assert error.value.code() is grpc.StatusCode.ABORTED
    message = error.value.details()
    assert message.startswith(f"Value {letter}") and message.endswith(f"{letter} is wrong")
    if retry_ms:
        assert Status.FromString(error.value.trailing_metadata()[DETAILS]).message == message


def test_a_message_is_shortened_only_if_it_does_not_fit():
    def encoded_size(text):
        return sum(1 if 0x20 <= byte <= 0x7E and byte != 0x25 else 3 for byte in text.encode())

    random = Random(1)
    for _ in range(500):
        message = "".join(random.choices("abc %\né語👻", k=random.randrange(50)))
        result = shortened(message, 100)
        assert encoded_size(result) <= 100
        assert (result == message) == (encoded_size(message) <= 100)
