"""Typed fields, the inbox and long lists, on `konik dev`."""

import re
import subprocess
import sys
from dataclasses import dataclass, replace
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import IntEnum
from pathlib import Path
from typing import Annotated, Literal
from zoneinfo import ZoneInfo

import pytest
from playwright.sync_api import expect
from pydantic import BaseModel, SecretStr, field_validator

from konik.sdk import Event, File, Masked, SyncClient, Total, Var, ask, reveal, workflow
from konik.server.cli.dev import HTTP_PORT_OFFSET
from tests.console.browsing import answer
from tests.console.documents import SEEN
from tests.console.forms import DESKTOP, button, expect_error, field, fill, look_at_both_widths, opened
from tests.console.forms import port as port
from tests.polling import eventually

pytestmark = pytest.mark.slow

LARGE = 2**53 + 1


class Risk(IntEnum):
    LOW = 1
    VERY_HIGH = 2


@dataclass
class Card:
    kind: Literal["card"]
    number: int


@dataclass
class Transfer:
    kind: Literal["transfer"]
    sent: datetime


@dataclass
class Terms:
    amount: Decimal
    rate: float
    risk: Risk
    day: date
    hour: time
    meeting: datetime
    grace: timedelta
    payments: list[Card | Transfer]
    fees: dict[str, Decimal]
    span: tuple[int, int]
    spare: Card | None
    limit: int | None = 5
    note: str = "none"


@dataclass
class Receipt:
    is_approved: bool
    cents: int = 100


PRECISE = datetime(2030, 7, 1, 12, 0, 5, 123456, ZoneInfo("Asia/Tokyo"))
TERMS = Terms(
    Decimal("12345678901234567.10"),
    0.1,
    Risk.LOW,
    date(2030, 1, 31),
    time(9, 30),
    PRECISE,
    timedelta(hours=36),
    [Card("card", 1), Transfer("transfer", PRECISE), Card("card", LARGE)],
    {"a/b": Decimal("1.50")},
    (1, 2),
    None,
    note="two\nlines",
)
card_given = Event("card-given", Card)


@workflow
def agree(draft: Terms | None) -> Terms:
    return ask(Terms, user="ada", initial=draft, show=draft)


@workflow
def expense(group: str, title: str, hours: int) -> Receipt:
    return ask(Receipt, group=group, title=title, notes=title, deadline=timedelta(hours=hours))


@workflow
def hurry() -> Receipt:
    return ask(Receipt, user="ada", deadline=timedelta(seconds=1))


@workflow
def replace_card(old: Card, pin: Annotated[str, Var(masked=True)], copies: int = 2) -> list[int]:
    return [old.number, card_given.wait("key").number, copies]


@dataclass
class Extra:
    amount: Annotated[Decimal, Total()]
    receipt: File | None = None


@dataclass
class Payout:
    extras: list[Extra]
    iban: Masked[str] = ""
    pin: Masked[str] = ""
    tan: Masked[str] = ""


@workflow
def pay_out() -> list[str]:
    payout = ask(Payout, user="ada", initial=reveal(Payout([Extra(Decimal(2)), Extra(Decimal(5))], "DE00", "1")))
    return reveal([payout.iban, payout.pin, payout.tan])


@dataclass
class Remittance:
    payee: str
    euros: int
    iban: Masked[str]


@dataclass
class Transfers:
    transfers: list[Remittance]


@workflow
def check_transfers() -> list[str]:
    proposal = reveal(Transfers([Remittance("Ada", 90, "DE01"), Remittance("Bob", 5, "DE02")]))
    checked = ask(Transfers, user="ada", initial=proposal)
    return reveal([f"{transfer.euros} {transfer.iban}" for transfer in checked.transfers])


class Signup(BaseModel):
    name: str
    password: SecretStr

    @field_validator("name")
    @classmethod
    def is_free(cls, name):
        if name == "root":
            raise ValueError("it is taken")
        return name


@workflow
def sign_up() -> str:
    return ask(Signup, user="ada").name


