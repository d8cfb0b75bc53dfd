"""Finds a function's syntax tree, makes errors that point into it, and collects the source text that a WfSpec keeps.

The whole file is parsed instead of `inspect.getsource`, so that lines and columns are the user's own and indentation
does not matter. Notebooks work too, because IPython puts its cells into `linecache`.
"""

import ast
import builtins
import inspect
import textwrap
from annotationlib import Format
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import PurePath
from types import FunctionType
from typing import Any

from konik.api.pb.wf_spec_pb2 import SourceText
from konik.sdk.compiler.stored_generators import with_generators_moved
from konik.sdk.errors import WorkflowError, WorkflowSyntaxError
from konik.sdk.language.working_days import Calendar
from konik.sdk.lazy_imports import globals_of
from konik.sdk.source_files import Definition, SourceLost, definitions_of, literal_defaults


@dataclass(frozen=True)
class Source:
    """A function, its syntax tree, and the names that it sees from outside."""

    function: FunctionType
    file: str
    lines: tuple[str, ...]
    tree: Definition
    outside: dict[str, Any]

    def error(self, node: ast.AST, message: str) -> WorkflowSyntaxError:
        """An error that shows the user's line and marks the node in it."""
        at: Any = next(each for each in ast.walk(node) if hasattr(each, "lineno"))
        lines = self.lines

        def column(line: int, byte_offset: int) -> int:
            return len(lines[line - 1].encode()[:byte_offset].decode()) + 1

        begin, end = column(at.lineno, at.col_offset), column(at.end_lineno, at.end_col_offset)
        first: int = at.lineno
        return WorkflowSyntaxError(message, (self.file, first, begin, lines[first - 1], at.end_lineno, end))

    def place(self, node: ast.expr) -> str:
        """Returns FILE:LINE, as the places of a step have it."""
        return f"{PurePath(self.file).name}:{node.lineno}"

    def global_at(self, node: ast.expr) -> object:
        """Returns the object that a dotted name outside the function stands for, or None."""
        if isinstance(node, ast.Attribute):
            return getattr(self.global_at(node.value), node.attr, None)
        return self.outside.get(node.id) if isinstance(node, ast.Name) else None

    def contains(self, error: SyntaxError) -> bool:
        return self.file == error.filename and error.lineno in range(self.tree.lineno, (self.tree.end_lineno or 0) + 1)

    @property
    def stored_file(self) -> str:
        """The file's name as a WfSpec has it. Only the SDK's own helpers have a folder, so a diff can tell."""
        is_helper = str(self.function.__module__).startswith(("konik.sdk.compiler.", Calendar.__module__))
        return ("konik/" if is_helper else "") + PurePath(self.file).name

    @cached_property
    def tested_or_assigned(self) -> set[ast.expr]:
        """The expressions whose result is a condition, or goes into a variable."""
        found = list[ast.expr]()
        for node in ast.walk(self.tree):
            if isinstance(node, ast.If | ast.While | ast.IfExp):
                found.append(node.test)
            elif isinstance(node, ast.UnaryOp):
                found.append(node.operand)
            elif isinstance(node, ast.Assign | ast.AnnAssign | ast.NamedExpr) and node.value is not None:
                found.append(node.value)
        return {each.value if isinstance(each, ast.Await) else each for each in found}


def source_of(function: FunctionType) -> Source:
    """Raises WorkflowError if the function's source is lost, or it has none, such as one typed at Python's prompt."""
    if is_wrapper(function):
        problem = f"{function.__name__} has a decorator, which the cluster cannot run"
        raise WorkflowError(f"{problem}. Remove it, or call it in a @task")
    return own_source_of(function)


def is_wrapper(function: object) -> bool:
    """Whether a decorator has made the function. It then has the name and annotations of the one that it wraps."""
    return hasattr(function, "__wrapped__")


def own_source_of(function: FunctionType) -> Source:
    """Like `source_of`, and a wrapper has the source that its decorator defines."""
    name, code = function.__name__, function.__code__
    lines, found = definitions_of(function)
    if len(found) != 1:
        raise WorkflowError(f"{name} has no source that can be read. Define it with `def`, in a file")
    used = (each.id for each in ast.walk(found[0]) if isinstance(each, ast.Name))
    outside = {**vars(builtins), **globals_of(function, used)}
    for free, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # the enclosing function has not assigned it yet
            outside[free] = cell.cell_contents
    return Source(function, code.co_filename, lines, with_generators_moved(found[0]), outside)


def source_of_workflow(function: FunctionType) -> Source:
    """Like `source_of`. A workflow has no call at which to refuse its decorator, so the error points at that."""
    try:
        return source_of(function)
    except WorkflowError as error:
        if (inner := inspect.unwrap(function)) is function or not inspect.isfunction(inner):
            raise
        source = source_of(inner)
        raise source.error([source.tree, *getattr(source.tree, "decorator_list", ())][-1], str(error)) from None


def signature_of(function: Callable[..., Any]) -> inspect.Signature:
    """Leaves the annotations unevaluated, because they may name what only type checkers import."""
    return inspect.signature(function, annotation_format=Format.STRING)


