"""ACQUIRE: waits for the permits of a `with limit:` block. `blocks.py` keeps and releases them."""

from konik.api.pb.enums_pb2 import HALTED, RUNNING
from konik.api.pb.permits_pb2 import Permit
from konik.statemachine.engines.python.live.control import abort, blocks, locks
from konik.statemachine.engines.python.live.steps.step import StepType
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.permits import claims, requests
from konik.statemachine.runs.variables import Scope


def _arrive(at: At) -> None:
    requests.require_limits(at.run, at.plan.node.acquire.permits, Scope(at.run, at.thread))
    at.node_run.acquire.limits[:] = sorted({each.limit for each in at.plan.node.acquire.permits})


def _change(old: At, at: At) -> None:
    run, node = at.run, at.plan.node
    _arrive(at)
    owner, wanted = run.id_of(at.thread), blocks.permits(run, at.thread, (*node.blocks, node.acquire))
    may_ask = at.thread.status != HALTED or not _has_missed_turn(at, wanted)
    locks.keep_after_move(run, at.thread, blocks.permits(run, at.thread, node.blocks))
    claims.revise(run.context, owner, wanted)
    if at.node_run.status == RUNNING and not at.node_run.HasField("cancellation") and abort.due_at(at) is None:
        # It asks now, because the threads take their next turns in another order than that of their waits.
        claims.require(run.context, owner, wanted, may_ask=may_ask)


def _has_missed_turn(at: At, wanted: list[Permit]) -> bool:
    """A paused thread stays in line until its turn comes. It then asks for those limits again when it resumes."""
    claim = claims.find(at.run.context, at.run.id_of(at.thread))
    if claim is None:
        return True
    is_in_line = any(each.id and not each.is_granted for each in claim.permits)
    return not is_in_line and [each.limit for each in claim.permits] == [each.limit for each in wanted]


def _is_granted(at: At) -> bool:
    """A grant that came before the deadline counts, even if the thread was paused meanwhile."""
    node, waiting = at.plan.node, at.node_run.acquire
    if abort.due_at(at) is not None or (at.node_run.HasField("cancellation") and not waiting.is_granted):
        return False
    waiting.is_granted = blocks.claim(at.run, at.thread, (*node.blocks, node.acquire))
    return waiting.is_granted


def _begin_block(at: At) -> None:
    claims.set_started(at.run.context, at.run.id_of(at.thread))


ACQUIRE = StepType(_arrive, _is_granted, _begin_block, stored_output=lambda at: None, change=_change)
