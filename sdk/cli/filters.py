"""Reads the NAME=VALUE filters of `konik list` and `konik search`."""

import re
from collections.abc import Iterable, Mapping
from contextlib import suppress

from konik.api.inputs.quantities import parse_boolean, parse_integer, parse_number
from konik.api.pb.wf_spec_pb2 import IndexedInput, WfSpec
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.inputs import inputs_of
from konik.sdk.cli.parameters import Parameter
from konik.sdk.resources.input_types import input_types


def equalities(given: list[str]) -> dict[str, str]:
    """Splits the values of --where. Raises UsageError."""
    for each in given:
        name = each.partition("=")[0]
        if re.search("[<>!~]", name):
            raise UsageError(f"{each!r} is not a filter: a search tests only equality; write NAME=VALUE")
        if name != name.strip():
            raise UsageError(f"{each!r} is not a filter; write NAME=VALUE without spaces around the =")
    return inputs_of(given)


def refuse_doubled_equals(given: Iterable[str]) -> None:
    """Raises UsageError for `a==b`. Call it when a search has found nothing, because a value may start with `=`."""
    for name, doubled, text in (each.partition("==") for each in given):
        if doubled and "=" not in name:
            raise UsageError(f"found no {name} equal to {'=' + text!r}; to search for {text!r}, write {name}={text}")


def input_values(spec: WfSpec, where: Mapping[str, str]) -> tuple[dict[str, object], list[str]]:
    """Reads the value for each path as `konik start` would, and returns a message for each that it would refuse.

    Such a value stays as it was typed, because runs of an earlier version may have it.
    """
    forms, types = {each.path: each.form for each in spec.input_index.fields}, input_types(spec.module)
    values, problems = dict[str, object](where), list[str]()
    for path in (each for each in where if each in forms):
        name, *fields = path.split(".")
        try:
            value = _scalar(where[path], forms[path])
        except ValueError as error:
            problems.append(f"{path}: {error}")
            continue
        values[path], mismatches = types[name].part(fields).read(path, value) if name in types else (value, [])
        problems += mismatches
    return values, problems


def argument_values(parameters: Mapping[str, Parameter], where: Mapping[str, str]) -> dict[str, object]:
    """Reads the filters on a task's arguments as `konik start` would. Raises UsageError for a marked one."""
    values = dict[str, object](where)
    for path, text in where.items():
        name, *fields = path.split(".")
        if name not in parameters:
            continue
        if title := parameters[name].places[0].marking_on(fields):
            raise UsageError(f"{path} is {title}, so the cluster cannot search by it. Pass a plain id as an argument")
        for form in (IndexedInput.TEXT, IndexedInput.NUMBER, IndexedInput.BOOLEAN):
            with suppress(ValueError):
                value, mismatches = parameters[name].type.part(fields).read(path, _scalar(text, form))
                if not mismatches:
                    values[path] = value
                    break
    return values


def _scalar(text: str, form: IndexedInput.Form) -> object:
    if form == IndexedInput.BOOLEAN:
        return parse_boolean(text)
    if form == IndexedInput.NUMBER:
        with suppress(ValueError):
            return parse_integer(text)
        return parse_number(text)
    return text
