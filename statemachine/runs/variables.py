"""Creates, reads and writes the variables of threads. A thread sees its own variables and those of its ancestors."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.ids_pb2 import StructDefId, VariableId
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.pb.wf_spec_pb2 import INHERITED_VAR, PRIVATE_VAR, ThreadVarDef
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.limits import VALUE_BYTES_MAX, WRONG_FIELDS_MAX
from konik.statemachine.limits.names import INPUT, TASK_OPTIONS
from konik.statemachine.plan.compiled import EdgePlan, Plan, ThreadPlan
from konik.statemachine.rejection import invalid, wrong_fields
from konik.statemachine.runs import variable_waiters, wf_runs
from konik.statemachine.runs.engine import current_value, engine_of
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp
from konik.statemachine.storage.tables import VARIABLES, variable_part
from konik.statemachine.values import work
from konik.statemachine.values.documents import Documents
from konik.statemachine.values.errors import EvaluationError, InvalidValue
from konik.statemachine.values.expressions.mutate import apply_mutations
from konik.statemachine.values.ingest import ingest
from konik.statemachine.values.json_path.dialects import Dialect
from konik.statemachine.values.struct_defs import StructDefs
from konik.statemachine.values.types import belongs


class Scope:
    """The variables and node outputs that an expression can read in one thread."""

    __slots__ = ("_found", "_left", "_left_output", "_run", "_thread")

    def __init__(
        self, run: Run, thread: ThreadRun, left: str | None = None, left_output: VariableValue | None = None
    ) -> None:
        """`left` names the node that the thread is leaving, if any, and `left_output` is its output."""
        self._run = run
        self._thread = thread
        self._left = left
        self._left_output = left_output
        self._found: dict[str, Binding] = {}

    def binding(self, name: str) -> Binding:
        """Resolves a variable name. Raises EvaluationError if it is not in the thread's scope."""
        known = self._found.get(name)
        if known is None:
            known = self._found[name] = _find(self._run, self._thread, name)
        return known

    def variable(self, name: str) -> VariableValue:
        return self.binding(name).variable.value

    def node_output(self, node_name: str) -> VariableValue:
        output = self._left_output if node_name == self._left else _recall_output(self._run, self._thread, node_name)
        if output is None:
            raise EvaluationError(f"Specified node {node_name} has no output")
        return output

    def output_as_is(self, name: str) -> VariableValue | None:
        """Returns the output of the node being left, if the variable can hold it without a conversion or an error."""
        output = self._left_output
        if output is None or output.ByteSize() > VALUE_BYTES_MAX:
            return None
        try:
            return output if belongs(output, self.binding(name).declared) else None
        except EvaluationError:
            return None

    def program(self, assignment: VariableAssignment) -> VariableValue:
        return engine_of(self._run.plan).evaluate(self._run, self._thread.number, assignment)

    def json_path_dialect(self) -> Dialect:
        return Dialect(self._run.plan_of(self._thread).spec.json_path_dialect)

    @property
    def documents(self) -> Documents:
        return self._run.context.documents

    def spend(self, units: int) -> None:
        self._run.context.spend(units)

    def struct_def(self, id: StructDefId) -> StructDef | None:
        return self._run.context.struct_def(id)

    def declared(self, name: str) -> TypeDefinition:
        """Returns the variable's declared type. Raises EvaluationError if it is not in the thread's scope."""
        return self.binding(name).declared

    def foreign_variables(self) -> list[VariableId]:
        """Returns the variables of other WfRuns that expressions have read so far."""
        return [binding.variable.id for binding in self._found.values() if binding.run is not self._run]


@dataclass(slots=True)
class Binding:
    """A resolved variable with its key and declared type.

    `run` is the WfRun that owns it: this one or an ancestor. Other WfRuns cannot see a private variable.
    """

    run: Run
    key: bytes
    variable: Variable
    declared: TypeDefinition
    is_private: bool


def check_inputs(
    plan: ThreadPlan, inputs: Mapping[str, VariableValue], struct_defs: StructDefs, bytes_max: int = VALUE_BYTES_MAX
) -> dict[str, VariableValue]:
    """Validates a thread's inputs against its declarations, and converts them to the declared types.

    Raises:
        Rejection: INVALID_ARGUMENT, naming the variable.
    """
    check_names(plan, inputs)
    given = (name for name in plan.variables if name in inputs)
    return {name: check_input(plan, name, inputs[name], struct_defs, bytes_max) for name in given}


