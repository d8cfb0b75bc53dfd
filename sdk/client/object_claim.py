"""Decides whether a location's objects belong to the cluster that the collector asks.

Another cluster would call every object unused. Nothing is therefore removed until the cluster has shown that it knows
one of the objects, or a client has noted that it writes objects for that cluster (`resources/owners.py`).
The location then names the cluster's subscription, and refuses every other cluster. A restored cluster has that
subscription too, so it also needs a handover (`object_handover.py`).
"""

import asyncio
import re
from collections.abc import Iterable
from itertools import groupby, islice
from typing import Final
from uuid import uuid4

from google.protobuf.message import Message

from konik.api.pb.wf_run_pb2 import WfRun
from konik.objectstore import names as object_names
from konik.objectstore.names import CLOCK_SKEW_S_MAX, FOLDERS, HOUR_S, Owner, segment
from konik.objectstore.stores import ObjectStore
from konik.sdk.client.async_client import Client
from konik.sdk.client.changes import Kind, SubscriptionStatus
from konik.sdk.client.object_handover import require_handover
from konik.sdk.client.object_owners import record_of, values_of
from konik.sdk.client.object_records import Records
from konik.sdk.errors import SettingError
from konik.sdk.resources.owners import tenant_of

_FIRST_KINDS: Final[list[Kind]] = ["wf_run", "external_event", "deleted"]
"""The kinds of change to which release 0.3.0 subscribed."""
_KINDS: Final[list[Kind]] = [*_FIRST_KINDS, "correlated_event"]

_GENERATED_ID: Final = re.compile(r"[0-9a-f]{32}")
_PATH: Final = re.compile(rb"(?<=:)[-\w=/]+/\d{10}-[0-9a-f]{64}")
_PAGE: Final = 200


class Claim:
    """A cluster's claim to the objects of one tenant in one location."""

    def __init__(self, client: Client, store: ObjectStore, records: Records) -> None:
        self.is_confirmed = False
        self.handover_s = 0.0
        """A time after the location's handover to this cluster, or 0. Earlier notes may be another cluster's."""
        self._client, self._tenant, self._store, self._records = client, tenant_of(client), store, records
        self._name: str | None = None

    async def verify(self) -> None:
        """Raises NotHandedOver. It precedes each write, because a restore can change the cluster behind an address."""
        self.handover_s = await require_handover(self._client, self._store)

    async def subscription(self) -> SubscriptionStatus:
        """Returns the location's subscription, and creates the first one. Raises SettingError for another cluster."""
        if self._name is None:
            await self.verify()
        name = self._name or await asyncio.to_thread(self._records.subscription) or await self._subscribe()
        if (found := await self._status(name)) is None and await self._may_take_over(name):
            found = await self._status(name := await self._subscribe())
        # A filtered subscription would hide runs that hold objects, and those objects would be removed.
        if found is None or not set(_FIRST_KINDS) <= set(found.kinds) or found.workflows or found.statuses:
            raise SettingError(
                f"the objects in {self._store} belong to a cluster with the subscription {name}, and this cluster "
                "has no such subscription, or it lacks some changes. Check the address and the tenant. If they are "
                f"right, delete {self._records.own_folder} in that location"
            )
        if not set(_KINDS) <= set(found.kinds):
            await asyncio.to_thread(self._records.note_last, "upgrade", object_names.now())
            await self._client.subscribe(name, {*found.kinds, *_KINDS}, max_bytes=found.max_bytes)
        self._name = name
        return found

    async def _status(self, name: str) -> SubscriptionStatus | None:
        return next((each for each in await self._client.subscriptions() if each.name == name), None)

    async def _subscribe(self) -> str:
        await self._client.subscribe(name := object_names.SUBSCRIPTION_PREFIX + uuid4().hex[:12], _KINDS)
        await asyncio.to_thread(self._records.note_subscription, name)
        return name

    async def _may_take_over(self, name: str) -> bool:
        """A restored backup may be older than the subscription, or a collector may have asked the wrong cluster."""
        await self.verify()
        if self.handover_s:
            return True
        return not await asyncio.to_thread(self._records.is_confirmed, name) and await self._knows_an_object()

    @property
    def advice(self) -> str:
        assert self._name is not None
        return (
            f"No object in {self._store} is removed, because this cluster has not shown that it uses any of them. "
            "Check the address and the tenant. If they are right, wait for a run that has a Stored value, or create "
            f"the empty object {object_names.confirmation(self._tenant, self._name)}"
        )

    async def load(self) -> None:
        assert self._name is not None
        self.is_confirmed = self.is_confirmed or await asyncio.to_thread(self._records.is_confirmed, self._name)

    async def examine_store(self) -> None:
        """Confirms the claim if the owner of any object refers to it."""
        if not self.is_confirmed and await self._knows_an_object():
            await self._confirm()

    async def examine(self, records: Iterable[Message], deleted: Iterable[WfRun]) -> None:
        """Confirms the claim if a change of the feed refers to an object."""
        if not self.is_confirmed and await asyncio.to_thread(self._is_evidence, records, deleted):
            await self._confirm()

    async def _confirm(self) -> None:
        assert self._name is not None
        await asyncio.to_thread(self._store.put, object_names.confirmation(self._tenant, self._name), b"")
        self.is_confirmed = True

    async def _knows_an_object(self) -> bool:
        paths = (path for kind in FOLDERS for path in self._store.paths(f"{segment(self._tenant)}/{kind}"))
        owners = (owner for owner, _ in groupby(each.owner for each in map(object_names.parse, paths) if each))
        while page := await asyncio.to_thread(lambda: list(islice(owners, _PAGE))):
            for owner in page:
                if (record := await record_of(self._client, owner)) is not None:
                    runs = [record] if isinstance(record, WfRun) else []
                    values = await values_of(self._client, runs[0].id) if runs else []
                    if await asyncio.to_thread(self._is_evidence, [record, *values], runs):
                        return True
        return False

    def _is_evidence(self, records: Iterable[Message], runs: Iterable[WfRun]) -> bool:
        """Whether these refer to an object of the location. A chosen run id proves nothing: any cluster may use it."""
        texts = {text.decode() for each in records for text in _PATH.findall(each.SerializeToString())}
        names = (each for each in map(object_names.parse, texts) if each and each.owner.tenant == self._tenant)
        return any(self._store.has(each.path) for each in names) or any(map(self._has_unique_objects, runs))

    def _has_unique_objects(self, run: WfRun) -> bool:
        if not _GENERATED_ID.fullmatch(run.id.id) or run.id.HasField("parent_wf_run_id"):
            return False
        owner = Owner(self._tenant, "runs", (run.id.id,))
        names = (
            object_names.parse(x) for each in (owner.folder, owner.folder_of_files) for x in self._store.paths(each)
        )
        return any(each and each.hour_s + HOUR_S + CLOCK_SKEW_S_MAX >= run.start_time.seconds for each in names)
