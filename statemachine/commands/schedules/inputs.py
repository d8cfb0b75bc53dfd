"""Decides whether a schedule is registered again with the inputs that it has.

A client cannot do that for masked inputs, because it cannot read them.
"""

from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.storage.tables import wf_spec_key
from konik.statemachine.values.value import without_unset


def are_equal(context: Context, before: ScheduledWfRun, after: ScheduledWfRun) -> bool:
    """Equal inputs have other bytes once their class has gained or lost a field with a default.

    The version of the workflow that has the field fills it in, and then writes both alike.
    """
    old, new = ({name: without_unset(value) for name, value in each.variables.items()} for each in (before, after))
    if old == new:
        return True
    if not version.EQUAL_SCHEDULE_INPUTS.is_active(context.txn) or set(old) != set(new):
        return False
    plans = (context.plan(wf_spec_key(context.tenant, each.wf_spec_id)) for each in (after, before))
    pairs = {name: (old[name], new[name]) for name in sorted(new) if old[name] != new[name]}
    return any(plan is not None and engine_of(plan).reads_alike(context, plan, pairs) for plan in plans)
