"""A run's side of its permits. An attempt of a task has one claim, and so has a thread for all its open blocks.

A claim asks for its permits one after the other. Those that it lacks are one joint request until it has them all
(`joint.py`). The permits of blocks that the thread has entered are not part of it, and are never given back for it.
"""

from collections.abc import Iterator, Sequence
from itertools import takewhile
from operator import attrgetter

from konik.api.pb.ids_pb2 import NodeRunId, TaskRunId
from konik.api.pb.internal_pb2 import PermitUpdate
from konik.api.pb.limits_pb2 import Claim
from konik.api.pb.permits_pb2 import JointRequest, Permit
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.runs.permits import joint, protocol
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import CLAIMS

Owner = TaskRunId | NodeRunId


def owner_of(permit: Permit) -> Owner:
    return permit.task if permit.HasField("task") else permit.thread


def key_of(context: Context, owner: Owner) -> bytes:
    prefix = keys.wf_run(context.tenant, owner.wf_run_id) + keys.PART_CLAIM
    if isinstance(owner, TaskRunId):
        return prefix + b"\2" + keys.text(owner.task_guid)
    return prefix + b"\1" + keys.number(owner.thread_run_number)


def find(context: Context, owner: Owner) -> Claim | None:
    return context.load(CLAIMS, key_of(context, owner))


def of_threads(context: Context, run: bytes) -> Iterator[tuple[int, Claim]]:
    """Yields the number and the claim of each thread that has one. `run` is the prefix of their WfRun."""
    prefix = run + keys.PART_CLAIM + b"\1"
    return ((keys.last_number(key), CLAIMS.parse(raw)) for key, raw in context.scan(prefix, keys.after(prefix)))


def require(context: Context, owner: Owner, wanted: Sequence[Permit], *, may_ask: bool = True) -> bool:
    """Makes the claim consist of these permits, and returns whether all are granted. Otherwise a grant will follow.

    The permits up to the first difference are kept, and the others are released.
    """
    key = key_of(context, owner)
    stored = context.load(CLAIMS, key)
    claim, kept = stored or Claim(), 0
    permits = claim.permits
    if stored is None and may_ask and len(wanted) == 1 and not (only := wanted[0]).id and not only.is_granted:
        (first := permits.add()).CopyFrom(only)  # The commonest claim needs none of the comparisons below.
        _ask(context, owner, first)
        context.save(CLAIMS, key, claim)
        return False
    while kept < min(len(permits), len(wanted)) and permits[kept].limit == wanted[kept].limit:
        kept += 1
    if kept < max(len(permits), len(wanted)):
        if permits and permits[-1].HasField("joint"):
            withdraw(context, claim)
        for permit in permits[kept:]:
            give_back(context, permit)
        del permits[kept:]
        permits.extend(wanted[kept:])
        context.save(CLAIMS, key, claim if permits else None)
        if 0 < kept < len(permits) and (last := permits[kept - 1]).id and not last.is_granted:
            # A move has added a limit to a step that is in line. The key announces only the waits of joint requests.
            _join(context, owner, claim)
            on_waiting(context, owner, claim, last, JointRequest.QUEUED)
    awaited = next((each for each in permits[:] if not each.is_granted), None)  # A list is faster to iterate.
    if awaited is not None and not awaited.id and may_ask:
        if len(permits) > 1:
            # A claim has only one open request at a time. The grant of that one continues it.
            if any(each.id and not each.is_granted for each in permits):
                return False
            _join(context, owner, claim)
        _ask(context, owner, awaited)
        context.save(CLAIMS, key, claim)
        if claim.placeholders:
            _set_placeholders(context, claim, [each for each in claim.placeholders if each.limit != awaited.limit])
    elif awaited is None and len(permits) > 1 and permits[-1].HasField("joint"):
        for permit in permits:
            permit.ClearField("joint")
        context.save(CLAIMS, key, claim)
    return awaited is None


def _ask(context: Context, owner: Owner, permit: Permit) -> None:
    permit.id = context.new_id()
    (permit.task if isinstance(owner, TaskRunId) else permit.thread).MergeFromString(owner.SerializeToString())
    request = Permit()
    request.CopyFrom(permit)
    context.send(protocol.ACQUIRE, request)


def _join(context: Context, owner: Owner, claim: Claim) -> None:
    """Begins a joint request, unless the claim has one or needs none. It always ends with the claim's last permit."""
    # A thread's granted permits belong to blocks that it has entered, and must not be given back.
    unused = [each for each in claim.permits if isinstance(owner, TaskRunId) or not each.is_granted]
    if len(unused) > 1 and not unused[-1].HasField("joint") and version.JOINT_PERMITS.is_active(context.txn):
        joint.begin(context, unused)


def on_granted(context: Context, owner: Owner, claim: Claim, permit: Permit, granted: Permit) -> None:
    """Records the grant of `permit`, which is in the claim."""
    if len(claim.permits) > 1:
        _join(context, owner, claim)  # It may have asked before an upgrade.
    permit.is_granted, permit.is_metered, permit.is_strict = True, granted.is_metered, granted.is_strict
    permit.is_regained = granted.is_regained
    context.save(CLAIMS, key_of(context, owner), claim)


