"""Writes docs/reference/ from the code: what programs import, what shells type, what can be set, and every call.

`make docs` runs it; a test compares.
"""

import functools
import inspect
import os
import re
import textwrap
import typing
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any

from pydantic import BaseModel
from pydantic_core import PydanticUndefined
from typer.main import get_command

import konik.sdk
import konik.testing
from konik.cluster.config import Config
from konik.sdk.cli.main import app
from konik.sdk.options import spelled_out

ROOT = Path(__file__).parents[1]
DIRECTORY = ROOT / "docs" / "reference"
PROTO = ROOT / "api" / "proto" / "konik" / "v1"
SERVICES = {
    "littlehorse.LittleHorse": (
        "service.proto",
        "LittleHorse's API. `konik call METHOD FIELD=VALUE …` calls a method.",
    ),
    "konik.v1.Overview": ("overview.proto", "Serves [the console](../console.md) and other user interfaces."),
    "konik.v1.Runs": ("runs.proto", "Waits for runs, sends them requests, ends them, and lists their threads."),
    "konik.v1.Schedules": ("schedule_control.proto", "Controls [schedules](../guides/schedule.md)."),
    "konik.v1.Limits": ("limits.proto", "Declares, changes and shows [limits](../guides/limits.md)."),
    "konik.v1.Changes": ("changes.proto", "Serves [the change feed](../guides/changes.md)."),
    "konik.v1.Streams": ("streams.proto", "Reads [streams](../guides/streams.md)."),
    "konik.v1.Worker": ("worker.proto", "Serves the workers of Konik's SDK, over gRPC only."),
    "konik.v1.Cluster": ("cluster.proto", "Operates the cluster. All methods except `Status` need an administrator."),
    "konik.v1.Splits": ("splits.proto", "Splits [partitions](../partitions.md). Its methods are for administrators."),
}
"""The file and the description of each service."""
HEAD = "<!-- `make docs` writes this page from the code. -->\n\n"
PARAMETER_CHARACTERS_MAX = 400

GROUPS: dict[str, tuple[str, ...]] = {
    "Workflows": ("workflow", "WorkflowFunction", "Event", "WorkflowEvent", "Failure", "ask", "reminder", "Reminder")
    + ("sleep", "wait_until", "timeout", "parallel", "first", "spawn", "interrupt", "undo", "run_id", "Request"),
    "Tasks and workers": ("task", "Task", "task_context", "TaskContext", "Worker", "TaskException", "Var"),
    "Clients": ("Client", "SyncClient", "Run", "SyncRun", "WithOptions", "Published", "from_environment"),
    "Schedules": ("Repeated", "SCHEDULED_TIME", "Schedule", "SyncSchedule", "ScheduleStatus", "Firing"),
    "Values": ("convert", "struct", "to_value", "from_value", "wf_run_id", "wf_run_id_text", "task_run_id_text"),
    "Limits": ("Limit", "Rate", "Permit", "RetryAfter", "LimitStatus", "LimitKeyStatus"),
    "Streams, interceptors and completion": (
        "Stream",
        "StreamReader",
        "SyncStreamReader",
        "Interceptor",
        "CompleteLater",
    ),
    "Large and secret values": ("Stored", "Sealed", "configure_values", "collect_objects"),
    "The change feed": ("Change", "SyncChange", "SubscriptionStatus"),
    "The builder": ("Workflow", "ThreadBuilder"),
}
"""The sections of the SDK's page. Errors and all other names get sections of their own."""

INTEGRATIONS = (
    "konik.sdk.agents",
    "konik.sdk.agents.pydantic_ai",
    "konik.sdk.agents.openai_agents",
    "konik.sdk.agents.langgraph",
    "konik.sdk.outbox.sqlalchemy",
    "konik.sdk.outbox.django",
)
"""The public modules that `konik.sdk` does not import."""


