"""Finds the stored versions of workflows, and those of them that can still run."""

from collections.abc import Collection, Iterator
from contextlib import aclosing, suppress
from dataclasses import dataclass
from typing import Any, Final, cast

from google.protobuf.message import Message

from konik.api.pb.enums_pb2 import ERROR, HALTED, RUNNING, LHStatus
from konik.api.pb.expressions_pb2 import TaskNode
from konik.api.pb.ids_pb2 import WfRunId, WfSpecId
from konik.api.pb.metadata_requests_pb2 import GetLatestWfSpecRequest, PutWfSpecRequest
from konik.api.pb.queries_pb2 import SearchWfRunRequest, SearchWfSpecRequest, WfRunIdList, WfSpecIdList
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.wf_spec_pb2 import Node, Restart, WfSpec
from konik.api.programs import tree
from konik.api.programs.serialization import parse_argument, parse_block
from konik.sdk.errors import NotFound, PermissionDenied
from konik.sdk.resources.schedules import list_schedules
from konik.sdk.resources.searches import every_page, pages
from konik.sdk.transport.interfaces import ApiClient

COUNTED_RUNS_MAX: Final = 1_000
_LIVE: Final = (RUNNING, HALTED)

Spec = PutWfSpecRequest | WfSpec


def unchecked(denial: PermissionDenied) -> str:
    """Returns the refusal of a change whose check needs a permission that the caller lacks."""
    return (
        f"the change cannot be checked, because {denial.request} was denied: {denial.message.rstrip('.')}. "
        "Grant that permission, which the role `deployer` has, or force the change"
    )


def asks_for(spec: Spec, limit: str) -> bool:
    """Whether a block or a call of the version takes the limit."""
    steps = [node.acquire.permits for node in nodes_of(spec)]
    steps += (call.permits for node in nodes_of(spec) for call in task_calls(node))
    return any(permit.limit == limit for permits in steps for permit in permits)


async def versions(client: ApiClient, name: str) -> list[WfSpecId]:
    """Returns a workflow's versions, oldest first."""
    return await every_page(client, "SearchWfSpec", SearchWfSpecRequest(name=name), WfSpecIdList)


async def latest_version(client: ApiClient, name: str, fingerprint: str = "") -> WfSpec | None:
    """Returns a workflow's current version, or its latest one with this fingerprint. None if there is none."""
    with suppress(NotFound):
        return await client.call("GetLatestWfSpec", GetLatestWfSpecRequest(name=name, fingerprint=fingerprint), WfSpec)
    return None


async def readable(client: ApiClient, id: WfSpecId) -> WfSpec | None:
    """Returns a version, or None if it was deleted or the caller may not read it."""
    with suppress(NotFound, PermissionDenied):
        return await client.call("GetWfSpec", id, WfSpec)
    return None


async def live_runs(client: ApiClient, name: str, version: WfSpecId | None = None) -> list[WfRunId]:
    """Returns the running and paused runs of a workflow, or of one version, up to COUNTED_RUNS_MAX."""
    return await _runs(client, name, version, _LIVE, COUNTED_RUNS_MAX)


async def has_runs(client: ApiClient, name: str, statuses: Collection[LHStatus] = ()) -> bool:
    """Whether a run of the workflow is stored, with one of the statuses if any are given."""
    request = SearchWfRunRequest(wf_spec_name=name, statuses=statuses, limit=1)
    async with aclosing(pages(client, "SearchWfRun", request, WfRunIdList)) as found:
        async for page in found:
            if page.results:
                return True
    return False


async def _runs(
    client: ApiClient, name: str, version: WfSpecId | None, statuses: Collection[LHStatus], limit: int
) -> list[WfRunId]:
    found = list[WfRunId]()
    for status in statuses:
        request = SearchWfRunRequest(wf_spec_name=name, status=status, limit=limit)
        if version is not None:
            request.wf_spec_major_version, request.wf_spec_revision = version.major_version, version.revision
        async for page in pages(client, "SearchWfRun", request, WfRunIdList):
            found += page.results
            if len(found) >= limit:
                return found[:limit]
    return found


async def live_versions(client: ApiClient, name: str) -> list[tuple[WfSpecId, int]]:
    """Returns the versions of a workflow that have live runs, newest first, each with the number of `live_runs`."""
    ids = await versions(client, name) if await has_runs(client, name, _LIVE) else []
    return [(id, count) for id in reversed(ids) if (count := len(await live_runs(client, name, id)))]


async def failed_versions(client: ApiClient, name: str) -> list[WfSpecId]:
    """Returns the versions of a workflow with runs that an error has failed. A rescue makes such a run live again."""
    ids = await versions(client, name) if await has_runs(client, name, [ERROR]) else []
    return [id for id in ids if await _runs(client, name, id, [ERROR], limit=1)]


@dataclass(frozen=True)
class InUse:
    """A version that has live runs, or can get new ones."""

    spec: WfSpec
    subject: str
    """Names its runs in a message, such as "live runs of buy 0.3"."""
    has_root_runs: bool = False
    """Whether some of its live runs have no parent, so that clients read their inputs and results."""
    is_idle: bool = False
    """It gets a run only if a client starts one, so none of its values is stored yet."""


