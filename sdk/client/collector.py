"""Removes the objects of `Stored` values after the last run that can read them.

A run's objects are under its root's id. They are removed when the cluster says that neither the root nor a descendant
exists. The change feed only prompts that question, and a periodic sweep asks it for the rest.

An unused object is first marked, and stays for as long as a backup may need it. It starts over if it is used again. A
run may use every object under its id, so an id that is used again keeps the objects of its earlier runs.

Objects also reach other runs: those of a schedule or a keyed event, and any that a workflow sends in untyped content.
The feed shows which, and the collector notes a *hold* for each. Such an object is released when its owner no longer has
it, and a later sweep removes it unless it is held. If the feed was not complete during its life, it is kept.

The collector keeps the objects whose users it cannot know. That affects those that travel in schedules and events, if
they were written before a gap in the feed, or up to 70 minutes after a gap or the first collector's start. A handover
counts as a gap. Masked or sealed events with untyped parts delay the removal of all earlier objects.

An erased run counts as deleted, and the objects that it had skip the minimum age and the mark. Later ones do not.

Objects that are older than their tenant stay, and so do those that a schedule or an event gives to a run with a very
long id. In the test kit, objects age by the real clock.
"""

import asyncio
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Iterator
from contextlib import aclosing, suppress
from datetime import timedelta
from functools import partial
from itertools import chain, compress, islice
from typing import Final

from google.protobuf.message import Message

from konik.api.pb.external_event_pb2 import CorrelatedEvent, ExternalEvent
from konik.api.pb.queries_pb2 import SearchWfSpecRequest, WfSpecIdList
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.objectstore import names as object_names
from konik.objectstore.names import (
    CLOCK_SKEW_S_MAX,
    FOLDERS,
    HOUR_S,
    ObjectName,
    Owner,
    hour_start_s,
    objects_in,
    segment,
)
from konik.sdk.client.async_client import Client
from konik.sdk.client.changes import Change
from konik.sdk.client.feed_acks import OUTAGES
from konik.sdk.client.object_claim import Claim
from konik.sdk.client.object_erasures import Erasures
from konik.sdk.client.object_handover import NotHandedOver
from konik.sdk.client.object_marks import Mark, Marks, object_at
from konik.sdk.client.object_owners import erased_ms, founded_s, is_erased, open_events, possible_ancestor, record_of
from konik.sdk.client.object_records import Holder, Note, Records, any_key, any_owner, erasure_ms, owner_of
from konik.sdk.errors import ClientClosed, NotFound, SettingError, ValueAccessError, ValueConversionError
from konik.sdk.ids import wf_run_id_text
from konik.sdk.logs import logger
from konik.sdk.resources.owners import tenant_of
from konik.sdk.resources.schedule_ids import is_hidden
from konik.sdk.resources.searches import every_page
from konik.sdk.values import settings
from konik.sdk.values.codec.enclosure import can_nest, content_of
from konik.sdk.values.codec.messages import message_of
from konik.sdk.values.envelopes import envelopes_in
from konik.sdk.values.markers import Marking

log = logger(__name__)


MIN_AGE: Final = timedelta(days=7)
KEEP_UNUSED: Final = timedelta(days=15)
"""Outlasts the 14 nightly backups that the chart keeps."""
UPLOADS_S_MAX: Final = 24 * HOUR_S
"""From the first to the last object of one request. An envelope's content can name objects that were written before."""
POLL_INTERVAL_S: Final = 5
HANDOVER_INTERVAL_S: Final = 60
SWEEP_INTERVAL_S: Final = 6 * HOUR_S
BATCH_MAX: Final = 200

_SETTLED_S: Final = HOUR_S + CLOCK_SKEW_S_MAX
"""After the start of an hour, until everything that has happened in it is over and in the feed."""

_YOUNG: Final = "too young (the minimum age counts from the end of the hour in which an object was written)"
_IN_USE: Final = "still in use"
_UNTRACED: Final = "whose runs the change feed does not show"
_RELEASED: Final = "released, for a later pass"
_UNUSED: Final = "unused, for a restore"
_FOREIGN: Final = "not known to be this cluster's"
_HIDDEN: Final = "perhaps in a masked or sealed event that a workflow has sent without declaring all its types"


