"""Writes docs/reference/ from the code: what programs import, what shells type, what can be set, and every call.

`make docs` runs it; a test compares.
"""

import functools
import inspect
import os
import re
import textwrap
import typing
from annotationlib import Format, call_evaluate_function, get_annotations
from collections import Counter
from collections.abc import Iterable, Iterator
from importlib import import_module
from pathlib import Path
from typing import Any

from google.protobuf.internal.enum_type_wrapper import EnumTypeWrapper
from pydantic import BaseModel
from pydantic_core import PydanticUndefined
from typer.main import get_command

import konik.sdk
import konik.sdk.builder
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
    "konik.v1.Starts": ("starts.proto", "Starts many runs with one request."),
    "konik.v1.Schedules": ("schedule_control.proto", "Controls [schedules](../guides/schedule.md)."),
    "konik.v1.Forms": ("forms.proto", "Serves [inboxes](../guides/inbox.md)."),
    "konik.v1.Exports": ("exports.proto", "Writes [exports](exports.md) for the console."),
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

GROUPS = {
    "Define tasks and workflows": (
        "task Task workflow WorkflowFunction Failure TaskFailed ChildNotStarted InvalidChildId Aborted"
    ),
    "Wait in a workflow": "sleep Event Webhook wait_until timeout Calendar",
    "Ask a person": "ask Answer Assignment reminder reassign started_by File",
    "Control a workflow's flow": "parallel first spawn undo restart run_id stage",
    "Talk to a running workflow": "interrupt Request WorkflowEvent",
    "Inside a task": "task_context TaskContext RetryAfter CompleteLater Stream",
    "Limit concurrency and rates": "Limit Rate",
    "Start and control runs": "Client SyncClient from_environment Run SyncRun RunFailed StartsFailed",
    "Start runs on a schedule": "Schedule SyncSchedule SCHEDULED_TIME",
    "Run tasks": "Worker Interceptor",
    "Hide, store and convert values": (
        "Var Masked reveal Words Sealed Stored configure_values collect_objects convert"
    ),
}
"""The names that an application uses, by purpose. The other names of `konik.sdk` are on the pages below."""

LITTLEHORSE = "TaskException struct to_value from_value wf_run_id wf_run_id_text task_run_id_text".split()
"""The names of `konik.sdk` that only serve LittleHorse's API, besides those of the builder and of `konik.sdk.model`."""

LITTLEHORSE_METHODS = """
    run_wf get_wf_run put_external_event put_correlated_event put_wf_spec put_task_def put_struct_def
    put_external_event_def put_workflow_event_def register_task_worker report_task
""".split()
"""The methods of `Client` that each make one call of LittleHorse's API."""


KIT_TWINS: dict[type, type] = {
    konik.testing.Cluster: konik.sdk.Client,
    konik.testing.Run: konik.sdk.Run,
    konik.testing.Schedule: konik.sdk.Schedule,
}
"""The async class from which each class of the test kit derives methods."""

INTEGRATIONS = (
    "konik.sdk.agents",
    "konik.sdk.agents.pydantic_ai",
    "konik.sdk.agents.openai_agents",
    "konik.sdk.agents.langgraph",
    "konik.sdk.outbox.sqlalchemy",
    "konik.sdk.outbox.django",
    "konik.sdk.django",
)
"""The public modules that `konik.sdk` does not import."""


def sdk() -> str:
    """The names that an application uses."""
    text = f"{HEAD}# The SDK\n\nImport these names from `konik.sdk`. Other pages describe its [errors](errors.md), the"
    text += " [objects that its calls return](results.md), the [builder](builder.md), the"
    text += " [integrations](integrations.md) and the [test kit](testing.md).\n"
    return text + "".join(_section(title, konik.sdk, names.split()) for title, names in GROUPS.items())


def errors() -> str:
    """The SDK's exceptions."""
    text = f"{HEAD}# Errors\n\nImport these classes from `konik.sdk`. [The SDK](sdk.md) has the exceptions that"
    text += " workflows and tasks raise and catch, `RunFailed` and `StartsFailed`.\n"
    found = [name for name in _other_names() if _is_error(getattr(konik.sdk, name))]
    of_requests = [name for name in found if issubclass(getattr(konik.sdk, name), konik.sdk.RequestError)]
    others = [name for name in found if name not in of_requests]
    text += _section("Errors of calls to the cluster", konik.sdk, of_requests)
    return text + _section("Other errors", konik.sdk, others)


