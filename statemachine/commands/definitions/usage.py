"""Refuses to delete a definition that live runs need.

A run needs its own WfSpec version, the child workflows that this version calls, and every definition that one of them
names. Names that are computed at run time are not seen. The cost follows the number of WfSpec versions, not of runs.

Each partition sees only its own runs, so every deletion has this check as its survey. A run that starts between the
survey and the deletion is not seen. It is concurrent with the deletion, and fares like a run that starts after it.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final, Literal, NamedTuple, Protocol, override

from konik.api.pb.enums_pb2 import HALTED, HALTING, RUNNING, STARTING
from konik.api.pb.expressions_pb2 import PermitRequest
from konik.api.pb.ids_pb2 import (
    ExternalEventDefId,
    NodeRunId,
    StructDefId,
    TaskDefId,
    WfRunId,
    WfSpecId,
    WorkflowEventDefId,
)
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.wf_spec_pb2 import RunChildWfNode, UserTaskNode
from konik.statemachine import limits, version
from konik.statemachine.context import Reader
from konik.statemachine.definitions import child_key, latest_key
from konik.statemachine.indexing import indexes
from konik.statemachine.limits.names import is_task_name
from konik.statemachine.plan import further_waits
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs.tasks.job_versions import plan_at
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import (
    DELETED_WF_SPECS,
    NODE_RUNS,
    WF_RUNS,
    node_run_key,
    wf_run_key,
    wf_spec_key,
)
from konik.statemachine.values.walk import walk

_LIVE: Final = (RUNNING, HALTED, HALTING, STARTING)


class Definition(NamedTuple):
    """Identifies a definition, or one version of it."""

    kind: str
    name: str
    version: tuple[int, ...] = ()

    @override
    def __str__(self) -> str:
        return f"{self.kind} {self.name} {'.'.join(map(str, self.version))}".rstrip()


class DeleteRequest(Protocol):
    """A request that deletes a definition. `DeleteTaskDefRequest.force` describes the field."""

    @property
    def force(self) -> bool: ...

    def HasField(self, field_name: Literal["force"]) -> bool: ...  # noqa: N802


def wf_spec_version(id: WfSpecId) -> Definition:
    return Definition("WfSpec", id.name, (id.major_version, id.revision))


def require_unused(reader: Reader, request: DeleteRequest, deleted: Definition) -> None:
    """Raises FAILED_PRECONDITION if live runs need the definition, unless the request forces the deletion.

    Without the field `force`, only the runs of WfSpecs with a module count. With it, all runs do, and so do the current
    versions of other WfSpecs, whose next runs would fail. Too many versions to check are refused too.
    """
    if request.force or not version.GUARDED_DELETION.is_active(reader.txn):
        return
    is_strict, seen = request.HasField("force"), set[bytes]()
    versions = _checked_versions(reader, deleted, is_strict)
    for id in versions:
        key, run = wf_spec_key(reader.tenant, id), live_run(reader, id)
        if run and _needs(reader, key, deleted, seen):
            raise failed_precondition(
                f"live runs of {id.name} {id.major_version}.{id.revision}, such as {run}, need {deleted}. "
                "Let them finish, migrate or abort them, or force the deletion"
            )
    for id in versions if is_strict else ():
        key = wf_spec_key(reader.tenant, id)
        is_current = key == latest_key(reader, id.name) and wf_spec_version(id) != deleted
        if is_current and _needs(reader, key, deleted, seen):
            raise failed_precondition(
                f"the current version of {id.name} needs {deleted}. "
                f"Deploy a version that does not, delete {id.name} first, or force the deletion"
            )


def waiting_run(reader: Reader, event: str) -> str | None:
    """Returns the id of a live `@workflow` run that waits for the event, or may do so later."""
    wanted = Definition("ExternalEventDef", event)
    seen = set[bytes]()
    checked = 0
    for id in _checked_versions(reader, wanted, is_strict=False):
        key = wf_spec_key(reader.tenant, id)
        if not live_run(reader, id) or not _needs(reader, key, wanted, seen):
            continue
        seen.clear()  # It has the version that was found, which a later one can call as its child.
        for run in _live_runs(reader, id):
            checked += 1
            if checked > limits.WAITING_RUNS_CHECKED_MAX or _may_wait(reader, plan_at(reader, key), run, event):
                return keys.wf_run_text(run)
    return None


def _may_wait(reader: Reader, plan: Plan, id: WfRunId, event: str) -> bool:
    run = reader.load(WF_RUNS, wf_run_key(reader.tenant, id))
    if run is None or not run.thread_runs:  # It is being deleted.
        return False
    current = NodeRunId(wf_run_id=id, position=run.thread_runs[0].current_node_position)
    step = reader.load(NODE_RUNS, node_run_key(reader.tenant, current)) or NodeRun()
    is_waiting = step.external_event.external_event_def_id.name == event
    return is_waiting or further_waits.may_follow(plan, step.thread_spec_name, step.node_name, event)


def _checked_versions(reader: Reader, deleted: Definition, is_strict: bool) -> list[WfSpecId]:
    """Raises FAILED_PRECONDITION if there are too many to check."""
    # Every served task has a WfSpec, so that alone does not show that anything needs the task or its definitions.
    counted = (id for id in _versions(reader, is_strict) if not is_task_name(id.name) or live_run(reader, id))
    versions = list(islice(counted, limits.CHECKED_WF_SPECS_MAX + 1))
    if len(versions) > limits.CHECKED_WF_SPECS_MAX:
        raise failed_precondition(
            f"the tenant has more than {limits.CHECKED_WF_SPECS_MAX} WfSpec versions, too many to check whether runs "
            f"need {deleted}. Force the deletion"
        )
    return versions


def _versions(reader: Reader, is_strict: bool) -> Iterator[WfSpecId]:
    """Yields the tenant's WfSpec versions whose runs count, including deleted ones, because their runs continue."""
    if not is_strict:  # LittleHorse's clients cannot force a deletion, so their own versions must not reach the limit.
        prefix = indexes.wf_specs_with_module(reader.tenant)
        yield from (WfSpecId.FromString(raw) for _, raw in reader.scan(prefix, keys.after(prefix)))
        return
    stored, gone = indexes.wf_specs(reader.tenant), keys.DELETED_WF_SPEC + keys.text(reader.tenant)
    yield from (WfSpecId.FromString(raw) for _, raw in reader.scan(stored, keys.after(stored)))
    yield from (DELETED_WF_SPECS.parse(raw).id for _, raw in reader.scan(gone, keys.after(gone)))


