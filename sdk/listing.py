"""Writes a WfSpec's programs back as text that reads like Python.

Constants appear with their values, so two versions of a workflow differ in this text whenever they differ in behaviour.
Names that start with `%` are the compiler's temporaries.
"""

import json
from collections.abc import Iterator, Mapping, Sequence

from konik.api.programs import tree, walker
from konik.api.programs.serialization import parse_functions, stored
from konik.api.programs.tree import Expression
from konik.sdk.resources.modules import LANGUAGE_FUNCTION
from konik.sdk.values.type_json import verbatim_text

_BRACKETS = {"list": "[]", "tuple": "()", "set": "{}", "dict": "{}", "generator": "()"}


def module_lines(text: str) -> Iterator[str]:
    """The classes and functions of `WfSpec.module`."""
    module = json.loads(text)
    module.get("functions", {}).pop(LANGUAGE_FUNCTION, None)
    for id, entry in module["classes"].items():
        details = {key: value for key, value in entry.items() if value and key not in ("name", "kind", "fields")}
        yield f"class {id}: {entry['kind']} {json.dumps(details, ensure_ascii=False)}"
        for field in entry.get("fields", ()):
            others = {key: value for key, value in field.items() if key not in ("name", "type") and value is not True}
            yield f"  {field['name']}: {verbatim_text(field['type'])}" + (f" {json.dumps(others)}" if others else "")
    for id, function in parse_functions(module).items():
        defaults = function.defaults
        parameters = (
            f"{name}={expression(defaults[name])}" if name in defaults else name for name in function.parameters
        )
        yield from _block(f"def {id}({', '.join(parameters)})", function.body, ())
    yield from (f"input {name}: {verbatim_text(described)}" for name, described in module["variables"].items())


def statement_lines(statements: tree.Block, sinks: Sequence[str] = ()) -> Iterator[str]:
    """`sinks` are the nodes that the program's exits lead to."""
    for statement in statements:
        match statement:
            case tree.SetPlace():
                pass
            case tree.Exit(edge):
                yield f"-> {sinks[edge]}"
            case tree.Assign(target, value):
                yield f"{expression(target)} = {expression(value)}"
            case tree.Do(value):
                yield expression(value)
            case tree.Forget(names):
                yield f"forget {', '.join(names)}"
            case tree.If(test, body, otherwise) | tree.While(test, body, otherwise):
                word = "if" if isinstance(statement, tree.If) else "while"
                yield from _block(f"{word} {expression(test)}", body, sinks)
                yield from _block("else", otherwise, sinks)
            case tree.For(target, iterable, body, otherwise):
                yield from _block(f"for {expression(target)} in {expression(iterable)}", body, sinks)
                yield from _block("else", otherwise, sinks)
            case tree.Advance(target, iterator, exhausted):
                yield from _block(f"{expression(target)} = next({expression(iterator)}), or else", exhausted, sinks)
            case tree.Try(body, handlers, otherwise, final):
                yield from _block("try", body, sinks)
                for handler in handlers:
                    name = f" as {expression(handler.target)}" if handler.target else ""
                    yield from _block(f"except {', '.join(handler.classes)}{name}", handler.body, sinks)
                    yield from () if handler.body else ["  pass"]
                yield from _block("else", otherwise, sinks)
                yield from _block("finally", final, sinks)
            case _:
                word, *operands = stored(statement)
                yield f"{word} {_listed(operands)}" if operands else word


def _block(heading: str, statements: tree.Block, sinks: Sequence[str]) -> Iterator[str]:
    if statements or heading not in ("else", "finally"):
        yield f"{heading}:"
        yield from (f"  {line}" for line in statement_lines(statements, sinks))


