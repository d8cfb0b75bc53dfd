"""Recognises format 0 in a log, a state and a peer. Releases 6bd31b8 and 71a44a8 both wrote version 1 everywhere."""

from typing import Final

from konik.cluster.consensus.network import Frame, Hello
from konik.cluster.journal.layout import Reading
from konik.cluster.peers import frames
from konik.cluster.store.image import Image

HARD_STATE: Final = b"vow"
"""The log's key for term and vote. Format 1 calls it `term`."""

# These are the bytes that the two releases wrote, so they do not follow `statemachine.keys`.
_PRINCIPALS: Final = b"P", b"Q"
_PRINCIPAL_INDEX: Final = b"i\x00\x13", b"i\x00\x14"

PROBE: Final = frames.outcome(0, b"", asks=True)
"""A question without side effects. A node of format 1 answers it. A node of format 0 closes the connection."""


def is_format_0_log(log: Reading) -> bool:
    """Returns whether the log is of format 0."""
    return log.get(HARD_STATE) is not None


def is_format_0_state(image: Image) -> bool:
    """Returns whether the state is of format 0.

    Every state has a principal from its first command on, and only format 1 indexes principals. Before the first
    command the two formats are the same.
    """
    return not image.names_format() and image.has_in(*_PRINCIPALS) and not image.has_in(*_PRINCIPAL_INDEX)


def may_be_format_0_peer(hello: Hello) -> bool:
    """Returns whether the peer must answer `PROBE` before it is accepted. Both releases send the same Hello."""
    return hello.version == 1


def answers_probe(frame: Frame) -> bool:
    """Returns whether the frame is the answer to `PROBE`."""
    return tuple(frame[:2]) == PROBE[:2]
