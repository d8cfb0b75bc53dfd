"""Encodes frames as a length followed by msgpack of (kind, *fields), and validates incoming frames.

A frame must have a kind from the tables below and exactly that kind's fields, each with the right type and bounds. Only
a Hello may have extra fields. For any input, `decode` and `Splitter` may raise only WireError, and must never construct
a type that the input names.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any

import msgpack

from konik.cluster.config import node_id
from konik.cluster.config.address import Address
from konik.cluster.consensus.network import (
    Frame,
    Hello,
    LinkHello,
    SnapshotAck,
    SnapshotChunk,
    SnapshotOffer,
    SnapshotResult,
    SnapshotWithdrawn,
)
from konik.cluster.raft.messages import (
    KINDS,
    Append,
    AppendAnswer,
    Commit,
    Entry,
    Heartbeat,
    HeartbeatAnswer,
    RequestVote,
    TimeoutNow,
    VoteAnswer,
)

FRAME_BYTES_MAX = 64 << 20
HELLO_BYTES_MAX = 16 << 10
"""The size limit of a connection's first frame, whose sender is still unknown. A Hello has at most 1 KB."""
ENTRY_BYTES_MAX = 16 << 20
CHUNK_BYTES_MAX = 1 << 20
NAME_LETTERS_MAX = 255
NUMBER_MAX = (1 << 62) - 1
LENGTH_BYTES = 4


class WireError(Exception):
    """Bytes from a peer are not a valid frame. The connection that they came from must be closed."""


Field = Callable[[Any], Any]
"""Checks the value of a field as msgpack has read it, and returns it. Raises WireError if it is not valid."""


def number(raw: Any) -> int:
    """A count, an index, a term: 0 to `NUMBER_MAX`."""
    if type(raw) is int and 0 <= raw <= NUMBER_MAX:
        return raw
    raise WireError(f"expected a number, found {raw!r:.80}")


def flag(raw: Any) -> bool:
    """True or False."""
    if type(raw) is bool:
        return raw
    raise WireError(f"expected a boolean, found {raw!r:.80}")


def text(letters_max: int) -> Field:
    """A string of at most `letters_max` characters."""

    def check(raw: Any) -> str:
        if type(raw) is str and len(raw) <= letters_max:
            return raw
        raise WireError(f"expected a string of at most {letters_max} characters, found {raw!r:.80}")

    return check


def data(bytes_max: int, bytes_min: int = 0) -> Field:
    """A byte string of `bytes_min` to `bytes_max` bytes."""

    def check(raw: Any) -> bytes:
        if type(raw) is bytes and bytes_min <= len(raw) <= bytes_max:
            return raw
        raise WireError(f"expected {bytes_min} to {bytes_max} bytes, found {raw!r:.80}")

    return check


def many(field: Field) -> Field:
    """A tuple of any length, each item of which `field` accepts."""

    def check(raw: Any) -> tuple[Any, ...]:
        if type(raw) is tuple:
            return tuple(map(field, raw))
        raise WireError(f"expected a sequence, found {raw!r:.80}")

    return check


def optional(field: Field) -> Field:
    """What `field` accepts, or None."""
    return lambda raw: None if raw is None else field(raw)


def record(*fields: Field) -> Field:
    """A tuple with exactly these fields."""

    def check(raw: Any) -> tuple[Any, ...]:
        if type(raw) is tuple and len(raw) == len(fields):
            return tuple([field(value) for field, value in zip(fields, raw, strict=True)])
        raise WireError(f"expected {len(fields)} fields, found {raw!r:.80}")

    return check


def entry(raw: Any) -> Entry:
    """One entry of the log."""
    if type(raw) is tuple and len(raw) == 3:
        index, term, content = raw
        if type(content) is bytes and len(content) <= ENTRY_BYTES_MAX:
            return Entry(number(index), number(term), content)
    raise WireError(f"expected an entry, found {raw!r:.80}")


def node(raw: Any) -> str:
    """A node id. It ends up in logs and in the membership, so it must also be valid in a configuration."""
    return _written(node_id, raw)


def address(raw: Any) -> str:
    """An address as HOST:PORT, or nothing."""
    return raw if raw == "" else _written(Address.parse, raw)


def _written(parse: Callable[[str], object], raw: Any) -> str:
    """Returns the string unchanged if `parse` accepts it."""
    checked: str = name(raw)
    try:
        parse(checked)
    except ValueError as error:
        raise WireError(f"{error!s:.200}") from None
    return checked


name = text(NAME_LETTERS_MAX)
identifier = data(16, 16)
_transfer = record(number, number)
_HELLO_BEFORE_ZONES = (
    *(number, identifier, node, identifier, identifier, number),
    *(address, number, address, flag, number, number),
)
_HELLO = (*_HELLO_BEFORE_ZONES, name, number, number, number)


def hello(raw: Any) -> Hello:
    """A Hello. Fields that a later release adds are ignored.

    Those that an old release lacks have defaults, so that its refusal can name the node and the reason.
    """
    if type(raw) is tuple and len(_HELLO_BEFORE_ZONES) <= len(raw) < len(_HELLO):
        return Hello(*record(*_HELLO[: len(raw)])(raw))
    return Hello(*record(*_HELLO)(raw[: len(_HELLO)] if type(raw) is tuple else raw))


