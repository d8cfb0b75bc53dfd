"""The encoding of keys. Keys sort in the order of their parts, and all keys of one WfRun are adjacent.

A key is a table (one byte) followed by its parts. Numbers have a fixed width. A string ends in a zero byte and has none
inside, so no encoded string is a prefix of another.
"""

from collections.abc import Callable
from functools import lru_cache, wraps
from hashlib import blake2b
from struct import Struct
from typing import Final, cast

from konik.api.pb.ids_pb2 import WfRunId

# Tables. The first byte of a key; a scan never leaves its table.
META = b"m"
TENANT = b"T"
PRINCIPAL = b"P"
QUOTA = b"Q"
TASK_DEF = b"d"
EXTERNAL_EVENT_DEF = b"e"
WEBHOOK_DEF = b"^"
WORKFLOW_EVENT_DEF = b"w"
USER_TASK_DEF = b"f"
STRUCT_DEF = b"D"
WF_SPEC = b"s"
DELETED_WF_SPEC = b"S"
TASK_WORKER_GROUP = b"g"
TASK_WORKER = b"h"
MIGRATION_PLAN = b"M"
SWITCH_RULE = b"0"
SWITCH_PLAN = b"8"
RETENTION_RULES = b"*"
SERVED_VERSIONS = b"+"
NAME_OWNER = b"&"
PLAIN_TASK = b"5"
SCHEDULED_WF_RUN = b"l"
SCHEDULE_STATE = b"L"
BULK_JOB = b"B"
BULK_REPAIR = b"A"
BULK_QUEUE = b"Y"
BULK_SELECTION = b"["
WF_RUN = b"r"
CORRELATED_EVENT = b"c"
CORRELATION_WAITER = b"k"
EVENT_QUEUE = b"E"
KEY_GUARD = b"!"
UNBUILT_EVENT = b"?"
LIMIT_DEF = b"F"
LIMIT_KEY = b"G"
PERMIT = b"K"
LIMIT_BACKLOG = b"H"
SUBSCRIPTIONS = b"R"
FEED = b"X"
INDEX = b"i"
COUNT = b"C"
INCIDENT = b"I"
METRIC_COUNT = b"v"
METRIC_WINDOW = b"V"
TIMER = b"t"
TASK_QUEUE = b"q"
TICKET = b"p"
TICKET_PLACE = b"o"
ASSIGNED = b"a"
DEFERRED = b"u"
SESSION = b"n"
ENDED_SESSION = b"N"
SESSION_RESULT = b"x"
CLIENT_RESULT = b"y"
CLIENT_RESULT_BY_AGE = b"z"
IDEMPOTENCY_KEY = b"="
DEFECT = b"b"
BACKLOG = b"j"
RESTING = b"J"
COMPUTATION = b"~"
OUTBOX = b"O"
WATERMARK = b"W"
DEFINITION_UPDATE = b"U"
DELIVERY = b"Z"
WORKER = b"1"
WORKER_ATTEMPT = b"2"
TASK_SET = b"3"
SERVED_QUEUE = b"4"
QUEUE_PAUSES = b"9"

HOMES: Final[dict[bytes, int]] = {
    **dict.fromkeys((TENANT, PRINCIPAL, TASK_DEF, EXTERNAL_EVENT_DEF, WORKFLOW_EVENT_DEF, USER_TASK_DEF), 0),
    **dict.fromkeys((QUOTA, STRUCT_DEF, WF_SPEC, DELETED_WF_SPEC, MIGRATION_PLAN, LIMIT_DEF, SUBSCRIPTIONS), 0),
    SWITCH_RULE: 0,
    WEBHOOK_DEF: 0,
    SWITCH_PLAN: 0,
    RETENTION_RULES: 0,
    SERVED_VERSIONS: 0,
    NAME_OWNER: 0,
    PLAIN_TASK: 0,
    QUEUE_PAUSES: 0,
    SCHEDULED_WF_RUN: 2,
    SCHEDULE_STATE: 2,
    BULK_JOB: 1,
    BULK_REPAIR: 1,
    BULK_QUEUE: 1,
    BULK_SELECTION: 1,
    WF_RUN: 2,
    CORRELATED_EVENT: 3,
    CORRELATION_WAITER: 3,
    EVENT_QUEUE: 3,
    KEY_GUARD: 3,
    UNBUILT_EVENT: 3,
    LIMIT_KEY: 3,
    PERMIT: 3,
}
"""For each table, how many strings after the table byte identify a key's home. All definitions share one home.

A transaction writes in one home, and sends messages to all others. Homes can therefore be in different
partitions. A child WfRun has the home of its root, whose id is a prefix of its own.
"""

