"""Reads how long the runs of a workflow stay at each step."""

from dataclasses import dataclass
from datetime import datetime, timedelta

from konik.api.pb import step_times_pb2 as pb
from konik.sdk.client.deployment.plans import stored_versions
from konik.sdk.client.incidents import source_order
from konik.sdk.ids import wf_run_id_text
from konik.sdk.registration.specs import version_text
from konik.sdk.transport.interfaces import ApiClient


@dataclass(frozen=True, slots=True)
class StepTime:
    """The sampled runs at one step of one version of a workflow.

    `passed` runs have left the step, and `waiting` ones are at it. `median` and `p95` are of single `visits`, and are
    lower bounds if too few have finished. `total` is the time of all sampled runs, and the step with the most,
    apart from aborted waits, `is_slowest`. `slowest_runs` maps up to ten run ids to their total time at the step, the
    slowest first.
    """

    version: str
    step: str
    place: str
    passed: int
    waiting: int
    visits: int
    median: timedelta
    median_is_lower_bound: bool
    p95: timedelta
    p95_is_lower_bound: bool
    total: timedelta
    is_slowest: bool
    slowest_runs: dict[str, timedelta]


@dataclass(frozen=True, slots=True)
class StepTimes:
    """The times of `sampled` of a period's `runs`. With `is_estimate`, `runs` is extrapolated.

    `truncated` sampled runs lack some of their steps. `steps` is ordered by version and source line. `stages`
    has the same figures for each text of `stage`, over all versions.
    """

    runs: int
    is_estimate: bool
    sampled: int
    truncated: int
    steps: tuple[StepTime, ...]
    stages: tuple[StepTime, ...] = ()


async def read(
    client: ApiClient, workflow: str, since: datetime | None, until: datetime | None, version: str | None
) -> StepTimes:
    request = pb.GetStepTimesRequest(wf_spec_name=workflow, earliest_start=since, latest_start=until)
    if version is not None:
        (id,) = await stored_versions(client, workflow, version)
        request.wf_spec_major_version, request.wf_spec_revision = id.major_version, id.revision
    found = await client.call("GetStepTimes", request, pb.StepTimes)
    steps = sorted(
        found.steps, key=lambda x: (x.wf_spec_id.major_version, x.wf_spec_id.revision, source_order(x.step.place))
    )
    timed = (tuple(map(_step_time, each)) for each in (steps, found.stages))
    return StepTimes(found.wf_runs, found.is_estimate, found.sampled, found.truncated, *timed)


def _step_time(found: pb.StepTime) -> StepTime:
    return StepTime(
        version="" if found.stage else version_text(found.wf_spec_id),
        step=found.stage or found.step.label,
        place=found.step.place,
        passed=found.passed,
        waiting=found.waiting,
        visits=found.visits,
        median=timedelta(milliseconds=found.median.ms),
        median_is_lower_bound=found.median.is_lower_bound,
        p95=timedelta(milliseconds=found.p95.ms),
        p95_is_lower_bound=found.p95.is_lower_bound,
        total=timedelta(milliseconds=found.total_ms),
        is_slowest=found.is_slowest,
        slowest_runs={wf_run_id_text(each.wf_run_id): timedelta(milliseconds=each.ms) for each in found.slowest_runs},
    )
