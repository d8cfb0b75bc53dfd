"""Describes the running state transfers: those of snapshots, backups and splits."""

from collections.abc import Iterator
from typing import Final

from konik.cluster.operations.health.facts import Survey

_ACTIONS: Final = {"copying": "copying its state for"}


def describe(survey: Survey) -> Iterator[str]:
    for node, facts in sorted(survey.facts.items()):
        for number, replica in sorted(facts.replicas.items()):
            subject = f"partition {number} on {node}" if len(survey.table.placements) > 1 else node
            for each in replica.status.transfers:
                action = f"{_ACTIONS.get(each.phase, each.phase)} a {each.purpose}{each.peer and f' to {each.peer}'}"
                yield f"{subject} is {action}: {each.done_bytes >> 20:,} of {each.total_bytes >> 20:,} MiB"
