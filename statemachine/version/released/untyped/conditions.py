"""The names that a graph node reads, assigns and mutates."""

from typing import Any, override

from konik.api.pb.wf_spec_pb2 import Node
from konik.statemachine.plan.conditions import _MUTATORS, Conditions, _Effects
from konik.statemachine.version.released.untyped.lists import as_lists, lists_in, programs_of


class UntypedConditions(Conditions):
    @override
    def _analyse(self, node: Node) -> _Effects:
        programs, seen = list(programs_of(node)), set[str]()
        for code in programs:  # The loop appends the functions.
            called = _named("function", code) - seen
            programs += [as_lists(self._functions[name]) for name in called if name in self._functions]
            seen |= called
        return _effects(programs)


def _effects(code: Any) -> _Effects:
    effects, targets = _Effects(_named("var", code), set(), set()), []
    for part in lists_in(code):
        match part:
            case ["assign" | "let" | "for" | "advance" | "delete", target, *_]:
                targets.append(target)
            case ["method", changed, str(method), *_] if method in _MUTATORS:
                effects.mutated.update(_names(changed))
    while targets:
        match targets.pop():
            case ["var", str(name)]:
                effects.assigned.add(name)
            case ["unpack" | "star", *parts]:
                targets += parts
            case ["item" | "attribute" | "slice", changed, *_]:
                effects.mutated.update(_names(changed))
    return effects


def _names(code: Any) -> set[str]:
    """Returns the names in an expression. All locals of functions and comprehensions have the empty name."""
    return _named("var", code) | ({""} if _named("local", code) else set())


def _named(kind: str, code: Any) -> set[str]:
    return {part[1] for part in lists_in(code) if len(part) > 1 and part[0] == kind and isinstance(part[1], str)}