@pytest.fixture(scope="module")
def client(port):
    with SyncClient(f"127.0.0.1:{port}") as client:
        for each in (agree, expense, hurry, replace_card, pay_out, check_transfers, sign_up):
            client.deploy(each)
        yield client


@pytest.fixture
def page(browser, port, client):
    """A German browser writes a decimal comma, and its clock is not in UTC."""
    url, errors = f"http://127.0.0.1:{port + HTTP_PORT_OFFSET}", []
    with browser.new_context(base_url=url, viewport=DESKTOP, locale="de-DE", timezone_id="Europe/Berlin") as context:
        page = context.new_page()
        page.on("pageerror", lambda error: errors.append(error))
        yield page
    assert errors == []


def call(page, method, **request):
    response = page.request.post(f"/littlehorse.LittleHorse/{method}", data=request)
    assert response.ok, response.text()
    return response.json()


def test_every_kind_of_field_gives_the_value_that_was_entered(page, client):
    run = opened(page, client, agree, None)
    button(page, "Answer").click()
    expect_error(field(page, "Risk"), "Choose one")
    expect(field(page, "Amount")).to_be_focused()
    for typed in ("1,000.5", "10.00,5", "1e3", "0x10", "NaN"):  # The browser's language is German.
        field(page, "Amount").fill(typed)
        button(page, "Answer").click()
        expect_error(field(page, "Amount"), "as in 12000,50 or 12.000,50")
    fill(page, {"Amount": "1,000", "Rate": "1.000", "Limit": "1,5", "Meeting": "2030-03-31T02:30"})
    expect(page.get_by_text("For 1000, leave it out.")).to_be_visible()
    expect(page.get_by_text("This is read as 1000.")).to_be_visible()
    button(page, "Save").click()
    errors = {"Amount": "Write 1000 or 1,00.", "Limit": "not a whole number", "Meeting": "does not exist"}
    for label, error in errors.items():
        expect_error(field(page, label), error)

    field(page, "Risk").select_option("very high")
    for name in ("Add to Payments", "Add to Fees", "Fill in Spare"):
        button(page, name).click()
    expect(field(page, "Kind")).to_be_focused()
    field(page, "Kind").select_option("card")
    field(page, "Payments 1").select_option("Transfer")
    fill(page, {"Amount": str(TERMS.amount), "Rate": ".1", "Day": "2030-01-31", "Hour": "09:30", "Grace": "1d12h"})
    fill(page, {"Meeting": "2030-07-01T12:00", "Sent": "2030-01-01T12:00", "Key 1": "a/b", "Fees 1": "1.50"})
    fill(page, {"Part 1": "1", "Part 2": "02", "Number": str(LARGE), "Limit": "", "Note": ""})
    page.reload()
    button(page, "Answer").click()

    expect(page.get_by_role("main")).to_contain_text("Answered by ada.")
    summer, winter = datetime(2030, 7, 1, 10, tzinfo=UTC), datetime(2030, 1, 1, 11, tzinfo=UTC)
    entered = {"meeting": summer, "payments": [Transfer("transfer", winter)], "spare": Card("card", LARGE)}
    assert run.result(30) == replace(TERMS, risk=Risk.VERY_HIGH, limit=None, note="", **entered)


def test_the_untouched_parts_of_a_proposal_come_back_exactly(page, client):
    run = opened(page, client, agree, TERMS)
    expect(page.get_by_role("region", name="Details")).to_contain_text(re.compile(f"{TERMS.amount}.*low.*{LARGE}"))
    expect(field(page, "Note")).to_have_value(TERMS.note)
    button(page, "Remove Payments 1").click()
    look_at_both_widths(page, SEEN / "fields.png")
    button(page, "Answer").click()

    expect(page.get_by_role("main")).to_contain_text("Answered by ada.")
    assert repr(run.result(30)) == repr(replace(TERMS, payments=TERMS.payments[1:]))


