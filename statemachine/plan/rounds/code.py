"""Programs as trees in which each statement, expression and target is a tuple.

In JSON, the variable `x` looks like the arguments of `f("var", "x")`. Here the first is a tuple and the second a list.
"""

import json
from collections.abc import Callable, Iterator
from hashlib import blake2b
from itertools import chain, repeat
from typing import Any, Final, TypeAlias

from konik.statemachine.plan.dataflow import OUTCOME, local_name
from konik.statemachine.programs.linker.linking import starred

Code: TypeAlias = Any

_PARTS: Final = {
    "advance": "eel",
    "call": "-le",
    "comprehension": "-ec",
    "constant": "-",
    "dict": "p",
    "encode": "e-",
    "exception": "-l",
    "for": "eel",
    "function": "-le",
    "if": "el",
    "initialize exception": "el",
    "isinstance": "e-",
    "keywords": "-P-",
    "lambda": "-e",
    "method": "e-le",
    "model": "-em-",
    "output": "-",
    "try": "lhl",
    "validate": "-e-",
    "which": "e-",
    "while": "el",
}
"""The parts of each form that has more than expressions. The last letter repeats.

`e` is an expression or a dict of them, `l` a list of those, `p` a key with its value, `P` a list of those, `m` the
fields of a model, and `-` is no code.
"""
_ROWS: Final = {"c": "eel", "h": "-el"}
"""The parts of each clause of a comprehension, and of each `except` clause."""


def parse(node: Any, kind: str = "e") -> Code:
    """Converts JSON that the linker has accepted."""
    if kind == "-" or type(node) not in (list, dict):
        return node
    if kind == "m":
        return {name: each | parse({k: each[k] for k in each if k == "default"}) for name, each in node.items()}
    if type(node) is dict:
        return {name: parse(each) for name, each in node.items()}
    if kind in "lP":
        return [parse(each, "p" if kind == "P" else "e") for each in node]
    if kind == "p":
        return [parse(node[0]), None if starred(node[0]) else parse(node[1])]
    if kind in _ROWS:
        return [_parse_parts(row, _ROWS[kind]) for row in node]
    kinds = "-lc" if node[:2] == ["comprehension", "dict"] else _PARTS.get(node[0], "e")
    return node[0], *_parse_parts(node[1:], kinds)


def _parse_parts(parts: list[Any], kinds: str) -> list[Code]:
    return list(map(parse, parts, chain(kinds, repeat(kinds[-1]))))


def parts_of(code: Code) -> list[Code]:
    return list(code.values() if type(code) is dict else code if type(code) in (list, tuple) else ())


def forms_in(code: Code) -> Iterator[tuple[Any, ...]]:
    """Yields every statement, expression and target, from left to right."""
    pending = [code]
    while pending:
        if type(part := pending.pop()) is tuple:
            yield part
        pending += reversed(parts_of(part))


def names_in(code: Code) -> list[str]:
    return [form[1] for form in forms_in(code) if form[0] == "var"]


def rewritten(code: Code, change: Callable[[tuple[Any, ...]], Code]) -> Code:
    """Applies `change` to every form, from the inside, and leaves out the statements that only name a place."""
    if type(code) is dict:
        return {name: rewritten(each, change) for name, each in code.items()}
    if type(code) not in (list, tuple):
        return code
    parts = [rewritten(each, change) for each in code if type(each) is not tuple or each[0] != "at"]
    return change(tuple(parts)) if type(code) is tuple else parts


def plain_name(name: str) -> str:
    """Returns the name that the source has for a variable, and "" for a temporary of the compiler."""
    return local_name(name) if name.startswith("%") else name


def shape(code: Code, name_for: Callable[[str], object] = plain_name) -> str:
    """Returns a digest of the code that does not depend on how the compiler has numbered its names."""
    numbers: dict[str, int] = {}

    def anonymous(form: tuple[Any, ...]) -> Code:
        match form:
            case ("var" | "forget" as kind, *names):
                return kind, *map(name_for, names)
            case ("local", name):
                return "local", numbers.setdefault(name, len(numbers))
            case ("lambda", names, body):
                return "lambda", [numbers.get(each) for each in names], body
            case ("shared", _, value):
                return value
        return form

    return digest(rewritten(code, anonymous))


def digest(*parts: object) -> str:
    return blake2b(json.dumps(parts).encode(), digest_size=16).hexdigest()


class Accesses:
    """The names that code may read before it assigns them, those that it may assign, and those that it always does."""

    def __init__(self, code: Code) -> None:
        self.reads, self.writes, self.certain = set[str](), set[str](), set[str]()
        self._scan(code, self.certain)

    def _scan(self, code: Code, assigned: set[str]) -> None:
        match code if type(code) is tuple else None:
            case ("var", name):
                self.reads |= {name} - assigned
            case ("output", _):
                self.reads.add(OUTCOME)
            case ("forget", *names):
                self._store(("unpack", *(("var", name) for name in names)), assigned)
            case ("delete", target):
                self._scan(target, assigned)
                self._store(target, assigned)
            case ("assign" | "let" | "advance", target, value, *_):
                self._scan(value, assigned)
                self._store(target, assigned)
            case ("if" | "choose", test, then, otherwise):
                self._scan(test, assigned)
                assigned |= self._either([then, otherwise], assigned)
            case ("for", target, value, body, otherwise):
                self._scan(value, assigned)
                self._either([[("assign", target, None), *body], otherwise], assigned)
            case ("while", test, *blocks):
                self._scan(test, assigned)
                self._either(blocks, assigned)
            case ("and" | "or" | "lambda", first, *others):
                self._scan(first, assigned)
                self._either([others], assigned)
            case ("comprehension", _, element, clauses):
                self._either([[[[("assign", x, items), tests] for x, items, tests in clauses], element]], assigned)
            case ("try", body, handlers, otherwise, final):
                self._either([final], assigned)
                clauses = ([("assign", target, None), *block] for _, target, block in handlers)
                assigned |= self._either([body + otherwise, *clauses], assigned)
            case _:
                for part in parts_of(code):
                    self._scan(part, assigned)

    def _either(self, ways: list[Code], assigned: set[str]) -> set[str]:
        """Returns what is assigned at the end of every way that has an end."""
        ends = []
        for way in ways:
            self._scan(way, own := set(assigned))
            last = way[-1] if type(way) is list and way else None
            if type(last) is not tuple or last[0] not in ("raise", "break", "continue"):
                ends.append(own)
        return set.intersection(*ends) if ends else assigned

    def _store(self, target: Code, assigned: set[str]) -> None:
        match target:
            case ("var", name):
                self.writes.add(name)
                assigned.add(name)
            case ("unpack" | "star", *targets):
                for each in targets:
                    self._store(each, assigned)
            case _:
                self._scan(target, assigned)
