"""Keeps a restored cluster from collecting the objects of the original, which may still be running.

The copy inherits every subscription and run, so it passes the checks of `object_claim.py`. Only an operator knows
whether it replaces the original or is a drill. The handover is one empty object for all tenants:

    collector.handover/HOUR-FOUNDING-RESTORES

Without it, only a cluster that was never restored may collect. With it, only the cluster that it names may.
"""

import asyncio
import re
from typing import Final

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.changes_pb2 import SubscriptionList
from konik.objectstore import names as object_names
from konik.objectstore.names import HOUR_S, hour_start_s, hour_text
from konik.objectstore.stores import ObjectStore
from konik.sdk.client.async_client import Client
from konik.sdk.errors import SettingError
from konik.sdk.resources.machine_version import require_konik

_FOLDER: Final = "collector.handover"
"""No tenant's folder has a dot."""
_NOTE: Final = re.compile(r".*/(?P<hour>\d{10})-(?P<cluster>[0-9a-f]+-\d+)")


class NotHandedOver(SettingError):
    """The cluster may not collect the location, until an operator acts."""


async def require_handover(client: Client, store: ObjectStore) -> float:
    """Returns a time after the handover, or 0 if the cluster needs none. Raises NotHandedOver."""
    await require_konik(client, "the collector")
    listed = await client.call("ListSubscriptions", Empty(), SubscriptionList)
    notes = await asyncio.to_thread(_notes, store)
    if not notes and not listed.restores:
        return 0
    # An interrupted handover leaves two notes, and then neither cluster collects.
    if {note["cluster"] for note in notes} == {_identity(listed)}:
        return max(hour_start_s(note["hour"]) for note in notes) + HOUR_S
    cause = "the location was handed over to another cluster" if notes else "this cluster was restored or recovered"
    raise NotHandedOver(
        f"no object in {store} is removed, because {cause}. If cluster {listed.founding.name!r} has replaced every "
        "other that uses this location, run `konik objects take-over`. Never do that for a drill or a staging copy"
    )


async def cluster_name(client: Client) -> str:
    return (await client.call("ListSubscriptions", Empty(), SubscriptionList)).founding.name


async def hand_over(client: Client, store: ObjectStore) -> None:
    """Makes the client's cluster the only one that may collect the location."""
    listed = await client.call("ListSubscriptions", Empty(), SubscriptionList)
    if not listed.founding.id:
        raise SettingError("the cluster has no id yet, so it cannot take over the location. Finish its upgrade first")
    await asyncio.to_thread(_name_owner, store, _identity(listed))


def _identity(listed: SubscriptionList) -> str:
    """A restored cluster has the original's founding until its first leader has replaced it."""
    return f"{listed.founding.id}-{listed.restores}"


def _notes(store: ObjectStore) -> list[re.Match[str]]:
    return list(filter(None, map(_NOTE.fullmatch, store.paths(_FOLDER))))


def _name_owner(store: ObjectStore, cluster: str) -> None:
    earlier = _notes(store)
    if {note["cluster"] for note in earlier} == {cluster}:
        return
    store.put(f"{_FOLDER}/{hour_text(object_names.now())}-{cluster}", b"")
    for note in earlier:
        if note["cluster"] != cluster:
            store.remove(note.string)
