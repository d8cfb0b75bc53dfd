"""How messages and times are stored: deterministic bytes, and protobuf Timestamps for milliseconds since the epoch.

Never compare definitions with `==`: a definition with a default value of NaN would differ from itself.
"""

from functools import lru_cache

from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp


def canonical(message: Message) -> bytes:
    return message.SerializeToString(deterministic=True)


def same(one: Message, other: Message) -> bool:
    return canonical(one) == canonical(other)


def set_timestamp(stamp: Timestamp, ms: int) -> None:
    """Sets `stamp` to `ms` milliseconds since the epoch."""
    stamp.seconds = ms // 1000
    stamp.nanos = ms % 1000 * 1_000_000


@lru_cache(maxsize=1)
def timestamp(ms: int) -> Timestamp:
    """Returns a shared Timestamp, which must not be changed. Copying it is cheaper than `set_timestamp`."""
    set_timestamp(stamp := Timestamp(), ms)
    return stamp


def milliseconds(stamp: Timestamp) -> int:
    """Milliseconds since the epoch, rounded down."""
    return stamp.seconds * 1000 + stamp.nanos // 1_000_000
