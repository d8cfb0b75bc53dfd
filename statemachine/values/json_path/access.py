"""Reads and sets JSONPaths in parsed documents.

Paths come from WfSpecs and documents from any client, so both are bounded. Only EvaluationError leaves this module.
"""

from collections.abc import Iterable
from functools import lru_cache

from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.json_path.comparisons import Missing
from konik.statemachine.values.json_path.dialects import Dialect
from konik.statemachine.values.json_path.query import Query, follow
from konik.statemachine.values.json_path.steps import Element, JsonPlace, Name, Visit
from konik.statemachine.values.json_path.syntax import PathSyntaxError, parse
from konik.statemachine.values.text.json_text import Json
from konik.statemachine.values.work import WorkMeter


@lru_cache(maxsize=4096)
def compile_path(path: str, dialect: Dialect = Dialect.LITTLEHORSE) -> Query:
    """Parses a path. Raises EvaluationError if it is malformed."""
    try:
        return parse(path, dialect)
    except PathSyntaxError as error:
        raise _failure(path, error) from error


def literal_path(parts: Iterable[str | int]) -> Query:
    """Builds a path from keys and indexes. No character in a key has a special meaning."""
    steps = tuple(Name(part) if isinstance(part, str) else Element(part) for part in parts)
    return Query(steps, function=None, from_root=True)


def read(
    document: Json, path: str | Query, dialect: Dialect = Dialect.LITTLEHORSE, meter: WorkMeter | None = None
) -> Json:
    """Returns the value at the path, None if there is none, or a list if the path can match several values.

    Raises EvaluationError for a malformed path, and for an aggregate without numbers.
    """
    query = path if isinstance(path, Query) else compile_path(path, dialect)
    root = JsonPlace([document], 0)
    try:
        found = query.value(root, Visit(root, meter))
    except EvaluationError as error:
        raise _failure(path, error) from error
    return None if isinstance(found, Missing) else found


def set_path(
    document: Json,
    path: str | Query,
    content: Json,
    dialect: Dialect = Dialect.LITTLEHORSE,
    meter: WorkMeter | None = None,
) -> Json:
    """Sets every match of the path to `content`, and returns the document. The argument must not be reused.

    A missing last member is created, but its parents are not. Raises EvaluationError if the path is malformed or has no
    match that can be set.
    """
    query = path if isinstance(path, Query) else compile_path(path, dialect)
    root = JsonPlace([document], 0)
    visit = Visit(root, meter)
    try:
        for place in _targets(query, root, visit):
            place.put(content)
    except EvaluationError as error:
        raise _failure(path, error) from error
    return root.content


def _targets(query: Query, root: JsonPlace, visit: Visit) -> list[JsonPlace]:
    if not query.steps or query.function is not None:
        raise EvaluationError("only members and elements can be set")
    *before, last = query.steps
    parents = follow(tuple(before), root, visit)
    if parents is None:
        raise EvaluationError("Missing property before the last one")
    selections = [last.targets(parent, visit) for parent in parents]
    # A miss is an error only if the path names one place. After a wildcard or a filter it is skipped.
    if selections and selections[0] is None and all(step.definite for step in before):
        raise EvaluationError("there is no such member or element to set")
    return [place for selection in selections if selection is not None for place in selection]


def _failure(path: str | Query, reason: Exception) -> EvaluationError:
    """Builds the error. It does not quote a path that was built from values, which could be masked."""
    if isinstance(path, Query):
        return EvaluationError(f"Failed accessing a path in JSON: {reason}")
    shown = path if len(path) <= 100 else f"{path[:100]}…"
    return EvaluationError(f"Failed accessing path {shown}: {reason}")
