"""The address, request ids and numbers, which all pages share, and the pages of events, queues and limits."""

import re
from datetime import timedelta

import pytest
from playwright.sync_api import expect

from konik.sdk import Event, Limit, Rate, SyncClient, task, workflow
from tests.console.browsing import (
    answer,
    assert_address_keeps_list,
    assert_unchanged_dialog_changes_nothing,
    refusal,
    rows,
)
from tests.console.clusters import working
from tests.console.forms import button

pytestmark = pytest.mark.slow

LARGE = 1234567890123456789
packed = Event("packed", str)
shipped = Event("shipped", str)
scans = Limit("scans", concurrent=2, rate=Rate(5, timedelta(minutes=1)))


@task(limit=scans)
def scan(page: int) -> None:
    pass


@task
def label(parcel: int) -> None:
    pass


@workflow
def ship(order: str) -> None:
    packed.wait(order)
    shipped.wait(order)


@workflow
def echo(record: dict[str, int], ratios: list[float], ratio: float) -> None:
    pass


@workflow
def tick() -> None:
    pass


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with working(tmp_path_factory.mktemp("cluster"), 1, [ship, echo, tick], [scan, label]) as cluster:
        yield cluster


@pytest.fixture
def client(cluster):
    with SyncClient(cluster.addresses) as client:
        yield client


def post(page, method, **request):
    response = page.request.post(f"/{method}", data=request)
    assert response.ok, response.text()
    return response.json()


def lose_next_response(page, method):
    page.route(f"**/{method}", lambda route: (route.fetch(), route.abort()), times=1)


@pytest.mark.parametrize("reloads", [False, True])
def test_a_start_that_is_repeated_after_a_lost_response_gives_one_run(page, client, reloads):
    before = len(list(client.runs(tick)))
    page.goto("/#/workflows/tick")
    lose_next_response(page, "RunWf")
    button(page, "Start").click()
    dialog = page.get_by_role("dialog")
    button(dialog, "Start").click()
    expect(dialog.get_by_role("alert")).to_contain_text("this may have taken effect")
    if reloads:
        page.reload()
        button(page, "Start").click()
    button(dialog, "Start").click()
    expect(page).to_have_url(re.compile("#/runs/"))
    assert len(list(client.runs(tick))) == before + 1

    page.go_back()
    answer(page, "Start", {})
    assert len(list(client.runs(tick))) == before + 2


def test_a_command_is_no_repeat_once_another_one_has_followed_it(page):
    page.goto("/#/queues/scan/default")
    lose_next_response(page, "PauseQueues")
    button(page, "Pause").click()
    button(page.get_by_role("dialog"), "Pause").click()
    for action in ("Resume", "Pause", "Resume"):
        answer(page, action, {})


def test_numbers_keep_their_digits(page, client):
    run = client.start(echo, {"id": LARGE}, [1.0, 2.5], 3.0)
    page.goto(f"/#/runs/{run.id}")
    for text in (f'{{"id": {LARGE}}}', "[1.0, 2.5]", "3.0"):
        expect(page.get_by_role("main").get_by_text(text, exact=True).first).to_be_visible()


def test_a_stray_percent_sign_gives_a_message(page):
    page.goto("/#/runs/100%")
    expect(page.get_by_role("main")).to_contain_text("The address has a stray %")


def test_a_copied_address_leads_to_its_tenant(page):
    post(page, "littlehorse.LittleHorse/PutTenant", id="branch")
    page.goto("/#/workflows")
    expect(page.get_by_role("link", name="ship")).to_be_visible()
    copied = page.url
    page.get_by_label("Tenant").select_option("branch")
    expect(page).to_have_url(re.compile(r"\?tenant=branch#/workflows$"))
    with page.context.new_page() as tab:
        tab.goto(copied)
        expect(tab.get_by_role("link", name="ship")).to_be_visible()
    page.go_back()
    expect(page.get_by_role("link", name="ship")).to_be_visible()


