"""`calls = [fetch(url) for url in urls]` up to release 0.5.0, in a workflow that did nothing but gather the list.

The run keeps only the arguments, so gathering the list twice repeats its calls.
"""

import ast
from collections import Counter
from collections.abc import Callable, Generator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from inspect import iscoroutinefunction

from konik.sdk.compiler.ir import Variable
from konik.sdk.compiler.source import bindings_of
from konik.sdk.compiler.target import Feature, Target
from konik.sdk.compiler.translation.operands import Known, Scope
from konik.sdk.compiler.translation.translator import Translator


@dataclass(frozen=True)
class CallList:
    call: ast.Call
    keywords: tuple[str, ...]
    arguments: Variable
    """A list with one tuple for each call."""
    target: Target

    def __bool__(self) -> bool:
        if self.target.has(Feature.EMPTY_CALL_LISTS):
            raise TypeError("only a run knows whether this list is empty")
        return True

    @contextmanager
    def as_comprehension(self, to: Translator) -> Generator[ast.ListComp]:
        """Gives `[fetch(_given[0]) for _given in _calls]`, and enters a scope in which `_calls` are the arguments."""
        prefixes = [""] * len(self.call.args) + [f"{each}=" for each in self.keywords]
        arguments = ", ".join(f"{prefix}_given[{index}]" for index, prefix in enumerate(prefixes))
        parsed = ast.parse(f"[{ast.unparse(self.call.func)}({arguments}) for _given in _calls]", mode="eval").body
        assert isinstance(parsed, ast.ListComp)
        for each in ast.walk(parsed):
            ast.copy_location(each, self.call)
        outer = to.context.scope
        scope = Scope(outer.source, Counter(["_calls"]), outer, prefix="%", names={"_calls": self.arguments})
        with to.within(scope=scope):
            yield parsed


def translate(node: ast.expr, keywords_of: Callable[..., Mapping[str, ast.expr]], to: Translator) -> Known | None:
    """Translates a list comprehension that calls an async function without awaiting it. None for other syntax."""
    if to.target.has(Feature.AWAITABLES) or not isinstance(node, ast.ListComp) or not isinstance(node.elt, ast.Call):
        return None
    call, root = node.elt, node.elt.func
    while isinstance(root, ast.Attribute | ast.Subscript | ast.Call):
        root = root.func if isinstance(root, ast.Call) else root.value
    if isinstance(root, ast.Name) and root.id in bindings_of(each.target for each in node.generators):
        return None  # the comprehension's own variables have no value at compile time
    called, has_star = to.object_at(call.func), any(isinstance(each, ast.Starred) for each in call.args)
    if has_star or not iscoroutinefunction(getattr(called, "function", called)):
        return None
    keywords = keywords_of(call, to)
    given = ast.copy_location(ast.Tuple([*call.args, *keywords.values()], ast.Load()), call)
    arguments = to.temporary(is_lasting=True)
    to.assign(arguments, to.value(ast.copy_location(ast.ListComp(given, node.generators), node)))
    return Known(CallList(call, tuple(keywords), arguments, to.target))
