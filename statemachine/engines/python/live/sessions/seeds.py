"""The seeds of a run's random values. The cluster's secret changes with each leader, so retracing needs this record."""

from collections.abc import Sequence

from konik.api.pb.retracing_pb2 import Seeds
from konik.statemachine import limits, meta
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys


def stored(run: Run) -> Seeds:
    return Seeds.FromString(run.context.txn.get(run.prefix + keys.PART_SEEDS) or b"")


def current(run: Run, generation: int) -> bytes:
    """The start time and the incarnation tell a run from a deleted one that had the same id."""
    started = run.wf_run.start_time.SerializeToString(deterministic=True)
    if restarts := run.wf_run.restarts:  # Each restart counts the draws from 0 again.
        started += keys.number(restarts)
    unique = run.prefix + started + run.wf_run.incarnation.encode()
    return meta.seed(run.context.txn, unique + (keys.number(generation) if generation else b""))


def of_draw(ranges: Sequence[Seeds.Range], number: int) -> bytes | None:
    return next((each.seed for each in reversed(ranges) if each.first <= number), None)


def record(run: Run, first: int, seed: bytes, *, is_new_generation: bool = False) -> None:
    """Notes the seed of the draws from number `first` on."""
    seeds = stored(run)
    if not seeds.ranges or seeds.ranges[-1].seed != seed or seeds.ranges[-1].first > first:
        seeds.generation += is_new_generation
        first = first if seeds.ranges or is_new_generation else 1  # A move can add draws before a rewind.
        seeds.ranges.add(first=first, seed=seed, moves=len(run.wf_run.old_wf_spec_versions))
        del seeds.ranges[: -limits.SEEDS_KEPT_MAX]
        run.context.txn.put(run.prefix + keys.PART_SEEDS, seeds.SerializeToString(deterministic=True))