def results() -> str:
    """The classes that an application names only in annotations."""
    text = f"{HEAD}# Results\n\nThe functions and methods of [the SDK](sdk.md) return or take these objects."
    text += " To annotate one, import its class from `konik.sdk`.\n"
    found = [name for name in _other_names() if not _is_error(getattr(konik.sdk, name))]
    return _abridged(text + _section("Classes", konik.sdk, found))


def builder() -> str:
    """The builder, and the other names that serve LittleHorse's API."""
    text = f"{HEAD}# The builder and LittleHorse's API\n\nA `@workflow` function needs none of these names."
    text += " They serve programs that [come from LittleHorse](../guides/from-littlehorse.md).\n"
    text += _section("konik.sdk.builder", konik.sdk.builder, ["Workflow", "ThreadBuilder"])
    text += _section("konik.sdk.model", konik.sdk.model, konik.sdk.model.__all__)
    text += _section("konik.sdk", konik.sdk, LITTLEHORSE)
    methods = "".join(_member(konik.sdk.Client, name) for name in LITTLEHORSE_METHODS)
    return _abridged(f"{text}\n## Methods of Client\n{methods}")


def integrations() -> str:
    """The adapters for agents, the outboxes and the backend for Django's tasks."""
    text = f"{HEAD}# Integrations\n\nImport these names from the module that their section names.\n"
    modules = map(import_module, INTEGRATIONS)
    return text + "".join(_section(module.__name__, module, module.__all__) for module in modules)


def testing() -> str:
    """The test kit."""
    text = f"{HEAD}# The test kit\n\nThese names run workflows in a test, as [the guide](../guides/testing.md) shows.\n"
    return text + _section("konik.testing", konik.testing, konik.testing.__all__)


def _other_names() -> list[str]:
    """The names of `konik.sdk` that are neither on its main page nor on the builder's."""
    shown = " ".join(GROUPS.values()).split() + LITTLEHORSE + konik.sdk.builder.__all__ + konik.sdk.model.__all__
    return [name for name in konik.sdk.__all__ if name not in shown]


def _abridged(page: str) -> str:
    """Keeps only the first paragraph about each method, and says so after the page's introduction."""
    title, _, rest = page.partition("\n## ")
    short = re.sub(r"(?:\n\n?  \S[^\n]*(?:\n  [^\n]*)*)", lambda found: found[0] * (found[0][1] != "\n"), rest)
    return f"{title.rstrip()} `help()` has the details of each method.\n\n## {short}"


def _section(title: str, module: object, names: Iterable[str]) -> str:
    return f"\n## {title}\n" + "".join(_described(name, getattr(module, name)) for name in names)


def _is_error(found: object) -> bool:
    return inspect.isclass(found) and issubclass(found, BaseException)


def _described(name: str, found: Any) -> str:
    if name in konik.sdk.model.__all__:
        explained = re.search(rf"`{name}`: (.*?)(?:\n\n|\Z)", inspect.getdoc(konik.sdk.model) or "", re.DOTALL)
        assert explained is not None, name
        said = explained[1].replace("\n", " ")
        return f"\n### {name}\n\n{said[0].upper()}{said[1:]}\n"
    if not (inspect.isclass(found) or inspect.isroutine(found)):
        return f"\n### {name}\n\n{_of_constant(name)}\n"
    text = f"\n### {name}\n\n{_signature(name, found)}{_markdown(found)}\n"
    if inspect.isclass(found) and not _is_error(found):
        text += _members(found)
    return text


def _of_constant(name: str) -> str:
    """The docstring below a constant or a type alias. `inspect` would give that of its class."""
    (module,) = re.findall(rf"from (\S+) import {name} as", inspect.getsource(konik.sdk))
    source = inspect.getsource(import_module(module))
    found = re.search(rf'^{name}\b[^\n]*\n"""(.*?)\s*"""', source, re.MULTILINE | re.DOTALL)
    assert found is not None, name
    return found[1]


