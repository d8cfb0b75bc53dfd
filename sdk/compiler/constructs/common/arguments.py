"""The arguments of a call, and how they are bound to parameters."""

import ast
import inspect
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common.known_keywords import keywords_in
from konik.sdk.compiler.translation.operands import Computed, Known, Operand
from konik.sdk.compiler.translation.translator import Translator


@dataclass
class Arguments:
    """Translated arguments. Python evaluates them in this order: the positional ones, then the keywords."""

    positional: list[Operand]
    keywords: dict[str, Operand]

    def __len__(self) -> int:
        return len(self.positional) + len(self.keywords)

    def __iter__(self) -> Iterator[Operand]:
        return iter((*self.positional, *self.keywords.values()))


def arguments_of(node: ast.Call, to: Translator, before: Sequence[Operand] = ()) -> Arguments:
    """`before` are further positional arguments, which are already translated."""
    keywords, count = keywords_of(node, to), len(before) + len(node.args)
    found = to.operands([*node.args, *keywords.values()], before=before)
    return Arguments(found[:count], dict(zip(keywords, found[count:], strict=True)))


def keywords_of(node: ast.Call, to: Translator) -> dict[str, ast.expr]:
    """The keyword arguments of a call. `**` is supported where the compiler knows the keys."""
    found: dict[str, ast.expr] = {}
    for each in node.keywords:
        given = {each.arg: each.value} if each.arg else keywords_in(each.value, to)
        if given is None:
            raise to.refuse(
                each,
                "`**` is not supported in this call, unless the dict is a constant, or a variable that is assigned "
                'once and used only after `**`. Name each argument: `name=data["name"]`',
            )
        for name in sorted(found.keys() & given.keys()):
            advice = f"Remove one, or override it: `**{{**DEFAULTS, {name!r}: …}}`"
            raise to.refuse(each, f"the argument {name!r} is given twice. {advice}")
        found |= given
    return found


def bind(signature: inspect.Signature, arguments: Arguments, node: ast.AST, to: Translator) -> dict[str, Operand]:
    """The operand of each parameter, in the order of evaluation. Defaults come last."""
    if _is_reordered(signature, arguments) and to.has_effects(*arguments.keywords.values()):
        arguments = saved(arguments, to)
    try:
        bound = signature.bind(*arguments.positional, **arguments.keywords).arguments
    except TypeError as error:
        called = f"{ast.unparse(node.func)}(): " if isinstance(node, ast.Call) else ""
        raise to.refuse(node, f"{called}{error}{_keyword_hint(signature, arguments)}") from None
    order = {name: index for index, name in enumerate(arguments.keywords, start=1)}
    found: dict[str, Operand] = {}
    for name in sorted(signature.parameters, key=lambda name: order.get(name, 0) if name in bound else len(order) + 1):
        parameter = signature.parameters[name]
        if parameter.kind is parameter.VAR_POSITIONAL:
            found[name] = Computed(tree.TupleDisplay([to.code(each, node) for each in bound.get(name, ())]), tuple)
        elif parameter.kind is parameter.VAR_KEYWORD:
            entries = [tree.Pair(key, to.code(each, node)) for key, each in bound.get(name, {}).items()]
            found[name] = Computed(tree.DictDisplay(entries), dict)
        else:
            default = parameter.default
            found[name] = bound.get(name, default if isinstance(default, Known | Computed) else Known(default))
    return found


def _is_reordered(signature: inspect.Signature, arguments: Arguments) -> bool:
    """Whether a keyword for `**` follows a named one. The dict of `**` is built first."""
    kinds = {name: each.kind for name, each in signature.parameters.items()}
    named = [kinds.get(name) in _NAMED for name, each in arguments.keywords.items() if isinstance(each, Computed)]
    # False sorts before True, so the list is sorted unless a keyword for `**` follows a named one.
    return inspect.Parameter.VAR_KEYWORD in kinds.values() and named != sorted(named)


_NAMED = (inspect.Parameter.POSITIONAL_OR_KEYWORD, inspect.Parameter.KEYWORD_ONLY)


def saved(arguments: Arguments, to: Translator) -> Arguments:
    """Evaluates the arguments now."""
    positional = list(map(to.save, arguments.positional))
    return Arguments(positional, {name: to.save(each) for name, each in arguments.keywords.items()})


def bind_syntax(signature: inspect.Signature, node: ast.Call, to: Translator) -> dict[str, ast.expr]:
    """The syntax of each argument that is passed, for a construct that decides itself when to evaluate them."""
    with to.refusing(node, TypeError, f"{ast.unparse(node.func)}(): "):
        return signature.bind(*node.args, **keywords_of(node, to)).arguments


def for_step(arguments: Arguments, to: Translator, is_lasting: bool = False) -> Arguments:
    """Makes arguments fit for a step, which evaluates them on arrival, and again if it is rescued.

    Constants and fields of variables can be read at any time. Everything else is evaluated here, once.
    """
    operands: list[Operand] = list(arguments)
    needed = [
        index + 1 for index, each in enumerate(operands) if isinstance(each, Computed) and not _is_path(each.code)
    ]
    # The arguments before the last computed one are saved too, because evaluating that one may change what they read.
    count = len(operands) if is_lasting else max(needed, default=0)
    operands[:count] = [to.save(each, is_lasting) for each in operands[:count]]
    positional = len(arguments.positional)
    return Arguments(operands[:positional], dict(zip(arguments.keywords, operands[positional:], strict=True)))


def bind_for_step(function: Callable[..., object], node: ast.Call, to: Translator) -> dict[str, Operand]:
    return bind(inspect.signature(function), for_step(arguments_of(node, to), to), node, to)


def _is_path(code: tree.Expression) -> bool:
    match code:
        case ir.Sensitivity(code=tree.Attribute(owner)):
            return _is_path(owner)
        case _:
            return isinstance(code, ir.Variable) or ir.is_literal(code)


def _keyword_hint(signature: inspect.Signature, arguments: Arguments) -> str:
    """Lists the keywords that the function takes, if the call has another one."""
    parameters = signature.parameters.values()
    known = [each.name for each in parameters if each.kind in (each.POSITIONAL_OR_KEYWORD, each.KEYWORD_ONLY)]
    takes_any = any(each.kind is each.VAR_KEYWORD for each in parameters)
    if takes_any or not known or set(arguments.keywords) <= set(known):
        return ""
    return f"; its keywords are {', '.join(name for name in known if not name.startswith('_'))}"
