"""Runs `konik` commands with Typer's test runner, which can type an answer and set variables."""

from typer.testing import CliRunner

from konik.sdk.cli.main import app

SERVER = "--server", "127.0.0.1:1"
"""It is never called."""


def konik(*words, code=0, answer=None):
    result = CliRunner().invoke(app, list(map(str, words)), input=answer)
    assert result.exit_code == code, result.output
    return result


def refusal(*arguments: str, **variables: str) -> str:
    result = CliRunner().invoke(app, list(arguments), env=variables)
    assert result.exit_code == 2 and result.output.count("\n") == 1, result.output or result.exception
    return result.output
