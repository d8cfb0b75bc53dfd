"""The dialogs of Access, schedules, workflows and runs start from what is stored, and change only what was changed."""

import re
from datetime import date, datetime, timedelta
from typing import Annotated

import pytest
from playwright.sync_api import expect

from konik.sdk import SCHEDULED_TIME, Calendar, Event, SyncClient, Var, started_by, task, undo, workflow
from tests.console import subscriptions
from tests.console.browsing import answer, begin, look, refusal
from tests.console.clusters import working
from tests.console.forms import button, field
from tests.polling import eventually

pytestmark = pytest.mark.slow

approved = Event("approved", str)
packed = Event("packed", str)
reports = []


@task
def send_report(time: datetime, password: str, region: str) -> None:
    reports.append((password, region))


@workflow
def report(time: datetime, password: Annotated[str, Var(masked=True)], region: str = "all") -> None:
    send_report(time, password, region)


@workflow
def ship(order: str) -> str:
    approved.wait(order)
    undo(subscriptions.close_account, order)
    return packed.wait(order)


@workflow
def split(seats: int, rounds: int = 1) -> int:
    for _ in range(rounds):
        subscriptions.open_account("Ada")
    return 120 // seats


def greeting(word):
    @workflow(name="greet")
    def greet(name: str = "you") -> str:
        return f"{word} {name}"

    return greet


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    workflows = (report, ship, split, subscriptions.share, greeting("hi"), greeting("hello"))
    with working(tmp_path_factory.mktemp("dialogs"), 1, workflows, (send_report, *subscriptions.TASKS)) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def client(cluster):
    with SyncClient(cluster.addresses) as client:
        yield client


def call(page, method, **request):
    response = page.request.post(f"/littlehorse.LittleHorse/{method}", data=request)
    assert response.ok, response.text()
    return response.json()


def ask(within, action):
    button(within, action).first.click()
    return within.get_by_role("dialog")


def confirm(dialog):
    dialog.locator("[type=submit]").click()
    expect(dialog).to_have_count(0)


def expect_refusal(dialog, text):
    dialog.locator("[type=submit]").click()
    expect(dialog.get_by_role("alert")).to_contain_text(text)


def row(page, panel, name):
    cell = page.get_by_role("cell", name=name, exact=True)
    return page.get_by_role("region", name=panel, exact=True).get_by_role("row").filter(has=cell)


def test_a_principal_is_changed_in_roles(page):
    call(page, "PutTenant", id="branch")
    custom = {"acls": [{"resources": ["ACL_WORKFLOW"], "allowedActions": ["READ"], "prefix": "eu-"}]}
    call(page, "PutPrincipal", id="pat", perTenantAcls={"branch": custom})
    page.goto("/#/access")
    dialog = ask(page.get_by_role("region", name="Principals"), "Grant a role")
    dialog.get_by_label("Principal *").fill("pat ")
    dialog.get_by_label("Role").select_option("support")
    confirm(dialog)
    pat = row(page, "Principals", "pat")
    expect(pat).to_contain_text("support in default")
    before = call(page, "GetPrincipal", id="pat")

    dialog = ask(pat, "Change")
    dialog.get_by_label("auditor").first.check()
    button(dialog, "Close").click()
    dialog = ask(pat, "Change")
    expect(dialog.get_by_role("checkbox", checked=True)).to_have_count(2)
    look(page, "change-principal")
    confirm(dialog)
    assert call(page, "GetPrincipal", id="pat") == before

    dialog = ask(pat, "Change")
    before["perTenantAcls"]["default"]["acls"].append(custom["acls"][0] | {"prefix": "us-"})
    call(page, "PutPrincipal", id="pat", perTenantAcls=before["perTenantAcls"], overwrite=True)
    in_default = dialog.get_by_role("group", name="Roles in default")
    in_default.get_by_label("support").uncheck()
    in_default.get_by_label("operator").check()
    confirm(dialog)
    expect(pat).to_contain_text(re.compile("with eu- in branchoperator; read: .* with us- in default"))


