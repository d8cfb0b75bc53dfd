"""Describes the inputs, result, events and forms of a WfSpec. A value without a Python type has its TypeDefinition."""

import json
import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from itertools import chain, repeat
from typing import Final, NamedTuple

from konik.api.pb.enums_pb2 import BOOL, BYTES, DOUBLE, INT, JSON_ARR, JSON_OBJ, STR, TIMESTAMP, WF_RUN_ID
from konik.api.pb.expressions_pb2 import VariableDef
from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest, PutWfSpecRequest
from konik.api.pb.schemas_pb2 import ListedSchema, WorkflowSchema
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.user_task_pb2 import UserTaskField
from konik.api.pb.values_pb2 import InlineStructDef, ReturnType, TypeDefinition
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.exchanges import UNKNOWN, argument_types, exchanged, failures, form_type
from konik.api.programs.json_schema import NamedSchemas, Property, Schema, Schemas, SchemaTooLarge
from konik.api.programs.notes import Note, Notes
from konik.api.programs.tree import Json

_PRIMITIVES: Final[dict[int, Json]] = {
    BOOL: "bool",
    BYTES: "bytes",
    DOUBLE: "float",
    INT: "int",
    JSON_ARR: ["list", "any"],
    JSON_OBJ: ["dict", "str", "any"],
    STR: "str",
    TIMESTAMP: "datetime",
    WF_RUN_ID: "run_id",
}

Access = Callable[[ListedSchema.Kind, str], tuple[bool, bool]]
"""Gives `may_send` and `may_read` for a kind and a name."""


class DefinitionLookups(NamedTuple):
    """Looks up the definitions that a WfSpec names."""

    event_type: Callable[[str], ReturnType]
    form_fields: Callable[[str], Iterable[UserTaskField]]
    struct: Callable[[StructDefId], InlineStructDef]
    task: Callable[[str], TaskDef | PutTaskDefRequest] = lambda name: TaskDef()


