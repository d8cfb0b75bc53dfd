"""Reading Variables, and finding them by value."""

from collections.abc import Iterable, Sequence

from konik.api.pb.enums_pb2 import BOOL, DOUBLE, INT, JSON_ARR, JSON_OBJ, STR
from konik.api.pb.ids_pb2 import NodeRunId, VariableId
from konik.api.pb.queries_pb2 import ListVariablesRequest, SearchVariableRequest, VariableIdList, VariableList
from konik.api.pb.repairs_pb2 import StepVariables
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_spec_pb2 import ThreadVarDef
from konik.statemachine import detached
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import PAGE_ENTRIES_MIN
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.meter import FUEL_MAX, LARGE
from konik.statemachine.queries.shared.lookups import get, require_natural, require_version
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.queries.shared.pagination import UNCOUNTED, everything, fill
from konik.statemachine.registry import Traits, query
from konik.statemachine.rejection import invalid
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.engine import current_value, engine_of
from konik.statemachine.runs.indexed_inputs import readable_of
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import VARIABLES, WF_RUNS, variable_key, wf_run_key, wf_spec_key
from konik.statemachine.values import casts, readable_parts, types
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.text.render import index_text
from konik.statemachine.values.value import kind_name

_SCALARS = frozenset((INT, BOOL, DOUBLE, STR))
_DOCUMENTS = frozenset((JSON_OBJ, JSON_ARR))


@query("GetVariable", VariableId, (ACL_WORKFLOW, READ), "wf_run_id", traits=Traits(may_pause=True))
def get_variable(reader: Reader, request: VariableId) -> Variable:
    require_natural(request.thread_run_number)
    with detached.snapshot(reader, request.wf_run_id):
        variable = current_value(reader, get(reader, VARIABLES, variable_key(reader.tenant, request)), LARGE.fuel)
        hide(reader, [variable])
    return variable


def hide(reader: Reader, variables: Iterable[Variable]) -> None:
    """Masks the variables in place. An input that has readable parts keeps those, and its flag."""
    for variable in variables:
        parts = _readable_parts(reader, variable) if variable.masked and not variable.id.thread_run_number else ()
        shown = readable_parts.shown(variable.value, parts) if parts else None
        visible(variable)
        if shown is not None:
            variable.value.CopyFrom(shown)


def _readable_parts(reader: Reader, variable: Variable) -> Sequence[str]:
    wf_run = reader.load(WF_RUNS, wf_run_key(reader.tenant, variable.id.wf_run_id))
    plan = None if wf_run is None else reader.plan(wf_spec_key(reader.tenant, wf_run.wf_spec_id))
    return () if wf_run is None or plan is None else readable_of(plan, wf_run, variable.id.name)


@query("ListVariables", ListVariablesRequest, (ACL_WORKFLOW, READ), "wf_run_id")
def list_variables(reader: Reader, request: ListVariablesRequest) -> VariableList:
    """Lists the variables of all threads. LittleHorse's dashboard sends no limit and expects all of them."""
    prefix = keys.wf_run(reader.tenant, request.wf_run_id) + keys.PART_VARIABLE

    def with_current_value(raw: bytes) -> bytes:
        return current_value(reader, VARIABLES.parse(raw), FUEL_MAX).SerializeToString()

    pick = None if request.as_assigned else with_current_value
    page = fill(reader, request, VariableList(), everything(prefix), pick=pick, limit_default=UNCOUNTED)
    hide(reader, page.results)
    return page


@query("GetVariablesAtStep", NodeRunId, (ACL_WORKFLOW, READ), "wf_run_id")
def get_variables_at_step(reader: Reader, request: NodeRunId) -> StepVariables:
    with reader.as_context() as context:
        run = wf_runs.require(context, request.wf_run_id)
        return visible(engine_of(run.plan).variables_at(reader, request))


@query("SearchVariable", SearchVariableRequest, (ACL_WORKFLOW, READ), "wf_spec_name")
def search_variable(reader: Reader, request: SearchVariableRequest) -> VariableIdList:
    """Finds Variables by their current value, ordered by WfSpec version and then by creation time.

    `var_name` may end in `_$` and an indexed path. A revision without its major version is ignored.

    Raises INVALID_ARGUMENT for a value that is not indexed, and for an unknown WfSpec, variable or path.
    """
    _text(request.value)
    major = request.wf_spec_major_version if request.HasField("wf_spec_major_version") else None
    revision = request.wf_spec_revision if request.HasField("wf_spec_revision") and major is not None else None
    plan = require_version(reader, request.wf_spec_name, major, revision)
    text = _text(_as_indexed(plan, request.var_name, request.value))
    prefix = indexes.variables(reader.tenant, request.wf_spec_name, request.var_name, text, major, revision)
    return fill(reader, request, VariableIdList(), everything(prefix), at_least=PAGE_ENTRIES_MIN)


def _text(value: VariableValue) -> str:
    try:
        return index_text(value)
    except InvalidValue as error:
        raise invalid(str(error)) from error


def _as_indexed(plan: Plan, var_name: str, value: VariableValue) -> VariableValue:
    """Converts the value to the type that the index holds. Raises INVALID_ARGUMENT if it cannot be in the index."""
    name, _, path = var_name.partition("_$")
    declared = plan.variables.get(name if path else var_name)
    if declared is None:
        raise invalid(f"WfSpec {plan.spec.id.name} has no variable {name if path else var_name}")
    if declared.var_def.type_def.masked:
        raise invalid(f"variable {declared.var_def.name} is masked: its values cannot be searched")
    if path:
        _require_path(declared, f"${path}")
        return value
    if not (declared.searchable or declared.json_indexes):
        raise invalid("Provided variable has no index")
    type_def = declared.var_def.type_def
    if types.primitive_of(type_def) not in _SCALARS:
        return value
    if not types.compatible(type_def, types.type_of(value)):
        raise invalid(f"variable {name} is {types.text(type_def)} and cannot be {kind_name(value)}")
    return casts.coerce(value, type_def)


def _require_path(declared: ThreadVarDef, path: str) -> None:
    indexed = sorted(index.field_path for index in declared.json_indexes)
    if types.primitive_of(declared.var_def.type_def) not in _DOCUMENTS or path not in indexed:
        raise invalid(f"variable {declared.var_def.name} has no index on {path}; it has {', '.join(indexed) or 'none'}")
