"""Computes how long the runs of a workflow stay at each step, from a uniform sample (`indexing/samples.py`).

Each round, branch or batch is a visit. Unfinished visits count in the percentiles (Kaplan-Meier); if too few have
finished, the figure is a lower bound. A run's concurrent visits count once in a total, and waits for branches are never
the slowest step. Of a long run, only the first and last 100 steps are read. Above 2,500 runs in a partition, their
number is estimated from an index.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import islice
from typing import Final, NamedTuple

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.incidents_pb2 import Step
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.step_times_pb2 import GetStepTimesRequest, RunVisits, StepTime, StepTimes
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes, samples
from konik.statemachine.limits.names import is_task_name
from konik.statemachine.queries.shared.lookups import require_version
from konik.statemachine.queries.shared.pagination import Pair, created, in_key
from konik.statemachine.queries.shared.visits import VisitReader
from konik.statemachine.registry import query
from konik.statemachine.rejection import Code, invalid
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key
from konik.statemachine.version import index_backfill

_ROUNDING_ERROR: Final = 1e-9


class Sample(NamedTuple):
    """The sample of one partition. It has every selected run with a rank below `bound`, or all if that is None."""

    totals: StepTimes
    by_rank: dict[bytes, RunVisits]
    bound: bytes | None


class _Stay(NamedTuple):
    """A visit. Of equally long ones, the finished ones sort first, as Kaplan-Meier requires."""

    ms: int
    is_waiting: bool
    run: int
    """The run's index in the sample."""
    start_ms: int
    is_aborted: bool


@query("GetStepTimes", GetStepTimesRequest, (ACL_WORKFLOW, READ), "wf_spec_name")
def get_step_times(reader: Reader, request: GetStepTimesRequest) -> StepTimes:
    """Raises INVALID_ARGUMENT for a job, NOT_FOUND for an unknown version, and UNAVAILABLE for an incomplete index."""
    found = sample(reader, request)
    return summarised(request, [found.totals], list(found.by_rank.values()), reader.now_ms + reader.lag_ms)


def sample(reader: Reader, request: GetStepTimesRequest) -> Sample:
    """It ignores `is_overdue`, because the figures must not depend on the node's load."""
    level, ranked = _candidates(reader, request)
    totals = StepTimes(wf_runs=len(ranked) * samples.FAN_OUT**level, is_estimate=level > 0)
    visits, by_rank = VisitReader(reader), dict[bytes, RunVisits]()
    for rank, id in ranked:
        if len(by_rank) == limits.RUNS_TIMED_MAX or visits.is_exhausted:
            return Sample(totals, by_rank, rank)
        wf_run = reader.load_existing(WF_RUNS, wf_run_key(reader.tenant, WfRunId.FromString(id)))
        by_rank[rank] = visits.of(wf_run)
    return Sample(totals, by_rank, samples.BOUNDS.get(level))


def _candidates(reader: Reader, request: GetStepTimesRequest) -> tuple[int, list[Pair]]:
    """Returns the lowest level that can be read completely, and its runs' ranks and ids in order."""
    name, (major, revision) = request.wf_spec_name, _version(request) or (None, None)
    if is_task_name(name):
        raise invalid(f"{name} is a job, which has no steps; GetTaskTimes has the times of its task")
    require_version(reader, name, major, revision, Code.NOT_FOUND)
    level, prefix = 0, indexes.wf_runs(reader.tenant, name, major, revision)
    while True:
        _, start, stop = created(prefix, request)
        entries = list(islice(reader.scan(start, stop), limits.RUNS_RANKED_MAX + 1)) if start < stop else []
        if len(entries) <= limits.RUNS_RANKED_MAX or level == samples.LEVEL_MAX:
            id_offset = len(prefix + keys.long(0))
            return level, sorted((samples.rank(key[id_offset:]), id) for key, id in entries)
        level += 1
        prefix = samples.prefix(reader.tenant, level, name, major, revision)
        index_backfill.require_complete(reader, prefix)


def _version(request: GetStepTimesRequest) -> tuple[int, int] | None:
    given = request.HasField("wf_spec_major_version"), request.HasField("wf_spec_revision")
    version = request.wf_spec_major_version, request.wf_spec_revision
    if any(given) != all(given) or not all(map(in_key, version)):
        raise invalid("a version needs both wf_spec_major_version and wf_spec_revision, and neither can be negative")
    return version if all(given) else None


