"""Gives all attempts of a call the same value for a default such as `field(default_factory=uuid4)`.

A sender without the SDK, or with an older class, leaves such a field out, so the worker draws it. The argument is then
stored as a checkpoint before the function runs.
"""

from collections.abc import Callable, Mapping
from contextvars import ContextVar
from typing import Any

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.context_variables import setting
from konik.sdk.language.checkpoints import Parts
from konik.sdk.values.codec.classes import OMITTED_FIELDS
from konik.sdk.values.conversion import as_argument
from konik.sdk.values.records import Field
from konik.sdk.values.schema import has_constant_default

_DRAWN = ContextVar[dict[int, tuple[Any, Any]] | None]("drawn_arguments", default=None)
"""Each argument with a default that may differ next time, and its annotation, by the argument's `id`."""


def watched(convert: Callable[..., list[Any]], *given: Any) -> tuple[list[Any], dict[int, Any]]:
    """Returns the arguments that `convert` reads, and the annotation of each with a drawn default, by position."""
    drawn: dict[int, tuple[Any, Any]] = {}
    with setting(_DRAWN, drawn):
        arguments = convert(*given)
    return arguments, {position: drawn[id(value)][1] for position, value in enumerate(arguments) if id(value) in drawn}


def read(value: VariableValue, annotation: Any) -> Any:
    """Like `as_argument`, and it notes the defaults that have been drawn."""
    omitted: dict[int, Field] = {}
    with setting(OMITTED_FIELDS, omitted):
        argument = as_argument(value, annotation)
    if not all(map(has_constant_default, omitted.values())) and (drawn := _DRAWN.get()) is not None:
        drawn[id(argument)] = argument, annotation
    return argument


async def keep(arguments: list[Any], drawn: Mapping[int, Any], parts: Parts, *, is_async: bool) -> None:
    """Replaces each argument with a drawn default by that of the call's first attempt."""

    def given(position: int) -> Any:
        return arguments[position]

    async def given_async(position: int) -> Any:
        return arguments[position]

    for position, annotation in drawn.items():
        part = parts.begin(f"defaults of argument {position + 1}", given_async if is_async else given, [position], {})
        part.returns = annotation
        arguments[position] = await parts.run_async(part) if is_async else parts.run(part)
