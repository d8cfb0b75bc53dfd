"""Makes live runs switch to another version at the next round of a loop, or says what that would do."""

from collections.abc import Container, Iterable
from contextlib import suppress
from copy import deepcopy
from dataclasses import replace
from typing import Final, Literal

from konik.api.pb import bulk_migration_pb2 as pb
from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.repairs_pb2 import RepairAction, Verdict
from konik.sdk.errors import DeployError, FailedPrecondition, NotFound, PermissionDenied
from konik.sdk.ids import wf_run_id
from konik.sdk.resources.migration_reports import (
    CarriedVariable,
    Finding,
    LoopSwitch,
    MigrationGroup,
    findings_of,
    group_of,
)
lazy from konik.sdk.transport.interfaces import ApiClient

CHANGED_CHILDREN_MAX: Final = 100
"""The cluster's limit for one preview."""

_KINDS: Final[dict[int, Literal["kept", "recomputed", "new", "dropped"]]] = {
    pb.VersionSwitch.Variable.KEPT: "kept",
    pb.VersionSwitch.Variable.RECOMPUTED: "recomputed",
    pb.VersionSwitch.Variable.NEW: "new",
    pb.VersionSwitch.Variable.DROPPED: "dropped",
}


async def switch(
    client: ApiClient, migration: pb.PreviewMigrationRequest, renewed: set[str], *, dry_run: bool, reason: str = ""
) -> list[MigrationGroup]:
    """Sets the workflow's rule, and starts the job for the runs that can switch at once. It waits for no run.

    `renewed` has the workflows without a loop whose parents take the new code. This adds the workflow's own children.
    """
    request = _from_now_on(migration)
    action, preview = request.migrate, await _preview(client, request)
    if not dry_run:
        _raise_refusals(preview)
        rule = pb.SwitchRule(wf_spec_id=action.wf_spec_id, accept=action.accept, reason=reason)
        await client.call("PutSwitchRule", rule, pb.SwitchRule)
        if preview.switches:
            await client.call("MigrateWfRuns", pb.MigrateWfRunsRequest(migrate=action, reason=reason), BulkJob)
    renewed.update(name for each in preview.switches if each.verdict.moves for name in each.short_children)
    return [_group(each, renewed) for each in preview.switches]


async def preview_of(client: ApiClient, migration: pb.PreviewMigrationRequest) -> pb.MigrationPreview:
    """Returns the verdicts for the versions that have live runs, without counting those runs."""
    request = _from_now_on(migration)
    request.verdicts_only = True
    return await _preview(client, request)


async def require_consents(client: ApiClient, migration: pb.PreviewMigrationRequest) -> None:
    """The cluster would refuse the rule too, but only after the registration, which restarts already follow."""
    _raise_refusals(await preview_of(client, migration))


def _raise_refusals(preview: pb.MigrationPreview) -> None:
    refusals = [
        f"{version.wf_spec_id.name}: {each.text}{f' ({each.place})' if each.place else ''}. "
        f"Keep the old order of the steps, or pass --accept {each.consent}"
        for version in preview.switches
        for each in version.refusals
    ]
    if refusals:
        raise DeployError("\n".join(dict.fromkeys(refusals)))


async def could_switch(
    client: ApiClient, migration: pb.PreviewMigrationRequest, groups: Iterable[MigrationGroup]
) -> bool:
    """Whether one of the runs that the migration leaves behind could switch instead, perhaps with a consent."""
    staying = [each.samples[0] for each in groups if each.samples and not each.moves]
    request = _from_now_on(migration)
    for id in staying:
        request.wf_run_id.CopyFrom(wf_run_id(id))
        with suppress(NotFound, PermissionDenied):
            preview = await client.call("PreviewMigration", request, pb.MigrationPreview)
            if any(each.loops and each.verdict.kind != Verdict.STAYS for each in preview.switches):
                return True
    return False


async def outdated_rule(client: ApiClient, migration: pb.PreviewMigrationRequest) -> list[str]:
    """Returns a warning if live runs have yet to switch to an earlier version than the migration's.

    A migration leaves the rule as it is. A new one would also cut the histories that the fix has yet to correct.
    """

    async def preview(id: WfSpecId) -> pb.MigrationPreview:
        return await preview_of(client, pb.PreviewMigrationRequest(migrate=RepairAction.Migrate(wf_spec_id=id)))

    # The current version may be no @workflow function, and then has no preview.
    with suppress(FailedPrecondition, NotFound, PermissionDenied):
        target = (await preview(migration.migrate.wf_spec_id)).rule.wf_spec_id
        if target.name and (migration.HasField("candidate") or target != migration.migrate.wf_spec_id):
            versions = (await preview(target)).switches
            ids = (each.wf_spec_id for each in versions if any(loop.verdict.moves for loop in each.loops))
            if covered := [
                id for id in ids if (id.major_version, id.revision) < (target.major_version, target.revision)
            ]:
                return [
                    f"runs of {target.name} that stay in {', '.join(map(_number, covered))} will still switch to "
                    f"{_number(target)}. To give them this code instead, run "
                    f"`konik migrate {target.name} --from-now-on` after the migration"
                ]
    return []


async def _preview(client: ApiClient, request: pb.PreviewMigrationRequest) -> pb.MigrationPreview:
    """If the workflow's rule already has the request's code, this adds the rule's consents to the request.

    Otherwise a repeated deploy of the same code would stop the switches that an earlier consent has allowed.
    """
    if (count := len(request.child_candidates)) > CHANGED_CHILDREN_MAX:
        raise DeployError(
            f"{request.migrate.wf_spec_id.name} has too many new or changed child workflows: it has {count}, "
            f"and the limit is {CHANGED_CHILDREN_MAX}. Deploy some of them first"
        )
    action, preview = request.migrate, await client.call("PreviewMigration", request, pb.MigrationPreview)
    if preview.repeats_rule and (earlier := [each for each in preview.rule.accept if each not in action.accept]):
        action.accept.extend(earlier)
        return await client.call("PreviewMigration", request, pb.MigrationPreview)
    return preview


def _from_now_on(migration: pb.PreviewMigrationRequest) -> pb.PreviewMigrationRequest:
    request = deepcopy(migration)
    request.migrate.from_now_on, request.migrate.failed = True, False
    request.ClearField("bookmark")
    return request


def _group(version: pb.VersionSwitch, renewed: Container[str]) -> MigrationGroup:
    id, loops = version.wf_spec_id, tuple(map(_loop, version.loops))
    group = group_of(id.name, version.verdict, version.wf_runs, ())
    if id.name in renewed and not loops and group.verdict == "stays":
        note = Finding(
            "it has no loop, and finishes on the old code. A parent with the new code starts the new version", "", ""
        )
        group = replace(group, verdict="same", findings=(note, *(each for each in group.findings if each.consent)))
    findings = tuple(dict.fromkeys([*group.findings, *(each for loop in loops for each in loop.findings)]))
    return replace(group, findings=findings, version=_number(id), has_more=version.has_more, loops=loops)


def _number(id: WfSpecId) -> str:
    return f"{id.major_version}.{id.revision}"


def _loop(loop: pb.VersionSwitch.Loop) -> LoopSwitch:
    variables = tuple(CarriedVariable(_KINDS[each.kind], each.name, each.place, each.source) for each in loop.variables)
    verdict = loop.verdict
    return LoopSwitch(loop.source, loop.place, verdict.moves, loop.switches_at_wait, findings_of(verdict), variables)
