"""Schedules that start runs of a workflow: their timing, their status, and their handle."""

import inspect
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta
from functools import partial
from typing import Any, Generic, Literal, ParamSpec, TypeVar, cast, get_args, override
from zoneinfo import ZoneInfo
lazy import asyncio

from google.protobuf.empty_pb2 import Empty

from konik.api.inputs.cron_steps import step_warnings
from konik.api.pb import schedules_pb2
from konik.api.pb.enums_pb2 import LHStatus
from konik.api.pb.ids_pb2 import ScheduledWfRunId
from konik.api.pb.overview_pb2 import ListSchedulesRequest, ScheduleList
from konik.api.pb.run_requests_pb2 import DeleteScheduledWfRunRequest, RunWfRequest, ScheduleWfRequest
from konik.api.pb.schedule_control_pb2 import BackfillScheduleRequest, RefreshTimeZoneRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.schedules_pb2 import ScheduleOptions, ScheduleState, TimeZone
from konik.objectstore.names import Owner
from konik.sdk.errors import InvalidArgument, NotFound, PermissionDenied, WorkflowError, abridged
from konik.sdk.ids import wf_run_id_text
from konik.sdk.language.calendars import CalendarOptions, Roll
from konik.sdk.logs import logger
from konik.sdk.resources import owners, schedule_dialects, schedule_ids, schedule_rivals, time_zones
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.resources.runs import Run, TypedWorkflow
from konik.sdk.resources.schedule_calendars import EPOCH, MILLISECOND, calendar_of, listed_days, zone_of, zone_of_start
from konik.sdk.resources.searches import every_page
from konik.sdk.values.codec.containers import INSTEAD
from konik.sdk.values.codec.times import require_aware
from konik.sdk.values.envelopes import envelopes_in
from konik.sdk.values.transfers import owned_by
lazy from konik.sdk.transport.interfaces import ApiClient

# Type parameters cannot declare a variance, and these classes' attributes would make them invariant.
P = ParamSpec("P")
R = TypeVar("R", covariant=True, default=Any)

log = logger(__name__)

Overlap = Literal["allow", "skip", "queue", "replace"]
Cause = Literal["cron", "trigger", "backfill"]
Outcome = Literal["started", "skipped_overlap", "skipped_missed", "skipped_paused", "failed_to_start"]


@dataclass(frozen=True)
class Firing:
    """One time at which a schedule was due, or several consecutive ones that it skipped for the same reason."""

    time: datetime
    """The scheduled time, in UTC."""
    cause: Cause
    outcome: Outcome
    count: int
    """The number of times that this stands for. The last of them is `last_time`."""
    last_time: datetime
    run_id: str | None
    """The run that started, or the failed run that records why it could not."""
    run_status: str | None
    """RUNNING until that run has finished, then its final status, or DELETED if it was deleted before."""
    error: str | None
    """Why the run could not start."""


@dataclass(frozen=True)
class ScheduleStatus:
    """A schedule's settings, its counts since it was created, and its latest firings."""

    id: str
    workflow: str
    cron: str
    """Empty if the schedule has an `interval`."""
    timezone: str
    timezone_version: str | None
    """The release of the IANA database whose rules the schedule has, such as `2025b`."""
    overlap: Overlap
    catch_up: timedelta | None
    """None if only the latest missed time starts, and `timedelta.max` if all do."""
    paused: bool
    next_time: datetime | None
    """In UTC. None while the schedule is paused."""
    started: int
    skipped_overlap: int
    skipped_missed: int
    skipped_paused: int
    failed_to_start: int
    running: tuple[str, ...]
    """The ids of its unfinished runs, at most the latest 100."""
    queued: int
    """The number of times that wait for those runs."""
    backfill_left: int
    """The number of times of a backfill whose runs have not started."""
    recent: tuple[Firing, ...]
    """The latest 20 firings, oldest first."""
    interval: timedelta | None = None
    start: datetime | None = None
    end: datetime | None = None
    phase: timedelta | None = None
    jitter: timedelta | None = None
    skip: tuple[date, ...] = ()
    roll: Roll | None = None
    next_times: tuple[datetime, ...] = field(default=(), compare=False)
    """The next five times, in UTC and without their jitter. Only the status of a handle has them."""

    @property
    def skipped(self) -> int:
        """The number of times that were skipped for any reason."""
        return self.skipped_overlap + self.skipped_missed + self.skipped_paused


