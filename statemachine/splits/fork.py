"""The fork, which makes two states from one at the end of a log entry.

The parent changes its own state. The child's first state is the result with a few more changes, which the fork returns.
The child therefore inherits all that is not named here: definitions, the outbox and watermarks, deferred messages, the
queues of the change feed, and the results of clients' request ids, which a retry now looks up in either half.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from konik.api.pb.continuous_backup_pb2 import ForkPoint
from konik.api.pb.forks_pb2 import Fork, SplitState
from konik.api.pb.incidents_pb2 import Incident
from konik.api.pb.internal_pb2 import BulkBatch
from konik.api.pb.splits_pb2 import Split
from konik.statemachine import messages, version
from konik.statemachine.context import Context
from konik.statemachine.entry import Forked
from konik.statemachine.feed import queues
from konik.statemachine.limits import METRIC_MINUTE_MS
from konik.statemachine.partitions import definitions
from konik.statemachine.runs.incidents.records import incidents_prefix
from konik.statemachine.splits import census, hiding, plans, records
from konik.statemachine.storage import counts, keys
from konik.statemachine.storage.tables import DEFERRED, INCIDENTS, TENANTS
from konik.statemachine.storage.transaction import View
from konik.statemachine.topology import routing

Changes = dict[bytes, bytes | None]

PARENT_ONLY: Final = (keys.TICKET, keys.TICKET_PLACE, keys.ASSIGNED, keys.METRIC_COUNT, records.FORKS, plans.KEY)
"""The prefixes of the keys that the child starts without.

Tickets and assignments belong to the parent's processes. The parent therefore keeps the assignment of an attempt that
has moved, and tells the child if no worker gets it (`runs/tasks/queue.py`).
"""


def run(context: Context, split: SplitState) -> None:
    """Forks the state, and emits `Forked`. The census must be complete. The caller saves `split`."""
    state, plan = context.txn, split.plan
    moving = census.take(state)
    child = _divide_counts(state, moving) | _divide_incidents(state, moving)
    definitions.store_table(context, plan.table)
    fork = Fork(founders=split.founders)
    state.put(records.fork_key(plan.child), fork.SerializeToString(deterministic=True))
    child |= {key: None for prefix in PARENT_ONLY for key, _ in state.scan(prefix, keys.after(prefix))}
    child |= dict.fromkeys(_addressed_to_parent(state))
    child[routing.NUMBER_KEY] = keys.number(plan.child)
    child[records.STATE_KEY] = _of_child(split, context.now_ms).SerializeToString(deterministic=True)
    if version.CONTINUOUS_BACKUPS.is_active(state):
        point = ForkPoint(parent=plan.parent, index=context.index)
        child[records.FORK_POINT_KEY] = point.SerializeToString(deterministic=True)
    split.phase, split.cursor, split.keys_read, split.due_ms = Split.STARTING, hiding.START, 0, 0
    queues.wake_readers(context)
    context.effects.append(Forked(plan.child, child))


def _addressed_to_parent(state: View) -> Iterator[bytes]:
    """Yields the keys of the deferred batches of bulk jobs. A job expects one answer, and visits the child later.

    Any other deferred message is delivered by the half that has its home, or by both if it has none.
    """
    for key, raw in state.scan(keys.DEFERRED, keys.after(keys.DEFERRED)):
        if messages.KINDS[DEFERRED.parse(raw).kind].request is BulkBatch:
            yield key


def _of_child(split: SplitState, now_ms: int) -> SplitState:
    """The child sweeps from its first entry on. The parent has its own copy of everything that the child deletes."""
    return SplitState(
        plan=split.plan,
        phase=Split.CLEANING,
        cursor=hiding.START,
        due_ms=now_ms,
        is_child=True,
        first_window_ms=now_ms - now_ms % METRIC_MINUTE_MS,
    )


def _divide_counts(state: View, moving: Counter[bytes]) -> Changes:
    """Subtracts the moving objects from each count, and returns the child's counts."""
    child: Changes = {}
    for key, raw in list(state.scan(keys.COUNT, keys.after(keys.COUNT))):
        state.write({key: _count(counts.of_row(raw) - moving[key])})
        child[key] = _count(moving[key])
    return child


def _count(value: int) -> bytes | None:
    assert value >= 0, "the census has found more objects than are counted"
    return keys.long(value) if value else None


def _divide_incidents(state: View, moving: Counter[bytes]) -> Changes:
    """Subtracts the moving WfRuns from each incident, and returns the child's incidents."""
    child: Changes = {}
    for key, raw in list(_incidents(state)):
        incident, wf_runs, rescuable = INCIDENTS.parse(raw), moving[key], moving[key + census.RESCUABLE]
        state.write({key: _incident(incident, incident.wf_runs - wf_runs, incident.rescuable - rescuable)})
        child[key] = _incident(incident, wf_runs, rescuable)
    return child


def _incidents(state: View) -> Iterator[tuple[bytes, bytes]]:
    for _, raw in state.scan(keys.TENANT, keys.after(keys.TENANT)):
        prefix = incidents_prefix(TENANTS.parse(raw).id.id)
        yield from state.scan(prefix, keys.after(prefix))


def _incident(incident: Incident, wf_runs: int, rescuable: int) -> bytes | None:
    assert 0 <= rescuable <= wf_runs, "the census has found more WfRuns than an incident has"
    incident.wf_runs, incident.rescuable = wf_runs, rescuable
    return incident.SerializeToString(deterministic=True) if wf_runs else None
