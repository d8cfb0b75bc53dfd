"""ListRunRows: runs with their inputs, their stage and their outcome, for exports and for `GET /v1/runs`."""

from collections.abc import Mapping, Sequence

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.export_rows_pb2 import ExportRow, ListRunRowsRequest, RunRowList
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.programs.exchanges import UNKNOWN
from konik.statemachine.context import Reader
from konik.statemachine.limits import RUNS_LISTED_MAX
from konik.statemachine.limits.names import TASK_OPTIONS
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.queries import export_rows, outcomes, variables
from konik.statemachine.queries.export_rows import Part, Typed, part_of
from konik.statemachine.queries.plain_json.places import Place
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.queries.shared.pagination import limit_of
from konik.statemachine.queries.wf_runs import find
from konik.statemachine.registry import query
from konik.statemachine.runs import outputs, stages
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage import keys, tables
from konik.statemachine.values.value import MASK, is_null


@query("ListRunRows", ListRunRowsRequest, (ACL_WORKFLOW, READ), "search.wf_spec_name")
def list_run_rows(reader: Reader, request: ListRunRowsRequest) -> RunRowList:
    """Has the order and the errors of `SearchWfRun`."""
    request.search.bookmark = request.bookmark
    request.search.limit = min(limit_of(request), RUNS_LISTED_MAX)

    def show(id: WfRunId) -> ExportRow:
        work = reader.work
        row = _row(reader, reader.load_existing(tables.WF_RUNS, tables.wf_run_key(reader.tenant, id)), request)
        reader.loaded_bytes += row.ByteSize() + reader.work - work  # The page ends before the limit of work is reached.
        return row

    return find(reader, request.search, RunRowList(), show)


def _row(reader: Reader, wf_run: WfRun, request: ListRunRowsRequest) -> ExportRow:
    spec = wf_run.wf_spec_id
    plan = reader.plan(tables.wf_spec_key(reader.tenant, spec))
    wanted = {path.partition(".")[0] for path in request.inputs}
    inputs = {} if plan is None else inputs_of(reader, wf_run, plan, wanted)
    row = ExportRow(run=keys.wf_run_text(wf_run.id))
    if request.inputs:
        chosen: dict[str, Part] = {}
        row.missing_inputs.extend(path for path in request.inputs if not _copy(inputs, path.split("."), chosen))
        inputs = chosen
    parts: dict[str, Part] = {
        "id": row.run,
        "workflow": spec.name,
        "version": f"{spec.major_version}.{spec.revision}",
        "status": outcomes.status_word(wf_run.status, is_held=wf_run.threads_held > 0),
        "stage": stages.of(reader, wf_run),
        "started": wf_run.start_time,
        **({"finished": wf_run.end_time} if wf_run.HasField("end_time") else {}),
        "inputs": inputs,
        **_outcome(reader, wf_run, plan),
    }
    if request.as_cells:
        row.cells.extend(export_rows.cells(reader, parts))
    else:
        row.line = export_rows.line(parts)
    return row


def inputs_of(reader: Reader, wf_run: WfRun, plan: Plan, wanted: set[str]) -> dict[str, Part]:
    """Returns the values with which a `@workflow` run has started, and a builder workflow's current variables."""
    prefix = keys.wf_run(reader.tenant, wf_run.id)
    module = plan.programs.typed.document
    found: dict[str, Part] = {}
    for name in plan.entrypoint.variables:
        if name == TASK_OPTIONS or name not in module.get("inputs", [name]) or (wanted and name not in wanted):
            continue
        if (variable := reader.load(tables.VARIABLES, prefix + tables.variable_part(0, name))) is None:
            continue
        if (first := reader.load(tables.KEPT_VALUES, prefix + tables.first_input_part(name))) is not None:
            variable.value.CopyFrom(first.value)
            variable.masked |= first.masked
        variables.hide(reader, [variable])
        place = Place.of_value(reader, plan, module.get("variables", {}).get(name, UNKNOWN))
        found[name] = part_of(variable.value, place)
    return found


def _copy(source: Part, path: Sequence[str], target: dict[str, Part]) -> bool:
    """Copies the part at a path, and returns whether it exists. All parts of a mask or of None are that value."""
    key, *rest = path
    match source:
        case Typed(dict() as document, place) if key in document:
            part: Part = Typed(document[key], place.inner(key))
        case Typed(None | MASK.str):
            part = source
        case Mapping() if key in source:
            part = source[key]
        case _:
            return False
    if not rest:
        target[key] = part
        return True
    inner = target.get(key)
    copied = dict(inner) if isinstance(inner, dict) else {}
    if (exists := _copy(part, rest, copied)) and not isinstance(inner, Typed):  # That is the whole record.
        target[key] = copied
    return exists


def _outcome(reader: Reader, wf_run: WfRun, plan: Plan | None) -> dict[str, Part]:
    if wf_run.status not in TERMINAL or not wf_run.thread_runs:  # A run that is being deleted has no threads.
        return {}
    if wf_run.HasField("erasure"):
        return {"erased": wf_run.erasure.time}
    main = wf_run.thread_runs[0]
    if wf_run.status == COMPLETED:
        outputs.include(reader, wf_run)
        return {"result": part_of(visible(main).output, outcomes.sent_place(reader, plan, ("result", "")))}
    failure = visible(outcomes.failure_of(reader, wf_run, main))
    error: dict[str, Part] = {"name": failure.failure_name, "message": failure.message}
    if not is_null(failure.content):
        key = "failure", next(iter(failure.classes), "")
        error["content"] = part_of(failure.content, outcomes.sent_place(reader, plan, key))
    return {"error": error}
