"""Incidents, the bulk jobs that resolve them, and the number of runs at each step of a workflow."""

from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Any, Literal

from konik.api.pb import incidents_pb2 as pb
from konik.api.pb.bulk_job_pb2 import BULK_JOB_RUNNING, BulkJob
from konik.api.pb.enums_pb2 import TASK_SUCCESS
from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.queries_pb2 import ListTaskRunsRequest, TaskRunList
from konik.api.pb.repairs_pb2 import RepairAction
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.client import lock_waiters
from konik.sdk.errors import NotFound, PermissionDenied, SettingError, WorkflowError, abridged
from konik.sdk.ids import wf_run_id_text
from konik.sdk.language.sealed_errors import HIDDEN_TEXT, opened
from konik.sdk.logs import logger
from konik.sdk.registration.specs import latest_version, version_text, versions
from konik.sdk.resources import jobs, migrations, repairs
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.resources.searches import every_page, pages
from konik.sdk.transport.interfaces import ApiClient
from konik.sdk.values.settings import keyring
lazy from konik.sdk.workflow_function import WorkflowFunction

log = logger(__name__)

_LOCK_HOLDERS_READ = 10
_TASKS_READ = 1_000

_STATES: dict[int, Literal["retrying", "stuck", "held"]] = {
    pb.Incident.RETRYING: "retrying",
    pb.Incident.STUCK: "stuck",
    pb.Incident.HELD: "held",
}


@dataclass(frozen=True, slots=True)
class Incident:
    """The runs of one workflow that have failed, or are held, retrying or stuck, at one step with one error.

    `step` is a task's name or a description such as "event paid", and `place` is its source line. `error` is the
    message of the latest run. `pattern` is what all of the messages share: it has `#` in place of ids and numbers.
    `runs` counts the runs, and `rescuable` those of them that have failed at a step that can be retried.
    `held_until` is when the oldest of them fails if nobody acts. It is None unless the state is "held".
    `is_business_error` means that the runs have "failed" as their workflow intends, so that nothing is broken.
    `blocked_runs` has the next runs that wait for the permits of its ten oldest runs, unless the key is masked.
    `queue` is set if the runs are "stuck" because no live worker can serve their calls in that queue.
    """

    id: str
    workflow: str
    state: Literal["failed", "retrying", "stuck", "held"]
    step: str
    place: str
    error: str
    pattern: str
    runs: int
    rescuable: int
    first_time: datetime
    latest_time: datetime
    latest_run: str
    held_until: datetime | None = None
    is_business_error: bool = False
    blocked_runs: tuple[str, ...] = ()
    queue: str | None = None


class CountedIncident(Incident):
    """An incident whose count a person confirms. An action leaves out the runs that have joined it since."""

    __slots__ = ()


@dataclass(frozen=True, slots=True)
class Resolution:
    """The progress of a bulk job that acts on the runs of an incident, or on the calls of a queue.

    Of the `total` runs, the action has `succeeded` for some and was `refused` by others. It has `skipped` those that
    had left the incident before their turn. `refusals` maps the ids of the first ten refused runs to the reasons.
    A dry run has only the `total`, and an empty `job_id`. An action that needed no job has no id either.
    """

    job_id: str
    is_finished: bool
    total: int
    succeeded: int
    refused: int
    refusals: Mapping[str, str]
    skipped: int = 0


@dataclass(frozen=True, slots=True)
class StepCount:
    """The number of runs at one step of one version of a workflow.

    `waiting` counts unfinished runs, and includes the `retrying` and the `held` ones. `failed` counts those that have
    ended at the step with a technical error.
    """

    version: str
    step: str
    place: str
    waiting: int
    retrying: int
    failed: int
    held: int = 0


OnProgress = Callable[[Resolution], object]


async def list_incidents(client: ApiClient, workflow: WorkflowFunction[..., Any] | str | None) -> list[Incident]:
    """Returns the incidents of a workflow, or of all workflows, those with the most runs first.

    Raises WorkflowError for an unknown workflow, because an empty list would say that all is well.
    """
    name = _name_of(workflow or "")
    request, found, is_incomplete = pb.ListIncidentsRequest(wf_spec_name=name), list[Incident](), False
    async for page in pages(client, "ListIncidents", request, pb.IncidentList):
        found += [_incident(each, await error_of(client, each.latest, each.step.label)) for each in page.results]
        is_incomplete |= page.incomplete
    # A workflow that has incidents exists, so only an empty list costs the extra call.
    is_workflow = bool(name) and not name.startswith(("webhook:", "event:"))
    if is_workflow and not found and await latest_version(client, name) is None:
        raise _unknown(name)
    if is_incomplete:
        log.warning("The cluster is still adding the runs from before its upgrade, so some incidents may be missing.")
    if any(each.state != "failed" for each in found) and (limits := await lock_waiters.contended_limits(client)):
        found = [each if each.state == "failed" else await _with_blocked_runs(client, each, limits) for each in found]
    return sorted(found, key=lambda each: (-each.runs, each.workflow, each.id))