OF_EACH_LOG: Final = frozenset(
    (META, TASK_WORKER_GROUP, TASK_WORKER, INDEX, COUNT, TIMER, TASK_QUEUE, TICKET, TICKET_PLACE, ASSIGNED, DEFERRED)
    + (METRIC_COUNT, METRIC_WINDOW, SESSION, ENDED_SESSION, SESSION_RESULT, CLIENT_RESULT, CLIENT_RESULT_BY_AGE, DEFECT)
    + (INCIDENT, BACKLOG, RESTING, OUTBOX, WATERMARK, DEFINITION_UPDATE, LIMIT_BACKLOG, FEED, DELIVERY)
    + (WORKER, WORKER_ATTEMPT, TASK_SET, SERVED_QUEUE, IDEMPOTENCY_KEY, COMPUTATION)
)
"""Tables without a home. They belong to the log that writes them."""

OF_THE_CLUSTER: Final = frozenset((TENANT, PRINCIPAL, QUOTA))
"""Tables that are not scoped to a tenant."""

assert not HOMES.keys() & OF_EACH_LOG, "two tables have the same letter"

# The parts of a WfRun, in the order in which they are stored and deleted. Variables come before NodeRuns, because a
# Variable's index entries are computed from its WfSpec version, which is kept only while it has NodeRuns.
PART_WF_RUN = b"\x01"
PART_VARIABLE = b"\x02"
PART_TASK_RUN = b"\x03"
PART_NODE_RUN = b"\x04"
PART_EXTERNAL_EVENT = b"\x05"
PART_UNCLAIMED_EVENT = b"\x06"
PART_NODE_OUTPUT = b"\x07"
PART_QUEUED_TASK = b"\x08"
PART_INACTIVE_THREAD_RUN = b"\x09"
PART_USER_TASK_RUN = b"\x0a"
PART_WORKFLOW_EVENT = b"\x0b"
PART_EVENTS_THROWN = b"\x0c"
PART_CHECKPOINT = b"\x0d"
PART_VARIABLE_WAITER = b"\x0e"
PART_TIMER = b"\x0f"
PART_HEARTBEAT = b"\x10"
PART_HEAP = b"\x11"
PART_THREAD_SET = b"\x12"
PART_SUSPENSION = b"\x13"
PART_INPUTS = b"\x20"
PART_LATEST_TWIN = b"\x21"
PART_SUCCESSOR = b"\x50"
PART_BATCHED_EVENT = b"\x51"
PART_SUCCESSOR_STARTER = b"\x52"
PART_FAILED_DELIVERY = b"\x57"
PART_EVENT_IDS = b"\x58"
PART_SENT_GUID = b"\x59"
PART_EXPIRED_EVENT = b"\x5a"
PART_HELD_KEY = b"\x5b"
PART_KEPT_GUARD = b"\x5c"
PART_LATE_EVENT = b"\x5d"
PART_WEBHOOK_DELIVERY = b"\x5e"
PART_WEBHOOK_BODY = b"\x5f"
PART_INCIDENT_MEMBERSHIP = b"\x60"
PART_INCIDENT_CAUSE = b"\x61"
PART_RESCUED_BY = b"\x68"
PART_ERASURE_CHECK = b"\x6c"
PART_ABANDONED_LOCK = b"\x6d"
PART_KEPT_VALUE = b"\x70"
PART_PARKED_TASK = b"\x71"
PART_KEPT_REPAIR = b"\x72"
PART_WORKSPACE = b"\x73"
PART_CLAIM = b"\x74"
PART_CLAIM_DEPENDENT = b"\x75"
PART_LOST_TASK = b"\x76"
PART_LISTED_CALL = b"\x77"
PART_CARRIED = b"\x78"
PART_SEEDS = b"\x79"
PART_JUDGED_BY = b"\x7a"
PART_DISTINCT_ANSWER = b"\x7b"
PART_ACTION = b"\x7c"
PART_OPEN_FORM = b"\x7d"
PART_CLOSED_FORM = b"\x7e"

TEXT_BYTES_MAX = 80
_TEXT_BYTES_KEPT = 48
_CACHED_CHARACTERS_MAX = 1_024


COUNTER_BITS: Final = 24
"""The part of a sequence number that counts within one log entry. An entry's fuel pays for far fewer NodeRuns."""

LIVE_THREADS: Final = PART_THREAD_SET + b"\x01"
FAILED_THREADS: Final = PART_THREAD_SET + b"\x02"
"""The two sets of a run's separate threads that queries read too. Each key ends in a thread's number."""


