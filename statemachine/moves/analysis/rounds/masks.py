# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Checks that a kept value keeps its mask.

Only the workflow's own variables record a mask. A program is masked as a whole, so a helper's variable or a temporary
can be in masked programs only because a secret is used next to it.
"""

from itertools import product

from konik.api.programs import tree
from konik.api.programs.walker import Code, walk
from konik.statemachine.moves.analysis.rounds.code import plain_name
from konik.statemachine.moves.analysis.rounds.graph import Point, expressions_in, with_branches
from konik.statemachine.moves.analysis.rounds.loops import Loop, Version
from konik.statemachine.plan import disclosures
from konik.statemachine.plan.mask_tables import MaskTable
from konik.statemachine.plan.value_flows import Source


def is_masked(loop: Loop, name: str) -> bool:
    """A name without a recorded mask counts if all code that assigns it is masked, and nothing shows it."""
    version, plan = loop.version, loop.version.plan
    if name in plan.entrypoint.types:
        return plan.entrypoint.types[name].masked
    if not plan.programs.has_masks:
        return False
    graph = version.graph
    earlier = graph.reach([loop.head], lambda point: () if name in point.certain else graph.predecessors[point])
    writers = [
        each for each in with_branches(earlier) if name in each.writes and each.kind == "statement" and not each.is_idle
    ]
    is_computed = any(
        x.reads - {name} or version.objects.functions[x] or x in version.objects.unrepeatable for x in writers
    )
    is_declared = _is_declared(plan.programs.flows.table, name)
    may_be_masked = (is_declared or is_computed) and all(each.node.node.nop.masked for each in writers)
    return may_be_masked and not _is_shown(version, name, loop.head)


def disclosure(old: Loop, source: str, new: Loop, name: str, subject: str) -> str | None:
    """Returns what the new code would show of the value."""
    before, after = old.version.plan, new.version.plan
    if not before.programs.has_masks or name == new.version.stack:
        return None
    olds = before.programs.flows.sources(source, (before.entrypoint.name, old.head.node.name))
    news = after.programs.flows.sources(name, (after.entrypoint.name, new.head.node.name))
    if is_masked(old, source) and not is_masked(new, name) and _has_masked_origin(old, source, olds):
        return disclosures.would_show(subject)
    old.version.budget.spend(10 * len(olds) * len(news))
    same = ((a, b) for a, b in product(olds, news) if (a.kind, a.name) == (b.kind, b.name))
    return next(filter(None, (disclosures.disclosure(before, a, after, b) for a, b in same)), None)


def _is_shown(version: Version, start: str, head: Point) -> bool:
    """Returns whether the value, or one that is computed from it, reaches an unmasked program, argument or variable."""
    types, pending = version.plan.entrypoint.types, [(start, head)]
    seen = set(pending)
    for name, point in pending:
        onward = [(name, each) for each in (point.failing if name in point.certain else point.successors)]
        version.budget.spend(2 + len(onward))
        if name in point.reads:
            version.budget.spend(point.size)
            onward += ((name, branch.points[0]) for branch in point.branches)
            if _reads_whole(_unmasked_code(point), name):
                return True
            match point.code:
                case tree.Assign(tree.Var(target), value) if _reads_whole(value, name):
                    if target not in types:
                        onward += ((target, each) for each in point.following)
                    elif not types[target].masked:
                        return True
        pending += (each for each in onward if each not in seen)
        seen.update(onward)
    return False


def _unmasked_code(point: Point) -> Code:
    if point.kind == "step":
        return expressions_in(*(each for each in point.node.node.task.variables if not each.masked))
    return None if point.node.node.nop.masked else point.code


def _reads_whole(code: Code, name: str) -> bool:
    """Unmasked code may read the other fields of a record with a masked field."""
    return tree.Var(name) in walk(code, descend=lambda form: not isinstance(form, tree.Attribute | tree.Item))


def _is_declared(table: MaskTable | None, name: str) -> bool:
    return table is not None and any(each.endswith(f".{plain_name(name)}") for each in table.declared)


def _has_masked_origin(loop: Loop, name: str, sources: list[Source]) -> bool:
    version, flows = loop.version, loop.version.plan.programs.flows
    if name in version.plan.entrypoint.types or flows.table is None:
        return True
    if any(any(flows.fields[each].values()) if each in flows.fields else flows.masked[each] for each in sources):
        return True
    return any(flows.table.declared.values()) and _follows_declaration(version, flows.table, name, loop.head)


def _follows_declaration(version: Version, table: MaskTable, start: str, head: Point) -> bool:
    """Returns whether the value can be computed from something whose annotation is masked."""
    types, objects = version.plan.entrypoint.types, version.objects
    if any(shapes and name not in types for name, shapes in table.declared.items()):
        return True  # The table does not say which temporaries hold a helper's masked result.
    pending = [(start, head)]
    seen = set(pending)
    for name, at in pending:
        if name in types:
            if types[name].masked:
                return True
            continue
        for point in version.graph.predecessors[at]:
            needed = {name} - point.certain if at not in point.failing else {name}
            if version.affects(version.changes([point]), name, at):
                if objects.constants[point] or objects.unrepeatable.get(point) == "an exception":
                    return True  # Other code can have put a secret into these.
                needed |= point.reads
            version.budget.spend(3 + len(needed))
            pending += (found := [(each, point) for each in sorted(needed) if (each, point) not in seen])
            seen.update(found)
    return False
