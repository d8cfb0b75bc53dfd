"""The JSON Schemas of workflows and forms, and the check of an event before it is sent."""

import json
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from itertools import groupby, islice, zip_longest
from operator import attrgetter
from typing import NamedTuple

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.forms_pb2 import Form
from konik.api.pb.ids_pb2 import StructDefId, UserTaskDefId, WfSpecId
from konik.api.pb.schemas_pb2 import CheckEventRequest, WorkflowSchema
from konik.api.pb.security_pb2 import ACL_EXTERNAL_EVENT, ACL_WORKFLOW, READ, RUN
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.user_task_pb2 import UserTaskDef, UserTaskField, UserTaskRun
from konik.api.pb.values_pb2 import InlineStructDef, ReturnType, VariableValue
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs import workflow_schemas
from konik.api.programs.exchanges import UNKNOWN, encoded_type
from konik.api.programs.json_schema import Schemas, SchemaTooLarge
from konik.api.programs.notes import Notes
from konik.api.programs.tree import Json
from konik.statemachine import limits
from konik.statemachine.context import Context, Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.programs import Programs
from konik.statemachine.programs.codec.messages import document_of
from konik.statemachine.queries.shared.lookups import require_natural
from konik.statemachine.registry import Traits, query
from konik.statemachine.rejection import failed_precondition, invalid, not_found, wrong_fields
from konik.statemachine.runs import class_verdicts
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.tasks import revisions
from konik.statemachine.storage import keys, tables
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.ingest import ingest


@query("GetWorkflowSchema", WfSpecId, (ACL_WORKFLOW, READ))
def get_workflow_schema(reader: Reader, request: WfSpecId) -> WorkflowSchema:
    """Describes exactly this version. Raises NOT_FOUND, or FAILED_PRECONDITION if its schemas are too large."""
    plan = require_plan(reader, request)
    with _within_limit(f"the workflow {plan.name}"):
        return types_of(reader, plan.spec, plan.programs).schema()


def types_of(reader: Reader, spec: WfSpec, programs: Programs) -> workflow_schemas.WorkflowTypes:
    steps = [each.user_task for thread in spec.thread_specs.values() for each in thread.nodes.values()]
    versions = {each.user_task_def_name: each.user_task_def_version for each in steps}

    def event_type(name: str) -> ReturnType:
        return (_event_def(reader, name) or ExternalEventDef()).type_information

    def form_fields(name: str) -> Iterable[UserTaskField]:
        key = tables.user_task_def_key(reader.tenant, UserTaskDefId(name=name, version=versions[name]))
        return (reader.load(tables.USER_TASK_DEFS, key) or UserTaskDef()).fields

    def struct(id: StructDefId) -> InlineStructDef:
        fields = (reader.struct_def(id) or StructDef()).struct_def
        reader.loaded_bytes += fields.ByteSize()
        return fields

    def task(name: str) -> TaskDef:
        return revisions.task_def_of(reader, name) or TaskDef()

    definitions = workflow_schemas.DefinitionLookups(event_type, form_fields, struct, task)
    return workflow_schemas.WorkflowTypes(spec, programs.typed.document, programs.typed.notes, definitions)


class FormTypes(NamedTuple):
    """The Python types of a form, in the version whose step has asked."""

    plan: Plan | None = None
    answer: Json = UNKNOWN
    shown: Json = UNKNOWN

    @property
    def fields(self) -> dict[str, Json]:
        return {key: each.get("type", "any") for key, each in self._entries().items()}

    @property
    def defaults(self) -> dict[str, Json]:
        """Only the constant ones. The result of a factory is not stored with the form."""
        return {key: each["default"] for key, each in self._entries().items() if "default" in each}

    def _entries(self) -> dict[str, Json]:
        match self.answer:
            case ["record", id, *_] if self.plan is not None:
                fields = self.plan.programs.document["classes"][id].get("fields", ())
                return {each.get("key", each["name"]): each for each in fields}
        return {}


def types_of_form(reader: Reader, form: UserTaskRun) -> FormTypes:
    step = reader.load(tables.NODE_RUNS, tables.node_run_key(reader.tenant, form.node_run_id))
    if step is None or (plan := reader.plan(tables.wf_spec_key(reader.tenant, step.wf_spec_id))) is None:
        return FormTypes()
    answer = plan.programs.form_type(step.thread_spec_name, step.node_name)
    match encoded_type(plan.threads[step.thread_spec_name].nodes[step.node_name].node.user_task.shown):
        case ["tuple", shown] if shown != "any":
            return FormTypes(plan, answer, shown)
    return FormTypes(plan, answer)