def sdk() -> str:
    """Every public name of the SDK and of the test kit."""
    named = {name for names in GROUPS.values() for name in names}
    errors = [name for name in konik.sdk.__all__ if _is_error(getattr(konik.sdk, name)) and name not in named]
    named |= set(errors)
    groups = GROUPS | {
        "Errors": tuple(errors),
        "The API's own types": tuple(n for n in konik.sdk.__all__ if n not in named),
    }
    text = f"{HEAD}# The SDK\n\nAll of this is in `konik.sdk`, unless its section names another module.\n"
    for title, names in groups.items():
        text += f"\n## {title}\n" + "".join(_described(name, getattr(konik.sdk, name)) for name in names)
    for module in map(import_module, INTEGRATIONS):
        text += f"\n## {module.__name__}\n" + "".join(
            _described(name, getattr(module, name)) for name in module.__all__
        )
    text += "\n## Tests: konik.testing\n"
    return text + "".join(_described(name, getattr(konik.testing, name)) for name in konik.testing.__all__)


def _is_error(found: object) -> bool:
    return inspect.isclass(found) and issubclass(found, BaseException)


def _described(name: str, found: Any) -> str:
    if name in konik.sdk.model.__all__:
        explained = re.search(rf"`{name}`: (.*?)(?:\n\n|\Z)", inspect.getdoc(konik.sdk.model) or "", re.DOTALL)
        assert explained is not None, name
        said = explained[1].replace("\n", " ")
        return f"\n### {name}\n\n{said[0].upper()}{said[1:]}\n"
    text = f"\n### {name}\n\n{_signature(name, found)}{_markdown(found)}\n"
    if inspect.isclass(found) and not _is_error(found):
        for member, value in _members(found).items():
            is_read = isinstance(value, property | functools.cached_property)
            if not member.startswith("_") and (is_read or inspect.isroutine(getattr(found, member))):
                value = value if is_read else getattr(found, member)
                written = member if is_read else f"{member}{_arguments(getattr(found, member))}"
                text += f"\n* `{written}`: {textwrap.indent(_markdown(value), '  ').lstrip()}\n"
    return text


def _members(cls: type) -> dict[str, Any]:
    """The members of a class, including those that it inherits from Konik's classes."""
    bases = [base for base in reversed(cls.__mro__) if base.__module__.startswith("konik.")]
    return {name: value for base in bases for name, value in vars(base).items()}


def _signature(name: str, found: Any) -> str:
    if not callable(found) or _is_error(found):
        return ""
    return f"```python\n{name}{_arguments(found)}\n```\n\n"


def _arguments(of: Any) -> str:
    """As one would write them, without the types of what is not for users."""
    overloads = typing.get_overloads(of) if inspect.isfunction(of) else []
    signature = spelled_out(inspect.signature(overloads[-1] if overloads else of))
    kept = [_named(each) for name, each in signature.parameters.items() if name != "self"]
    text = str(signature.replace(parameters=kept))
    text = re.sub(r"\b(?:konik\.[\w.]+|collections\.abc|typing|datetime|types)\.|~", "", text).replace("'", "")
    text = re.sub(r"<(?:function <lambda>|[^<>]*) at 0x[0-9a-f]+>", "...", text)
    return text.removesuffix(" -> None") if inspect.isclass(of) else text


class _Environment:
    def __repr__(self) -> str:
        return "os.environ"


def _named(parameter: inspect.Parameter) -> inspect.Parameter:
    """Without what shows more of itself than its name: enums of the API their address, the environment all it has."""
    if parameter.default is os.environ:
        parameter = parameter.replace(default=_Environment())
    if len(str(parameter)) > PARAMETER_CHARACTERS_MAX:  # A framework's alias, written out.
        parameter = parameter.replace(annotation=parameter.empty)
    enum = getattr(parameter.annotation, "DESCRIPTOR", None)
    return parameter if enum is None else parameter.replace(annotation=enum.name)


def _markdown(found: Any) -> str:
    """A docstring, in which indented paragraphs are examples."""
    paragraphs = re.split(r"\n\n(?=\S)|\n\n(?=    )", inspect.getdoc(found) or "")
    text = ""
    for each in paragraphs:
        is_code = each.startswith("    ")
        joined = text.endswith("```") and is_code  # a blank line within an example
        text = text.removesuffix("\n```") if joined else text
        text += "\n\n" if text else ""
        text += ("" if joined else "```python\n") + textwrap.dedent(each).rstrip() + "\n```" if is_code else each
    return text


