"""The commands that control a run, from `konik pause` and `konik abort` to `konik delete` and `konik erase`."""

import shlex
from contextlib import suppress
from typing import Annotated

import typer
from google.protobuf.empty_pb2 import Empty

from konik.api.inputs.documents import parse_json
from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, LHStatus
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import (
    DeleteWfRunRequest,
    RescueThreadRunRequest,
    ResumeWfRunRequest,
    StopWfRunRequest,
)
from konik.api.pb.runs_pb2 import AbortWfRunRequest, SupplyResultRequest, TerminateWfRunRequest
from konik.api.pb.schemas_pb2 import ConvertReportRequest
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.admin.continuous_backup.calls import resume_cluster
from konik.sdk.cli.arguments import Reason, Yes, confirmed
from konik.sdk.cli.commands.migrate import Accept, checked
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.output import printable
from konik.sdk.cli.requests import id_of, method_for
from konik.sdk.cli.run_page.history import has_lost_result, read_history
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError, NotFound, PermissionDenied
from konik.sdk.ids import wf_run_id, wf_run_id_text
from konik.sdk.resources import job_states
from konik.sdk.resources.machine_version import require_history, require_konik
from konik.sdk.resources.runs import Run
from konik.sdk.resources.searches import descendants

Id = Annotated[str, typer.Argument(metavar="RUN", help="The run's id.")]
Thread = Annotated[int, typer.Option(min=0, max=2**31 - 1, help="The thread number. 0 is the main thread.")]
FinalReason = Annotated[str, typer.Option(metavar="TEXT", help="The reason, which becomes the run's failure message.")]


def abort(run: Id, reason: FinalReason = "", server: Server = None, certificates: Certificates = None) -> None:
    """End a run after its `finally` blocks and compensations.

    Aborted is raised at the step where the run waits. Its branches and child workflows are aborted first, and its
    running tasks are told to stop. The command does not wait for that; `konik show RUN --watch` does.
    """
    _end(run, AbortWfRunRequest(wf_run_id=wf_run_id(run), reason=reason), server, certificates)


