"""The arguments of standalone tasks, in lists and as filters.

A task cannot declare what is searchable, so every argument is. The index has those that usually identify a run
(`Plan.indexed_arguments`). A filter on any other reads the task's runs, page by page.
"""

import json
import re
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final, NamedTuple

from konik.api.pb.enums_pb2 import BOOL, DOUBLE, INT, JSON_OBJ, STR
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.incidents_pb2 import IdentifyingInput
from konik.api.pb.queries_pb2 import InputMatch, SearchWfRunRequest
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import IndexedInput
from konik.api.programs.naive_timestamps import NAIVE
from konik.statemachine import limits, version
from konik.statemachine.context import Reader
from konik.statemachine.definitions import every_version
from konik.statemachine.indexing import indexes
from konik.statemachine.limits.names import TASK_OPTIONS
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.queries.shared.lookups import require_version
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.queries.shared.pagination import created
from konik.statemachine.rejection import invalid
from konik.statemachine.runs import indexed_inputs
from konik.statemachine.security import carriers
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import VARIABLES, WF_RUNS, variable_part, wf_run_key, wf_spec_key
from konik.statemachine.values import types
from konik.statemachine.values.text import input_texts
from konik.statemachine.values.text.input_texts import Scalar

_ENVELOPE: Final = re.compile(r'\{"\$(stored|sealed|stored\+sealed)":')
_FORMS: Final[dict[int | None, IndexedInput.Form]] = {
    STR: IndexedInput.TEXT,
    INT: IndexedInput.NUMBER,
    DOUBLE: IndexedInput.NUMBER,
    BOOL: IndexedInput.BOOLEAN,
}


def listed(reader: Reader, wf_run: WfRun) -> list[IdentifyingInput]:
    """Returns the first arguments of a standalone task, or the identifying inputs of any other run."""
    plan = reader.plan(wf_spec_key(reader.tenant, wf_run.wf_spec_id))
    if plan is None or not plan.is_task:
        return indexed_inputs.identifying(reader, wf_run)
    prefix, names = keys.wf_run(reader.tenant, wf_run.id), islice(_parameters(plan), limits.ARGUMENTS_SUMMARISED_MAX)
    variables = (reader.load(VARIABLES, prefix + variable_part(0, name)) for name in names)
    return [IdentifyingInput(path=x.id.name, text=_shown(visible(x).value)) for x in variables if x is not None]


def _parameters(plan: Plan) -> Iterator[str]:
    return (name for name in plan.entrypoint.variables if name != TASK_OPTIONS)


def _shown(value: VariableValue) -> str:
    """It parses no JSON, because an argument can be large."""
    match value.WhichOneof("value"):
        case "str":
            text = value.str
        case "json_obj" | "json_arr":
            text = (value.json_obj or value.json_arr)[: 2 * limits.INDEX_TEXT_CHARACTERS_MAX]
            if envelope := _ENVELOPE.search(text):
                text = f"{text[: envelope.start()]}<{envelope[1]}>" + "…" * bool(envelope.start())
        case "struct":
            fields = value.struct.struct.fields
            text = "{" + ", ".join(f"{name}: {_shown(fields[name].value)}" for name in sorted(fields)) + "}"
        case "array" | "map":
            text = f"<{len(value.array.items) + len(value.map.entries):,} items>"
        case "bytes":
            text = f"<{len(value.bytes):,} bytes>"
        case "utc_timestamp":
            text = value.utc_timestamp.ToJsonString().removesuffix("Z" if value.time_zone == NAIVE else "")
        case "wf_run_id":
            text = keys.wf_run_text(value.wf_run_id)
        case _:
            text = json.dumps(input_texts.scalar(value))
    return indexed_inputs.shortened(text)


class ArgumentFilter(NamedTuple):
    """One of the input filters of a search for standalone tasks."""

    path: str
    wanted: Scalar
    groups: Sequence[bytes]
    """The index groups that hold every match. Empty if the index would miss one."""

    def matches(self, reader: Reader, id: WfRunId) -> bool:
        name, *fields = self.path.split(".")
        variable = reader.load(VARIABLES, keys.wf_run(reader.tenant, id) + variable_part(0, name))
        found = None if variable is None or variable.masked else input_texts.scalar_at(variable.value, fields)
        if found is None:
            return False
        form = input_texts.form_of(found)
        return input_texts.text_of(form, found) == input_texts.text_of(form, self.wanted)


def argument_filters(reader: Reader, request: SearchWfRunRequest) -> list[ArgumentFilter]:
    """Raises INVALID_ARGUMENT for a filter that no run can match, or that would reveal a masked value."""
    if len(request.input_filters) > limits.INPUTS_INDEXED_MAX:
        raise invalid(f"a search can have {limits.INPUTS_INDEXED_MAX} filters on inputs at most")
    require_version(reader, request.wf_spec_name, None, None)
    plans = list(islice(every_version(reader, request.wf_spec_name), limits.VERSIONS_COMPARED_MAX))
    has_index = len(plans) < limits.VERSIONS_COMPARED_MAX and _is_oldest_indexed(reader, request)
    return [_filter(reader, plans, each, has_index) for each in request.input_filters]


def _is_oldest_indexed(reader: Reader, request: SearchWfRunRequest) -> bool:
    runs = created(indexes.wf_runs(reader.tenant, request.wf_spec_name), request)
    found = reader.first(runs.start, runs.stop) if runs.start < runs.stop else None
    oldest = None if found is None else reader.load(WF_RUNS, wf_run_key(reader.tenant, WfRunId.FromString(found[1])))
    return oldest is None or version.INDEXED_ARGUMENTS.is_in(oldest.machine_version)


def _filter(reader: Reader, plans: Sequence[Plan], match: InputMatch, has_index: bool) -> ArgumentFilter:
    task, name, wanted = plans[0].name, input_texts.variable_of(match.path), input_texts.scalar(match.value)
    refusal = f"runs of {task} cannot be found by {match.path!r}"
    if not (having := [each for each in plans if name in _parameters(each)]):
        raise invalid(f"{refusal}: it has no such parameter. It has {', '.join(_parameters(plans[0])) or 'none'}")
    declared = [each.entrypoint.types[name] for each in having]
    if any(each.masked for each in declared):
        raise invalid(f"{refusal}: {name} is masked, or has a masked field. Pass a plain id as a parameter of its own")
    if wanted is None or not any(_can_contain(each, wanted, is_field=name != match.path) for each in declared):
        raise invalid(
            f"{refusal} with this value: {name} is {types.text(declared[0])}. "
            "A filter compares one string, number or bool with a parameter or a field of that type"
        )
    if not has_index or any(match.path not in each.indexed_arguments for each in having):
        return ArgumentFilter(match.path, wanted, ())
    texts = {input_texts.text_of(form, wanted) for form in _FORMS.values()}
    groups = sorted(
        indexes.wf_runs_with_input(reader.tenant, wf_spec, name, each)
        for wf_spec in carriers.wf_specs(reader.txn, reader.tenant, task)
        for each in texts
        if each is not None
    )
    return ArgumentFilter(match.path, wanted, groups)


def _can_contain(declared: TypeDefinition, wanted: Scalar, *, is_field: bool) -> bool:
    if is_field or declared.is_any:
        return types.primitive_of(declared) in (None, JSON_OBJ)
    form = _FORMS.get(types.primitive_of(declared))
    return form is not None and input_texts.text_of(form, wanted) is not None
