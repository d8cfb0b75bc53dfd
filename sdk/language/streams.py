"""`Stream`, to which tasks write output that readers see at once."""

import json
import warnings
from typing import Any, Final, Generic, TypeVar, cast, overload

from konik.sdk.errors import ValueConversionError, WorkflowError
from konik.sdk.language.pieces import current_sink
from konik.sdk.language.task_context import has_attempts, has_masked_input
from konik.sdk.logs import logger
from konik.sdk.names import is_a_name
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.shape import Dialect
from konik.sdk.values.codec.tags import join, split
from konik.sdk.values.schema import holds_envelope

log = logger(__name__)

T = TypeVar("T")

NAME_CHARACTERS_MAX: Final = 128
PIECE_BYTES_MAX: Final = 64 << 10

_UNMASKED: Final = (
    "The pieces of the stream %s are not masked, although their task has a masked input. Every reader of the run can "
    "see them, so keep that input out of them, or make them Sealed"
)
_DROPPED: Final = (
    "A piece of the stream %s is dropped, because it was written outside a task's context. Run the function of a "
    "thread through contextvars.copy_context().run"
)


class Stream(Generic[T]):
    """Live output of a run's tasks, such as a model's tokens: `tokens = Stream("tokens", str)`.

    A task calls `tokens.write(piece)`, and a client reads with `run.stream(tokens)`. Pieces are kept only in the
    nodes' memory, for a few minutes. Return everything that must last as the task's result.
    """

    @overload
    def __init__(self, name: str, content: type[T]) -> None: ...
    @overload
    def __init__(self: "Stream[Any]", name: str, content: Any) -> None: ...
    def __init__(self, name: str, content: Any) -> None:
        """`content` is the type of a piece. Raises WorkflowError for an invalid name."""
        if not (isinstance(cast(object, name), str) and is_a_name(name) and len(name) <= NAME_CHARACTERS_MAX):
            raise WorkflowError(
                f"{name!r} is not a valid stream name; use at most {NAME_CHARACTERS_MAX} letters, digits and hyphens"
            )
        self.name, self.content = name, content
        self._warned: set[str] = set()

    def __repr__(self) -> str:
        return f"Stream({self.name!r})"

    def write(self, piece: T) -> None:
        """Sends a piece to the readers of the current task's run. It never waits, and does nothing outside a worker.

        Raises ValueConversionError if the piece does not fit the stream's type, or is larger than 64 KiB as JSON.
        """
        text = _encode(self, piece)
        if (sink := current_sink()) is not None:
            sink(self.name, text)
            if has_masked_input() and not holds_envelope(self.content):
                self._warn_once(_UNMASKED)
        elif has_attempts():
            self._warn_once(_DROPPED)

    def _warn_once(self, message: str) -> None:
        if message not in self._warned:
            self._warned.add(message)
            log.warning(message, self.name)


def _encode(stream: Stream[T], piece: T) -> str:
    shape = shape_of(stream.content, Dialect.JSON)
    try:
        document, tags = split(written := shape.write(piece))
        shape.read(written, exact=False)  # Otherwise every reader would fail, and the writer would not know.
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
    if len(line := json.dumps(tags, separators=(",", ":"))) > PIECE_BYTES_MAX:  # Earlier releases accept such a piece.
        lost = sorted({name for _, name, _ in tags})
        warnings.warn(f"a piece of the stream {stream.name} arrives without its tags {lost}. Split it", stacklevel=3)
        return text
    return f"{text}\n{line}"


def decode(stream: Stream[T], text: str, tags: str = "") -> T:
    """Returns the piece that `write` has sent as this JSON. Raises ValueConversionError."""
    try:
        document = join(json.loads(text), json.loads(tags)) if tags else json.loads(text)
        return cast(T, shape_of(stream.content, Dialect.JSON).read(document, exact=False))
    except (ValueConversionError, ValueError) as error:
        raise ValueConversionError(f"a piece of the stream {stream.name}: {error}") from None