def on_waiting(context: Context, owner: Owner, claim: Claim, awaited: Permit, wait: JointRequest.Wait) -> None:
    """Gives back the other permits of a joint request. A message that a later one has overtaken changes nothing."""
    if wait <= awaited.joint.wait or not awaited.HasField("joint"):
        return
    awaited.joint.wait = wait
    request = [each for each in claim.permits if each.HasField("joint")]
    kept = request.index(awaited) if wait == JointRequest.NEXT else 0
    returned = [each for each in request[kept:] if each.id != awaited.id]
    for permit in returned:
        # A permit that was granted without waiting has lost no turn.
        permit.joint.lost_turns += permit.joint.wait != JointRequest.NOT_WAITING
        permit.joint.wait = JointRequest.NOT_WAITING
    # A call in a lane waits for a third key, which the calls behind its placeholders might not need.
    lost = [each for each in returned if each.joint.lost_turns and wait != JointRequest.ASIDE]
    _set_placeholders(context, claim, [_placeholder(each, awaited) for each in lost])
    for permit in returned:
        give_back(context, permit)
    context.save(CLAIMS, key_of(context, owner), claim)


def _placeholder(permit: Permit, awaited: Permit) -> Permit:
    placeholder = Permit.FromString(permit.SerializeToString())
    placeholder.id, placeholder.is_granted = "", False
    placeholder.is_placeholder, placeholder.lane = True, joint.lane(permit, awaited)
    return placeholder


def _set_placeholders(context: Context, claim: Claim, wanted: Sequence[Permit]) -> None:
    """Sends the new ones first, so that a lane that stays is never without one. The caller saves the claim."""
    obsolete = [each for each in claim.placeholders if each not in wanted]
    for placeholder in (each for each in wanted if not each.id):
        placeholder.id = context.new_id()
        context.send(protocol.ACQUIRE, placeholder)
    for placeholder in obsolete:
        give_back(context, placeholder)
    del claim.placeholders[:]
    claim.placeholders.extend(wanted)


def withdraw(context: Context, claim: Claim) -> None:
    """Gives back everything of the claim's joint request, if it has one. The caller saves the claim."""
    _set_placeholders(context, claim, ())
    for permit in (each for each in claim.permits if each.HasField("joint")):
        give_back(context, permit)
        permit.ClearField("joint")


def revise(context: Context, owner: Owner, wanted: Sequence[Permit]) -> None:
    """Releases the permits from the first one whose terms change, so that `require` asks with the new ones."""
    current = (find(context, owner) or Claim()).permits
    kept = takewhile(lambda pair: _serves(*pair), zip(current, wanted, strict=False))
    require(context, owner, [permit for _, permit in kept], may_ask=False)


def _serves(current: Permit, wanted: Permit) -> bool:
    """After a grant only the cost matters, and only until a rate has taken it."""
    if current.is_granted:
        return current.limit == wanted.limit and (
            current.cost == wanted.cost or current.has_started or not current.is_metered
        )
    terms = attrgetter("limit", "cost", "priority", "share", "weight", "masked")
    return terms(current) == terms(wanted)


def release_at(context: Context, owner: Owner, indexes: Sequence[int]) -> None:
    """Releases some permits of blocks that the thread has entered, and keeps those after them."""
    if indexes and (claim := find(context, owner)) is not None:
        for index in sorted(indexes, reverse=True):
            give_back(context, claim.permits.pop(index))
        context.save(CLAIMS, key_of(context, owner), claim)


def release(context: Context, owner: Owner) -> None:
    claim = context.load(CLAIMS, key := key_of(context, owner))
    if claim is not None and (permits := claim.permits[:]):
        if permits[-1].HasField("joint"):
            withdraw(context, claim)
        for permit in permits:
            give_back(context, permit)
        del claim.permits[:]
        context.save(CLAIMS, key, None)


def give_back(context: Context, permit: Permit, *, is_abandoned: bool = False) -> None:
    """Releases one permit, or withdraws the request for it. The caller saves or deletes its claim."""
    if permit.id:
        update = PermitUpdate()
        update.limit.CopyFrom(permit.limit)
        update.id, update.has_started, update.is_release = permit.id, permit.has_started, True
        update.is_abandoned, permit.is_regained = is_abandoned, False
        context.send(protocol.UPDATE, update)
        permit.id = ""
        permit.is_granted = permit.is_metered = permit.is_strict = permit.has_started = False


def set_started(context: Context, owner: Owner, has_started: bool = True) -> bool:
    """Tells the rates that the owner's work has started, or that it has not after all.

    Returns False if the owner must ask again, because a strict rate may have given its place to another call.
    """
    claim = context.load(CLAIMS, key := key_of(context, owner))
    if not has_started and claim is not None and any(each.is_strict for each in claim.permits):
        release(context, owner)
        return False
    for permit in () if claim is None else claim.permits[:]:  # A list is faster to iterate.
        if permit.is_metered and permit.has_started != has_started:
            permit.has_started = has_started
            context.save(CLAIMS, key, claim)
            context.send(protocol.UPDATE, PermitUpdate(limit=permit.limit, id=permit.id, has_started=has_started))
    return True


def on_deleted(context: Context, claim: Claim) -> None:
    """Releases the permits of a claim that is deleted with its WfRun."""
    for permit in (*claim.permits, *claim.placeholders):
        give_back(context, permit)
