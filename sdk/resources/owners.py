"""Converts a client's values off its event loop, and finds the owners of the `Stored` ones."""

from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING, TypeVar

from konik.api.pb.ids_pb2 import WfRunId
from konik.sdk.errors import NotFound, PermissionDenied
from konik.sdk.ids import PARENT_SEPARATOR, wf_run_id, wf_run_id_text
from konik.sdk.values import transfers
from konik.sdk.values.object_names import Owner

if TYPE_CHECKING:
    from konik.sdk.transport.interfaces import ApiClient

T = TypeVar("T")


def tenant_of(client: "ApiClient") -> str:
    return client._tenant  # pyright: ignore[reportPrivateUsage]  # A public attribute would stay for ever.


async def converted(
    client: "ApiClient", convert: Callable[[], T], owner: Callable[[], Awaitable[Owner]] | None = None
) -> T:
    """Like `transfers.converted`. Without an `owner`, it can only read."""
    return await transfers.converted(convert, owner, may_block=client._may_block)  # pyright: ignore[reportPrivateUsage]


async def for_owner(client: "ApiClient", owner: Callable[[], Owner], convert: Callable[[], T]) -> T:
    """Converts values whose owner is known without a call."""

    async def found() -> Owner:
        return owner()

    return await converted(client, convert, found)


async def for_key(client: "ApiClient", event: str, key: str, convert: Callable[[], T]) -> T:
    """Converts the content of an event that is sent by key."""
    return await for_owner(client, lambda: Owner(tenant_of(client), "events", (event, key)), convert)


async def for_run(client: "ApiClient", run: WfRunId | str, convert: Callable[[], T]) -> T:
    """Converts values that are sent to a run."""
    return await converted(client, convert, partial(owner_of, client, run))


async def owner_of(client: "ApiClient", run: WfRunId | str) -> Owner:
    """Returns the root of a run, which need not exist yet.

    Only the cluster knows whether `order_17` is a child of `order`. In doubt the shorter id is the owner, because its
    objects stay until the runs with both ids are gone.
    """
    tenant, id = tenant_of(client), wf_run_id(run)
    ancestor = id
    while PARENT_SEPARATOR in wf_run_id_text(id):
        try:
            return transfers.run_owner(tenant, (await client.get_wf_run(ancestor)).id)
        except PermissionDenied:
            return transfers.run_owner(tenant, wf_run_id(wf_run_id_text(id)))
        except NotFound:
            if not ancestor.HasField("parent_wf_run_id"):
                break
            ancestor = ancestor.parent_wf_run_id
    return Owner(tenant, "runs", (wf_run_id_text(id),))
