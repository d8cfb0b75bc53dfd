"""The console while nodes die or hang."""

import re
import signal
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.console.browsing import begin, look, rows, take
from tests.console.forms import button
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def nodes() -> int:
    return 3


def test_the_page_goes_on_while_the_leader_dies(page: Page, cluster: Cluster, images: Path) -> None:
    page.goto("/#/cluster")
    leader = cluster.leader()
    expect(page.get_by_text("The cluster has no problems.")).to_be_visible()
    take(page, images / "cluster.png")
    leader.kill()
    try:
        problem = page.get_by_role("row").filter(has_text="node-down")
        expect(problem).to_contain_text(f"{leader.name} does not answerunreachable-node", timeout=30_000)
        expect(page.get_by_role("row").filter(has_text="cannot be reached")).to_contain_text(leader.name)
        page.goto("/#/runs")
        expect(page.get_by_role("row").filter(has_text="buy").first).to_be_visible()
    finally:
        leader.start()
        cluster.whole()


def test_paging_through_a_failover_shows_each_run_once(page: Page, cluster: Cluster) -> None:
    ids = [begin(page, "check-in", f"paged-{number:02}", traveller={"str": "Ada"}) for number in range(60)]
    page.goto("/#/runs")
    page.get_by_label("Id", exact=True).fill("paged-")
    leader = cluster.leader()
    seen = []
    try:
        for first in (0, 25, 50):
            expect(page.locator("main tbody tr").first).to_contain_text(ids[first])
            seen += rows(page)
            if first == 0:
                leader.kill()
            if first < 50:
                button(page, "Next").click()
    finally:
        leader.start()
        cluster.whole()
    assert seen == [f"#/runs/{id}" for id in ids]


def test_a_dead_node_is_named_with_links_to_the_others_and_nothing_stays_green(page: Page, cluster: Cluster) -> None:
    node, *others = [*cluster.followers(), cluster.leader()]
    text = node.configuration.read_text()
    for name, address in cluster.http.items():  # as konik dev writes them
        text = text.replace(f"[members.{name}]", f'[members.{name}]\nhttp = "{address}"')
    node.configuration.write_text(text)
    node.kill()
    node.start()
    cluster.whole()
    page.goto(f"http://{cluster.http[node.name]}/#/cluster")
    leader = page.get_by_role("cell", name="leader", exact=True)
    expect(leader).to_be_visible()
    node.kill()
    try:
        notice = page.get_by_role("alert")
        expect(notice).to_contain_text(re.compile(f"{node.name} does not answer. What you see is from .* out of date"))
        for other in others:
            address = f"http://{cluster.http[other.name]}/?tenant=default#/cluster"
            expect(notice.get_by_role("link", name=other.name)).to_have_attribute("href", address)
        expect(leader).to_have_count(0)
        expect(page.locator("main .good")).to_have_count(0)
        look(page, "outage")
    finally:
        node.start()
        cluster.whole()
    expect(notice).to_have_count(0)
    expect(leader).to_be_visible()


def test_a_command_to_a_node_that_hangs_ends_with_a_message_that_goes_again(page: Page, cluster: Cluster) -> None:
    run = begin(page, "check-in", traveller={"str": "Ada"})
    page.goto(f"/#/runs/{run}")
    node = next(node for node in cluster.nodes if cluster.http[node.name] in page.url)
    button(page, "Delete").click()
    dialog = page.get_by_role("dialog")
    node.signal(signal.SIGSTOP)
    try:
        button(dialog, "Delete").click()
        expect(dialog.get_by_role("alert")).to_have_text(f"{node.name} does not answer. Try again when it is back.")
    finally:
        node.signal(signal.SIGCONT)
    expect(page.get_by_role("alert")).to_have_count(0)
    button(dialog, "Delete").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("Runs")


def test_without_a_majority_a_reload_shows_the_menu_and_says_why(page: Page, cluster: Cluster) -> None:
    page.goto("/#/workflows")
    expect(page.get_by_role("link", name="buy")).to_be_visible()
    others = [node for node in cluster.nodes if cluster.http[node.name] not in page.url]
    for node in others:
        node.kill()
    try:
        notice = page.get_by_role("alert")
        expect(notice).to_contain_text("cannot reach a majority")
        page.reload()
        expect(notice).to_contain_text("cannot reach a majority")
        page.get_by_role("link", name="Cluster").click()
        expect(page.get_by_role("cell", name="cannot be reached")).to_have_count(2)
        page.go_back()
    finally:
        for node in others:
            node.start()
        cluster.whole()
    expect(notice).to_have_count(0)
    expect(page.get_by_role("link", name="buy")).to_be_visible()
