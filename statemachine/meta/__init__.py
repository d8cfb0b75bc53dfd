"""State that belongs to the whole log and to no tenant: the term, the time, the members, and the random secret."""

from hashlib import blake2b
from typing import Final

from konik.api.pb.founding_pb2 import Founding
from konik.api.pb.internal_pb2 import ConfigureCluster
from konik.api.pb.task_requests_pb2 import LHHostInfo
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable

TERM_KEY = keys.META + b"term"


def term(state: Readable) -> int:
    return int.from_bytes(state.get(TERM_KEY) or b"", "big")


TIME_KEY = keys.META + b"time"


def now_ms(state: Readable) -> int:
    """Returns the entry time, or 0 before the first entry."""
    return int.from_bytes(state.get(TIME_KEY) or b"", "big")


OUTAGE_END_KEY: Final = keys.META + b"outage-end"


def outage_end_ms(state: Readable) -> int:
    """Returns the end of the latest outage that a leader has recorded, or 0."""
    return int.from_bytes(state.get(OUTAGE_END_KEY) or b"", "big")


MEMBERS_KEY = keys.META + b"members"


def members(state: Readable) -> ConfigureCluster:
    """Returns the members that a leader last recorded. The list is empty until one has."""
    cluster = ConfigureCluster()
    cluster.ParseFromString(state.get(MEMBERS_KEY) or b"")
    return cluster


def hosts(state: Readable) -> list[LHHostInfo]:
    """Returns the addresses that workers connect to, ordered by node id regardless of which node leads."""
    return hosts_of(members(state))


def hosts_of(cluster: ConfigureCluster) -> list[LHHostInfo]:
    ordered = sorted(cluster.members, key=lambda member: member.node)
    return [LHHostInfo(host=member.host, port=member.port) for member in ordered]


FOUNDING_KEY: Final = keys.META + b"founding"


def founding(state: Readable) -> Founding:
    """Returns the cluster's founding, which is empty before version 6. Only that of partition 0 counts."""
    return Founding.FromString(state.get(FOUNDING_KEY) or b"")


RANDOM_RUN_IDS_KEY: Final = keys.META + b"random-run-ids"
"""Exists while the setting `random_run_ids` is on. Unlike the members, it outlasts a restore, as scheduled ids must."""

PUBLIC_URL_KEY: Final = keys.META + b"public-url"
"""The last value of the setting `public.url`. It outlasts the setting and a restore, as guests' open forms do."""


# The secret from which workflows derive random numbers and UUIDs.
#
# The state machine has no source of randomness, and everything else in its state is predictable. So the leader draws a
# secret and writes it to the log.

SECRET_KEY: Final = keys.META + b"random-secret"

SECRET_BYTES: Final = 32


def seed(state: Readable, unique: bytes) -> bytes:
    """Returns 32 bytes that differ for each `unique` and cannot be predicted without the secret."""
    return blake2b(unique, key=state.get(SECRET_KEY) or b"", digest_size=32).digest()
