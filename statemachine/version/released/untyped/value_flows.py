"""Follows values through nested lists. Each list and each scalar counts towards the limit of visits."""

import json
from collections.abc import Callable, Iterable
from typing import Any, override

from konik.api.programs import tree
from konik.api.programs.walker import Code
from konik.statemachine.plan.value_flows import _DRAWS, _NOTHING, _STORING_METHODS, Source, ValueFlows, _alias, _Parts
from konik.statemachine.version.released.untyped.lists import as_lists, lists_in


class UntypedValueFlows(ValueFlows):
    @override
    def _parsed(self, text: str, parse: Callable[[str], Code]) -> Any:
        return json.loads(text or "[]")

    @override
    def _parts_of(self, function: tree.FunctionDefinition) -> Iterable[Code]:
        return lists_in(as_lists(function))

    @override
    def _read(self, code: Any, contents: dict[str, _Parts]) -> _Parts:
        if (node := _as_node(code)) is not None:
            return super()._read(node, contents)
        found = _NOTHING
        match code:
            case ["assign" | "let" | "for" | "advance", target, value, *blocks]:
                self._assign(target, found := self._use(value, contents), contents)
                _alias(_as_node(target), _as_node(_root(value)), contents)
                self._read(["try", *blocks], contents)
            case ["try" | "while", *blocks]:
                self._read_optional(blocks, contents)
            case ["log", *parts]:
                self._reach(self._read(parts, contents), self._node.nop.masked)
                self._note("", code, self._node.nop.masked)
            case ["do" | "raise" | "assert", *parts]:
                self._use(parts, contents)
            case ["method", owner, name, *arguments] if name in _STORING_METHODS:
                self._assign(["item", owner, None], self._read(arguments, contents), contents)
                found = self._read(owner, contents)
            case list() | dict():
                for each in code.values() if type(code) is dict else code:
                    found |= self._read(each, contents)
                found |= {(Source("draw", self._place), "")} if self._may_draw(code) else _NOTHING
        self._spend(1 + len(found))
        return found

    @override
    def _may_draw(self, code: Any) -> bool:
        match code:
            case ["call", str(name), *_]:
                return name.startswith(_DRAWS)
            case ["function", str(id), *_]:
                return id in self._drawing
            case ["method", _, str(name), *_]:
                return any(id.endswith(f".{name}") for id in self._drawing)
        return False

    @override
    def _assign(self, target: Any, parts: _Parts, contents: dict[str, _Parts], is_added: bool = False) -> None:
        match target:
            case ["unpack" | "star", *targets]:
                for each in targets:
                    self._assign(each, parts, contents)
            case ["item" | "attribute" | "method", owner, key, *_]:
                super()._assign(tree.Item(owner, key), parts, contents)
            case _:
                super()._assign(_as_node(target), parts, contents, is_added)


def _as_node(code: Any) -> tree.Node | None:
    """Converts the lists that today's analysis treats in the same way. Their parts stay lists."""
    match code:
        case ["var" | "local" as kind, str(name)]:
            return tree.Var(name) if kind == "var" else tree.Local(name)
        case ["output", _] | ["caught"]:
            return tree.Caught()
        case ["attribute", owner, str(name)]:
            return tree.Attribute(owner, name)
        case ["at" | "exit" as kind, int(number)]:
            return tree.SetPlace(number) if kind == "at" else tree.Exit(number)
        case ["if", test, then, otherwise]:
            return tree.If(test, then, otherwise)
    return code if isinstance(code, tree.Node) else None


def _root(value: Any) -> Any:
    match value:
        case ["item" | "attribute" | "method", owner, *_]:
            return _root(owner)
    return value