def check_names(plan: ThreadPlan, inputs: Collection[str]) -> None:
    """Raises INVALID_ARGUMENT for an unknown or a missing input."""
    for name in sorted(inputs):
        if name not in plan.variables:
            raise invalid(f"there is no variable {name} in thread {plan.name}; it declares {_names(plan)}")
        if plan.variables[name].access_level == INHERITED_VAR:
            raise invalid(f"variable {name} is that of the parent WfRun, so it takes no input")
    for name, variable in plan.variables.items():
        if variable.required and name not in inputs:
            raise invalid(f"the required variable {name} is missing")


def require_parameters(reader: Reader, plan: Plan, inputs: Collection[str]) -> None:
    """Raises INVALID_ARGUMENT for a local variable of a `@workflow`. A builder workflow takes any variable."""
    if not plan.semantics.has_codec or plan.programs.module.definitions.inputs.issuperset(inputs):
        return
    local = (plan.entrypoint.variables.keys() & inputs).difference(plan.programs.document.get("inputs", inputs))
    if local and version.PARAMETERS_ONLY.is_active(reader.txn):
        wrong = {f"/{name}": "no field with this name" for name in sorted(local)[:WRONG_FIELDS_MAX]}
        raise wrong_fields(f"a start cannot set the local variables of {plan.name}", wrong)


def _names(plan: ThreadPlan) -> str:
    return ", ".join(sorted(plan.variables)) or "none"


def check_input(
    plan: ThreadPlan, name: str, value: VariableValue, struct_defs: StructDefs, bytes_max: int = VALUE_BYTES_MAX
) -> VariableValue:
    """Like `check_inputs`, for the value of one declared variable."""
    try:
        return ingest(value, plan.variables[name].var_def.type_def, f"variable {name}", struct_defs, bytes_max)
    except InvalidValue as error:
        raise invalid(str(error)) from error


def create(run: Run, thread: ThreadRun, inputs: Mapping[str, VariableValue]) -> None:
    """Creates the variables that the thread declares. Each holds its input, or else its default, or else NULL."""
    for name, declared in run.thread_plan(thread).variables.items():
        if name == TASK_OPTIONS and run.plan.is_task and name not in inputs:
            continue  # Most starts have no options, and save the write.
        if declared.access_level != INHERITED_VAR:
            _create(run, thread, declared, inputs.get(name))


def create_missing(run: Run, thread: ThreadRun) -> None:
    """Creates the variables that a migrated thread lacks, and masks those that the new version declares as masked."""
    for name, declared in run.thread_plan(thread).variables.items():
        key = run.prefix + variable_part(thread.number, name)
        found = run.context.load(VARIABLES, key)
        if found is None and declared.access_level != INHERITED_VAR:
            _create(run, thread, declared, None)
        elif found is not None and declared.var_def.type_def.masked and not found.masked:
            run.context.remove(VARIABLES, key)
            run.context.flush()  # removes its index entries; a masked variable gets no new ones
            found.masked = True
            run.context.save(VARIABLES, key, found)


def _create(run: Run, thread: ThreadRun, declared: ThreadVarDef, given: VariableValue | None) -> None:
    name = declared.var_def.name
    variable = Variable()
    variable.id.wf_run_id.CopyFrom(run.wf_run.id)
    variable.id.thread_run_number = thread.number
    variable.id.name = name
    variable.value.CopyFrom(_initial(run, declared.var_def.default_value, given))
    set_timestamp(variable.created_at, run.now_ms)
    variable.wf_spec_id.CopyFrom(thread.wf_spec_id)
    variable.masked = declared.var_def.type_def.masked or run.wf_run.masked
    key = run.prefix + variable_part(thread.number, name)
    run.context.create(VARIABLES, key, variable)
    if run.plan.has_indexed_documents:
        _expect_indexing(run, key, name, variable.value)


def _expect_indexing(run: Run, key: bytes, name: str, value: VariableValue) -> None:
    """Index entries are written by the next flush, but their work belongs to the step that has set the value."""
    declared = run.plan.variables.get(name)
    if declared is not None and (declared.searchable or declared.json_indexes):
        run.context.expect_work(key, work.json_elements(value.json_obj or value.json_arr) * work.PER_INDEX_ENTRY)


