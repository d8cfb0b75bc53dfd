"""How messages and times are stored: deterministic bytes, and protobuf Timestamps for milliseconds since the epoch.

Never compare definitions with `==`: a definition with a default value of NaN would differ from itself.
"""

from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp

# Deterministic serialisation, for storing messages and for comparing them.
#
# Never compare definitions with `==`: a definition with a default value of NaN would differ from itself.


def canonical(message: Message) -> bytes:
    return message.SerializeToString(deterministic=True)


def same(one: Message, other: Message) -> bool:
    return canonical(one) == canonical(other)


def set_timestamp(stamp: Timestamp, ms: int) -> None:
    """Sets `stamp` to `ms` milliseconds since the epoch."""
    stamp.seconds = ms // 1000
    stamp.nanos = ms % 1000 * 1_000_000


def milliseconds(stamp: Timestamp) -> int:
    """Milliseconds since the epoch, rounded down."""
    return stamp.seconds * 1000 + stamp.nanos // 1_000_000
