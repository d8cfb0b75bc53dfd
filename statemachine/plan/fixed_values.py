"""Finds the expressions of a workflow that have one value for a whole run."""

from collections.abc import Iterable
from typing import Final

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs import tree
from konik.api.programs.walker import Code, closure, contains, find, names_in, walk
from konik.statemachine.plan.node_code import code_of

_VARYING: Final = (tree.StepOutput, tree.Caught, tree.BranchIndex, tree.FunctionCall, tree.SharedConstant, tree.Local)
_CONVERSIONS: Final = ("datetime.timedelta", "decimal.Decimal", "float", "int", "round", "str")


class FixedValues:
    """A name is fixed if it is an input or is assigned once from fixed values, and no code can change its object."""

    def __init__(self, spec: WfSpec, inputs: Iterable[str]) -> None:
        self._values: dict[str, list[tree.Expression]] = {name: [None] for name in inputs}
        changed = list[str]()
        for part in walk([code_of(node) for each in spec.thread_specs.values() for node in each.nodes.values()]):
            match part:
                case tree.Assign(tree.Var(name), value):
                    self._values.setdefault(name, []).append(value)
                case tree.Assign(target) | tree.Let(target) | tree.For(target) | tree.Advance(target):
                    changed += names_in(target)
                case tree.MethodCall(owner) | tree.InPlaceOp(_, owner):
                    changed += names_in(owner)
                case tree.Delete() | tree.FunctionCall() | tree.BuiltInCall("random.shuffle"):
                    changed += names_in(part)
        # An object can also belong to the names from which it was taken.
        self._changed = self._with_sources(changed)

    def is_fixed(self, code: Code) -> bool:
        names = self._with_sources(names_in(code))
        values = [self._values.get(name, []) for name in names]
        if not names.isdisjoint(self._changed) or any(len(each) != 1 for each in values):
            return False
        calls = find([code, values], tree.BuiltInCall)
        return not contains([code, values], *_VARYING) and all(each.name in _CONVERSIONS for each in calls)

    def _with_sources(self, names: list[str]) -> set[str]:
        return set(closure(names, lambda name: names_in(self._values.get(name))))
