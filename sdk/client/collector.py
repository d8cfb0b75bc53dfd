"""Removes the objects of `Stored` values after the last run that can read them.

A run's objects are under its root's id, and only the root and its descendants can get them. They are removed when the
cluster says that none of those exists. The change feed only prompts that question, and a periodic sweep asks it for
the rest, so a gap in the feed merely delays their removal.

The objects of a schedule or a keyed event reach other runs. The feed shows which, and the collector notes a *hold* for
each. Such an object is released when its owner no longer has it, and a later sweep removes it unless it is held. If the
feed was not complete during its life, it is kept.
"""

import asyncio
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from contextlib import aclosing, suppress
from datetime import timedelta
from functools import partial
from itertools import islice
from typing import Final, TypeVar
from uuid import uuid4

from konik.api.pb.external_event_pb2 import CorrelatedEvent, ExternalEvent
from konik.api.pb.ids_pb2 import CorrelatedEventId, ExternalEventDefId, ScheduledWfRunId, WfRunId
from konik.api.pb.queries_pb2 import ExternalEventList, ListExternalEventsRequest, SearchWfRunRequest, WfRunIdList
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.sdk.client.async_client import Client
from konik.sdk.client.changes import Change, Kind
from konik.sdk.client.feed_acks import OUTAGES
from konik.sdk.client.object_records import Note, Records, any_key
from konik.sdk.client.owners import tenant_of
from konik.sdk.client.schedule_ids import is_hidden
from konik.sdk.client.searches import pages
from konik.sdk.errors import ClientClosed, NotFound, SettingError, ValueAccessError, ValueConversionError
from konik.sdk.ids import PARENT_SEPARATOR
from konik.sdk.logs import logger
from konik.sdk.values import object_names, settings
from konik.sdk.values.envelopes import envelopes_in, objects_in
from konik.sdk.values.markers import Marking
from konik.sdk.values.object_names import HOUR_S, ObjectName, Owner, segment

log = logger(__name__)

T = TypeVar("T")

MIN_AGE: Final = timedelta(days=7)
CLOCK_SKEW_S_MAX: Final = 600
"""Between the cluster, the collector and the writers. It also covers a message between two partitions."""
UPLOADS_S_MAX: Final = 24 * HOUR_S
"""From the first to the last object of one request. An envelope's content can name objects that were written before."""
POLL_INTERVAL_S: Final = 5
SWEEP_INTERVAL_S: Final = 6 * HOUR_S
BATCH_MAX: Final = 200

_KINDS: Final[list[Kind]] = ["wf_run", "external_event", "deleted"]

_YOUNG: Final = "too young (the minimum age counts from the end of the hour in which an object was written)"
_IN_USE: Final = "still in use"
_UNTRACED: Final = "whose runs the change feed does not show"
_RELEASED: Final = "released by a schedule or a key, for a later pass"


async def collect_objects(client: Client, *, min_age: timedelta = MIN_AGE, follow: bool = True) -> int:
    """Removes the tenant's `Stored` values that no run, schedule or event can use any more.

    It runs until it is cancelled, also through outages. With `follow=False` it makes one pass, and returns how many
    objects it has removed. It logs how many it has kept, and why. An object stays for `min_age` after the end of the
    hour in which it was written, because its run may be about to start.

    Raises SettingError if the location was collected for another cluster, and ValueAccessError if there is none.
    """
    if min_age < timedelta(seconds=CLOCK_SKEW_S_MAX):
        raise SettingError(f"the minimum age of an object must be at least {CLOCK_SKEW_S_MAX // 60} minutes")
    collector, sweep_due_s = _Collector(client, min_age.total_seconds()), 0.0
    while True:
        try:
            await collector.read_feed()
            if object_names.now() >= sweep_due_s:
                await collector.sweep()
                sweep_due_s = object_names.now() + SWEEP_INTERVAL_S
        except (*OUTAGES, ValueAccessError) as error:
            if not follow or isinstance(error, ClientClosed):
                raise
            log.warning("Stored values cannot be collected now, and are tried again: %s", error)
        if not follow:
            return collector.removed
        await client.clock.sleep(POLL_INTERVAL_S)


