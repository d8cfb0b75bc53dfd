"""Finds the text of a file from which Python has compiled a function.

A workflow is compiled on first use. By then its files may have been edited, replaced by a deploy, or reloaded. Source
code therefore counts only if it compiles to the function's own code object.
"""

import __future__

import ast
import inspect
import linecache
import os
import re
import sys
import sysconfig
import time
import traceback
import warnings
from collections import defaultdict, deque
from collections.abc import Iterator
from contextlib import suppress
from functools import cache, lru_cache
from importlib.machinery import SourceFileLoader
from types import CodeType, FunctionType
from typing import Final, NamedTuple
from zipimport import zipimporter

from konik.sdk.errors import WorkflowError

_LIBRARY_FOLDERS: Final = tuple(sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib"))

_TEXTS_PER_FILE_MAX: Final = 8
_STARTED_NS: Final = time.time_ns()


Definition = ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda


class SourceLost(WorkflowError):
    """A function's file has changed since Python loaded it."""


class _Text(NamedTuple):
    lines: tuple[str, ...]
    is_unedited: bool
    """Whether the file cannot have changed between its import and the time when it was read."""


_remembered = defaultdict[str, deque[_Text]](lambda: deque(maxlen=_TEXTS_PER_FILE_MAX))
"""By file, the latest first."""


def remember(function: FunctionType) -> None:
    """Keeps the current text of the function's file, for `definitions_of`."""
    texts, text = _remembered[function.__code__.co_filename], _read(function)
    # The functions of one file are remembered one after another, and share its text.
    if text.lines and (not texts or texts[0] != text):
        texts.appendleft(text)


def definitions_of(function: FunctionType) -> tuple[tuple[str, ...], list[Definition]]:
    """Returns the lines of the function's file as Python has loaded it, and the definitions that can be the function.

    Both are empty if it has no source. Raises SourceLost if the file has changed and the earlier text is gone.
    """
    lines, code = _lines_of(function), function.__code__
    return lines, _definitions(lines).get((code.co_firstlineno, code.co_name), [])


@cache
def is_library(module: str) -> bool:
    """Whether an imported module is part of Python, or is installed in its environment."""
    file = getattr(sys.modules.get(module), "__file__", None) or ""
    return module.partition(".")[0] in sys.stdlib_module_names or file.startswith(_LIBRARY_FOLDERS)


def users_line(error: BaseException) -> str | None:
    """Returns the innermost FILE:LINE of the user's code that an error has passed through, if there is one.

    If all the code is installed, the user's code is the first module that was being imported.
    """
    konik_modules = [module for name, module in sys.modules.copy().items() if name.startswith("konik.")]
    konik_files = {getattr(module, "__file__", None) for module in konik_modules}
    frames = traceback.extract_tb(error.__traceback__)
    places = [(frame.filename, frame.lineno, frame.name) for frame in frames if frame.filename not in konik_files]
    if isinstance(error, SyntaxError) and error.filename and error.lineno:
        places.append((error.filename, error.lineno, "<module>"))
    places = [place for place in places if not place[0].startswith("<")]
    own = [(file, line) for file, line, _ in reversed(places) if not file.startswith(_LIBRARY_FOLDERS)]
    imported = [(file, line) for file, line, name in places if name == "<module>"]
    return next((f"{file}:{line}" for file, line in own + imported), None)


def is_stub(function: object) -> bool:
    """Whether the function only declares a task or a workflow that another program implements."""
    with suppress(SourceLost):
        return inspect.isfunction(function) and any(map(is_stub_body, definitions_of(function)[1][:1]))
    return False


def has_body(function: object) -> bool:
    """The opposite of `is_stub`, except that both are False for a function without source."""
    with suppress(SourceLost):
        return inspect.isfunction(function) and not all(map(is_stub_body, definitions_of(function)[1][:1]))
    return False


def literal_defaults(function: object) -> set[str]:
    """Returns the parameters whose defaults are written as literals. It is empty for a function without source."""
    with suppress(SourceLost):
        if inspect.isfunction(function) and (definitions := definitions_of(function)[1]):
            given = definitions[0].args
            positional = zip(reversed([*given.posonlyargs, *given.args]), reversed(given.defaults), strict=False)
            pairs = (*positional, *zip(given.kwonlyargs, given.kw_defaults, strict=True))
            return {parameter.arg for parameter, default in pairs if default and _is_literal(default)}
    return set()


def _is_literal(node: ast.expr) -> bool:
    try:
        ast.literal_eval(node)
    except ValueError, TypeError:
        return False
    return True


def declares_workflow(function: object) -> bool:
    """Like `is_stub`. A call among the arguments of the error makes the body code, because it may be a step."""
    if not inspect.isfunction(function) or not is_stub(function):
        return False
    raised = [each.exc for each in ast.walk(definitions_of(function)[1][0]) if isinstance(each, ast.Raise) and each.exc]
    return not any(isinstance(part, ast.Call) and part is not each for each in raised for part in ast.walk(each))


def is_stub_body(definition: Definition) -> bool:
    """Whether the body is only a docstring, `...` or `raise NotImplementedError`."""
    return not isinstance(definition, ast.Lambda) and all(
        (isinstance(each, ast.Expr) and isinstance(each.value, ast.Constant))
        or (isinstance(each, ast.Raise) and re.match(r"raise NotImplementedError\b", ast.unparse(each)))
        for each in definition.body
    )


@lru_cache(maxsize=64)
def _definitions(lines: tuple[str, ...]) -> dict[tuple[int, str], list[Definition]]:
    """The functions of a file by first line and name. The first line is that of the first decorator."""
    found = defaultdict[tuple[int, str], list[Definition]](list)
    with suppress(SyntaxError), warnings.catch_warnings(action="ignore"):  # The import has shown the warnings.
        for each in ast.walk(ast.parse("".join(lines))):
            if isinstance(each, ast.Lambda):
                found[each.lineno, "<lambda>"].append(each)
            elif isinstance(each, ast.FunctionDef | ast.AsyncFunctionDef):
                found[min(part.lineno for part in (each, *each.decorator_list)), each.name].append(each)
    return found


def _lines_of(function: FunctionType) -> tuple[str, ...]:
    code, texts = function.__code__, list[_Text]()
    for text in _candidates(function):
        if _defines(text.lines, code):
            return text.lines
        texts += [text] if text.lines else []
    if not texts:
        return ()
    if _may_be_rewritten(function) and (unedited := [each for each in texts if each.is_unedited]):
        return unedited[0].lines
    raise SourceLost(
        f"{code.co_filename} has changed since Python loaded {function.__name__}, so the source of that function is "
        "lost. Restart the process. If the error remains, delete the file's __pycache__ folder"
    )


def _candidates(function: FunctionType) -> Iterator[_Text]:
    file = function.__code__.co_filename
    yield from list(_remembered.get(file, ()))
    cached = tuple(linecache.getlines(file, function.__globals__))
    yield _read(function)
    yield _Text(cached, False)


def _read(function: FunctionType) -> _Text:
    file = function.__code__.co_filename
    linecache.checkcache(file)
    lines = tuple(linecache.getlines(file, function.__globals__))
    try:
        is_old = os.stat(file).st_mtime_ns < _STARTED_NS
    except OSError, ValueError:  # A notebook has put the text into `linecache` itself.
        return _Text(lines, True)
    return _Text(lines, is_old or _is_being_imported(function))


def _is_being_imported(function: FunctionType) -> bool:
    file = function.__code__.co_filename
    return any(each.filename == file and each.name == "<module>" for each in traceback.extract_stack())


def _may_be_rewritten(function: FunctionType) -> bool:
    """Import hooks and notebooks change code before they compile it. For example, pytest rewrites `assert`."""
    loader = function.__globals__.get("__loader__")
    if not os.path.exists(function.__code__.co_filename):
        return not isinstance(loader, zipimporter)
    return loader is not None and type(loader) is not SourceFileLoader


def _defines(lines: tuple[str, ...], code: CodeType) -> bool:
    found = _compiled(lines, code.co_flags & __future__.annotations.compiler_flag)
    return _without_positions(code) in map(_without_positions, found.get((code.co_firstlineno, code.co_name), ()))


@lru_cache(maxsize=64)
def _compiled(lines: tuple[str, ...], flags: int) -> dict[tuple[int, str], list[CodeType]]:
    """The code objects of source code by first line and name. Empty if the source is not Python."""
    found = defaultdict[tuple[int, str], list[CodeType]](list)
    try:
        with warnings.catch_warnings(action="ignore"):  # The import has shown them.
            flags |= ast.PyCF_ALLOW_TOP_LEVEL_AWAIT
            pending = [compile("".join(lines), "<source>", "exec", flags, dont_inherit=True)]
    except SyntaxError, ValueError:
        return {}
    while pending:
        code = pending.pop()
        found[code.co_firstlineno, code.co_name].append(code)
        pending += [each for each in code.co_consts if isinstance(each, CodeType)]
    return found


def _without_positions(code: CodeType) -> CodeType:
    """Cached bytecode may come from another patch release of Python, which records other positions."""
    constants = tuple(_without_positions(each) if isinstance(each, CodeType) else each for each in code.co_consts)
    flags = code.co_flags & ~inspect.CO_ITERABLE_COROUTINE  # `types.coroutine` sets it on the loaded code.
    return code.replace(co_consts=constants, co_flags=flags, co_firstlineno=1, co_linetable=b"")
