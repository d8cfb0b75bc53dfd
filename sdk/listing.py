"""Writes a WfSpec's programs back as text that reads like Python.

Constants appear with their values, so two versions of a workflow differ in this text whenever they differ in behaviour.
Names that start with `%` are the compiler's temporaries.
"""

import json
from collections.abc import Iterator, Sequence
from typing import Any

from konik.sdk.resources.machine_version import PROGRAMS, with_language
from konik.sdk.values.type_json import verbatim_text

_BRACKETS = {"list": "[]", "tuple": "()", "set": "{}", "dict": "{}", "generator": "()"}


def module_lines(text: str) -> Iterator[str]:
    """The classes and functions of `WfSpec.module`."""
    module = json.loads(with_language(text, PROGRAMS))  # The language version is no function of the workflow.
    for id, entry in module["classes"].items():
        details = {key: value for key, value in entry.items() if value and key not in ("name", "kind", "fields")}
        yield f"class {id}: {entry['kind']} {json.dumps(details, ensure_ascii=False)}"
        for field in entry.get("fields", ()):
            others = {key: value for key, value in field.items() if key not in ("name", "type") and value is not True}
            yield f"  {field['name']}: {verbatim_text(field['type'])}" + (f" {json.dumps(others)}" if others else "")
    for id, function in module["functions"].items():
        defaults = function.get("defaults", {})
        parameters = (
            f"{name}={expression(defaults[name])}" if name in defaults else name for name in function["parameters"]
        )
        yield from _block(f"def {id}({', '.join(parameters)})", function["body"], ())
    yield from (f"input {name}: {verbatim_text(described)}" for name, described in module["variables"].items())


def statement_lines(statements: Sequence[Any], sinks: Sequence[str] = ()) -> Iterator[str]:
    """`sinks` are the nodes that the program's exits lead to."""
    for statement in statements:
        match statement:
            case ["at", _]:
                pass
            case ["exit", edge]:
                yield f"-> {sinks[edge]}"
            case ["assign", target, value]:
                yield f"{expression(target)} = {expression(value)}"
            case ["do", value]:
                yield expression(value)
            case ["forget", *names]:
                yield f"forget {', '.join(names)}"
            case ["if" | "while" as word, test, body, otherwise]:
                yield from _block(f"{word} {expression(test)}", body, sinks)
                yield from _block("else", otherwise, sinks)
            case ["for", target, iterable, body, otherwise]:
                yield from _block(f"for {expression(target)} in {expression(iterable)}", body, sinks)
                yield from _block("else", otherwise, sinks)
            case ["advance", target, iterator, exhausted]:
                yield from _block(f"{expression(target)} = next({expression(iterator)}), or else", exhausted, sinks)
            case ["try", body, handlers, otherwise, final]:
                yield from _block("try", body, sinks)
                for classes, target, handler in handlers:
                    heading = f"except {', '.join(classes)}" + (f" as {expression(target)}" if target else "")
                    yield from _block(heading, handler or [["pass"]], sinks)
                yield from _block("else", otherwise, sinks)
                yield from _block("finally", final, sinks)
            case [word, *operands]:
                yield " ".join((word, *([_listed(operands)] if operands else [])))
            case _:
                pass


def _block(heading: str, statements: Sequence[Any], sinks: Sequence[str]) -> Iterator[str]:
    if statements or heading not in ("else", "finally"):
        yield f"{heading}:"
        yield from (f"  {line}" for line in statement_lines(statements, sinks))


def expression(code: Any) -> str:
    match code:
        case ["var" | "local" | "class", name]:
            return str(name)
        case ["let", target, value]:
            return f"({expression(target)} := {expression(value)})"
        case ["list" | "tuple" | "set" as kind, *items]:
            return _listed(items).join(_BRACKETS[kind])
        case ["unpack", *targets]:
            return f"({_listed(targets)})"
        case ["star", value]:
            return f"*{expression(value)}"
        case ["dict", *entries]:
            return ", ".join(f"{expression(key)}: {expression(value)}" for key, value in entries).join("{}")
        case ["binary" | "compare" | "inplace" as kind, symbol, left, right]:
            return f"({expression(left)} {symbol}{'=' if kind == 'inplace' else ''} {expression(right)})"
        case ["unary", symbol, value]:
            return f"{symbol}{' ' if symbol == 'not' else ''}{expression(value)}"
        case ["and" | "or" as word, *operands]:
            return f" {word} ".join(map(expression, operands)).join("()")
        case ["choose", test, then, otherwise]:
            return f"({expression(then)} if {expression(test)} else {expression(otherwise)})"
        case ["item", owner, index]:
            return f"{expression(owner)}[{expression(index)}]"
        case ["slice", *bounds]:
            return ":".join("" if each is None else expression(each) for each in bounds)
        case ["attribute", owner, name]:
            return f"{expression(owner)}.{name}"
        case ["member", kind, name]:
            return f"{kind}.{name}"
        case ["call" | "function", name, arguments, keywords]:
            return _call(name, arguments, keywords)
        case ["method", owner, name, arguments, keywords]:
            return _call(f"{expression(owner)}.{name}", arguments, keywords)
        case ["new", kind, fields] | ["restore" | "validate", kind, fields, _]:
            return _call(kind, [], fields)
        case ["exception", kind, arguments]:
            return _call(kind, arguments, {})
        case ["lambda", names, body]:
            return f"(lambda {', '.join(names)}: {expression(body)})"
        case ["comprehension", kind, element, clauses]:
            return _comprehension(kind, element, clauses)
        case ["fstring", *parts]:
            return "f" + repr("".join(each if isinstance(each, str) else _field(*each[1:]) for each in parts))
        case ["isinstance", value, names]:
            return f"isinstance({expression(value)}, {' | '.join(names)})"
        case ["constant", encoded, described]:
            return f"<{verbatim_text(described)} {encoded}>"
        case ["output", described]:
            return f"<output as {verbatim_text(described)}>"
        case ["encode", value, described]:
            return expression(value) + ("" if isinstance(described, str) else f" as {verbatim_text(described)}")
        case [word, *operands]:
            return _call(word, operands, {}) if operands else f"<{word}>"
        case _:
            return repr(code)


def _listed(items: Sequence[Any]) -> str:
    return ", ".join(map(expression, items))


def _call(name: str, arguments: Sequence[Any], keywords: dict[str, Any]) -> str:
    named = (f"{keyword}={expression(value)}" for keyword, value in keywords.items())
    return f"{name}({', '.join((*map(expression, arguments), *named))})"


def _comprehension(kind: str, element: Any, clauses: Sequence[Any]) -> str:
    parts = [": ".join(map(expression, element)) if kind == "dict" else expression(element)]
    for target, iterable, conditions in clauses:
        parts += [
            f"for {expression(target)} in {expression(iterable)}",
            *(f"if {expression(each)}" for each in conditions),
        ]
    return " ".join(parts).join(_BRACKETS[kind])


def _field(value: Any, conversion: str | None, spec: Any) -> str:
    suffix = (f"!{conversion}" if conversion else "") + ("" if spec is None else f":{expression(spec)}")
    return f"{{{expression(value)}{suffix}}}"
