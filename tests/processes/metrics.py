"""Reads a real node's metrics, as Prometheus does."""

import urllib.request

from prometheus_client.parser import text_string_to_metric_families

from tests.processes.server_processes import Cluster, Node


def read(cluster: Cluster, node: Node) -> dict[tuple[str, ...], float]:
    """By name and, for calls, method and status."""
    with urllib.request.urlopen(f"http://{cluster.http[node.name]}/metrics", timeout=5) as answer:
        families = list(text_string_to_metric_families(answer.read().decode()))
    found = {}
    for sample in (sample for family in families for sample in family.samples):
        told = ("method", "status", "tenant", "task_def", "change", "path", "reason")
        labels = (sample.labels[label] for label in told if label in sample.labels)
        found[sample.name.removeprefix("konik_"), *labels] = sample.value
    return found
