"""The buckets of a node's histograms, and snapshots that can be sent to another process."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from prometheus_client import Histogram, values

SECONDS: Final = (0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 15.0)
"""Bucket bounds for durations, from a sync of a fast disk to a call that waits for a leader."""

COUNTS: Final = tuple(float(2**power) for power in range(13))
"""Bucket bounds for batch sizes: 1 to 4096."""

# `konik dev` may inherit an application's PROMETHEUS_MULTIPROC_DIR, which would move the counts into its files.
values.ValueClass = values.MutexValue


class Distribution(NamedTuple):
    """The values that a histogram has observed."""

    buckets: Sequence[tuple[str, float]]
    """Each bound in Prometheus' notation, with the number of values up to it. The last bound is infinity."""
    total: float


def new_histogram(bounds: Sequence[float]) -> Histogram:
    """Returns a histogram outside any registry. It gets its name and its labels when it is exported."""
    return Histogram("unnamed", "", buckets=bounds, registry=None)


def distribution(histogram: Histogram) -> Distribution:
    [family] = histogram.collect()
    buckets = [(sample.labels["le"], sample.value) for sample in family.samples if sample.name.endswith("_bucket")]
    return Distribution(buckets, next(sample.value for sample in family.samples if sample.name.endswith("_sum")))
