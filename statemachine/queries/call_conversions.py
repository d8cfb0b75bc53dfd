"""The queries behind the routes of workers over plain JSON. See `conversions.py`."""

from itertools import chain, repeat

from konik.api.pb.enums_pb2 import TASK_EXCEPTION, TASK_RUNNING, TASK_SUCCESS
from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.schemas_pb2 import (
    CallFiles,
    ConvertCallRequest,
    ConvertedCall,
    ConvertReportRequest,
    ListCallFilesRequest,
)
from konik.api.pb.security_pb2 import ACL_TASK, READ, RUN
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.values_pb2 import TypeDefinition
from konik.api.programs import exchanges
from konik.api.programs.exchanges import UNKNOWN
from konik.api.programs.json_schema import Schemas, has_keyword
from konik.api.programs.notes import BLANK, DECLARED_SIGNATURE, OUTPUT, Note
from konik.api.programs.tree import Json
from konik.statemachine import limits, version
from konik.statemachine.context import Reader
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.queries import schema_lists
from konik.statemachine.queries.plain_json import files, incoming, outgoing
from konik.statemachine.queries.plain_json.incoming import ANY_TYPE, Conversion
from konik.statemachine.queries.plain_json.places import Place
from konik.statemachine.registry import Traits, query
from konik.statemachine.rejection import Code, Rejection, failed_precondition, invalid, not_found
from konik.statemachine.runs import entrances, final_values, ownership
from konik.statemachine.runs.tasks import history, revisions
from konik.statemachine.storage import tables
from konik.statemachine.values.errors import shortened


@query("ConvertCall", ConvertCallRequest, (ACL_TASK, READ), "task_run_id", traits=Traits(may_pause=True))
def convert_call(reader: Reader, request: ConvertCallRequest) -> ConvertedCall:
    """It converts only the values in the request, so it shows nothing that a mask hides. Raises NOT_FOUND."""
    call, plan = _require(reader, request.task_run_id)
    types = chain([] if plan is None else plan.programs.argument_types(call.task_def_id.name), repeat(UNKNOWN))
    arguments = {
        each.var_name: outgoing.plain(incoming.well_formed(reader, each.value), Place.of_value(reader, plan, described))
        for each, described in zip(request.variables, types, strict=False)
    }
    return ConvertedCall(json=outgoing.serialised(arguments))


@query("ConvertReport", ConvertReportRequest, (ACL_TASK, RUN), "task_run_id", traits=Traits(may_pause=True))
def convert_report(reader: Reader, request: ConvertReportRequest) -> ReportTaskRun:
    """Raises NOT_FOUND, or INVALID_ARGUMENT with the wrong fields."""
    call, plan = _require(reader, request.task_run_id)
    _require_task(call, name := request.name)
    report = ReportTaskRun(task_run_id=call.id, status=TASK_EXCEPTION if request.failure else TASK_SUCCESS)
    if request.failure != request.failure.lower():
        raise invalid("the name of a business error is in lower case with hyphens, as in too-heavy")
    if request.failure:
        _require_listed(reader, plan, name, request.failure)
        declared, (described, note), target = ANY_TYPE, _content_type(plan, request.failure), report.exception.content
        report.exception.name, report.exception.masked = request.failure, _is_masked(plan, described, note)
    else:
        declared, target = _declared_result(reader, call), report.output
        described, note = _result_type(reader, plan, call)
    with reader.as_context() as context:
        is_large = plan is not None and plan.has_large_values and not request.failure
        conversion = Conversion(context, plan, limits.LARGE_VALUE_BYTES_MAX if is_large else limits.VALUE_BYTES_MAX)
        key = (OUTPUT, name) if call.attempts[-1].error.is_result_lost and not request.failure else None
        target.MergeFrom(conversion.value(incoming.parse(reader, request.json), declared, described, "", note, key))
    if conversion.wrong:
        raise conversion.refusal(
            f"the {'content' if request.failure else 'result'} does not fit {request.failure or name}"
        )
    # The command would end the attempt, because a worker over gRPC cannot be told.
    entrance = entrances.of_call(call, [target])
    if refusal := ownership.refusal(reader, entrance) or final_values.refusal(reader, entrance):
        raise refusal
    report.MergeFrom(ReportTaskRun(exception={"message": target.str}) if request.failure else ReportTaskRun(output={}))
    return report


