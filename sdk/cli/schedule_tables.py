"""Formats schedules for `konik schedule list` and `show`. Times are in each schedule's own zone."""

from calendar import day_abbr
from datetime import UTC, datetime, timedelta, tzinfo

from rich.console import Group
from rich.table import Column, Table
from rich.text import Text

from konik.api.inputs.cron_steps import step_warnings
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.schedules_pb2 import WorkingDays
from konik.sdk.cli.values import duration, shown
from konik.sdk.errors import WorkflowError
from konik.sdk.ids import wf_run_id_text
from konik.sdk.names import TASK_OPTIONS
from konik.sdk.resources import time_zones
from konik.sdk.resources.schedules import Firing, ScheduleStatus, status_of

_SKIPPED = {
    "skipped_overlap": "skipped: an earlier run had not finished",
    "skipped_missed": "skipped: missed during an outage",
    "skipped_paused": "skipped: paused",
}


def overview(schedules: list[ScheduledWfRun]) -> Table:
    """Returns a row for each schedule."""
    table = Table(Column("schedule", overflow="fold"), "workflow", Column("when", no_wrap=True), "next")
    for title in ("started", "skipped", "failed to start"):
        table.add_column(title, justify="right")
    table.add_column("inputs")
    for schedule in schedules:
        status = status_of(schedule)
        counts = (status.started, status.skipped, status.failed_to_start)
        cells = (status.id, status.workflow, _when(status), _next(status))
        known = (str(count) if schedule.HasField("state") else "" for count in counts)
        table.add_row(*map(Text, (*cells, *known, _inputs(schedule))))
    return table


def details(schedule: ScheduledWfRun) -> Group:
    """Returns the schedule's settings and counts, and its firings with the latest first."""
    status = status_of(schedule)
    rules = f" (rules {status.timezone_version})" if status.timezone_version else ""
    skipped = f"{status.skipped_overlap} for overlap, {status.skipped_missed} missed, {status.skipped_paused} paused"
    total = schedule.state.backfill_total
    calendar = schedule.options.calendar
    facts = {
        "schedule": status.id,
        "workflow": status.workflow,
        "inputs": _inputs(schedule),
        "when": _when(status) + rules,
        "warning": ". ".join(step_warnings(status.cron)),
        "overlap": status.overlap,
        "catch up": _catch_up(status.catch_up),
        "start": _time(status.start, status) if status.start else "",
        "end": _time(status.end, status) if status.end else "",
        "jitter": f"up to {duration(status.jitter.total_seconds())}" if status.jitter else "",
        "skipped dates": ", ".join(map(str, status.skip)),
        "working days": _working_days(calendar.working_days) if calendar.HasField("working_days") else "",
        "roll": status.roll or "",
        "next": _next(status) if status.paused else next_times(status) or _next(status),
        "running": ", ".join(status.running),
        "waiting to start": str(status.queued or ""),
        "backfill": f"{total - status.backfill_left} of {total} started" if status.backfill_left else "",
    }
    if schedule.HasField("state"):
        facts |= {"started": str(status.started), "skipped": skipped, "failed to start": str(status.failed_to_start)}
    if schedule.state.failed:
        latest = ", ".join(wf_run_id_text(each.wf_run_id) for each in reversed(schedule.state.failures))
        facts |= {"failed runs": str(schedule.state.failed), "latest failed": latest}
    grid = Table.grid(Column(style="bold"), Column(overflow="fold"), padding=(0, 2))
    for name, text in facts.items():
        if text:
            grid.add_row(name, Text(text))
    firings = Table(Column("time", no_wrap=True), "cause", "outcome", Column("run", overflow="fold"))
    for firing in reversed(status.recent):
        cells = (_time(firing.time, status), firing.cause, _outcome(firing, status), firing.run_id or "")
        firings.add_row(*map(Text, cells))
    return Group(grid, firings) if status.recent else Group(grid)


def _when(status: ScheduleStatus) -> str:
    if status.interval is not None:
        phase = f", shifted by {duration(status.phase.total_seconds())}" if status.phase else ""
        zone = "" if status.timezone == "UTC" else f" {status.timezone}"
        return f"every {duration(status.interval.total_seconds())}{zone}{phase}"
    return f"{status.cron} {status.timezone}"


def _working_days(working: WorkingDays) -> str:
    week = " ".join(name for number, name in enumerate(day_abbr) if number not in working.weekend)
    return f"{week}, with holidays until {max(working.years)}" if working.years else week


def _outcome(firing: Firing, status: ScheduleStatus) -> str:
    if firing.outcome in _SKIPPED:
        more = f" ({firing.count} times, until {_time(firing.last_time, status)})" if firing.count > 1 else ""
        return _SKIPPED[firing.outcome] + more
    return f"failed to start: {firing.error}" if firing.error else firing.run_status or ""


def next_times(status: ScheduleStatus) -> str:
    """Returns a line for each."""
    return "\n".join(_time(each, status) for each in status.next_times)


def _next(status: ScheduleStatus) -> str:
    return "paused" if status.paused else "" if status.next_time is None else _time(status.next_time, status)


def _time(time: datetime, status: ScheduleStatus) -> str:
    zone: tzinfo
    try:
        zone = time_zones.load(time_zones.official_name(status.timezone))
    except WorkflowError:  # The schedule's zone is newer than this machine's data.
        zone = UTC
    return time.astimezone(zone).strftime("%Y-%m-%d %H:%M:%S %Z" if time.second else "%Y-%m-%d %H:%M %Z")


def _catch_up(window: timedelta | None) -> str:
    if window is None:
        return "the latest missed time"
    return "every missed time" if window == timedelta.max else f"times missed by at most {window}"


def _inputs(schedule: ScheduledWfRun) -> str:
    inputs = {name: shown(value) for name, value in schedule.variables.items() if name != TASK_OPTIONS}
    if name := schedule.options.time_variable:
        inputs[name] = "<scheduled time>"
    return ", ".join(f"{name}={text}" for name, text in sorted(inputs.items()))