def test_a_new_principal_gets_only_what_is_ticked(page):
    page.goto("/#/access")
    answer(page, "New principal", {"Name": "nobody"})
    expect(row(page, "Principals", "nobody")).to_contain_text("nothing")
    dialog = ask(page, "New principal")
    expect(dialog.get_by_label("Name")).to_have_value("")
    dialog.get_by_label("Add roles").select_option("everywhere")
    dialog.get_by_role("group", name="Roles everywhere").get_by_label("auditor").check()
    dialog.get_by_label("Name").fill("nobody")
    expect_refusal(dialog, "The principal nobody exists already.")
    dialog.get_by_label("Name").fill("audrey")
    confirm(dialog)
    expect(row(page, "Principals", "audrey").get_by_role("cell").nth(1)).to_have_text("auditor everywhere")


def test_grants_add_up_and_a_deletion_names_what_remains(page):
    call(page, "PutPrincipal", id="lena")
    page.goto("/#/access")
    for led in ("sales", "credit"):
        dialog = ask(page, "Grant a role")
        dialog.get_by_label("Group *").fill("heads")
        dialog.get_by_label("Role").select_option("lead")
        dialog.get_by_label("Leads the groups").fill(led)
        confirm(dialog)
    expect(row(page, "Groups", "heads")).to_contain_text("lead of credit, sales in default")
    assert "every caller without a principal" in refusal(row(page, "Principals", "anonymous"), "Delete")
    dialog = ask(row(page, "Principals", "lena"), "Delete")
    expect(dialog).to_contain_text(
        re.compile("its groups remain.*member of headslead of credit, sales.*anonymousadmin")
    )
    look(page, "delete-principal")


def test_no_tenant_or_quota_is_replaced(page):
    page.goto("/#/access")
    dialog = ask(page, "New tenant")
    dialog.get_by_label("Name").fill("default")
    expect_refusal(dialog, "the tenant default exists already")
    button(dialog, "Close").click()
    answer(page, "Set quota", {"Commands per second": "5000"})
    dialog = ask(page, "Set quota")
    for rate, reason in (("1.5", "Commands per second: write a whole number"), ("7", "has a quota of 5000 already")):
        dialog.get_by_label("Commands per second").fill(rate)
        expect_refusal(dialog, reason)
    button(dialog, "Close").click()
    quota = row(page, "Quotas", "default")
    confirm(ask(quota, "Change"))
    assert call(page, "GetQuota", tenant={"id": "default"})["writeRequestsPerSecond"] == 5000
    dialog = ask(quota, "Change")
    expect(dialog.get_by_label("Commands per second")).to_have_value("5000")
    dialog.get_by_label("Commands per second").fill("6000")
    confirm(dialog)
    expect(quota).to_contain_text("6000")


def test_a_schedule_is_edited_and_shown_in_its_own_zone(browser, cluster, client):
    calendar = {"start": date(2090, 1, 30), "end": date(2090, 3, 1), "skip": [date(2090, 1, 31)]}
    timing = {"timezone": "Europe/Berlin", "overlap": "skip", "jitter": timedelta(minutes=90), **calendar}
    schedule = client.start(report.every("30 2 * * *", id="nightly", **timing), SCHEDULED_TIME, "s3cret", "north")
    address = f"http://{cluster.http[cluster.leader().name]}"
    with browser.new_page(base_url=address, timezone_id="America/New_York", locale="en-US") as page:
        before = call(page, "GetScheduledWfRun", id="nightly")
        page.goto("/#/schedules")
        expect(page.get_by_role("row").filter(has_text="nightly")).to_contain_text("Jan 30, 2090, 02:30")
        page.get_by_role("link", name="nightly").click()
        expect(page.get_by_role("main")).to_contain_text(re.compile("Jan 30, 2090, 02:30.*2090-01-30 00:00 Europe"))
        dialog = ask(page, "Edit")
        shown = {"Start": "2090-01-30T00:00", "Skipped": "2090-01-31", "Jitter": "1h30m", "Input for": "time"}
        for label, value in (shown | {"region": "north", "password": ""}).items():
            expect(dialog.get_by_label(re.compile(f"^{label}"))).to_have_value(value)
        look(page, "edit-schedule")
        confirm(dialog)
        assert call(page, "GetScheduledWfRun", id="nightly") == before

        answer(page, "Edit", {"Minute": "30 4 * * *"})
        after = call(page, "GetScheduledWfRun", id="nightly")
        assert (after["cronExpression"], after["options"]) == ("30 4 * * *", before["options"])
        schedule.trigger().result(30)
        dialog = ask(page, "Edit")
        dialog.get_by_label("Jitter").fill("soon")
        expect_refusal(dialog, "Jitter: soon is not a duration")
        button(dialog, "Close").click()
        dialog = ask(page, "Edit")
        dialog.get_by_label(re.compile("^End")).press_sequentially("070120901200P")
        dialog.get_by_label("Skipped").fill("")
        dialog.get_by_label(re.compile("^region")).fill("south")
        confirm(dialog)
    status = schedule.status
    assert (status.end.isoformat(), status.skip, status.jitter) == ("2090-07-01T10:00:00+00:00", (), timing["jitter"])
    schedule.trigger().result(30)
    assert reports == [("s3cret", "north"), ("s3cret", "south")]


