"""What a form's fields show and save, and what becomes of typed text when the form or the connection changes."""

import asyncio
import re
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import date, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Annotated

import pytest
from playwright.sync_api import expect

from konik.sdk import Client, File, Masked, SyncClient, Total, ask, reveal, sleep, workflow
from konik.sdk.admin import roles
from konik.server.cli.dev import HTTP_PORT_OFFSET
from tests.console.browsing import answer, refusal
from tests.console.documents import SEEN
from tests.console.forms import button, expect_error, field, fill, look_at_both_widths, opened, port
from tests.polling import eventually

__all__ = ["port"]

pytestmark = pytest.mark.slow

PICTURE = Path(__file__).parents[2] / "docs/images/schedule.png"
DAY = date(2027, 3, 15)
WHOLE = "control => control.scrollWidth <= control.clientWidth"


@dataclass
class Line:
    item: str
    day: date
    purpose: str
    amount: Annotated[Decimal, Total()]


@dataclass
class Bill:
    lines: list[Line]


@dataclass
class Evidence:
    photos: list[File]
    front: File
    count: int


@dataclass
class Review:
    note: str
    pin: Masked[str] | None = None


def bill(**amounts):
    purpose = "Visit to the customer in Hamburg"
    return Bill([Line(item, DAY, purpose, Decimal(amount)) for item, amount in amounts.items()])


@workflow
def check_bill(proposal: Bill) -> Bill:
    return ask(Bill, group="clerks", initial=proposal, notes="Compare it with the receipts.")


@workflow
def collect() -> int:
    return len(ask(Evidence, group="clerks").photos)


def reviewing(name, title):
    @workflow(name=name)
    def review() -> list[str | None]:
        given = ask(Review, group="clerks", title=title)
        return reveal([given.note, given.pin])

    return review


@workflow
def vote() -> list[str]:
    sleep(timedelta())
    return [given.value.note for given in ask.several(Review, group="clerks", count=2)]


REVIEW = reviewing("review", "Assess")


@pytest.fixture(scope="module")
def client(port):
    with SyncClient(f"127.0.0.1:{port}") as client:
        client.deploy(check_bill, collect, vote, REVIEW)
        yield client


@pytest.fixture
def page(browser, port, client):
    url = f"http://127.0.0.1:{port + HTTP_PORT_OFFSET}"
    errors = []
    with browser.new_context(base_url=url, viewport={"width": 1280, "height": 900}, locale="en-US") as context:
        page = context.new_page()
        page.on("pageerror", lambda error: errors.append(error))
        yield page
    assert errors == []


def answer_form(page):
    return page.get_by_role("form", name="Your answer")


def test_an_answer_says_which_rows_were_removed_changed_and_added(page, client):
    opened(page, client, check_bill, bill(Taxi=30, Hotel=120, Lunch=30))
    button(page, "Remove Lines 1").click()
    expect(page.locator("td.changed")).to_have_count(0)
    field(page, "Amount").last.fill("25")
    expect(page.locator("td.changed")).to_have_count(1)
    button(page, "Add to Lines").click()
    for label, text in {"Item": "Train", "Day": "2027-03-16", "Purpose": "Return", "Amount": "9"}.items():
        field(page, label).last.fill(text)
    button(page, "Answer").click()

    rows = page.locator(".comparison .records tbody tr")
    expect(rows.locator("td:first-child")).to_have_text(["Taxi removed", "Hotel", "Lunch", "Train added"])
    expect(rows.locator("del")).to_have_text(["30"])
    expect(page.locator("tfoot")).to_contain_text("154")


def test_a_decimal_with_an_exponent_is_shown_edited_and_summed(page, client):
    run = opened(page, client, check_bill, bill(Taxi="2.0E+2", Hotel="1E-7", Lunch="-1.5E+1"))
    for index, digits in enumerate(["200", "0.0000001", "-15"]):
        expect(field(page, "Amount").nth(index)).to_have_value(digits)
    expect(page.locator("tfoot .amount")).to_have_text("185.0000001")
    field(page, "Amount").last.fill("12345678901234567890.10")
    button(page, "Answer").click()

    amounts = ["200", "0.0000001", "-15", "12345678901234567890.10", "12345678901234568090.1000001"]
    expect(page.locator(".comparison .amount")).to_have_text(amounts)
    assert [str(line.amount) for line in run.result(30).lines] == ["2.0E+2", "1E-7", "12345678901234567890.10"]


def test_a_table_of_four_columns_shows_whole_dates_and_texts(page, client):
    opened(page, client, check_bill, bill(Taxi="1234567.50", Hotel=120))
    expect(field(page, "Day").first).to_have_value("2027-03-15")
    assert all(control.evaluate(WHOLE) for control in page.locator(".records input, .editor fieldset").all())
    # A date's control clips its text without scrolling.
    natural = "() => document.body.appendChild(Object.assign(document.createElement('input'), {type: 'date'}))"
    probe = page.evaluate_handle(natural)
    assert field(page, "Day").first.bounding_box()["width"] >= probe.bounding_box()["width"]
    probe.evaluate("input => input.remove()")
    look_at_both_widths(page, SEEN / "table.png")


