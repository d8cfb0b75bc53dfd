"""Delivers the outbox's rows to the cluster, each once, and in order for each ordering key.

A relay claims a row, sends its command and deletes it. It may die between any two of these steps, and any number of
relays may run, so a command can be sent twice. Two things make that harmless:

* The claim stores a request id, under which every relay sends the command. For ten minutes the cluster repeats its
  first answer to that id, even if the run has been deleted since.
* After that, the run's id or the event's id shows whether the command has taken effect. A start whose run is missing
  is set aside, because that run may have been deleted.

Only the first row of an ordering key is ever due, so nothing overtakes it. The claim's expiry merely saves work.
"""

import asyncio
import time
from dataclasses import replace
from typing import Any, Final

from google.protobuf.message import DecodeError

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.external_event_pb2 import CorrelatedEvent
from konik.api.pb.run_requests_pb2 import IF_EXISTS_FAIL, IF_EXISTS_USE, RunWfRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.client.async_client import Client
from konik.sdk.client.machine_version import HEADERS, require_version
from konik.sdk.errors import (
    AlreadyExists,
    FailedPrecondition,
    InternalError,
    InvalidArgument,
    NotFound,
    OutcomeUnknown,
    PermissionDenied,
    RequestError,
    ResourceExhausted,
    SettingError,
    Throttled,
    Unauthenticated,
    abridged,
)
from konik.sdk.logs import logger
from konik.sdk.outbox.rows import Change, Row, Store
from konik.sdk.values.envelopes import objects_in

log = logger("konik.sdk.outbox")

PAGE_ROWS: Final = 100
CLAIM_S = 15.0
"""How long other relays leave a claimed row alone, and so how long the death of a relay delays it."""
BACKOFF_S_MAX: Final = 60
ATTEMPTS_MAX: Final = 20
"""A refusal that a deploy or a waiting run may still cure is retried this often, for about a quarter of an hour."""
OUTAGE_PAUSE_S: Final = 1.0
STOP_S: Final = 3.0
"""How long a relay that is being stopped may take to finish its batch."""

_REFUSALS: Final = (AlreadyExists, FailedPrecondition, InternalError, InvalidArgument, NotFound, ResourceExhausted)
_NOT_ADMITTED: Final = (PermissionDenied, Throttled, Unauthenticated)
"""These say nothing about the row, or about what an earlier attempt has done."""

UNKNOWN_START: Final = (
    "the run may already have started, but the cluster no longer remembers the request, and the run may have been "
    "deleted or replaced since. Find out whether it ran, and then delete or retry this row"
)


def now_ms() -> int:
    return time.time_ns() // 1_000_000


