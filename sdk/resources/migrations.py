"""Moves live runs to another version of their workflow, or says what that would do."""

import difflib
import shlex
from collections.abc import AsyncIterable, Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Final

from konik.api.pb import bulk_migration_pb2 as pb
from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.ids_pb2 import WfRunId, WfSpecId
from konik.api.pb.metadata_requests_pb2 import GetLatestWfSpecRequest, PutWfSpecRequest
from konik.api.pb.repairs_pb2 import RepairAction
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.errors import NotFound, WorkflowError, abridged
from konik.sdk.logs import logger
from konik.sdk.resources import jobs, repairs, switches
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.resources.migration_reports import VERDICTS, Finding, MigrationGroup, MigrationReport, group_of
from konik.sdk.resources.searches import pages
lazy from konik.sdk.transport.interfaces import ApiClient

log = logger(__name__)

_SAMPLES_MAX: Final = 3
_GROUPS_MAX: Final = 30
"""A dry run groups like the cluster's job: further runs of a workflow are counted only by their verdict."""

_CONSENTS: Final = (
    "skip",
    "extra",
    "arguments",
    "timing",
    "value",
    "rescued",
    "again",
    "cleanup",
    "discard",
    "overwrite",
    "reset",
    "stale",
)
_UNCHECKED: Final = "unchecked"


OnProgress = Callable[[MigrationReport], object]
_Totals = dict[tuple[str, bool, tuple[Finding, ...]], MigrationGroup]


@dataclass(frozen=True, slots=True)
class Destination:
    """A version to migrate to. Only a dry run can have a `candidate`, which replaces the numbers of `id`."""

    id: WfSpecId
    candidate: PutWfSpecRequest | None = None
    children: tuple[PutWfSpecRequest, ...] = ()
    """The candidates of its child workflows."""

    def request(self, accept: Sequence[str], *, from_now_on: bool, failed: bool = False) -> pb.PreviewMigrationRequest:
        action = RepairAction.Migrate(wf_spec_id=self.id, accept=accept, failed=failed, if_current=True)
        children = self.children if from_now_on else ()
        return pb.PreviewMigrationRequest(migrate=action, candidate=self.candidate, child_candidates=children)


def consents(accept: str | Iterable[str]) -> list[str]:
    """Returns the distinct consents. Raises WorkflowError for one that is not `KIND:NAME` or `unchecked`."""
    given = list(dict.fromkeys([accept] if isinstance(accept, str) else accept))
    for consent in given:
        kind, _, name = str(consent).partition(":")
        if consent != _UNCHECKED and not (kind in _CONSENTS and name and name == name.strip()):
            spellings = [_UNCHECKED, *(f"{each}:{name.strip() or 'NAME'}" for each in _CONSENTS)]
            similar = difflib.get_close_matches(str(consent), spellings, n=1)
            raise WorkflowError(
                f"{abridged(repr(consent))} is not a consent{f'; did you mean {similar[0]}?' if similar else '.'} "
                f"Write KIND:NAME with the name of a step and one of {', '.join(_CONSENTS)}, or write {_UNCHECKED}. "
                "A dry run shows the consents that the runs need"
            )
    parts = (each.partition(":") for each in given)
    return [
        kind + colon + (name if kind in ("overwrite", "reset") else repairs.as_registered(name))
        for kind, colon, name in parts
    ]


async def require_consents(client: ApiClient, destinations: Iterable[Destination], accept: Sequence[str]) -> None:
    """Raises DeployError if a change from now on lacks a consent that no run would wait for. It changes nothing."""
    for destination in destinations:
        await switches.require_consents(client, destination.request(accept, from_now_on=True))


async def current(client: ApiClient, name: str) -> Destination:
    """Returns the current version of a workflow. Raises WorkflowError if there is none."""
    try:
        return Destination((await client.call("GetLatestWfSpec", GetLatestWfSpecRequest(name=name), WfSpec)).id)
    except NotFound:
        raise WorkflowError(f"there is no workflow {abridged(name)}; `konik deploy` registers one") from None


async def migrate(
    client: ApiClient,
    destinations: Iterable[Destination],
    accept: Sequence[str],
    *,
    dry_run: bool,
    failed: bool = False,
    from_now_on: bool = False,
    on_progress: OnProgress | None = None,
    on_migrated: Callable[[Destination], object] | None = None,
    reason: str = "",
) -> MigrationReport:
    """Migrates the runs of one workflow after the other, or with `from_now_on` makes them switch."""
    if failed and from_now_on:
        raise WorkflowError("a failed run has no next round; pass either failed=True or from_now_on=True")
    await require_konik(client, "migrating runs")
    finished, could_switch, renewed = list[MigrationGroup](), list[str](), set[str]()
    warnings = list[str]()

    def show(groups: list[MigrationGroup]) -> None:
        if on_progress is not None:
            on_progress(MigrationReport((*finished, *groups)))

    for destination in destinations:
        request = destination.request(accept, from_now_on=from_now_on, failed=failed)
        if from_now_on:
            show(groups := await switches.switch(client, request, renewed, dry_run=dry_run, reason=reason))
        else:
            groups = await (
                _preview(client, request, show) if dry_run else _follow_job(client, request.migrate, show, reason)
            )
        finished += groups
        if on_migrated is not None and not dry_run:
            on_migrated(destination)
        if not from_now_on and await switches.could_switch(client, request, groups):
            could_switch.append(destination.id.name)
        if not from_now_on and not all(each.moves for each in groups):
            warnings += await switches.outdated_rule(client, request)
    return replace(_concluded(finished, accept), could_switch=tuple(could_switch), warnings=tuple(warnings))