def live_run(reader: Reader, id: WfSpecId) -> str | None:
    """Returns the id of one run of this version that has not finished."""
    for status in _LIVE:
        prefix = indexes.wf_runs(reader.tenant, id.name, id.major_version, id.revision, status)
        if (found := reader.first(prefix, keys.after(prefix))) is not None:
            return keys.wf_run_text(WfRunId.FromString(found[1]))
    return None


def _live_runs(reader: Reader, id: WfSpecId) -> Iterator[WfRunId]:
    for status in _LIVE:
        prefix = indexes.wf_runs(reader.tenant, id.name, id.major_version, id.revision, status)
        yield from (WfRunId.FromString(raw) for _, raw in reader.scan(prefix, keys.after(prefix)))


def _needs(reader: Reader, key: bytes, wanted: Definition, seen: set[bytes]) -> bool:
    """Whether a version, or a child workflow below it, names the definition. Those in `seen` are known not to."""
    pending = [key]
    while pending:
        if (key := pending.pop()) in seen:
            continue
        seen.add(key)
        spec = plan_at(reader, key).spec
        if wf_spec_version(spec.id) == wanted:
            return True
        for _, part in walk(spec, ""):
            if _named(part) == wanted:
                return True
            if isinstance(part, RunChildWfNode) and (child := child_key(reader, part, part.wf_spec_name)):
                pending.append(child)
    return False


def _named(part: object) -> Definition | None:
    match part:
        case TaskDefId():
            return Definition("TaskDef", part.name)
        case ExternalEventDefId():
            return Definition("ExternalEventDef", part.name)
        case WorkflowEventDefId():
            return Definition("WorkflowEventDef", part.name)
        case StructDefId():
            return Definition("StructDef", part.name, (part.version,))
        case PermitRequest():
            return Definition("limit", part.limit)
        case UserTaskNode():
            return Definition("UserTaskDef", part.user_task_def_name, (part.user_task_def_version,))
    return None