FIELDS: Mapping[type[Any], tuple[Field, ...]] = frozendict(
    {
        RequestVote: (number, flag, number, number),
        VoteAnswer: (number, flag, flag),
        Append: (number, number, number, number, number, many(entry)),
        AppendAnswer: (number, number, flag, number),
        Heartbeat: (number, number, number),
        HeartbeatAnswer: (number, number),
        Commit: (number, number),
        TimeoutNow: (number,),
        Hello: _HELLO,
        LinkHello: (number, number, hello),
        SnapshotOffer: (_transfer, number, number, number, data(64)),
        SnapshotChunk: (_transfer, number, data(CHUNK_BYTES_MAX)),
        SnapshotAck: (_transfer, number),
        SnapshotResult: (_transfer, flag),
        SnapshotWithdrawn: (_transfer,),
    }
)
"""The fields, in order, of each kind of frame that is a type of its own."""

NUMBERS: Mapping[type[Any], int] = frozendict(
    {kind: place for place, kind in enumerate(KINDS)}
    | {Hello: 100, SnapshotOffer: 101, SnapshotChunk: 102, SnapshotAck: 103, SnapshotResult: 104}
    | {SnapshotWithdrawn: 105, LinkHello: 106}
)
"""The number of each kind on the wire. It must never be given to another kind: see `PROTOCOL_VERSION`."""

assert FIELDS.keys() == NUMBERS.keys() and all(len(FIELDS[kind]) == len(kind._fields) for kind in FIELDS)


class Wire:
    """Encodes and decodes frames: those of `FIELDS`, and plain tuples that begin with one of its tags."""

    def __init__(self, peer_frames: Mapping[str, tuple[Field, ...]] = frozendict()) -> None:
        """`peer_frames` has the tags of plain tuples, each with the fields that follow it."""
        self._kinds: dict[object, tuple[Callable[[list[Any]], Any], tuple[Field, ...]]] = {
            NUMBERS[kind]: (kind._make, fields) for kind, fields in FIELDS.items()
        }
        for tag, fields in peer_frames.items():
            self._kinds[tag] = (tuple, (text(NAME_LETTERS_MAX), *fields))
        self._tags = frozenset(peer_frames)

    def encode(self, frame: Frame | Hello) -> bytes:
        """The frame as bytes, its length first. Raises ValueError if its kind is unknown or it is too large."""
        kind = NUMBERS.get(type(frame))
        if kind is None and (not frame or frame[0] not in self._tags):
            raise ValueError(f"no such kind of frame: {frame!r:.80}")
        body: bytes = msgpack.packb(frame if kind is None else (kind, *frame))
        if len(body) > FRAME_BYTES_MAX:
            raise ValueError(f"a frame of {len(body)} bytes is over the limit of {FRAME_BYTES_MAX}")
        return len(body).to_bytes(LENGTH_BYTES, "big") + body

    def decode(self, body: bytes | memoryview) -> Frame | Hello:
        """The frame that `body` holds, without the length before it. Raises WireError."""
        try:
            raw = msgpack.unpackb(body, use_list=False)
        except (ValueError, TypeError, OverflowError, msgpack.UnpackException) as error:
            raise WireError(f"not msgpack: {error!r:.80}") from None
        # `type` is compared exactly, because a bool is an int and True would pass as kind 1.
        if type(raw) is not tuple or not raw or type(raw[0]) not in (int, str):
            raise WireError(f"expected a frame, found {raw!r:.80}")
        known = self._kinds.get(raw[0])
        if known is None:
            raise WireError(f"no such kind of frame: {raw[0]!r:.80}")
        make, fields = known
        # A tagged frame is a plain tuple that keeps its tag as the first field. A numbered kind has a class instead.
        values = raw if type(raw[0]) is str else raw[1:]
        if len(values) != len(fields):
            if raw[0] == NUMBERS[Hello]:
                return hello(values)
            raise WireError(f"expected {len(fields)} fields, found {raw!r:.80}")
        return make([field(value) for field, value in zip(fields, values, strict=True)])  # type: ignore[no-any-return]


class Splitter:
    """Splits a stream of bytes into the bodies of frames, of which the first is a Hello."""

    def __init__(self) -> None:
        self._rest = bytearray()
        self._bytes_max = HELLO_BYTES_MAX

    @property
    def is_within_frame(self) -> bool:
        return bool(self._rest)

    def feed(self, received: bytes) -> Iterator[memoryview]:
        """The bodies of all frames that these bytes complete.

        Raises WireError if a frame is longer than `FRAME_BYTES_MAX`, or the first one than `HELLO_BYTES_MAX`.
        """
        if self._rest:
            self._rest += received
            if self._end(self._rest, 0) > len(self._rest):
                return
            received = bytes(self._rest)
            self._rest.clear()
        view, start = memoryview(received), 0
        while (end := self._end(view, start)) <= len(view):
            yield view[start + LENGTH_BYTES : end]
            start, self._bytes_max = end, FRAME_BYTES_MAX
        self._rest += view[start:]

    def _end(self, buffer: bytearray | memoryview, start: int) -> int:
        """The end offset of the frame at `start`, or of its length prefix if that is incomplete."""
        body = start + LENGTH_BYTES
        if len(buffer) < body:
            return body
        length = int.from_bytes(buffer[start:body], "big")
        if length > self._bytes_max:
            raise WireError(f"a frame of {length} bytes is over the limit of {self._bytes_max}")
        return body + length
