"""`Stream`, to which tasks write output that readers see at once."""

import json
from typing import Any, Final, cast, overload, override

from konik.sdk.errors import ValueConversionError, WorkerError, WorkflowError
from konik.sdk.language.pieces import current_sink
from konik.sdk.language.rehearsal import is_in_thread_of_task
from konik.sdk.language.task_context import has_attempts
from konik.sdk.names import is_a_name
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.shape import Dialect
from konik.sdk.values.codec.tags import join, split
from konik.sdk.values.schema import has_mask_outside_envelopes
from konik.sdk.values.shown_values import hidden

NAME_CHARACTERS_MAX: Final = 128
PIECE_BYTES_MAX: Final = 64 << 10


class Stream[T]:
    """Live output of a run's tasks, such as a model's tokens: `tokens = Stream("tokens", str)`.

    A task calls `tokens.write(piece)`, and a client reads with `run.stream(tokens)`. Pieces are kept only in the
    nodes' memory, for a few minutes. Return everything that must last as the task's result.
    """

    @overload
    def __init__(self, name: str, content: type[T]) -> None: ...
    @overload
    def __init__(self: Stream[Any], name: str, content: Any) -> None: ...
    def __init__(self, name: str, content: Any) -> None:
        """`content` is the type of a piece. Raises WorkflowError for an invalid name."""
        if not (isinstance(cast(object, name), str) and is_a_name(name) and len(name) <= NAME_CHARACTERS_MAX):
            raise WorkflowError(
                f"{name!r} is not a valid stream name; use at most {NAME_CHARACTERS_MAX} letters, digits and hyphens"
            )
        self.name, self.content = name, content

    @override
    def __repr__(self) -> str:
        return f"Stream({self.name!r})"

    def write(self, piece: T) -> None:
        """Sends a piece to the readers of the current task's run. It never waits, and does nothing outside a worker.

        Raises ValueConversionError if the piece does not fit the stream's type, or is larger than 64 KiB as JSON.
        Raises WorkerError in a thread that lacks the task's context.
        """
        text = _encode(self, piece)
        if (sink := current_sink()) is not None:
            sink(self.name, text)
        elif has_attempts() and is_in_thread_of_task():
            raise WorkerError(
                f"the stream {self.name} cannot tell which running task has written this piece. Start a thread with "
                "asyncio.to_thread, or pass the task's context: pool.submit(contextvars.copy_context().run, function)"
            )


def _encode[T](stream: Stream[T], piece: T) -> str:
    shape = shape_of(stream.content, Dialect.JSON)
    try:
        document, tags = split(written := shape.write(piece))
        shape.read(written, exact=False)  # Otherwise every reader would fail, and the writer would not know.
        if has_mask_outside_envelopes(shape):  # Only readers get a piece, so its masked parts never leave the worker.
            document, tags = hidden(document, stream.content), []
        text = json.dumps(document, ensure_ascii=False, separators=(",", ":"))
        size = len(text.encode())
    except (ValueConversionError, RecursionError, UnicodeEncodeError) as error:
        raise ValueConversionError(f"a piece of the stream {stream.name}: {error}") from None
    if size > PIECE_BYTES_MAX:
        raise ValueConversionError(
            f"a piece of the stream {stream.name} has {size:,} bytes; the limit is {PIECE_BYTES_MAX:,}. Split it"
        )
    if not tags:
        return text
    if len(line := json.dumps(tags, separators=(",", ":"))) > PIECE_BYTES_MAX:
        raise ValueConversionError(
            f"a piece of the stream {stream.name} needs more than {PIECE_BYTES_MAX:,} bytes for its types. Split it"
        )
    return f"{text}\n{line}"


def decode[T](stream: Stream[T], text: str, tags: str = "") -> T:
    """Returns the piece that `write` has sent as this JSON. Raises ValueConversionError."""
    if has_mask_outside_envelopes(shape := shape_of(stream.content, Dialect.JSON)):
        raise ValueConversionError(f"the stream {stream.name} is masked, so clients cannot read it. Make it Sealed")
    try:
        document = join(json.loads(text), json.loads(tags)) if tags else json.loads(text)
        return cast(T, shape.read(document, exact=False))
    except (ValueConversionError, ValueError) as error:
        raise ValueConversionError(f"a piece of the stream {stream.name}: {error}") from None
