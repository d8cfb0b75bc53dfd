"""Runs `konik` commands against the test kit's cluster."""

import io
from contextlib import nullcontext, redirect_stderr, redirect_stdout
from functools import cache
from typing import NamedTuple

import pytest
from typer.main import get_command

from konik.sdk.cli import connection, servers
from konik.sdk.cli.main import app
from konik.testing import Cluster

_commands = cache(lambda: get_command(app))  # CliRunner builds them for each call, which takes most of its time.


class Printed(NamedTuple):
    stdout: str
    stderr: str


def connect(monkeypatch: pytest.MonkeyPatch, cluster: Cluster) -> Cluster:
    monkeypatch.setattr(connection, "Client", lambda **settings: nullcontext(cluster.client()))
    monkeypatch.setattr(servers, "Connection", connection.Client)
    return cluster


def konik(*arguments: str, code: int = 0) -> Printed:
    """With `color`, escape sequences stay in the output, as they do on a terminal."""
    with redirect_stdout(io.StringIO()) as out, redirect_stderr(io.StringIO()) as err, pytest.raises(SystemExit) as end:
        _commands().main(arguments, color=True)
    assert (end.value.code or 0) == code, err.getvalue()
    return Printed(out.getvalue(), err.getvalue())
