"""The report of `konik recover`: what a node still has, and what may be lost if a new cluster is made of it."""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime

from konik.cluster.recovery.recover import SurvivorSummary


def report(remains: SurvivorSummary, cluster_ids: Mapping[bytes, str] = frozendict()) -> str:
    """Describes the log that the surviving node has. `cluster_ids` has the known ids by their hashes."""
    lines = [
        _heading(remains, cluster_ids),
        f"its log ends with entry {remains.index} of term {remains.term}, {_written(remains.time_ms)}",
        f"it knows the log to be committed up to entry {remains.committed}",
    ]
    if not remains.votes:
        lines.append("it has no vote in its latest list of members, so it may be far behind the others")
    return "\n".join([*lines, _LOST, *([_UNKNOWN] if remains.committed < remains.index else []), _INSTEAD])


def partitions_report(
    remains: Sequence[SurvivorSummary], ahead: Sequence[int], cluster_ids: Mapping[bytes, str]
) -> str:
    """Describes the log of each partition. `ahead` lists those that have definitions which partition 0 lacks."""
    if len(remains) == 1:
        return report(remains[0], cluster_ids)
    lines = [_heading(remains[0], cluster_ids)]
    for number, each in enumerate(remains):
        lines.append(
            f"partition {number}, from {each.node}: its log ends with entry {each.index} of term {each.term}, "
            f"{_written(each.time_ms)}; committed up to entry {each.committed}"
            + ("" if each.votes else "; it has no vote, so it may be far behind")
        )
    lines += [_LOST, _BETWEEN]
    if ahead:
        lines.append(_DEFINITIONS.format(", ".join(map(str, ahead))))
    if any(each.committed < each.index for each in remains):
        lines.append(_UNKNOWN)
    return "\n".join([*lines, _INSTEAD, _COPY])


def _heading(remains: SurvivorSummary, cluster_ids: Mapping[bytes, str]) -> str:
    """A data directory stores only the hash of its cluster_id, so the id is unknown once the settings have changed."""
    known = cluster_ids.get(remains.cluster)
    cluster = f"cluster {known}" if known else f"a cluster whose cluster_id hashes to {remains.cluster.hex()}"
    return f"node {remains.node} of {cluster}, which had the members {remains.members}"


def _written(time_ms: int) -> str:
    if not time_ms:
        return "and nothing in it says when that was"
    return f"written at {datetime.fromtimestamp(time_ms / 1000, UTC).isoformat(' ', 'milliseconds')}"


_LOST = """
A new cluster created from it continues after that last entry:

* Entries that the other members committed, but this node had not received, are lost. A member usually lags its leader
  by milliseconds. It can lag far more if it was stopped, disconnected or receiving a snapshot. Compare the time above
  with the time of the cluster's last reply: commands acknowledged in between are lost. The tasks that workers ran for
  them have taken effect, and the new cluster has no record of them."""

_BETWEEN = """\
* The logs end at different times. The partitions review the events and scheduled runs that passed between them in that
  interval, and `konik incidents` then lists the runs that could not be repaired. A backup has no such gaps."""

_DEFINITIONS = """\
* Partition 0 lacks changes of definitions that these partitions have: {}. The changes are undone. Register those
  definitions again, because runs may use them."""

_COPY = """\
Choose by partition 0. For any other partition N, you can copy partitions/N from the survivor with the longest log."""

_UNKNOWN = """\
* The entries after the last one known to be committed also take effect. They can include commands whose callers got
  no reply, or assumed that they had failed."""

_INSTEAD = """
This node cannot tell whether the others are lost or only cut off. A majority that is cut off keeps serving, and a
recovery creates a second cluster beside it. Check their machines first (runbook unreachable-majority).

If a majority of the members can be brought back with their disks, do that instead: nothing is lost then. If several
nodes survive, recover only the one whose last entry has the highest term and, within that term, the highest index."""
