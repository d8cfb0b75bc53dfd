"""The commands for workflow definitions: `konik graph`, `deploy`, `rollback` and `undeploy`."""

import sys
from collections.abc import Iterable, Sequence
from contextlib import redirect_stdout, suppress
from functools import partial
from typing import Annotated

import typer

from konik.api.pb.enums_pb2 import HALTED, HALTING, RUNNING
from konik.api.pb.ids_pb2 import TaskDefId, WfSpecId
from konik.api.pb.queries_pb2 import SearchWfRunRequest
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.webhooks_pb2 import WebhookDef
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.cli.arguments import Reason, Yes, confirmed
from konik.sdk.cli.commands.migrate import (
    Accept,
    FromNowOn,
    checked,
    conclude,
    notes_on_failed,
    print_report,
    with_progress,
)
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.differences import changed_lines, job_difference, workflow_difference
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.loader import deployed_in, load, workflows_in
from konik.sdk.cli.outline import outline
from konik.sdk.cli.output import Format, Output, printable
from konik.sdk.cli.previews import CountOnly, approved, counted, spinner
from konik.sdk.client.async_client import Client
from konik.sdk.client.deployment import jobs, plans, rollouts
from konik.sdk.client.deployment.jobs import JobChange
from konik.sdk.client.deployment.plans import DeployPlan, WorkflowChange
from konik.sdk.drawing import drawing
from konik.sdk.errors import InvalidArgument, PermissionDenied, abridged
from konik.sdk.names import TASK_PREFIX
from konik.sdk.registration import added_limits, specs, unchanged, webhooks
from konik.sdk.registration.concurrent_calls import concurrently
from konik.sdk.registration.specs import nodes_of, task_calls, version_text
from konik.sdk.registration.tasks import TaskChange
from konik.sdk.registration.zone_rules import changed_zones
from konik.sdk.resources import migrations
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.resources.migration_reports import MigrationReport
from konik.sdk.resources.migrations import Destination
from konik.sdk.resources.modules import language_of
from konik.sdk.resources.searches import count_runs
from konik.sdk.workflow_function import all_with_children

Where = Annotated[
    str, typer.Argument(metavar="MODULE[:WORKFLOW]", help="A module, file or folder: `orders:buy`, `orders.py` or `.`.")
]

Name = Annotated[str, typer.Argument(help="The workflow's name.")]
DryRun = Annotated[bool, typer.Option("--dry-run", help="Show the change and check it, but do not make it.")]

_COLOURS = {"+": typer.colors.GREEN, "-": typer.colors.RED}
_COMPARED_VERSIONS_MAX = 3
_SAME_SOURCE = "Its source is the same. A task's signature, a child workflow, a form or the version of Konik differs."


def graph(
    where: Where,
    nodes: Annotated[
        bool,
        typer.Option("--nodes", help="Show the compiled nodes and programs instead, as a migration plan names them."),
    ] = False,
) -> None:
    """Show the steps of a workflow function with their source lines, and which step can follow which."""
    for workflow in workflows_in(where):
        request = workflow.compile()
        typer.echo(printable(drawing(request, workflow.compiled.places).rstrip() if nodes else outline(request)))


