"""Reads a run's stream: as typed pieces in Python, or through a signed address in a browser."""

import math
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterator
from datetime import UTC, datetime, timedelta
from typing import Any, Final, Self, cast
from urllib.parse import urlsplit

from konik.api.pb.ids_pb2 import TaskRunId, WfRunId
from konik.api.pb.streams_pb2 import GetStreamAddressRequest, ReadStreamRequest, StreamAddress, StreamPieces
from konik.sdk.errors import AddressError, StreamError, WorkflowError, abridged
from konik.sdk.ids import task_run_id_text, wf_run_id_text
from konik.sdk.language.streams import Stream, decode
from konik.sdk.resources.long_polls import OnGap, as_timedelta, on_missed
from konik.sdk.resources.stream_retries import Retries, without_superseded
lazy from konik.sdk.transport.interfaces import ApiClient

OnReset = Callable[[str], object]
"""Gets the idempotency key of a task whose pieces start again."""

ADDRESS_LIFETIME: Final = timedelta(hours=1)
ADDRESS_LIFETIME_MAX: Final = timedelta(days=7)


class StreamReader[T]:
    """An async iterator over the pieces of a stream. `run.stream(tokens)` returns it.

    It continues at another node if one fails, and can be iterated again after a `break` or a TimeoutError.
    """

    def __init__(
        self,
        client: ApiClient,
        run: WfRunId,
        stream: Stream[T],
        after: str | None,
        timeout: timedelta | None,
        on_reset: OnReset | None,
        on_gap: OnGap | None,
        check: Callable[[], Awaitable[None]],
    ) -> None:
        _require_stream(stream)
        self.cursor = after
        """The position after the latest piece. `run.stream(tokens, after=cursor)` continues there, in any process."""
        self.missed = 0
        """How many pieces are known to have been dropped before this reader got them."""
        self.failed: set[str] = set()
        """The idempotency keys of the tasks whose pieces are from a failed attempt, and so may break off."""
        self._client, self._run, self._stream = client, run, stream
        self._timeout, self._on_reset, self._check = timeout, on_reset, check
        self._on_gap = on_gap
        self._retries = Retries(is_resumed=bool(after))
        """Only a reader without `on_reset` uses it."""
        self._error: StreamError | None = None
        self._batches: AsyncGenerator[StreamPieces] | None = None
        self._items = deque[StreamPieces.Item]()
        self._task_guid, self._has_last = "", False

    @property
    def task(self) -> str | None:
        """The idempotency key of the task that has written the latest piece. It tells concurrent tasks apart."""
        return self._key(self._task_guid) if self._task_guid else None

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        if self._error is not None:
            raise self._error
        try:
            return await self._next_piece()
        except StreamError as error:
            self._error = error
            raise

    async def _next_piece(self) -> T:
        while True:
            while not self._items:
                if self._has_last:
                    self._retries.require_finished()
                    raise StopAsyncIteration
                await self._receive()
            item = self._items.popleft()
            is_new = self._on_reset is not None or self._retries.admit(item)
            if not self._retries.is_skipping:  # Otherwise a reader that starts there would get the rest again.
                self.cursor = item.cursor
            if not item.HasField("json"):
                self._on_notice(item)
            elif is_new:
                self._task_guid = item.task_guid
                return decode(self._stream, item.json, item.tags)

    def _on_notice(self, item: StreamPieces.Item) -> None:
        task = self._key(item.task_guid)
        if item.missed:
            self.missed += item.missed
            problem = f"{item.missed} pieces of the stream {self._stream.name} were dropped from a full buffer"
            on_missed(self._on_gap, item.missed, problem)
        elif item.has_failed:
            self.failed.add(task)
        elif item.is_reset:
            self.failed.discard(task)
            if self._on_reset is not None:
                self._on_reset(task)

    async def _receive(self) -> None:
        batches, self._batches = self._batches, None  # An exception ends the call, and the next try makes a new one.
        if batches is None:
            await self._check()
            request = ReadStreamRequest(wf_run_id=self._run, name=self._stream.name, after=self.cursor)
            timeout_s = math.inf if self._timeout is None else self._timeout.total_seconds()
            batches = self._client._read_stream(request, timeout_s)  # pyright: ignore[reportPrivateUsage]
        if (batch := await anext(batches, None)) is None:
            run, name = wf_run_id_text(self._run), self._stream.name
            raise TimeoutError(f"no task of {run} has written to the stream {name} within {self._timeout}")
        self._items.extend(without_superseded(batch.items) if self._on_reset is None else batch.items)
        self._has_last = batch.is_last
        if batch.is_last:
            await batches.aclose()
        else:
            self._batches = batches

    def _key(self, task_guid: str) -> str:
        return task_run_id_text(TaskRunId(wf_run_id=self._run, task_guid=task_guid))


class SyncStreamReader[T]:
    """The blocking version of `StreamReader`. `SyncRun.stream` returns it."""

    def __init__(self, reader: StreamReader[T], iterate: Callable[[AsyncIterator[T]], Iterator[T]]) -> None:
        self._reader, self._iterate = reader, iterate

    @property
    def cursor(self) -> str | None:
        """The position after the latest piece."""
        return self._reader.cursor

    @property
    def missed(self) -> int:
        """How many pieces are known to have been dropped before this reader got them."""
        return self._reader.missed

    @property
    def failed(self) -> set[str]:
        """The idempotency keys of the tasks whose pieces are from a failed attempt, and so may break off."""
        return self._reader.failed

    @property
    def task(self) -> str | None:
        """The idempotency key of the task that has written the latest piece."""
        return self._reader.task

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        return next(self._iterate(self._reader))


async def signed_address(
    client: ApiClient, run: WfRunId, stream: Stream[Any], base_url: str, expires_in: timedelta | float
) -> str:
    """Implements `Run.stream_url`. A `base_url` that is only a path suits a proxy of the page's own site."""
    _require_stream(stream)
    if urlsplit(base_url).scheme.lower() not in ("http", "https") and not base_url.startswith("/"):
        raise AddressError(f"{base_url!r} is not the URL of the HTTP API; write it like https://konik.example.com")
    lifetime = as_timedelta(expires_in)
    if lifetime is None or not timedelta() < lifetime <= ADDRESS_LIFETIME_MAX:
        raise ValueError(f"expires_in must be positive, and at most {ADDRESS_LIFETIME_MAX.days} days")
    request = GetStreamAddressRequest(wf_run_id=run, name=stream.name)
    request.expires_at.FromDatetime(datetime.now(UTC) + lifetime)
    return base_url.rstrip("/") + (await client.call("GetStreamAddress", request, StreamAddress)).path


def _require_stream(given: Stream[Any]) -> None:
    if not isinstance(cast(object, given), Stream):
        raise WorkflowError(f"{abridged(repr(given))} is not a Stream. Pass the object that Stream(name, type) returns")
