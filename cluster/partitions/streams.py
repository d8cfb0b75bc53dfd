"""Two-way streams of items between a process and one replica.

An item is any value that msgpack can carry. Sequences must be tuples, because a link delivers them as tuples, and a
stream within one process does not copy its items. Items arrive in order, and all of them arrive before the end.
"""

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, Callable, Coroutine
from contextlib import aclosing
from typing import Any, Final

import structlog

from konik.cluster.replica.frontend import DRAINING
from konik.cluster.store.errors import CorruptState
from konik.statemachine.entry import DONE, Result, refused, rejected
from konik.statemachine.rejection import Code, RefusalCause, Rejection

Message = tuple[Any, ...]
"""A kind and its fields. Links carry these messages unchanged, so the kinds are part of their wire protocol."""

ITEM: Final = 9  # number, item, whether the sender wants a TAKEN
TAKEN: Final = 10  # number
END: Final = 11  # number, the fields of `encode_result`
KINDS: Final = frozenset((ITEM, TAKEN, END))

_STOPPING_FIELDS: Final = (Code.UNAVAILABLE, "this node is stopping; call another one", b"", b"", 0)
"""How link protocol 1 encodes the cause STOPPING. It has no field for a cause, so these bytes must stay, however the
message of `DRAINING` is worded."""

WINDOW: Final = 4
"""How many items `write` lets wait for the reader."""

UNREAD_MAX: Final = 10_000
"""A stream ends if more items wait for its reader. Only a sender that uses `send` can get that far ahead."""

OVERFLOW: Final = refused(Code.RESOURCE_EXHAUSTED, f"more than {UNREAD_MAX} items of a stream were not read")
INTERNAL: Final = refused(Code.INTERNAL, "An unexpected internal error occurred; the server's log has the details.")

Handler = Callable[["Stream", bytes], Coroutine[Any, Any, None]]
"""Serves one stream, given the request that opened it.

The stream ends when the handler returns or raises Rejection. The handler is cancelled if the stream ends first.
"""

log = structlog.get_logger()


