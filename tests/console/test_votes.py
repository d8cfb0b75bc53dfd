"""A vote is one row and one page, and the inbox keeps its place, on `konik dev`."""

from contextlib import ExitStack
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Annotated

import pytest
from playwright.sync_api import expect

from konik.sdk import Buttons, Labels, SyncClient, ask, reassign, workflow
from konik.server.cli.dev import HTTP_PORT_OFFSET
from tests.console.browsing import answer, assert_address_keeps_list, assert_unchanged_dialog_changes_nothing, refusal
from tests.console.documents import SEEN
from tests.console.forms import DESKTOP, button, field, fill, look_at_both_widths
from tests.console.forms import port as port

pytestmark = pytest.mark.slow


@dataclass
class Vote:
    is_approved: Annotated[bool, Buttons(), Labels({True: "Approve", False: "Refuse"})]
    remark: str = ""


@dataclass
class Check:
    note: str = ""


def is_decided(votes) -> bool:
    return sum(vote.value.is_approved for vote in votes) == 2


@workflow
def approve(group: str) -> list[str]:
    return [vote.user for vote in ask.several(Vote, group=group, count=3, until=is_decided, title="Pay the claim")]


@workflow
def elect(group: str) -> None:
    ask.several(Vote, group=group, count=3, secret=True, title="Elect the chair")


@workflow
def appoint(group: str) -> None:
    ask.several(Vote, group=group, count=3, escalate=[reassign(timedelta(days=1), user="chair")])


@workflow
def check(group: str, title: str, due: datetime) -> None:
    ask(Check, group=group, title=title, due=due)


@pytest.fixture(scope="module")
def client(port):
    with SyncClient(f"127.0.0.1:{port}") as client:
        client.deploy(approve, elect, appoint, check)
        yield client


@pytest.fixture
def visit(browser, port, client):
    """Opens the console as a reviewer in a group, or without a user as the administrator."""
    errors = []
    with ExitStack() as contexts:

        def visit(user=None, group=None):
            context = browser.new_context(base_url=f"http://127.0.0.1:{port + HTTP_PORT_OFFSET}", viewport=DESKTOP)
            page = contexts.enter_context(context).new_page()
            page.on("pageerror", lambda error: errors.append(error))
            page.goto("/")
            if user:
                answer(page, "Try as a user", {"User": user, "Groups": group})
                expect(page.get_by_role("heading", level=1)).to_have_text("Forms")
            return page

        yield visit
    assert errors == []


def voters(visit, group, *users):
    pages = [visit(user, group) for user in users]
    for page in pages:
        page.locator("tbody a").click()
        expect(button(page, "Approve")).to_be_visible()
    return pages


def region(page, name):
    return page.get_by_role("region", name=name, exact=True)


def test_a_vote_is_one_row_and_its_voters_see_each_answer_and_comment(visit, client):
    run = client.start(approve, "board")
    ada, bob = voters(visit, "board", "ada", "bob")
    address = bob.url
    fill(bob, {"Remark": "half typed"})
    fill(ada, {"Remark": "Too high.", "Comment": "See the invoice."})
    button(ada, "Refuse").click()
    expect(region(bob, "Votes")).to_contain_text("1 of 3 answered. Is approved: Approve 0, Refuse 1.")
    expect(region(bob, "Votes")).to_contain_text("Too high.")
    expect(region(bob, "History")).to_contain_text("ada: See the invoice.")
    expect(field(bob, "Remark")).to_have_value("half typed")
    assert ada.url == bob.url == address
    look_at_both_widths(bob, SEEN / "standing.png")

    ada.goto(f"/#/forms/{client.forms(run)[-1].id}")
    expect(ada).to_have_url(address)
    button(bob, "Save").click()
    expect(button(bob, "Release")).to_be_visible()
    bob.goto("/#/forms/open")
    tabs = bob.get_by_role("navigation", name="Inbox").get_by_role("link")
    expect(tabs).to_have_text(["Mine 1", "My groups 0", "All open 1", "Answered 0"])
    expect(bob.locator("tbody tr .tag")).to_have_text(["1 of 3 answered", "draft"])
    assert bob.locator("tbody a").evaluate("link => link.href") == address


def test_a_vote_has_one_history_and_says_what_its_escalation_will_do(visit, client):
    client.start(appoint, "panel")
    kim, chair = voters(visit, "panel", "kim", "chair")
    button(kim, "Save").click()
    expect(kim.get_by_text("one seat goes to chair")).to_be_visible()
    expect(region(kim, "History")).to_contain_text("saved by kim")
    button(chair, "Approve").click()
    for page, own in ((kim, ["claimed by kim", "saved by kim"]), (chair, [])):
        entries = ["assigned to anybody in panel", *own, "answered by chair"]
        expect(region(page, "History").get_by_role("listitem")).to_have_count(len(entries))
        expect(region(page, "History").get_by_role("listitem")).to_contain_text(entries)
    expect(kim.get_by_text("goes to chair")).to_have_count(0)


