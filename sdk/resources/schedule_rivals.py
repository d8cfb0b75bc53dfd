"""Finds the schedule that would keep firing beside a new one, although the new one may be meant as its edit.

A workflow gets no second schedule without an id, and adding or removing an id does not copy a schedule. The cluster
cannot check that, because schedules are spread over the partitions by their ids.
"""

from contextlib import aclosing

from konik.api.pb.overview_pb2 import ListSchedulesRequest, ScheduleList
from konik.api.pb.run_requests_pb2 import ScheduleWfRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.sdk.errors import PermissionDenied
from konik.sdk.resources.schedule_ids import has_same_times, is_derived
from konik.sdk.resources.searches import pages
from konik.sdk.values.conversion import from_value
lazy from konik.sdk.transport.interfaces import ApiClient


async def refusal(client: ApiClient, request: ScheduleWfRequest) -> str | None:
    """Says why the request must not create a schedule. It may still update one."""
    workflow, has_id = request.wf_spec_name, request.HasField("id")
    listing = ListSchedulesRequest(wf_spec_name=workflow)
    try:
        async with aclosing(pages(client, "ListSchedules", listing, ScheduleList)) as listed:
            async for page in listed:
                for found in page.results:
                    if (reason := _conflict(found.schedule, request)) is not None:
                        return reason
                if has_id:  # A program with a schedule for each customer must not list them all for each one.
                    break
    except PermissionDenied:
        if not has_id:
            return f"the schedule needs an id, because this caller may not read whether {workflow} already has one"
    return None


def _conflict(stored: ScheduledWfRun, request: ScheduleWfRequest) -> str | None:
    id, has_id = stored.id.id, request.HasField("id")
    if is_derived(stored) and not has_id:
        return (
            f"{request.wf_spec_name} already has the schedule {id} with other times or inputs, which would keep "
            f"firing. To change that schedule, pass id={id!r}, or --id. To add a second one, pass a new id"
        )
    if is_derived(stored) == has_id and _is_copy(stored, request):
        return (
            f"the schedule {id} has the same times and inputs, so each run would start twice. Pass id={id!r}, or "
            f"first run `konik schedule delete {id}`"
        )
    return None


def _is_copy(stored: ScheduledWfRun, request: ScheduleWfRequest) -> bool:
    old, new = stored.options.calendar, request.options.calendar
    return (
        has_same_times(stored, request)
        and (old.start_ms, old.end_ms) == (new.start_ms, new.end_ms)
        and set(stored.variables) == set(request.variables)
        and all(from_value(value) == from_value(request.variables[name]) for name, value in stored.variables.items())
    )