async def _with_blocked_runs(client: ApiClient, incident: Incident, limits: set[str]) -> Incident:
    request = pb.ListIncidentRunsRequest(wf_spec_name=incident.workflow, id=incident.id, limit=_LOCK_HOLDERS_READ)
    oldest = await client.call("ListIncidentRuns", request, pb.IncidentRunList)
    blocked = [id for each in oldest.results for id in await lock_waiters.behind(client, each.wf_run_id, limits)]
    return replace(incident, blocked_runs=tuple(dict.fromkeys(blocked)))


async def error_of(client: ApiClient, member: pb.IncidentRun, step: str) -> str:
    """Opens a sealed message if this process has the key. The task has its envelope, or else the run's failure."""
    shown = member.error
    with suppress(NotFound, PermissionDenied, SettingError):
        if not shown.endswith(HIDDEN_TEXT) or keyring().is_empty:
            return shown
        request = ListTaskRunsRequest(wf_run_id=member.wf_run_id, limit=_TASKS_READ)
        tasks = (await client.call("ListTaskRuns", request, TaskRunList)).results
        attempts = [
            each
            for task in tasks
            if task.status != TASK_SUCCESS and task.task_def_id.name in step.split()
            for each in task.attempts
            if each.error.attributes and shown.endswith(each.error.message)
        ]
        if attempts:
            return opened(
                shown, max(reversed(attempts), key=lambda each: each.end_time.ToNanoseconds()).error.attributes
            )
        failure = (await client.call("GetWfRun", member.wf_run_id, WfRun)).failure  # The task may be a child's.
        if failure.message and shown.endswith(failure.message):
            return opened(shown, failure.attributes)
    return shown


def _incident(found: pb.Incident, error: str) -> Incident:
    return Incident(
        id=found.id,
        workflow=found.wf_spec_name,
        state=_STATES.get(found.state, "failed"),
        step=found.step.label,
        place=found.step.place,
        error=error,
        pattern=found.pattern,
        runs=found.wf_runs,
        rescuable=found.rescuable,
        first_time=found.first_time.ToDatetime(UTC),
        latest_time=found.latest.time.ToDatetime(UTC),
        latest_run=wf_run_id_text(found.latest.wf_run_id),
        held_until=found.held_until.ToDatetime(UTC) if found.HasField("held_until") else None,
        is_business_error=found.is_business_error,
        queue=found.unserved.queue or None,
    )


async def members(client: ApiClient, incident: Incident) -> AsyncIterator[pb.IncidentRun]:
    """Yields the runs that the incident has now, in the order in which they joined it."""
    request = pb.ListIncidentRunsRequest(wf_spec_name=incident.workflow, id=incident.id)
    async for page in pages(client, "ListIncidentRuns", request, pb.IncidentRunList):
        for member in page.results:
            yield member


async def run_ids(client: ApiClient, incident: Incident, limit: int) -> list[str]:
    """Returns the ids of the first `limit` runs of the incident."""
    if limit < 1:
        raise ValueError(f"limit must be at least 1, but is {limit}")
    ids = list[str]()
    async for member in members(client, incident):
        ids.append(wf_run_id_text(member.wf_run_id))
        if len(ids) == limit:
            break
    return ids


async def preview(client: ApiClient, incident: Incident) -> Resolution:
    """Counts the runs that an action would reach now."""
    request = pb.ListIncidentsRequest(wf_spec_name=incident.workflow)
    found: list[pb.Incident] = await every_page(client, "ListIncidents", request, pb.IncidentList)
    return counted(sum(each.wf_runs for each in found if each.id == incident.id))


def counted(total: int) -> Resolution:
    """Returns the result of a dry run."""
    return Resolution(job_id="", is_finished=True, total=total, succeeded=0, refused=0, refusals={})


async def rescue(
    client: ApiClient, incident: Incident, skip: bool, on_progress: OnProgress | None, reason: str = ""
) -> Resolution:
    action = pb.ResolveIncidentRequest.SKIP if skip else pb.ResolveIncidentRequest.RESCUE
    return await resolve(client, _request(incident, action, reason), on_progress)


async def abort(
    client: ApiClient,
    incident: Incident,
    reason: str,
    on_progress: OnProgress | None,
    *,
    include_waiting: bool,
    dry_run: bool = False,
) -> Resolution:
    if incident.queue and not include_waiting:  # The cluster would count each call as a refused run.
        why = "only wait for a worker; pass include_waiting=True to abort them anyway"
        log.warning("The runs of incident %s %s", incident.id, why)
        refusals = {incident.latest_run: f"the incident's runs {why}"}
        return counted(0) if dry_run else replace(counted(incident.runs), refused=incident.runs, refusals=refusals)
    if dry_run:
        return await preview(client, incident)
    request = _request(incident, pb.ResolveIncidentRequest.ABORT, reason, include_waiting=include_waiting)
    return await resolve(client, request, on_progress)


