"""The order in which steps get the permits of a limit."""

from collections import defaultdict
from itertools import permutations
from operator import attrgetter
from unittest.mock import patch

from konik.api.pb.limits_pb2 import PutLimitRequest
from konik.api.pb.permits_pb2 import JointRequest, Permit
from konik.statemachine.runs.permits import claims, joint, sweeps, waiters
from tests.migrations.records import place, step_of

_TERMS = attrgetter("limit", "cost", "priority", "share", "weight")


def has_queued_again(tenant, before, after, twin):
    """Whether the order differs from the twin's, and only because options apply from the move on.

    A permit on other terms is requested at the move, so it comes after the requests that the limit has by then. So
    may the permits that its step needs together with it. The other permits must keep their order, and so must those
    that one move requests.
    """
    old, ours, theirs = (_lines(tenant, each) for each in (before, after, twin))
    earlier, later = _claims(before), _claims(after)

    def is_renewed(line, owner):
        had, has, wanted = (
            _TERMS(each[line][owner][1]) if owner in each[line] else None for each in (old, ours, theirs)
        )
        if had == has == wanted and old[line][owner][1].id != ours[line][owner][1].id:
            return list(map(_TERMS, earlier[owner])) != list(map(_TERMS, later[owner]))
        return had != has == wanted

    explained = [
        is_renewed(line, late) and (not is_renewed(line, early) or early[0] != late[0])  # Runs move one by one.
        for line in ours
        for early, late in permutations(ours[line].keys() & theirs[line].keys(), 2)
        if ours[line][early][0] < ours[line][late][0] and theirs[line][early][0] > theirs[line][late][0]
    ]
    return bool(explained) and all(explained)


def has_missed_turns(before, after, twin):
    """Whether the twin has had a turn at a limit for which the run could ask only at the move.

    Or the run has had one, because several of its steps have asked at that one time.
    """
    return any(
        any(each.joint.lost_turns for each in (*ours, *theirs)) or _awaited(theirs) > _awaited(ours)
        for ours, theirs in _joined_by_move(before, after, twin)
    )


def join_like_the_run(cluster, before, after, twin):
    """Makes those requests of the twin joint that it has made before the upgrade, and the run at its move.

    Before version 4, a step kept its permits while it waited for the next one. The moved run must not (law 13).
    """

    def join(context, _name):
        for ours, theirs in _joined_by_move(before, after, twin):
            if not theirs[-1].HasField("joint"):
                claim = claims.find(context, owner := claims.owner_of(theirs[_awaited(theirs)]))
                joint.begin(context, claim.permits[-len(ours[-1].joint.terms) :])
                claims.on_waiting(context, owner, claim, claim.permits[_awaited(theirs)], JointRequest.QUEUED)

    with patch.object(sweeps, "on_limit_changed", join):  # The command only provides a transaction.
        cluster.engine.call("PutLimit", PutLimitRequest(name="unused", settings={"concurrent": 1}))
    cluster.work()


def lacks_joint_requests(before, after, twin):
    return any(not theirs[-1].HasField("joint") for _, theirs in _joined_by_move(before, after, twin))


def _joined_by_move(before, after, twin):
    """Yields the permits in run and twin of each step that waits in both, and has a joint request on new terms."""
    earlier, twins = _claims(before), _claims(twin)
    for owner, ours in _claims(after).items():
        old, theirs = earlier.get(owner, ()), twins.get(owner, ())
        if ours[-1].HasField("joint") and None not in (_awaited(ours), _awaited(theirs)):
            has_same_limits = [each.limit for each in ours] == [each.limit for each in theirs]
            if has_same_limits and list(map(_TERMS, old)) != list(map(_TERMS, ours)):
                yield ours, theirs


def _awaited(permits):
    return next((index for index, each in enumerate(permits) if each.id and not each.is_granted), None)


def _claims(records):
    """Returns the permits of each owner that has asked for one."""
    return {_owner(records, it): each.permits for each in records["PART_CLAIM"] for it in each.permits if it.id}


def _lines(tenant, records):
    """Returns the rank and the permit of each owner, for each key of a limit. Holders share the first rank."""
    found = defaultdict(dict)
    for state in records["LIMIT_KEY"]:
        line = waiters.rows(tenant, state.id)
        for key, raw in records["PERMIT"]:
            if key.startswith((line + waiters.HOLDERS, line + waiters.QUEUE)):
                permit = Permit.FromString(raw)
                found[line][_owner(records, permit)] = key if key.startswith(line + waiters.QUEUE) else b"", permit
    return found


def _owner(records, permit):
    """Returns its run, its thread, and whether it is a call or a block."""
    call = records.calls.get((permit.task.wf_run_id.id, permit.task.task_guid))
    return *place(permit.thread if call is None else step_of(call))[:2], permit.WhichOneof("owner")
