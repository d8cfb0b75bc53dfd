"""Summaries of many objects in one answer, for lists and charts."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.enums_pb2 import TASK_SCHEDULED, TASK_SUCCESS
from konik.api.pb.ids_pb2 import TaskDefId, TaskRunId, WfRunId
from konik.api.pb.overview_pb2 import (
    Caller,
    ListSchedulesRequest,
    MachineVersion,
    Percentiles,
    RunList,
    RunSummary,
    ScheduleList,
    TaskTimes,
    UpcomingRun,
)
from konik.api.pb.queries_pb2 import Count, CountNodeRunRequest, CountTaskRunRequest, SearchWfRunRequest
from konik.api.pb.security_pb2 import ACL_TASK, ACL_WORKFLOW, READ, Principal, ServerACLs
from konik.api.pb.shares_pb2 import TaskTime
from konik.api.pb.version_pb2 import LittleHorseVersion
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import PAGE_BYTES_MAX, RUNS_LISTED_MAX, TASK_RUNS_TIMED_MAX
from konik.statemachine.queries import calls
from konik.statemachine.queries.schedules import shown
from konik.statemachine.queries.shared import arguments
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.pagination import everything, fill, in_key, limit_of
from konik.statemachine.queries.steps import current_steps
from konik.statemachine.queries.wf_runs import find
from konik.statemachine.registry import query
from konik.statemachine.rejection import invalid
from konik.statemachine.runs import stages
from konik.statemachine.runs.bulk_jobs import selections
from konik.statemachine.security import access, carriers
from konik.statemachine.storage import counts, keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import (
    SCHEDULED_WF_RUNS,
    TASK_DEFS,
    TASK_RUNS,
    WF_RUNS,
    task_def_key,
    task_run_key,
    wf_run_key,
)
from konik.statemachine.timing import cron


@query("ListRuns", SearchWfRunRequest, (ACL_WORKFLOW, READ), "wf_spec_name")
def list_runs(reader: Reader, request: SearchWfRunRequest) -> RunList:
    """Lists summaries of WfRuns, with the order and the errors of `SearchWfRun`."""
    request.limit = min(limit_of(request), RUNS_LISTED_MAX)

    def show(id: WfRunId) -> RunSummary:
        return summary(reader, reader.load_existing(WF_RUNS, wf_run_key(reader.tenant, id)))

    return find(reader, request, RunList(), show)


def summary(reader: Reader, wf_run: WfRun) -> RunSummary:
    run = RunSummary(id=wf_run.id, wf_spec_id=wf_run.wf_spec_id, status=wf_run.status, start_time=wf_run.start_time)
    if wf_run.HasField("end_time"):
        run.end_time.CopyFrom(wf_run.end_time)
    if wf_run.thread_runs and wf_run.thread_runs[0].HasField("error_message"):
        run.error_message = wf_run.thread_runs[0].error_message
    run.steps.extend(current_steps(reader, wf_run))
    run.inputs.extend(arguments.listed(reader, wf_run))
    run.call_state = max(calls.states_of(reader, wf_run), default=run.call_state)
    run.stage = stages.of(reader, wf_run)
    run.instance = selections.instance_of(wf_run)
    run.failure_name = wf_run.failure.failure_name
    if wf_run.is_delayed and not wf_run.HasField("end_time"):
        run.delayed_until.CopyFrom(wf_run.delayed_until)
    return run


@query("ListSchedules", ListSchedulesRequest, (ACL_WORKFLOW, READ), "wf_spec_name")
def list_schedules(reader: Reader, request: ListSchedulesRequest) -> ScheduleList:
    """Lists schedules with their next start, which is unset if one is paused or never matches again."""

    def pick(raw: bytes) -> bytes | None:
        schedule = SCHEDULED_WF_RUNS.parse(raw)
        if request.wf_spec_name not in ("", schedule.wf_spec_id.name):
            return None
        next_ms = cron.times_of(schedule).next_ms(reader.now_ms)
        upcoming = UpcomingRun(schedule=shown(reader, schedule))
        if next_ms is not None and not upcoming.schedule.state.paused:
            set_timestamp(upcoming.next_start, next_ms)
        return upcoming.SerializeToString()

    wanted = everything(keys.SCHEDULED_WF_RUN + keys.text(reader.tenant))
    return fill(reader, request, ScheduleList(), wanted, pick=pick)


@query("GetTaskTimes", TaskDefId, (ACL_TASK, READ))
def get_task_times(reader: Reader, request: TaskDefId) -> TaskTimes:
    """Returns percentiles of the waiting and running times of recent successful TaskRuns.

    Failures are excluded, because their duration often reflects only the timeout. Raises NOT_FOUND for an unknown
    TaskDef.
    """
    sample, _ = sample_task_times(reader, request)
    return task_times([time for _, time in sample])


def sample_task_times(reader: Reader, id: TaskDefId) -> tuple[list[tuple[bytes, TaskTime]], bytes | None]:
    """Returns the index keys and times of the latest successful TaskRuns, and the first key that was not examined."""
    get(reader, TASK_DEFS, task_def_key(reader.tenant, id.name))
    prefix = indexes.task_runs(reader.tenant, id.name, TASK_SUCCESS)
    sample = list[tuple[bytes, TaskTime]]()
    for examined, (key, raw) in enumerate(reader.scan_back(prefix, keys.after(prefix))):
        if examined == TASK_RUNS_TIMED_MAX or reader.loaded_bytes > PAGE_BYTES_MAX:
            return sample, key
        task_run = reader.load_existing(TASK_RUNS, task_run_key(reader.tenant, TaskRunId.FromString(raw)))
        attempt = task_run.attempts[-1]
        if all(map(attempt.HasField, ("schedule_time", "start_time", "end_time"))):
            taken_ms = milliseconds(attempt.start_time)
            waited_ms = taken_ms - milliseconds(attempt.schedule_time)
            worked_ms = max(0, milliseconds(attempt.end_time) - taken_ms)  # The end is by the worker's clock.
            sample.append((key, TaskTime(waited_ms=waited_ms, worked_ms=worked_ms)))
    return sample, None


def task_times(sample: list[TaskTime]) -> TaskTimes:
    waited, worked = [time.waited_ms for time in sample], [time.worked_ms for time in sample]
    return TaskTimes(count=len(sample), waited=_percentiles(waited), worked=_percentiles(worked))


def _percentiles(times_ms: list[int]) -> Percentiles:
    """Returns the 50th, 95th and 99th percentiles."""
    if not times_ms:
        return Percentiles()
    ordered, last = sorted(times_ms), len(times_ms) - 1
    p50, p95, p99 = (ordered[last * percent // 100] for percent in (50, 95, 99))
    return Percentiles(p50_ms=p50, p95_ms=p95, p99_ms=p99)


@query("CountNodeRun", CountNodeRunRequest, (ACL_WORKFLOW, READ), "wf_spec_filter.wf_spec_name")
def count_node_run(reader: Reader, request: CountNodeRunRequest) -> Count:
    """Counts the stored NodeRuns, in any status, of the tenant, of a WfSpec, or of some of its versions.

    Raises INVALID_ARGUMENT for a revision without its major version.
    """
    wanted = request.wf_spec_filter
    major = wanted.wf_spec_major_version if wanted.HasField("wf_spec_major_version") else None
    revision = wanted.wf_spec_revision if wanted.HasField("wf_spec_revision") else None
    if major is None and revision is not None:
        raise invalid("a wf_spec_revision needs the wf_spec_major_version")
    if not (in_key(major) and in_key(revision)):
        return Count()
    name = wanted.wf_spec_name if request.HasField("wf_spec_filter") else None
    numbers = [number for number in (major, revision) if number is not None]
    names = carriers.wf_specs(reader.txn, reader.tenant, name) if name and not numbers else [name]
    prefixes = (counts.node_runs(reader.tenant, each, *numbers) for each in names)
    return Count(value=sum(counts.number(raw) for each in prefixes for _, raw in reader.scan(each, keys.after(each))))


@query("CountTaskRun", CountTaskRunRequest, (ACL_TASK, READ), "task_def_name")
def count_task_run(reader: Reader, request: CountTaskRunRequest) -> Count:
    """Counts the TaskRuns that wait for a worker. Raises INVALID_ARGUMENT for another status or a missing TaskDef."""
    if not request.task_def_name:
        raise invalid("task_def_name is missing")
    if request.status != TASK_SCHEDULED:
        raise invalid("only TaskRuns with status TASK_SCHEDULED are counted")
    tasks = carriers.tasks(reader.txn, reader.tenant, request.task_def_name)
    return Count(value=sum(calls.count_scheduled(reader, each) for each in tasks))


@query("Whoami", Empty, None)
def whoami(reader: Reader, request: Empty) -> Principal:
    """Returns the caller's Principal, which is `anonymous` for an unknown name. It includes its groups' ACLs."""
    return access.resolve(reader.txn, reader.identity.pack())


@query("GetCaller", Empty, None)
def get_caller(reader: Reader, request: Empty) -> Caller:
    caller, principal = reader.identity, whoami(reader, request)
    return Caller(
        name=caller.name,
        groups=caller.groups,
        acls=ServerACLs(acls=access.Holder(principal, access.is_admin(principal)).acls(reader.tenant)),
        tenants=sorted(tenant for tenant, granted in principal.per_tenant_acls.items() if granted.acls),
        is_login=caller.is_login,
        ignores_case=caller.ignores_case,
        credential=caller.credential,
        cluster_acls=access.cluster_acls(reader.txn, reader.tenant, caller.pack()),
    )


@query("GetServerVersion", Empty, None)
def get_server_version(reader: Reader, request: Empty) -> LittleHorseVersion:
    """Returns the version of LittleHorse's API that Konik serves. Clients compare it with their own."""
    return LittleHorseVersion(major_version=1, minor_version=3, patch_version=0)


@query("GetMachineVersion", Empty, None)
def get_machine_version(reader: Reader, request: Empty) -> MachineVersion:
    return MachineVersion(active=version.active(reader.txn), supported=reader.release.known)
