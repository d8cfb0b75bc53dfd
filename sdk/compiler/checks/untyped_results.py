"""Refuses code that takes a part of a step's result for a record, although the result's type declares none there.

Such a record cannot be sent, so the result would be lost after the task has done its work.
"""

from collections import defaultdict
from enum import Enum
from typing import Final

from konik.api.programs import tree, walker
from konik.sdk.compiler import catalog, ir
from konik.sdk.compiler.checks.sent_values import parts_of
from konik.sdk.compiler.translation.masking import Flow
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.values.codec.tags import KEPT_CLASSES
from konik.sdk.values.losses import JSON_SCALARS
from konik.sdk.values.type_json import ModuleTypes
from konik.sdk.values.type_tree import UNKNOWN, Type, without_none

_PLAIN_ATTRIBUTES: Final = catalog.ATTRIBUTES.union(*map(dir, (*JSON_SCALARS, *KEPT_CLASSES.values(), list)))


def check(to: Translator) -> None:
    nodes = list(walker.walk(to.bodies()))
    members = (member for kind in to.module.class_ids if issubclass(kind, Enum) for member in kind)
    known = _PLAIN_ATTRIBUTES.union(*(dir(type(member)) + dir(member) for member in members))
    reads = [node for node in nodes if isinstance(node, tree.Attribute) and node.name not in known]
    if not reads:
        return
    results = _Results(to)
    # A test of the class may keep plain data from the code that reads the field.
    if any(results.type_of(operand) == "any" for node in nodes for operand in _tested_by(node)):
        return
    for read in reads:
        if id(read) in to.sites and results.type_of(read.owner) == "any":
            _, _, refuse = to.sites[id(read)]
            raise refuse(
                f"this value has no field {read.name}, because it is an untyped part of a result, which can hold only "
                "plain data. Declare its class in the result's annotation, as with a TypedDict or a dataclass"
            )


def _tested_by(node: tree.Node) -> list[tree.Node]:
    match node:
        case tree.IsInstance() | tree.BuiltInCall("type" | "hasattr" | "getattr" | "konik.has_own"):
            return list(walker.children(node))
        case tree.Attribute(_, "__class__"):
            return list(walker.children(node))
        case _:
            return []


class _Results:
    """Follows the results of steps through variables that have one value, which no code changes."""

    def __init__(self, to: Translator) -> None:
        self._types = ModuleTypes(to.module.classes)
        flows = defaultdict[ir.Variable, list[Flow]](list)
        for flow in to.masking.assignments:
            flows[flow.variable].append(flow)
        changed = {*to.masking.changed(to.masking.mutations), *to.inputs}
        self._flows = {
            variable: found[0] for variable, found in flows.items() if len(found) == 1 and variable not in changed
        }

    def type_of(self, code: walker.Code, seen: tuple[ir.Variable, ...] = ()) -> Type:
        """The declared type of a result or of its part, and UNKNOWN for any other expression."""
        match code:
            case ir.Output():
                return without_none(self._types.parse(code.described))
            case ir.Sensitivity(inner):
                return self.type_of(inner, seen)
            case tree.Item(owner) | tree.MethodCall(owner, "get", [_]):
                return _item_of(self.type_of(owner, seen))
            case ir.Variable() if code not in seen and (flow := self._flows.get(code)) and flow.path is not None:
                found = self.type_of(flow.value, (*seen, code))
                for _ in flow.path:
                    found = _element_of(found)
                return found
            case _:
                return UNKNOWN


def _item_of(collection: Type) -> Type:
    _, item = parts_of(collection)
    return without_none(item)


def _element_of(collection: Type) -> Type:
    """What a loop or an unpacking gets. For a dict, that is its keys."""
    key, item = parts_of(collection)
    return without_none(item if key == UNKNOWN else key)
