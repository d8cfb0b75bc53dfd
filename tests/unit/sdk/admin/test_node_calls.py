"""An operator's token goes only to addresses of the cluster."""

from contextlib import AsyncExitStack

import grpc.aio
import pytest

from konik.sdk import Client
from konik.sdk.admin.status import node_status
from konik.sdk.transport.discovery import CLUSTER

pytestmark = pytest.mark.asyncio


async def serving(stack, cluster, tokens):
    async def answer(request, context):
        tokens.append(dict(context.invocation_metadata()).get("authorization"))
        context.set_trailing_metadata(((CLUSTER, cluster),) if cluster else ())
        return b""

    class Everything(grpc.GenericRpcHandler):
        def service(self, call):
            return grpc.unary_unary_rpc_method_handler(answer)

    server = grpc.aio.server(handlers=[Everything()])
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    stack.push_async_callback(server.stop, 0)
    return f"127.0.0.1:{port}"


@pytest.mark.parametrize(("cluster", "token"), [("ours", "Bearer secret"), ("other", None), ("", None)])
async def test_an_advertised_address_gets_the_token_if_it_shows_the_clusters_id(cluster, token):
    async with AsyncExitStack() as stack:
        configured, advertised = await serving(stack, "ours", []), await serving(stack, cluster, seen := [])
        client = await stack.enter_async_context(Client(configured, token="secret"))
        assert await node_status(client, advertised) is not None
    assert seen == [None, token]