def command_line() -> str:
    """Every command, with its arguments and options."""
    text = f"{HEAD}# The command line\n\n`konik --install-completion` installs completion for your shell.\n"
    text += "\nEvery command that calls a cluster takes these options:\n\n"
    status = dict(_commands(get_command(app), ()))["status",]
    text += "".join(f"* `--{each.name}` {each.help}\n" for each in status.params if each.name in COMMON)
    for path, command in _commands(get_command(app), ("konik",)):
        usage = " ".join(_usage(each) for each in command.params if each.param_type_name == "argument")
        text += f"\n## {' '.join(path)}\n\n```text\n{' '.join(path)} {usage}".rstrip() + "\n```\n"
        text += f"\n{inspect.cleandoc(command.help or '')}\n\n"
        for each in command.params:
            if each.param_type_name == "option" and each.name not in ("help", *COMMON) and not each.hidden:
                text += f"* `{', '.join(each.opts)}` {each.help or ''}\n"
            elif each.param_type_name == "argument" and each.help:
                text += f"* {_usage(each)}: {each.help}\n"
    return text


COMMON = ("server", "certificates")


def _usage(argument: Any) -> str:
    name = argument.metavar or argument.name.upper()
    return name if argument.required or name.startswith("[") else f"[{name}]"


def _commands(command: Any, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], Any]]:
    if not hasattr(command, "list_commands"):
        yield path, command
        return
    for name in sorted(command.list_commands(None)):
        yield from _commands(command.get_command(None, name), (*path, name))


def settings() -> str:
    """What a node's configuration may hold, and where clients find a cluster."""
    text = f"{HEAD}# Settings\n\n## Of a node\n\n"
    text += (
        "In its TOML file, or as a variable: `KONIK_CHECKPOINT_SECONDS=30`.\n\n| setting | default | |\n|---|---|---|\n"
    )
    text += "".join(_settings(Config))
    environment = inspect.getdoc(konik.sdk.client.environment) or ""
    return f"{text}\n## Of clients, workers and the command line\n\n{environment}\n"


def _settings(of: type[BaseModel], prefix: str = "") -> Iterator[str]:
    for name, field in of.model_fields.items():
        default = "" if field.default is PydanticUndefined or field.default is None else f"`{field.default}`"
        yield f"| `{prefix}{name}` | {default} | {field.description or ''} |\n"
        for nested in _models(field.annotation):
            yield from _settings(nested, f"{prefix}{name}.{'NAME.' if 'dict' in str(field.annotation) else ''}")


def _models(annotation: Any) -> list[type[BaseModel]]:
    if inspect.isclass(annotation) and issubclass(annotation, BaseModel):
        return [annotation]
    return [found for each in typing.get_args(annotation) for found in _models(each)]


def calls() -> str:
    """Lists the methods of the API, each with its comment in the contract."""
    text = f"{HEAD}# Calls\n\nEvery node serves these methods over gRPC and [over HTTP](../http.md)."
    text += " The services in `konik.v1` are Konik's additions to LittleHorse's API."
    pattern = r"((?:^  //[^\n]*\n)*)^  rpc (\w+)\((?:stream )?([\w.]+)\) returns \((?:stream )?([\w.]+)\)"
    for service, (file, about) in SERVICES.items():
        text += f"\n\n## {service}\n\n{about}\n"
        for comment, name, takes, gives in re.findall(pattern, (PROTO / file).read_text(), re.MULTILINE):
            said = " ".join(line.strip().removeprefix("//").strip() for line in comment.splitlines())
            taken, given = takes.rpartition(".")[2], gives.rpartition(".")[2]
            text += f"\n* `{name}`, {taken} → {given}: {said or 'As its name says.'}"
    return f"{text}\n"


PAGES = {"sdk": sdk, "command-line": command_line, "settings": settings, "calls": calls}


def main() -> None:
    DIRECTORY.mkdir(exist_ok=True)
    for name, page in PAGES.items():
        (DIRECTORY / f"{name}.md").write_text(page())


if __name__ == "__main__":
    main()
