"""Keeps masked data masked when it reaches code that was compiled without knowing that: a run's, or a new version."""

from collections.abc import Iterable

from konik.statemachine.plan import mask_tables
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.value_flows import Source
from konik.statemachine.rejection import Rejection
from konik.statemachine.runs import failures, indexed_inputs
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import VARIABLES, variable_part

_RECORD_FIRST = "First deploy the unchanged code with `--migrate` and Konik 0.4.0 or later, which records its masks"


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
        advice = "Assign it to a masked variable" if before.table else _RECORD_FIRST
        return f"the field `{min(shown)}` of {subject} may be masked, and the new code would show it. {advice}"
    return None


def lost_declaration(run: Run, plan: Plan) -> str | None:
    """Like `disclosure`, for the masks that the code puts on values which it computes from no secret."""
    if run.wf_run.masked or not run.plan.programs.has_masks or run.plan.spec.id == plan.spec.id:
        return None
    try:
        before, after = run.plan.programs.flows, plan.programs.flows
    except Rejection as refusal:
        return refusal.message
    if before.table is None or (after.table is None and plan.programs.has_masks):
        is_doubtful = before.has_masked_helper and after.unmasked_code - before.unmasked_code
        if not is_doubtful or run.plan.programs.structure.keeps_masks_in(plan.programs.structure):
            return None
        return f"a helper's variable may be masked, and the new code may show it. {_RECORD_FIRST}"
    old, new = (each.programs.module.definitions.classes.keys() for each in (run.plan, plan))
    removed = old - new if new <= old else ()
    for name in mask_tables.lost_declarations(before.table, after.table):
        if name not in plan.variables and name not in removed:  # A move compares the variables that keep their names.
            return f"`{name}` is masked, and the new code lacks that mask. Keep it, with its name or its expression"
    return None


def would_show(subject: str) -> str:
    return f"{subject} is masked, and the new code would show it"
