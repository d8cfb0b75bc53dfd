"""Counts the moving WfRuns' share of each stored count before the fork, so that the fork need not read any WfRun.

A cursor walks the keys of all WfRuns in batches, and adds each moving object to a tally. `Tallying` adjusts the tally
when an object before the cursor changes. Invariant: the tally covers exactly the moving objects before the cursor.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from konik.api.pb.forks_pb2 import SplitPlan, SplitState
from konik.statemachine.indexing import call_lists
from konik.statemachine.splits import records
from konik.statemachine.splits.pace import BatchSize
from konik.statemachine.storage import counts, keys
from konik.statemachine.storage.tables import INCIDENT_MEMBERSHIPS, NODE_RUNS, TASK_RUNS
from konik.statemachine.storage.transaction import View
from konik.statemachine.topology import slots

START: Final = keys.WF_RUN
END: Final = keys.after(keys.WF_RUN)

TALLY: Final = keys.META + b"split tally"
"""The prefix of the tallies. It continues with the key of a count or an incident."""

RESCUABLE: Final = b"rescuable"
"""Follows the key of an incident in the tally of its rescuable WfRuns."""

_COUNTED_PARTS: Final = frozenset(
    (keys.PART_NODE_RUN, keys.PART_TASK_RUN, keys.PART_LISTED_CALL, keys.PART_INCIDENT_MEMBERSHIP)
)


def run_batch(stored: View, split: SplitState, allowance: BatchSize) -> None:
    """Adds the next keys to the tally, and moves the cursor. It is END after the last batch."""
    batch, left = allowance.take(stored.scan(split.cursor, END))
    _add(stored, Counter(name for key, raw in _tallied(batch, split.plan) for name in _counted_in(key, raw)))
    split.keys_read += len(batch)
    split.cursor = batch[-1][0] + b"\0" if left.is_spent else END


def take(stored: View) -> Counter[bytes]:
    """Deletes the tally and returns it."""
    found = list(stored.scan(TALLY, keys.after(TALLY)))
    stored.write({key: None for key, _ in found})
    return Counter({key.removeprefix(TALLY): counts.number(raw) for key, raw in found})


class Tallying:
    """A `View` of `stored` that keeps the tally current. Objects of WfRuns change only through `write`."""

    def __init__(self, stored: View, plan: SplitPlan) -> None:
        self._stored, self._plan = stored, plan
        self.get, self.put, self.delete = stored.get, stored.put, stored.delete
        self.scan, self.scan_back, self.first = stored.scan, stored.scan_back, stored.first

    def write(self, changes: Mapping[bytes, bytes | None]) -> None:
        tallied = list(_tallied((pair for pair in changes.items() if pair[0][:1] == keys.WF_RUN), self._plan))
        if tallied and (split := records.load(self._stored)) is not None:
            difference = Counter[bytes]()
            for key, raw in tallied:
                if key < split.cursor:
                    difference.update(_counted_in(key, raw))
                    difference.subtract(_counted_in(key, self._stored.get(key)))
            _add(self._stored, difference)
        self._stored.write(changes)


def _tallied(pairs: Iterable[tuple[bytes, bytes | None]], plan: SplitPlan) -> Iterator[tuple[bytes, bytes | None]]:
    """Yields those pairs of WfRuns that move to the child and may be part of a count."""
    moving = range(plan.first_slot, plan.end_slot)
    wf_run, part, moves = END, 0, False
    for key, raw in pairs:
        if not key.startswith(wf_run):  # Neighbouring keys mostly share their WfRun, and thus their slot.
            part = keys.end_of_wf_run(key)
            wf_run, moves = key[:part], slots.of_key(key) in moving
        if moves and key[part : part + 1] in _COUNTED_PARTS:
            yield key, raw


def _counted_in(key: bytes, raw: bytes | None) -> Iterator[bytes]:
    """Yields the name of each count to which the object adds one."""
    if raw is None:
        return
    end = keys.end_of_wf_run(key)
    part = key[end : end + 1]
    if part == keys.PART_NODE_RUN:
        spec = NODE_RUNS.parse(raw).wf_spec_id
        yield _in_tenant_of(key, counts.node_runs("", spec.name, spec.major_version, spec.revision))
    elif part == keys.PART_TASK_RUN:
        task_run = TASK_RUNS.parse(raw)
        if task_run.is_fresh:
            yield _in_tenant_of(key, keys.COUNT + call_lists.group_of("", task_run))
        elif counts.is_counted(task_run):
            yield _in_tenant_of(key, counts.waiting_task_runs("", task_run.task_def_id.name))
    elif part == keys.PART_LISTED_CALL:
        yield call_lists.count_key(raw)
    else:
        membership = INCIDENT_MEMBERSHIPS.parse(raw)
        yield membership.incident
        if membership.rescuable:
            yield membership.incident + RESCUABLE


def _in_tenant_of(key: bytes, count: bytes) -> bytes:
    """Puts the tenant of `key` into the key of a count. A long tenant id cannot be decoded and passed as a string."""
    return keys.COUNT + key[1 : keys.end_of_text(key, 1)] + count[keys.end_of_text(count, 1) :]


def _add(stored: View, difference: Counter[bytes]) -> None:
    for name, by in difference.items():
        if by:
            total = counts.number(stored.get(TALLY + name)) + by
            stored.write({TALLY + name: keys.long(total) if total else None})
