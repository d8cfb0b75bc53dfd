"""What an expression or a name of the source stands for while it is compiled, and Python's scopes of names."""

import ast
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from konik.api.programs.tree import Expression
from konik.sdk.compiler.ir import Thread, Variable
from konik.sdk.compiler.source import Source
from konik.sdk.compiler.types import Annotation
from konik.sdk.source_files import Definition


@dataclass(frozen=True)
class Known:
    """An object that exists at compile time: a literal, a constant of the module, a class, a task, a function."""

    value: object


@dataclass(frozen=True)
class Computed:
    """A value that only a run has."""

    code: Expression
    type: Annotation = None
    """None if the compiler does not know it."""
    make: Callable[[], object] | None = field(default=None, compare=False)
    """Makes the value at compile time, if it is computed from constants alone. A constructor may need that."""
    is_unvalidated: bool = False
    """Whether it is a task's argument whose validators the worker has yet to run. Nothing else may see it."""


Operand = Known | Computed
NONE = Known(None)
Forwarded = dict[str, list[tuple[str | None, Operand]]]
"""For `*args` and `**kwargs`, each argument after its keyword."""


def is_none(operand: Operand) -> bool:
    return isinstance(operand, Known) and operand.value is None


def maker_of(operands: Iterable[Operand], build: Callable[[list[Any]], object]) -> Callable[[], object] | None:
    """The `make` of a value that is built from these operands. None if one of them depends on the run."""
    parts = list(operands)
    if not all(isinstance(each, Known) or each.make is not None for each in parts):
        return None
    return lambda: build([each.value if isinstance(each, Known) else each.make and each.make() for each in parts])


def type_of(operand: Operand) -> Annotation:
    return type(operand.value) if isinstance(operand, Known) else operand.type


@dataclass(eq=False)
class Scope:
    """The names of a function, a comprehension or the body of a parallel loop."""

    source: Source
    bindings: Counter[str]
    """Its own names, each with the number of places that bind it."""
    parent: Scope | None = None
    """The enclosing scope. Names that no scope binds are the module's."""
    thread: Thread | None = None
    """The thread that stores its variables. None if they are locals of one program."""
    prefix: str = ""
    """Starts the names of its variables. Users see only the variables that have no prefix."""
    names: dict[str, Variable | Known] = field(default_factory=dict)
    expired: dict[str, str] = field(default_factory=dict)
    """Names that cannot be read until they are assigned again, each with the reason."""
    forwarded: Forwarded = field(default_factory=dict)
    """What a decorator's wrapper can pass on."""
    is_function: bool = False
    runs_once: bool = False
    """Whether a run enters it at most once."""
    has_returned: bool = False
    """Whether its function is translated. Later code can reuse its variables."""

    def owner_of(self, name: str) -> Scope | None:
        return self if name in self.bindings else self.parent and self.parent.owner_of(name)

    def variable(self, name: str) -> Variable:
        """The variable for one of its own names."""
        found = self.names.get(name)
        if not isinstance(found, Variable):
            found = self.names[name] = Variable(self.prefix + name, self.thread)
            # Only the names that the user wrote in the workflow itself are listed. A prefix or `%` marks a hidden one.
            if self.thread is not None and not self.prefix and not name.startswith("%"):
                self.thread.variables.append(found)
        return found


@dataclass(frozen=True)
class Closure:
    """A function or lambda that is defined inside a workflow. It sees the names of `scope`."""

    tree: Definition
    scope: Scope
    defaults: Mapping[ast.expr, ast.expr] = field(default_factory=dict[ast.expr, ast.expr], compare=False)
    """A stand-in for each default that the run has computed at the definition."""


@dataclass(frozen=True)
class BoundMethod:
    """A method that is read without a call, such as `self.ship`. Its object is in a variable of `scope`."""

    receiver: ast.Name
    name: str
    function: object
    scope: Scope
