"""`konik worker` runs the tasks of the modules that it is given, and relays their outbox."""

import asyncio
import os
import re
import sys
from collections.abc import Callable, Coroutine, Sequence
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum
from functools import partial
from pathlib import Path
from typing import Annotated, Any

import typer
lazy from django.apps import apps

from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.webhooks_pb2 import PutWebhookRequest
from konik.sdk.cli import django_project, loader
from konik.sdk.cli.arguments import duration
from konik.sdk.cli.connection import Certificates, Server, ask
from konik.sdk.cli.errors import UsageError, as_usage_error
from konik.sdk.cli.output import log_to_stderr
from konik.sdk.client import environment
from konik.sdk.client.async_client import Client
from konik.sdk.client.deployment import families
from konik.sdk.errors import DeployError, PermissionDenied, RequestError
from konik.sdk.language.interceptors import Interceptor
from konik.sdk.language.tasks import Task
from konik.sdk.logs import logger
from konik.sdk.outbox.base import BaseOutbox
from konik.sdk.registration import webhooks
from konik.sdk.registration.specs import latest_version
from konik.sdk.registration.tasks import is_stub
from konik.sdk.registration.workflows import register_workflows
from konik.sdk.resources.machine_version import await_upgrade, is_upgrading
from konik.sdk.worker.processes.application import Served
from konik.sdk.worker.signals import SIGNALS
from konik.sdk.worker.worker import CLOSING_S, LAST_REPORTS_S, Worker
from konik.sdk.workflow_function import WorkflowFunction
lazy from konik.sdk.cli.reloader import run_reloading
lazy from konik.sdk.outbox.django import Outbox
lazy from konik.sdk.worker.django import DjangoConnections
lazy from konik.sdk.worker.processes import init_process


class Level(StrEnum):
    DEBUG = "debug"
    INFO = "info"
    WARNING = "warning"
    ERROR = "error"


log = logger(__name__)


@dataclass(frozen=True)
class _Options:
    """The command's options. They are pickled for --reload and --processes."""

    places: list[str]
    of_worker: dict[str, Any]
    interceptors: list[str]
    registers: bool
    deploys: bool
    relays: bool
    log_level: Level
    server: str | None
    certificates: Path | None


def _size(text: str) -> int:
    """A unit is required, because other queues read a bare number as kilobytes or as megabytes."""
    if (found := re.fullmatch(r"(\d+(?:\.\d+)?) ?([KMG])(I?)B?", text.upper())) is None or not float(found[1]):
        raise typer.BadParameter(f"{text!r} is not a size; write one with its unit, such as 500MB or 2GiB")
    return int(float(found[1]) * (1024 if found[3] else 1000) ** ("KMG".index(found[2]) + 1))


