"""Applies the log entries of format 0 that follow the last checkpoint to the converted state.

The log holds commands, not their results, and today's engine is not the one that answered them. So the replay checks
the evidence that the log does hold, and refuses to migrate if it contradicts the result.
"""

from collections.abc import Sequence

import structlog

from konik.api.pb.ids_pb2 import NodeRunId, TaskRunId
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.cluster import entries
from konik.cluster.format0 import commands, messages
from konik.cluster.format0.state import TENANT, MigrationTarget
from konik.cluster.raft.membership import is_membership
from konik.cluster.raft.messages import Entry
from konik.cluster.store.errors import StoreError
from konik.cluster.store.store import Store
from konik.statemachine import meta
from konik.statemachine.context import Context, Plans
from konik.statemachine.entry import Batch, Command, Delivery, Result
from konik.statemachine.machine import Machine
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.storage import keys, tables
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.timing import timers
from konik.statemachine.version.release import THIS

log = structlog.get_logger()


class MigrationRefused(StoreError):
    """The data cannot be migrated, and was not changed. The message says what to do."""


def replay(tail: Sequence[Entry], target: MigrationTarget) -> None:
    """Applies `tail` to `target`. Raises MigrationRefused if the result differs from what clients were told."""
    run = _Replay(target.store)
    for done, entry in enumerate(tail, 1):
        if not entry.data:
            run.machine.begin_term(entry.index, entry.term)
        elif not is_membership(entry.data):
            run.apply(entry.index, entries.unpack(entry.data))
        target.progress(entries_applied=done, entries=len(tail))
    _drop_timers_of_deleted_runs(target.store)


def _drop_timers_of_deleted_runs(store: Store) -> None:
    """Format 0 kept such timers and format 1 deletes some, so which ones remain would depend on the checkpoint."""
    context = Context(store, Plans(), TENANT, "", meta.now_ms(store), index=0, counter=0)
    for key, raw in store.scan(*timers.RANGE):
        timer = tables.TIMERS.parse(raw)
        subject = getattr(timer, timer.WhichOneof("subject") or "")
        if isinstance(subject, NodeRunId):
            node_run = context.load(tables.NODE_RUNS, tables.node_run_key(TENANT, subject))
            if node_run is None or milliseconds(node_run.arrival_time) != timer.subject_created_ms:
                timers.take(context.txn, key)
    context.commit()


class _Replay:
    def __init__(self, store: Store) -> None:
        self._store = store
        release = THIS._replace(methods=commands.methods())
        self.machine = Machine(store, _on_error, (StoreError, MigrationRefused), release)
        assigned = (tables.ASSIGNED.parse(raw) for _, raw in store.scan(keys.ASSIGNED, keys.after(keys.ASSIGNED)))
        self._assigned = {(_key(each.task_run_id), each.attempt_number) for each in assigned}
        """Every attempt that was assigned to a worker, at the checkpoint or since."""
        self._invalid_specs: set[str] = set()
        """The WfSpecs whose latest version is invalid today. 0.1.0 (format 0) checked less and may have stored it."""

    def apply(self, index: int, batch: Batch) -> None:
        pending = iter(batch.commands)
        for step in self.machine.apply(index, batch):
            for effect in step.effects:
                if isinstance(effect, Delivery):
                    self._assigned.add((_key(effect.task_run.id), effect.attempt_number))
            if step.result is not None:
                command = next(pending)
                self._check(index, command, step.result)
                if command.method == "ReportTask" and step.result.code is Code.OK:
                    context = Context(self._store, Plans(), TENANT, "", batch.time_ms, index, counter=0)
                    commands.complete_failure_message(context, ReportTaskRun.FromString(command.request))
                    context.commit()

    def _check(self, index: int, command: Command, result: Result) -> None:
        if command.method == "konik.OfferTickets":
            for attempt in messages.OfferTickets.FromString(command.request).delivered:
                if not self._was_assigned(attempt.task_run_id, attempt.attempt_number):
                    run = keys.wf_run_text(attempt.task_run_id.wf_run_id)
                    raise _diverged(index, f"a worker received a task of WfRun {run} that this release does not assign")
        elif command.method == "PutWfSpec":
            name = PutWfSpecRequest.FromString(command.request).name
            if result.code is Code.INVALID_ARGUMENT:
                log.warning("a WfSpec in the log is invalid and is not stored", wf_spec=name, reason=result.message)
                self._invalid_specs.add(name)
            elif result.code is Code.OK:
                self._invalid_specs.discard(name)
        elif command.method == "RunWf":
            name = RunWfRequest.FromString(command.request).wf_spec_name
            if name in self._invalid_specs:
                raise _diverged(index, f"it starts WfSpec {name}, whose latest version is invalid in this release")

    def _was_assigned(self, id: TaskRunId, number: int) -> bool:
        if (_key(id), number) in self._assigned:
            return True
        stored = self._store.get(_key(id))  # The attempt may have finished before the checkpoint.
        attempts = () if stored is None else tables.TASK_RUNS.parse(stored).attempts
        return number < len(attempts) and attempts[number].HasField("start_time")


def _key(id: TaskRunId) -> bytes:
    return tables.task_run_key(TENANT, id)


def _on_error(index: int, command: Command | None, error: Exception) -> None:
    if not isinstance(error, Rejection):
        raise _diverged(index, f"it fails with {error!r:.200}") from error


def _diverged(index: int, reason: str) -> MigrationRefused:
    return MigrationRefused(
        f"log entry {index} of format 0 cannot be migrated: {reason}. Nothing was changed. Start the node with "
        "0.1.0 (format 0), stop its clients and run `konik backup`, which writes a checkpoint. Then upgrade again"
    )