@pytest.mark.parametrize(("typed", "advice"), [("03/01/27", "with four digits"), ("02/30/2027", "a date that exists")])
def test_a_wrong_date_is_not_saved_and_its_error_names_the_field(page, client, typed, advice):
    run = opened(page, client, check_bill, bill(Taxi=30))
    field(page, "Day").fill("")
    field(page, "Day").press_sequentially(typed.replace("/", ""))
    for action in ("Save", "Answer"):
        button(page, action).click()
        expect_error(field(page, "Day"), advice)
        expect(answer_form(page).get_by_role("alert")).to_contain_text(re.compile(f"Lines › 1 › Day: .*{advice}"))
    field(page, "Day").fill("2027-03-01")
    expect(answer_form(page).get_by_role("alert")).to_have_count(0)
    button(page, "Answer").click()
    assert run.result(30).lines[0].day == date(2027, 3, 1)


def test_each_error_goes_when_its_field_is_corrected(page, client):
    run = opened(page, client, collect)
    errors = answer_form(page).get_by_role("alert")
    field(page, "Count").fill("9" * 20)
    button(page, "Save").click()
    expect(errors).to_contain_text("Count: Write a whole number from")
    field(page, "Count").fill("")
    button(page, "Answer").click()
    expect(errors).to_have_text("Front: Upload a file. Count: This field is required.")
    scans = [{"name": f"{number}.txt", "mimeType": "text/plain", "buffer": b"%d" % number} for number in range(6)]
    field(page, "Photos").set_input_files(scans)
    expect(page.locator(".uploaded")).to_have_count(6)
    field(page, "Front").set_input_files(PICTURE)
    expect(errors).to_have_text("Count: This field is required.")
    field(page, "Count").fill("6")
    expect(errors).to_have_count(0)
    button(page, "Answer").click()
    assert run.result(30) == 6


STORED_BYTES = """async () => {
  const resultOf = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
  const uploads = (await resultOf(indexedDB.open("uploads"))).transaction("uploads").objectStore("uploads");
  const [{ content }] = await resultOf(uploads.getAll());
  return [...new Uint8Array(await new Blob([content]).arrayBuffer())];
}"""


def test_the_browser_stores_no_readable_copy_of_an_upload(page, client):
    opened(page, client, collect)
    field(page, "Front").set_input_files(PICTURE)
    expect(page.get_by_role("img", name=PICTURE.name)).to_be_visible()
    stored = bytes(page.evaluate(STORED_BYTES))
    assert len(stored) >= PICTURE.stat().st_size
    assert PICTURE.read_bytes()[:32] not in stored


def test_an_upload_has_its_preview_after_a_reload_whether_or_not_it_is_saved(page, client):
    opened(page, client, collect)
    preview = page.get_by_role("img", name=PICTURE.name)
    field(page, "Front").set_input_files(PICTURE)
    expect(preview).to_be_visible()
    page.reload()
    expect(preview).to_have_js_property("complete", True)
    assert preview.evaluate("image => image.naturalWidth") > 0
    button(page, "Save").click()
    expect(page.get_by_text("The draft is saved.")).to_be_visible()
    with page.context.browser.new_page() as colleague:
        colleague.goto(page.url)
        expect(colleague.get_by_role("img", name=PICTURE.name)).to_be_visible()


def test_a_masked_field_that_was_left_empty_is_empty_for_a_colleague(page, client):
    opened(page, client, REVIEW)
    field(page, "Note").fill("no pin")
    button(page, "Save").click()
    expect(page.get_by_text("The draft is saved.")).to_be_visible()
    with page.context.browser.new_page() as colleague:
        colleague.goto(page.url)
        expect(field(colleague, "Note")).to_have_value("no pin")
        expect(field(colleague, "Pin")).to_have_value("")


def test_an_answer_to_the_earlier_title_is_refused_and_all_typing_is_kept(page, client):
    client.deploy(mistyped := reviewing("corrected", "Asess"))
    run = opened(page, client, mistyped)
    field(page, "Note").fill("saved")
    button(page, "Save").click()
    expect(page.get_by_text("The draft is saved.")).to_be_visible()
    field(page, "Note").fill("saved, and more")
    field(page, "Pin").fill("1234")

    def correct_first(route):
        client.deploy(reviewing("corrected", "Assess"), migrate=True, accept=["again:review"])
        route.continue_()

    page.route("**/CompleteUserTaskRun", correct_first, times=1)
    button(page, "Answer").click()
    expect(answer_form(page).get_by_role("alert")).to_contain_text("this answer has no effect")
    expect(page.get_by_role("heading", level=1)).to_contain_text("Assess")
    expect(answer_form(page)).to_contain_text("It is now “Assess”")
    expect(field(page, "Note")).to_have_value("saved, and more")
    button(page, "Answer").click()
    assert run.result(30) == ["saved, and more", "1234"]