def _members(cls: type) -> str:
    """Describes the public members of a class, with those that it inherits from Konik's classes.

    A blocking class such as `SyncRun` only names the methods that its asynchronous twin describes. A class of the test
    kit does so for the methods that it derives from its twin. Both describe their other members. A member that only
    implements a framework's interface is left to that framework's documentation.
    """
    bases = [base for base in reversed(cls.__mro__) if base.__module__.startswith("konik.")]
    names = dict.fromkeys(name for base in bases for name in vars(base) if not name.startswith("_"))
    twin, prefix, shared = None, "", []
    if cls.__name__.startswith("Sync"):
        twin = getattr(konik.sdk, cls.__name__.removeprefix("Sync"))
        shared = [name for name in names if hasattr(twin, name)]
    elif cls in KIT_TWINS:
        twin, prefix = KIT_TWINS[cls], "konik.sdk."
        shared = [name for name in names if getattr(getattr(cls, name), "__module__", None) == twin.__module__]
    properties = [name for name in shared if _is_property(getattr(cls, name))]
    inherited = [name for name in properties if getattr(cls, name) is getattr(twin, name)]
    shared = [name for name in shared if name not in properties]
    elsewhere = LITTLEHORSE_METHODS if cls is konik.sdk.Client else shared + inherited
    described = [name for name in names if name not in elsewhere and not _is_foreign_override(cls, name)]
    text = "".join(_member(cls, name) for name in described)
    if twin and inherited:
        text += f"\nIt has the properties of `{prefix}{twin.__name__}`.\n"
    listed = ", ".join(f"`{name}()`" for name in shared if _member(twin, name))
    return f"{text}\nAs in `{prefix}{twin.__name__}`, but without `await`: {listed}.\n" if twin and listed else text


def _member(cls: Any, name: str) -> str:
    """Describes a method or a property. Other attributes and aliases give an empty string."""
    found = getattr(cls, name)
    if not (_is_property(found) or inspect.isroutine(found)):
        return ""
    written = f"`{name}` (property)" if _is_property(found) else f"`{_call(name, found)}`"
    if isinstance(inspect.getattr_static(cls, name), classmethod | staticmethod):
        written += " (class method)"
    return f"\n* {written}: {textwrap.indent(_markdown(found), '  ').lstrip()}\n"


def _is_foreign_override(cls: type, name: str) -> bool:
    """Whether the member overrides one of another library's class, and has no docstring of its own."""
    foreign = [base for base in cls.__mro__ if not base.__module__.startswith("konik.")]
    return any(name in vars(base) for base in foreign) and not getattr(cls, name).__doc__


def _is_property(member: object) -> bool:
    return isinstance(member, property | functools.cached_property)


def _call(name: str, found: Any) -> str:
    is_async = inspect.iscoroutinefunction(found) or inspect.isasyncgenfunction(found)
    return f"{'async ' if is_async else ''}{name}{_arguments(found)}"


def _signature(name: str, found: Any) -> str:
    if _is_error(found):
        return ""
    return f"```python\n{_call(name, found)}\n```\n\n"


def _arguments(of: Any) -> str:
    """As one would write them, without the types of what is not for users."""
    overloads = typing.get_overloads(of) if inspect.isfunction(of) else []
    signature = spelled_out(inspect.signature(overloads[-1] if overloads else of))
    written = get_annotations(of, format=Format.STRING)
    kept = [_named(each, written.get(name)) for name, each in signature.parameters.items() if name != "self"]
    text = str(signature.replace(parameters=kept))
    text = re.sub(r"(?<=[\[ ])\+(?=[A-Z])|\bsqlalchemy\.[a-z_.]+\.(?=\w*Engine)", "", text)
    text = re.sub(r"\b(?:konik\.[\w.]+|collections\.abc|typing|datetime|types)\.|~", "", text).replace("'", "")
    text = re.sub(r"<(?:function <lambda>|[^<>]*) at 0x[0-9a-f]+>", "...", text)
    return text.removesuffix(" -> None") if inspect.isclass(of) else text


class _Environment:
    def __repr__(self) -> str:
        return "os.environ"


def _named(parameter: inspect.Parameter, written: str | None) -> inspect.Parameter:
    """Without what shows more of itself than its name: enums of the API their address, the environment all it has."""
    if parameter.default is os.environ:
        parameter = parameter.replace(default=_Environment())
    if len(str(parameter)) > PARAMETER_CHARACTERS_MAX:  # A framework's alias, written out.
        parameter = parameter.replace(annotation=parameter.empty)
    return parameter.replace(annotation=_shown(parameter.annotation, written))


