"""Keeps a destination a few seconds behind a cluster.

One task stores segments, and another takes bases and prunes, so a long transfer never delays the log. All state is in
the destination, and a file appears there only when it is complete. The process may therefore be killed at any time.
"""

import asyncio
import tempfile
import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from time import monotonic
from typing import Final, NoReturn

from konik.api.pb.continuous_backup_pb2 import Cut, ReadSegmentRequest
from konik.sdk.admin.backup import OnProgress, no_progress, write_backup
from konik.sdk.admin.backup_locations import NotStored, Place
from konik.sdk.admin.continuous_backup.calls import reachable_servers, read_segment
from konik.sdk.admin.continuous_backup.catalogue import NAMES, Catalogue, Span, base_name, shown
from konik.sdk.admin.continuous_backup.retrieval import fetch_segment
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError, NotFound, RequestError
from konik.sdk.transport.failover import ELSEWHERE

CUT_EVERY_S = 3.0
IDLE_CUT_EVERY_S: Final = 20.0
"""An idle cluster gets cuts too. Otherwise neither the health check nor a listing could tell it from a dead backup."""
RETRY_S = 0.5
SILENCE_S_MIN, SILENCE_S_MAX = 4.0, 64.0
"""How long a server may send nothing. It starts short to leave a frozen node, and doubles for a slow cluster."""
FINISH_S: Final = 6.0
"""How long the final segment may take. Docker kills a process 10 s after SIGTERM."""

BASE_PAUSE_S = 10.0
BASE_PAUSE_S_MAX: Final = 600.0
"""The pause after a base doubles with each failure, because every attempt makes a node copy its state."""
PRUNE_EVERY_S: Final = 3_600.0
REPLAYED_ENTRIES_MAX: Final = 2_000_000
REPEATED_ERRORS_MS: Final = 600_000
"""Internal errors that keep occurring cause one base in this time."""
REPORT_EVERY_S: Final = 10.0

_FAILURES: Final = (KonikError, OSError)


def reason_for_base(base: Cut | None, latest: Cut, base_every_s: float) -> str | None:
    """Says why a new base is due. `base` is the last cut before the base from which the log leads to `latest`."""
    if base is None:
        return "the log has no base"
    if len(latest.partitions) != len(base.partitions):
        return "a partition was split"
    pairs, age_ms = list(zip(base.partitions, latest.partitions, strict=True)), latest.time_ms - base.time_ms
    # A later release may have fixed the error, and would then replay its entry differently.
    if any(
        new.internal_error_index > old.index and (not old.internal_error_index or age_ms > REPEATED_ERRORS_MS)
        for old, new in pairs
    ):
        return "an entry had an internal error"
    if sum(new.index - old.index for old, new in pairs) > REPLAYED_ENTRIES_MAX:
        return "the log would take too long to replay"
    return "the latest one is old" if age_ms > 1000 * base_every_s else None


@dataclass(slots=True)
class _Log:
    """Stored segments without a gap."""

    latest: Cut
    base: Cut | None = None
    """The last cut before the latest base, or None if no base leads to `latest`."""


