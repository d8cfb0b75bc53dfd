"""Filters on the inputs of WfRuns. Each is one range of an index, or it is refused: nothing is found by scanning."""

from collections.abc import Sequence
from datetime import UTC, datetime
from itertools import islice
from typing import Final

from konik.api.pb.queries_pb2 import InputMatch, SearchWfRunRequest
from konik.api.pb.wf_spec_pb2 import IndexedInput
from konik.api.programs import stages
from konik.statemachine.context import Reader
from konik.statemachine.definitions import every_version
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import INPUTS_INDEXED_MAX, VERSIONS_COMPARED_MAX
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.queries.shared.lookups import require_version
from konik.statemachine.queries.shared.pagination import created
from konik.statemachine.rejection import failed_precondition, invalid
from konik.statemachine.storage import keys
from konik.statemachine.values.text import input_texts
from konik.statemachine.values.text.input_texts import variable_of

_EXPECTED: Final = {
    IndexedInput.TEXT: "a string or a number",
    IndexedInput.NUMBER: "a number",
    IndexedInput.BOOLEAN: "true or false",
    IndexedInput.UUID: "a UUID",
}


def groups_of(reader: Reader, request: SearchWfRunRequest, statuses: Sequence[int | None]) -> list[bytes]:
    """Returns, for each of the request's input filters, the prefix of the index entries of the matching WfRuns.

    `statuses` are those that the search covers, where None stands for all. Raises INVALID_ARGUMENT for a filter that
    cannot be applied, and FAILED_PRECONDITION if the search would miss runs of a version that did not index the field.
    """
    if not request.input_filters:
        return []
    if not request.wf_spec_name:
        raise invalid("a filter on inputs applies to one workflow; name the workflow")
    if len(request.input_filters) > INPUTS_INDEXED_MAX:
        raise invalid(f"a search can have {INPUTS_INDEXED_MAX} filters on inputs at most")
    major = request.wf_spec_major_version if request.HasField("wf_spec_major_version") else None
    revision = request.wf_spec_revision if request.HasField("wf_spec_revision") else None
    plan = require_version(reader, request.wf_spec_name, major, revision)
    groups = [_group(reader, plan, wanted) for wanted in request.input_filters]
    if not request.bookmark:
        _require_complete(reader, request, major, revision, statuses)
    return groups


def _group(reader: Reader, plan: Plan, wanted: InputMatch) -> bytes:
    fields = [*plan.spec.input_index.fields, IndexedInput(path=stages.PATH)]
    field = next((each for each in fields if each.path == wanted.path), None)
    if field is None:
        raise invalid(f"runs of {plan.spec.id.name} cannot be found by {wanted.path!r}: {_why_not(plan, wanted.path)}")
    value = input_texts.scalar(wanted.value)
    text = None if value is None else input_texts.text_of(field.form, value)
    if text is None:
        raise invalid(f"the filter on {wanted.path} needs {_EXPECTED[field.form]} as its value")
    return indexes.wf_runs_with_input(reader.tenant, plan.spec.id.name, wanted.path, text)


def _why_not(plan: Plan, path: str) -> str:
    if not plan.spec.HasField("input_index"):
        return "only the inputs of a @workflow function are indexed. Filter by a variable instead"
    name, paths = variable_of(path), [each.path for each in plan.spec.input_index.fields]
    others = f"The searchable inputs are {', '.join(paths)}" if paths else "It has no searchable inputs"
    if not _lacks(plan, path):
        return f"no input has that path and a single value. {others}"
    if name in plan.entrypoint.variables and plan.entrypoint.variables[name].var_def.type_def.masked:
        return (
            f"{name} is masked, or has a masked field, and masked values are never indexed. "
            f"Pass the value as a parameter of its own. {others}"
        )
    return f"it is not indexed. List it in @workflow(searchable=[...]) and deploy, which applies to new runs. {others}"


def _lacks(plan: Plan, path: str) -> bool:
    """Returns whether runs of this version may have a value at the path that is not in the index."""
    if not plan.spec.HasField("input_index"):
        return variable_of(path) in plan.entrypoint.variables
    if any(each.path == path for each in plan.spec.input_index.fields):
        return False
    return any(f"{path}.".startswith(f"{each}.") for each in plan.spec.input_index.unindexed)


def _require_complete(
    reader: Reader, request: SearchWfRunRequest, major: int | None, revision: int | None, statuses: Sequence[int | None]
) -> None:
    """Raises FAILED_PRECONDITION if the search's versions, statuses and times include a run that is not indexed."""
    missed: list[tuple[int, str, str]] = []
    for plan in islice(every_version(reader, request.wf_spec_name), VERSIONS_COMPARED_MAX):
        id = plan.spec.id
        path = next((each.path for each in request.input_filters if _lacks(plan, each.path)), None)
        if path is None or major not in (None, id.major_version) or revision not in (None, id.revision):
            continue
        for status in statuses:
            runs = created(indexes.wf_runs(reader.tenant, id.name, id.major_version, id.revision, status), request)
            for key, _ in islice(reader.scan_back(runs.start, runs.stop), 1) if runs.start < runs.stop else ():
                start_ms = int.from_bytes(key[len(runs.prefix) :][: len(keys.long(0))])
                missed.append((start_ms, f"{id.major_version}.{id.revision}", path))
    if missed:
        start_ms, version, path = max(missed)
        since = datetime.fromtimestamp(start_ms // 1000 + 1, UTC)
        raise failed_precondition(
            f"version {version} of {request.wf_spec_name} did not index {path}, so this search would miss its runs. "
            f"Search only the runs since {since:%Y-%m-%dT%H:%M:%SZ}, or leave out this filter"
        )