class WorkflowTypes:
    """The types that one version exchanges with its callers. For a job, `module` has its `JobVersion.types`."""

    def __init__(
        self, spec: WfSpec | PutWfSpecRequest, module: Mapping[str, Json], notes: Notes, definitions: DefinitionLookups
    ) -> None:
        self._spec, self._module, self._definitions = spec, module, definitions
        self._notes = Notes(notes.values, dict(notes.records), dict(notes.classes), notes.declarations)
        self._structs: dict[str, StructDefId] = {}
        pairs = list(exchanged(spec, module))
        self._types = dict(pairs)
        self._inputs = dict(self._find_inputs())
        if isinstance(spec, WfSpec) and spec.HasField("job"):
            self._result = module.get("result", UNKNOWN)
        else:
            self._result = self._types["result", ""] if "inputs" in module else UNKNOWN
        interrupts = (x.external_event_def_id.name for each in spec.thread_specs.values() for x in each.interrupt_defs)
        self._events: dict[str, list[Json]] = {name: [] for name in sorted(interrupts)}
        for (kind, name), described in pairs:
            if kind == "event" and described not in [UNKNOWN, *self._events.setdefault(name, [])]:
                self._events[name].append(described)
        for name, read in self._events.items():
            self._events[name] = read or [self._type_of(definitions.event_type(name).return_type)]
        self._forms = [name for kind, name in self._types if kind == "form"]
        self._arguments = {name: dict(self._find_arguments(name)) for name in notes.declarations}
        while self._structs:
            self._add_struct(*self._structs.popitem())

    def schema(self) -> WorkflowSchema:
        """Raises SchemaTooLarge."""
        schemas = Schemas(self._module, self._notes)
        return WorkflowSchema(
            inputs=json.dumps(schemas.of_variables(self._inputs)),
            result=json.dumps(self._of(schemas, "result", "", self._result)),
            events={name: json.dumps(self._of(schemas, "event", name, x[-1])) for name, x in self._events.items()},
            forms={name: json.dumps(self._of_form(schemas, name)) for name in self._forms},
        )

    def listed(self, own_kind: ListedSchema.Kind, own_name: str, access: Access) -> Iterator[ListedSchema]:
        """Yields the workflow or job itself and its parts, as far as the caller may use them."""
        schemas, errors = NamedSchemas(self._module, self._notes), failures(self._module)

        def entry(
            kind: ListedSchema.Kind, name: str, sent: Callable[[], Schema], answer: Callable[[], Schema] = dict
        ) -> Iterator[ListedSchema]:
            may_send, may_read = access(kind, name)
            if may_send or may_read:
                try:
                    text = json.dumps(schemas.of_call(sent if may_send else dict, answer if may_read else dict))
                except SchemaTooLarge:
                    text = ""
                listed = ListedSchema(kind=kind, name=name, schema=text, may_send=may_send, may_read=may_read)
                listed.failures.extend(errors if may_read and kind in (own_kind, ListedSchema.TASK) else ())
                yield listed

        result = partial(self._of, schemas, "result", "", self._result)
        yield from entry(own_kind, own_name, partial(schemas.of_variables, self._inputs), result)
        waits = (x.external_event for each in self._spec.thread_specs.values() for x in each.nodes.values())
        keyed = {each.external_event_def_id.name for each in waits if each.HasField("correlation_key")}
        for name, types in self._events.items():
            content = partial(self._of, schemas, "event", name, ["union", *types] if types[1:] else types[0])
            if (reply := self._types.get(("reply", name))) is not None:
                yield from entry(ListedSchema.REQUEST, name, content, partial(self._of, schemas, "reply", name, reply))
            else:
                yield from entry(ListedSchema.EVENT, name, content)
            if name in keyed:
                yield from entry(ListedSchema.KEYED_EVENT, name, content)
        for name in self._forms:
            yield from entry(ListedSchema.FORM, name, partial(self._of_form, schemas, name))
        for name, task in self._notes.declarations.items():
            result = partial(schemas.of_value, task.result, task.note)
            yield from entry(ListedSchema.TASK, name, result, partial(schemas.of_variables, self._arguments[name]))
        if access(own_kind, own_name)[1] or any(access(ListedSchema.TASK, name)[1] for name in self._arguments):
            for name, error in errors.items():
                content = partial(self._of, schemas, "failure", error["name"], error.get("content") or UNKNOWN)
                yield from entry(ListedSchema.FAILURE, name, dict, content)

    def _find_arguments(self, task: str) -> Iterator[tuple[str, Property]]:
        types = chain(argument_types(self._spec, self._module, task), repeat(UNKNOWN))
        for each, known in zip(self._definitions.task(task).input_vars, types, strict=False):
            described = self._type_of(each.type_def) if known in (UNKNOWN, "any") else known
            yield each.name, Property(described, Note(is_masked=each.type_def.masked), is_required=True)

    def _of(self, schemas: Schemas, kind: str, name: str, described: Json) -> Schema:
        return schemas.of_value(described, self._notes.on_value(kind, name))

    def _of_form(self, schemas: Schemas, name: str) -> Schema:
        described = form_type(self._types["form", name], name, self._module)
        return of_form(schemas, described, self._definitions.form_fields(name))

    def _find_inputs(self) -> Iterator[tuple[str, Property]]:
        for each in self._spec.thread_specs[self._spec.entrypoint_thread_name].variable_defs:
            name, declared = each.var_def.name, each.var_def.type_def
            # The options of a job are a hidden variable.
            if ("input", name) in self._types if "inputs" in self._module else not name.startswith("%"):
                known, note = self._types.get(("input", name), UNKNOWN), self._notes.on_value("input", name)
                described = self._type_of(declared) if known in (UNKNOWN, "any") else known
                yield name, Property(described, note, each.required, _default(each.var_def))

    def _type_of(self, declared: TypeDefinition) -> Json:
        match declared.WhichOneof("defined_type"):
            case "primitive_type":
                return _PRIMITIVES.get(declared.primitive_type, "any")
            case "inline_array_def":
                return ["list", self._type_of(declared.inline_array_def.array_type)]
            case "inline_map_def":
                entries = declared.inline_map_def
                return ["dict", self._type_of(entries.key_type), self._type_of(entries.value_type)]
            case "struct_def_id":
                struct = declared.struct_def_id
                if (id := f"%{struct.name}/{struct.version}") not in self._notes.classes:
                    self._structs[id] = struct
                return ["record", id]
            case None:
                return "any"
        return _PRIMITIVES[JSON_OBJ]

    def _add_struct(self, id: str, struct: StructDefId) -> None:
        """Presents a StructDef as a record class."""
        fields, note = list[Json](), Note()
        self._notes.classes[id] = {"name": struct.name, "struct": struct.name, "fields": fields}
        self._notes.records[id] = note
        for name, each in sorted(self._definitions.struct(struct).fields.items()):
            described = self._type_of(each.field_type)
            optional = {"factory": ""} if each.is_nullable or each.HasField("default_value") else {}
            described = ["union", described, "none"] if each.is_nullable else described
            fields.append({"name": name, "type": described, **optional})
            note.parts[name] = Note(description=each.description, is_masked=each.field_type.masked)


def of_form(schemas: Schemas, described: Json, fields: Iterable[UserTaskField]) -> Schema:
    """The `fields` of its UserTaskDef describe a form that has no record class."""
    return schemas.of_form(described) or schemas.of_variables(
        {x.name: Property(_PRIMITIVES[x.type], Note(x.display_name, x.description), x.required) for x in fields}
    )


def _default(variable: VariableDef) -> list[Json]:
    value = variable.default_value
    if not variable.HasField("default_value") or variable.type_def.masked or not math.isfinite(value.double):
        return []
    match case := value.WhichOneof("value"):
        case None:
            return [None]
        case "json_obj" | "json_arr":
            return [json.loads(getattr(value, case))]
        case "bool" | "int" | "double" | "str":
            return [getattr(value, case)]
    return []
