"""The plans of switches. A query computes them, and `apply` only reads the stored ones, which are definitions."""

from dataclasses import replace
from functools import lru_cache
from typing import Final

import msgspec

from konik.api.pb.internal_pb2 import SwitchPlan
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine import limits, version
from konik.statemachine.context import Reader
from konik.statemachine.moves.analysis.rounds import checks, comparison
from konik.statemachine.moves.analysis.rounds.carry import LoopComparison, Remark
from konik.statemachine.moves.switch import rules
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.rejection import invalid
from konik.statemachine.storage.tables import SWITCH_PLANS, switch_plan_key
from konik.statemachine.version.released.rounds import comparison as released

_CACHED_MAX: Final = 32
_MISSING: Final = LoopComparison({}, (Remark("no plan is stored for its version. Repeat `konik migrate`"),), ())


def is_legacy(reader: Reader, new: Plan) -> bool:
    """Returns whether `apply` itself compares the versions for a switch to this one."""
    if (rule := rules.find(reader, new.name)) is not None and rule.wf_spec_id == new.spec.id:
        # Partition 0 is on every node. So all replicas can follow its plans, even if their version has yet to rise.
        return not rule.has_plans
    return would_be_legacy(reader, new)


def would_be_legacy(reader: Reader, new: Plan) -> bool:
    """Like `is_legacy`, for a rule that is set now. Repeating a rule must not stop the switches that it has allowed."""
    if not version.KEPT_VERDICTS.is_active(reader.txn):
        return not version.SWITCH_PLANS.is_active(reader.txn)
    return (rule := rules.repeated_by(reader, new)) is not None and not rule.has_plans


def followed(reader: Reader, old: Plan, new: Plan) -> LoopComparison:
    """Returns the plan that a run follows if it switches now."""
    return released.compare(old, new) if is_legacy(reader, new) else stored(reader, old, new)


def stored(reader: Reader, old: Plan, new: Plan) -> LoopComparison:
    key = switch_plan_key(reader.tenant, new.name, new.spec.id, old.spec.id)
    known: LoopComparison | None = reader.plans.get(key)
    if known is None and (raw := reader.txn.get(key)) is not None:
        known = reader.plans.put(key, decoded(SWITCH_PLANS.parse(raw)))
    return known or _MISSING


def encoded(old: Plan, new: Plan, compared: LoopComparison) -> SwitchPlan:
    fingerprints, text = [old.spec.fingerprint, new.spec.fingerprint], msgspec.json.encode(compared)
    return SwitchPlan(old=old.spec.id, new=new.spec.id, fingerprints=fingerprints, comparison=text)


def decoded(plan: SwitchPlan) -> LoopComparison:
    return msgspec.json.decode(plan.comparison, type=LoopComparison)


def check(old: Plan, new: Plan, plan: SwitchPlan) -> None:
    """Raises INVALID_ARGUMENT unless replicas can follow the plan."""
    try:
        loops = decoded(plan).loops
    except msgspec.DecodeError:
        raise invalid(f"the plan of a switch to {new.name} cannot be read") from None
    for head, loop in loops.items():
        if loop.carry and (problem := checks.problem(old, new, head, loop.carry)):
            raise invalid(f"the plan of a switch to {new.name} is refused: {problem}")


# The analysis


def computed(reader: Reader, old: Plan, new: Plan) -> LoopComparison:
    assert reader.analyse is not None, "`apply` computes a plan"
    return reader.analyse(_compare_copies, serialized(old), serialized(new))


@lru_cache(_CACHED_MAX)
def serialized(plan: Plan) -> bytes:
    """A Plan fills its caches without a lock, so another thread must compile its own copy from these bytes."""
    return plan.spec.SerializeToString(deterministic=True)


@lru_cache(_CACHED_MAX)
def copy_from(spec: bytes) -> Plan:
    return Plan(WfSpec.FromString(spec))


def _compare_copies(old: bytes, new: bytes) -> LoopComparison:
    return compare(copy_from(old), copy_from(new))


@lru_cache(_CACHED_MAX)
def compare(old: Plan, new: Plan) -> LoopComparison:
    """Returns a plan that replicas accept. What they would refuse becomes an obstacle, which a dry run shows."""
    compared = comparison.compare(old, new)
    for head, loop in compared.loops.items():
        if loop.carry and (problem := checks.problem(old, new, head, loop.carry)):
            compared.loops[head] = replace(loop, carry=None, obstacles=(Remark(problem, loop.carry.place),))
    return compared if encoded(old, new, compared).ByteSize() <= limits.OBJECT_BYTES_MAX else comparison.TOO_COMPLEX
