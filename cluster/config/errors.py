"""Explains what is wrong with a configuration: missing, misspelt, misplaced or removed settings, and invalid values."""

import inspect
import os
import re
import typing
from collections.abc import Container, Iterator, Sequence
from difflib import get_close_matches
from typing import Any

from pydantic import BaseModel, ValidationError

PREFIX = "KONIK_"

REMOVED = {
    "client_tls": "use [listeners.NAME] instead, with the client address as its `listen`, `client_ca` for `ca`, and no "
    "`listen` outside that table",
}
"""The settings that no longer exist, each with its successor."""


def removed_settings(from_file: Container[str]) -> Iterator[str]:
    """Yields an error for each removed setting in the file or the variables. An unknown variable would be ignored."""
    for name, advice in REMOVED.items():
        if name in from_file:
            yield f"the setting {name} was removed; {advice}"
        for variable, value in sorted(os.environ.items()):
            if value and variable.upper().partition("__")[0] == PREFIX + name.upper():
                yield f"{variable} sets {name}, which was removed; {advice}"


def explained(error: ValidationError, model: type[BaseModel]) -> Iterator[str]:
    """Yields one line for all missing settings, then one for each other problem."""
    problems = error.errors()
    missing = [problem["loc"] for problem in problems if problem["type"] == "missing"]
    if missing:
        settings = ", ".join(".".join(map(str, place)) for place in missing)
        variables = ", ".join(PREFIX + "__".join(map(str, place)).upper() for place in missing)
        yield f"missing: {settings}; set this in the file that --config names, or as {variables}"
    for problem in problems:
        steps = [str(step) for step in problem["loc"]]
        place = ".".join(steps)
        if problem["type"] == "extra_forbidden":
            yield f"{place} is not a setting; {_advice(steps, problem['input'], model)}"
        elif problem["type"] != "missing":
            message = problem["msg"].removeprefix("Value error, ")
            yield f"{place}: {message}" if place else message


def _advice(steps: Sequence[str], value: object, model: type[BaseModel]) -> str:
    *table, name = steps
    # In TOML, a key after a [table] header belongs to that table, so a top-level setting at the end lands in one.
    if table and name in model.model_fields and _model_in(model.model_fields[name].annotation) is None:
        return f"it is below [{'.'.join(table)}], so move `{name}` above the file's first [table]"
    if close := get_close_matches(name.lower(), _keys(model, table), n=1, cutoff=0.75):
        return f"did you mean `{close[0]}`?"
    # TOML reads each dot in a header as a further level, so an unquoted host name becomes nested tables.
    if len(table) == 2 and isinstance(value, dict):
        return f'check the spelling, and quote a name that contains dots: [{table[0]}."{table[1]}.{name}"]'
    return "check the spelling"


def _keys(model: type[BaseModel], table: Sequence[str]) -> list[str]:
    """Returns the settings of a table. Steps that are not settings are names, like the `a` in `members.a`."""
    for step in table:
        if step in model.model_fields:
            model = _model_in(model.model_fields[step].annotation) or model
    return list(model.model_fields)


def _model_in(annotation: Any) -> type[BaseModel] | None:
    if inspect.isclass(annotation) and issubclass(annotation, BaseModel):
        return annotation
    return next(filter(None, map(_model_in, typing.get_args(annotation))), None)


def misspelt_variables(model: type[BaseModel]) -> Iterator[str]:
    """Yields a warning for each `KONIK_*` variable that resembles a setting.

    Unknown variables cannot be refused: clients have their own, and Kubernetes sets some for each Service.
    """
    for variable in sorted(os.environ):
        name = variable.removeprefix(PREFIX).partition("__")[0].lower()
        if variable.startswith(PREFIX) and name not in model.model_fields:
            for close in get_close_matches(name, list(model.model_fields), n=1, cutoff=0.85):
                yield f"{variable} is not a setting and is ignored; did you mean {PREFIX}{close.upper()}?"


def refuse_misspelt_hold(held: int | None) -> None:
    """Raises ValueError for a variable that resembles the hold of the machine version, and has another value."""
    meant = f"{PREFIX}MAX_MACHINE_VERSION"
    wanted = meant.replace("_", "")
    for variable, value in sorted(os.environ.items()):
        letters = variable.upper().replace("_", "")
        is_close = re.fullmatch("KONIK.*MAX.*VERSION", letters) or get_close_matches(letters, [wanted], cutoff=0.85)
        if is_close and variable.upper() != meant and value not in ("", str(held or "")):
            raise ValueError(f"{variable} is not a setting, and an upgrade is permanent: write {meant}, or unset it")