async def collect_objects(
    client: Client, *, min_age: timedelta = MIN_AGE, keep_unused: timedelta = KEEP_UNUSED, follow: bool = True
) -> int:
    """Removes the tenant's files and `Stored` values that no run, schedule or event can use any more.

    It runs until it is cancelled, also through outages. With `follow=False` it makes one pass, and returns how many
    objects it has removed. It logs how many it has kept, and why. An object stays for `min_age` after the end of the
    hour in which it was written, because its run may be about to start. Once it is then found unused, it stays for
    `keep_unused`, because a backup may need it. Nothing is removed until the cluster has shown that it uses one of the
    objects. In a restored cluster, it waits for `konik objects take-over`, and one pass raises SettingError.

    Raises SettingError if the location was collected for another cluster, and ValueAccessError if there is none.
    """
    check_periods(min_age, keep_unused)
    new_collector = partial(_Collector, client, min_age.total_seconds(), keep_unused.total_seconds())
    collector = new_collector()
    sweep_due_s = 0.0
    while True:
        try:
            await collector.read_feed()
            if object_names.now() >= sweep_due_s:
                await collector.sweep()
                sweep_due_s = object_names.now() + SWEEP_INTERVAL_S
        except NotHandedOver as refusal:
            if not follow:
                raise
            log.warning("%s", refusal)
            collector = new_collector()  # What it has learnt may be about another cluster.
            sweep_due_s = 0.0
            await client.clock.sleep(HANDOVER_INTERVAL_S)
        except (*OUTAGES, ValueAccessError) as error:
            if not follow or isinstance(error, ClientClosed):
                raise
            log.warning("Stored values cannot be collected now, and are tried again: %s", error)
        if not follow:
            return collector.removed
        await client.clock.sleep(POLL_INTERVAL_S)
        await asyncio.sleep(0)  # The test kit's calls and clock never suspend, so no cancellation could arrive.


def check_periods(min_age: timedelta, keep_unused: timedelta) -> None:
    """Raises SettingError."""
    if min_age < timedelta(seconds=CLOCK_SKEW_S_MAX):
        raise SettingError(f"the minimum age of an object must be at least {CLOCK_SKEW_S_MAX // 60} minutes")
    if keep_unused < timedelta():
        raise SettingError("the time for which an unused object stays cannot be negative")