def test_a_saved_value_does_not_return_to_a_field_that_was_emptied(page, client):
    run = opened(page, client, expense, "travel", "Taxi", 1)
    field(page, "Cents").fill("7")
    button(page, "Save").click()
    expect(page.get_by_role("region", name="History")).to_contain_text("saved by ada")
    field(page, "Cents").fill("")
    field(page, "Is approved").select_option("no")
    button(page, "Answer").click()

    assert run.result(30) == Receipt(False, 100)


def test_a_secret_of_a_proposal_or_a_draft_is_kept_until_it_is_replaced(page, client):
    run = opened(page, client, pay_out)
    field(page, "Tan").fill("7")
    button(page, "Save").click()
    expect(page.get_by_text("The draft is saved.")).to_be_visible()
    page.reload()
    expect(page.get_by_text("has a secret value")).to_have_count(3)
    button(page, "Replace Pin").click()
    field(page, "Pin").fill("2")
    button(page, "Answer").click()

    assert run.result(30) == ["DE00", "2", "7"]
    expect(page.locator(".comparison")).not_to_contain_text("changed")


def test_a_table_with_a_masked_column_shows_its_other_columns(page, client):
    run = opened(page, client, check_transfers)
    amount = page.get_by_label("Euros").first
    expect(amount).to_have_value("90")
    amount.fill("80")
    button(page, "Answer").click()
    assert run.result(30) == ["80 DE01", "5 DE02"]


def test_an_answer_without_a_worker_is_kept_and_can_be_sent_again(page, client, port):
    run = opened(page, client, sign_up)
    field(page, "Name").fill("root")
    expect(field(page, "Password")).to_have_attribute("type", "password")
    field(page, "Password").fill("sesame")
    button(page, "Answer").click()
    alert = page.get_by_role("alert")
    expect(alert).to_contain_text(re.compile("cannot be checked or accepted right now.*For an operator: .*no worker"))
    look_at_both_widths(page, SEEN / "no-worker.png")

    def is_refused():
        with page.expect_response("**/CompleteUserTaskRun") as answered:
            button(page, "Answer").click()
        return answered.value.json()["code"] == "invalid_argument"

    command = [sys.executable, "-m", "konik.sdk.cli", "worker", f"{__name__}:sign_up", "--server", f"127.0.0.1:{port}"]
    with subprocess.Popen([*command, "--no-register"]) as worker:
        try:
            eventually(is_refused, "the worker has refused the name", 60)
            expect_error(field(page, "Name"), "It is taken.")
            expect(field(page, "Name")).to_have_value("root")
            expect(field(page, "Password")).to_have_value("sesame")
            field(page, "Name").fill("ada")
            button(page, "Answer").click()
            assert run.result(30) == "ada"
        finally:
            worker.terminate()


def test_rows_with_a_file_have_a_total_and_show_an_upload_at_once(page, client):
    opened(page, client, pay_out)
    expect(page.locator("tfoot")).to_contain_text("7")
    field(page, "Receipt").first.set_input_files(Path(__file__).parents[2] / "docs/images/schedule.png")
    expect(page.get_by_role("img", name="schedule.png")).to_be_visible()


def test_neither_enter_nor_an_outdated_tab_answers_a_form(page, client):
    run = opened(page, client, expense, "travel", "Train", 1)
    field(page, "Is approved").select_option("yes")
    field(page, "Cents").fill("7")
    field(page, "Cents").press("Enter")
    button(page, "Save").click()
    expect(page.get_by_text("The draft is saved.")).to_be_visible()
    for choice, cents in (("Keep my values", "7"), ("Load that draft", "5")):
        client.save_form(client.forms(run)[0].id, Receipt(True, 5), user="dave")
        page.reload()
        expect(page.get_by_role("alert")).to_contain_text("dave has saved a newer draft")
        expect(button(page, "Answer")).to_be_disabled()
        button(page, choice).click()
        expect(field(page, "Cents")).to_have_value(cents)
    button(page, "Answer").click()

    assert run.result(30) == Receipt(True, 5)


