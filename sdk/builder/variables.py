"""A variable of a thread: its declaration, and a handle to read and assign it."""

from collections.abc import Callable
from typing import Protocol, Self, override

from konik.api.pb.enums_pb2 import VariableType
from konik.api.pb.expressions_pb2 import VariableAssignment, VariableDef, VariableMutation, VariableMutationType
from konik.api.pb.values_pb2 import TypeDefinition
from konik.api.pb.wf_spec_pb2 import JsonIndex, ThreadVarDef, WfRunVariableAccessLevel
from konik.sdk.builder.expressions import PathExpression, assignment_of, refuse
from konik.sdk.errors import WorkflowError
from konik.sdk.values.conversion import to_value

# The field of VariableValue that carries each type.
FIELDS: dict[VariableType, str] = {
    VariableType.JSON_OBJ: "json_obj",
    VariableType.JSON_ARR: "json_arr",
    VariableType.DOUBLE: "double",
    VariableType.BOOL: "bool",
    VariableType.STR: "str",
    VariableType.INT: "int",
    VariableType.BYTES: "bytes",
    VariableType.WF_RUN_ID: "wf_run_id",
    VariableType.TIMESTAMP: "utc_timestamp",
}
JSON_TYPES = (VariableType.JSON_OBJ, VariableType.JSON_ARR)

# `x += 1` would only rebind the Python name `x`, and leave the workflow's variable unchanged.
IN_PLACE: dict[str, str] = dict.fromkeys(
    ("__iadd__", "__isub__", "__imul__", "__itruediv__", "__ipow__", "__iand__", "__ior__"),
    "`x += 1` would not change the variable. Write x.assign(x + 1), and likewise for the other operators",
)


class MutationSink(Protocol):
    """The thread that is being built, to which assignments are added."""

    def add_mutation(self, mutation: VariableMutation) -> None: ...


class WfRunVariable(PathExpression):
    """A declared variable of a run, or a part of one.

    Methods that change the declaration, such as `required`, return the variable itself. On a part they raise
    WorkflowError, because a declaration applies to the whole variable.
    """

    __slots__ = ("name", "_declaration", "_current_thread")

    def __init__(self, name: str, type_def: TypeDefinition, current_thread: Callable[[], MutationSink]) -> None:
        primitive = type_def.primitive_type if type_def.HasField("primitive_type") else None
        super().__init__(VariableAssignment(variable_name=name), primitive)
        self.name = name
        self._declaration = ThreadVarDef(
            var_def=VariableDef(name=name, type_def=type_def), access_level=WfRunVariableAccessLevel.PRIVATE_VAR
        )
        self._current_thread = current_thread

    @property
    def declaration(self) -> ThreadVarDef:
        """The variable's entry in the ThreadSpec."""
        if self.has_path:
            raise WorkflowError(f"this is a part of {self.name!r}; a declaration applies to the whole variable")
        return self._declaration

    @property
    def is_masked(self) -> bool:
        """Whether readers see asterisks instead of the value."""
        return self._declaration.var_def.type_def.masked

    def required(self) -> Self:
        """Requires a value for the variable when a run starts."""
        self.declaration.required = True
        return self

    def searchable(self) -> Self:
        """Indexes the variable, so that runs can be searched by its value."""
        self.declaration.searchable = True
        return self

    def searchable_on(self, path: str, field_type: VariableType) -> Self:
        """Indexes the part of a JSON object or struct at this JSONPath, so that runs can be searched by it."""
        declaration = self.declaration
        if self.type not in (VariableType.JSON_OBJ, None):
            raise WorkflowError(f"{self.name!r} is neither JSON_OBJ nor a struct, so it has no fields to search on")
        if not path.startswith("$."):
            raise WorkflowError(f"{path!r} is not a JSONPath from the root; begin it with '$.'")
        declaration.json_indexes.append(JsonIndex(field_path=path, field_type=field_type))
        return self

    def masked(self) -> Self:
        """Masks the variable. Readers see asterisks, and workers see the value."""
        self.declaration.var_def.type_def.masked = True
        return self

    def as_public(self) -> Self:
        """Lets child workflows read the variable, which makes it part of the WfSpec's interface."""
        return self.with_access_level(WfRunVariableAccessLevel.PUBLIC_VAR)

    def as_inherited(self) -> Self:
        """Makes the variable refer to the parent run's variable of the same name."""
        return self.with_access_level(WfRunVariableAccessLevel.INHERITED_VAR)

    def with_access_level(self, level: WfRunVariableAccessLevel) -> Self:
        """Sets the variable's visibility: PRIVATE_VAR (the default), PUBLIC_VAR or INHERITED_VAR."""
        self.declaration.access_level = level
        return self

    def with_default(self, value: object) -> Self:
        """Sets the variable's initial value. Raises WorkflowError if the value has another type."""
        literal = to_value(value)
        expected = "struct" if self.type is None else FIELDS[self.type]
        if literal.WhichOneof("value") != expected:
            raise WorkflowError(f"the default of {self.name!r} is {value!r}, but the variable holds {expected}")
        self.declaration.var_def.default_value.CopyFrom(literal)
        return self

    @override
    def with_json_path(self, path: str) -> Self:
        """Selects a part of a JSON variable, which can be read and assigned. The path starts with `$.`."""
        if not self.has_path and self.type not in JSON_TYPES:
            raise WorkflowError(f"{self.name!r} does not hold JSON, so it has no path {path!r}; use get()")
        return super().with_json_path(path)

    def assign(self, value: object) -> None:
        """Assigns the variable, or the selected part of it, when the run reaches this point."""
        self.mutate(VariableMutationType.ASSIGN, value)

    def mutate(self, operation: VariableMutationType, value: object) -> None:
        """Applies `operation` to the variable, or to the selected part of it, when the run reaches this point."""
        mutation = VariableMutation(lhs_name=self.name, operation=operation, rhs_assignment=assignment_of(value))
        here = assignment_of(self)
        if here.HasField("json_path"):
            mutation.lhs_json_path = here.json_path
        if here.HasField("lh_path"):
            mutation.lhs_lh_path.CopyFrom(here.lh_path)
        self._current_thread().add_mutation(mutation)


refuse(WfRunVariable, IN_PLACE)
