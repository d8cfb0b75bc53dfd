"""A run's side of its permits. An attempt of a task has one claim, and so has a thread for all its open blocks.

A claim asks for its permits one after the other. All claims order their limits alike, so they cannot deadlock.
"""

from collections.abc import Sequence
from itertools import takewhile
from operator import attrgetter

from konik.api.pb.ids_pb2 import NodeRunId, TaskRunId
from konik.api.pb.internal_pb2 import PermitUpdate
from konik.api.pb.limits_pb2 import Claim
from konik.api.pb.permits_pb2 import Permit
from konik.statemachine.context import Context
from konik.statemachine.runs.permits import protocol
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import CLAIMS

Owner = TaskRunId | NodeRunId


def owner_of(permit: Permit) -> Owner:
    return permit.task if permit.HasField("task") else permit.thread


def key_of(context: Context, owner: Owner) -> bytes:
    prefix = keys.wf_run(context.tenant, owner.wf_run_id) + keys.PART_CLAIM
    if isinstance(owner, TaskRunId):
        return prefix + b"\2" + keys.rare_text(owner.task_guid)
    return prefix + b"\1" + keys.number(owner.thread_run_number)


def find(context: Context, owner: Owner) -> Claim | None:
    return context.load(CLAIMS, key_of(context, owner))


def require(context: Context, owner: Owner, wanted: Sequence[Permit], *, may_ask: bool = True) -> bool:
    """Makes the claim consist of these permits, and returns whether all are granted. Otherwise a grant will follow.

    The permits up to the first difference are kept, and the others are released.
    """
    key = key_of(context, owner)
    claim, kept = context.load(CLAIMS, key) or Claim(), 0
    permits = claim.permits
    while kept < min(len(permits), len(wanted)) and permits[kept].limit == wanted[kept].limit:
        kept += 1
    if kept < max(len(permits), len(wanted)):
        for permit in permits[kept:]:
            give_back(context, permit)
        del permits[kept:]
        permits.extend(wanted[kept:])
        context.save(CLAIMS, key, claim if permits else None)
    awaited = next((each for each in permits if not each.is_granted), None)
    if awaited is not None and not awaited.id and may_ask:
        awaited.id = context.new_id()
        (awaited.task if isinstance(owner, TaskRunId) else awaited.thread).MergeFromString(owner.SerializeToString())
        context.save(CLAIMS, key, claim)
        context.send(protocol.ACQUIRE, Permit.FromString(awaited.SerializeToString()))
    return awaited is None


def revise(context: Context, owner: Owner, wanted: Sequence[Permit]) -> None:
    """Releases the permits from the first one whose terms change, so that `require` asks with the new ones."""
    held = (find(context, owner) or Claim()).permits
    kept = takewhile(lambda pair: _serves(*pair), zip(held, wanted, strict=False))
    require(context, owner, [permit for _, permit in kept], may_ask=False)


def _serves(held: Permit, wanted: Permit) -> bool:
    """After a grant only the cost matters, and only until a rate has taken it."""
    if held.is_granted:
        return held.limit == wanted.limit and (held.cost == wanted.cost or held.has_started or not held.is_metered)
    terms = attrgetter("limit", "cost", "priority", "share", "weight", "masked")
    return terms(held) == terms(wanted)


def release(context: Context, owner: Owner) -> None:
    require(context, owner, ())


def give_back(context: Context, permit: Permit) -> None:
    """Releases one permit, or withdraws the request for it. The caller saves or deletes its claim."""
    if permit.id:
        update = PermitUpdate(limit=permit.limit, id=permit.id, has_started=permit.has_started, is_release=True)
        context.send(protocol.UPDATE, update)
        permit.id, permit.is_granted, permit.is_metered, permit.has_started = "", False, False, False


def set_started(context: Context, owner: Owner, has_started: bool = True) -> None:
    """Tells the rates that the owner's work has started, or that it has not after all."""
    claim = context.load(CLAIMS, key := key_of(context, owner))
    for permit in () if claim is None else claim.permits:
        if permit.is_metered and permit.has_started != has_started:
            permit.has_started = has_started
            context.save(CLAIMS, key, claim)
            context.send(protocol.UPDATE, PermitUpdate(limit=permit.limit, id=permit.id, has_started=has_started))


def on_deleted(context: Context, key: bytes, claim: Claim) -> None:
    """Releases the permits of a claim that is deleted with its WfRun."""
    del key
    for permit in claim.permits:
        give_back(context, permit)
