"""The analyses of a plan that is cached before `TYPED_ANALYSES` is active."""

import re
from typing import Any, Final, override

from konik.api.programs.walker import Code
from konik.statemachine.plan.batch_uses import BatchUses
from konik.statemachine.plan.clauses import Clauses
from konik.statemachine.plan.programs import Programs
from konik.statemachine.plan.usages import Usages
from konik.statemachine.version.released.untyped.conditions import UntypedConditions
from konik.statemachine.version.released.untyped.dataflow import UntypedDataflow
from konik.statemachine.version.released.untyped.lists import as_lists, lists_in, names_in
from konik.statemachine.version.released.untyped.search import UntypedSearch
from konik.statemachine.version.released.untyped.value_flows import UntypedValueFlows

_UNDO: Final = re.compile(r'\["method",\["var","%undo-[^"]*"\],"append",')
"""The call that the compiler writes for `undo`."""
_HANDOVER: Final = re.compile(
    r'\["do",\["method",\["var","%undo-[^"]*"\],"extend",\[(\["var","%undo-[^"]*"\])\],\{\}\]\],'
    r'\["do",\["method",\1,"clear",\[\],\{\}\]\],'
)
"""The statements with which a compiled branch gives its compensations to its parent, directly before its EXIT."""


class UntypedClauses(Clauses):
    @override
    def registers_undo(self, node: str) -> bool:
        return _UNDO.search(self._nodes[node].nop.program) is not None


class UntypedUsages(Usages):
    @override
    def _split(self, statement: Code) -> tuple[list[str], Code]:
        names = names_in([lists := as_lists(statement)])
        for part in lists_in(lists):
            if part[:1] in (["var"], ["local"], ["at"], ["exit"]):
                del part[1:]
        return names, lists


class UntypedBatchUses(BatchUses):
    search = UntypedSearch()

    @override
    def _carries(self, code: Code, carriers: frozenset[str]) -> bool:
        return _carries(as_lists(code), carriers)


class UntypedPrograms(Programs):
    search = UntypedSearch()
    batch_uses = UntypedBatchUses()
    _clauses_class = UntypedClauses
    _conditions_class = UntypedConditions
    _dataflow_class = UntypedDataflow
    _flows_class = UntypedValueFlows
    _usages_class = UntypedUsages

    @override
    def _cut_handover(self, text: str) -> str:
        return _HANDOVER.sub("", text or "[]")


def _carries(code: Any, carriers: frozenset[str]) -> bool:
    match code:
        case ["var", str(name)]:
            return name in carriers
        case ["call", "len" | "bool" | "any" | "all", *_] | ["compare" | "isinstance", *_] | ["unary", "not", _]:
            return False
        case ["item", _, int() | ["slice", int(), _, _] | ["slice", _, int(), _]]:
            return False
        case ["choose", _, *parts] | [*parts]:
            return any(_carries(each, carriers) for each in parts)
        case dict():
            return any(_carries(each, carriers) for each in code.values())
    return False