def test_a_page_whose_title_has_changed_under_the_users_eyes_refuses_the_first_answer(page, client):
    client.deploy(mistyped := reviewing("followed", "Asess"))
    run = opened(page, client, mistyped)
    field(page, "Note").fill("typed")
    field(page, "Pin").fill("1234")
    client.deploy(reviewing("followed", "Assess"), migrate=True, accept=["again:review"])
    expect(answer_form(page)).to_contain_text("It is now “Assess”")
    button(page, "Answer").click()
    expect(answer_form(page).get_by_role("alert")).to_contain_text("this answer has no effect")
    assert len(client.forms(run)) == 1
    button(page, "Answer").click()
    assert run.result(30) == ["typed", "1234"]


def test_typing_outlasts_a_rewind_and_a_reload_under_either_link(page, client):
    run = opened(page, client, REVIEW)
    field(page, "Note").fill("not saved")
    earlier = page.url
    run.rewind("review")
    for address in (earlier, f"/#/forms/{client.forms(run)[0].id}"):
        page.goto(address)
        page.reload()
        expect(field(page, "Note")).to_have_value("not saved")
    button(page, "Answer").click()
    assert run.result(30) == ["not saved", None]


def test_a_voter_keeps_her_typing_when_the_vote_is_rewound(page, client):
    run = client.start(vote)
    link = eventually(lambda: client.forms(run), "the vote is open")[0].id
    client.answer(run, Review("by bob"), "bob", id=link)
    page.goto(f"/#/forms/{link}")
    fill(page, {"I am": "ada", "Note": "not saved"})
    run.rewind("sleep", accept=["discard:review"])
    expect(page).not_to_have_url(re.compile(link))
    page.reload()
    expect(field(page, "Note")).to_have_value("not saved")
    button(page, "Answer").click()
    expect(answer_form(page)).to_have_count(0)
    client.answer(run, Review("again"), "bob", id=link)
    assert run.result(30) == ["not saved", "again"]


def test_a_lead_who_may_not_answer_is_told_why(page, client, port):
    async def grant():
        async with Client(f"127.0.0.1:{port}") as admin:
            await roles.grant(admin, roles.LEAD, "lena", ["clerks"])

    with ThreadPoolExecutor() as pool:  # The browser has an event loop of its own.
        pool.submit(asyncio.run, grant()).result()
    (form,) = client.forms(client.start(REVIEW))
    page.goto("/")
    answer(page, "Try as a user", {"User": "lena"})
    expect(button(page, "Log out")).to_be_visible()
    page.goto(f"/#/forms/{form.id}")
    assert "not assigned to lena" in refusal(page, "Answer")


def test_a_repeat_after_a_lost_response_does_nothing_twice(page, client):
    def lose_response(route):
        route.fetch()
        route.abort()

    run = opened(page, client, REVIEW)
    history = page.get_by_role("region", name="History")
    field(page, "Note").fill("once")
    page.route("**/SaveUserTaskRunProgress", lose_response, times=1)
    button(page, "Save").click()
    expect(answer_form(page).get_by_role("alert")).to_have_text(re.compile("^No confirmation has arrived"))
    expect(history).to_contain_text("saved by ada")
    button(page, "Save").click()
    expect(page.get_by_text("The draft is saved.")).to_be_visible()
    history.get_by_role("textbox").fill("checked")
    page.route("**/PutUserTaskRunComment", lose_response, times=1)
    button(page, "Answer").click()
    expect(answer_form(page).get_by_role("alert")).to_contain_text("No confirmation has arrived")
    button(page, "Answer").click()

    assert run.result(30) == ["once", None]
    expect(page.get_by_text("Answered by ada.")).to_be_visible()
    assert [history.inner_text().count(text) for text in ("saved by ada", "checked")] == [1, 1]


@pytest.mark.parametrize("is_hanging", [False, True])
def test_an_outage_gets_a_plain_message_and_costs_no_typing(page, client, is_hanging):
    run = opened(page, client, REVIEW)
    field(page, "Note").fill("typed")
    held = []
    page.route("**/*", lambda route: held.append(route) if is_hanging else route.abort())
    button(page, "Answer").click()
    expect(answer_form(page).get_by_role("alert")).to_contain_text("does not answer. Try again when it is back.")
    expect(answer_form(page)).not_to_contain_text("Sending…")
    page.unroute_all(behavior="ignoreErrors")
    expect(page.get_by_role("alert")).to_have_count(0)
    button(page, "Answer").click()
    assert run.result(30) == ["typed", None]
