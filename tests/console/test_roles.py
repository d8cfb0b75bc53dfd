"""Support, an auditor and a manager each ask their question about 2,000 loans on two partitions."""

import csv
import json
import re
from datetime import timedelta

import pytest
from playwright.sync_api import expect

from konik.sdk.admin.roles import ROLES
from tests.console import bank
from tests.console.browsing import answer, refusal, take
from tests.console.documents import SEEN
from tests.console.forms import DESKTOP, button, field, look_at_both_widths

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def history():
    return bank.History()


@pytest.fixture(scope="module")
def served(history, tmp_path_factory):
    with bank.serving(history, tmp_path_factory.mktemp("bank")) as served:
        yield served


@pytest.fixture
def visit(served, browser):
    """Opens an address as a user with one role. A call that the role does not allow fails the test."""
    (address, token), errors = served, []
    with browser.new_page(base_url=address, ignore_https_errors=True, viewport=DESKTOP, timezone_id="UTC") as page:
        page.on("pageerror", lambda error: errors.append(error))
        page.on("response", lambda response: response.status == 403 and errors.append(response.url))

        def visit(user, role, path="/"):
            page.add_init_script(f"sessionStorage.setItem('token', '{token(user, role)}')")
            page.goto(path)
            return page

        yield visit
    assert errors == []


def region(page, name):
    return page.get_by_role("region", name=name, exact=True)


def rows(within):
    return within.locator("tbody tr")


def find(page, text):
    field(page, "Find").fill(text)
    field(page, "Find").press("Enter")


def expect_no_action_or_error(page):
    expect(page.locator("main").locator("[aria-haspopup=dialog], [role=alert], .choice:visible")).to_have_count(0)


def every_page(page):
    """Opens each page of the menu, and yields when it has its content."""
    menu = page.get_by_role("navigation", name="Console").get_by_role("link")
    expect(menu.first).to_be_visible()
    for entry in menu.all():
        entry.click()
        expect(entry).to_have_attribute("aria-current", "page")
        expect(page.locator("td:visible, .empty, .editor, main [role=alert]").first).to_be_visible()
        yield


def test_support_finds_what_has_happened_to_a_customer(visit, images):
    page = visit("sue", "support")
    find(page, "nobody/100%")
    expect(page.get_by_text("No run matches.")).to_be_visible()
    find(page, "LOAN-194")
    expect(page.locator("mark")).to_have_text(["loan-194", *[re.compile(r"loan-194\d")] * 10])
    find(page, "ada")
    expect(rows(page)).to_contain_text(["application.customer"] * len(bank.CUSTOMERS))
    look_at_both_widths(page, images / "find.png")
    find(page, " ada okafor ")
    expect(rows(page).get_by_role("link")).to_have_text(["loan-1700", "loan-1420", "loan-310"])

    page.get_by_role("link", name="loan-1700").click()
    expect(region(page, "What has happened")).to_contain_text(re.compile("otto.*payslip.*hanna.*answered", re.S))
    page.get_by_role("link", name="Steps and code").click()
    region(page, "Graph").get_by_role("button", name="task pay, completed").click()
    expect(region(page, "Step")).to_contain_text("P-1")
    actions = ["sam.*started", "otto.*paused.*payslip", "otto.*resumed.*employer", "otto.*assigned", "hanna.*answered"]
    expect(rows(region(page, "Who did what"))).to_contain_text([re.compile(each) for each in actions])
    expect_no_action_or_error(page)
    page.set_viewport_size(DESKTOP | {"height": 1700})
    take(page, SEEN / "people.png")


@pytest.mark.parametrize("role", ["support", pytest.param("auditor", marks=pytest.mark.fuzz)])
def test_no_page_offers_a_reader_an_action_or_shows_an_error(visit, role):
    page = visit("sue", role, "/#/runs/loan-1999")
    expect(region(page, "What has happened")).to_be_visible()
    expect_no_action_or_error(page)
    page.get_by_role("link", name="Steps and code").click()
    expect(region(page, "Waiting for")).to_contain_text(re.compile(r"due at .+ \(in 2 days\)\. Times out at"))
    expect_no_action_or_error(page)
    for _ in every_page(page):
        expect_no_action_or_error(page)


