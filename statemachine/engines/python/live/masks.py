"""Keeps masked data masked when it becomes the input of a run, whose code was compiled without knowing that."""

from collections.abc import Iterable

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
