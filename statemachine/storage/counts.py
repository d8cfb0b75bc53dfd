"""Stored counts, which save queries a scan: NodeRuns by WfSpec version, and waiting TaskRuns by TaskDef.

Like an index, a count changes in the same transaction as its object. A count of 0 is deleted.
"""

from functools import lru_cache
from typing import Any, Final, Protocol

from konik.api.pb.enums_pb2 import TASK_SCHEDULED
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.task_run_pb2 import TaskRun
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import NODE_RUNS, TASK_RUNS, Table
from konik.statemachine.storage.transaction import Transaction

_NODE_RUNS: Final = b"\x01"
_WAITING_TASK_RUNS: Final = b"\x02"

COUNTED: Final = frozenset((NODE_RUNS, TASK_RUNS))
"""The tables whose changes `update` must see."""


class Writer(Protocol):
    """The part of `Context` that this module needs."""

    tenant: str
    txn: Transaction


def node_runs(tenant: str, wf_spec: str | None = None, *version: int) -> bytes:
    """Returns the prefix of the NodeRun counts of a tenant, a WfSpec or some versions. Each version has one key."""
    prefix = keys.COUNT + keys.text(tenant) + _NODE_RUNS
    return prefix if wf_spec is None else prefix + keys.text(wf_spec) + b"".join(map(keys.number, version))


@keys.cached(4096)
def waiting_task_runs(tenant: str, task_def: str) -> bytes:
    """Returns the key of the number of TaskRuns that wait for a worker. `call_lists` counts the fresh ones."""
    return task_queues(tenant) + keys.text(task_def)


def task_queues(tenant: str) -> bytes:
    """Returns the prefix of all of a tenant's `waiting_task_runs`."""
    return keys.COUNT + keys.text(tenant) + _WAITING_TASK_RUNS


def update(context: Writer, table: Table[Any], stored: bytes | None, message: Any, was: Any) -> None:
    """Updates the counts when `stored` is replaced by `message`. See `index_entries.update` for the arguments."""
    if table is NODE_RUNS and (stored is None or message is None):
        _count_node_run(context, NODE_RUNS.parse(stored) if stored else message, -1 if stored else 1)
    elif table is TASK_RUNS:
        _count_task_run(context, stored, message, was)


def _count_node_run(context: Writer, node_run: NodeRun, by: int) -> None:
    spec = node_run.wf_spec_id
    add(context, _of_version(context.tenant, spec.name, spec.major_version, spec.revision), by)


_of_version = lru_cache(maxsize=4096)(node_runs)


def is_counted(task_run: TaskRun) -> bool:
    return task_run.status == TASK_SCHEDULED and not task_run.is_fresh


def _count_task_run(context: Writer, stored: bytes | None, message: TaskRun | None, was: Any) -> None:
    # The stored TaskRun is parsed only if the caller has not passed its status.
    before = None if stored is None or was is not None else TASK_RUNS.parse(stored)
    waited = was == TASK_SCHEDULED if before is None else is_counted(before)
    waits = message is not None and is_counted(message)
    task_run = message or before
    if waited != waits and task_run is not None:
        add(context, waiting_task_runs(context.tenant, task_run.task_def_id.name), 1 if waits else -1)


def add(context: Writer, key: bytes, by: int) -> None:
    count = number(context.txn.get(key)) + by
    assert count >= 0, "a count became negative"
    if count:
        context.txn.put(key, keys.long(count))
    else:
        context.txn.delete(key)


def number(stored: bytes | None) -> int:
    """Decodes a stored number of any size."""
    return int.from_bytes(stored or b"", "big")


def of_row(stored: bytes) -> int:
    """Decodes any row of COUNT. In those of `call_lists`, earlier readings follow the count."""
    return number(stored[:8])