def test_two_people_who_answer_together_each_see_their_own_vote(visit, client):
    client.start(approve, "pair")
    ida, ben = voters(visit, "pair", "ida", "ben")
    fill(ben, {"Comment": "Fine by me."})
    held = []
    ben.route("**/CompleteUserTaskRun", lambda route: held.append(route))
    with ben.expect_request("**/CompleteUserTaskRun") as sent:  # It names the seat that Ida then takes.
        button(ben, "Approve").click()
    with ida.expect_response("**/CompleteUserTaskRun") as taken:
        button(ida, "Refuse").click()
    assert sent.value.post_data_json["userTaskRunId"] == taken.value.request.post_data_json["userTaskRunId"]
    expect(region(ben, "Votes")).to_contain_text("1 of 3 answered")
    held.pop().continue_()
    for page, own in ((ida, "Refuse"), (ben, "Approve")):
        expect(page.get_by_text("You have voted.")).to_be_visible()
        expect(region(page, "Answer")).to_contain_text(own)
        expect(region(page, "Votes")).to_contain_text("Approve 1, Refuse 1")
        expect(region(page, "History")).to_contain_text("ben: Fine by me.")


def test_a_vote_that_is_decided_shows_its_outcome_on_an_open_page(visit, client):
    run = client.start(approve, "quick")
    (eve,) = voters(visit, "quick", "eve")
    for user in ("ada", "bob"):
        client.answer(run, Vote(True), user)
    outcome = "This vote is decided. 2 of 3 answered. Is approved: Approve 2, Refuse 0."
    expect(eve.get_by_text(outcome)).to_be_visible()
    expect(eve.get_by_role("main")).not_to_contain_text("cancelled")


def test_a_secret_ballot_shows_only_who_has_voted(visit, client):
    run = client.start(elect, "secret")
    (eve,) = voters(visit, "secret", "eve")
    client.answer(run, Vote(False, "my reason"), "ada")
    expect(region(eve, "Votes")).to_contain_text("1 of 3 answered")
    expect(region(eve, "Votes")).to_contain_text("ada")
    for hidden in ("Refuse", "my reason"):
        expect(region(eve, "Votes")).not_to_contain_text(hidden)


def test_the_inbox_has_its_box_its_filters_and_its_page_in_the_address(visit, client):
    now = datetime.now(UTC)
    late = [("desk", f"Müller {days}", now - timedelta(days)) for days in range(27, 0, -1)]
    client.start_many(check, [*late, ("desk", "Müller later", now + timedelta(9)), ("desk", "Meier", now)])
    page = visit("ada", "desk")
    field(page, "Title").fill("muller")
    page.get_by_label("Due").select_option("overdue")
    expect(page.locator("tbody a").first).to_have_text("Müller 27")
    button(page, "Next").click()
    expect(page.locator("tbody a")).to_have_text(["Müller 2", "Müller 1"])
    (unlisted,) = (form for form in client.forms(group="desk") if form.title == "Meier")
    client.claim_form(unlisted.id, user="ada")  # Without a box, the page would now open Mine.
    assert_address_keeps_list(page)


def test_a_lead_filters_by_assignee_and_is_told_why_she_cannot_answer(visit, client):
    due = datetime.now(UTC)
    for user in ("ada", "bob"):
        (form,) = client.forms(client.start(check, "team", f"For {user}", due))
        client.claim_form(form.id, user=user)
    acls = [{"resources": ["ACL_USER_TASK"], "allowedActions": ["SUPERVISE"], "userGroups": ["team"]}]
    granted = {"id": "/leads", "perTenantAcls": {"default": {"acls": acls}}}
    assert visit().request.post("/littlehorse.LittleHorse/PutPrincipal", data=granted).ok
    page = visit("lea", "leads")
    page.goto("/#/forms/open")
    field(page, "Assignee").fill("Bob")
    expect(page.locator("tbody a")).to_have_text(["For bob"])
    assert_address_keeps_list(page)
    page.locator("tbody a").click()
    assert "lea" in refusal(page, "Answer")


def test_the_dialogs_change_nothing_if_confirmed_unchanged_and_start_afresh(visit, client):
    (form,) = client.forms(client.start(check, "office", "Claimed", datetime.now(UTC)))
    client.claim_form(form.id, user="carl")
    page = visit()

    def stored():
        guid = form.id.split("~")[1]
        id = {"wfRunId": {"id": form.run}, "userTaskGuid": guid}
        return page.request.post("/littlehorse.LittleHorse/GetUserTaskRun", data=id).json()

    page.goto(f"/#/forms/{form.id}")
    assert_unchanged_dialog_changes_nothing(page, "Assign", stored)
    answer(page, "Assign", {"Group": "archive "})
    assert (stored()["userId"], stored()["userGroup"]) == ("carl", "archive")
    page.goto("/#/forms/open")
    answer(page, "Move forms", {"From": "carl", "To person": "dora"})
    assert stored()["userId"] == "dora"
    client.assign_form(form.id, user="carl", override_claim=True)
    assert_unchanged_dialog_changes_nothing(page, "Move forms", stored)