def status_of(schedule: ScheduledWfRun) -> ScheduleStatus:
    options, state, calendar = schedule.options, schedule.state, schedule.options.calendar
    return ScheduleStatus(
        id=schedule.id.id,
        workflow=schedule.wf_spec_id.name,
        cron=schedule.cron_expression,
        timezone=options.time_zone.name or "UTC",
        timezone_version=options.time_zone.version or None,
        overlap=cast(Overlap, schedules_pb2.Overlap.Name(options.overlap).removeprefix("OVERLAP_").lower()),
        catch_up=_catch_up(schedule),
        paused=state.paused,
        next_time=state.next_time.ToDatetime(UTC) if state.HasField("next_time") and not state.paused else None,
        started=state.started,
        skipped_overlap=state.skipped_overlap,
        skipped_missed=state.skipped_missed,
        skipped_paused=state.skipped_paused,
        failed_to_start=state.failed_to_start,
        running=tuple(wf_run_id_text(each.wf_run_id) for each in state.running),
        queued=len(state.queued),
        backfill_left=len(state.backfill),
        recent=tuple(_firing(each) for each in state.recent),
        interval=timedelta(seconds=schedule.interval_seconds) or None,
        start=EPOCH + calendar.start_ms * MILLISECOND if calendar.start_ms else None,
        end=EPOCH + calendar.end_ms * MILLISECOND if calendar.HasField("end_ms") else None,
        phase=timedelta(seconds=calendar.phase_seconds) or None,
        jitter=timedelta(seconds=calendar.jitter_seconds) or None,
        skip=tuple(EPOCH.date() + timedelta(days=each) for each in calendar.skipped_days),
        roll=cast(Roll, schedules_pb2.Roll.Name(calendar.roll).removeprefix("ROLL_").lower())
        if calendar.roll
        else None,
        next_times=tuple(each.ToDatetime(UTC) for each in schedule.next_times),
    )


def _catch_up(schedule: ScheduledWfRun) -> timedelta | None:
    seconds = schedule.options.catch_up_seconds
    if not schedule.HasField("options") or seconds >= timedelta.max // timedelta(seconds=1):
        return timedelta.max
    return timedelta(seconds=seconds) if schedule.options.HasField("catch_up_seconds") else None


def _firing(firing: schedules_pb2.Firing) -> Firing:
    has_run = firing.HasField("wf_run_id")
    return Firing(
        time=firing.time.ToDatetime(UTC),
        cause=cast(Cause, schedules_pb2.Firing.Cause.Name(firing.cause).lower()),
        outcome=cast(Outcome, schedules_pb2.Firing.Outcome.Name(firing.outcome).lower()),
        count=firing.count or 1,
        last_time=(firing.last_time if firing.count else firing.time).ToDatetime(UTC),
        run_id=wf_run_id_text(firing.wf_run_id) if has_run else None,
        run_status=LHStatus.Name(firing.status).replace("HALTED", "DELETED") if has_run else None,
        error=firing.error_message or None,
    )


_NEEDS_ID = (
    "a schedule with a Stored or Sealed input needs an id, because equal inputs do not look alike to the cluster. "
    "Write every(…, id='…'), or pass --id"
)


class _ScheduledTime:
    """Not a real datetime, so that it cannot be sent as a value by mistake."""

    @override
    def __repr__(self) -> str:
        return "SCHEDULED_TIME"


INSTEAD[_ScheduledTime] = "SCHEDULED_TIME is only for a whole argument of a schedule. For a single run, pass a datetime"

SCHEDULED_TIME = cast(datetime, _ScheduledTime())
"""An argument that stands for the time for which each run is scheduled, with the offset of the schedule's zone."""