def advice_to_finish(left: Sequence[Destination], accept: Sequence[str], from_now_on: bool) -> str:
    """The first workflow's job may be running. Repeating it makes the children wait for their parents."""
    names = [each.id.name for each in left]
    options = "--from-now-on" if from_now_on else "--all"
    options += "".join(f" --accept {shlex.quote(each)}" for each in accept)
    commands = ", then ".join(f"`konik migrate {name} {options}`" for name in names)
    return f"deployed, but not fully migrated: {', '.join(names)}. To finish, run {commands}"


async def migrate_run(
    client: ApiClient, run: WfRun, accept: Sequence[str], *, dry_run: bool, reason: str = ""
) -> MigrationReport:
    """Migrates one run to the current version of its workflow, also if it has failed."""
    await require_konik(client, "migrating runs")
    destination = await current(client, run.wf_spec_id.name)
    if destination.id == run.wf_spec_id:
        return MigrationReport()
    action = RepairAction.Migrate(wf_spec_id=destination.id, accept=accept, failed=True, if_current=True)
    if dry_run:
        request = pb.PreviewMigrationRequest(migrate=action, wf_run_id=run.id)
        return _concluded(await _preview(client, request, lambda groups: None), accept)
    result = await repairs.repair(client, run.id, RepairAction(migrate=action), reason)
    return _concluded([group_of(destination.id.name, result.verdict, 1, [run.id])], accept)


async def preview_runs(
    client: ApiClient, action: RepairAction.Migrate, runs: AsyncIterable[WfRunId]
) -> MigrationReport:
    """Returns what the migration would do to these runs. It asks for each run in turn."""
    await require_konik(client, "migrating runs")
    totals: _Totals = {}
    async for id in runs:
        request = pb.PreviewMigrationRequest(migrate=action, wf_run_id=id)
        with suppress(NotFound):  # It was deleted meanwhile.
            await _preview(client, request, lambda groups: None, totals)
    return _concluded(_ordered(totals.values()), action.accept)


async def _follow_job(
    client: ApiClient, action: RepairAction.Migrate, show: Callable[[list[MigrationGroup]], None], reason: str
) -> list[MigrationGroup]:
    started = await client.call("MigrateWfRuns", pb.MigrateWfRunsRequest(migrate=action, reason=reason), BulkJob)
    groups = list[MigrationGroup]()
    async for job in jobs.follow(client, started):
        show(groups := _ordered(_groups(action.wf_spec_id.name, job.bulk_migration.report)))
    return groups


async def _preview(
    client: ApiClient,
    request: pb.PreviewMigrationRequest,
    show: Callable[[list[MigrationGroup]], None],
    totals: _Totals | None = None,
) -> list[MigrationGroup]:
    """`totals` has the groups of earlier requests, and gets those of this one."""
    totals = {} if totals is None else totals
    async for page in pages(client, "PreviewMigration", request, pb.MigrationPreview):
        for group in _groups(request.migrate.wf_spec_id.name, page.report):
            if (group.verdict, group.moves, group.findings) not in totals and len(totals) >= _GROUPS_MAX:
                group = replace(group, findings=())
            if (known := totals.get(key := (group.verdict, group.moves, group.findings))) is not None:
                samples = (*known.samples, *group.samples)[:_SAMPLES_MAX]
                group = replace(known, runs=known.runs + group.runs, samples=samples)
            totals[key] = group
        show(_ordered(totals.values()))
    return _ordered(totals.values())


def _groups(workflow: str, report: pb.MigrationReport) -> list[MigrationGroup]:
    return [group_of(workflow, line.verdict, line.wf_runs, line.samples) for line in report.lines]


def _ordered(groups: Iterable[MigrationGroup]) -> list[MigrationGroup]:
    kinds = list(VERDICTS.values())
    return sorted(groups, key=lambda each: (not each.moves, kinds.index(each.verdict), -each.runs, str(each.findings)))


def _concluded(groups: Sequence[MigrationGroup], accept: Sequence[str]) -> MigrationReport:
    """A consent with a misspelled name accepts nothing. It is reported if runs stay because they lack one."""
    needed = {finding.consent for group in groups for finding in group.findings}
    lacking = {finding.consent for group in groups if not group.moves for finding in group.findings} - {"", *accept}
    for consent in accept:
        if consent not in needed and lacking:
            similar = difflib.get_close_matches(consent, sorted(lacking), n=1)
            log.warning("no run needs the consent %s%s", consent, f"; did you mean {similar[0]}?" if similar else "")
    return MigrationReport(tuple(groups))
