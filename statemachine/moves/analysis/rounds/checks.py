"""What every replica checks before it stores a plan: its bounds, and the recorded types and masks of what it keeps.

The work is linear in the sizes of the plan and the two versions.
"""

from konik.statemachine.moves.analysis.rounds.carry import Carry, Override
from konik.statemachine.moves.analysis.rounds.kept_values import fits, recorded_type
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.errors import InvalidProgram


def problem(old: Plan, new: Plan, head: str, carry: Carry) -> str | None:
    """Returns why the engine must not carry this out."""
    if not (
        {head, *carry.waits} <= old.entrypoint.nodes.keys()
        and {carry.target, *carry.waits.values()} <= new.entrypoint.nodes.keys()
    ):
        return "it names a graph node that does not exist"
    whole = _with_all_overrides(carry)
    if not {*whole.renamed.values()} <= {*whole.unbound}:
        return "it renames a variable without unbinding it"
    try:
        for setup in (carry.setup, whole.setup):
            if new.programs.module.statements(setup.program).place_count > len(setup.places):
                return "its program names a line that it does not list"
    except InvalidProgram:
        return "its program is invalid"
    kept = [(name, name) for name in sorted(old.entrypoint.types.keys() - carry.unbound)]
    kept += (pair for each in (carry.renamed, *(x.kept for x in carry.overrides.values())) for pair in each.items())
    return next(filter(None, (_kept_value(old, source, new, name) for name, source in kept)), None)


def _with_all_overrides(carry: Carry) -> Carry:
    merged = Override({}, {}, {}, {}, ())
    for each in carry.overrides.values():
        merged.renamed.update(each.renamed)
        merged.statements.update(each.statements)
    return carry.with_override(merged)


def _kept_value(old: Plan, source: str, new: Plan, name: str) -> str | None:
    if source not in old.entrypoint.types or name not in new.entrypoint.types:
        return None
    if old.entrypoint.types[source].masked and not new.entrypoint.types[name].masked:
        return f"`{name}` would lose its mask"
    # The engine checks each run's inputs against their declared types.
    is_input = source in old.programs.module.definitions.inputs and name in new.programs.module.definitions.inputs
    if is_input or fits(recorded_type(old, source) or "any", recorded_type(new, name) or "any"):
        return None
    return f"`{name}` would keep a value of another type"
