"""Converts a client's values off its event loop, and finds the owners of the `Stored` ones."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Final
from weakref import WeakKeyDictionary

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.changes_pb2 import SubscriptionList
from konik.api.pb.ids_pb2 import WfRunId
from konik.objectstore import names as object_names
from konik.objectstore.names import Owner
from konik.sdk.errors import KonikError, NotFound, PermissionDenied
from konik.sdk.ids import PARENT_SEPARATOR, wf_run_id, wf_run_id_text
from konik.sdk.values import settings, transfers
lazy from konik.sdk.transport.interfaces import ApiClient

_confirmed_s: Final = WeakKeyDictionary["ApiClient", float]()
"""When each client last looked for collectors."""


def tenant_of(client: ApiClient) -> str:
    return client._tenant  # pyright: ignore[reportPrivateUsage]  # A public attribute would stay for ever.


async def converted[T](
    client: ApiClient, convert: Callable[[], T], owner: Callable[[], Awaitable[Owner]] | None = None
) -> T:
    """Like `transfers.converted`. Without an `owner`, it can only read."""

    async def before_upload() -> Owner:
        assert owner is not None
        found = await owner()
        await _confirm_location(client)
        return found

    may_block = client._may_block  # pyright: ignore[reportPrivateUsage]
    return await transfers.converted(convert, None if owner is None else before_upload, may_block=may_block)


async def _confirm_location(client: ApiClient) -> None:
    """Tells the cluster's collectors that the cluster uses this location. Masks and seals can hide that from them."""

    def note(subscription: str) -> None:
        transfers.begin_download()  # Leaves the event loop.
        settings.store().put(object_names.confirmation(tenant_of(client), subscription), b"")

    if object_names.now() < _confirmed_s.get(client, 0) + object_names.HOUR_S:
        return
    _confirmed_s[client] = object_names.now()
    with suppress(KonikError):  # The caller may lack a permission. The collector then warns, and keeps the objects.
        for each in (await client.call("ListSubscriptions", Empty(), SubscriptionList)).results:
            if each.subscription.name.startswith(object_names.SUBSCRIPTION_PREFIX):
                await converted(client, partial(note, each.subscription.name))


async def for_key[T](client: ApiClient, event: str, key: str, convert: Callable[[], T]) -> T:
    """Converts the content of an event that is sent by key. Its owner is known without a call."""

    async def owner() -> Owner:
        return Owner(tenant_of(client), "events", (event, key))

    return await converted(client, convert, owner)


async def for_run[T](client: ApiClient, run: WfRunId | str, convert: Callable[[], T]) -> T:
    """Converts values that are sent to a run."""
    return await converted(client, convert, partial(owner_of, client, run))


async def owner_of(client: ApiClient, run: WfRunId | str) -> Owner:
    """Returns the root of a run, which need not exist yet.

    Only the cluster knows whether `order_17` is a child of `order`. In doubt the run itself is the owner, because the
    cluster refuses the objects of `order` for any other run. The collector keeps its objects as long as `order`.
    """
    tenant = tenant_of(client)
    id = wf_run_id(run)
    if PARENT_SEPARATOR in (text := wf_run_id_text(id)):
        with suppress(NotFound, PermissionDenied):
            return transfers.run_owner(tenant, (await client.get_wf_run(id)).id)
    return Owner(tenant, "runs", (text,))