def _initial(run: Run, default: VariableValue, given: VariableValue | None) -> VariableValue:
    # LittleHorse treats a NULL input as absent. In Python, None is a value.
    if given is None or (given.WhichOneof("value") is None and not run.plan.semantics.keeps_null):
        return default
    return given


def handler_input(plan: ThreadPlan, content: VariableValue | None) -> dict[str, VariableValue]:
    """Returns the inputs of a handler thread: the failure's or event's content, if it declares the INPUT variable."""
    return {INPUT: content or VariableValue()} if INPUT in plan.variables else {}


def _find(run: Run, thread: ThreadRun, name: str) -> Binding:
    owner, plan = _owner(run, thread, name)
    access_level = plan.variables[name].access_level
    if access_level == INHERITED_VAR:
        return _find_in_parent(run, name)
    key = run.prefix + variable_part(owner.number, name)
    variable = run.context.load(VARIABLES, key)
    if variable is None:
        raise AssertionError(f"thread {owner.number} has no variable {name}")
    return Binding(run, key, variable, plan.types[name], access_level == PRIVATE_VAR)


def _find_in_parent(run: Run, name: str) -> Binding:
    """Resolves an inherited variable in the entrypoint thread of the parent WfRun."""
    parent = wf_runs.find(run.context, run.wf_run.id.parent_wf_run_id)
    if parent is None:
        raise EvaluationError(f"Variable {name} was that of the parent WfRun, which is not there any more")
    declared = parent.plan.variables.get(name)
    if declared is None or declared.access_level == PRIVATE_VAR:
        raise EvaluationError(f"Variable {name} of the parent WfRun is not open to its children")
    binding = _find(parent, parent.threads[0], name)
    binding.variable = current_value(run.context, binding.variable)
    return binding


def _owner(run: Run, thread: ThreadRun, name: str) -> tuple[ThreadRun, ThreadPlan]:
    """Returns the nearest of the thread and its ancestors that declares the variable. Raises EvaluationError."""
    binding: ThreadRun | None = thread
    while binding is not None:
        plan = run.thread_plan(binding)
        if name in plan.variables:
            return binding, plan
        binding = run.parent(binding)
    raise EvaluationError(f"Variable {name} is not in the scope of thread {thread.thread_spec_name}")


def mutate(run: Run, edge: EdgePlan, scope: Scope, left: str) -> None:
    """Applies the mutations of an edge atomically.

    Raises:
        EvaluationError: one of them failed.
    """
    name = edge.output_to
    output = None if name is None else scope.output_as_is(name)
    if name is not None and output is not None:
        assign(run, scope, {name: output})
    else:
        assign(run, scope, apply_mutations(edge.mutations, scope, scope.declared, left))


def assign(run: Run, scope: Scope, values: Mapping[str, VariableValue]) -> None:
    """Writes values that already have their variables' types. Raises EvaluationError for one that is too large."""
    for name, value in values.items():
        binding = scope.binding(name)
        # Detach the old value instead of overwriting it: it may be the new value of another variable.
        binding.variable.ClearField("value")
        binding.variable.value.CopyFrom(value)
        run.context.save(VARIABLES, binding.key, binding.variable)
        if binding.run.plan.has_indexed_documents:
            _expect_indexing(binding.run, binding.key, name, value)
        engine_of(binding.run.plan).on_assigned(binding.run, name, by=run)
        if not binding.is_private:
            variable_waiters.notify(run.context, binding.variable.id)


def keep_output(run: Run, thread: ThreadRun, node_name: str, output: VariableValue) -> None:
    """Stores the output of a completed node."""
    run.context.txn.put(_output_key(run, thread, node_name), output.SerializeToString(deterministic=True))


def _recall_output(run: Run, thread: ThreadRun, node_name: str) -> VariableValue | None:
    """Returns the output of the node's latest completed run, or None."""
    raw = run.context.txn.get(_output_key(run, thread, node_name))
    return None if raw is None else VariableValue.FromString(raw)


def _output_key(run: Run, thread: ThreadRun, node_name: str) -> bytes:
    return run.prefix + keys.PART_NODE_OUTPUT + keys.number(thread.number) + keys.text(node_name)
