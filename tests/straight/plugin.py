"""The pytest plugin that KONIK_ORACLE=1 turns on. It runs every test under the oracle, and prints the paths taken."""

import os

import pytest

from tests.straight import oracle, shares


def pytest_sessionstart():
    os.environ["KONIK_ORACLE"] = "1"  # For the processes of a campaign, if `-p` has loaded this plugin.
    oracle.enable_if_asked()


def pytest_collection_modifyitems(config, items):
    config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("no_oracle")])
    items[:] = [item for item in items if not item.get_closest_marker("no_oracle")]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call():
    """Fails with the first difference, whatever the test has made of it."""
    try:
        return (yield)
    finally:
        if oracle.differences:
            first = oracle.differences[0]
            oracle.differences.clear()
            raise first


pytest_runtest_setup = pytest_runtest_teardown = pytest_runtest_call


def pytest_sessionfinish(session):
    if hasattr(session.config, "workeroutput"):
        session.config.workeroutput["paths"] = dict(oracle.paths)


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node):
    oracle.paths.update(getattr(node, "workeroutput", {}).get("paths", {}))


def pytest_terminal_summary(terminalreporter):
    terminalreporter.section("commands and timers on the straight path")
    for line in shares.table(oracle.paths):
        terminalreporter.line(line)
