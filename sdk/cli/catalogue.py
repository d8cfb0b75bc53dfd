"""The SDK's commands by name, so that `konik` imports only the one that it runs."""

from collections.abc import Callable
from importlib import import_module
from typing import Final

import typer

from konik.api.eager_imports import eager_imports

Definition = typer.Typer | Callable[..., None]
"""A group of commands, or the function of one."""

COMMANDS: Final = {
    "status": "status:status",
    "health": "health:health",
    "new": "new:new",
    "graph": "deploy:graph",
    "schema": "schema:schema",
    "deploy": "deploy:deploy",
    "worker": "worker:worker",
    "migrate": "migrate:migrate",
    "rollback": "deploy:rollback",
    "undeploy": "deploy:undeploy",
    "adopt": "adopt:adopt",
    "start": "start:start",
    "result": "outcomes:result",
    "variables": "outcomes:variables",
    "send": "start:send",
    "interrupt": "start:interrupt",
    "request": "outcomes:request",
    "answer": "forms:answer",
    "assign": "forms:assign",
    "list": "runs:list_runs",
    "find": "runs:find_runs",
    "tail": "runs:tail",
    "steps": "steps:steps",
    "events": "outcomes:events",
    "show": "show:show",
    "record": "show:record_run",
    "abort": "control:abort",
    "terminate": "control:terminate",
    "erase": "control:erase",
    "pause": "control:pause",
    "resume": "control:resume",
    "rescue": "control:rescue",
    "fail": "control:fail",
    "set": "repair:set_variables",
    "rewind": "repair:rewind",
    "rerun": "start:rerun",
    "delete": "control:delete",
    "get": "find:get",
    "search": "find:search",
    "count": "find:count",
    "call": "find:call",
    "backup": "backup:backup",
    "audit": "audit:audit",
    "administrator": "administrator:administrator",
    "rebalance": "partition:rebalance",
    "compact": "compact:compact",
    "backups": "backup:app",
    "bulk": "bulk:app",
    "retention": "retention:app",
    "role": "role:app",
    "export": "export:app",
    "form": "inbox:app",
    "incidents": "incidents:app",
    "leader": "member:leader_app",
    "limit": "limit:app",
    "objects": "objects:app",
    "subscription": "subscription:app",
    "webhook": "webhook:app",
    "member": "member:app",
    "partition": "partition:app",
    "queue": "queue:app",
    "schedule": "schedule:app",
}
"""The module in `commands/` and the attribute that define each command."""


def load(name: str) -> Definition | None:
    """Imports a command. Returns None if the SDK has none of this name."""
    if (location := COMMANDS.get(name)) is None:
        return None
    module, attribute = location.split(":")
    with eager_imports():  # Only the application's own imports follow `-X lazy_imports=all`.
        definition: Definition = getattr(import_module(f"konik.sdk.cli.commands.{module}"), attribute)
    return definition
