"""`konik` imports only what a command needs. Imports are nearly all of a short command's time."""

import subprocess
import sys

import pytest
from typer.main import get_command

from konik.sdk.cli.main import app
from konik.sdk.cli.overview import EVERYDAY

PROGRAM = """
import atexit, gc, sys
from konik.sdk.cli.launcher import main
atexit.register(lambda: print("imported:", gc.isenabled(), *sys.modules))
main()
"""
EMPTY_CLUSTER = """
from konik.sdk.transport.connection import Connection
async def call(self, name, request, answer, **options):
    return answer()
Connection.call = call
"""

SERVER = ("konik.cluster", "konik.statemachine", "konik.bench", "konik.server.cli.commands")
WORKFLOWS = tuple(f"konik.sdk.{name}" for name in ("language", "compiler", "registration", "worker", "admin"))
COMMANDS = "konik.sdk.cli.commands."


def imported(prefixes: tuple[str, ...], *arguments: str, before: str = "") -> list[str]:
    printed = subprocess.check_output([sys.executable, "-c", before + PROGRAM, *arguments], text=True)
    collects_garbage, *modules = printed.rpartition("imported:")[2].split()
    assert collects_garbage == "True" and "konik.sdk.cli.main" in modules
    return [name for name in modules if name.startswith(prefixes)]


def test_the_help_imports_no_command():
    libraries = "asyncio", "google.protobuf", "grpc", "rich"
    assert imported((*SERVER, *WORKFLOWS, COMMANDS, *libraries), "--help") == []


def test_listing_runs_imports_neither_another_command_nor_the_workflow_language():
    others = "konik.sdk.client.async_client", "authlib", "cryptography", "requests", "yaml"
    found = imported((*SERVER, *WORKFLOWS, COMMANDS, *others), "list", "buy", before=EMPTY_CLUSTER)
    assert found == [f"{COMMANDS}runs"]


@pytest.mark.slow
def test_a_node_imports_no_client():
    assert imported((*WORKFLOWS, COMMANDS, "konik.sdk.client"), "server", "--help") == []


def test_the_overview_has_the_first_sentence_of_each_command():
    konik = get_command(app)
    assert {name: konik.get_command(None, name).short_help for name in EVERYDAY} == EVERYDAY
