"""The ids of new WfRuns: the rule for ids that callers choose, and the ids that are generated.

A run's id and incarnation are part of its idempotency keys. If the cluster itself starts a run, both therefore derive
from the cause, and a restored cluster that starts the run again gives it the same keys.
"""

import re
from typing import Final

from konik.api.pb.ids_pb2 import NodeRunId, WfRunId
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.statemachine import limits, meta, version
from konik.statemachine.context import Context
from konik.statemachine.meta import signatures
from konik.statemachine.registry import traits_of
from konik.statemachine.rejection import invalid
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.security.identity import name_in
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable
from konik.statemachine.topology import routing, slots
from konik.statemachine.topology.routes import ID_BYTES, derived_id, id_from, sorted_id

_CHOSEN: Final = re.compile(r"[-_/.:@+=]*[A-Za-z0-9][-_/.:@+=A-Za-z0-9]*")
"""A shell needs no quotes for these characters. With a letter or digit, an id is never the URL segment `.` or `..`."""

_INCARNATION_BYTES: Final = 8

RULE: Final = (
    f"up to {limits.WF_RUN_ID_CHARACTERS_MAX} ASCII letters, digits and characters of - _ / . : @ + =, "
    "with at least one letter or digit"
)


def is_valid(id: str) -> bool:
    return len(id) <= limits.WF_RUN_ID_CHARACTERS_MAX and _CHOSEN.fullmatch(id) is not None


def require_valid(id: str) -> None:
    """Raises INVALID_ARGUMENT unless a caller that sets `if_exists` may choose this id for a run without a parent."""
    if not is_valid(id):
        raise invalid(f"{id[: limits.WF_RUN_ID_CHARACTERS_MAX]!r} is not a valid run id. An id has {RULE}")


def generate(context: Context) -> str:
    """Returns a unique id of 32 hexadecimal digits that looks random. Before version 2 it is a counter."""
    counter = context.new_id()
    if not version.RANDOM_IDS.is_active(context.txn):
        return counter
    return meta.seed(context.txn, b"run id " + counter.encode())[:ID_BYTES].hex()


def are_random(state: Readable) -> bool:
    """Returns whether the cluster has the setting `random_run_ids`."""
    return version.RANDOM_ID_SETTING.is_active(state) and state.get(meta.RANDOM_RUN_IDS_KEY) is not None


def _root_id(context: Context, time_ms: int, random: bytes) -> str:
    return random[:ID_BYTES].hex() if are_random(context.txn) else sorted_id(time_ms, random)


def origin(run: Run, step: NodeRunId | None = None) -> bytes | None:
    """Identifies the start of a child by this step, or else of the run's successor.

    Returns None for a run without incarnations, which cannot be told from a deleted one that had its id.
    """
    if not version.RESTORABLE_IDS.is_active(run.context.txn) or not run.wf_run.machine_version:
        return None
    return run.prefix + (run.wf_run.incarnation if step is None else run.guid(step)).encode()


def of_child(context: Context, origin: bytes | None) -> str:
    return generate(context) if origin is None else _derived(context, b"child", origin).hex()


def of_firing(context: Context, schedule: ScheduledWfRun, time_ms: int, backfill: str = "") -> str:
    """Returns the id of a scheduled time's run. Each time is due once, even if the schedule is created again."""
    parts = context.tenant, schedule.id.id, schedule.wf_spec_id.name, backfill, str(time_ms)
    return _root_id(context, time_ms, _derived(context, b"firing", b"".join(map(keys.rare_text, parts))))


def incarnation(context: Context, origin: bytes | None) -> str:
    """Returns a string that tells a new run from all others that have had its id.

    A counter would have to outlive the deleted runs, and would repeat in a restored or a second cluster.
    """
    if origin is not None:
        return _derived(context, b"incarnation", origin)[:_INCARNATION_BYTES].hex()
    return meta.seed(context.txn, b"incarnation " + context.new_id().encode())[:_INCARNATION_BYTES].hex()


def _derived(context: Context, purpose: bytes, cause: bytes) -> bytes:
    """The signing secret survives a restore, and differs between clusters."""
    return signatures.sign(signatures.secret(context.txn) or b"", purpose, cause)


def in_this_partition(context: Context, unique: str) -> str:
    """Returns an id whose home is in this partition. `unique` is a generated id."""
    while True:
        id = _root_id(context, context.now_ms, bytes.fromhex(unique))
        if not context.is_partitioned or routing.owns(context.txn, slots.of_wf_run(context.tenant, WfRunId(id=id))):
            return id
        unique = id_from(unique.encode())


def for_request(context: Context) -> str:
    """Like `generate`, but the id depends only on the client id or the number of the command that asks for it.

    The new object's partition is therefore known before the command is applied, and is the same for every retry.
    """
    command = context.command
    if command is None or not traits_of(command.method).derives_id or not version.RANDOM_IDS.is_active(context.txn):
        return generate(context)
    if command.client_id is not None:
        return derived_id(command.tenant, name_in(command.principal), command.client_id)
    return id_from(b"\0" + keys.text(command.id.node) + command.id.nonce + keys.long(command.id.number))