async def fail(client: ApiClient, incident: Incident, on_progress: OnProgress | None, reason: str = "") -> Resolution:
    return await resolve(client, _request(incident, pb.ResolveIncidentRequest.FAIL, reason), on_progress)


async def repair_action(
    client: ApiClient,
    incident: Incident,
    values: Mapping[str, object] | None,
    rewind: repairs.Step | None,
    compensate: bool,
    migrate: bool,
    accept: Iterable[str],
) -> RepairAction:
    """Returns the one repair that the arguments of `repair_incident` describe. Raises WorkflowError."""
    consents = migrations.consents(accept)
    if (values is not None) + (rewind is not None) + bool(migrate) != 1:
        raise WorkflowError("pass exactly one of set={...}, rewind=step and migrate=True")
    if compensate and rewind is None:
        raise WorkflowError("compensate applies only with rewind=step")
    if values is not None:
        action = repairs.assignment(values, {}, consents)
        with suppress(PermissionDenied):  # For a caller that may repair but not read, only the cluster checks.
            current = await migrations.current(client, incident.workflow)
            repairs.require_fit(await client.call("GetWfSpec", current.id, WfSpec), values, {})
        return action
    if rewind is not None:
        return repairs.rewinding(rewind, compensate, consents)
    return await migration(client, incident, consents)


async def migration(client: ApiClient, incident: Incident, consents: Iterable[str]) -> RepairAction:
    """Returns the migration to the current version of the incident's workflow."""
    current = await migrations.current(client, incident.workflow)
    return RepairAction(migrate=RepairAction.Migrate(wf_spec_id=current.id, accept=consents, if_current=True))


async def repair(
    client: ApiClient, incident: Incident, action: RepairAction, on_progress: OnProgress | None, reason: str = ""
) -> Resolution:
    request = _request(incident, pb.ResolveIncidentRequest.REPAIR, reason, repair=action)
    return await resolve(client, request, on_progress)


def _request(incident: Incident, action: Any, reason: str, **more: Any) -> pb.ResolveIncidentRequest:
    if isinstance(incident, CountedIncident):
        more["confirmed"] = pb.ConfirmedRuns(wf_runs=incident.runs, until=incident.latest_time)
    return pb.ResolveIncidentRequest(
        wf_spec_name=incident.workflow, id=incident.id, action=action, reason=reason, **more
    )


async def resolve(client: ApiClient, request: pb.ResolveIncidentRequest, on_progress: OnProgress | None) -> Resolution:
    """Starts the bulk job and follows it to its end."""
    await require_konik(client, "resolving an incident")
    job = started = await client.call("ResolveIncident", request, BulkJob)
    async for job in jobs.follow(client, started):
        if on_progress is not None:
            on_progress(_resolution(job))
    return _resolution(job)


def _resolution(job: BulkJob) -> Resolution:
    progress = job.incident_resolution
    return Resolution(
        job_id=job.id.id,
        is_finished=job.status != BULK_JOB_RUNNING,
        total=progress.total,
        succeeded=progress.succeeded,
        refused=progress.refused,
        refusals={wf_run_id_text(each.wf_run_id): each.reason for each in progress.refusals},
        skipped=progress.skipped,
    )


async def step_counts(client: ApiClient, workflow: WorkflowFunction[..., Any] | str) -> list[StepCount]:
    """Returns the steps that have runs, by version and then by source line."""
    name = _name_of(workflow)
    if not (found := await versions(client, name)):
        raise _unknown(name)
    return [count for version in found for count in await _step_counts(client, version)]


async def _step_counts(client: ApiClient, spec: WfSpecId) -> list[StepCount]:
    request, sums = pb.CountStepsRequest(wf_spec_id=spec), dict[tuple[str, str, str], pb.StepCount]()
    counts: list[pb.StepCount] = await every_page(client, "CountSteps", request, pb.StepCountList)
    for count in counts:
        total = sums.setdefault(
            (count.thread_spec_name, count.node_name, count.step.place), pb.StepCount(step=count.step)
        )
        total.waiting += count.waiting
        total.retrying += count.retrying
        total.failed += count.failed
        total.held += count.held
    version = version_text(spec)
    ordered = sorted(sums.values(), key=lambda each: source_order(each.step.place))
    return [
        StepCount(version, each.step.label, each.step.place, each.waiting, each.retrying, each.failed, each.held)
        for each in ordered
    ]


def _unknown(workflow: str) -> WorkflowError:
    name = abridged(workflow)
    return WorkflowError(f"no workflow named {name} is registered; `konik search wfSpec` lists those that are")


def _name_of(workflow: WorkflowFunction[..., Any] | str) -> str:
    return workflow if isinstance(workflow, str) else workflow.name


def source_order(place: str) -> tuple[str, int, str]:
    file, _, line = place.rpartition(":")
    return file, len(line), line
