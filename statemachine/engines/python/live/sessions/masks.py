"""Keeps masked data masked when it reaches code that was compiled without knowing that: a run's, or a new version."""

from collections.abc import Iterable

from konik.api.pb.enums_pb2 import JSON_ARR, JSON_OBJ
from konik.api.pb.values_pb2 import TypeDefinition
from konik.statemachine.plan import disclosures, mask_tables
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.value_flows import Source
from konik.statemachine.rejection import Rejection
from konik.statemachine.runs import failures, indexed_inputs
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import VARIABLES, variable_part
from konik.statemachine.version.released.helper_masks import may_show_helper


def protect(run: Run, inputs: Iterable[str], *, hides_fields: bool = False) -> None:
    """Masks a starting run as a whole, unless it declares all of these inputs masked and so protects them itself.

    With `hides_fields`, any field of a record may be secret. The mask of such an input may cover only some of them.
    """
    declared = run.plan.entrypoint.variables
    types = [declared[name].var_def.type_def for name in inputs if name in declared]
    if all(type_def.masked and not (hides_fields and _may_have_fields(type_def)) for type_def in types):
        return
    run.wf_run.masked = True
    for name in declared:
        variable = run.context.load(VARIABLES, run.prefix + variable_part(0, name))
        if variable is not None:
            variable.masked = True  # It is not flushed yet, so it has no index entries.
    indexed_inputs.update(run)


def _may_have_fields(type_def: TypeDefinition) -> bool:
    return not type_def.HasField("primitive_type") or type_def.primitive_type in (JSON_OBJ, JSON_ARR)


def require_unmasked(run: Run, action: str) -> None:
    """Raises NodeFailed in a run that is masked as a whole, before an action that would show its values elsewhere."""
    if run.wf_run.masked:
        advice = "Declare that input with Var(masked=True), so that only the values computed from it are masked"
        message = f"a run that was given a masked input cannot {action}. {advice}"
        raise NodeFailed(failures.technical("VAR_SUB_ERROR", message))


def disclosure(run: Run, old: Source, plan: Plan, new: Source, *, is_masked: bool = False) -> str | None:
    """Returns what `plan` would show of a value that the run's version hides, or that `is_masked` in its history."""
    return None if run.wf_run.masked else disclosures.disclosure(run.plan, old, plan, new, is_masked=is_masked)


def lost_declaration(run: Run, plan: Plan) -> str | None:
    """Like `disclosure`, for the masks that the code puts on values which it computes from no secret."""
    if run.wf_run.masked or not run.plan.programs.has_masks or run.plan.spec.id == plan.spec.id:
        return None
    try:
        before, after = run.plan.programs.flows, plan.programs.flows
    except Rejection as refusal:
        return refusal.message
    if before.table is None or (after.table is None and plan.programs.has_masks):
        own = run.plan.programs
        if not may_show_helper(own, plan.programs) or own.structure.keeps_masks_in(plan.programs.structure):
            return None
        return f"a helper's variable may be masked, and the new code may show it. {disclosures.RECORD_FIRST}"
    old, new = (each.programs.module.definitions.classes.keys() for each in (run.plan, plan))
    removed = old - new if new <= old else ()
    for name in mask_tables.lost_declarations(before.table, after.table):
        if name not in plan.variables and name not in removed:  # A move compares the variables that keep their names.
            return f"`{name}` is masked, and the new code lacks that mask. Keep it, with its name or its expression"
    return None