def test_typed_text_can_be_copied_after_a_colleague_has_answered(page, client):
    run = opened(page, client, expense, "travel", "Ferry", 1)
    field(page, "Cents").fill("4711")
    client.answer(run, Receipt(True), "dave")
    expect(page.get_by_role("region", name="What you had typed")).to_contain_text("4711")


def test_a_form_says_that_it_has_missed_its_deadline(page, client):
    (run := client.start(hurry)).ended(30)
    [task] = call(page, "ListUserTaskRuns", wfRunId={"id": run.id})["results"]
    page.goto(f"/#/forms/{run.id}~{task['id']['userTaskGuid']}")
    expect(page.get_by_text("Nobody answered this form before its deadline.")).to_be_visible()


def test_a_plain_user_task_has_fields_and_shows_an_invalid_draft(page, client):
    fields = [
        {"name": "ok", "displayName": "In order", "type": "BOOL", "required": True},
        {"name": "constructor", "displayName": "Builder", "type": "STR"},
    ]
    call(page, "PutUserTaskDef", name="inspection", fields=fields)
    step = {"userTaskDefName": "inspection", "userGroup": {"literalValue": {"str": "site"}}}
    nodes = {
        "start": {"entrypoint": {}, "outgoingEdges": [{"sinkNodeName": "ask"}]},
        "ask": {"userTask": step, "outgoingEdges": [{"sinkNodeName": "end"}]},
        "end": {"exit": {}},
    }
    call(page, "PutWfSpec", name="inspect", entrypointThreadName="main", threadSpecs={"main": {"nodes": nodes}})
    run = call(page, "RunWf", wfSpecName="inspect")["id"]
    [task] = call(page, "ListUserTaskRuns", wfRunId=run)["results"]
    call(page, "SaveUserTaskRunProgress", userTaskRunId=task["id"], userId="bob", results={"ok": {"str": "Yes"}})
    page.goto(f"/#/forms/{client.forms(group='site')[0].id}")
    expect(page.get_by_text('The earlier value "Yes" is not valid here.')).to_be_visible()
    field(page, "In order").select_option("no")
    button(page, "Answer").click()
    expect(page.get_by_role("alert")).to_contain_text("Enter your name")
    field(page, "I am").fill("ada")
    button(page, "Answer").click()

    expect(page.get_by_role("main")).to_contain_text("Answered by ada.")
    assert call(page, "GetUserTaskRun", **task["id"])["results"] == {"ok": {"bool": False}}


def test_only_web_addresses_become_links_and_only_an_author_edits_a_comment(page, client):
    text = "<img src=x> javascript:alert(1) https://bank.example@other.example (https://example.com/a_(b)?c=1)."
    run = opened(page, client, expense, "travel", text, 1)
    [form] = client.forms(run)
    page.goto(f"/#/forms/{form.id}")
    field(page, "Comment").fill("a typo")
    button(page, "Add").click()
    answer(page, "Edit", {"Comment": text})
    for name in ("Details", "History"):
        expect(page.get_by_role("region", name=name)).to_contain_text(text)
        expect(page.get_by_role("region", name=name).locator("a, img")).to_have_text(["https://example.com/a_(b)?c=1"])
    field(page, "I am").fill("bob")
    expect(button(page, "Edit")).to_have_count(0)
    page.goto(f"/#/forms/{form.id}0")
    expect(page.get_by_role("main")).to_contain_text("This form no longer exists.")


