"""Finds the masked values of one version that another version would show."""

from konik.statemachine.plan import mask_tables
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.value_flows import Source
from konik.statemachine.rejection import Rejection

RECORD_FIRST = "First deploy the unchanged code with `--migrate` and Konik 0.4.0 or later, which records its masks"


def disclosure(own: Plan, old: Source, plan: Plan, new: Source, *, is_masked: bool = False) -> str | None:
    """Returns what `plan` would show of a value that `own` hides, or that `is_masked` in a run's history."""
    if not (is_masked or own.programs.has_masks):
        return None
    try:
        before, after = own.programs.flows, plan.programs.flows
    except Rejection as refusal:
        return refusal.message
    hidden = before.masked[old] | ({""} if is_masked else set())
    lost = set() if "" in before.shown[old] else hidden - before.shown[old]
    shown = after.shown[new] - before.shown[old]
    # The empty path stands for the whole value.
    has_no_mask = "" in shown or (shown and not after.masked[new])
    lost = lost if has_no_mask else lost & shown
    had, has = before.fields.get(old), after.fields.get(new)
    if old.kind == "error":
        had = {"": before.has_masked_arguments(old)}
    elif had is None and has == {"": False}:
        had = {"": is_masked and "" not in before.shown[old]}
    lost = lost or mask_tables.lost_fields(had or {}, has or {})
    subject = f"`{old.name}`" if old.kind == "input" else f"the {old.kind} of {old.name or 'an interrupt'}"
    if lost:
        return would_show(subject if "" in lost else f"the field `{min(lost)}` of {subject}")
    if had is None and shown and "" in hidden - before.shown[old]:
        advice = "Assign it to a masked variable" if before.table else RECORD_FIRST
        return f"the field `{min(shown)}` of {subject} may be masked, and the new code would show it. {advice}"
    return None


def would_show(subject: str) -> str:
    return f"{subject} is masked, and the new code would show it"