class Stream:
    """One end of a stream. Read it either with `async for` or with `listen`."""

    def __init__(self, number: int, transmit: Callable[[Message], object], forget: Callable[[int], object]) -> None:
        """`transmit` carries a message to the other end's `on_message`. `forget` is called when the stream ends."""
        self._number, self._transmit, self._forget = number, transmit, forget
        self._unread: deque[tuple[Any, bool]] = deque()
        self._untaken = 0
        """How many items of `write` the other end has not read yet."""
        self._changed = asyncio.Event()
        self._on_item: Callable[[Any], None] | None = None
        self._end: asyncio.Future[Result] = asyncio.get_running_loop().create_future()

    @classmethod
    def pair(cls) -> tuple[Stream, Stream]:
        """Returns the two ends of a stream within this process."""
        call_soon = asyncio.get_running_loop().call_soon
        one: Stream = cls(0, lambda message: call_soon(other.on_message, message), lambda _: None)
        other: Stream = cls(0, lambda message: call_soon(one.on_message, message), lambda _: None)
        return one, other

    @classmethod
    def refused(cls, refusal: Result) -> Stream:
        """Returns a stream that has already ended."""
        stream = cls(0, lambda _: None, lambda _: None)
        stream.on_end(refusal)
        return stream

    @property
    def outcome(self) -> Result | None:
        """How the stream has ended, or None while it is open."""
        return self._end.result() if self._end.done() else None

    def send(self, item: Any) -> None:
        """Sends an item without waiting. It is dropped if the stream has ended. A link raises TooLarge."""
        if not self._end.done():
            self._transmit((ITEM, self._number, item, False))

    async def write(self, item: Any, window: int = WINDOW) -> None:
        """Like `send`, and then waits until fewer than `window` written items are unread, or the stream has ended."""
        if not self._end.done():
            self._transmit((ITEM, self._number, item, True))
            self._untaken += 1
        while self._untaken >= window and not self._end.done():
            await self._change()

    def close(self, outcome: Result = DONE) -> None:
        """Ends the stream in both directions."""
        if not self._end.done():
            self._transmit((END, self._number, *encode_result(outcome)))
            self.on_end(outcome)

    def listen(self, on_item: Callable[[Any], None], on_end: Callable[[Result], None] | None = None) -> None:
        """Calls `on_item` with each item as it arrives, starting with the unread ones.

        `on_end` is called once by the event loop, never from within a method of the stream.
        """
        while self._unread:
            on_item(self._take())
        self._on_item = on_item
        if on_end is not None:
            self.when_ended(on_end)

    def when_ended(self, then: Callable[[Result], object]) -> None:
        self._end.add_done_callback(lambda end: then(end.result()))

    async def ended(self) -> Result:
        """Waits for the end of the stream, and returns its outcome."""
        return await asyncio.shield(self._end)

    def __aiter__(self) -> Stream:
        return self

    async def __anext__(self) -> Any:
        """Returns the next item. When the iteration stops, `outcome` says why."""
        while not self._unread:
            if self._end.done():
                raise StopAsyncIteration
            await self._change()
        return self._take()

    def _take(self) -> Any:
        item, wants_taken = self._unread.popleft()
        if wants_taken and not self._end.done():
            self._transmit((TAKEN, self._number))
        return item

    async def _change(self) -> None:
        self._changed.clear()
        await self._changed.wait()

    def on_message(self, message: Message) -> None:
        """Handles an ITEM, a TAKEN or an END from the other end."""
        if self._end.done():
            return
        if message[0] == ITEM:
            self._unread.append((message[2], message[3]))
            if self._on_item is not None:
                self._on_item(self._take())
                return
            if len(self._unread) > UNREAD_MAX:
                self.close(OVERFLOW)
        elif message[0] == TAKEN:
            self._untaken -= 1
        else:
            self.on_end(decode_result(message[2:]))
        self._changed.set()

    def on_end(self, outcome: Result) -> None:
        """Ends this end without telling the other one, which has ended or cannot be reached."""
        if not self._end.done():
            self._end.set_result(outcome)
            self._forget(self._number)
            self._changed.set()


def encode_result(result: Result) -> Message:
    """Returns the fields with which a result crosses a link. Only the cause STOPPING is needed at the other end."""
    if result.cause is RefusalCause.STOPPING:
        return _STOPPING_FIELDS
    return result.code, result.message, result.body, result.awaits, result.retry_ms


def decode_result(fields: Message) -> Result:
    return DRAINING if fields == _STOPPING_FIELDS else Result(Code(fields[0]), *fields[1:])


def serve(stream: Stream, work: Coroutine[Any, Any, None]) -> None:
    """Runs a handler's coroutine for as long as the stream is open; see `Handler`."""

    def on_done(task: asyncio.Task[None]) -> None:
        error = None if task.cancelled() else task.exception()
        stream.close(DONE if error is None else refusal_for(error))

    task = asyncio.create_task(work)
    task.add_done_callback(on_done)
    stream.when_ended(lambda _: task.cancel())


def refusal_for(error: BaseException) -> Result:
    """Converts a handler's exception to a refusal. An unexpected one is logged, and becomes INTERNAL."""
    if isinstance(error, Rejection):
        return rejected(error)._replace(retry_ms=error.retry_ms)
    if isinstance(error, CorruptState):  # The replica stops, and another one can answer.
        log.error("a call has found damage in the state", reason=str(error))
        return DRAINING
    log.error("unexpected error in a call from another process", exc_info=error)
    return INTERNAL


async def write_results(stream: Stream, results: AsyncGenerator[Result], window: int = WINDOW) -> None:
    """Writes a generator's results as fast as the other end reads them with `read_results`."""
    async with aclosing(results):
        async for result in results:
            await stream.write(encode_result(result), window)


async def read_results(stream: Stream) -> AsyncGenerator[Result]:
    """Yields the results of `write_results`, and then the stream's outcome if that is a refusal. Closes the stream."""
    try:
        async for item in stream:
            yield decode_result(item)
        if (outcome := await stream.ended()).code is not Code.OK:
            yield outcome
    finally:
        stream.close()