def rare_text(value: str) -> bytes:
    """Encodes a string as a key part, without caching it.

    A long string is truncated and gets a digest, so that a key never exceeds the store's limit. Its sort order and
    prefix matching then hold only for the bytes that are kept.
    """
    raw = value.encode()
    if len(raw) > TEXT_BYTES_MAX:
        raw = raw[:_TEXT_BYTES_KEPT] + b"\xff" + blake2b(raw, digest_size=16).hexdigest().encode()
    if 0 in raw or 1 in raw:
        raw = raw.replace(b"\1", b"\1\2").replace(b"\0", b"\1\1")
    return raw + b"\0"


def cached[**P](maxsize: int) -> Callable[[Callable[P, bytes]], Callable[P, bytes]]:
    """Like `lru_cache`, for a function that makes a key from strings that callers choose.

    A long string empties the cache, which therefore holds at most one of them. A hit costs nothing extra.
    """

    def decorate(make: Callable[P, bytes]) -> Callable[P, bytes]:
        @lru_cache(maxsize)
        @wraps(make)
        def remembered(*arguments: P.args, **keywords: P.kwargs) -> bytes:
            for argument in arguments:
                if isinstance(argument, str) and len(argument) > _CACHED_CHARACTERS_MAX:
                    remembered.cache_clear()
            return make(*arguments, **keywords)

        return cast("Callable[P, bytes]", remembered)

    return decorate


text = cached(8192)(rare_text)
"""`rare_text` with a cache, for strings that recur, such as names and the ids of active objects."""


def text_prefix(value: str) -> bytes:
    """Returns the key prefix of all strings that start with `value`. If `value` is long, others can match too."""
    raw = value.encode()[:_TEXT_BYTES_KEPT]
    return raw.replace(b"\1", b"\1\2").replace(b"\0", b"\1\1")


def shown(part: bytes) -> str:
    """Decodes a string part for display. Of a long string, only the start is left."""
    raw = part.removesuffix(b"\0").replace(b"\1\1", b"\0").replace(b"\1\2", b"\1")
    return raw.partition(b"\xff")[0].decode(errors="replace")


def end_of_text(key: bytes, start: int) -> int:
    """Returns the end offset of the string part that starts at `start`."""
    return key.index(b"\0", start) + 1


_SMALL_MAX = 1024
_SMALL = tuple(value.to_bytes(4, "big") for value in range(_SMALL_MAX))


def number(value: int) -> bytes:
    """Encodes 0 <= value < 2**32 as a key part."""
    return _SMALL[value] if 0 <= value < _SMALL_MAX else value.to_bytes(4, "big")


def descending(value: int) -> bytes:
    """Encodes 0 <= value < 2**32 so that the greatest value sorts first."""
    return number(0xFFFF_FFFF - value)


long: Final[Callable[[int], bytes]] = Struct(">Q").pack
"""Encodes 0 <= value < 2**64, such as a time in milliseconds or a log index. Each task needs a dozen of these."""


@lru_cache(maxsize=1024)
def after(prefix: bytes) -> bytes:
    """Returns the exclusive upper bound of the keys that start with `prefix`."""
    stripped = prefix.rstrip(b"\xff")
    if not stripped:
        raise ValueError("every key begins with its table, which is not 0xff")
    return stripped[:-1] + bytes([stripped[-1] + 1])


@lru_cache(maxsize=64)
def of_process(table: bytes, node: str, nonce: bytes) -> bytes:
    """Returns the prefix of one process's keys in `table`."""
    return table + text(node) + nonce


def wf_run_text(wf_run_id: WfRunId) -> str:
    """The text form of a WfRunId: `parent_child`, recursively."""
    if not wf_run_id.HasField("parent_wf_run_id"):
        return wf_run_id.id
    parts = [wf_run_id.id]
    while wf_run_id.HasField("parent_wf_run_id"):
        wf_run_id = wf_run_id.parent_wf_run_id
        parts.append(wf_run_id.id)
    return "_".join(reversed(parts))


def root_text(wf_run_id: WfRunId) -> str:
    """The start of the id that a WfRun shares with all other runs of its home."""
    return wf_run_text(wf_run_id).partition("_")[0]


def wf_run(tenant: str, wf_run_id: WfRunId) -> bytes:
    """Returns the prefix of all keys that belong to one WfRun."""
    return wf_run_by_text(tenant, wf_run_text(wf_run_id) if wf_run_id.HasField("parent_wf_run_id") else wf_run_id.id)


@cached(maxsize=1024)
def wf_run_by_text(tenant: str, id: str) -> bytes:
    return WF_RUN + text(tenant) + text(id)


def end_of_wf_run(key: bytes, start: int = 0) -> int:
    """Returns the offset after the table, tenant and WfRun id, which start at offset `start` of the key."""
    return key.index(0, key.index(0, start) + 1) + 1


def last_number(key: bytes) -> int:
    return int.from_bytes(key[-4:], "big")