async def in_use(client: ApiClient, replaced: Collection[str]) -> list[InUse]:
    """Returns the versions that can still run after the workflows `replaced` have got new ones.

    These are the versions that have live runs or a schedule of their own, the current versions of other workflows, and
    the children of all these. Raises PermissionDenied if the caller may not list the workflows.
    """
    by_name: dict[str, list[WfSpecId]] = {}
    for id in await every_page(client, "SearchWfSpec", SearchWfSpecRequest(), WfSpecIdList):
        by_name.setdefault(id.name, []).append(id)
    busy, idle = list[tuple[WfSpecId, str, bool]](), list[tuple[WfSpecId, str, bool]]()
    for name, ids in by_name.items():
        with suppress(PermissionDenied):
            for id in ids if await live_runs(client, name) else ():
                if runs := await live_runs(client, name, id):
                    busy.append((id, "live", not all(run.HasField("parent_wf_run_id") for run in runs)))
        if name not in replaced:
            idle.append((max(ids, key=_number), "new", False))
    busy += ((id, "scheduled", False) for id in await _scheduled(client, by_name, replaced))
    found: dict[str, InUse] = {}
    for pending in (busy, idle):
        for id, adjective, has_root_runs in pending:
            version = f"{id.name} {version_text(id)}"
            if version not in found and (spec := await readable(client, id)) is not None:
                found[version] = InUse(spec, f"{adjective} runs of {version}", has_root_runs, pending is idle)
                pending += ((child, "child", False) for child in pinned_children(spec))
    return list(found.values())


async def _scheduled(client: ApiClient, stored: dict[str, list[WfSpecId]], replaced: Collection[str]) -> list[WfSpecId]:
    with suppress(PermissionDenied):
        schedules = await list_schedules(client)
        staying = [
            each for each in schedules if each.state.HasField("major_version") or each.wf_spec_id.name not in replaced
        ]
        started = (started_by(each, stored.get(each.wf_spec_id.name, ())) for each in staying)
        return [id for id in started if id is not None]
    return []


def started_by(schedule: ScheduledWfRun, stored: Collection[WfSpecId]) -> WfSpecId | None:
    """Returns the version that the schedule would start if its workflow had only these."""
    state = schedule.state
    fitting = (
        id
        for id in stored
        if all(getattr(id, part) == getattr(state, part) for part in _NUMBER if state.HasField(part))
    )
    return max(fitting, key=_number, default=None)


_NUMBER: Final = ("major_version", "revision")


def _number(id: WfSpecId) -> tuple[int, int]:
    return id.major_version, id.revision


async def callers(client: ApiClient, children: Collection[str]) -> dict[str, list[WfSpecId]]:
    """Returns, for each workflow outside `children`, the fixed versions of them that its current version starts."""
    found: dict[str, list[WfSpecId]] = {}
    every: list[WfSpecId] = await every_page(client, "SearchWfSpec", SearchWfSpecRequest(), WfSpecIdList)
    for name in sorted({id.name for id in every} - set(children)):
        spec = await latest_version(client, name)
        starts = () if spec is None else (node.run_child_wf for node in nodes_of(spec))
        fixed = {each.wf_spec_name for each in starts if not each.prefers_current}.intersection(children)
        if spec is not None and (ids := [id for id in pinned_children(spec) if id.name in fixed]):
            found[name] = ids
    return found


def pinned_children(spec: Spec) -> list[WfSpecId]:
    """Returns the exact versions of the child workflows that a version starts."""
    starts = (node.run_child_wf for node in nodes_of(spec) if node.run_child_wf.HasField("revision"))
    found = {(each.wf_spec_name, each.major_version, each.revision) for each in starts}
    return [WfSpecId(name=name, major_version=major, revision=revision) for name, major, revision in sorted(found)]


async def reads_starter(client: ApiClient, spec: WfSpec) -> bool:
    """Returns whether a run of this version, or one of its descendants, can call `started_by()`."""
    family = [spec]
    for parent in family:
        names = {node.run_child_wf.wf_spec_name for node in nodes_of(parent)} - {""}
        children = [await latest_version(client, name) for name in names]
        children += [await readable(client, id) for id in pinned_children(parent)]
        family += (child for child in children if child is not None and child not in family)
    return any(b'"konik.started_by"' in member.SerializeToString() for member in family)


def required_inputs(spec: Spec) -> frozenset[str]:
    declared = spec.thread_specs[spec.entrypoint_thread_name].variable_defs if spec.thread_specs else ()
    return frozenset(each.var_def.name for each in declared if each.required)


def restarts_of(spec: Spec) -> list[Restart]:
    return [node.exit.restart for node in nodes_of(spec) if node.exit.HasField("restart")]


def nodes_of(spec: Spec) -> Iterator[Node]:
    for _, thread in sorted(spec.thread_specs.items()):
        yield from (node for _, node in sorted(thread.nodes.items()))


def scalar_fields(message: Message, ignored: frozenset[str] = frozenset(), path: str = "") -> Iterator[tuple[str, Any]]:
    """Yields the scalars of a message and of those inside it, with their paths."""
    for field, value in cast(list[tuple[Any, Any]], message.ListFields()):
        if field.name in ignored:
            continue
        parts: Any = [value] if isinstance(value, Message | str | bytes | int | float) else value
        for key, part in parts.items() if hasattr(parts, "items") else enumerate(parts):
            inner = f"{path}/{key}/{field.name}"
            yield from scalar_fields(part, ignored, inner) if isinstance(part, Message) else [(inner, part)]


def programs_of(node: Node, ignored: frozenset[str] = frozenset()) -> list[tree.Block | tree.Encode]:
    """Returns the program of a program node, or those of a step's arguments, apart from the `ignored` fields."""
    if node.nop.program:
        return [parse_block(node.nop.program)]
    return [parse_argument(text) for path, text in scalar_fields(node, ignored) if path.endswith("/program")]


def task_calls(node: Node) -> list[TaskNode]:
    """The task of a TASK node, or the reminders of a form."""
    reminders = [each.task.task for each in node.user_task.actions if each.HasField("task")]
    return [node.task] if node.HasField("task") else reminders


def version_text(id: WfSpecId) -> str:
    return f"{id.major_version}.{id.revision}"
