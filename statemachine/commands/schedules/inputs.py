"""Decides whether a schedule is registered again with the inputs that it has.

A client cannot do that for masked inputs, because it cannot read them.
"""

import decimal
import json

from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.codec import Codec
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import LimitExceeded, Meter
from konik.statemachine.programs.values.kinds import DECIMAL_CONTEXT
from konik.statemachine.storage.tables import wf_spec_key
from konik.statemachine.values import work


def are_equal(context: Context, before: ScheduledWfRun, after: ScheduledWfRun) -> bool:
    """Equal inputs have other bytes once their class has gained or lost a field with a default.

    The version of the workflow that has the field fills it in, and then writes both alike.
    """
    old, new = before.variables, after.variables
    if old == new:
        return True
    if not version.EQUAL_SCHEDULE_INPUTS.is_active(context.txn) or set(old) != set(new):
        return False
    plans = (context.plan(wf_spec_key(context.tenant, each.wf_spec_id)) for each in (after, before))
    pairs = {name: (old[name], new[name]) for name in sorted(new) if old[name] != new[name]}
    return any(plan is not None and plan.spec.module and _reads_alike(context, plan, pairs) for plan in plans)


def _reads_alike(context: Context, plan: Plan, pairs: dict[str, tuple[VariableValue, VariableValue]]) -> bool:
    context.spend(work.PER_PART * work.json_elements(plan.spec.module))
    definitions, types = plan.programs.module.definitions, json.loads(plan.spec.module).get("variables", {})
    # The module's own codec would run default factories, which need a run.
    codec, meter = Codec(definitions.classes), Meter(language=definitions.language)

    def normal(name: str, value: VariableValue) -> VariableValue:
        declared = codec.link(types.get(name, "any"))
        return declared.encode(declared.decode(value, meter), meter)

    try:
        with decimal.localcontext(DECIMAL_CONTEXT):
            return all(normal(name, one) == normal(name, other) for name, (one, other) in pairs.items())
    except (Raised, LimitExceeded):
        return False
