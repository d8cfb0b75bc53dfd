"""`konik schema`: prints the JSON Schema of a task's parameters and result."""

import json
from types import NoneType
from typing import Annotated, Any

import typer

from konik.api.pb.enums_pb2 import VariableType
from konik.api.pb.values_pb2 import TypeDefinition
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.loader import load
from konik.sdk.language.tasks import Task
from konik.sdk.values.json_schema import DIALECT, Schema, Schemas


def schema(
    where: Annotated[
        str,
        typer.Argument(metavar="MODULE:TASK", help="A task function, such as `orders:charge` or `orders.py:charge`."),
    ],
) -> None:
    """Print the JSON Schema of a task's parameters and result, for a worker in another language.

    A worker must keep the order and the names of the parameters. `x-variable-type` is the type in the TaskDef.
    """
    loaded = load(where)
    if len(tasks := loaded.own(Task)) != 1:
        names = ", ".join(each.__name__ for each in tasks)
        raise UsageError(
            f"{loaded.location} has the tasks {names}; name one, as in {loaded.location}:{tasks[0].__name__}"
            if tasks
            else f"{loaded.location} has no task {loaded.name}".rstrip() + "; name a function with @task above it"
        )
    typer.echo(json.dumps(schema_of(tasks[0]), indent=2))


def schema_of(task: Task[Any]) -> Schema:
    """Describes one call as an object with its `parameters` and its `result`."""
    schemas, definition = Schemas(), task.definition()
    inputs = list(zip((each for each in task.parameters if not each.is_context), definition.input_vars, strict=True))
    parameters = {
        "type": "object",
        "properties": {var.name: _type(var.type_def) | schemas.of_variable(each.annotation) for each, var in inputs},
        "required": [var.name for each, var in inputs if not each.has_default],
    }
    result = _type(definition.return_type.return_type)
    result |= {} if task.returns in (None, NoneType) else schemas.of_variable(task.returns)  # A run ignores it.
    return {
        "$schema": DIALECT,
        "title": task.name,
        **({"description": task.description} if task.description else {}),
        "type": "object",
        "properties": {"parameters": parameters, "result": result},
        "$defs": schemas.definitions,
    }


def _type(definition: TypeDefinition) -> Schema:
    if definition.HasField("struct_def_id"):
        return {"x-variable-type": "STRUCT", "x-struct-def": definition.struct_def_id.name}
    is_typed = definition.HasField("primitive_type")
    return {"x-variable-type": VariableType.Name(definition.primitive_type)} if is_typed else {}
