"""For all tests."""

import gc
import os
import signal
import socket
import sys
from contextlib import suppress
from functools import cache
from importlib import import_module
from importlib.machinery import PathFinder
from importlib.util import module_from_spec
from pathlib import Path
from unittest.mock import patch

import pytest
import typer.testing
from hypothesis import HealthCheck, settings

from tests import fuzzing, properties, samples, timings
from tests.ports import free_ports

# The same examples for the same seed, and no limit on the time of one: a busy machine is no failure.
settings.register_profile(
    "steady",
    deadline=None,
    derandomize=not fuzzing.FIRST_SEED,
    database=None,
    suppress_health_check=[HealthCheck.too_slow],
)
settings.load_profile("steady")

# What tests connect to is on this machine, and the published client would ask a proxy for it.
for variable in ("grpc_proxy", "https_proxy", "http_proxy"):
    os.environ.pop(variable, None)

# A test that runs `make` must not inherit the option -j.
os.environ.pop("MAKEFLAGS", None)

# Tests wait for the lines that their child processes print into pipes.
os.environ["PYTHONUNBUFFERED"] = "1"

# Child processes start faster with this folder's `sitecustomize.py`.
STARTUP = str(Path(__file__).parent / "startup")
os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [os.environ.get("PYTHONPATH"), STARTUP]))

# Tests can import `scripts`. The root stays off sys.path, where `sdk` would be a second copy of `konik.sdk`.
sys.modules["scripts"] = module_from_spec(PathFinder.find_spec("scripts", [str(Path(__file__).parents[1])]))

# In a background job SIGINT is ignored, also by whatever it starts; tests send it, and mean it.
signal.signal(signal.SIGINT, signal.default_int_handler)


# CliRunner would build all of the command line again for each call, which takes longer than most commands.
typer.testing._get_command = cache(typer.testing._get_command)


def pytest_addoption(pluginmanager):
    for plugin in (fuzzing, properties, samples, timings):
        pluginmanager.register(plugin)


def pytest_configure(config):
    # A test that is named runs even if it is slow, as when its id is copied from a failure.
    if all("::" in each for each in config.args) and "-m" not in config.invocation_params.args:
        config.option.markexpr = "" if all("[" in each for each in config.args) else "not fuzz"
    with suppress(ModuleNotFoundError):  # Some environments lack the state machine.
        config.pluginmanager.register(import_module("tests.repeatable_kit"))
    if os.environ.get("KONIK_ORACLE") == "1":
        config.pluginmanager.import_plugin("tests.straight.plugin")


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Keeps the collected tests and their modules, which live until the end, out of every garbage collection."""
    gc.disable()
    try:
        # Hypothesis would parse every module of the checkout for constants. A test with a fixed seed uses only those
        # of its own imports, and any other test reads them when it starts.
        with patch("hypothesis.internal.conjecture.providers._get_local_constants"):
            return (yield)
    finally:
        gc.collect()
        gc.freeze()
        gc.set_threshold(20_000)
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
    """Escapes lone surrogates in captured logs. pytest-xdist cannot send them, and would abort the whole run."""
    report = yield
    report.sections = [(title, text.encode(errors="backslashreplace").decode()) for title, text in report.sections]
    return report


@pytest.fixture(scope="session")
def unused_tcp_port_factory():
    """Gives a free port whose successor is free too. An outgoing connection could take one of pytest-asyncio's."""
    return lambda: free_ports(2)[0]


@pytest.fixture
def unused_tcp_port(unused_tcp_port_factory):
    return unused_tcp_port_factory()


@pytest.fixture
def importable_tests(monkeypatch, pytestconfig):
    """Lets a worker's child processes import the tests' modules, which pytest imports by their paths."""
    monkeypatch.syspath_prepend(pytestconfig.rootpath)


@pytest.fixture(params=[pytest.param(None, id="threads"), pytest.param(6, id="processes", marks=pytest.mark.slow)])
def processes(request, importable_tests):
    """The argument of `Worker`, for a test that must pass in both modes."""
    return request.param


@pytest.fixture(scope="session")
def ipv6() -> None:
    """For tests that need IPv6: skips them where this machine has no ::1."""
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError as error:
        pytest.skip(f"no IPv6 loopback on this machine: {error}")


@pytest.fixture
def any_version():
    """Lets the SDK work with an engine of an earlier version."""
    from tests.earlier_versions import sdk_of_any_version  # It needs the state machine, which some environments lack.

    with sdk_of_any_version():
        yield