def of_form(reader: Reader, form: UserTaskRun, definition: UserTaskDef | None) -> tuple[str, str]:
    """Returns `Form.schema` and `Form.shown_schema`."""
    plan, answer, shown = types_of_form(reader, form)
    schemas = Schemas({}, Notes()) if plan is None else Schemas(plan.programs.document, plan.programs.notes)
    with _within_limit(f"the form {form.user_task_def_id.name}"):
        schema = json.dumps(workflow_schemas.of_form(schemas, answer, (definition or UserTaskDef()).fields))
        return schema, "" if shown == UNKNOWN else json.dumps(schemas.of_value(shown, is_json=True))


def described(reader: Reader, task: UserTaskRun) -> Form:
    """Returns a `Form` with the task's fields and schemas, and without the task."""
    key = tables.user_task_def_key(reader.tenant, task.user_task_def_id)
    definition = reader.definition(tables.USER_TASK_DEFS, key)
    schema, shown_schema = of_form(reader, task, definition)
    return Form(fields=definition.fields if definition else (), schema=schema, shown_schema=shown_schema)


@contextmanager
def _within_limit(subject: str) -> Iterator[None]:
    try:
        yield
    except SchemaTooLarge as error:
        raise failed_precondition(f"{subject} cannot be described: {error}. Use fewer or smaller types") from None


@query(
    "CheckEvent", CheckEventRequest, (ACL_EXTERNAL_EVENT, RUN), "external_event_def_id", traits=Traits(may_pause=True)
)
def check_event(reader: Reader, request: CheckEventRequest) -> Empty:
    """Raises NOT_FOUND, or INVALID_ARGUMENT if the content fits none of the types that the receivers give it."""
    name = request.external_event_def_id.name
    declared = require_event_def(reader, name).type_information
    try:
        content = ingest(
            request.content, declared.return_type if declared.HasField("return_type") else None, name, reader
        )
    except InvalidValue as error:
        raise invalid(str(error)) from None
    first: dict[str, str] = {}
    plans = [require_plan(reader, request.wf_spec_id)] if request.HasField("wf_spec_id") else receivers(reader, name)
    with reader.as_context() as context:
        for plan in plans:
            if name in plan.programs.event_types:
                wrong = engine_of(plan).check_event(context, plan, name, content, request.content)
                if not wrong or _needs_class(context, plan, name, request.content):
                    return Empty()
                first = first or wrong
    if first:
        raise wrong_fields(f"the content does not fit the event {name}", first)
    return Empty()


def _needs_class(context: Context, plan: Plan, event: str, sent: VariableValue) -> bool:
    """Returns whether the class may accept content that does not fit its type. The command then asks it."""
    if (to := class_verdicts.receiver(context, plan, ("event", event))) is None:
        return False
    return class_verdicts.is_unknown_to_cluster(context, to, partial(document_of, sent), sent.ByteSize())


def receivers(reader: Reader, event: str) -> Iterator[Plan]:
    """Yields the versions with a module that may take the event: each workflow's latest, then those before them."""
    prefix = indexes.wf_specs_with_module(reader.tenant, is_deleted=False)
    rows = islice(reader.scan(prefix, keys.after(prefix)), limits.CHECKED_WF_SPECS_MAX)
    ids = sorted((WfSpecId.FromString(raw) for _, raw in rows), key=lambda id: tables.wf_spec_key(reader.tenant, id))
    generations = zip_longest(*(list(versions) for _, versions in groupby(ids, attrgetter("name"))))
    left = limits.EVENT_RECEIVERS_BYTES_MAX
    for id in (each for generation in generations for each in generation if each is not None):
        stored = reader.txn.get(tables.wf_spec_key(reader.tenant, id)) or b""
        if is_named := event.encode() in stored:  # This spares the other versions their parsing.
            yield require_plan(reader, id)
        if (left := left - (len(stored) if is_named else len(stored) // 100)) < 0:
            return


def require_plan(reader: Reader, id: WfSpecId) -> Plan:
    missing = f"there is no workflow {id.name} with the version {id.major_version}.{id.revision}"
    require_natural(id.major_version, id.revision, missing=missing)
    if (plan := reader.plan(tables.wf_spec_key(reader.tenant, id))) is None:
        raise not_found(missing)
    return plan


def require_event_def(reader: Reader, name: str) -> ExternalEventDef:
    if (definition := _event_def(reader, name)) is None:
        raise not_found(f"there is no event {name}. Deploy a workflow that waits for it")
    return definition


def _event_def(reader: Reader, name: str) -> ExternalEventDef | None:
    return reader.load(tables.EXTERNAL_EVENT_DEFS, tables.external_event_def_key(reader.tenant, name))