def helper_signature_of(function: Callable[..., Any]) -> inspect.Signature:
    """The signature of a helper or a method that the compiler translates. A wrapper has its own parameters.

    A default that the function never reads is None, because it may be a secret, and a call would store it.
    """
    signature = inspect.signature(function, annotation_format=Format.STRING, follow_wrapped=False)
    unread = _unread_parameters(getattr(function, "__func__", function))
    parameters = [
        parameter.replace(default=None) if name in unread and parameter.default is not parameter.empty else parameter
        for name, parameter in signature.parameters.items()
    ]
    return signature.replace(parameters=parameters)


def _unread_parameters(function: object) -> set[str]:
    """The parameters that the code never reads. Those with a literal default are left out, since it is no secret."""
    if not inspect.isfunction(function) or not (function.__defaults__ or function.__kwdefaults__):
        return set()
    with suppress(SourceLost):  # The translation of the body reports it.
        if len(definitions := definitions_of(function)[1]) == 1:
            return set(parameters_of(definitions[0])) - _names_read(definitions[0]) - literal_defaults(function)
    return set()


def _names_read(definition: Definition) -> set[str]:
    """The names that the body reads, also in its nested scopes."""
    names = set[str]()
    for statement in body_of(definition):
        for node in ast.walk(statement):
            match node:
                case ast.Name(name, ast.Load()) | ast.AugAssign(ast.Name(name)):
                    names.add(name)
                case _:
                    pass
    return names


def body_of(definition: Definition) -> list[ast.stmt]:
    """The statements of a function, without its docstring. A lambda has one `return`."""
    if isinstance(definition, ast.Lambda):
        return [ast.copy_location(ast.Return(definition.body), definition.body)]
    return definition.body[1:] if ast.get_docstring(definition) is not None else definition.body


def parameters_of(definition: Definition) -> list[str]:
    given = definition.args
    return [
        each.arg for each in (*given.posonlyargs, *given.args, given.vararg, *given.kwonlyargs, given.kwarg) if each
    ]


def parameter_at(definition: Definition, name: str) -> ast.arg:
    return next(each for each in ast.walk(definition.args) if isinstance(each, ast.arg) and each.arg == name)


def bindings_of(nodes: Iterable[ast.AST]) -> Counter[str]:
    """The names that are local to this code by Python's rules, each with the number of places that bind it."""
    bound, outer = Counter[str](), set[str]()
    pending = list(nodes)[::-1]
    while pending:
        node = pending.pop()
        children = list(ast.iter_child_nodes(node))
        match node:
            case ast.Name(id=name, ctx=ast.Store() | ast.Del()):
                bound[name] += 1
            case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name) | ast.ClassDef(name=name):
                bound[name] += 1
                children = []
            case ast.ExceptHandler(name=str(name)) | ast.MatchAs(name=str(name)) | ast.MatchStar(name=str(name)):
                bound[name] += 1
            case ast.MatchMapping(rest=str(name)):
                bound[name] += 1
            case ast.Nonlocal(names=names) | ast.Global(names=names):
                outer.update(names)
            case ast.comprehension():
                children = [node.iter, *node.ifs]
            case ast.Lambda():
                children = []
            case _:
                pass
        pending += reversed(children)
    return Counter({name: count for name, count in bound.items() if name not in outer})


def reads(node: ast.AST, name: str) -> bool:
    """Whether the node itself reads the name. `name += …` does, although its syntax node is only a target."""
    if isinstance(node, ast.AugAssign):
        return isinstance(node.target, ast.Name) and node.target.id == name
    return isinstance(node, ast.Name) and node.id == name and isinstance(node.ctx, ast.Load)


def heading_of(statement: ast.stmt) -> str:
    """A statement without its nested blocks, in a form that does not depend on the user's layout."""
    match statement:
        case ast.If(test=test) | ast.While(test=test):
            return f"{type(statement).__name__.lower()} {ast.unparse(test)}:"
        case ast.For(target=target, iter=iterable):
            return f"for {ast.unparse(target)} in {ast.unparse(iterable)}:"
        case ast.With(items=items) | ast.AsyncWith(items=items):
            return f"with {', '.join(map(ast.unparse, items))}:"
        case ast.Match(subject=subject):
            return f"match {ast.unparse(subject)}:"
        case _:
            return "" if hasattr(statement, "body") else ast.unparse(statement)


CHARACTERS_MAX = 100_000
"""For all sources of a workflow. Those that do not fit are left out."""


def source_texts(sources: Iterable[Source], events: Iterable[str], constants: Sequence[str]) -> Iterator[SourceText]:
    """Yields each function once, and then the declarations of their events and the constants that they read.

    With this text, two versions of a workflow can be compared as Python.
    """
    functions = {(each.file, each.tree.lineno, each.function.__name__): each for each in sources}.values()
    texts = [_function(each) for each in functions]
    if declarations := "\n".join(sorted(events)):
        texts.append(SourceText(name="events", text=declarations))
    if constants:
        texts.append(SourceText(name="constants", text="\n".join(constants)))
    left = CHARACTERS_MAX
    for text in texts:
        if len(text.text) <= left:
            left -= len(text.text)
            yield text


def _function(source: Source) -> SourceText:
    first = source.function.__code__.co_firstlineno
    lines = source.lines[first - 1 : source.tree.end_lineno]
    text = textwrap.dedent("".join(lines)).rstrip()
    return SourceText(name=source.function.__name__, file=source.stored_file, first_line=first, text=text)