def test_the_kind_and_page_of_events_are_in_the_address_and_a_key_is_trimmed(page, client):
    for number in range(26):
        client.send(shipped, f"parcel-{number}", "x")
    page.goto("/#/events")
    entries = page.evaluate("history.length")
    page.get_by_label("Kind").select_option("to/shipped")
    button(page, "Older").click()
    expect(page.locator("main tbody tr")).to_have_text([re.compile("parcel-0")])
    assert page.evaluate("history.length") == entries
    assert_address_keeps_list(page)

    page.get_by_label("Kind").select_option("to/packed")
    answer(page, "Send", {"Key": "o1 ", "Content": "box"})
    expect(page.locator("main tbody tr")).to_have_count(1)
    post(page, "littlehorse.LittleHorse/GetCorrelatedEvent", key="o1", externalEventDefId={"name": "packed"})
    button(page, "Send").click()
    expect(page.get_by_role("dialog").get_by_label("Key")).to_have_value("")


def test_the_filters_tab_and_page_of_queues_are_in_the_address(page, client):
    client.start_many(label.options(delay=timedelta(days=1)), [(number,) for number in range(27)])
    post(page, "konik.v1.Runs/PauseQueues", queues={"task": "label"})
    page.goto("/#/queues")
    page.get_by_role("combobox", name="Task").select_option("label")
    expect(page.get_by_role("table", name="Queues").get_by_role("link")).to_have_count(1)
    assert_address_keeps_list(page)

    page.get_by_role("table", name="Queues").get_by_role("link").click()
    assert "The pause is for all queues of label" in refusal(page, "Resume")
    button(page, "Next").click()
    expect(page.locator("main tbody tr")).to_have_count(2)
    assert_address_keeps_list(page)
    button(page, "Previous").click()
    expect(page.locator("main tbody tr")).to_have_count(25)
    assert len(set(rows(page))) == 25


def test_a_limit_opens_with_its_settings_and_only_a_changed_one_is_overridden(page):
    def limit():
        return post(page, "konik.v1.Limits/ListLimits", name="scans")["results"][0]["limit"]

    page.goto("/#/limits/scans")
    assert "There is no override" in refusal(page, "Reset")
    assert_unchanged_dialog_changes_nothing(page, "Set", limit)
    button(page, "Set").click()
    dialog = page.get_by_role("dialog")
    for name, text in {"At once": "2", "Starts per period": "5", "Period in seconds": "60"}.items():
        expect(dialog.get_by_label(name)).to_have_value(text)
    for name, wrong, right in (("At once", "99999999999", "2"), ("Period in seconds", "soon", "60")):
        dialog.get_by_label(name).fill(wrong)
        button(dialog, "Set").click()
        expect(dialog.get_by_role("alert")).to_contain_text(f"{name}: write a")
        dialog.get_by_label(name).fill(right)
    button(dialog, "Close").click()
    answer(page, "Set", {"At once": "3"})
    assert limit()["override"] == {"concurrent": 3}
    expect(button(page, "Reset")).to_be_enabled()
    answer(page, "Reset", {})
    assert not limit().get("override")


def test_an_operator_is_told_which_permission_an_action_needs(page):
    operator = {"acls": [{"resources": ["ACL_ALL_RESOURCES"], "allowedActions": ["READ", "RUN"]}]}
    page.route("**/GetCaller", lambda route: route.fulfill(json={"name": "olga", "acls": operator}))
    for path, action, permission in (
        ("queues/scan/default", "Pause", "WRITE_METADATA"),
        ("queues/scan/default", "Move", "REPAIR"),
        ("limits/scans", "Set", "WRITE_METADATA"),
        ("limits/scans", "Reset", "WRITE_METADATA"),
    ):
        page.goto(f"/#/{path}")
        assert f"olga lacks the permission {permission}" in refusal(page, action)