class Archiver:
    """The continuous backup of one cluster. `on_stored` gets a line for each base, and `note` all other news."""

    def __init__(
        self,
        client: Client,
        place: Place,
        *,
        keep_s: float,
        base_every_s: float,
        on_stored: Callable[[str], None],
        note: Callable[[str], None],
    ) -> None:
        self._client, self._place, self._keep_s, self._base_every_s = client, place, keep_s, base_every_s
        self._on_stored, self._note = on_stored, note
        self._log: _Log | None = None
        """None at the start of a backup, and after a gap."""
        self._stored_at: float | None = None
        """When this process last stored a segment."""
        self._stored_from: str | None = None
        """The server that provided that segment."""
        self._restorable_ms = 0
        """The latest restorable time that this process has stored, or 0."""
        self._has_new_segment = asyncio.Event()
        self._is_stopping = threading.Event()

    async def run(self) -> None:
        """Runs until it is cancelled. A refusal is raised only before the first segment, and retried afterwards."""
        self._client.servers.add(await reachable_servers(self._client))
        self._log = await asyncio.to_thread(self._stored_log)
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(self._store_segments())
                group.create_task(self._maintain())
        except ExceptionGroup as failures:
            raise failures.exceptions[0] from None
        finally:
            self._is_stopping.set()

    async def finish(self) -> None:
        """Stores a final segment after `run` was cancelled, and reports the latest time that can be restored."""
        if self._stored_from is None:
            self._note("stopped before the first segment")
            return
        if (failure := await self._store_final_segment(self._stored_from)) is not None:
            self._note(f"the final segment was not stored: {failure}")
        if self._restorable_ms:
            self._note(f"stopped; the backup can restore up to {shown(self._restorable_ms)}")
        else:
            self._note("stopped before a base was stored; `konik backups list` shows any earlier restorable times")

    # -- the destination --------------------------------------------------------------------------------------------

    def _stored_log(self) -> _Log | None:
        """Continues after the last intact segment, so that the next one covers any damaged ones."""
        catalogue = Catalogue.of(self._place.names(NAMES))
        latest = next(filter(None, map(self._cut_of, reversed(catalogue.segments))), None)
        return None if latest is None else _Log(latest, self._base_of(catalogue, latest))

    def _base_of(self, catalogue: Catalogue, latest: Cut) -> Cut | None:
        chain = catalogue.chain(catalogue.end_ms)
        if chain is None or chain.end_ms < latest.time_ms:
            return None
        before = catalogue.segment_before(chain.base_ms + 1)
        return None if before is None else self._cut_of(before)

    def _cut_of(self, span: Span) -> Cut | None:
        with tempfile.TemporaryDirectory() as directory:
            if (file := fetch_segment(self._place, Path(directory), span)) is not None:
                return file.cut
        self._note(f"{span.name} is damaged")
        return None

    def _prune(self, log: _Log) -> None:
        """Deletes the expired files. It also notices if a file is gone that the log needs."""
        latest = log.latest
        catalogue = Catalogue.of(self._place.names(NAMES))
        log.base = self._base_of(catalogue, latest)
        expired, progress = catalogue.expired(latest.time_ms - int(1000 * self._keep_s)), self._progress("pruning")
        for done, name in enumerate(expired):
            progress(done, len(expired))
            self._place.remove(name)
        self._place.remove_abandoned(NAMES)

    def _progress(self, activity: str) -> OnProgress:
        """Returns a callback that reports a long activity. It also ends its thread, which cancellation cannot do."""
        reported_at = monotonic()

        def on_progress(done: int, total: int) -> None:
            nonlocal reported_at
            if self._is_stopping.is_set():
                raise NotStored(f"stopped while {activity}")
            if monotonic() - reported_at >= REPORT_EVERY_S:
                reported_at = monotonic()
                self._note(f"{activity}: {done / max(total, 1):.0%}")

        return on_progress

    # -- segments ---------------------------------------------------------------------------------------------------

    async def _store_segments(self) -> NoReturn:
        servers, silence_s, reported_at = self._client.servers, SILENCE_S_MIN, None
        address = servers.addresses[0]
        while True:
            started = monotonic()
            try:
                await self._store_segment(address, silence_s, self._progress("storing a segment"))
            except NotFound as gap:
                self._note(f"the log has a gap, and starts again: {gap.message}")
                self._log, pause_s = None, RETRY_S
            except _FAILURES as error:
                if self._stored_at is None and not (isinstance(error, RequestError) and error.code in ELSEWHERE):
                    raise
                if reported_at is None or started - reported_at >= REPORT_EVERY_S:
                    reported_at = started
                    self._note(f"a segment was not stored, and is tried again: {error}")
                if monotonic() - started >= silence_s:
                    silence_s = min(2 * silence_s, SILENCE_S_MAX)
                address, pause_s = (*servers.order(address), address)[1], RETRY_S
            else:
                if reported_at is not None:
                    self._note("the log is up to date again")
                silence_s, reported_at, pause_s = SILENCE_S_MIN, None, started + CUT_EVERY_S - monotonic()
            await asyncio.sleep(pause_s)

    async def _store_final_segment(self, first: str) -> str | None:
        """Asks each server once. Returns the reason if it fails."""
        failure = f"it took longer than {FINISH_S:g} s"
        with suppress(TimeoutError):
            async with asyncio.timeout(FINISH_S):
                for address in self._client.servers.order(first):
                    try:
                        await self._store_segment(address, FINISH_S / 2, no_progress)
                        return None
                    except _FAILURES as error:
                        failure = str(error)
        return failure

    async def _store_segment(self, address: str, silence_s: float, progress: OnProgress) -> None:
        log = self._log
        request = ReadSegmentRequest(
            after=None if log is None else log.latest,
            restorable_ms=0 if log is None or log.base is None else log.latest.time_ms,
            even_if_idle=self._stored_at is None or monotonic() - self._stored_at >= IDLE_CUT_EVERY_S,
        )
        with self._place.scratch() as file:
            cut = await read_segment(self._client, address, request, file, silence_s)
            # The names order the cuts by time, so a second one in a millisecond is left to the next segment.
            if cut is None or cut.time_ms <= request.after.time_ms:
                return
            name = Span(request.after.time_ms or cut.time_ms, cut.time_ms).name
            await asyncio.to_thread(self._place.put, name, file, progress)
        if self._stored_at is None:
            self._note(f"following cluster {cut.cluster_id}; the log is stored up to {shown(cut.time_ms)}")
        self._log = log or _Log(cut)
        self._log.latest, self._stored_at, self._stored_from = cut, monotonic(), address
        if self._log.base is not None:
            self._restorable_ms = max(self._restorable_ms, cut.time_ms)
        self._has_new_segment.set()

    # -- bases ------------------------------------------------------------------------------------------------------

    async def _maintain(self) -> NoReturn:
        """Acts only after a segment, so that each base lies within a log."""
        prune_at, pause_s = monotonic(), BASE_PAUSE_S
        while True:
            await self._has_new_segment.wait()
            self._has_new_segment.clear()
            if (log := self._log) is None:
                continue
            if monotonic() >= prune_at:
                prune_at = monotonic() + min(PRUNE_EVERY_S, self._keep_s)
                try:
                    await asyncio.to_thread(self._prune, log)
                except _FAILURES as error:
                    self._note(f"expired files were not deleted: {error}")
            if (reason := reason_for_base(log.base, log.latest, self._base_every_s)) is not None:
                self._note(f"taking a base, because {reason}")
                try:
                    await self._store_base(log)
                    pause_s = BASE_PAUSE_S
                except _FAILURES as error:
                    pause_s = min(2 * pause_s, BASE_PAUSE_S_MAX)
                    self._note(f"the base was not stored, and is tried again in {pause_s:g} s: {error}")
                await asyncio.sleep(pause_s)

    async def _store_base(self, log: _Log) -> None:
        before = log.latest
        with self._place.scratch() as file:
            taken = await write_backup(
                self._client,
                file,
                self._progress("receiving the base"),
                self._note,
                self._progress("copying the state"),
            )
            if taken.cluster_id != before.cluster_id:
                raise NotStored(f"{taken.node} belongs to cluster {taken.cluster_id}, not to {before.cluster_id}")
            name = base_name(taken.time_ms)
            await asyncio.to_thread(self._place.put, name, file, self._progress("storing the base"))
        log.base = before
        self._restorable_ms = max(taken.time_ms, log.latest.time_ms)
        self._on_stored(f"{name}: times from {shown(taken.time_ms)} on can be restored")
        with suppress(KonikError):  # Members may have been replaced since the start.
            self._client.servers.add(await reachable_servers(self._client))