def test_a_schedule_keeps_its_calendar_when_its_roll_is_edited(page, client):
    office = Calendar("UTC", holidays={2090: [date(2090, 1, 31)]})
    monthly = report.every("0 12 L * *", id="monthly", start=date(2090, 1, 1), calendar=office, roll="before")
    schedule = client.start(monthly, SCHEDULED_TIME, "s3cret", "north")
    page.goto("/#/schedules/monthly")
    expect(page.get_by_role("main")).to_contain_text("Fri, with holidays until 2090; runs of skipped days: move to")
    answer(page, "Edit", {"Minute": "0 13 L * *"})
    expect(page.get_by_role("main")).to_contain_text("Jan 30, 2090")
    dialog = ask(page, "Edit")
    dialog.get_by_label("Runs on a day off").select_option(label="Move to the working day after")
    confirm(dialog)
    expect(page.get_by_role("main")).to_contain_text("Feb 1, 2090")
    schedule.delete()


def test_a_second_schedule_starts_empty_and_replaces_none(page):
    page.goto("/#/schedules")
    answer(page, "Start a schedule", {"Id": "first", "Minute": "0 0 1 1 *", "name": "Ada"})
    dialog = ask(page, "Start a schedule")
    expect(dialog.get_by_label(re.compile("^name"))).to_have_value("you")
    expect(dialog.get_by_label("Id *")).to_have_value("")
    dialog.get_by_label("Id *").fill(" first ")
    expect_refusal(dialog, "schedule first exists already")
    assert call(page, "GetScheduledWfRun", id="first")["cronExpression"] == "0 0 1 1 *"


def test_the_chosen_version_stays_and_starts(page, client):
    page.goto("/#/workflows/greet")
    version, other = page.locator("header").get_by_label("Version"), page.get_by_label("Compare with")
    other.select_option("0.0")
    client.deploy(greeting("hey"))
    expect(version.get_by_role("option")).to_have_count(3)
    expect(version).to_have_value("0.1")
    expect(other).to_have_value("0.0")
    version.select_option("0.0")
    page.reload()
    expect(other).to_have_value("0.0")
    dialog = ask(page, "Start")
    dialog.get_by_label(re.compile("^name")).fill("Ada")
    button(dialog, "Close").click()
    answer(page, "Start", {})
    expect(page.get_by_role("main")).to_contain_text("hi you")


def test_the_lists_are_the_same_after_a_reload(page):
    page.goto("/#/workflows")
    field(page, "Filter by name").fill("send_report")
    page.reload()
    expect(page.locator("tbody").get_by_role("link")).to_have_text(["task:send-report"])
    for number in range(101):
        call(page, "ScheduleWf", id=f"yearly-{number:03}", wfSpecName="greet", cronExpression="0 0 1 1 *")
    for number in range(51):
        call(page, "PutPrincipal", id=f"user-{number:02}")
    for path, last in (("schedules", "yearly-100"), ("access", "user-50")):
        page.goto(f"/#/{path}")
        button(page, "Next").click()
        page.reload()
        expect(page.get_by_role("row").filter(has_text=last)).to_be_visible()


