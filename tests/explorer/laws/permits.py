"""Limits are exact: no grant beyond a limit, no permit without its work, and no waiter beside a free permit.

Both limits of `library.py` allow one holder.
"""

from konik.api.pb.limits_pb2 import GetLimitKeyRequest, LimitKeyDetails
from tests.explorer import library
from tests.explorer.constructs import LimitedTask, Locked
from tests.explorer.laws.rules import rule
from tests.explorer.ledger import LEAVES


def _key(limit, cluster):
    request = GetLimitKeyRequest(id={"name": limit, "key": cluster.key})
    return cluster.engines[0].get("GetLimitKey", request, LimitKeyDetails).key


def _attempts(ledger):
    return [each for each in ledger.open_attempts if each.task == library.limited.name]


def _inside_lock(steps):
    return [each for each in steps if each.site is not None and each.site.inside(Locked)]


@rule
def no_grant_beyond_the_limit(t):
    """The attempt of a deleted run no longer counts."""
    after = t.after
    running = [each.call for each in _attempts(after) if each.call.startswith(f"{after.scope}/")]
    if len(running) > 1:
        yield f"{running} run at once"
    blocks = {each.site.inside(Locked)[0] for each in _inside_lock(after.open_steps) if each.kind in LEAVES}
    if len(blocks) > 1:
        yield f"the run is inside {sorted(map(str, blocks))} at once"


@rule
def work_has_its_permit(t):
    after = t.after
    is_inside = any(each.kind in LEAVES for each in _inside_lock(after.open_steps))
    if is_inside and not _key("lock", t.cluster).holders:
        yield "a step is open inside a lock that nobody holds"


@rule
def no_permit_without_its_work(t):
    """A child of a deleted run is not in the ledger's steps."""
    after = t.after
    if not after.is_connected or after.orphans:
        return
    is_entering = any(each.site.construct.pauses for each in after.open_handlers)  # Its turn can come meanwhile.
    is_at_rewound_step = after.is_paused and after.repairs.rewinds and _inside_lock(after.repairs.abandoned_steps)
    in_use = {
        "lock": _inside_lock(after.open_steps) or is_entering or is_at_rewound_step or after.repairs.is_rewinding,
        "slot": _attempts(after) or (after.is_live and not after.has_worker),
    }
    for limit in after.program.limits:
        key = _key(limit, t.cluster)
        if key.holders and not in_use[limit]:
            yield f"{limit} is held for nothing"
        if key.waiters and all(each.outcome is not None for each in after.runs):
            yield f"all runs have ended, and {limit} has a waiter"


@rule
def no_waiter_beside_a_free_permit(t):
    after = t.after
    if not after.is_connected or after.is_closed:
        return
    waiting = {
        "lock": any(each.kind == "acquire" for each in after.free_steps),
        "slot": any(each.site is not None and each.site.is_a(LimitedTask) for each in after.free_steps),
    }
    for limit in after.program.limits:
        key = _key(limit, t.cluster)
        if (key.waiters or waiting[limit]) and not key.holders:
            yield f"{limit} is free, and a step waits for it"
