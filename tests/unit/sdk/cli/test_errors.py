"""Whatever is wrong with a command line, one line says so, for every command there is."""

import asyncio
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

from konik.sdk import Client
from konik.sdk.cli.main import app
from konik.server import process
from tests.samples import sample
from tests.unit.sdk.cli.command_tree import COMMANDS, KONIK

CONFIGURATION = """
cluster_id = "c"
node = "a"
data_dir = "{directory}/data"
[members.a]
peer = "127.0.0.1:7001"
client = "127.0.0.1:2023"
"""

A_FILE, NOWHERE = "configuration.toml", "nowhere/at/all"

WRONG = {
    "--backup": NOWHERE,
    "--certificates": NOWHERE,
    "--config": NOWHERE,
    "--data-dir": A_FILE,
    "--directory": A_FILE,
    "--event": "=nameless",
    "--http": "1822",
    "--json": NOWHERE,
    "--file": NOWHERE,
    "--listen": "http://localhost:2023",
    "--log-level": "loud",
    "--node": "no node",
    "--output": "smoke signals",
    "--peer-listen": "::1:2011",
    "--protocol": "smoke signals",
    "--server": "localhost",
    "--servers": "localhost",
}
"""A value that nobody can mean, by option. The others take numbers."""

A_PROGRAM = "a_program.py"
RIGHT = {
    "name": "loop",
    "body": "body.json",
    "place": "backups",
    "nodes": "a",
    "hosts": "b",
    "where": A_PROGRAM,
    "places": "a_task.py",
    "kind": "taskRun",
    "method": "Whoami",
    "id": "run/guid",
    "partition": "0",
    "role": "reviewer",
    "values": "total=1",
    "url": "http://127.0.0.1/hooks",
}
"""What makes sense as an argument of that name. The others are files."""

REQUIRED = {"--keep": "7d", "--status": "completed", "--to": "charge", "--until": "2020-01-01"}
"""What makes sense for an option, where a command requires it."""
WITH_SUBJECT = (
    "resume",
    "retention set",
    "retention reset",
    "queue pause",
    "queue resume",
    "queue abort",
    "queue move",
)
"""These need their optional argument, unless an option takes its place."""

ANY_TEXT = {
    "--after",
    "--at",
    "--client",
    "--cluster-id",
    "--github-event",
    "--group",
    "--guest",
    "--id",
    "--ignore",  # A newer node can report kinds of problems that this command does not know.
    "--name",
    "--principal",
    "--queue",
    "--reason",
    "--run",
    "--started-by",
    "--take-over",
    "--time-input",
    "--title",
    "--to",
    "--to-group",
    "--to-user",
    "--user",
    "--version",
    "--workflow",
}


def options(command: Any) -> list[str]:
    """Those that take a value."""
    return [each.opts[0] for each in command.params if each.param_type_name == "option" and not each.is_flag]


def needed(command: Any) -> list[str]:
    """Arguments with which nothing is wrong as yet."""
    arguments = [each.name for each in command.params if each.param_type_name == "argument" and each.required]
    arguments += ["name" for each in WITH_SUBJECT if COMMANDS[tuple(each.split())] is command]
    required = [each.opts[0] for each in command.params if each.required and each.opts[0] in REQUIRED]
    right = RIGHT | ({"nodes": "a=b"} if command is COMMANDS["init",] else {})
    return [
        *(right.get(name, A_FILE) for name in arguments),
        *(("--config", A_FILE) if "--config" in options(command) else ()),
        *(("--group", "credit") if "role" in arguments else ()),
        *(("total=1",) if command is COMMANDS["form", "save"] else ()),
        *(("--yes",) if command in (COMMANDS["erase",], COMMANDS["webhook", "delete"]) else ()),
        *(("--deployed",) if command is COMMANDS["schema",] else ()),
        *(word for option in required for word in (option, REQUIRED[option])),
    ]


def takes_any(command: Any) -> bool:
    """Whether it takes as many arguments as there are."""
    return any(each.param_type_name == "argument" and each.nargs < 0 for each in command.params)


def without(arguments: list[str], option: str) -> list[str]:
    if option not in arguments:
        return arguments
    place = arguments.index(option)
    return arguments[:place] + arguments[place + 2 :]


def repeatable(command: Any) -> list[str]:
    return [each.opts[0] for each in command.params if each.multiple]


def with_options(*but: str, only_single: bool = False) -> list[Any]:
    return [
        pytest.param(path, option, id=" ".join((*path, option)))
        for path, command in COMMANDS.items()
        for option in options(command)
        if option not in but and not (only_single and option in repeatable(command))
    ]