def test_a_visitor_reaches_every_form_of_its_group_the_most_urgent_first(page, client):
    client.start_many(expense, [("żuk", f"Bill {hours}", hours) for hours in range(30, 0, -1)])
    client.start(expense, "others", "Bill 0", 1)
    page.goto("/")
    answer(page, "Try as a user", {"User": "Łucja", "Groups": "żuk, idle"})
    titles = page.locator("tbody a")
    expect(titles).to_have_text([f"Bill {hours}" for hours in range(1, 26)])
    expect(page.get_by_role("status")).to_contain_text("25 of 30 shown")
    button(page, "Next").click()
    expect(titles).to_have_text([f"Bill {hours}" for hours in range(26, 31)])
    field(page, "Title").fill("bill 3")
    expect(titles).to_have_text(["Bill 3", "Bill 30"])
    page.get_by_label("Due").select_option("within a day")
    expect(titles).to_have_text(["Bill 3"])
    titles.click()
    button(page, "Claim").click()
    expect(page.get_by_role("region", name="History")).to_contain_text("claimed by Łucja")
    page.go_back()
    tabs = page.get_by_role("navigation", name="Inbox").get_by_role("link")
    expect(tabs).to_have_text(["Mine 1", "My groups 29", "All open 30", "Answered 0"])
    page.get_by_role("link", name="My requests").click()
    expect(page.get_by_text("You have no requests.")).to_be_visible()
    page.go_back()
    button(page, "Log out").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("Runs")


def test_a_start_and_an_event_have_the_same_fields_and_also_take_json(page, client):
    page.goto("/#/workflows/replace-card")
    button(page, "Start").click()
    dialog = page.get_by_role("dialog")
    field(dialog, "Kind").select_option("card")
    fill(dialog, {"Number": str(LARGE), "pin": "s3cret"})
    expect(field(dialog, "copies")).to_have_value("2")
    assert "s3cret" not in page.evaluate("JSON.stringify(sessionStorage)")
    look_at_both_widths(page, SEEN / "start.png")
    button(dialog, "Edit as JSON").click()
    expect(field(dialog, "old")).to_have_value(re.compile(f'"number": {LARGE}'))
    button(dialog, "Start").click()
    button(page, "Interrupt").click()
    run = client.run(replace_card, page.url.rpartition("/")[2])
    button(dialog, "Edit as JSON").click()
    field(dialog, "Content").fill('{"kind": "card", "number": "seven"}')
    button(dialog, "Interrupt").click()
    expect_error(field(dialog, "Content"), "number: Expected")

    page.goto("/#/events")
    button(page, "Send").click()
    dialog.get_by_label("Key").fill("key")
    field(dialog, "Kind").select_option("card")
    field(dialog, "Number").fill("7")
    button(dialog, "Send").click()
    assert run.result(30) == [LARGE, 7, 2]


def test_a_link_names_the_tenant_of_its_own_tab(page):
    call(page, "PutTenant", id="branch")
    page.goto("/?tenant=branch#/forms")
    expect(page.get_by_role("main")).to_contain_text("There are no open forms.")
    other_tab = page.context.new_page()
    other_tab.goto("/?tenant=default#/forms")
    expect(other_tab.get_by_label("Tenant")).to_have_value("default")
    page.reload()
    expect(page.get_by_label("Tenant")).to_have_value("branch")


def test_older_events_are_on_further_pages(page):
    for number in range(26):
        content = {"jsonObj": f'{{"kind": "card", "number": {number}}}'}
        call(
            page, "PutCorrelatedEvent", externalEventDefId={"name": "card-given"}, key=f"k{number:02}", content=content
        )
    page.goto("/#/events")
    button(page, "Older").click()
    expect(page.get_by_role("row").filter(has_text="waiting")).to_have_text([re.compile("k00")])


def test_roles_are_granted_and_revoked_among_more_groups_than_one_response_has(page):
    def shortened(route):
        route.continue_(post_data=route.request.post_data_json | {"limit": 20})

    page.route("**/SearchPrincipal", shortened)
    acls = {"default": {"acls": [{"resources": ["ACL_WORKFLOW"], "allowedActions": ["READ"]}]}}
    for number in range(51):
        call(page, "PutPrincipal", id=f"/team-{number:02}", perTenantAcls=acls)
    page.goto("/#/access")
    groups = page.get_by_role("region", name="Groups")
    button(groups, "Next").click()
    answer(page, "Grant a role", {"Group": "team-50"})
    expect(groups.locator("tbody tr")).to_have_text([re.compile("^team-50reviewer; read: workflow in default")])
    answer(page, "Revoke a role", {})
    expect(groups.locator("tbody tr")).to_have_text([re.compile("^team-50read: workflow in default")])
