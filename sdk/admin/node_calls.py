"""Calls of the Cluster service. Unlike `Client.call`, each goes to one chosen node, and is tried once."""

import grpc.aio
from google.protobuf.message import Message

from konik.sdk.client.async_client import Client
from konik.sdk.errors import RequestError
from konik.sdk.transport.connection import Answer
from konik.sdk.transport.statuses import from_status


async def call_node(
    client: Client, address: str, path: str, request: Message, answer: type[Answer], timeout_s: float
) -> Answer | RequestError:
    """Returns the response, or the error of the call. The caller decides whether that ends its operation."""
    method = client.channel(address).unary_unary(path, type(request).SerializeToString, answer.FromString)
    try:
        response: Answer = await method(request, timeout=timeout_s, metadata=await client.metadata())
    except grpc.aio.AioRpcError as error:
        return from_status(path.rpartition("/")[2], error.code(), error.details() or "")
    return response