def for_commands(paths: Iterable[tuple[str, ...]]) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("path", sample([pytest.param(path, id=" ".join(path)) for path in paths], every=5))


@pytest.fixture
def said(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """What a command line says that is refused, and its exit code. Nothing may start."""

    def start(*_: Any, **__: Any) -> None:
        raise AssertionError("this was taken for a command that makes sense")

    monkeypatch.setattr(asyncio, "create_subprocess_exec", start)
    monkeypatch.setattr(process, "run", start)
    monkeypatch.setattr(Client, "channel", start)
    monkeypatch.setattr("typer.testing._get_command", lambda _: KONIK)  # Building it takes far longer than a test.
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("KONIK_WEBHOOK_SECRET", "whsec_" + "A" * 32)
    Path(A_FILE).write_text(CONFIGURATION.format(directory=tmp_path))
    Path(A_PROGRAM).write_text("from konik.sdk import workflow\n\n\n@workflow\ndef rests() -> None: ...\n")
    Path(RIGHT["places"]).write_text("from konik.sdk import task\n\n\n@task\ndef one() -> int:\n    return 1\n")

    (tmp_path / RIGHT["body"]).write_text("{}")

    def run(*arguments: str) -> tuple[int, str]:
        result = CliRunner().invoke(app, list(arguments))
        assert isinstance(result.exception, SystemExit), result.exception
        line = result.output.removesuffix("\n")
        assert "\n" not in line and line.startswith("konik"), result.output
        return result.exit_code, line

    return run


@for_commands(COMMANDS)
def test_an_option_that_there_is_not(said: Any, path: tuple[str, ...]) -> None:
    code, line = said(*path, *needed(COMMANDS[path]), "--colour")
    assert code == 2 and "--colour" in line and f"`konik {' '.join(path)} --help`" in line


@for_commands(path for path, command in COMMANDS.items() if not takes_any(command))
def test_an_argument_too_many(said: Any, path: tuple[str, ...]) -> None:
    code, line = said(*path, *needed(COMMANDS[path]), "3", "more")
    assert code == 2 and "more" in line


@for_commands(path for path, command in COMMANDS.items() if any(each.required for each in command.params))
def test_an_argument_too_few(said: Any, path: tuple[str, ...]) -> None:
    code, line = said(*path)
    kinds = {each.param_type_name for each in COMMANDS[path].params if each.required}
    assert code == 2 and f"Missing {'argument' if 'argument' in kinds else 'option'}" in line


@pytest.mark.slow
@pytest.mark.sampled(60)
@pytest.mark.parametrize(("path", "option"), with_options())
def test_an_option_without_its_value(said: Any, path: tuple[str, ...], option: str) -> None:
    arguments = without(needed(COMMANDS[path]), option)
    for given in ([option], [option, ""], [option, " "], [f"{option}="]):
        code, line = said(*path, *arguments, *given)
        assert code == 2 and option in line


@pytest.mark.sampled(60)
@pytest.mark.parametrize(("path", "option"), with_options(only_single=True))
@pytest.mark.slow
def test_an_option_that_is_given_twice(said: Any, path: tuple[str, ...], option: str) -> None:
    arguments = without(needed(COMMANDS[path]), option)
    assert said(*path, *arguments, option, "1", f"{option}=2") == (2, f"konik {path[0]}: {option} is given twice")


@pytest.mark.sampled(100)
@pytest.mark.parametrize(("path", "option"), with_options(*ANY_TEXT))
@pytest.mark.slow
def test_a_value_that_nobody_can_mean(said: Any, path: tuple[str, ...], option: str) -> None:
    value = " " if (path, option) == (("webhook", "delete"), "--event") else WRONG.get(option, "many")
    code, line = said(*path, *without(needed(COMMANDS[path]), option), option, value)
    assert code == (1 if option == "--json" else 2)
    assert value in line or option in line or option.strip("-").replace("-", "_") in line


@pytest.mark.parametrize("arguments", [("nonsense",), ("member", "nonsense"), ("--nonsense",), ("",)])
def test_a_command_that_there_is_not(said: Any, arguments: tuple[str, ...]) -> None:
    assert said(*arguments)[0] == 2


def test_arguments_that_contradict_each_other(said: Any) -> None:
    code, line = said("server", "--config", A_FILE, "--bootstrap", "--join")
    assert code == 2 and "either founds its cluster (--bootstrap) or joins it (--join)" in line


def test_without_a_command_the_help_is_shown() -> None:
    result = CliRunner().invoke(app, [])
    assert result.exit_code == 2 and "Everyday commands" in result.output and result.output.count("Usage") == 1
