"""Converts programs between the tree and their stored JSON.

Parsing checks nothing, so give it only JSON that the compiler has written or the linker has accepted.
"""

import json
from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial
from operator import call
from typing import Any, Final, cast, get_args, get_origin

from msgspec.structs import fields

from konik.api.programs import tree
from konik.api.programs.tree import Block, Expression, Form, Json, Literal, Node
from konik.api.programs.walker import Code


def _forms(base: type[Node]) -> dict[object, type[Form]]:
    forms = [each for each in vars(tree).values() if isinstance(each, type) and issubclass(each, Form)]
    return {tag: each for each in forms if (tag := each.__struct_config__.tag) and base in each.__mro__}


EXPRESSIONS: Final = _forms(tree.Computation)
TARGETS: Final = _forms(tree.Assignable)
STATEMENTS: Final = _forms(tree.Statement)
_ENCODINGS: Final = {
    "encode loosely": tree.EncodeLoosely,
    "encode with zones": tree.EncodeWithZones,
    "encode with marks": tree.EncodeWithMarks,
    "encode as final": tree.EncodeAsFinal,
    "encode as valid": tree.EncodeAsValid,
    "encode as final and valid": tree.EncodeAsFinalAndValid,
}


def parse_block(text: str) -> Block:
    """Parses the program of a program node. An empty string is a program that does nothing."""
    return _block(json.loads(text or "[]"))


def parse_argument(text: str) -> tree.Encode:
    """Parses the program of a VariableAssignment."""
    tag, *parts = json.loads(text)
    return _form(_ENCODINGS.get(tag, tree.Encode), parts)


def comparable_argument(text: str) -> tree.Encode:
    """Like `parse_argument`, to compare two versions. Before language 9, a plain `Encode` stood for these variants."""
    code = parse_argument(text)
    is_variant = isinstance(code, tree.EncodeWithZones | tree.EncodeWithMarks)
    return tree.Encode(code.value, code.described) if is_variant else code


def parse_functions(module: Json) -> dict[str, tree.FunctionDefinition]:
    """Returns the functions in a module's decoded JSON, by id."""
    return {function_id: parse_function(entry) for function_id, entry in module.get("functions", {}).items()}


def parse_function(entry: Json) -> tree.FunctionDefinition:
    return _form(tree.FunctionDefinition, [entry["parameters"], entry["body"], entry.get("defaults", {})])


def dump(code: Code, lower: Callable[[Node], Node | Literal] | None = None) -> str:
    """Returns the stored text. `lower` replaces each node that is not a form, in the order of the text."""

    def convert(node: Node) -> Json:
        return stored(node) if lower is None or isinstance(node, Form) else lower(node)

    return json.dumps(code, default=convert, separators=(",", ":"))


def stored(node: Node) -> Json:
    """Returns the JSON of a form, in which the children are still nodes. It suits `json.dumps` as `default`."""
    match node:
        case tree.ModelField(keywords, default):
            return {"keywords": keywords, **({"default": default[0]} if default else {})}
        case tree.FunctionDefinition(parameters, body, defaults):
            return {"parameters": parameters, "body": body, **({"defaults": defaults} if defaults else {})}
        case tree.UnknownForm(elements):
            return elements
        case tree.Variadic():
            *fixed, last = node.parts()
            return [node.__struct_config__.tag, *fixed, *cast(Sequence[object], last)]
        case Form():
            tag = node.__struct_config__.tag
            return [tag, *node.parts()] if tag else list(node.parts())
    raise TypeError(f"{node!r} is not part of a stored program")


def _form[F: Form](kind: type[F], parts: list[Json]) -> F:
    parsers = _field_parsers(kind)
    if issubclass(kind, tree.Variadic):
        fixed = len(parsers) - 1
        parts = [*parts[:fixed], parts[fixed:]]
    return kind(*map(call, parsers, parts, strict=False))


def _tagged(forms: Mapping[object, type[Form]], node: Json) -> Any:
    if type(node) is not list:
        return node
    if node[:2] == ["comprehension", "dict"]:
        return tree.Comprehension("dict", _pair(node[2]), [_form(tree.ForClause, each) for each in node[3]])
    return _form(forms[node[0]], node[1:]) if node[0] in forms else tree.UnknownForm(node)


_expression: Final = partial(_tagged, EXPRESSIONS)


def _block(nodes: Json) -> Block:
    return list(map(partial(_tagged, STATEMENTS), nodes))


def _pair(node: Json) -> tree.Pair:
    key = _expression(node[0])
    return tree.Pair(key, None if isinstance(key, tree.Star) else _expression(node[1]))


def _model_field(entry: Json) -> tree.ModelField:
    return tree.ModelField(entry["keywords"], [_expression(entry["default"])] if "default" in entry else [])


_PARSERS: Final[dict[object, Callable[[Json], object]]] = {
    Expression: _expression,
    Expression | tree.Pair: _expression,
    Block: _block,
    tree.Assignable: partial(_tagged, TARGETS),
    tree.Assignable | None: partial(_tagged, TARGETS),
    str | tree.FormatField: partial(_tagged, _forms(tree.FormatField)),
    tree.ForClause: partial(_form, tree.ForClause),
    tree.ExceptClause: partial(_form, tree.ExceptClause),
    tree.Pair: _pair,
    tree.ModelField: _model_field,
}
"""By the annotation of a field. In JSON alone, the variable `x` looks like the arguments of `f("var", "x")`."""


@cache
def _field_parsers(kind: type[Form]) -> list[Callable[[Json], object]]:
    return [_parser(each.type) for each in fields(kind)]


def _parser(annotation: object) -> Callable[[Json], object]:
    if annotation in _PARSERS:
        return _PARSERS[annotation]
    if get_origin(annotation) not in (Sequence, Mapping):
        return lambda data: data
    parse = _parser(get_args(annotation)[-1])
    if get_origin(annotation) is Sequence:
        return lambda nodes: list(map(parse, nodes))
    return lambda nodes: {name: parse(each) for name, each in nodes.items()}
