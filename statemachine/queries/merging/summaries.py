"""Merges the answers that summarise many objects, such as counts, task queues, limits and incidents."""

from collections.abc import Iterable, Sequence
from itertools import islice

from google.protobuf.message import Message

from konik.api.pb.bulk_migration_pb2 import MigrationPreview, MigrationReport, PreviewMigrationRequest
from konik.api.pb.changes_pb2 import SubscriptionList
from konik.api.pb.forms_pb2 import FormList
from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.incidents_pb2 import CountStepsRequest, Incident, IncidentList, StepCountList
from konik.api.pb.limits_pb2 import LimitSummary
from konik.api.pb.overview_pb2 import TaskQueue, TaskQueueList, TaskTimes
from konik.api.pb.queries_pb2 import Count, ScheduledWfRunIdList, SearchScheduledWfRunRequest
from konik.api.pb.shares_pb2 import TaskTime
from konik.api.pb.step_times_pb2 import GetStepTimesRequest, RunVisits, StepTimes
from konik.statemachine.limits import PAGE_RESULTS_MAX, RUNS_TIMED_MAX, TASK_RUNS_TIMED_MAX
from konik.statemachine.moves.switch import previews as switch_previews
from konik.statemachine.queries import migration_previews, overview, queues, schedules, step_times, steps
from konik.statemachine.queries.forms import set_count
from konik.statemachine.queries.incidents import only_reported
from konik.statemachine.queries.merging import pages
from konik.statemachine.queries.merging.merge import Merge, Shares
from konik.statemachine.queries.shared.pagination import ShareReader
from konik.statemachine.runs.incidents import records
from konik.statemachine.storage.encoding import milliseconds

COUNT = Merge(lambda shares: Count(value=sum(Count.FromString(share.response).value for share in shares.each)))


def _add_page(reader: ShareReader, rows: Iterable[tuple[bytes, Message]], bookmark: bytes | None, limit: int) -> None:
    """Adds the rows by their sort keys. `limit` is the most rows of the merged page."""
    reader.share.limit = limit
    for key, row in rows:
        reader.add(key, row.SerializeToString())
    if bookmark is not None:
        reader.share.bookmark = bookmark


def _collect_steps(reader: ShareReader, request: CountStepsRequest) -> None:
    """Adds one row for each WfRun, so that the merged page can end at any of them."""
    counted, bookmark = steps.count_each(reader, request)
    _add_page(reader, ((key, StepCountList(results=counts)) for key, counts in counted), bookmark, PAGE_RESULTS_MAX)


def _combine_steps(shares: Shares) -> StepCountList:
    rows, bookmark = pages.next_rows(shares._replace(last_first=False))
    return steps.added_up([StepCountList.FromString(row).results for row in rows], bookmark)


STEPS = Merge(_combine_steps, _collect_steps)


def _collect_visits(reader: ShareReader, request: GetStepTimesRequest) -> None:
    """Adds one row for each sampled WfRun, by rank. Each partition then counts in proportion to its runs."""
    share, (totals, by_rank, bound) = reader.share, step_times.sample(reader, request)
    share.response, share.clock_ms = totals.SerializeToString(), reader.now_ms + reader.lag_ms
    _add_page(reader, by_rank.items(), bound, RUNS_TIMED_MAX)


def _combine_visits(shares: Shares) -> StepTimes:
    runs = [RunVisits.FromString(row) for row in pages.next_rows(shares._replace(last_first=False))[0]]
    totals = [StepTimes.FromString(share.response) for share in shares.each]
    return step_times.summarised(shares.request, totals, runs, max(share.clock_ms for share in shares.each))


STEP_TIMES = Merge(_combine_visits, _collect_visits)


def _collect_verdicts(reader: ShareReader, request: PreviewMigrationRequest) -> None:
    """Adds one row for each WfRun, like `_collect_steps`."""
    if request.migrate.from_now_on:
        reader.share.response = migration_previews.preview_migration(reader, request).SerializeToString()
        return
    judged, bookmark = migration_previews.judge_each(reader, request)
    _add_page(reader, judged, bookmark, PAGE_RESULTS_MAX)


