"""Reads the backlog metrics of partitions in memory."""

import asyncio
from collections import Counter
from itertools import count
from types import SimpleNamespace

from konik.cluster.replica.backlog_metrics import BacklogMetrics


def meter(partition, step_seconds=0):
    clock = SimpleNamespace(monotonic=count(0, step_seconds).__next__, wall=lambda: 1.0)
    return BacklogMetrics(lambda: partition.machine.view, clock)


def scrape(metrics):
    return {name: each.values for name, each in asyncio.run(metrics.measure()).items() if each.values}


def total(cluster, name):
    """Adds up the partitions, by the labels after the tenant."""
    found = Counter()
    for partition in cluster.partitions:
        found.update({" ".join(of[1:]): value for of, value in scrape(meter(partition)).get(name, {}).items()})
    return dict(found)