class _Collector:
    def __init__(self, client: Client, min_age_s: float) -> None:
        self.removed = 0
        self._client, self._tenant, self._min_age_s = client, tenant_of(client), min_age_s
        self._store = settings.store()
        self._records = Records(self._store, self._tenant)
        self._subscription: str | None = None
        self._subscribed_s = self._read_until_s = 0.0

    # The feed

    async def read_feed(self) -> None:
        """Handles all changes up to now. A change is acknowledged only when its notes are stored."""
        name, started_s, batch = await self._subscribed(), object_names.now(), list[Change]()
        async with aclosing(self._client.changes(name, follow=False)) as changes:
            async for change in changes:
                batch.append(change)
                if len(batch) == BATCH_MAX:
                    await self._on_changes(batch)
                    batch = []
            await self._on_changes(batch)
        self._read_until_s = started_s

    async def _subscribed(self) -> str:
        """Returns the location's own subscription. Another cluster would take every object for unused."""
        name = self._subscription or await asyncio.to_thread(self._records.subscription)
        if name is None:
            await self._client.subscribe(name := f"objects-{uuid4().hex[:12]}", _KINDS)
            await asyncio.to_thread(self._records.note_subscription, name)
        found = next((each for each in await self._client.subscriptions() if each.name == name), None)
        if found is None or not set(_KINDS) <= set(found.kinds):
            raise SettingError(
                f"the objects in {self._store} belong to a cluster with the subscription {name}, and this cluster "
                "has no such subscription, or has changed its kinds. Check the address and the tenant. If they are "
                f"right, delete {self._records.own_folder} in that location"
            )
        self._subscription, self._subscribed_s = name, found.created_at.timestamp()
        return name

    async def _on_changes(self, changes: list[Change]) -> None:
        deleted = {each.root_id for each in changes if each.kind == "deleted" and each.root_id}
        await _in_threads(partial(self._note, each) for each in changes if _needs_note(each))
        listed = await _in_threads(partial(self._paths, Owner(self._tenant, "runs", (root,))) for root in deleted)
        await self._collect(path for paths in listed for path in paths)
        if changes:
            await changes[-1].ack()

    def _note(self, change: Change) -> None:
        record, root, time_s = change.record, change.root_id or "", change.time.timestamp()
        if record is None:
            log.warning("The change feed has a gap. The objects of earlier schedules and keyed events are kept.")
            self._records.note_gap(time_s)
        elif record.HasField("wf_run"):
            owner = Owner(self._tenant, "schedules", (record.wf_run.scheduled_by.schedule_id.id,))
            if self._paths(owner, 1):
                self._records.note_hold(owner, record.wf_run.start_time.seconds, root)
        else:
            event = record.external_event
            for each in objects_in(event.content):
                if each.owner.kind == "events":
                    self._records.note_hold(each.owner, each.hour_s, root)
            name = event.id.external_event_def_id.name
            if _may_hide_objects(event) and self._paths(Owner(self._tenant, "events", (name,)), 1):
                self._records.note_hold(any_key(self._tenant, name), time_s, root)

    def _paths(self, owner: Owner, most: int | None = None) -> list[str]:
        with suppress(ValueConversionError):  # No object can have this owner.
            return list(islice(self._store.paths(owner.folder), most))
        return []

    # Removal

    async def sweep(self) -> None:
        """Drops the holds of deleted runs, and examines every object."""
        async for holds in self._batches(self._records.all_holds()):
            gone = {root for root in {each.root for each in holds} if root and not await self._has_runs(root)}
            await _in_threads(partial(self._store.remove, each.path) for each in holds if each.root in gone)
        kept = Counter[str]()
        for kind in ("runs", "schedules", "events"):
            async for paths in self._batches(self._store.paths(f"{segment(self._tenant)}/{kind}")):
                kept += await self._collect(paths)
        log.info("Objects kept: %s", ", ".join(f"{count} {why}" for why, count in kept.most_common()) or "none")

    async def _batches(self, found: Iterator[T]) -> AsyncIterator[list[T]]:
        """Reads the feed between batches, so that a long sweep causes no gap."""
        while batch := await asyncio.to_thread(lambda: list(islice(found, BATCH_MAX))):
            yield batch
            if object_names.now() >= self._read_until_s + POLL_INTERVAL_S:
                await self.read_feed()

    async def _collect(self, paths: Iterable[str]) -> Counter[str]:
        """Returns how many objects it has kept for each reason."""
        old, kept = defaultdict[Owner, list[ObjectName]](list), Counter[str]()
        for path in paths:
            name = object_names.parse(path.partition(".")[0])  # A writer that crashed has left a file with a suffix.
            if name is not None and name.hour_s + HOUR_S + self._min_age_s <= object_names.now():
                old[name.owner].append(name._replace(path=path))
            elif name is not None:
                kept[_YOUNG] += 1
        for owner, names in old.items():
            if owner.kind != "runs":
                kept += await self._collect_shared(owner, names)
            elif await self._has_runs(owner.names[0]) or await self._has_events(owner.names[0]):
                kept[_IN_USE] += len(names)
            else:
                await _in_threads(partial(self._store.remove, each.path) for each in names)
                self._on_removed(owner, len(names))
        return kept

    async def _collect_shared(self, owner: Owner, names: list[ObjectName]) -> Counter[str]:
        complete_s = max(self._subscribed_s, await asyncio.to_thread(self._records.last_gap_s)) + CLOCK_SKEW_S_MAX
        offered_s = await self._offered_from_s(owner)
        notes = await asyncio.to_thread(self._records.notes, owner)
        hidden = await asyncio.to_thread(self._records.notes, any_key(self._tenant, owner.names[0]))
        kept = Counter[str]()
        for name in names:
            releases = [each for each in notes if each.released == name.file]
            released_s = max((each.hour_s + HOUR_S + CLOCK_SKEW_S_MAX for each in releases), default=None)
            # An event that a held run declines returns to its key, so a hold also undoes the release.
            if name.hour_s >= offered_s or (owner.kind == "events" and _is_held(name, notes, hidden)):
                await _in_threads(partial(self._store.remove, each.path) for each in releases)
                kept[_IN_USE] += 1
            elif name.hour_s < complete_s:
                log.info("%s is kept, because the change feed does not show all runs that have it", name.path)
                kept[_UNTRACED] += 1
            elif released_s is None:
                await asyncio.to_thread(self._records.note_release, name, object_names.now())
                kept[_RELEASED] += 1
            elif owner.kind == "schedules" and _held_by(notes, released_s):
                kept[_IN_USE] += 1
            elif released_s > self._read_until_s:
                kept[_RELEASED] += 1
            else:
                for path in (*(each.path for each in releases), name.path):
                    await asyncio.to_thread(self._store.remove, path)
                self._on_removed(owner, 1)
        return kept

    def _on_removed(self, owner: Owner, count: int) -> None:
        self.removed += count
        log.info("Removed %d of the objects in %s", count, owner.folder)

    # The cluster

    async def _has_runs(self, root: str) -> bool:
        """Whether the root or a descendant exists. A spawned child can outlive its root."""
        with suppress(NotFound):
            await self._client.get_wf_run(WfRunId(id=root))
            return True
        request = SearchWfRunRequest(id_prefix=root + PARENT_SEPARATOR, limit=1)
        async for page in pages(self._client, "SearchWfRun", request, WfRunIdList):
            if page.results:
                return True
        return False

    async def _has_events(self, root: str) -> bool:
        """Whether an event waits for a run with this id to start."""
        request = ListExternalEventsRequest(wf_run_id=WfRunId(id=root), limit=1)
        return bool((await self._client.call("ListExternalEvents", request, ExternalEventList)).results)

    async def _offered_from_s(self, owner: Owner) -> float:
        """Returns the time from which on the owner's objects can still reach a new run."""
        try:
            if owner.kind == "events":
                id = CorrelatedEventId(
                    external_event_def_id=ExternalEventDefId(name=owner.names[0]), key=owner.names[1]
                )
                await self._client.call("GetCorrelatedEvent", id, CorrelatedEvent)
                return 0
            schedule = await self._client.call("GetScheduledWfRun", ScheduledWfRunId(id=owner.names[0]), ScheduledWfRun)
        except NotFound:
            return float("inf")
        # An update writes all inputs again, so one visible object dates the hidden ones too.
        hours = [each.hour_s for value in schedule.variables.values() for each in objects_in(value)]
        return min(hours, default=0) - UPLOADS_S_MAX


def _needs_note(change: Change) -> bool:
    if (record := change.record) is None:
        return change.kind == "gap"
    if record.HasField("wf_run"):
        return record.wf_run.HasField("scheduled_by")
    return is_hidden(record.external_event.content) or any(envelopes_in(record.external_event.content))


def _may_hide_objects(event: ExternalEvent) -> bool:
    return is_hidden(event.content) or any(marking is Marking.SEALED for marking, _ in envelopes_in(event.content))


def _is_held(name: ObjectName, notes: list[Note], hidden: list[Note]) -> bool:
    """Whether a run has an event with this object, or a later one whose content is hidden."""
    is_named = any(each.root is not None and 0 <= each.hour_s - name.hour_s <= UPLOADS_S_MAX for each in notes)
    return is_named or any(each.hour_s + HOUR_S + CLOCK_SKEW_S_MAX >= name.hour_s for each in hidden)


def _held_by(notes: list[Note], time_s: float) -> bool:
    """Whether a run that the schedule has started by that time exists."""
    return any(each.root is not None and each.hour_s <= time_s for each in notes)


async def _in_threads(calls: Iterable[Callable[[], T]]) -> list[T]:
    return await asyncio.gather(*map(asyncio.to_thread, calls))