def deploy(
    where: Where,
    yes: Yes = False,
    dry_run: DryRun = False,
    force: Annotated[
        bool, typer.Option("--force", help="Deploy even if live runs, schedules or other workflows may break.")
    ] = False,
    migrate: Annotated[
        bool,
        typer.Option("--migrate", help="Move the live runs for which the new code would have taken the same steps."),
    ] = False,
    from_now_on: FromNowOn = False,
    accept: Accept = None,
    reason: Reason = "",
    output: Output = Format.TABLE,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Show what changes in workflows and tasks, and make the new code current.

    Live runs keep their versions, unless you add --migrate or --from-now-on, or their workflow has `from_now_on=True`.
    The exit code is then 3 if a run stays. With --migrate, each workflow has a job, parents first. After Ctrl-C, the
    running job continues, and an error says how to start the others.
    """
    if migrate and from_now_on:
        raise UsageError("give either --migrate, if the old code was wrong, or --from-now-on")
    consents = checked(accept)
    move = partial(_move, server, certificates, consents, reason, from_now_on=not migrate)
    found, tasks = deployed_in(loaded := load(where))
    used = [event for code in all_with_children(found) for event in code.compiled.event_objects]  # Needs no cluster.
    routes = webhooks.requests_of([*used, *loaded.events_with_webhooks()], is_deploy=True)
    new_routes = list[str]()
    if not (reached := rollouts.reached(found, is_asked=migrate or from_now_on)):
        _refuse_report_options(accept, output, "--migrate or --from-now-on")

    async def show(client: Client) -> tuple[DeployPlan, list[JobChange]]:
        if not found:
            await require_konik(client, "deploying a task without a workflow")
            plan = DeployPlan([], [], [], [], {})
        else:
            plan = await plans.plan_deploy(client, found, switched=() if migrate else reached, accept=consents)
        for name, spec in plan.declared.items():
            typer.echo(f"{name} is only a declaration, so {version_text(spec.id)} stays current")
        for task in plan.tasks:
            _show_task(task)
        lives = await concurrently(client, partial(_live_versions, client), plan.changes)
        for change, live in zip(plan.changes, lives, strict=True):
            await _show_workflow(client, change, live, plan, migrates=change.name in reached)
        await _show_callers(client, plan.changes, "deploy")
        _show_warnings(await rollouts.deploy_warnings(client, plan, reached, migrates=migrate))
        called = {task.name for each in plan.workflows for task in each.compiled.tasks}
        for job in (of_jobs := await jobs.plan(client, tasks, called)):
            _show_job(job)
        for request in routes:
            if await unchanged.response(client, request, WebhookDef) is None:
                new_routes.append(f"the webhook {request.name}")
                typer.echo(f"webhook {request.name} is new or changes")
        return plan, of_jobs

    with redirect_stdout(sys.stdout if output is Format.TABLE else sys.stderr):
        plan, of_jobs = ask_cluster(server, certificates, show)
        plans.refuse(
            list(dict.fromkeys([*plan.refusals, *(text for each in of_jobs for text in each.refusals)])), force
        )
        names = [each.name for each in plan.changes if each.is_changed]
        changed = ", ".join(names + [f"the task {each.task.name}" for each in of_jobs if each.signature] + new_routes)
        to, shown = plans.destinations(plan, reached), None
        if not dry_run:
            actions = [f"register {changed}"] if changed else []
            if reached and not migrate:
                print_report(shown := move(to, dry_run=True), dry_run=True)
                ask_cluster(server, certificates, lambda client: migrations.require_consents(client, to, consents))
                actions += ["switch these runs"] if shown.moved else []
            elif migrate and changed and not yes:
                print_report(move(to, dry_run=True), dry_run=True)
                actions.append("move these runs")
            if not _is_confirmed(actions, yes):
                return
            registered = ask_cluster(server, certificates, partial(plans.deploy, plan=plan, force=force))
            _show_registered(plan, registered)
            for webhook in (
                ask_cluster(server, certificates, partial(webhooks.register, requests=routes)) if routes else ()
            ):
                address = (
                    webhook.url if "://" in webhook.url else "no address until the nodes have the setting `public`"
                )
                typer.echo(f"webhook {webhook.name} has {address}, and the secret file {webhook.tenant}.{webhook.name}")
            if of_jobs:
                _deploy_jobs(server, certificates, of_jobs, is_required=not found)
            to = plans.destinations(plan, reached, registered)
    if reached:
        report = move(to, dry_run=dry_run)
        notes = ask_cluster(server, certificates, lambda client: notes_on_failed(client, to)) if migrate else []
        conclude(report, output, dry_run=dry_run, notes=notes, shown=shown)


def _refuse_report_options(accept: list[str] | None, output: Format, needed: str) -> None:
    if accept or output is not Format.TABLE:
        raise UsageError(f"{'--accept' if accept else '--output'} needs {needed}")


def _is_confirmed(actions: Sequence[str], yes: bool) -> bool:
    return yes or not actions or confirmed(f"{', and '.join(actions)}?")


def _move(
    server: Server,
    certificates: Certificates,
    consents: Sequence[str],
    reason: str,
    to: Sequence[Destination],
    *,
    from_now_on: bool,
    dry_run: bool,
) -> MigrationReport:
    left = list(to)
    moving = partial(
        with_progress,
        destinations=to,
        accept=consents,
        dry_run=dry_run,
        from_now_on=from_now_on,
        on_migrated=left.remove,
        reason=reason,
    )
    try:
        return ask_cluster(server, certificates, moving)
    except BaseException:
        if left and not dry_run:
            typer.echo(f"konik: {migrations.advice_to_finish(left, consents, from_now_on)}", err=True)
        raise


def _deploy_jobs(
    server: Server, certificates: Certificates, changes: Sequence[JobChange], *, is_required: bool
) -> None:
    """A deploy of workflows succeeds without the other tasks of their file, for which it may lack the permission."""
    for each in (registered := ask_cluster(server, certificates, partial(jobs.deploy, changes=changes))):
        if each.current is None or each.signature is not None:
            typer.echo(f"task {each.task.name} is registered")
    if is_required and len(registered) < len(changes):
        raise typer.Exit(1)


def _show_registered(plan: DeployPlan, registered: Sequence[WfSpec]) -> None:
    for change, spec in zip(plan.changes, registered, strict=True):
        if change.current is None or change.current.id != spec.id:
            typer.echo(f"{change.name} {version_text(spec.id)} is registered")


def rollback(
    workflow: Name,
    version: Annotated[
        str | None, typer.Argument(help="The version to restore, such as 0.3 (default: the one before the current).")
    ] = None,
    yes: Yes = False,
    dry_run: DryRun = False,
    force: Annotated[
        bool, typer.Option("--force", help="Roll back even if live runs, schedules or other workflows may break.")
    ] = False,
    from_now_on: FromNowOn = False,
    accept: Accept = None,
    reason: Reason = "",
    output: Output = Format.TABLE,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Make an earlier version of a workflow the current one again.

    The earlier version is registered under a new number, and calls the child workflows that it called before. Live runs
    keep their versions, and stop switching to the code that is rolled back. With --from-now-on, they switch to the
    restored code, and the exit code is 3 if a run stays.
    """
    if not from_now_on:
        _refuse_report_options(accept, output, "--from-now-on")
    consents = checked(accept)
    switch = partial(_move, server, certificates, consents, reason, from_now_on=True)

    async def show(client: Client) -> tuple[str, WorkflowChange]:
        target, change = await plans.plan_rollback(client, workflow, version, from_now_on=from_now_on)
        await _show_workflow(client, change, await _live_versions(client, change), None, migrates=from_now_on)
        await _show_needed_workers(client, change)
        await _show_callers(client, [change], "roll back")
        _show_warnings(await added_limits.warnings(client, [change.candidate], from_now_on=from_now_on))
        return version_text(target), change

    with redirect_stdout(sys.stdout if output is Format.TABLE else sys.stderr):
        target, change = ask_cluster(server, certificates, show)
        plans.refuse(change.refusals, force)
        to, shown = [change.candidate], None
        if not dry_run:
            actions = [f"roll {workflow} back to {target}"] if change.is_changed else []
            if from_now_on:
                print_report(shown := switch(to, dry_run=True), dry_run=True)
                ask_cluster(server, certificates, lambda client: migrations.require_consents(client, to, consents))
                actions += ["switch these runs"] if shown.moved else []
            if not _is_confirmed(actions, yes):
                return
            if change.is_changed:
                spec = ask_cluster(server, certificates, partial(plans.roll_back, change=change, force=force))
                typer.echo(f"{workflow} {version_text(spec.id)} is registered, with the code of {target}")
                to = [Destination(spec.id)]
    if from_now_on:
        conclude(switch(to, dry_run=dry_run), output, dry_run=dry_run, shown=shown)


def undeploy(
    name: Annotated[str, typer.Argument(help="The name of the workflow, or with --task that of the task.")],
    version: Annotated[str | None, typer.Argument(help="One version, such as 0.3 (default: all).")] = None,
    task: Annotated[bool, typer.Option("--task", help="Delete a task instead of a workflow.")] = False,
    dry_run: CountOnly = False,
    yes: Yes = False,
    force: Annotated[
        bool, typer.Option("--force", help="Delete it even if runs or schedules need it, which may then fail.")
    ] = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Delete a workflow or a task, unless live runs, schedules or the current versions of other workflows need it."""
    if task and version is not None:
        raise UsageError("a task is deleted with all its revisions; leave out the version")
    what = f"the task {name}" if task else f"{name} {version}" if version else f"all versions of {name}"

    async def count_live(client: Client) -> int:
        search = SearchWfRunRequest(wf_spec_name=TASK_PREFIX * task + name, statuses=(RUNNING, HALTING, HALTED))
        await require_konik(client, "checking a deletion")
        if task:
            await client.call("GetTaskDef", TaskDefId(name=name), TaskDef)
        else:
            found, *_ = await plans.stored_versions(client, name, version)
            if version:
                search.wf_spec_major_version, search.wf_spec_revision = found.major_version, found.revision
        with suppress(PermissionDenied, InvalidArgument), spinner("Counting the runs…"):  # A task may have no WfSpec.
            return await count_runs(client, search) if force or dry_run else 0
        return 0

    live = ask_cluster(server, certificates, count_live)
    runs = counted(live, "unfinished job" if task else "live run")
    effect = f", although {runs} may then fail" if force else f" only with --force, because of {runs}"
    if not approved(f"delete {what}{effect if live else ''}", yes=yes, dry_run=dry_run):
        return

    async def delete(client: Client) -> None:
        if task:
            await plans.undeploy_task(client, name, force=force)
        else:
            await plans.undeploy(client, name, version, force=force)

    ask_cluster(server, certificates, delete)
    typer.echo(f"deleted {what}")


def _show_task(task: TaskChange) -> None:
    typer.secho(f"task {task.name} changes{' incompatibly' if task.problems else ''}", bold=True)
    _show_lines(changed_lines(task.old, task.new))
    if task.problems:
        _show_notes(f"Older runs may fail: {problem}." for problem in task.problems)
    else:
        _show_notes(["Calls of new runs wait for a worker with the new code. Any worker serves those of older runs."])


def _show_job(job: JobChange) -> None:
    name, signature = job.task.name, job.signature
    options = [] if job.current is None else job_difference(job.current, job.task)
    if signature is None and not options:
        typer.echo(f"task {name} is {'new' if job.current is None else 'unchanged'}")
        return
    problems = [] if signature is None else signature.problems
    typer.secho(f"task {name} changes{' incompatibly' if problems else ''} for jobs", bold=True)
    _show_lines(([] if signature is None else changed_lines(signature.old, signature.new)) + options)
    notes = [f"Only old workers serve the jobs of old callers: {problem}." for problem in problems]
    if signature is not None:
        notes.append("Jobs of new callers wait for a worker with the new code.")
    if options:
        notes.append("Options and defaults change when workers run this code.")
    if options and job.live:
        notes.append("Jobs that are already queued keep their queue and their other options.")
    _show_notes(notes)


async def _live_versions(client: Client, change: WorkflowChange) -> list[tuple[WfSpecId, int]]:
    with suppress(PermissionDenied):
        return [] if change.current is None else await specs.live_versions(client, change.name)
    return []


async def _show_workflow(
    client: Client,
    change: WorkflowChange,
    live: list[tuple[WfSpecId, int]],
    plan: DeployPlan | None,
    *,
    migrates: bool = False,
) -> None:
    if change.current is None:
        typer.echo(f"{change.name} is new")
        return
    # A worker may have made this code current already, and earlier deploys may have left runs behind.
    behind = [(id, count) for id, count in live if id != change.current.id]
    if change.is_changed:
        _show_change(change, plan)
    elif behind:
        typer.echo(f"{change.name} is unchanged for new runs: {version_text(change.current.id)} is already current")
    else:
        typer.echo(f"{change.name} is unchanged")
    await _show_earlier_versions(client, change, behind)
    if not migrates and (staying := live if change.is_changed else behind):
        _show_notes(
            [
                f"{_runs(sum(count for _, count in staying))} will continue unchanged, with the same child workflows.",
                "To give live runs this code from the next round of their loop, add --from-now-on.",
                f"If their code was wrong, {'add --migrate' if plan else f'run `konik migrate {change.name}` next'}.",
            ]
        )


async def _show_earlier_versions(
    client: Client, change: WorkflowChange, behind: Sequence[tuple[WfSpecId, int]]
) -> None:
    for id, count in behind[:_COMPARED_VERSIONS_MAX]:
        spec = await specs.readable(client, id)
        heading = f"{change.name} {version_text(id)} still has {_runs(count)}"
        if spec is None or plans.has_same_code(spec, change.request):
            typer.echo(heading if spec is None else f"{heading}, with the same code")
        else:
            typer.secho(f"{heading}, and this code differs from it", bold=True)
            _show_lines(workflow_difference(spec, change.request) or [f"# {_SAME_SOURCE}"])
    if rest := [version_text(id) for id, _ in behind[_COMPARED_VERSIONS_MAX:]]:
        typer.echo(f"{change.name} also has live runs in {abridged(', '.join(rest))}; the console compares any version")


def _show_change(change: WorkflowChange, plan: DeployPlan | None) -> None:
    assert change.current is not None
    typer.secho(f"{change.name} changes from {version_text(change.current.id)}", bold=True)
    _show_lines(lines := workflow_difference(change.current, change.request))
    notes = _restored_children(change) if plan is None else _changed_callees(change, plan)
    before, after = language_of(change.current.module), language_of(change.request.module)
    if before != after and change.current.module and change.request.module:
        notes.append(f"Its language version changes from {before} to {after}. See the changelog's upgrade steps.")
    if zones := changed_zones(change.current.module, change.request.module):
        notes.append(f"It gets new rules for time zones: {abridged(', '.join(zones))}.")
    if not lines and not notes:
        notes.append(_SAME_SOURCE)
    notes += [f"The schedule {id} will start the new version." for id in change.following]
    notes += [f"The schedule {id} keeps the version that it asked for." for id in change.pinned]
    notes += [f"The schedule {id} would fail to start its runs: {why}." for id, why in change.stranded.items()]
    _show_notes(notes)


def _restored_children(change: WorkflowChange) -> list[str]:
    assert change.current is not None
    restored, current = (
        {f"{id.name} {version_text(id)}" for id in specs.pinned_children(spec)}
        for spec in (change.request, change.current)
    )
    return [f"It calls the workflow {each} again." for each in sorted(restored - current)]


def _changed_callees(change: WorkflowChange, plan: DeployPlan) -> list[str]:
    nodes = list(nodes_of(change.request))
    tasks = {call.task_def_id.name for node in nodes for call in task_calls(node)}
    children = {node.run_child_wf.wf_spec_name for node in nodes}
    return [
        *(f"It calls the new signature of the task {each.name}." for each in plan.tasks if each.name in tasks),
        *(
            f"It calls the new {'version of the ' if each.current else ''}workflow {each.name}."
            for each in plan.changes
            if each.is_changed and each.name in children
        ),
    ]


async def _show_needed_workers(client: Client, change: WorkflowChange) -> None:
    """Workers are usually rolled back too, and those of the earlier code do not get calls of a later revision."""
    assert change.current is not None
    restored, current = (
        {call.task_def_id.name: call.task_def_revision for node in nodes_of(spec) for call in task_calls(node)}
        for spec in (change.request, change.current)
    )
    later = sorted(name for name in current if name not in restored or current[name] > max(1, restored[name]))
    if later and (count := len(await specs.live_runs(client, change.name, change.current.id))):
        version = version_text(change.current.id)
        _show_notes(
            [f"Keep a worker with the code of {version} for {_runs(count)}, which may call {', '.join(later)}."]
        )


async def _show_callers(client: Client, changes: Sequence[WorkflowChange], verb: str) -> None:
    replaced = {each.name for each in changes if each.is_changed and each.current is not None}
    with suppress(PermissionDenied):
        found = await specs.callers(client, [each.name for each in changes]) if replaced else {}
        for name, ids in found.items():
            for id in (id for id in ids if id.name in replaced):
                typer.echo(f"{name} keeps calling {id.name} {version_text(id)} until you {verb} {name} too")


def _show_warnings(warnings: Sequence[str]) -> None:
    for warning in warnings:
        typer.secho(printable(f"warning: {warning}"), bold=True)


def _runs(count: int) -> str:
    more = " or more" if count >= specs.COUNTED_RUNS_MAX else ""
    return "1 live run" if count == 1 else f"{count:,}{more} live runs"


def _show_lines(lines: Sequence[str]) -> None:
    for line in lines:
        typer.secho(printable(line.rstrip()), fg=_COLOURS.get(line[:1]))


def _show_notes(notes: Iterable[str]) -> None:
    for note in notes:
        typer.echo(printable(f"  * {note}"))
