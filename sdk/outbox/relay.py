"""Delivers the outbox's rows to the cluster, each once, and in order for each ordering key.

A relay claims a row, sends its command and deletes it. It may die between any two of these steps, and any number of
relays may run, so a command can be sent twice. Two things make that harmless:

* The claim stores a request id, under which every relay sends the command. For ten minutes the cluster repeats its
  first answer to that id, even if the run has been deleted since.
* After that, the run's id or the event's id shows whether the command has taken effect. A start whose run is missing
  is set aside, because that run may have been deleted.

So that an outage does not let request ids expire unused, a start gets one only while its partition answers, and loses
it if a node says that it could not pass the command on.

Only the first row of an ordering key is ever due, so nothing overtakes it. The claim's expiry merely saves work.
"""

import asyncio
import re
import time
from contextlib import suppress
from dataclasses import replace
from typing import Any, Final

from google.protobuf.message import DecodeError

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.external_event_pb2 import CorrelatedEvent
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.limits_pb2 import LimitDef, LimitSettings, PutLimitRequest
from konik.api.pb.run_requests_pb2 import IF_EXISTS_FAIL, IF_EXISTS_USE, RunWfRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.objectstore.names import objects_in
from konik.sdk.client.async_client import Client
from konik.sdk.errors import (
    AlreadyExists,
    DeadlineExceeded,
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
    Unavailable,
    WorkflowError,
    abridged,
)
from konik.sdk.logs import logger
from konik.sdk.names import TASK_PREFIX
from konik.sdk.outbox.rows import LIMIT_PREFIX, Change, Row, Store
from konik.sdk.resources.machine_version import demand_receiver, require_konik
from konik.sdk.resources.starts import require_timing, serving_id

log = logger("konik.sdk.outbox")

PAGE_ROWS: Final = 100
CLAIM_S = 25.0
"""How long other relays leave a claimed row alone, and so how long the death of a relay delays it.

It outlasts one try. A relay that took over earlier could not learn that this try has had no effect.
"""
PROBE_S: Final = 1.0
"""How long a partition may take to answer, while some partition is known to be down."""
BACKOFF_S_MAX: Final = 60
ATTEMPTS_MAX: Final = 20
"""A refusal that a deploy or a waiting run may still cure is retried this often in a row: about 15 minutes."""
OUTAGE_PAUSE_S: Final = 1.0
STOP_S: Final = 3.0
"""How long a relay that is being stopped may take to finish its batch."""

_REFUSALS: Final = (AlreadyExists, FailedPrecondition, InternalError, InvalidArgument, NotFound)
_NOT_ADMITTED: Final = (PermissionDenied, Throttled, Unauthenticated, Unavailable, WorkflowError)
"""The command has had no effect. These say nothing about the row, or about what an earlier attempt has done."""
_SINCE: Final = re.compile(r" \[since attempt (\d+)]$")
"""Ends the error of a row that is being refused. The table has no column for it, and an upgrade must add none."""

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
        self._limits = set[str]()
        """The limits that it has declared since the cluster last missed something."""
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
        await require_konik(self._client, "the outbox")
        request_id = await self._client._new_request_id()  # pyright: ignore[reportPrivateUsage]
        outages = await self._outages(rows)
        claims = [Change(row, _claim(row, request_id)) for row in rows if row.id not in outages]
        if postponed := [Change(row, _postponed(row, outages[row.id])) for row in rows if row.id in outages]:
            await self._store.write(postponed)
        won = await self._store.write(claims)
        attempts = (self._attempt(*claim) for claim, is_won in zip(claims, won, strict=True) if is_won)
        if outcomes := await asyncio.gather(*attempts):
            await self._store.write(outcomes)
            self.delivered += sum(outcome.values is None for outcome in outcomes)
        return True

    async def _outages(self, rows: list[Row]) -> dict[int, RequestError]:
        """Returns the error of each start whose partition does not answer, by the row's id."""
        outages = dict[int, RequestError]()

        async def probe(row: Row) -> None:
            try:
                await self._client.call("GetWfRun", WfRunId(id=row.ordering_key), WfRun, timeout_s=PROBE_S)
            except RequestError as error:
                if isinstance(error, Unavailable | DeadlineExceeded):
                    outages[row.id] = error

        if await serving_id(self._client) is not None:
            await asyncio.gather(*(probe(row) for row in rows if row.kind == "start"))
        return outages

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
            await demand_receiver(self._client, event, event.needs_receiver)
            try:
                await call("PutCorrelatedEvent", event, CorrelatedEvent, row.request_id)
            except OutcomeUnknown:
                return _AGAIN
            except FailedPrecondition as refusal:
                if event.needs_receiver:  # Its run may still reach the wait.
                    raise
                return _set_aside(row, _text(refusal))  # A retry could give a doubled event to the next run.
            return None
        start = RunWfRequest.FromString(row.request)
        self._require_own_objects(start.event_content, *start.variables.values())
        await require_timing(self._client, start)
        if start.wf_spec_name.startswith(TASK_PREFIX):
            await require_konik(self._client, "starting a task without a workflow")
            await self._declare_limits(start)
        try:
            await call("RunWf", start, WfRun, row.request_id)
        except NotFound:
            self._limits.clear()  # One may have been deleted, or the relay may have got the permission meanwhile.
            raise
        except OutcomeUnknown:
            if start.if_exists not in (IF_EXISTS_FAIL, IF_EXISTS_USE) or not await self._has_run(start):
                return _set_aside(row, UNKNOWN_START)
            return _AGAIN if start.HasField("event_def_id") else None
        return None

    async def _declare_limits(self, start: RunWfRequest) -> None:
        """Creates the limits of a stored start unless they exist, and removes them from its variables."""
        for variable in [each for each in start.variables if each.startswith(LIMIT_PREFIX)]:
            name = variable.removeprefix(LIMIT_PREFIX)
            settings = LimitSettings.FromString(start.variables[variable].bytes)
            del start.variables[variable]
            if name not in self._limits:
                request = PutLimitRequest(name=name, settings=settings, unless_known=True)
                # Only the start's own refusal shows that no earlier attempt has run. It names a missing limit.
                with suppress(PermissionDenied, *_REFUSALS):
                    await self._client.call("PutLimit", request, LimitDef)
                self._limits.add(name)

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
        except NotFound, PermissionDenied:
            return False