def worker(
    places: Annotated[
        list[str],
        typer.Argument(
            metavar="MODULE[:NAME]…", help="Modules, files or folders, such as `shop.orders`, `orders.py:buy` or `.`."
        ),
    ],
    processes: Annotated[
        int | None, typer.Option(min=1, help="Run plain functions in this many child processes, instead of threads.")
    ] = None,
    preload: Annotated[
        bool,
        typer.Option(help="Fork the children after one import. They share its memory, and copy its random generators."),
    ] = False,
    max_attempts_per_child: Annotated[
        int | None, typer.Option(min=1, help="Replace a child process after this many attempts.")
    ] = None,
    max_memory_per_child: Annotated[
        int | None,
        typer.Option(
            parser=_size, metavar="SIZE", help="Replace a child that an attempt leaves larger, such as 500MB."
        ),
    ] = None,
    concurrency: Annotated[
        int | None,
        typer.Option(min=1, help="The most attempts of each task at once (default: 8, or --processes if more)."),
    ] = None,
    concurrency_in_all: Annotated[
        int | None, typer.Option(min=1, help="The most attempts of all tasks together (default: no limit).")
    ] = None,
    queue: Annotated[
        list[str] | None,
        typer.Option(metavar="NAME", help="Serve all tasks in this queue, instead of each in its own. Repeatable."),
    ] = None,
    port: Annotated[int | None, typer.Option(min=1, max=65_535, help="Serve /ready and /metrics on this port.")] = None,
    grace: Annotated[float, duration(help="How long running attempts may take after Ctrl-C or SIGTERM.")] = 20.0,
    abandon_at_timeout: Annotated[
        bool, typer.Option("--abandon-at-timeout", help="Retry at a timeout, without waiting for the attempt's thread.")
    ] = False,
    until_empty: Annotated[
        bool, typer.Option("--until-empty", help="Exit when no call waits in the worker's queues.")
    ] = False,
    worker_id: Annotated[
        str | None,
        typer.Option("--id", metavar="NAME", help="The worker's name (default: host, process and a suffix)."),
    ] = None,
    version: Annotated[
        str | None, typer.Option("--version", metavar="TEXT", help="The code's version, which each attempt records.")
    ] = None,
    interceptor: Annotated[
        list[str] | None,
        typer.Option(metavar="MODULE:NAME", help="An Interceptor, or its class, to surround each attempt. Repeatable."),
    ] = None,
    register: Annotated[
        bool, typer.Option(help="Make new workflow code current at the start, if a deploy would accept it.")
    ] = True,
    outbox: Annotated[bool, typer.Option(help="Relay the modules' outboxes, or else the Django project's.")] = True,
    reload: Annotated[
        bool,
        typer.Option(
            "--reload",
            help="For development: restart and deploy whenever a Python file changes. Needs the `reload` extra.",
        ),
    ] = False,
    log_level: Annotated[Level, typer.Option(help="Applies unless the modules configure logging.")] = Level.INFO,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Run the tasks of modules and their workflows, until Ctrl-C.

    SIGTERM ends it too. In a Django project, it loads the settings that DJANGO_SETTINGS_MODULE or manage.py names,
    manages the tasks' database connections, and also runs the tasks of Django's tasks framework.
    """
    if processes is None and (max_attempts_per_child or max_memory_per_child or preload):
        raise UsageError("--preload, --max-attempts-per-child and --max-memory-per-child need --processes")
    if sys.platform == "linux" and os.getpid() == 1:
        init_process.continue_in_child()
    of_worker = {
        "processes": processes,
        "preload": preload,
        "max_attempts_per_child": max_attempts_per_child,
        "max_memory_per_child": max_memory_per_child,
        "abandon_at_timeout": abandon_at_timeout,
        "until_empty": until_empty,
        "concurrency": concurrency,
        "concurrency_in_all": concurrency_in_all,
        "queues": queue or None,
        "port": port,
        "grace_s": grace,
        "worker_id": worker_id,
        "version": version,
    }
    options = _Options(places, of_worker, interceptor or [], register, reload, outbox, log_level, server, certificates)
    with suppress(KeyboardInterrupt):
        if reload:
            run_reloading(partial(_work, options), loader.folders_of(places), grace + LAST_REPORTS_S + CLOSING_S)
        else:
            _work(options)


async def _register(client: Client, workflows: Sequence[WorkflowFunction[..., Any]], options: _Options) -> None:
    if options.deploys:
        # Registering would not bring back the code of an edit that was undone, also in a child.
        await client.deploy(*families.in_order(workflows))
        return
    for group in families.groups(workflows):
        try:
            await register_workflows(client, [each.compiled for each in group])
        except PermissionDenied as error:
            log.info("this worker may not register workflows, so it leaves them to `konik deploy`: %s", error.message)
        except DeployError as error:
            raise DeployError(f"{error}\nTo start this worker before that deploy, pass --no-register") from None


async def _register_webhooks(client: Client, routes: Sequence[PutWebhookRequest]) -> None:
    """Includes those whose events only other workflows use. The worker's tasks need none of them."""
    try:
        await webhooks.register(client, routes)
    except RequestError as error:
        log.warning("this worker leaves its webhooks to `konik deploy`: %s", error.message)


async def _current_versions(client: Client, workflows: Sequence[WorkflowFunction[..., Any]]) -> list[WfSpecId | None]:
    specs = [await latest_version(client, workflow.name) for workflow in families.in_order(workflows)]
    return [None if spec is None else spec.id for spec in specs]


async def _register_after_upgrade(
    client: Client, workflows: Sequence[WorkflowFunction[..., Any]], before: list[WfSpecId | None], options: _Options
) -> None:
    """The upgrade can take days, and the worker must not undo a deploy or a rollback of that time."""
    await await_upgrade(client)
    if await _current_versions(client, workflows) == before:
        await _register(client, workflows, options)
    else:
        typer.echo("the workflows are not registered, because a deploy has changed one since this worker started")


def _load(options: _Options) -> tuple[list[loader.Loaded], list[WorkflowFunction[..., Any]], Served]:
    """Imports the application, and configures logging unless the application does."""
    found = [loader.load(place) for place in options.places]
    workflows = _unique([each for place in found for each in place.served(WorkflowFunction)])
    loader.require_distinct(workflows)
    named = [each for place in found for each in place.served(Task)]
    named += _django_tasks(options)
    tasks = list({(x.name, x.function): x for x in (*named, *(x for each in workflows for x in each.tasks))}.values())
    interceptors = [*_django_interceptors(), *map(_interceptor, options.interceptors)]
    log_to_stderr(options.log_level.name)
    return found, workflows, Served(tasks, interceptors)


def _load_in_child(options: _Options, folder: Path) -> Served:
    os.chdir(folder)  # The worker's import may have left it.
    _, _, (tasks, interceptors) = _load(options)
    return Served([x for x in tasks if not is_stub(x)], interceptors)


def _work(options: _Options) -> None:
    load_in_child = partial(_load_in_child, options, Path.cwd())
    found, workflows, (tasks, interceptors) = _load(options)
    declared, tasks = [x.name for x in tasks if is_stub(x)], [x for x in tasks if not is_stub(x)]
    outboxes = _outboxes(found) if options.relays else []
    events = [event for place in found for event in place.events_with_webhooks()] if options.registers else []
    routes = webhooks.requests_of(events, is_deploy=options.deploys)
    if not tasks and not outboxes:
        raise UsageError(
            f"{', '.join(options.places)} has no task with a body and no outbox; write @task above a function, "
            "or name a folder, such as `.`, to search it"
        )
    if not tasks and options.of_worker["port"]:
        raise UsageError("--port reports on tasks, and this worker only relays an outbox; leave it out")
    if not tasks and options.of_worker["until_empty"]:
        raise UsageError(
            "--until-empty watches the queues of tasks, and this worker only relays an outbox; leave it out"
        )

    async def serve(client: Client) -> None:
        worker = Worker(client, tasks, interceptors=interceptors, **options.of_worker) if tasks else None
        if worker is not None:
            await worker.register()  # This waits for a cluster that is not up yet.
            await worker._start_children(load_in_child)  # pyright: ignore[reportPrivateUsage]
        registration = None
        if options.registers and workflows:
            if await is_upgrading(client):
                typer.echo("the workflows are registered once the cluster's upgrade is finished")
                before = await _current_versions(client, workflows)
                registration = partial(_register_after_upgrade, client, workflows, before, options)
            else:
                await _register(client, workflows, options)
        await _register_webhooks(client, routes)
        doing = [f"working on {', '.join(x.name for x in tasks)}"] if tasks else []
        if outboxes:
            doing.append("relaying the outbox")
        if declared:
            doing.append(f"leaving {', '.join(declared)} (only declared) to other workers")
        typer.echo(f"{'; '.join(doing)}; stop it with Ctrl-C")
        await _run(client, worker, outboxes, registration)

    ask(options.server, options.certificates, serve)


async def _run(
    client: Client,
    worker: Worker | None,
    outboxes: Sequence[BaseOutbox],
    registration: Callable[[], Coroutine[Any, Any, None]] | None,
) -> None:
    """The relays stop last, since the tasks that finish meanwhile may add rows."""
    try:
        async with asyncio.TaskGroup() as group:
            background = [group.create_task(outbox.relay(client)) for outbox in outboxes]
            if registration is not None:
                background.append(group.create_task(registration()))
            await (_until_signalled() if worker is None else worker.run())
            for task in background:
                task.cancel()
    except ExceptionGroup as failures:
        raise failures.exceptions[0] from None


async def _until_signalled() -> None:
    loop, stopped = asyncio.get_running_loop(), asyncio.Event()

    def stop() -> None:
        loop.call_soon_threadsafe(stopped.set)

    with SIGNALS.stopping(stop, CLOSING_S):
        await stopped.wait()


def _unique(items: list[Any]) -> list[Any]:
    return list({id(each): each for each in items}.values())


def _outboxes(found: Sequence[loader.Loaded]) -> list[BaseOutbox]:
    outboxes = _unique([each for place in found for each in place.globals(BaseOutbox)])
    if not outboxes and django_project.is_set_up():
        return [Outbox()] if apps.is_installed(Outbox.__module__) else []
    return outboxes


def _django_tasks(options: _Options) -> list[Task[Any]]:
    """The backend connects as the environment says, and must reach this worker's cluster."""
    if tasks := django_project.framework_tasks(options.of_worker["queues"]):
        given = {environment.SERVERS: options.server, environment.CERTIFICATES: options.certificates}
        os.environ.update({name: str(value) for name, value in given.items() if value})
    return tasks


def _django_interceptors() -> list[Interceptor]:
    if not django_project.is_set_up():
        return []

    return [DjangoConnections()]


def _interceptor(where: str) -> Interceptor:
    found = loader.load(where).named()
    if isinstance(found, type) and issubclass(found, Interceptor):
        with as_usage_error(TypeError, about=f"--interceptor {where} needs arguments, so name an instance instead"):
            return found()
    if not isinstance(found, Interceptor):
        raise UsageError(f"--interceptor {where} is not an Interceptor; write MODULE:NAME, such as monitoring:Sentry")
    return found
