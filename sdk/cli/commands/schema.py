"""`konik schema`: prints the JSON Schema of a task's or a workflow's values."""

import json
from types import NoneType
from typing import Annotated, Any

import typer

from konik.api.pb.enums_pb2 import VariableType
from konik.api.pb.schemas_pb2 import WorkflowSchema
from konik.api.pb.values_pb2 import TypeDefinition
from konik.api.programs.json_schema import DIALECT, Schema, SchemaTooLarge
from konik.api.programs.openapi import document
from konik.sdk.cli import local_schemas, record_schemas
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.loader import load
from konik.sdk.cli.spec_names import current_spec
from konik.sdk.client.async_client import Client
from konik.sdk.language.tasks import Task
from konik.sdk.values.json_schema import Schemas
from konik.sdk.workflow_function import WorkflowFunction


def schema(
    where: Annotated[
        str,
        typer.Argument(
            metavar="MODULE:NAME", help="A task or a workflow, such as `orders:charge` or `orders.py:charge`."
        ),
    ],
    deployed: Annotated[
        bool, typer.Option("--deployed", help="The argument is the name of a workflow in the cluster.")
    ] = False,
    openapi: Annotated[
        bool, typer.Option("--openapi", help="Print the OpenAPI document of a module's or folder's workflows and jobs.")
    ] = False,
    records: Annotated[
        bool, typer.Option("--records", help="Print the types of the declared tasks, for a generator of Java or Go.")
    ] = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Print the JSON Schema of a task or a workflow, for a program in another language.

    A worker must keep the order and the names of a task's parameters. `x-variable-type` is the type in the TaskDef.
    A workflow has a separate schema for its inputs, its result, and each of its events and forms.
    """
    if records and (openapi or deployed):
        raise UsageError("--records reads the tasks of a file; use it without --openapi and --deployed")
    if records:
        typer.echo(json.dumps(record_schemas.records_in(where), indent=2))
        return
    if openapi and deployed:
        raise UsageError("--openapi reads a file. An HTTP listener serves the cluster's document at /openapi.json")
    if openapi:
        typer.echo(json.dumps(document(local_schemas.listed_in(where)), indent=2))
        return

    async def of_current(client: Client) -> Schema:
        spec = await current_spec(client, where)
        return _parsed(await client.call("GetWorkflowSchema", spec.id, WorkflowSchema))

    typer.echo(json.dumps(ask_cluster(server, certificates, of_current) if deployed else _of_file(where), indent=2))


def _of_file(where: str) -> Schema:
    loaded = load(where)
    tasks = loaded.own(Task)
    if not tasks and len(workflows := loaded.own(WorkflowFunction)) == 1:
        return _parsed(schema_of_workflow(workflows[0]))
    if len(tasks) != 1:
        names = ", ".join(each.__name__ for each in tasks)
        raise UsageError(
            f"{loaded.location} has the tasks {names}; name one, as in {loaded.location}:{tasks[0].__name__}"
            if tasks
            else f"{loaded.location} has no task {loaded.name}".rstrip()
            + "; name a function with @task or @workflow above it"
        )
    return schema_of(tasks[0])


def schema_of_workflow(workflow: WorkflowFunction[..., Any]) -> WorkflowSchema:
    """Returns what GetWorkflowSchema would give after a deploy."""
    try:
        return local_schemas.of_workflow(workflow).schema()
    except SchemaTooLarge as error:
        raise UsageError(f"{workflow.name} cannot be described: {error}. Use fewer or smaller types") from None


def _parsed(found: WorkflowSchema) -> Schema:
    return {
        "inputs": json.loads(found.inputs),
        "result": json.loads(found.result),
        "events": {name: json.loads(each) for name, each in sorted(found.events.items())},
        "forms": {name: json.loads(each) for name, each in sorted(found.forms.items())},
    }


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
