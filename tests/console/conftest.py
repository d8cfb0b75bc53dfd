"""A cluster with runs in every state, and a browser that looks at it."""

from collections.abc import Iterator
from contextlib import ExitStack
from functools import cache
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Page, expect, sync_playwright

from tests import programs
from tests.console import documents, sample, travel
from tests.console.clusters import working
from tests.processes.server_processes import Cluster

SECONDS_MAX = 15.0

_browser_lifetime = ExitStack()


@pytest.fixture(scope="module")
def nodes() -> int:
    """The size of `cluster`."""
    return 1


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory, nodes: int) -> Iterator[Cluster]:
    workflows, tasks = (*sample.WORKFLOWS, *travel.WORKFLOWS, travel.BUILT), (*sample.TASKS, *travel.TASKS)
    with working(tmp_path_factory.mktemp("cluster"), nodes, workflows, tasks, sample.begin) as cluster:
        yield cluster


@cache
def _launched() -> Browser:
    expect.set_options(timeout=SECONDS_MAX * 1000)
    _browser_lifetime.callback(_launched.cache_clear)
    playwright = _browser_lifetime.enter_context(sync_playwright())
    executable = programs.require("chromium-headless-shell")
    return _browser_lifetime.enter_context(playwright.chromium.launch(executable_path=executable))


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    """Consecutive modules share it, but no context."""
    yield _launched()
    for context in _launched().contexts:
        context.close()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(nextitem: pytest.Item | None) -> Iterator[None]:
    """Playwright's event loop would break the asyncio tests of another folder."""
    try:
        return (yield)
    finally:
        if nextitem is None or nextitem.path.parent != Path(__file__).parent:
            _browser_lifetime.close()


@pytest.fixture
def page(browser: Browser, cluster: Cluster) -> Iterator[Page]:
    """The console as a follower serves it, if there is one. An error in the page fails the test."""
    address = cluster.http[(cluster.followers() or [cluster.leader()])[0].name]
    context = browser.new_context(base_url=f"http://{address}", viewport={"width": 1440, "height": 900})
    context.set_default_timeout(SECONDS_MAX * 1000)
    page, complaints = context.new_page(), list[str]()
    page.on("pageerror", lambda error: complaints.append(str(error)))
    page.on("dialog", lambda dialog: complaints.append(f"a text became a program: {dialog.message}"))
    yield page
    context.close()
    assert complaints == []


@pytest.fixture(scope="session")
def images() -> Path:
    """Where pictures go."""
    documents.IMAGES.mkdir(parents=True, exist_ok=True)
    return documents.IMAGES