def exported(page, format):
    with page.expect_download() as download:
        button(page, f"Export {format}").click()
    return download.value.path().read_bytes().decode().splitlines(keepends=True)


def test_an_auditor_sees_who_approved_and_what_they_saw(visit, history, images):
    page = visit("audrey", "auditor", "/#/forms")
    page.get_by_role("link", name="All answers").click()
    expect(rows(page)).to_have_count(25)
    page.get_by_label("Workflow").select_option("loan")
    field(page, "Person").fill("Hanna")
    expect(rows(page)).to_have_text([re.compile("Ada Okafor.*hanna.*Changed: Amount, Reasoning")])
    page.get_by_role("button", name="Review: Ada Okafor").click()
    expect(region(page, "Shown")).to_contain_text("39000.00")
    amount = rows(region(page, "Answer")).filter(has_text="Amount")
    expect(amount.get_by_role("cell")).to_have_text(["Amount changed", "8500.50", "7000.00"])
    lines = exported(page, "CSV")
    headings, cells = csv.reader(lines)
    assert headings[0].startswith("\ufeff") and bank.REASONING in "".join(cells)
    assert not any(cell.startswith("-") for cell in cells)
    assert cells[headings.index("values.amount")] == "7000.00"
    expect_no_action_or_error(page)
    look_at_both_widths(page, images / "answers.png")

    field(page, "Person").fill("")
    first, last = (history.kit.now.date() - timedelta(days=days) for days in (14, 3))
    page.get_by_label("Answered").select_option("between dates")
    field(page, "First day").fill(str(first))
    field(page, "Last day").fill(str(last))
    expected = sorted(user for time, user in history.answers if first <= time.date() <= last)
    assert len(expected) > 1_000, "the export needs several pages"
    assert sorted(json.loads(line)["user"] for line in exported(page, "JSON lines")) == expected


def test_a_manager_sees_the_times_that_were_skipped(visit, images):
    page = visit("max", "support", "/#/workflows/loan")
    page.get_by_role("link", name="Step times").click()
    sample = page.get_by_text("Counts and times are of")
    expect(sample).to_contain_text(re.compile(r"a random sample of \d+ among (about [12],\d{3}|2,000) runs"))
    slowest = region(page, "Graph").get_by_role("button", name="slowest")
    expect(slowest).to_have_accessible_name(re.compile(r"review, slowest, \d+ passed.*median: 5 h · p95: 1 d 6 h$"))
    expect(region(page, "Graph").get_by_role("button", name="form sign")).to_contain_text("median: 20 min · p95: 3 h")
    look_at_both_widths(page, images / "step-times.png")

    expect(region(page, "Time by step")).to_contain_text("in total")
    slowest.click()
    runs = region(page, "Step").get_by_role("listitem")
    expect(runs).to_contain_text(["1 d 6 h"] * 10)
    expect_no_action_or_error(page)
    look_at_both_widths(page, SEEN / "slowest-runs.png")
    runs.first.get_by_role("link").click()
    page.get_by_role("link", name="Steps and code").click()
    expect(region(page, "Timeline")).to_contain_text("1 d 6 h")
    page.go_back()
    page.go_back()
    page.get_by_label("Runs started").select_option("last 24 hours")
    expect(sample).to_contain_text(re.compile(r"of the \d\d runs"))
    expect(runs.first).to_contain_text("still waiting")


def test_an_operators_reasons_are_recorded_with_their_name(visit):
    page = visit("otto", "operator")
    field(page, "Choose loan-1997").check()
    answer(page, "Pause", {"Reason": "Fraud <b>check</b>"})
    expect(page.get_by_role("status")).to_have_text("Finished: 1 of 1 run paused")
    page.get_by_role("link", name="loan-1997").click()
    answer(page, "Resume", {"Reason": "Cleared"})
    actions = [re.compile("otto.*paused.*Fraud <b>check</b>"), re.compile("otto.*resumed.*Cleared")]
    expect(rows(region(page, "Who did what"))).to_contain_text(actions)


