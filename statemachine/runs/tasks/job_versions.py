"""Records which versions of `task:NAME` live workers serve, the newest one first.

A version's age is that of its first registration, so the restart of an old worker changes nothing. Partition 0 keeps
the record from the workers that it sees, and the others copy it like any definition. Without live workers it stands.

A worker names its version in its TaskSet. Released workers name none, so the version that one of them has registered
last counts as served while any worker sends heartbeats for the task.
"""

from typing import Final

from konik.api.pb.ids_pb2 import TaskDefId, WfSpecId
from konik.api.pb.internal_pb2 import ServedVersions, Timer
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs import module_names
from konik.statemachine import limits
from konik.statemachine.context import Context, Reader
from konik.statemachine.limits.names import TASK_PREFIX
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.runs.tasks import presence
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import (
    SERVED_VERSIONS,
    served_versions_key,
    task_workers_prefix,
    wf_spec_prefix,
)
from konik.statemachine.timing import timers
from konik.statemachine.topology import routing

OF_CALLERS: Final = 0
OF_WORKERS: Final = 1
"""The major versions. A caller's version never displaces a worker's."""

_CONNECTING_MS: Final = limits.WORKER_CHECK_MS * limits.WORKER_MISSED_CHECKS_MAX


def served(reader: Reader, task: str) -> list[Plan]:
    """Returns the served versions, or else the latest one. Empty if the task has none."""
    record = reader.definition(SERVED_VERSIONS, served_versions_key(reader.tenant, task))
    if record is not None:
        return [plan_at(reader, _key(reader.tenant, task, each)) for each in record.revisions[:]]
    prefix = wf_spec_prefix(reader.tenant, TASK_PREFIX + task)
    latest = reader.txn.first(prefix, keys.after(prefix))  # `reader.first` would flush a step that is only half made.
    return [] if latest is None else [plan_at(reader, latest[0])]


def live(context: Context, task: str) -> list[Plan]:
    """Returns the versions that connected workers name. Unlike `served`, it is empty without workers."""
    revisions = _existing(context, task, presence.job_versions(context, task))
    return [plan_at(context, _key(context.tenant, task, revision)) for revision in sorted(revisions)]


def namesake(context: Context, task: str, module: str) -> str | None:
    """Returns another module from which a connected worker has the task's default name, if there is one."""
    others = (plan.spec.job.module for plan in live(context, task))
    return next((other for other in others if module_names.are_different(module, other)), None)


def is_unnamed(reader: Reader, task: str, id: WfSpecId) -> bool:
    """Returns whether the workers of this served version may be released ones."""
    record = reader.definition(SERVED_VERSIONS, served_versions_key(reader.tenant, task))
    return record is None or (record.HasField("unnamed") and record.unnamed == id.revision)


def first_revision(spec: WfSpec) -> int:
    return spec.job.first_revision if spec.job.HasField("first_revision") else spec.id.revision


def plan_at(reader: Reader, key: bytes) -> Plan:
    plan = reader.plan(key)
    assert plan is not None, "a stored WfSpec has no plan"
    return plan


def on_registered(context: Context, task: str, revision: int, before: list[Plan], *, is_named: bool) -> None:
    """Counts the registering worker as live until it has had time to connect. `before` are workers' versions."""
    key = served_versions_key(context.tenant, task)
    if (record := context.load(SERVED_VERSIONS, key)) is None:
        record = ServedVersions(unnamed=before[0].spec.id.revision if before else None)
    if not is_named:
        record.unnamed = revision
    live = _live(context, task, record)
    _store(context, task, record, live | {revision})
    if live and revision not in live:
        timers.start(context, context.now_ms + _CONNECTING_MS, key, Timer(job_versions_check=TaskDefId(name=task)))


def on_deleted(context: Context, task: str) -> None:
    """Drops the versions that no longer exist."""
    if (record := context.load(SERVED_VERSIONS, served_versions_key(context.tenant, task))) is not None:
        _store(context, task, record, _existing(context, task, set(record.revisions)))


@presence.REVIEW_VERSIONS.on_receipt()
def _on_workers_changed(context: Context, id: TaskDefId) -> None:
    record = context.load(SERVED_VERSIONS, served_versions_key(context.tenant, id.name))
    # The new partition of a split inherits the timers.
    if record is not None and routing.own_number(context.txn) == routing.DEFINITIONS:
        if live := _live(context, id.name, record):
            _store(context, id.name, record, live)


@timers.on("job_versions_check")
def _on_check(context: Context, id: TaskDefId, created_ms: int) -> None:
    context.send(presence.REVIEW_VERSIONS, id)


def _live(context: Context, task: str, record: ServedVersions) -> set[int]:
    found, heartbeats = presence.job_versions(context, task), task_workers_prefix(context.tenant, task)
    if record.HasField("unnamed") and context.first(heartbeats, keys.after(heartbeats)) is not None:
        found.add(record.unnamed)
    return _existing(context, task, found)


def _existing(context: Context, task: str, revisions: set[int]) -> set[int]:
    return {each for each in revisions if context.has(_key(context.tenant, task, each))}


def _store(context: Context, task: str, record: ServedVersions, revisions: set[int]) -> None:
    def age(revision: int) -> tuple[int, int]:
        return first_revision(plan_at(context, _key(context.tenant, task, revision)).spec), revision

    context.flush()
    record.revisions[:] = sorted(revisions, key=age, reverse=True)[: limits.TASK_VERSIONS_TRIED_MAX]
    context.save(SERVED_VERSIONS, served_versions_key(context.tenant, task), record if revisions else None)
    context.flush()


@keys.cached(1024)
def _key(tenant: str, task: str, revision: int) -> bytes:
    return wf_spec_prefix(tenant, TASK_PREFIX + task) + keys.descending(OF_WORKERS) + keys.descending(revision)