def test_a_wait_has_a_button_for_its_own_event(page):
    page.goto(f"/#/runs/{begin(page, 'ship', order={'str': 'o1'})}")
    waits = page.get_by_role("region", name="Waiting for")
    answer(page, "Send", {"Content": "yes"})
    expect(waits).to_contain_text("Waits for the event packed")
    dialog = ask(page, "Interrupt")
    expect(dialog.get_by_label("Event")).to_have_value("")
    expect(button(dialog, "Interrupt")).to_be_disabled()
    button(dialog, "Close").click()
    expect(ask(page, "Delete")).to_contain_text(re.compile("no compensation runs.*A child keeps running"))
    button(dialog, "Close").click()
    look(page, "send-awaited")
    answer(page, "Send", {"Content": "in a box"})
    expect(page.get_by_role("heading", level=1)).to_contain_text("completed")


def test_a_variable_is_set_only_if_it_was_changed_and_the_run_can_read_it(page):
    id = begin(page, "ship", order={"str": "o2"})
    page.goto(f"/#/runs/{id}")
    answer(page, "Set a variable", {})
    assert "repairsMade" not in call(page, "GetWfRun", id=id)
    answer(page, "Abort", {})
    assert "was aborted" in refusal(page, "Set a variable")


def test_a_long_run_that_would_fail_again_in_its_code_is_not_offered_a_rescue(page):
    """Its dry run takes several calls."""
    id = begin(page, "split", seats={"int": 0}, rounds={"int": 250})
    eventually(lambda: call(page, "GetWfRun", id=id)["status"] == "ERROR", "the failure")
    page.goto(f"/#/runs/{id}")
    assert "fails again with ZeroDivisionError" in refusal(page, "Rescue")


def test_a_runs_buttons_wait_for_its_definition(page):
    """The definition decides how a run is rescued, so an earlier button would give a wrong reason, and then vanish."""
    id = begin(page, "split", seats={"int": 0})
    eventually(lambda: call(page, "GetWfRun", id=id)["status"] == "ERROR", "the failure")
    held = []
    page.route("**/GetWfSpec", lambda route: held.append(route))
    with page.expect_request("**/GetWfSpec"):
        page.goto(f"/#/runs/{id}")
    expect(page.get_by_role("heading", level=1)).to_contain_text("failed")
    expect(button(page, "Rescue")).to_have_count(0)
    held.pop().continue_()
    assert "fails again with ZeroDivisionError" in refusal(page, "Rescue")


@pytest.mark.parametrize(("name", "inputs"), [("split", {}), ("share", {"customer": {"str": "Grace"}})])
def test_an_error_of_the_workflows_code_is_rescued_only_after_a_change(page, name, inputs):
    id = begin(page, name, seats={"int": 0}, **inputs)
    page.goto(f"/#/runs/{id}")
    assert "fails again with ZeroDivisionError" in refusal(page, "Rescue")
    dialog = ask(page, "Set a variable")
    dialog.get_by_label("Variable").select_option("seats")
    dialog.get_by_label("New value").fill("2")
    confirm(dialog)
    answer(page, "Rescue", {})
    eventually(lambda: call(page, "GetWfRun", id=id)["status"] == "COMPLETED", "the rescued run")


@workflow
def sign() -> str:
    return started_by()


@workflow
def contract() -> str:
    return sign()


@pytest.mark.parametrize("caller", ["anonymous", "olga"])
def test_only_its_starter_reruns_a_run_whose_child_reads_the_starter(page, cluster, caller):
    with SyncClient(cluster.addresses) as client:
        client.deploy(contract)
        run = client.start(contract)
        run.result(30)
    page.route("**/GetCaller", lambda route: route.fulfill(json=route.fetch().json() | {"name": caller}))
    page.goto(f"/#/runs/{run.id}")
    button(page, "Rerun").click()
    dialog = page.get_by_role("dialog")
    if caller == "olga":
        expect(dialog.get_by_role("alert")).to_contain_text("only anonymous can rerun this run")
    expect(button(dialog, "Rerun")).to_be_enabled(enabled=caller == "anonymous")
