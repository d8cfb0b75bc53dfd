"""Finds the fields and enum members that one version has written, and that another would read as something else.

A run needs the consent `value:` if it has received such a value, or can still receive one from a call, an event or a
child. With such an enum member in an input, it stays. It also needs `value:` for a passed input whose parameter is
removed or swaps its name, and after a restart whose argument the edit can affect. A parent that has passed a renamed
input to a child, or starts or stops passing an optional one, needs `arguments:`.
"""

from collections.abc import Callable, Iterable, Iterator

from konik.api.programs import tree
from konik.api.programs.steps.kinds import Kind
from konik.statemachine.moves.analysis import reachability
from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.plan.node_code import code_of
from konik.statemachine.programs import class_changes


def of_events(old: Plan, new: Plan) -> set[str]:
    """Returns what would not arrive as itself from an event or interrupt that was queued for the old version."""
    if old.programs.document.get("classes") == new.programs.document.get("classes"):
        return set()
    return of_types(old, output_types(old, _steps(old, _reads_event)), new, _reads_event)


def _reads_event(step: NodePlan) -> bool:
    return step.traits.reads_event


def of_result(child: Plan, parent: Plan) -> set[str]:
    """Returns the fields and enum members of the child's result that would not arrive as themselves."""
    if not (child.semantics.can_be_retraced and parent.semantics.can_be_retraced):
        return set()
    exits = [code_of(each.node) for each in child.entrypoint.nodes.values() if each.kind == Kind.EXIT]
    types = map(_types_of, child.programs.search.walk(exits))
    return of_types(child, types, parent, lambda step: step.kind == Kind.WAIT_FOR_CHILD_WF)


def of_types(writer: Plan, types: Iterable[object], reader: Plan, is_read: Callable[[NodePlan], bool]) -> set[str]:
    """Only the classes that the reader gets from the steps that `is_read` selects count, also as renamed ones."""
    if not (written := classes_in(writer, types)):
        return set()
    steps = _steps(reader, is_read)
    read, document = sorted(classes_in(reader, output_types(reader, steps))), reader.programs.document
    old, new = (each.programs.module.definitions.classes for each in (writer, reader))
    fields = class_changes.doubts(
        writer.programs.document, document | {"classes": {id: document["classes"][id] for id in read}}
    )
    members = class_changes.misread_members(old, {id: new[id] for id in read})
    return {
        *(each.name for each in fields if each.is_misread and each.class_id in written),
        *(f"{each.cls.name}.{each.name}" for each in members if each.cls.id in written),
    }


def output_types(plan: Plan, steps: Iterable[reachability.Position]) -> Iterator[object]:
    """Yields the types as which the code reads the outputs of these steps."""
    for spec, name in steps:
        nodes = plan.threads[spec].nodes
        for edge in nodes[name].edges:
            outputs = plan.programs.search.find(code_of(nodes[edge.sink].node), tree.StepOutput)
            yield from (each.described for each in outputs)


def _types_of(node: tree.Node) -> tree.Json:
    if isinstance(node, tree.Encode | tree.StepOutput | tree.EncodedConstant):
        return node.described
    return node.field_types if isinstance(node, tree.Validate) else None


def classes_in(plan: Plan, types: Iterable[object]) -> set[str]:
    """Returns the ids of the classes that the descriptions of types name, also through fields."""
    classes, found, pending = plan.programs.document.get("classes", {}), set[str](), list(types)
    for part in pending:
        match part:
            case ["record" | "enum", str(id), *options] if id in classes and id not in found:
                found.add(id)
                pending += classes[id].get("fields"), *options
            case list():
                pending += part
            case dict():
                pending += part.values()
    return found


def _steps(plan: Plan, is_read: Callable[[NodePlan], bool]) -> Iterator[reachability.Position]:
    return ((spec, it.name) for spec, each in plan.threads.items() for it in each.nodes.values() if is_read(it))