def _combine_verdicts(shares: Shares) -> MigrationPreview:
    if shares.request.migrate.from_now_on:
        return switch_previews.added_up(MigrationPreview.FromString(share.response) for share in shares.each)
    rows, bookmark = pages.next_rows(shares._replace(last_first=True))
    return migration_previews.added_up(map(MigrationReport.Line.FromString, rows), bookmark)


MIGRATION = Merge(_combine_verdicts, _collect_verdicts)


def _collect_task_times(reader: ShareReader, request: TaskDefId) -> None:
    sample, bookmark = overview.sample_task_times(reader, request)
    _add_page(reader, sample, bookmark, TASK_RUNS_TIMED_MAX)


def _combine_task_times(shares: Shares) -> TaskTimes:
    rows, _ = pages.next_rows(shares._replace(last_first=True))
    return overview.task_times([TaskTime.FromString(row) for row in rows])


TASK_TIMES = Merge(_combine_task_times, _collect_task_times)


def _collect_schedule_ids(reader: ShareReader, request: SearchScheduledWfRunRequest) -> None:
    reader.share.limit = PAGE_RESULTS_MAX
    for key, id in islice(schedules.entries(reader, request), PAGE_RESULTS_MAX):
        reader.add(key, id)


def _combine_schedule_ids(shares: Shares) -> ScheduledWfRunIdList:
    found = ScheduledWfRunIdList()
    for id in pages.next_rows(shares._replace(last_first=False))[0]:
        found.results.add().ParseFromString(id)
    return found


SCHEDULE_IDS = Merge(_combine_schedule_ids, _collect_schedule_ids)


def _join_task_queues(rows: Sequence[bytes]) -> bytes:
    return queues.added_up([TaskQueue.FromString(row) for row in rows]).SerializeToString()


def _task_queues(shares: Shares) -> TaskQueueList:
    """Every partition has a copy of the pauses, and that of partition 0 counts."""
    page: TaskQueueList = pages.page_of(shares, TaskQueueList, _join_task_queues)
    del page.paused[len(TaskQueueList.FromString(shares.each[0].response).paused) :]
    return page


TASK_QUEUES = Merge(_task_queues)


def join_limits(rows: Sequence[bytes]) -> bytes:
    parts = [LimitSummary.FromString(row) for row in rows]
    times = [part.waiting_since for part in parts if part.HasField("waiting_since")]
    waiters, oldest = sum(part.waiters for part in parts), min(times, key=milliseconds, default=None)
    return LimitSummary(limit=parts[0].limit, waiters=waiters, waiting_since=oldest).SerializeToString()


def _join_incidents(rows: Sequence[bytes]) -> bytes:
    """An incident has the same id in every partition, because the id is derived from the step and the error."""
    parts = [Incident.FromString(row) for row in rows]
    incident, *others = sorted(parts, key=lambda part: milliseconds(part.first_time))
    for part in others:
        incident.wf_runs += part.wf_runs
        incident.rescuable += part.rescuable
        if records.position(part.latest) > records.position(incident.latest):
            incident.latest.CopyFrom(part.latest)
    return incident.SerializeToString()


INCIDENTS = Merge(lambda shares: only_reported(pages.page_of(shares, IncidentList, _join_incidents), shares.each))


def _subscriptions(shares: Shares) -> SubscriptionList:
    """Partition 0 decides which subscriptions exist, and the others add their backlogs."""
    merged, *others = (SubscriptionList.FromString(share.response) for share in shares.each)
    by_id = {each.subscription.id: each for each in merged.results}
    for part in (each for listed in others for each in listed.results):
        if (total := by_id.get(part.subscription.id)) is not None:
            is_older = part.waiting_since.ToMilliseconds() < total.waiting_since.ToMilliseconds()
            # Without a backlog, `waiting_since` is zero and would look like the oldest time.
            if part.waiting and (is_older or not total.waiting):
                total.waiting_since.CopyFrom(part.waiting_since)
            total.waiting += part.waiting
            total.size_bytes += part.size_bytes
            total.has_gap |= part.has_gap
    return merged


SUBSCRIPTIONS = Merge(_subscriptions)


def _forms(shares: Shares) -> FormList:
    page: FormList = pages.page_of(shares, FormList)
    set_count(page, sum(FormList.FromString(share.response).count for share in shares.each))
    return page


FORMS = Merge(_forms)