def test_an_eraser_finds_a_customers_run_and_erases_it(visit):
    page = visit("erin", "eraser")
    find(page, "ada okafor")
    page.get_by_role("link", name="loan-1700").click()
    answer(page, "Erase", {})
    expect(page.get_by_text("This run was erased by erin")).to_be_visible()
    find(page, "ada okafor")
    expect(rows(page).get_by_role("link")).to_have_text(["loan-1420", "loan-310"])


STARTERS = {"operator", "backend", "deployer"}
REPAIRERS = {"operator", "deployer"}
WITH_ACTIONS = STARTERS | {"worker", "eraser"}
"""The roles that can change more than forms."""
HIDDEN = {"backend": ["queues"], "worker": ["queues", "events"]}
"""The pages of `ACTIONS` that a role cannot read."""
APPLICATION = dict.fromkeys(("customer", "amount", "yearly_income", "purpose", "documents", "adviser"), "1")
ACTIONS = {
    "runs/{role}": [
        ("Pause", {}, STARTERS),
        ("Set a variable", {}, REPAIRERS),
        ("Terminate", {}, STARTERS),
        ("Rerun", {}, STARTERS),
        ("Delete", {}, {"deployer"}),
    ],
    "workflows/loan": [],
    "schedules/{role}": [
        ("Edit", {"Minute": "0 9 1 1 *"}, STARTERS),
        ("Trigger", {}, STARTERS),
        ("Delete", {}, STARTERS),
    ],
    "queues/draft-review/default": [("Pause", {}, {"deployer"}), ("Resume", {}, {"deployer"})],
    "limits/bank": [("Set", {"At once": "5"}, {"deployer"})],
    "events": [("Send", {"Run": "later", "Content": "1"}, STARTERS)],
}
"""By page, in order: a button, the texts for its dialog, and the roles that may use it."""


def prepare(page, served, role):
    """Creates the objects of `ACTIONS`. The loan reads `started_by()`, so only its starter can rerun it."""
    start = {"id": role, "wfSpecName": "loan", "variables": {"application": {"jsonObj": json.dumps(APPLICATION)}}}
    for method, request in (
        ("littlehorse.LittleHorse/RunWf", start),
        ("littlehorse.LittleHorse/ScheduleWf", start | {"cronExpression": "0 8 1 1 *"}),
        ("littlehorse.LittleHorse/PutExternalEventDef", {"name": "called"}),
        ("konik.v1.Limits/PutLimit", {"name": "bank", "settings": {"concurrent": 2}}),
    ):
        headers = {"Authorization": f"Bearer {served[1]('robin', 'deployer')}"}
        response = page.request.post(f"/{method}", data=request, headers=headers)
        assert response.ok, response.text()


@pytest.mark.sampled(3)
@pytest.mark.parametrize("role", ["operator", *sorted(ROLES.keys() - {"operator", "support", "auditor"})])
def test_a_role_sees_its_pages_and_can_do_what_they_enable(visit, served, role):
    """It comes last, because it adds runs. The two roles that only read have their own test."""
    page = visit("robin", role)
    prepare(page, served, role)
    for _ in every_page(page):
        expect(page.locator("main [role=alert]")).to_have_count(0)
    if role not in WITH_ACTIONS:
        menu = ["New request", "My requests"] if role == "requester" else ["Forms"]
        expect(page.get_by_role("navigation", name="Console").get_by_role("link")).to_have_text(menu)
        return
    for path, actions in ACTIONS.items():
        if path.split("/")[0] in HIDDEN.get(role, ()):
            continue
        page.goto(f"/#/{path.format(role=role)}")
        expect(page.get_by_role("heading", level=1)).to_contain_text(
            path.format(role=role).split("/")[-1], ignore_case=True
        )
        for action, texts, allowed in actions:
            if role in allowed:
                answer(page, action, texts)
            elif action not in ("Rerun", "Resume"):  # They appear only after the action before them.
                assert "robin lacks the permission" in refusal(page, action)
        expect(page.locator("main [role=alert]")).to_have_count(0)