class Relay:
    """Moves rows from one store to one cluster."""

    def __init__(self, store: Store, client: Client) -> None:
        self._store, self._client = store, client
        self.delivered = 0

    async def run(self, poll_s: float) -> None:
        """Relays until it is cancelled. It logs an outage of the database or the cluster once, and outlasts it."""
        outage = None
        while True:
            try:
                is_busy = await self._finished_batch()
            except Exception as error:
                if type(error) is not outage:
                    log.warning("The outbox cannot be relayed, and is tried again: %s", _text(error))
                outage = type(error)
                await asyncio.sleep(max(poll_s, OUTAGE_PAUSE_S))
                continue
            if outage is not None:
                log.info("The outbox is relayed again")
                outage = None
            if not is_busy:
                await asyncio.sleep(poll_s)

    async def _finished_batch(self) -> bool:
        """A batch outlives a cancellation briefly, so that a shutdown leaves no claimed rows behind."""
        batch = asyncio.create_task(self.batch())
        batch.add_done_callback(lambda done: done.cancelled() or done.exception())
        try:
            return await asyncio.shield(batch)
        except asyncio.CancelledError:
            await asyncio.wait([batch], timeout=STOP_S)
            raise
        finally:
            batch.cancel()

    async def batch(self) -> bool:
        """Tries once to deliver some due rows. Returns whether there were any."""
        if not (rows := await self.due()):
            return False
        # Both calls fail during an outage, so that no row gets a request id which would expire unused.
        await require_version(self._client, "the outbox", needed=HEADERS)
        request_id = await self._client._new_request_id()  # pyright: ignore[reportPrivateUsage]
        claims = [Change(row, _claim(row, request_id)) for row in rows]
        won = await self._store.write(claims)
        attempts = (self._attempt(*claim) for claim, is_won in zip(claims, won, strict=True) if is_won)
        if outcomes := await asyncio.gather(*attempts):
            await self._store.write(outcomes)
            self.delivered += sum(outcome.values is None for outcome in outcomes)
        return True

    async def due(self) -> list[Row]:
        """Returns due rows that are the first of their ordering keys. It looks past the backlogs of long keys."""
        rows, after, keys, now = dict[int, Row](), 0, list[str](), now_ms()
        while len(rows) < PAGE_ROWS and (page := await self._store.candidates(now, after, keys, PAGE_ROWS)):
            after, keys = page[-1][0], list({key for _, key in page})
            rows |= {row.id: row for row in await self._store.heads(now, keys)}
            if len(page) < PAGE_ROWS:
                break
        return [rows[id] for id in sorted(rows)[:PAGE_ROWS]]  # Relays lock rows in one order, so they cannot deadlock.

    async def _attempt(self, before: Row, claim: dict[str, Any] | None) -> Change:
        row = replace(before, **claim or {})
        try:
            return Change(row, await self._send(row))
        except (DecodeError, SettingError) as error:
            return Change(row, _set_aside(row, _text(error)))
        except Exception as error:
            return Change(row, _after_error(row, error, may_have_run=bool(before.request_id)))

    async def _send(self, row: Row) -> dict[str, Any] | None:
        """Returns None if the command has taken effect, and otherwise the row's new values."""
        call = self._client._call_once  # pyright: ignore[reportPrivateUsage]
        if row.kind == "event":
            event = PutCorrelatedEventRequest.FromString(row.request)
            self._require_own_objects(event.content)
            try:
                await call("PutCorrelatedEvent", event, CorrelatedEvent, row.request_id)
            except OutcomeUnknown:
                return _AGAIN
            return None
        start = RunWfRequest.FromString(row.request)
        self._require_own_objects(start.event_content, *start.variables.values())
        try:
            await call("RunWf", start, WfRun, row.request_id)
        except OutcomeUnknown:
            if start.if_exists not in (IF_EXISTS_FAIL, IF_EXISTS_USE) or not await self._has_run(start):
                return _set_aside(row, UNKNOWN_START)
            return _AGAIN if start.HasField("event_def_id") else None
        return None

    def _require_own_objects(self, *values: VariableValue) -> None:
        """Another tenant's collector would remove the objects while the run needs them."""
        tenant = self._client._tenant  # pyright: ignore[reportPrivateUsage]
        if others := {name.owner.tenant for value in values for name in objects_in(value)} - {tenant}:
            raise SettingError(
                f"its Stored values were written for the tenant {min(others)}, and the relay serves {tenant}. "
                f"Write Outbox(…, tenant={tenant!r})"
            )

    async def _has_run(self, start: RunWfRequest) -> bool:
        try:
            return (await self._client.get_wf_run(start.id)).wf_spec_id.name == start.wf_spec_name
        except (NotFound, PermissionDenied):
            return False


_AGAIN: Final = {"request_id": "", "due_ms": 0}
"""Sends an event under a new request id. The cluster then recognises it by the event's own id."""


def _claim(row: Row, request_id: str) -> dict[str, Any]:
    return {
        "attempts": row.attempts + 1,
        "request_id": row.request_id or f"{row.id}-{request_id}",
        "due_ms": now_ms() + int(CLAIM_S * 1000),
    }


def _after_error(row: Row, error: Exception, *, may_have_run: bool) -> dict[str, Any]:
    """Returns the new values of a row whose command has failed. `may_have_run` is about earlier attempts."""
    if isinstance(error, _NOT_ADMITTED):
        keeps_id, is_final = may_have_run, False
    elif isinstance(error, _REFUSALS):
        keeps_id = False  # The cluster would repeat this refusal to the id.
        is_conflict = row.kind == "start" and isinstance(error, AlreadyExists | FailedPrecondition)
        is_queue_full = isinstance(error, ResourceExhausted)  # Sizes were checked at the application's call.
        is_final = is_conflict or (row.attempts >= ATTEMPTS_MAX and not is_queue_full)
    else:
        keeps_id, is_final = True, False
    text = _text(error)
    if is_final:
        return _set_aside(row, text)
    if text != row.error:
        log.warning("Row %d of the outbox (%s %s) is tried again: %s", row.id, row.kind, row.name, text)
    backoff_s = min(2 ** min(row.attempts - 1, ATTEMPTS_MAX), BACKOFF_S_MAX)
    return {"request_id": row.request_id if keeps_id else "", "due_ms": now_ms() + backoff_s * 1000, "error": text}


def _set_aside(row: Row, reason: str) -> dict[str, Any]:
    log.error("Row %d of the outbox (%s %s) is refused, and stays in its table: %s", row.id, row.kind, row.name, reason)
    return {"refused": True, "request_id": "", "due_ms": 0, "error": reason}


def _text(error: Exception) -> str:
    """The first line, because a database error continues with its statement."""
    text = str(error) if isinstance(error, RequestError) else f"{type(error).__name__}: {error}"
    return abridged(text.partition("\n")[0].replace("\0", " "))