def _shown(annotation: Any, written: str | None) -> Any:
    """Returns the name of an enum of the API, and the definition of an alias, whose name is internal."""
    if isinstance(alias := typing.get_origin(annotation) or annotation, typing.TypeAliasType):
        return call_evaluate_function(alias.evaluate_value, Format.STRING)
    if EnumTypeWrapper in typing.get_args(annotation):  # protobuf forgets the enum in a union.
        return written
    if isinstance(annotation, EnumTypeWrapper):
        return annotation.DESCRIPTOR.name
    return annotation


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
    text = f"{HEAD}# The command line\n\n`konik --install-completion` installs completion for your shell. "
    text += "`python -m konik` is the same as `konik`.\n"
    text += "\nEvery command that calls a cluster takes these options:\n\n"
    status = dict(_commands(get_command(app), ()))["status",]
    text += "".join(f"* `--{each.name}` {each.help}\n" for each in status.params if each.name in COMMON)
    commands = dict(_commands(get_command(app), ("konik",)))
    uses = Counter(option for command in commands.values() for option in _options(command))
    shared = [option for option in uses if uses[option] >= SHARED_BY]
    text += "\nThese options mean the same wherever a command lists them without a description:\n\n"
    text += "".join(f"* `{flags}` {about}\n" for flags, about in sorted(shared))
    for path, command in commands.items():
        arguments = [each for each in command.params if each.param_type_name == "argument"]
        text += f"\n## {' '.join(path)}\n\n```text\n{' '.join([*path, *map(_usage, arguments)])}\n```\n"
        text += f"\n{inspect.cleandoc(command.help or '')}\n\n"
        text += "".join(f"* {_usage(each)}: {each.help}\n" for each in arguments if each.help)
        text += "".join(f"* `{flags}` {about}\n" for flags, about in _options(command) if (flags, about) not in shared)
        if named := [f"`{flags.partition(',')[0]}`" for flags, about in _options(command) if (flags, about) in shared]:
            text += f"* {', '.join(named)}\n"
    return text


def _options(command: Any) -> list[tuple[str, str]]:
    """The flags and the help of each option that is not common to all commands."""
    options = [each for each in command.params if each.param_type_name == "option" and not each.hidden]
    return [(", ".join(each.opts), each.help or "") for each in options if each.name not in ("help", *COMMON)]


SHARED_BY = 5
"""An option that this many commands have is described once."""
COMMON = ("server", "certificates")


def _usage(argument: Any) -> str:
    name = argument.metavar or argument.name.upper()
    return name if argument.required or name.startswith("[") else f"[{name}]"


def _commands(command: Any, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], Any]]:
    if not hasattr(command, "list_commands"):
        yield path, command
        return
    for name in sorted(command.list_commands(None)):
        found = command.get_command(None, name)
        if not found.hidden:
            yield from _commands(found, (*path, name))


def settings() -> str:
    """What a node's configuration may hold, and where clients find a cluster."""
    text = f"{HEAD}# Settings\n\n## Of a node\n\n"
    text += "In its TOML file, or as a variable: `KONIK_CHECKPOINT_SECONDS=30`. In a variable, a list is `a,b` or"
    text += ' `["a", "b"]`, and a table is JSON. `KONIK_LISTENERS__WEB__KEY` sets only `listeners.web.key`.\n'
    text += "\n| setting | default | |\n|---|---|---|\n"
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
    """Lists the methods of the API, each with the first sentence of its comment in the contract."""
    text = f"{HEAD}# Calls\n\nEvery node serves these methods over gRPC and [over HTTP](http.md)."
    text += " The services in `konik.v1` are Konik's additions to LittleHorse's API."
    text += " The comments in `api/proto/` have the exact rules."
    pattern = r"((?:^  //[^\n]*\n)*)^  rpc (\w+)\((?:stream )?([\w.]+)\) returns \((?:stream )?([\w.]+)\)"
    for service, (file, about) in SERVICES.items():
        text += f"\n\n## {service}\n\n{about}\n"
        for comment, name, takes, gives in re.findall(pattern, (PROTO / file).read_text(), re.MULTILINE):
            said = " ".join(line.strip().removeprefix("//").strip() for line in comment.splitlines())
            said = re.split(r"(?<=\.) (?=[A-Z`])", said, maxsplit=1)[0]
            taken, given = takes.rpartition(".")[2], gives.rpartition(".")[2]
            text += f"\n* `{name}`, {taken} → {given}: {said or 'As its name says.'}"
    return f"{text}\n"


PAGES = {
    "sdk": sdk,
    "errors": errors,
    "results": results,
    "builder": builder,
    "integrations": integrations,
    "testing": testing,
    "command-line": command_line,
    "settings": settings,
    "calls": calls,
}


def main() -> None:
    DIRECTORY.mkdir(exist_ok=True)
    for name, page in PAGES.items():
        (DIRECTORY / f"{name}.md").write_text(page())


if __name__ == "__main__":
    main()