class _Collector:
    def __init__(self, client: Client, min_age_s: float, keep_unused_s: float) -> None:
        self.removed = 0
        self._client, self._tenant, self._min_age_s = client, tenant_of(client), min_age_s
        self._keep_unused_s = keep_unused_s
        self._store = settings.store()
        self._marks = Marks(self._store, self._tenant)
        self._records = Records(self._store, self._tenant)
        self._claim = Claim(client, self._store, self._records)
        self._founded_s = self._subscribed_s = self._read_until_s = 0.0
        self._sent_events: dict[str, float] = {}
        """As `Records.sent_events`. While there is none, a run's objects cannot leave it, and need no release."""
        self._read_specs = set[bytes]()
        self._erasures = Erasures(self._store)

    # The feed

    async def read_feed(self) -> None:
        """Handles all changes up to now. A change is acknowledged only when its notes are stored."""
        subscription, started_s, batch = await self._claim.subscription(), object_names.now(), list[Change]()
        if not self._subscribed_s:
            await self._claim.load()
            self._founded_s = await founded_s(self._client, self._tenant)
            self._sent_events = await asyncio.to_thread(self._records.sent_events)
        self._subscribed_s = subscription.created_at.timestamp()
        async with aclosing(self._client.changes(subscription.name, follow=False)) as changes:
            async for change in changes:
                batch.append(change)
                if len(batch) == BATCH_MAX:
                    await self._on_changes(batch)
                    batch = []
            await self._on_changes(batch)
        self._read_until_s = started_s

    async def _on_changes(self, changes: list[Change]) -> None:
        if not changes:
            return
        await self._claim.verify()
        roots = {each.root_id for each in changes if each.kind == "deleted" and each.root_id}
        for run in filter(None, (each.deleted for each in changes)):
            self._note_erasure(self._as_owner("run", wf_run_id_text(run.id)), run)
        noted = list(filter(_needs_note, changes))
        if any(each.kind != "wf_run" for each in noted):
            await self._read_new_specs()
        await _in_threads(partial(self._note, each) for each in noted)
        await self._claim.examine(
            filter(None, (each.record for each in changes)), filter(None, (each.deleted for each in changes))
        )
        listed = await _in_threads(partial(self._on_deleted, root) for root in roots)
        await self._collect(path for paths in listed for path in paths)
        await changes[-1].ack()

    def _on_deleted(self, root: str) -> list[str]:
        """Returns the run's objects. It may have used marked ones, and no sweep need have seen it."""
        paths = self._paths(Owner(self._tenant, "runs", (root,)))
        self._on_used(filter(None, map(object_at, paths)))
        return paths

    def _on_used(self, names: Iterable[ObjectName]) -> None:
        for owner in {name.owner for name in names if not self._is_young(name)}:
            self._marks.clear(owner)

    async def _read_new_specs(self) -> None:
        """Updates `_sent_events`. They are noted, because the receiver may outlive the sender's definition."""
        for id in await every_page(self._client, "SearchWfSpec", SearchWfSpecRequest(), WfSpecIdList):
            if id.SerializeToString() not in self._read_specs:
                with suppress(NotFound):
                    spec = await self._client.call("GetWfSpec", id, WfSpec)
                    for event in open_events(spec):
                        if (since_s := spec.created_at.seconds) < self._sent_events.get(event, float("inf")):
                            await asyncio.to_thread(self._records.note_sent_event, event, since_s)
                            self._sent_events[event] = since_s
                self._read_specs.add(id.SerializeToString())

    def _note(self, change: Change) -> None:
        record, run, time_s = change.record, Holder("run", change.root_id or ""), change.time.timestamp()
        if record is None:
            log.warning("The change feed has a gap. Earlier objects that may have reached other runs are kept.")
            self._records.note_last("gap", time_s)
        elif record.HasField("wf_run"):
            owner = Owner(self._tenant, "schedules", (record.wf_run.scheduled_by.schedule_id.id,))
            if self._paths(owner, 1):
                self._records.note_hold(owner, record.wf_run.start_time.seconds, run)
        elif record.HasField("correlated_event"):
            name, key = record.correlated_event.id.external_event_def_id.name, record.correlated_event.id.key
            self._note_event(record.correlated_event, time_s, Holder("key", f"{name}/{key}"))
        else:
            event, name = record.external_event, record.external_event.id.external_event_def_id.name
            self._note_event(event, time_s, run)
            if not event.claimed and (id := wf_run_id_text(event.id.wf_run_id)) != run.id:
                self._note_event(event, time_s, Holder("run", id))  # `order_17` may yet start as a root.
            if _may_hide_objects(event) and self._paths(Owner(self._tenant, "events", (name,)), 1):
                self._records.note_hold(any_key(self._tenant, name), time_s, run)

    def _note_event(self, event: ExternalEvent | CorrelatedEvent, time_s: float, holder: Holder) -> None:
        names, is_complete = _objects_within(event.content)
        self._on_used(name for name in names if name.owner.tenant == self._tenant)
        for owner, hour_s in {(each.owner, each.hour_s) for each in names}:
            if owner != self._as_owner(holder.kind, holder.id) and owner.tenant == self._tenant:
                self._records.note_hold(owner, hour_s, holder)
        if not is_complete and event.id.external_event_def_id.name in self._sent_events:
            self._records.note_hold(any_owner(self._tenant), time_s, holder)

    def _as_owner(self, kind: str, holder: str) -> Owner:
        if kind == "run":
            return Owner(self._tenant, "runs", (holder,))
        return Owner(self._tenant, "events", tuple(holder.split("/", 1)))

    def _paths(self, owner: Owner, most: int | None = None) -> list[str]:
        with suppress(ValueConversionError):  # No object can have this owner.
            return list(islice(chain(*map(self._store.paths, (owner.folder, owner.folder_of_files))), most))
        return []

    # Removal

    async def sweep(self) -> None:
        """Drops the holds of deleted runs, and examines every object."""
        await self._claim.verify()
        self._erasures.clear()
        self._read_specs.clear()  # A deleted version's number can be given again.
        await self._read_new_specs()
        await self._claim.load()
        await self._claim.examine_store()
        async for holds in self._batches(self._records.all_holds() if self._claim.is_confirmed else iter(())):
            await self._drop_ended(holds)
        # Skipping the marked objects saves a request for each. Hashes take less memory, and a collision only delays.
        waiting = set[int]()
        async for marks in self._batches(self._marks.all() if self._claim.is_confirmed else iter(())):
            waiting.update(hash(mark.name.path) for mark in await self._review(marks))
        kept = +Counter({_UNUSED: len(waiting)})
        for kind in FOLDERS:
            async for paths in self._batches(self._store.paths(f"{segment(self._tenant)}/{kind}")):
                await self._find_erased(paths)
                kept += await self._collect(path for path in paths if hash(path) not in waiting)
        if kept[_FOREIGN] and not self._claim.is_confirmed:
            log.warning("%s", self._claim.advice)
        reasons = ", ".join(f"{count} {why}" for why, count in kept.most_common())
        log.info("Objects kept: %s (tenant %s)", reasons or "none", self._tenant)

    async def _review(self, marks: list[Mark]) -> list[Mark]:
        """Drops the marks on objects that are used again or gone. Returns the others that are not due."""
        offered = {owner: await self._offered_from_s(owner) for owner in {mark.name.owner for mark in marks}}
        erased = await self._erased_among(mark.name for mark in marks)
        await self._claim.verify()
        waiting = []
        for mark in marks:
            is_used = mark.name.hour_s >= offered[mark.name.owner]
            if not is_used and not self._is_due(mark) and mark.name not in erased:
                waiting.append(mark)
            elif is_used or not await asyncio.to_thread(self._store.has, mark.name.path):
                await asyncio.to_thread(self._store.remove, mark.path)
        return waiting

    async def _find_erased(self, paths: list[str]) -> None:
        """Asks for the runs of young objects. `_collect` asks for the others."""
        young = {name.owner for name in filter(None, map(object_at, paths)) if self._is_young(name)}
        for owner in young:
            if owner.kind == "runs":
                self._note_erasure(owner, await record_of(self._client, owner))

    def _note_erasure(self, owner: Owner, record: Message | None) -> None:
        if (time_ms := erased_ms(record)) is not None:
            self._erasures.add(owner, time_ms, last_hour_s=time_ms / 1000 + CLOCK_SKEW_S_MAX)

    async def _erased_among(self, names: Iterable[ObjectName]) -> set[ObjectName]:
        candidates = [name for name in names if self._erasures.concern(name.owner)]
        return set(
            compress(candidates, await _in_threads(partial(self._erasures.include, name) for name in candidates))
        )

    def _is_young(self, name: ObjectName) -> bool:
        return name.hour_s + HOUR_S + self._min_age_s > object_names.now()

    def _is_due(self, mark: Mark) -> bool:
        """This cluster may have used the object between another cluster's mark and the handover."""
        since_s = max(mark.hour_s + HOUR_S, self._claim.handover_s)
        return not self._keep_unused_s or since_s + self._keep_unused_s <= object_names.now()

    async def _drop_ended(self, notes: list[Note]) -> None:
        """A holder may have sent its objects on, so its end counts only when the feed has caught up with it."""
        holders = {(each.kind, each.subject) for each in notes if each.is_hold}
        records = {each: await record_of(self._client, self._as_owner(*each)) for each in holders}
        erased = {
            hold: time_ms
            for hold in notes
            if hold.is_hold and (time_ms := erased_ms(records[hold.kind, hold.subject])) is not None
        }
        ended = [*erased, *(each for each in notes if each.is_hold and records[each.kind, each.subject] is None)]
        await self._claim.verify()
        noted = await _in_threads(partial(self._records.note_erasure, *erasure) for erasure in erased.items())
        for note in (*noted, *(each for each in notes if each.kind == "erased")):
            await self._on_erased_holder(note)
        if ended:
            await self._read_new_specs()
        if self._sent_events:
            await _in_threads(partial(self._records.note_gone, each, object_names.now()) for each in ended)
        ended += (each for each in notes if each.kind == "gone" and self._is_read(hour_start_s(each.subject)))
        await _in_threads(partial(self._store.remove, each.path) for each in ended)

    async def _on_erased_holder(self, note: Note) -> None:
        """The note lasts as long as an object that it concerns, because removing a shared one takes two sweeps."""
        if (owner := owner_of(note)) is not None:
            self._erasures.add(owner, erasure_ms(note), note.hour_s)
        names = filter(None, map(object_at, await asyncio.to_thread(self._paths, owner) if owner else ()))
        if not any(name.hour_s <= note.hour_s for name in names):
            await asyncio.to_thread(self._store.remove, note.path)

    def _is_read(self, hour_s: float) -> bool:
        return hour_s + _SETTLED_S <= self._read_until_s

    async def _batches[T](self, found: Iterator[T]) -> AsyncIterator[list[T]]:
        """Reads the feed between batches, so that a long sweep causes no gap."""
        while batch := await asyncio.to_thread(lambda: list(islice(found, BATCH_MAX))):
            yield batch
            if object_names.now() >= self._read_until_s + POLL_INTERVAL_S:
                await self.read_feed()

    async def _collect(self, paths: Iterable[str]) -> Counter[str]:
        """Returns how many objects it has kept for each reason."""
        old, kept = defaultdict[Owner, list[ObjectName]](list), Counter[str]()
        found = list(filter(None, map(object_at, paths)))
        erased = await self._erased_among(filter(self._is_young, found))
        for name in found:
            if self._is_young(name) and name not in erased:
                kept[_YOUNG] += 1
            # An object from before the cluster was founded cannot be one of its own.
            elif not self._claim.is_confirmed or name.hour_s + _SETTLED_S < self._founded_s:
                kept[_FOREIGN] += 1
            else:
                old[name.owner].append(name)
        offered = {owner: await self._offered_from_s(owner) for owner in old}
        if any(offered.values()):
            await self._claim.verify()  # Only now, so that it covers the cluster that has given these answers.
            await self._read_new_specs()  # Only now, so that it includes the workflows of the runs that are gone.
        for owner, names in old.items():
            if owner.kind == "runs" and not offered[owner] and not self._sent_events:
                kept[_IN_USE] += len(names)
            else:
                kept += await self._collect_of(owner, names, offered[owner])
        return kept

    async def _collect_of(self, owner: Owner, names: list[ObjectName], offered_s: float) -> Counter[str]:
        is_shared = owner.kind != "runs" or bool(self._sent_events)
        traced_s = await asyncio.to_thread(self._traced_from_s, owner) if is_shared else 0
        notes = await asyncio.to_thread(self._records.notes, owner)
        if owner.kind == "events":
            notes_of_name = await asyncio.to_thread(self._records.notes, any_key(self._tenant, owner.names[0]))
        else:
            notes_of_name = []
        unknown = await asyncio.to_thread(self._records.notes, any_owner(self._tenant)) if self._sent_events else []
        kept = Counter[str]()
        unused: dict[ObjectName, list[Note]] = {}
        for name in names:
            releases = [each for each in notes if each.kind == "free" and each.subject == name.file]
            released_s = max((each.hour_s for each in releases), default=None)
            holds = [*_holds_of(name, notes, released_s), *_later_than(name, notes_of_name)]
            is_held = any(each.is_hold for each in holds)
            # An event that a held run declines returns to its key, so a hold also undoes the release.
            if name.hour_s >= offered_s or (is_held and owner.kind != "schedules"):
                await _in_threads(partial(self._store.remove, each.path) for each in releases)
                kept[_IN_USE] += 1
            elif name.hour_s < traced_s:
                log.info("%s is kept, because the change feed does not show all runs that have it", name.path)
                kept[_UNTRACED] += 1
            elif is_shared and released_s is None:
                await asyncio.to_thread(self._records.note_release, name, object_names.now())
                kept[_RELEASED] += 1
            elif is_held:
                kept[_IN_USE] += 1
            elif _later_than(name, unknown):
                kept[_HIDDEN] += 1
            # The feed may yet show a run that got the object just before its release, or from a holder that has ended.
            elif holds or (released_s is not None and not self._is_read(released_s)):
                kept[_RELEASED] += 1
            else:
                unused[name] = releases
        due = await self._mark(names, unused.keys()) if offered_s else {}
        await _in_threads(partial(self._store.remove, note.path) for name in due for note in unused[name])
        await _in_threads(partial(self._store.remove, name.path) for name in due)
        await _in_threads(partial(self._store.remove, mark.path) for marks in due.values() for mark in marks)
        if due:
            self.removed += len(due)
            log.info("Removed %d of the objects in %s", len(due), owner.folder)
        return kept + Counter({_UNUSED: len(unused) - len(due)})

    async def _mark(self, names: list[ObjectName], unused: Collection[ObjectName]) -> dict[ObjectName, list[Mark]]:
        """Marks the unused objects, and unmarks the others. Returns those that are due, with their marks."""
        found = defaultdict[ObjectName, list[Mark]](list)
        for mark in await asyncio.to_thread(self._marks.beside, names):
            found[mark.name].append(mark)
        erased = await self._erased_among(unused)  # Only now, because a sender may have written one again.
        due = {}
        writes = list[Callable[[], None]]()
        for name in names:
            if name not in unused:
                writes += (partial(self._store.remove, mark.path) for mark in found[name])
            elif name in erased:
                due[name] = found[name]
            elif self._is_young(name):
                continue
            elif not found[name] and self._keep_unused_s:
                writes.append(partial(self._marks.add, name, object_names.now()))
            elif all(map(self._is_due, found[name])):
                due[name] = found[name]
        await _in_threads(writes)
        return due

    def _traced_from_s(self, owner: Owner) -> float:
        """Returns the time from which on the holds of the owner's objects are complete."""
        # The original cluster has dropped the holds of runs that a restore may have brought back.
        feed_s = max(self._subscribed_s, self._records.last_s("gap"), self._claim.handover_s) + CLOCK_SKEW_S_MAX
        sends_s = max(feed_s, self._records.last_s("upgrade") + CLOCK_SKEW_S_MAX)
        if any(since_s < sends_s for since_s in self._sent_events.values()):
            return sends_s
        return 0 if owner.kind == "runs" else feed_s

    async def _offered_from_s(self, owner: Owner) -> float:
        """Returns the time from which on the owner still has its objects."""
        record = await record_of(self._client, owner)
        self._note_erasure(owner, record)
        record = record or await possible_ancestor(self._client, owner)
        if not isinstance(record, ScheduledWfRun):
            return float("inf") if record is None or is_erased(record) else 0
        # An update writes all inputs again, so one visible object dates the hidden ones too.
        hours = [each.hour_s for value in record.variables.values() for each in objects_in(value)]
        return min(hours, default=0) - UPLOADS_S_MAX