_AGAIN: Final = {"request_id": "", "due_ms": 0}
"""Sends an event under a new request id. The cluster then recognises it by the event's own id."""


def _claim(row: Row, request_id: str) -> dict[str, Any]:
    return {
        "attempts": row.attempts + 1,
        "request_id": row.request_id or f"{row.id}-{request_id}",
        "due_ms": now_ms() + int(CLAIM_S * 1000),
    }


def _postponed(row: Row, outage: RequestError) -> dict[str, Any]:
    tried = replace(row, attempts=row.attempts + 1)
    return {"attempts": tried.attempts} | _after_error(tried, outage, may_have_run=True)


def _after_error(row: Row, error: Exception, *, may_have_run: bool) -> dict[str, Any]:
    """Returns the new values of a row whose command has failed. `may_have_run` is about earlier attempts."""
    text = _text(error)
    if isinstance(error, _NOT_ADMITTED):
        keeps_id = may_have_run
    elif isinstance(error, ResourceExhausted):
        # Sizes were checked at the application's call. So an event's queue is full, which the cluster would repeat to
        # the id, or a node lacks space, and has refused the start without looking for an earlier answer.
        keeps_id = may_have_run and row.kind == "start"
    elif isinstance(error, _REFUSALS):
        keeps_id = False  # The cluster would repeat this refusal to the id.
        since = int(found[1]) if (found := _SINCE.search(row.error)) else row.attempts
        is_conflict = row.kind == "start" and isinstance(error, AlreadyExists | FailedPrecondition)
        if is_conflict or row.attempts - since + 1 >= ATTEMPTS_MAX:
            return _set_aside(row, text)
        text += f" [since attempt {since}]"
    else:
        keeps_id = True
    if text != row.error:
        log.warning("Row %d of the outbox (%s %s) is tried again: %s", row.id, row.kind, row.name, text)
    backoff_s = min(2 ** min(row.attempts - 1, ATTEMPTS_MAX), BACKOFF_S_MAX)
    return {"request_id": row.request_id if keeps_id else "", "due_ms": now_ms() + backoff_s * 1000, "error": text}


def _set_aside(row: Row, reason: str) -> dict[str, Any]:
    log.error("Row %d of the outbox (%s %s) is refused, and stays in its table: %s", row.id, row.kind, row.name, reason)
    return {"refused": True, "request_id": "", "due_ms": 0, "error": reason}


def _text(error: Exception) -> str:
    """The first line, because a database error continues with its statement. Any character set can store it."""
    text = str(error) if isinstance(error, RequestError) else f"{type(error).__name__}: {error}"
    return abridged(text.partition("\n")[0].replace("\0", " ")).encode("ascii", "backslashreplace").decode()