def summarised(
    request: GetStepTimesRequest, totals: Sequence[StepTimes], runs: Sequence[RunVisits], now_ms: int
) -> StepTimes:
    """Returns the answer for the partitions' totals and their merged sample."""
    stays = defaultdict[bytes, list[_Stay]](list)
    for number, run in enumerate(runs):
        for visit in run.visits:
            is_waiting, start_ms = not visit.HasField("end_ms"), visit.start_ms
            ms = max(0, (now_ms if is_waiting else visit.end_ms) - start_ms)
            stays[visit.step].append(_Stay(ms, is_waiting, number, start_ms, visit.is_aborted))
    times = {step: _step_time(step, sorted(own), runs) for step, own in stays.items()}
    steps = {step: x for step, x in times.items() if not x.stage and _version(request) in (None, _order(x)[:2])}
    stages = {step: each for step, each in times.items() if each.stage}
    for group in (steps, stages):
        delays = {step: _delay_ms(stays[step]) for step, each in group.items() if each.step.kind != Step.BRANCHES}
        if any(delays.values()):
            group[max(sorted(delays, key=lambda step: _order(times[step])), key=delays.__getitem__)].is_slowest = True
    return StepTimes(
        steps=sorted(steps.values(), key=_order),
        stages=_in_order_of_arrival(stages, runs),
        wf_runs=sum(each.wf_runs for each in totals),
        is_estimate=any(each.is_estimate for each in totals),
        sampled=len(runs),
        truncated=sum(each.is_truncated for each in runs),
    )


def _delay_ms(stays: Sequence[_Stay]) -> int:
    """An aborted wait has delayed nothing. Neither does an open one at a step whose waits are mostly aborted."""
    aborted, waiting = sum(each.is_aborted for each in stays), sum(each.is_waiting for each in stays)
    is_beside = 2 * aborted > len(stays) - waiting
    return sum(_ms_by_run(x for x in stays if not (x.is_aborted or (x.is_waiting and is_beside))).values())


def _in_order_of_arrival(stages: Mapping[bytes, StepTime], runs: Sequence[RunVisits]) -> list[StepTime]:
    """Orders the stages by the latest position at which a run has first entered each."""
    positions = defaultdict[bytes, int](int)
    for run in runs if stages else ():
        for position, step in enumerate(dict.fromkeys(each.step for each in run.visits if each.step in stages)):
            positions[step] = max(positions[step], position)
    return [stages[step] for step in sorted(stages, key=lambda step: (positions[step], step))]


def _order(step: StepTime) -> tuple[int, int, str, str]:
    return step.wf_spec_id.major_version, step.wf_spec_id.revision, step.thread_spec_name, step.node_name


def _step_time(step: bytes, ordered: Sequence[_Stay], runs: Sequence[RunVisits]) -> StepTime:
    totals, waiting = _ms_by_run(ordered), {each.run for each in ordered if each.is_waiting}
    found = StepTime(
        passed=len({each.run for each in ordered if not each.is_waiting}),
        waiting=len(waiting),
        visits=len(ordered),
        median=_percentile(ordered, 0.5),
        p95=_percentile(ordered, 0.95),
        total_ms=sum(totals.values()),
    )
    found.MergeFromString(step)
    for run in sorted(totals, key=lambda run: (totals[run], run in waiting, run), reverse=True)[
        : limits.SLOWEST_RUNS_MAX
    ]:
        found.slowest_runs.add(wf_run_id=runs[run].wf_run_id, ms=totals[run], is_waiting=run in waiting)
    return found


def _percentile(ordered: Sequence[_Stay], share: float) -> StepTime.Percentile:
    """Returns the Kaplan-Meier estimate, which is the nearest rank if all visits have finished.

    Leaving out unfinished visits would hide a stuck step. Taking their times so far would let new arrivals hide it.
    """
    staying = 1.0
    for index, stay in enumerate(ordered):
        if not stay.is_waiting:
            staying -= staying / (len(ordered) - index)
            if staying <= 1 - share + _ROUNDING_ERROR:
                return StepTime.Percentile(ms=stay.ms)
    return StepTime.Percentile(ms=ordered[-1].ms, is_lower_bound=True)


def _ms_by_run(stays: Iterable[_Stay]) -> dict[int, int]:
    """Returns the time during which each run had at least one of these visits."""
    total_ms, covered_ms = defaultdict[int, int](int), defaultdict[int, int](int)
    for ms, _, run, start_ms, _ in sorted(stays, key=lambda each: each.start_ms):
        end_ms = max(covered_ms[run], start_ms + ms)
        total_ms[run] += min(ms, end_ms - covered_ms[run])
        covered_ms[run] = end_ms
    return total_ms
