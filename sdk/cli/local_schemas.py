"""Finds in a file the types that the cluster would have after a deploy."""

import json
from collections.abc import Iterator
from typing import Any

from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.schemas_pb2 import ListedSchema
from konik.api.pb.values_pb2 import InlineStructDef
from konik.api.pb.wf_spec_pb2 import JobVersion, WfSpec
from konik.api.programs.notes import Notes
from konik.api.programs.workflow_schemas import DefinitionLookups, WorkflowTypes
from konik.sdk.cli.loader import deployed_in, load
from konik.sdk.compiler.compiled import Compiled
from konik.sdk.language.tasks import Task
from konik.sdk.registration import job_types
from konik.sdk.registration.standalone import public_default
from konik.sdk.values.typedefs import struct_definition, structs_in
from konik.sdk.workflow_function import WorkflowFunction


def listed_in(where: str) -> Iterator[ListedSchema]:
    """Yields what ListSchemas would give an administrator. Raises UsageError."""
    workflows, tasks = deployed_in(load(where))
    for workflow in workflows:
        yield from of_workflow(workflow).listed(ListedSchema.WORKFLOW, workflow.name, _may_see_all)
    for task in tasks:
        yield from _of_job(task).listed(ListedSchema.JOB, task.name, _may_see_all)


def _may_see_all(*_: object) -> tuple[bool, bool]:
    return True, True


def of_workflow(workflow: WorkflowFunction[..., Any]) -> WorkflowTypes:
    compiled = workflow.compiled
    module = json.loads(compiled.request.module)
    return WorkflowTypes(compiled.request, module, Notes.of(module), _definitions(compiled.structs, compiled))


def _of_job(task: Task[Any]) -> WorkflowTypes:
    spec = WfSpec(job=JobVersion(types=job_types.types_of(task)))
    variables = spec.thread_specs[spec.entrypoint_thread_name].variable_defs
    inputs = [each for each in task.parameters if not each.is_context]
    for each, declared in zip(inputs, task.definition().input_vars, strict=True):
        variables.add(var_def={"name": each.name, "type_def": declared.type_def}, required=public_default(each) is None)
    module = json.loads(spec.job.types or "{}") | {"inputs": [each.name for each in inputs]}
    return WorkflowTypes(spec, module, Notes.of(module), _definitions(structs_in(task.types)))


def _definitions(structs: list[type], compiled: Compiled | None = None) -> DefinitionLookups:
    events = {each.name: each.content_type for each in compiled.events} if compiled else {}
    forms = {each.name: each.fields for each in compiled.forms} if compiled else {}
    tasks = {each.name: each.definition() for each in compiled.tasks} if compiled else {}
    fields = {each.name: each.struct_def for each in map(struct_definition, structs)}

    def struct(id: StructDefId) -> InlineStructDef:
        return fields[id.name]

    return DefinitionLookups(events.__getitem__, forms.__getitem__, struct, tasks.__getitem__)