def _needs_note(change: Change) -> bool:
    if (record := change.record) is None:
        return change.kind == "gap"
    if record.HasField("wf_run"):
        return record.wf_run.HasField("scheduled_by")
    content = (record.correlated_event if change.kind == "correlated_event" else record.external_event).content
    return is_hidden(content) or any(envelopes_in(content))


def _objects_within(value: VariableValue) -> tuple[list[ObjectName], bool]:
    """Returns the objects of a value and of its sealed parts, and whether it could read all of them.

    An object's content can name further objects, but only those of the same owner, and no later ones.
    """
    names, is_complete = objects_in(value), not is_hidden(value)
    for marking, text in envelopes_in(value):
        if marking is Marking.SEALED and can_nest(text):
            try:
                inner, is_whole = _objects_within(message_of(content_of({marking.key: text}), is_in_struct=False))
            except SettingError, ValueAccessError:
                inner, is_whole = [], False
            names, is_complete = names + inner, is_complete and is_whole
    return names, is_complete


def _may_hide_objects(event: ExternalEvent) -> bool:
    return is_hidden(event.content) or any(marking is Marking.SEALED for marking, _ in envelopes_in(event.content))


def _holds_of(name: ObjectName, notes: list[Note], released_s: float | None) -> list[Note]:
    """Returns the owner's holds that can concern this object, including those that have ended."""
    holds = (each for each in notes if each.kind not in ("free", "erased"))
    if name.owner.kind == "schedules":  # A hold has the hour in which the schedule started the run.
        return [each for each in holds if released_s is None or each.hour_s <= released_s + _SETTLED_S]
    span_s = UPLOADS_S_MAX if name.owner.kind == "events" else float("inf")
    return [each for each in holds if 0 <= each.hour_s - name.hour_s <= span_s]


def _later_than(name: ObjectName, hidden: list[Note]) -> list[Note]:
    """Returns the holds for events with hidden content that were sent after the object was written."""
    return [each for each in hidden if each.kind != "erased" and each.hour_s + _SETTLED_S >= name.hour_s]


async def _in_threads[T](calls: Iterable[Callable[[], T]]) -> list[T]:
    return await asyncio.gather(*map(asyncio.to_thread, calls))
