"""Keeps masked data masked when it reaches code that was compiled without knowing that: a run's, or a new version."""

from collections.abc import Iterable

from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.value_flows import Source
from konik.statemachine.rejection import Rejection
from konik.statemachine.runs import failures, indexed_inputs
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import VARIABLES, variable_part


def protect(run: Run, inputs: Iterable[str]) -> None:
    """Masks a starting run as a whole, unless it declares all of these inputs masked and so protects them itself."""
    declared = run.plan.entrypoint.variables
    if all(declared[name].var_def.type_def.masked for name in inputs if name in declared):
        return
    run.wf_run.masked = True
    for name in declared:
        variable = run.context.load(VARIABLES, run.prefix + variable_part(0, name))
        if variable is not None:
            variable.masked = True  # It is not flushed yet, so it has no index entries.
    indexed_inputs.update(run)


def require_unmasked(run: Run, action: str) -> None:
    """Raises NodeFailed in a run that is masked as a whole, before an action that would show its values elsewhere."""
    if run.wf_run.masked:
        advice = "Declare that input with Var(masked=True), so that only the values computed from it are masked"
        message = f"a run that was given a masked input cannot {action}. {advice}"
        raise NodeFailed(failures.technical("VAR_SUB_ERROR", message))


def disclosure(run: Run, old: Source, plan: Plan, new: Source, *, is_masked: bool = False) -> str | None:
    """Returns what `plan` would show of a value that the run's version hides, or that `is_masked` in its history."""
    if run.wf_run.masked or not (is_masked or run.plan.programs.has_masks):
        return None
    try:
        before, after = run.plan.programs.flows, plan.programs.flows
    except Rejection as refusal:
        return refusal.message
    hidden = before.masked[old] | ({""} if is_masked else set())
    lost = set() if "" in before.shown[old] else hidden - before.shown[old]
    shown = after.shown[new] - before.shown[old]
    has_no_mask = "" in shown or (shown and not after.masked[new])
    if not (lost := lost if has_no_mask else lost & shown):
        return None
    subject = f"`{old.name}`" if old.kind == "input" else f"the {old.kind} of {old.name or 'an interrupt'}"
    return would_show(subject if "" in lost else f"the field `{min(lost)}` of {subject}")


def would_show(subject: str) -> str:
    return f"{subject} is masked, and the new code would show it"
