"""Compiles every function of installed packages, which nobody has written for Konik.

usage: python -m tests.workflows.corpus PACKAGE...

Each must give a WfSpec that a cluster accepts, or a refusal with its line.
"""

import ast
import importlib
import pkgutil
import sys
import traceback
import warnings
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from types import FunctionType

from konik.sdk import WorkflowError, WorkflowSyntaxError
from konik.sdk.compiler.compiled import compile_source
from konik.sdk.compiler.source import Source, bindings_of, body_of, parameters_of, source_of
from konik.sdk.compiler.translation.translator import Crash
from konik.sdk.source_files import SourceLost
from konik.testing.engine import Engine

_SKIPPED = ("__main__", "tests", "test", "testing", "conftest", "mypy")
_BATCH = 100


def functions_of(package: str) -> Iterator[FunctionType]:
    """The functions, methods and properties of the package's modules, without their decorators."""
    seen = set()
    for module in _modules(package):
        pending = list(vars(module).values())
        while pending:
            each, kind = pending[-1], type(pending.pop())
            if id(each) in seen:
                continue
            seen.add(id(each))
            if kind is FunctionType and hasattr(each, "__wrapped__"):
                pending.append(each.__wrapped__)
            elif kind is FunctionType and str(each.__module__).startswith(package):
                yield each
            elif kind in (staticmethod, classmethod, property):
                pending.append(each.fget if kind is property else each.__func__)
            elif issubclass(kind, type) and str(each.__module__).startswith(package):
                pending += vars(each).values()


def _modules(name: str) -> Iterator[object]:
    with suppress(Exception):  # It needs another platform, or an optional dependency.
        yield (module := importlib.import_module(name))
        for each in pkgutil.iter_modules(getattr(module, "__path__", [])):
            if each.name not in _SKIPPED:
                yield from _modules(f"{name}.{each.name}")


def _stand_in(source: Source, local: Iterable[str], statement: ast.stmt, **names: object) -> Source:
    """A workflow in the function's module that has one statement, and local names whose types are not known."""
    definition = ast.parse(f"def flow(_given: list): [{', '.join(local)}] = _given").body[0]
    for each in ast.walk(definition):
        ast.copy_location(each, source.tree)
    definition.body.append(statement)
    function = FunctionType(_flow.__code__, {"__name__": source.function.__module__})
    function.__annotations__ = {"_given": list}
    return Source(function, source.file, source.lines, definition, source.outside | names)


def _flow(_given): ...


def _variants(source: Source) -> Iterator[Source]:
    """The function as a workflow, as a helper, and statement by statement, because the first refusal ends each."""
    yield source
    tree, given = source.tree, source.tree.args
    positional, keywords = (
        [each.arg for each in (*given.posonlyargs, *given.args)],
        [each.arg for each in given.kwonlyargs],
    )
    call = ast.parse(f"_called({', '.join((*positional, *(f'{each}={each}' for each in keywords)))})").body[0]
    if isinstance(tree, ast.AsyncFunctionDef):
        call.value = ast.Await(call.value)
    for each in ast.walk(call):
        ast.copy_location(each, tree)
    yield _stand_in(source, [*positional, *keywords], call, _called=source.function)
    pending = list(body_of(tree))
    local = {*parameters_of(tree), *bindings_of(pending)}
    while pending:
        statement = pending.pop()
        if not isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            blocks = (statement, *getattr(statement, "handlers", ()), *getattr(statement, "cases", ()))
            pending += [each for block in blocks for each in ast.iter_child_nodes(block) if isinstance(each, ast.stmt)]
        used = {each.id for each in ast.walk(statement) if isinstance(each, ast.Name)}
        yield _stand_in(source, sorted(local & used), statement)


def _outcome(source: Source, engine: Engine) -> str:
    try:
        request = compile_source("flow", source).request
    except WorkflowSyntaxError as refusal:
        assert refusal.filename and refusal.lineno and refusal.text, "a refusal has its line"
        return "refused"
    request.name = f"flow-{engine.index}"
    engine.call("PutWfSpec", request)
    return "compiled"


def survey(functions: Iterable[FunctionType]) -> tuple[Counter[str], dict[str, str]]:
    """Returns how often each outcome occurred, and one traceback for each place at which the compiler has crashed."""
    counts, crashes, engine = Counter[str](), dict[str, str](), Engine()
    with warnings.catch_warnings(action="ignore"):
        for function in functions:
            counts["functions"] += 1
            try:
                source = source_of(function)
            except WorkflowError as error:
                assert not isinstance(error, SourceLost), error
                counts["without source"] += 1
                continue
            for variant in _variants(source):
                try:
                    counts[_outcome(variant, engine)] += 1
                except Exception as error:
                    counts["crashed"] += 1
                    cause = error.__cause__ if isinstance(error, Crash) else error
                    where = f"{source.file}:{[variant.tree, *body_of(variant.tree)][-1].lineno}"
                    trace = "".join(traceback.format_exception(cause, limit=-5))
                    crashes.setdefault(_place_of(cause), f"{where}\n{trace}")
    return counts, crashes


def _place_of(error: BaseException) -> str:
    """The compiler's last line in the traceback. A refusal of the cluster has none, so its message stands in."""
    frames = [each for each in traceback.extract_tb(error.__traceback__) if "/sdk/compiler/" in each.filename]
    return f"{frames[-1].filename}:{frames[-1].lineno}" if frames else str(error)[-60:]


if __name__ == "__main__":
    has_crashed = False
    for name in sys.argv[1:]:
        found = list(functions_of(name))
        for start in range(0, len(found), _BATCH):
            counts, crashes = survey(found[start : start + _BATCH])
            print(
                f"{name}, from function {start} of {len(found)}: {dict(counts)}",
                *crashes.values(),
                sep="\n",
                flush=True,
            )
            has_crashed |= bool(crashes)
    sys.exit(has_crashed)
