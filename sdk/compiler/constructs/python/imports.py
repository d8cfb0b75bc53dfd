"""`import` inside a function. The compiler imports the module, and its names are constants like those of the file."""

import ast
from typing import Any

from konik.sdk.compiler.translation.translator import Translator, statement


@statement.register
def _(node: ast.Import | ast.ImportFrom, to: Translator) -> None:
    scope, imported = to.context.scope, dict[str, Any]()
    source = scope.source
    function: Any = source.function
    with to.inspecting(node, "Install the module, or import it in a @task"):
        exec(compile(ast.Module([node], []), source.file, "exec"), function.__globals__, imported)
    for name, value in imported.items():
        if scope.owner_of(name) is not None or source.outside.setdefault(name, value) is not value:
            raise to.refuse(node, f"{name!r} also names something else. Import it under another name, with `as`")