@dataclass(frozen=True)
class Timing:
    """When a schedule fires. `WorkflowFunction.every` describes the fields. Raises WorkflowError for a bad one."""

    cron: str | timedelta
    timezone: str | ZoneInfo | None = None
    overlap: Overlap = "allow"
    catch_up: timedelta | None = None
    calendar: CalendarOptions = field(default_factory=CalendarOptions, hash=False)

    def __post_init__(self) -> None:
        zone_of(self.timezone, self.calendar)
        when = cast(object, self.cron)
        if not isinstance(when, str | timedelta):
            raise WorkflowError(f"a schedule takes a cron expression or a timedelta, not {abridged(repr(when))}")
        if isinstance(when, timedelta) and (when <= timedelta() or when.microseconds):
            raise WorkflowError(f"the interval of a schedule is a positive number of whole seconds, not {when!r}")
        if self.overlap not in get_args(Overlap):
            raise WorkflowError(f"overlap is 'allow', 'skip', 'queue' or 'replace', not {self.overlap!r}")
        catch_up = cast(object, self.catch_up)
        if catch_up is not None and not (isinstance(catch_up, timedelta) and catch_up >= timedelta()):
            raise WorkflowError(f"catch_up is None or a timedelta that is not negative, not {catch_up!r}")
        if "skip" in self.calendar:  # It may be an iterator.
            self.calendar["skip"] = listed_days(self.calendar["skip"])
        self._calendar()

    def _calendar(self) -> schedules_pb2.ScheduleCalendar:
        zone = time_zones.load(zone_of(self.timezone, self.calendar)) if self.calendar else UTC
        return calendar_of(self.calendar, zone)

    @property
    def has_zone_of_start(self) -> bool:
        """Whether only the start names a zone."""
        is_named = self.timezone is not None or self.calendar.get("calendar") is not None
        return not is_named and zone_of_start(self.calendar) is not None

    def request(self, run: RunWfRequest, id: str | None, time_input: str = "") -> ScheduleWfRequest:
        """Returns the request for a schedule of that run. `time_input` names the input for the scheduled time."""
        if id is None and any(any(envelopes_in(each)) for each in run.variables.values()):
            raise WorkflowError(_NEEDS_ID)
        cron, seconds = (self.cron, 0) if isinstance(self.cron, str) else ("", self.cron // timedelta(seconds=1))
        options = ScheduleOptions(overlap=f"OVERLAP_{self.overlap.upper()}", time_variable=time_input)
        options.headers.extend(run.headers)
        if run.HasField("expires_ms"):
            options.expires_ms = run.expires_ms
        if (zone := zone_of(self.timezone, self.calendar)) != "UTC":
            options.time_zone.CopyFrom(time_zones.rules(zone))
        if (calendar := self._calendar()).ByteSize():
            options.calendar.CopyFrom(calendar)
        if self.catch_up is not None:
            options.catch_up_seconds = self.catch_up // timedelta(seconds=1)
        return ScheduleWfRequest(
            id=id,
            wf_spec_name=run.wf_spec_name,
            variables=run.variables,
            cron_expression=cron,
            interval_seconds=seconds,
            task_signature=run.task_signature,
            options=options,
        )


class Repeated(Generic[P, R]):
    """A workflow with the times at which it runs: `client.start(buy.every("0 8 * * *"), order)`."""

    def __init__(
        self,
        request: Callable[P, RunWfRequest],
        cron: str | Timing,
        id: str | None = None,
        workflow: TypedWorkflow | None = None,
    ) -> None:
        """`request` builds the request for one run from the arguments."""
        self.workflow, self._request, self._id = workflow, request, id
        self._timing = Timing(cron) if isinstance(cron, str) else cron

    def request(self, /, *args: P.args, **kwargs: P.kwargs) -> ScheduleWfRequest:
        """The request that creates or updates the schedule with these arguments."""
        function = self._request if self.workflow is None else self.workflow.function
        bound = inspect.signature(function).bind(*args, **kwargs)
        timed = [name for name, value in bound.arguments.items() if value is SCHEDULED_TIME]
        if len(timed) > 1:
            raise WorkflowError(f"only one argument can be SCHEDULED_TIME, not {' and '.join(timed)}")
        bound.arguments.update(dict.fromkeys(timed, datetime.fromtimestamp(0, UTC)))
        run = self._request(*bound.args, **bound.kwargs)
        for name in timed:
            del run.variables[name]
        return self._timing.request(run, self._id, *timed)

    async def start(self, client: ApiClient, *args: P.args, **kwargs: P.kwargs) -> Schedule[R]:
        """Creates or updates the schedule with these arguments, like `client.start`."""
        return await start_schedule(client, self, *args, **kwargs)


async def start_schedule[**P, T](
    client: ApiClient, repeated: Repeated[P, T], /, *args: P.args, **kwargs: P.kwargs
) -> Schedule[T]:
    """Like `Repeated.start`, but takes an argument of the runs that is named `client`."""
    request = await _in_thread(schedule_request, client, repeated, *args, **kwargs)
    await require_konik(client, f"the schedule of {request.wf_spec_name}")
    return Schedule(client, await put_repeated(client, request, repeated), repeated.workflow)


def schedule_request[**P](
    client: ApiClient, repeated: Repeated[P, Any], /, *args: P.args, **kwargs: P.kwargs
) -> ScheduleWfRequest:
    """Like `Repeated.request`. It also uploads the `Stored` inputs, and blocks meanwhile."""
    id = repeated._id  # pyright: ignore[reportPrivateUsage]
    with owned_by(partial(schedule_owner, client, id)):
        return repeated.request(*args, **kwargs)


def schedule_owner(client: ApiClient, id: str | None) -> Owner:
    """Raises WorkflowError for a schedule without an id."""
    if id is None:
        raise WorkflowError(_NEEDS_ID)
    return Owner(owners.tenant_of(client), "schedules", (id,))


async def put_repeated(client: ApiClient, request: ScheduleWfRequest, repeated: Repeated[..., Any]) -> ScheduledWfRun:
    """Like `put_schedule`. Only a new schedule takes the zone of its start, because a stored one's times would move."""
    timing = repeated._timing  # pyright: ignore[reportPrivateUsage]
    zone = await _stored_zone(client, request) if timing.has_zone_of_start else None
    if zone is not None:
        request.options.ClearField("time_zone")
        if zone != "UTC":
            request.options.time_zone.CopyFrom(time_zones.rules(zone))
        request.options.calendar.CopyFrom(calendar_of(timing.calendar, time_zones.load(zone)))
    return await put_schedule(client, request, repeated.workflow)


async def _stored_zone(client: ApiClient, request: ScheduleWfRequest) -> str | None:
    """Returns the zone of the schedule that the request updates, or None if it finds none."""
    stored = list[ScheduledWfRun]()
    with suppress(NotFound, PermissionDenied):
        if request.HasField("id"):
            stored.append(await client.call("GetScheduledWfRun", ScheduledWfRunId(id=request.id), ScheduledWfRun))
        else:
            derived = filter(schedule_ids.is_derived, await list_schedules(client, request.wf_spec_name))
            stored += (schedule for schedule in derived if schedule_ids.has_same_series(schedule, request))
    return (stored[0].options.time_zone.name or "UTC") if stored else None


async def put_schedule(client: ApiClient, request: ScheduleWfRequest, workflow: TypedWorkflow | None) -> ScheduledWfRun:
    """Creates or updates a schedule. One with a derived id is also found after a class of its inputs has changed.

    Raises WorkflowError instead of creating a schedule that may be an edit of another one.
    """
    if request.options.calendar.roll or request.options.calendar.HasField("working_days"):
        await require_konik(client, "a schedule with a calendar or a roll")
    if workflow is not None and schedule_ids.may_change(request):
        with suppress(PermissionDenied):
            schedule_ids.keep(request, await list_schedules(client, request.wf_spec_name), workflow.function)
    refusal = await schedule_rivals.refusal(client, request) if request.HasField("options") else None
    request.must_exist = refusal is not None
    try:
        stored = await client.call("ScheduleWf", request, ScheduledWfRun)
    except NotFound:
        if refusal is None:
            raise
        raise WorkflowError(refusal) from None
    except InvalidArgument as error:
        if (advice := schedule_dialects.advice(request.cron_expression)) is None:
            raise
        message = abridged(f"the cron expression {request.cron_expression!r} {advice}")
        raise InvalidArgument(error.request, error.code, message) from None
    for warning in step_warnings(stored.cron_expression):
        log.warning("The schedule %s: %s", stored.id.id, warning)
    if request.options.calendar.HasField("end_ms") and not stored.state.HasField("next_time"):
        log.warning("The schedule %s has no time left before its end", stored.id.id)
    return stored


async def require_workflow_of(client: ApiClient, id: str, workflow: TypedWorkflow) -> None:
    """Raises WorkflowError if the schedule starts another workflow."""
    with suppress(NotFound, PermissionDenied):
        stored = await client.call("GetScheduledWfRun", ScheduledWfRunId(id=id), ScheduledWfRun)
        if (name := stored.wf_spec_id.name) != workflow.name:
            raise WorkflowError(
                f"the schedule {id} starts {name}, not {workflow.name}. Check its id, or use `konik schedule`"
            )


async def _in_thread[**P, T](function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
    """The first table of a zone takes too long for the event loop of a web service."""
    return await asyncio.to_thread(function, *args, **kwargs)


def backfill_request(id: ScheduledWfRunId, start: datetime, end: datetime | None) -> BackfillScheduleRequest:
    """Raises ValueConversionError for a datetime without a time zone."""
    request = BackfillScheduleRequest(id=id)
    request.start.FromDatetime(require_aware(start))
    if end is not None:
        request.end.FromDatetime(require_aware(end))
    return request


async def list_schedules(client: ApiClient, workflow: str = "") -> list[ScheduledWfRun]:
    """Returns the schedules of one workflow, or of all, in the order of their ids."""
    found = await every_page(client, "ListSchedules", ListSchedulesRequest(wf_spec_name=workflow), ScheduleList)
    return [each.schedule for each in found]


class Schedule(Generic[R]):
    """The handle of a schedule. Its methods raise NotFound once it has been deleted."""

    def __init__(
        self, client: ApiClient, scheduled: ScheduledWfRun | str, workflow: TypedWorkflow | None = None
    ) -> None:
        """`scheduled` is the stored schedule or its id."""
        self._client, self._workflow = client, workflow
        self._id = ScheduledWfRunId(id=scheduled) if isinstance(scheduled, str) else scheduled.id
        self._is_checked = not isinstance(scheduled, str)

    @property
    def id(self) -> str:
        """The schedule's id."""
        return self._id.id

    async def status(self) -> ScheduleStatus:
        """Returns the schedule's settings, its next time, its counts and its latest firings."""
        await self._check()
        return status_of(await self._client.call("GetScheduledWfRun", self._id, ScheduledWfRun))

    async def pause(self) -> None:
        """Skips every scheduled time until `resume()`. Runs that have started continue."""
        await self._check()
        await self._client.call("PauseSchedule", self._id, ScheduleState)

    async def resume(self) -> None:
        """Continues at the next scheduled time. `backfill` starts the times that the pause has skipped."""
        await self._check()
        await self._client.call("ResumeSchedule", self._id, ScheduleState)

    async def trigger(self) -> Run[R]:
        """Starts a run now, even while the schedule is paused.

        Raises FailedPrecondition if the schedule does not allow overlap and one of its runs has not finished.
        """
        await self._check()
        firing = await self._client.call("TriggerSchedule", self._id, schedules_pb2.Firing)
        returns = object if self._workflow is None else self._workflow.returns
        return Run(self._client, firing.wf_run_id, returns, self._workflow)

    async def backfill(self, start: datetime, end: datetime | None = None) -> int:
        """Starts a run for each scheduled time from `start` to `end` (default: now), and returns their number.

        Both ends are inclusive. The runs start one after the other, and the call does not wait for them. Raises
        InvalidArgument for a period with no times or more than 1,000, and FailedPrecondition during another backfill.
        """
        await self._check()
        state = await self._client.call("BackfillSchedule", backfill_request(self._id, start, end), ScheduleState)
        return state.backfill_total

    async def cancel_backfill(self) -> None:
        """Drops the times of a backfill whose runs have not started."""
        await self._check()
        await self._client.call("CancelBackfill", self._id, ScheduleState)

    async def refresh_timezone(self) -> str | None:
        """Sends the rules of the installed `tzdata` package, unless the schedule has later ones.

        Returns the version of the rules that it has then, or None for a schedule in UTC.
        """
        if (zone := (await self.status()).timezone) == "UTC":
            return None
        rules = await _in_thread(time_zones.rules, time_zones.official_name(zone))
        request = RefreshTimeZoneRequest(id=self._id, time_zone=rules)
        request.time_zone.name = zone
        return (await self._client.call("RefreshTimeZone", request, TimeZone)).version

    async def delete(self) -> None:
        """Deletes the schedule, if it still exists. Runs that have already started continue."""
        await self._check_workflow()
        await self._client.call("DeleteScheduledWfRun", DeleteScheduledWfRunRequest(id=self._id), Empty)

    async def _check(self) -> None:
        await require_konik(self._client, f"controlling the schedule {self.id}")
        await self._check_workflow()

    async def _check_workflow(self) -> None:
        if self._workflow is not None and not self._is_checked:
            await require_workflow_of(self._client, self.id, self._workflow)
            self._is_checked = True
