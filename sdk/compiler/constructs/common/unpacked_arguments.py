"""`*` and `**` of a run's values, in the call of a task, a workflow or a helper. Its signature gives the shape.

add(*pair)      given = {**dict(zip(("a", "b"), pair))}, checked against the signature
                add(given["a"], given["b"])
"""

import ast
from inspect import Parameter, Signature

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common.arguments import Arguments, arguments_of
from konik.sdk.compiler.constructs.common.known_keywords import keywords_in
from konik.sdk.compiler.constructs.common.names import iterable_code
from konik.sdk.compiler.translation.operands import Computed, Known, Operand
from konik.sdk.compiler.translation.translator import Translator

_PLAIN = (Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY)


def has_unknown_keys(node: ast.Call, to: Translator) -> bool:
    return any(each.arg is None and keywords_in(each.value, to) is None for each in node.keywords)


def is_unpacking(node: ast.Call, to: Translator) -> bool:
    return any(isinstance(each, ast.Starred) for each in node.args) or has_unknown_keys(node, to)


def late_star(node: ast.Call) -> ast.Starred | None:
    """The `*xs` of `f(*xs, c=xs.pop())`. CPython unpacks an only positional argument after it has the keywords."""
    match node.args:
        case [ast.Starred() as star] if not all(isinstance(each.value, ast.Constant) for each in node.keywords):
            return star
        case _:
            return None


def keyword_values(node: ast.Call) -> list[ast.expr]:
    """A `**` copies its dict, which a later argument may change."""
    return [x.value if x.arg else ast.copy_location(ast.Dict([None], [x.value]), x) for x in node.keywords]


def arguments_for(signature: Signature, node: ast.Call, to: Translator) -> Arguments:
    """Like `arguments_of`. If the call unpacks a value, the run raises TypeError where Python would."""
    if not is_unpacking(node, to) or any(each.kind not in _PLAIN for each in signature.parameters.values()):
        return arguments_of(node, to)
    given, keywords = _by_name(signature, node, to), dict[str, Operand]()
    for name, parameter in signature.parameters.items():
        value: tree.Expression = tree.Item(given, name)
        if parameter.default is not parameter.empty:
            value = tree.Choose(tree.Compare("in", name, given), value, to.code(Known(parameter.default), node))
        keywords[name] = Computed(value)
    return Arguments([], keywords)


def _by_name(signature: Signature, node: ast.Call, to: Translator) -> ir.Variable:
    """Evaluates the arguments. Returns a variable with a dict that has each under its parameter's name."""
    star = late_star(node)
    first = star.value if star else ast.copy_location(ast.List(node.args, ast.Load()), node)
    saved = list(map(to.save, to.operands([first, *keyword_values(node)])))
    if star:
        saved[0] = to.save(Computed(tree.ListDisplay([tree.Star(iterable_code(saved[0], star, to))])))
    positional, *values = (to.code(each, node) for each in saved)
    names = [name for name, each in signature.parameters.items() if each.kind is not each.KEYWORD_ONLY]
    callee, is_too_long = ast.unparse(node.func), tree.Compare(">", ir.call("len", positional), len(names))
    to.raise_if(is_too_long, TypeError, f"{callee}() got too many positional arguments", node)
    entries = [tree.Pair(tree.Star(ir.call("dict", ir.call("zip", tree.TupleDisplay(names), positional))), None)]
    for keyword, value in zip(node.keywords, values, strict=True):
        entries.append(tree.Pair(keyword.arg, value) if keyword.arg else tree.Pair(tree.Star(value), None))
    required = [name for name, each in signature.parameters.items() if each.default is each.empty]
    checks = {"filled": [], "required": required, "optional": [x for x in signature.parameters if x not in required]}
    to.assign(given := to.temporary(), tree.Keywords(callee, entries, checks))
    return given
