"""What a new current version of a workflow means for its live runs, its schedules and the workflows that call it."""

import json
import typing
from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Any, Final

from konik.api.pb.enums_pb2 import HALTED, RUNNING, VariableType
from konik.api.pb.expressions_pb2 import VariableDef
from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.queries_pb2 import SearchWfRunRequest, SearchWfSpecRequest, WfRunIdList, WfSpecIdList
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.client.deployment.registration import latest_version, nodes_of
from konik.sdk.client.searches import every_page
from konik.sdk.errors import ValueConversionError
from konik.sdk.transport.interfaces import ApiClient
from konik.sdk.values.conversion import from_value

COUNTED_RUNS_MAX: Final = 1_000

_MASK: Final = VariableValue(str="*****")
_TYPE_NAMES: Final = {"utc_timestamp": "TIMESTAMP"}


async def live_runs(client: ApiClient, name: str, version: WfSpecId | None = None) -> int:
    """Counts the running and paused runs of a workflow, or of one version, up to COUNTED_RUNS_MAX."""
    count = 0
    for status in (RUNNING, HALTED):
        request = SearchWfRunRequest(wf_spec_name=name, status=status, limit=COUNTED_RUNS_MAX)
        if version is not None:
            request.wf_spec_major_version, request.wf_spec_revision = version.major_version, version.revision
        while count < COUNTED_RUNS_MAX:
            page = await client.call("SearchWfRun", request, WfRunIdList)
            count += len(page.results)
            if not page.HasField("bookmark"):
                break
            request.bookmark = page.bookmark
    return min(count, COUNTED_RUNS_MAX)


async def callers(client: ApiClient, children: Collection[str]) -> dict[str, list[WfSpecId]]:
    """Returns, for each workflow outside `children`, the fixed versions of them that its current version starts."""
    found: dict[str, list[WfSpecId]] = {}
    every: list[WfSpecId] = await every_page(client, "SearchWfSpec", SearchWfSpecRequest(), WfSpecIdList)
    for name in sorted({id.name for id in every} - set(children)):
        spec = await latest_version(client, name)
        if spec is not None and (ids := [id for id in pinned_children(spec) if id.name in children]):
            found[name] = ids
    return found


def pinned_children(spec: PutWfSpecRequest | WfSpec) -> list[WfSpecId]:
    """Returns the exact versions of the child workflows that a version starts."""
    starts = (node.run_child_wf for node in nodes_of(spec) if node.run_child_wf.HasField("revision"))
    found = {(each.wf_spec_name, each.major_version, each.revision) for each in starts}
    return [WfSpecId(name=name, major_version=major, revision=revision) for name, major, revision in sorted(found)]


def misfits(schedule: ScheduledWfRun, request: PutWfSpecRequest, function: Callable[..., Any] | None) -> Iterator[str]:
    """Yields the reasons why the schedule could not start this version. Its `function` also checks inside JSON."""
    declared = {each.var_def.name: each for each in request.thread_specs[request.entrypoint_thread_name].variable_defs}
    hints = {} if function is None else typing.get_type_hints(function, include_extras=True)
    inputs = set(json.loads(request.module).get("inputs", ())) if request.module else set(declared)
    given = dict(schedule.variables)
    if schedule.options.time_variable:
        given[schedule.options.time_variable] = VariableValue(utc_timestamp=schedule.created_at)
    for name, variable in declared.items():
        if variable.required and name not in given:
            yield f"it does not give the required input {name!r}"
    for name, value in sorted(given.items()):
        if name not in inputs:
            yield f"it gives {name!r}, which is no longer an input"
        elif value != _MASK and (problem := _misfit(value, declared[name].var_def, hints)):
            yield f"its value for {name!r} does not fit: {problem}"


def _misfit(value: VariableValue, declared: VariableDef, hints: Mapping[str, Any]) -> str | None:
    if declared.name in hints:
        try:
            from_value(value, hints[declared.name])
        except ValueConversionError as error:
            return str(error)
    case = value.WhichOneof("value")
    if case is None or not declared.type_def.HasField("primitive_type"):
        return None
    given, wanted = _TYPE_NAMES.get(case, case.upper()), VariableType.Name(declared.type_def.primitive_type)
    return None if given == wanted or (given, wanted) == ("INT", "DOUBLE") else f"it is {given}, not {wanted}"
