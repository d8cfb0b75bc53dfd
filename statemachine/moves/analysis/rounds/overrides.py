"""Plans for the runs in which an operator has set a variable.

Such a variable keeps its value, and so does a variable whose first value reads it after a step.
"""

from collections import defaultdict
from collections.abc import Iterator

from konik.statemachine.moves.analysis.rounds import counterparts, kept_values
from konik.statemachine.moves.analysis.rounds.carry import Override, Remark
from konik.statemachine.moves.analysis.rounds.code import plain_name
from konik.statemachine.moves.analysis.rounds.first_values import FirstValues
from konik.statemachine.moves.analysis.rounds.graph import Point
from konik.statemachine.moves.analysis.rounds.paired_edits import PairedEdits
from konik.statemachine.moves.analysis.rounds.transfer import HeapTransfer
from konik.statemachine.moves.analysis.rounds.variables import Variables


def overrides(names: Variables, edits: PairedEdits, transfer: HeapTransfer) -> Iterator[tuple[str, Override]]:
    """Yields one for each old variable whose being set makes a difference."""
    sources = counterparts.variables(names.before, names.after, renames_constants=True) | names.sources
    heirs = {source: name for name, source in sources.items()}
    dependents = defaultdict[str | None, list[str]](list)
    for name in names.computed:
        read = {sources.get(each) for each in _read_after_steps(names.after, name)}
        read.update(_read_after_steps(names.before, sources[name]) if name in sources else ())
        for variable in read | {sources.get(name)}:
            dependents[variable].append(name)
    for variable in names.old.variables:
        names.old.version.budget.spend(len(names.old.variables))
        kept, remarks = dict[str, str](), list[Remark]()
        for name in dependents[variable]:
            if not (obstacles := _obstacles(names, variable, sources.get(name), name)):
                kept[name] = sources[name]
                remarks += edits.if_kept(sources[name], name)
            elif name in names.new.live:
                remarks += obstacles
        if (heir := heirs.get(variable)) is None:
            remarks += names.losses_if_set({variable})
        else:
            remarks += names.bypasses_if_set(variable, heir, [each for each in names.computed if each not in kept])
            if heir in names.kept and names.before.is_constant(variable):
                kept[heir] = variable  # It stays in the heap anyway, but would be reported as recomputed.
        if any(override := transfer.override(variable, kept, remarks)):
            yield variable, override


def _obstacles(names: Variables, variable: str, source: str | None, name: str) -> list[Remark]:
    """Returns why the new `name` cannot keep the value of `source`."""
    if source is not None:
        return list(kept_values.problems(names.before, source, names.after, name, f"`{plain_name(name)}`"))
    text = f"an operator has set `{plain_name(variable)}`, and this new line reads it. Move the line into the loop"
    return [Remark(text, names.after[name].place)]


def _read_after_steps(first: FirstValues, name: str) -> set[str]:
    """Returns the variables that an operator can have set before the name's first value has read them."""
    graph = first.loop.version.graph

    def has_waited(variable: str, reader: Point) -> bool:
        earlier = graph.predecessors
        between = graph.reach(earlier[reader], lambda point: () if variable in point.certain else earlier[point])
        return any(each.kind == "step" for each in between)

    return {each for point in first[name].points for each in point.reads if has_waited(each, point)}