def expression(code: walker.Code) -> str:
    match code:
        case tree.Var(name) | tree.Local(name) | tree.ClassObject(name):
            return name
        case tree.Let(target, value):
            return f"({expression(target)} := {expression(value)})"
        case tree.Display(items):
            return _listed(items).join(_BRACKETS[stored(code)[0]])
        case tree.Unpack(targets):
            return f"({_listed(targets)})"
        case tree.Star(starred) | tree.StarTarget(starred):
            return f"*{expression(starred)}"
        case tree.DictDisplay(pairs):
            return _listed(pairs).join("{}")
        case tree.Pair(key, value):
            return f"{expression(key)}: {expression(value)}"
        case tree.BinaryOp(symbol, left, right) | tree.Compare(symbol, left, right):
            return f"({expression(left)} {symbol} {expression(right)})"
        case tree.InPlaceOp(symbol, left, right):
            return f"({expression(left)} {symbol}= {expression(right)})"
        case tree.UnaryOp(symbol, value):
            return f"{symbol}{' ' if symbol == 'not' else ''}{expression(value)}"
        case tree.AndOp(operands) | tree.OrOp(operands):
            return (" and " if isinstance(code, tree.AndOp) else " or ").join(map(expression, operands)).join("()")
        case tree.Choose(test, then, otherwise):
            return f"({expression(then)} if {expression(test)} else {expression(otherwise)})"
        case tree.Item(owner, index):
            return f"{expression(owner)}[{expression(index)}]"
        case tree.SliceIndex(start, stop, step):
            return ":".join("" if each is None else expression(each) for each in (start, stop, step))
        case tree.Attribute(owner, name):
            return f"{expression(owner)}.{name}"
        case tree.MemberByName(kind, name):
            return f"{kind}.{name}"
        case tree.BuiltInCall(name, arguments, keywords) | tree.FunctionCall(name, arguments, keywords):
            return _call(name, arguments, keywords)
        case tree.MethodCall(owner, name, arguments, keywords):
            return _call(f"{expression(owner)}.{name}", arguments, keywords)
        case tree.New(kind, fields) | tree.Restore(kind, fields) | tree.Validate(kind, fields):
            return _call(kind, [], {name: each for name, each in fields.items() if name != tree.UNSET_KEY})
        case tree.NewException(kind, arguments):
            return _call(kind, arguments, {})
        case tree.LambdaExpression(names, body):
            return f"(lambda {', '.join(names)}: {expression(body)})"
        case tree.Comprehension(kind, element, clauses):
            return " ".join(map(expression, (element, *clauses))).join(_BRACKETS[kind])
        case tree.ForClause(target, iterable, conditions):
            return " if ".join((f"for {expression(target)} in {expression(iterable)}", *map(expression, conditions)))
        case tree.FString(parts):
            return "f" + repr("".join(each if isinstance(each, str) else _field(each) for each in parts))
        case tree.IsInstance(value, names):
            return f"isinstance({expression(value)}, {' | '.join(names)})"
        case tree.EncodedConstant(encoded, described):
            return f"<{verbatim_text(described)} {encoded}>"
        case tree.StepOutput(described):
            return f"<output as {verbatim_text(described)}>"
        case tree.Encode(value, described):
            return expression(value) + ("" if isinstance(described, str) else f" as {verbatim_text(described)}")
        case tree.ModelField():
            return expression(stored(code))
        case tree.Node():
            word, *rest = stored(code)
            return _call(word, rest, {}) if rest else f"<{word}>"
        case list():
            return _listed(code).join("[]")
        case dict():
            return ", ".join(f"{key!r}: {expression(value)}" for key, value in code.items()).join("{}")
        case _:
            return repr(code)


def _listed(items: Sequence[walker.Code]) -> str:
    return ", ".join(map(expression, items))


def _call(name: str, arguments: Sequence[walker.Code], keywords: Mapping[str, Expression]) -> str:
    named = (f"{keyword}={expression(value)}" for keyword, value in keywords.items())
    return f"{name}({', '.join((*map(expression, arguments), *named))})"


def _field(field: tree.FormatField) -> str:
    conversion = f"!{field.conversion}" if field.conversion else ""
    specification = "" if field.specification is None else f":{expression(field.specification)}"
    return f"{{{expression(field.value)}{conversion}{specification}}}"