def terminate(
    run: Id,
    reason: FinalReason = "",
    kill: Annotated[bool, typer.Option("--kill", help="Stop its running tasks as at their timeout.")] = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """End a run at once, without its `finally` blocks and compensations.

    The child workflows that it waits for end too. Running tasks are only told to stop. `--kill` ends those in child
    processes, also after an earlier termination. A thread cannot be killed.
    """
    _end(run, TerminateWfRunRequest(wf_run_id=wf_run_id(run), reason=reason, kill=kill), server, certificates)


def _end(
    id: str, request: AbortWfRunRequest | TerminateWfRunRequest, server: Server, certificates: Certificates
) -> None:
    method, kill = ("AbortWfRun", False) if isinstance(request, AbortWfRunRequest) else ("TerminateWfRun", request.kill)

    async def end(client: Client) -> None:
        run = await existing(client, id)
        if kill:
            await require_konik(client, "--kill")
        is_stopped = run.failure.failure_name in ("aborted", "terminated")
        if run.status in (COMPLETED, ERROR, EXCEPTION) and not (kill and is_stopped):
            typer.echo(f"{id} has already finished with {LHStatus.Name(run.status)}; nothing was changed", err=True)
        else:
            await client.call(method, request, Empty)

    ask_cluster(server, certificates, end)


def pause(
    run: Id, thread: Thread = 0, reason: Reason = "", server: Server = None, certificates: Certificates = None
) -> None:
    """Pause a run and the child workflows that it waits for.

    A running task finishes, and its result is kept. A workflow made with the builder behaves as in LittleHorse: its
    child workflows continue, and an open form is cancelled, which fails that step when the run resumes.
    """
    request = StopWfRunRequest(wf_run_id=wf_run_id(run), thread_run_number=thread, reason=reason)
    ask_cluster(server, certificates, lambda client: _pause_or_resume(client, run, "StopWfRun", request))


def resume(
    run: Annotated[str | None, typer.Argument(metavar="RUN", help="The run's id.")] = None,
    thread: Thread = 0,
    cluster: Annotated[bool, typer.Option("--cluster", help="Resume the cluster after `restore --paused`.")] = False,
    reason: Reason = "",
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Continue a paused run, or a cluster that was restored paused."""
    if cluster == (run is not None):
        raise UsageError("give either a run's id or --cluster")
    if run is None:
        was_paused = ask_cluster(server, certificates, resume_cluster)
        typer.echo("the cluster is resumed" if was_paused else "the cluster was not paused")
        return
    request = ResumeWfRunRequest(wf_run_id=wf_run_id(run), thread_run_number=thread, reason=reason)
    ask_cluster(server, certificates, lambda client: _pause_or_resume(client, run, "ResumeWfRun", request))


async def _pause_or_resume(
    client: Client, id: str, method: str, request: StopWfRunRequest | ResumeWfRunRequest
) -> None:
    """The cluster accepts both for any run, so this says if the run will not continue anyway."""
    await require_history(client, request.reason)
    await client.call(method, request, Empty)
    with suppress(KonikError):  # The command has succeeded, even if the caller may not read the run.
        run = Run[object](client, wf_run_id(id), object)
        if (status := await run.status()) in ("COMPLETED", "ERROR", "EXCEPTION"):
            typer.echo(f"{printable(id)} has finished with {status}", err=True)
        elif await run.is_held():
            typer.echo(f"{printable(id)} still holds a failure. `konik rescue` repeats its failed step", err=True)


def rescue(
    run: Id,
    thread: Thread = 0,
    skip: Annotated[bool, typer.Option("--skip", help="Skip the failed step instead of repeating it.")] = False,
    compensations: Annotated[
        bool, typer.Option("--compensations", help="Repeat the run's failed compensations instead of a step.")
    ] = False,
    result: Annotated[
        str | None,
        typer.Option(metavar="JSON", help="Continue with this value in place of a lost result, and repeat nothing."),
    ] = None,
    accept: Accept = None,
    reason: Reason = "",
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Repeat the failed step of a held or failed run, and continue.

    `konik show` says whether a run can be rescued. After steps in `finally`, it needs --accept cleanup:NAME for each.
    For a running run, it confirms that a lost worker is gone, and repeats that worker's attempts.
    """
    consents = checked(accept)
    if consents and (skip or thread or compensations):
        raise UsageError("--accept rescues the whole run, so it takes none of --skip, --thread and --compensations")
    if compensations and (skip or thread):
        raise UsageError("--compensations repeats all that have failed, so it takes neither --skip nor --thread")
    if result is not None and (skip or compensations or consents):
        raise UsageError("--result continues after the step, so it takes none of --skip, --compensations and --accept")
    if result is not None:
        _require_json(result)
    request = RescueThreadRunRequest(
        wf_run_id=wf_run_id(run), thread_run_number=thread, skip_current_node=skip, reason=reason
    )

    async def send(client: Client) -> None:
        if result is not None:
            await _supply(client, await existing(client, run), thread, result, reason)
        elif consents or compensations:
            whole = Run[object](client, wf_run_id(run), object)
            await whole.rescue(accept=consents, compensations=compensations, reason=reason)
        else:
            await require_history(client, reason)
            await job_states.rescue(client, request)

    ask_cluster(server, certificates, send)
    if compensations:
        typer.echo(f"The compensations have started. `konik show {shlex.quote(run)}` has their outcomes.")


def _require_json(result: str) -> None:
    """The cluster's refusal would name a request's body, and not the option."""
    try:
        parse_json(result)
    except ValueError as error:
        raise UsageError(f"""--result: {error}. A string needs double quotes, as in --result '"text"'""") from None


async def _supply(client: Client, run: WfRun, thread: int, json: str, reason: str) -> None:
    """The cluster converts the JSON for the code that waits for it. Thread 0 stands for any one thread."""
    held = [each for each in (await read_history(client, run)).node_runs if has_lost_result(each)]
    steps = [each for each in held if each.id.thread_run_number == thread] or ([] if thread else held)
    if not steps:
        raise UsageError(f"{'that thread' if thread else 'the run'} is not held at a lost result")
    if len(steps) > 1:
        numbers = ", ".join(str(each.id.thread_run_number) for each in steps)
        raise UsageError(f"several results are lost. Name one of these threads with --thread: {numbers}")
    call = await client.call("GetTaskRun", steps[0].task.task_run_id, TaskRun)
    given = ConvertReportRequest(task_run_id=call.id, name=call.task_def_id.name, json=json)
    value = (await client.call("ConvertReport", given, ReportTaskRun)).output
    await client.call("SupplyResult", SupplyResultRequest(task_run_id=call.id, result=value, reason=reason), Empty)


def fail(run: Id, reason: Reason = "", server: Server = None, certificates: Certificates = None) -> None:
    """Let a held run fail now, with its `finally` blocks and compensations.

    The command does not wait for them; `konik show RUN --watch` does.
    """
    ask_cluster(server, certificates, lambda client: Run[object](client, wf_run_id(run), object).fail(reason))


def delete(
    what: Annotated[
        list[str], typer.Argument(metavar="RUN | KIND ID…", help="A run, or a kind and an id: taskDef greet.")
    ],
    yes: Yes = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Permanently delete a run with its history, or another object.

    The child workflows that the run awaits go too, unless they have a retention of their own.
    """
    if len(what) == 1:
        found = ask_cluster(server, certificates, lambda client: existing(client, what[0]))
        if yes or confirmed(f"permanently delete {what[0]}, a run of {found.wf_spec_id.name}?"):
            ask_cluster(server, certificates, lambda client: _delete_run(client, found.id))
        return
    method = method_for("Delete", what[0])
    request = id_of(method, what[1:])
    if yes or confirmed(f"permanently delete {' '.join(what)}?"):
        ask_cluster(server, certificates, lambda client: client.call(method.name, request, Empty))


def erase(run: Id, yes: Yes = False, server: Server = None, certificates: Certificates = None) -> None:
    """Permanently remove every value of a finished run and its child workflows.

    Its id, its steps and who did what stay. So do the booleans and choices of answers, unless a guest or the run's
    starter gave them. It lists the events and deliveries that stay at the run's keys for another run.
    """
    if not yes and not confirmed(f"permanently erase the values of {printable(run)} and its child workflows?"):
        return
    for kept in ask_cluster(server, certificates, lambda client: Run[object](client, wf_run_id(run), object).erase()):
        event, key = printable(kept.event), printable(shlex.quote(kept.key))
        if kept.has_events:
            typer.echo(f"kept for another run: the events {event} at the key {key}")
            typer.echo(f"  to remove them, run this once for each: konik delete correlatedEvent {key} {event}")
        for delivery in kept.failed_deliveries:
            typer.echo(f"kept for another run: the failed delivery {delivery} of {event} at the key {key}")
            typer.echo("  to remove it, abort its incident: see `konik incidents`")


async def _delete_run(client: Client, id: WfRunId) -> None:
    """Names each child that stays, because it was spawned, or has a retention or a failed compensation."""
    children = [child async for child in descendants(client, id)]
    await client.call("DeleteWfRun", DeleteWfRunRequest(id=id), Empty)
    for child in children:
        with suppress(NotFound, PermissionDenied):
            await client.get_wf_run(child)
            typer.echo(f"the child workflow {printable(wf_run_id_text(child))} still exists", err=True)


async def existing(client: Client, id: str) -> WfRun:
    """The run with this id. Raises UsageError if there is none."""
    try:
        return await client.get_wf_run(id)
    except NotFound as error:
        raise UsageError(f"there is no run {id}") from error
