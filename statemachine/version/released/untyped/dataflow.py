"""The reads and writes of a statement, and the arguments that version 3 computes again after a `set`."""

import json
from collections.abc import Iterable
from itertools import zip_longest
from typing import Any, override

from konik.api.programs import tree
from konik.api.programs.walker import Code
from konik.statemachine.plan.dataflow import OUTCOME, Dataflow, NameWrite, Preamble, _Point, local_name
from konik.statemachine.version.released.untyped.lists import as_lists, lists_in
from konik.statemachine.version.released.untyped.search import UntypedSearch


class UntypedDataflow(Dataflow):
    search = UntypedSearch()

    @override
    def omissions(self, node_name: str, name: str) -> tuple[bool, bool]:
        origins = self.origins(node_name, name)
        has_call = any('["function",' in each for each in origins)
        has_parts = any(each.count('["temporary", ""]') > 1 for each in origins)
        return has_call, has_parts

    @override
    def anonymous(self, code: Any) -> Any:
        match code:
            case tree.Node():
                return self.anonymous(as_lists(code))
            case ["var", str(name)] if name in self.temporaries:
                return ["temporary", local_name(name)]
            case list():
                return [self.anonymous(part) for part in code]
            case dict():
                return {key: self.anonymous(part) for key, part in code.items()}
        return code

    @override
    def _next_of(self, iterator: tree.Expression) -> Code:
        return ["next", iterator]

    @override
    def _assignment(self, target: tree.Assignable, value: Code) -> _Point:
        return super()._assignment(as_lists(target), value)

    @override
    def _summary(self, code: Code) -> _Point:
        return super()._summary(as_lists(code))

    @override
    def _scan(self, code: Any, point: _Point) -> None:
        match code:
            case ["var", str(name)]:
                point.reads.add(name)
                point.passed_on.add(name)
            case ["output", _] | ["caught"]:
                point.reads.add(OUTCOME)
            case ["assign" | "let" | "for" | "advance", target, value, *rest]:
                self._scan_target(target, value, point)
                self._scan([value, rest], point)
            case ["try", body, list(handlers), otherwise, final] if all(type(each) is list for each in handlers):
                self._scan([body, [["let", *each[1:]] for each in handlers], otherwise, final], point)
            case dict():
                for part in code.values():
                    self._scan(part, point)
            case list():
                for part, following in zip_longest(code, code[1:]):
                    self._scan(
                        part, _Point(point.reads, set(), point.writes) if self._is_dead_end(part, following) else point
                    )

    @override
    def _is_dead_end(self, statement: Any, following: Any) -> bool:
        match statement, following:
            case (["log", *_], _) | (["assign", _, ["tuple", *_]], ["try", [["log", _, ["binary", "%", *_]]], *_]):
                pass
            case ["assign", ["var", str(name)], _], _ if self._mentions[name] == 1:
                pass
            case _:
                return False
        return not any(part[:1] in (["let"], ["method"], ["function"]) for part in lists_in(statement))

    @override
    def _scan_target(self, target: Any, value: Any, point: _Point) -> None:
        names, pending = [], [target]
        while pending:
            match pending.pop():
                case ["var", str(name)]:
                    names.append(name)
                case ["unpack" | "star", *parts]:
                    pending += parts
                case other:
                    self._scan(other, point)
        if names:
            origin = json.dumps(assignment := tuple(self.anonymous([target, value])))
            point.writes += [NameWrite(name, origin, True, assignment, '["output"' in origin) for name in names]


def after_change(preamble: Preamble, names: Iterable[str]) -> Preamble | None:
    """Returns the assignments that depend on these names, if running only those again gives the right arguments."""
    changed, targets, statements = set(names), preamble.targets, []
    for number, statement in enumerate(preamble.statements):
        parts = [part for part in lists_in(as_lists(statement.value)) if part and isinstance(part[0], str)]
        reads = {part[1] for part in parts if part[0] == "var" and len(part) > 1 and isinstance(part[1], str)}
        if not changed.isdisjoint(reads):
            needs_outcome = any(part[0] in ("output", "caught") for part in parts)
            # Running it again would need a step's result, or would read a value that these statements have
            # overwritten.
            if needs_outcome or not reads.isdisjoint(targets[number:]) or targets.count(targets[number]) > 1:
                return None
            changed.add(targets[number])
            statements.append(statement)
    return Preamble(preamble.position, statements, preamble.is_masked) if statements else None
