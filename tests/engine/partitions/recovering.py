"""Recovers partitions of the harness from earlier states."""

from konik.api.pb.incidents_pb2 import IncidentRun
from konik.statemachine import meta
from konik.statemachine.machine import Machine
from konik.statemachine.partitions.restores import LINEAGE_TERMS
from konik.statemachine.runs import deliveries
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import INCIDENT_MEMBERSHIPS
from tests.engine.partitions.harness import ROUNDS_MAX, Partitioned
from tests.engine.workshop import Cluster


class Survivor:
    """A replica that receives no entry from now on."""

    def __init__(self, partition: Cluster) -> None:
        self._partition, self._pairs = partition, dict(partition.view.pairs)

    def recover(self) -> None:
        partition, term = self._partition, meta.term(self._partition.view)
        partition.view.write(dict.fromkeys(partition.view.pairs) | self._pairs)
        partition.machine = Machine(partition.view, lambda index, command, error: partition.unexpected.append(error))
        partition.begin_term(term + LINEAGE_TERMS)


def finish_review(cluster: Partitioned) -> None:
    """Lets time pass until no partition reviews, and no timer is due within a second."""
    for _ in range(ROUNDS_MAX):
        cluster.wait(0.25)
        if not any(map(_is_busy, cluster.partitions)):
            return
    raise AssertionError("the review does not finish")


def _is_busy(partition: Cluster) -> bool:
    due = partition.view.first(keys.TIMER, keys.TIMER + keys.long(partition.now_ms + 1_001))
    return due is not None or partition.view.get(deliveries.REVIEWING_KEY) is not None


def errors_of(view, id: str) -> list[str]:
    """Returns the errors with which a run is listed in incidents."""
    prefix = keys.WF_RUN + keys.text("default") + keys.text(id) + keys.PART_INCIDENT_MEMBERSHIP
    entries = [INCIDENT_MEMBERSHIPS.parse(raw).entry for _, raw in view.scan(prefix, keys.after(prefix))]
    return [IncidentRun.FromString(view.get(entry)).error for entry in entries]
