"""The frames between nodes other than Raft's messages and snapshots.

Each has a constructor function, and a row in `FIELDS` that validates it. Requests and answers carry the nonce of the
requesting process, because an answer can arrive after a restart, when the new process reuses the same numbers. An
entry's outcome is the same for every requester, so its frame has no nonce.

The tags are part of the wire protocol and must not change.
"""

from konik.cluster.peers.wire import Field, data, flag, identifier, many, name, number, optional, record, text
from konik.statemachine.entry import Command, CommandId
from konik.statemachine.meta.internal_errors import OUTCOME_BYTES_MAX

COMMANDS = "commands"
BUSY = "busy"
READ_INDEX = "read-index"
READ_INDEX_ANSWER = "read-index-answer"
CHECKSUM = "mark"
OUTCOME = "outcome"
SNAPSHOT_REQUEST = "copy-wanted"
CLOCK = "clock"
LEADER_TIME = "leader-time"
REMOVED = "removed"
DISK_ALARM = "disk-alarm"
LAG_PROBE = "lag-probe"
LAG_ANSWER = "lag-answer"

_METHOD_LETTERS_MAX = 100
REQUEST_BYTES_MAX = 12 << 20
"""The size limit of one command's request. It is above the clients' limit, because encoding it again can grow it."""
_TEXT_LETTERS_MAX = 4096

_COMMAND_ID = record(name, identifier, number)
_CLIENT_ID = optional(record(text(_TEXT_LETTERS_MAX), number))
_COMMAND = record(
    text(_METHOD_LETTERS_MAX),
    text(_TEXT_LETTERS_MAX),
    text(_TEXT_LETTERS_MAX),
    _COMMAND_ID,
    _CLIENT_ID,
    data(REQUEST_BYTES_MAX),
)

FIELDS: dict[str, tuple[Field, ...]] = {
    COMMANDS: (_COMMAND_ID, many(_COMMAND)),
    BUSY: (identifier, many(number)),
    READ_INDEX: (identifier, number),
    READ_INDEX_ANSWER: (identifier, number, optional(number)),
    CHECKSUM: (number, data(16, 16), text(_TEXT_LETTERS_MAX)),
    OUTCOME: (number, data(OUTCOME_BYTES_MAX), flag),
    SNAPSHOT_REQUEST: (number,),
    CLOCK: (number,),
    LEADER_TIME: (number,),
    REMOVED: (identifier, number),
    DISK_ALARM: (flag,),
    LAG_PROBE: (number, number),
    LAG_ANSWER: (number,),
}


def commands(floor: CommandId, forwarded: list[Command]) -> tuple[object, ...]:
    """Commands that a follower forwards to the leader. `floor` is the lowest number that it still waits for."""
    return COMMANDS, floor, tuple(forwarded)


def busy(nonce: bytes, numbers: list[int]) -> tuple[object, ...]:
    """The leader has no capacity for these commands. The process `nonce` must send them again later."""
    return BUSY, nonce, tuple(numbers)


def read_index(nonce: bytes, number: int) -> tuple[object, ...]:
    """A follower's ReadIndex request, identified by `number`: which index must be applied before a read?"""
    return READ_INDEX, nonce, number


def read_index_answer(nonce: bytes, number: int, index: int | None) -> tuple[object, ...]:
    """The answer to `read_index`. An index of None means that the sender is not the leader."""
    return READ_INDEX_ANSWER, nonce, number, index


def checksum(index: int, sum: int, fingerprint: str) -> tuple[object, ...]:
    """The sender's state checksum after entry `index`, and the versions that computed it."""
    return CHECKSUM, index, sum.to_bytes(16, "big"), fingerprint


def outcome(index: int, outcome: bytes, *, asks: bool) -> tuple[object, ...]:
    """The transactions of entry `index` that had an internal error on the sender. `asks` requests the peer's."""
    return OUTCOME, index, outcome, asks


def snapshot_request(applied: int) -> tuple[object, ...]:
    """The sender's state has diverged, and it asks the leader for a snapshot newer than entry `applied`."""
    return SNAPSHOT_REQUEST, applied


def clock(wall_ms: int) -> tuple[object, ...]:
    """The sender's wall clock, in milliseconds since 1970."""
    return CLOCK, wall_ms


def leader_time(time_ms: int) -> tuple[object, ...]:
    """The cluster time that the leader gives its clients, in milliseconds since 1970."""
    return LEADER_TIME, time_ms


def disk_alarm(*, is_raised: bool) -> tuple[object, ...]:
    """Whether the sender's disk is nearly full."""
    return DISK_ALARM, is_raised


def lag_probe(index: int, sent_ms: int) -> tuple[object, ...]:
    """Asks a follower to answer once it has applied entry `index`. `sent_ms` is the leader's monotonic time."""
    return LAG_PROBE, index, sent_ms


def lag_answer(sent_ms: int) -> tuple[object, ...]:
    """The answer to the `lag_probe` with that time."""
    return LAG_ANSWER, sent_ms


def removed(directory: bytes, index: int) -> tuple[object, ...]:
    """The answer to the Hello of a node whose data directory had left the cluster by entry `index`.

    It is the connection's only frame.
    """
    return REMOVED, directory, index