@query("ListCallFiles", ListCallFilesRequest, (ACL_TASK, RUN), "task_run_id")
def list_call_files(reader: Reader, request: ListCallFilesRequest) -> CallFiles:
    """Masked arguments count too, so the caller must be one that could get them by a poll."""
    call, _ = _require(reader, request.task_run_id)
    reader.require((ACL_TASK, READ), call.task_def_id.name)
    if reader.only_views(ACL_TASK, call.task_def_id.name):
        raise Rejection(Code.PERMISSION_DENIED, "the files of a call are for its worker, which needs READ on the task")
    _require_task(call, request.name)
    if call.status != TASK_RUNNING or history.latest_number(call) != request.attempt_number:
        raise failed_precondition("this attempt is not running, so it has no files. Stop its work")
    names = files.names_by_path(argument.value for argument in call.input_variables)
    return CallFiles(wf_run_id=call.id.wf_run_id, names=names)


def _require_task(call: TaskRun, name: str) -> None:
    if call.task_def_id.name != name:
        raise not_found(f"this is the id of a call of {call.task_def_id.name}, and not of {name}")


def _require(reader: Reader, id: TaskRunId) -> tuple[TaskRun, Plan | None]:
    if (call := reader.load(tables.TASK_RUNS, tables.task_run_key(reader.tenant, id))) is None:
        raise not_found("there is no such call. Its run may have been deleted")
    return call, reader.plan(tables.wf_spec_key(reader.tenant, call.source.wf_spec_id))


def _require_listed(reader: Reader, plan: Plan | None, task: str, failure: str) -> None:
    """Raises NOT_FOUND for a misspelt name, which no `except` would catch. A builder workflow takes any name.

    A worker cannot tell which workflow has made the call, so each business error that the OpenAPI document lists for
    the task counts.
    """
    if plan is None or not plan.semantics.has_codec:
        return
    is_declared_job = plan.is_task and plan.spec.fingerprint.startswith(DECLARED_SIGNATURE)
    if not (is_declared_job or version.LISTED_FAILURES.is_in(plan.programs.module.definitions.language)):
        return
    known = set(exchanges.failures(plan.programs.typed.document))
    if failure not in known and failure not in (known := known | schema_lists.failures_of(reader, task)):
        listed = ", ".join(sorted(known)[: limits.WRONG_FIELDS_MAX]) or "none"
        raise not_found(
            f"the task {task} has no business error {shortened(failure)}; it has {listed}. Report one of those, or "
            "define its Failure class in the task's module, and deploy"
        )


def _declared_result(reader: Reader, call: TaskRun) -> TypeDefinition:
    signatures = revisions.signatures(reader, call.task_def_id.name)
    return (signatures and signatures.of(call.task_def_revision).result) or ANY_TYPE


def _result_type(reader: Reader, plan: Plan | None, call: TaskRun) -> tuple[Json, Note]:
    """An operator supplies a lost result of a Python function, in the type that the step after it reads."""
    if plan is None:
        return UNKNOWN, BLANK
    task = call.task_def_id.name
    if (declared := plan.programs.typed.declared_result(task)) is not None:
        return declared.task.result, declared.task.note
    if not call.attempts[-1].error.is_result_lost:
        return UNKNOWN, BLANK
    step = reader.load(tables.NODE_RUNS, tables.node_run_key(reader.tenant, call.source.task_node.node_run_id))
    if step is None or step.wf_spec_id != plan.spec.id:
        return UNKNOWN, BLANK
    return plan.programs.output_type(step.thread_spec_name, step.node_name), plan.programs.notes.on_value(OUTPUT, task)


def _content_type(plan: Plan | None, failure: str) -> tuple[Json, Note]:
    if plan is None or (entry := exchanges.failures(plan.programs.typed.document).get(failure)) is None:
        return UNKNOWN, BLANK
    return entry.get("content") or UNKNOWN, plan.programs.typed.notes.on_value("failure", entry["name"])


def _is_masked(plan: Plan | None, described: Json, note: Note) -> bool:
    """A Python worker says so in its report."""
    if plan is None:
        return False
    schema = Schemas(plan.programs.typed.document, plan.programs.typed.notes).of_value(described, note)
    return has_keyword(schema, schema, "x-masked")
