"""The handle through which a test controls and inspects a schedule."""

from collections.abc import Callable
from datetime import datetime
from typing import Any, Generic, TypeVar

from google.protobuf.message import Message

from konik.api.pb.ids_pb2 import ScheduledWfRunId, WfRunId
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.run_requests_pb2 import DeleteScheduledWfRunRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.schedules_pb2 import Firing, ScheduleState
from konik.sdk.client.schedules import ScheduleStatus, backfill_request, status_of
from konik.testing.engine import Engine
from konik.testing.handles import PAGE, Run

R = TypeVar("R")


class Schedule(Generic[R]):
    """One schedule. `Cluster.skip` lets its times pass."""

    def __init__(
        self, engine: Engine, id: str, workflow: str, handle: Callable[[WfRunId], Run[R]], work: Callable[[], object]
    ) -> None:
        """`handle` returns the handle of a run, and `work` runs the tasks that a command has made ready."""
        self._engine, self._workflow, self._handle, self._work = engine, workflow, handle, work
        self._id = ScheduledWfRunId(id=id)
        self.id = id

    @property
    def status(self) -> ScheduleStatus:
        """The schedule's settings, its next time, its counts and its latest firings."""
        return status_of(self._engine.get("GetScheduledWfRun", self._id, ScheduledWfRun))

    @property
    def runs(self) -> list[Run[R]]:
        """The runs that it has started or has failed to start, in the order of their scheduled times."""
        request = SearchWfRunRequest(wf_spec_name=self._workflow, limit=PAGE)
        runs = map(self._handle, self._engine.get_all("SearchWfRun", request, WfRunIdList))
        own = [run for run in runs if run.read().scheduled_by.schedule_id == self._id]
        return sorted(own, key=lambda run: run.read().scheduled_by.time.ToMilliseconds())

    def pause(self) -> None:
        """Skips every scheduled time until `resume()`."""
        self._call("PauseSchedule", self._id)

    def resume(self) -> None:
        """Continues at the next scheduled time."""
        self._call("ResumeSchedule", self._id)

    def trigger(self) -> Run[R]:
        """Starts a run now, and advances it until it finishes or waits."""
        return self._handle(self._call("TriggerSchedule", self._id, Firing).wf_run_id)

    def backfill(self, start: datetime, end: datetime | None = None) -> int:
        """Starts a run for each scheduled time from `start` to `end` (default: now), and returns their number."""
        state: ScheduleState = self._call("BackfillSchedule", backfill_request(self._id, start, end), ScheduleState)
        return state.backfill_total

    def cancel_backfill(self) -> None:
        """Drops the times of a backfill whose runs have not started."""
        self._call("CancelBackfill", self._id)

    def end(self) -> None:
        """Deletes the schedule. Runs that have already started continue."""
        self._call("DeleteScheduledWfRun", DeleteScheduledWfRunRequest(id=self._id))

    def _call(self, method: str, request: Message, response: type[Message] | None = None) -> Any:
        answer = self._engine.call(method, request, response)
        self._work()
        return answer
