"""A guest on a phone, and what the staff see of the guest."""

import re
from dataclasses import dataclass, field
from datetime import date
from pathlib import Path
from queue import Queue
from typing import Literal

import pytest
from playwright.sync_api import expect

from konik.sdk import Assignment, File, Masked, SyncClient, ask, configure_values, reveal, task, workflow
from tests.console import forms
from tests.console.browsing import serious
from tests.console.clusters import working
from tests.console.documents import ARE_WRITTEN, SEEN
from tests.console.forms import button, expect_error
from tests.polling import SECONDS_MAX
from tests.ports import free_ports

pytestmark = pytest.mark.slow

PICTURE = Path(__file__).parents[2] / "docs/images/schedule.png"
PHONE = {"width": 375, "height": 812}
ADDRESS = "ada@supplier.example"
links = Queue()


@dataclass
class Order:
    item: str
    needed_by: date
    terms: File


@dataclass
class Offer:
    """Prices are without tax."""

    company: str
    days: int
    iban: Masked[str]
    shipping: Literal["courier", "freight"] = "courier"
    photos: list[File] = field(default_factory=list)


@task
def keep_link(form: Assignment) -> None:
    links.put(form.url)


@workflow
def tender(order: Order) -> str:
    offer = ask(Offer, guest=ADDRESS, title="Your offer <b>7</b>", notes="Thank you.", show=order, notify=keep_link)
    return f"{offer.company} {offer.days} {reveal(offer.iban)} {len(offer.photos)}"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Its links have a path."""
    files, port = tmp_path_factory.mktemp("files"), free_ports(1)[0]
    public = f'[public]\nlisten = "127.0.0.1:{port}"\nurl = "http://127.0.0.1:{port}/forms"'
    configure_values(objects=files)
    options = {"tables": lambda node: public, "http_files": str(files)}
    with working(tmp_path_factory.mktemp("cluster"), 1, [tender], [keep_link], **options) as cluster:
        yield cluster
    configure_values()


@pytest.fixture
def invited(cluster):
    with SyncClient(cluster.addresses) as client:
        run = client.start(tender, Order("40 chairs", date(2027, 3, 1), File.of("terms.txt", b"30 days net")))
        yield run, links.get(timeout=SECONDS_MAX), f"/#/forms/{client.forms(run)[0].id}"


@pytest.fixture
def phone(browser):
    """Opens a link in a new browser profile. An error in the page, or a violation of its policy, fails the test."""
    contexts, complaints, urls = [], [], []

    def opened(link):
        contexts.append(browser.new_context(viewport=PHONE, is_mobile=True, has_touch=True))
        page = contexts[-1].new_page()
        page.on("pageerror", lambda error: complaints.append(str(error)))
        page.on("console", lambda message: "Content Security" in message.text and complaints.append(message.text))
        page.on("request", lambda request: urls.append(request.url))
        page.goto(link)
        return page

    yield opened
    for context in contexts:
        context.close()
    assert complaints == []
    assert [url for url in urls if not re.fullmatch(r"blob:.*|http://[^/]+/forms/guest/[^#]*", url)] == []


def look_at(page, name):
    assert not (violations := serious(page)), violations
    assert page.evaluate("document.documentElement.scrollWidth") <= PHONE["width"]
    if ARE_WRITTEN:
        page.screenshot(path=SEEN / f"guest-{name}.png", full_page=True)


def test_a_guest_fills_in_a_form_on_a_phone_and_continues_on_another(invited, phone, page):
    run, link, staff_page = invited
    first = phone(link)
    expect(first.get_by_role("heading", level=1)).to_have_text("Your offer <b>7</b>")
    with first.expect_download() as download:
        first.get_by_role("button", name="Download terms.txt").tap()
    assert download.value.path().read_bytes() == b"30 days net"
    forms.fill(first, {"Company": "Ada Ltd", "Iban": "DE89"})
    first.locator("input[type=file]").set_input_files(PICTURE)
    expect(first.get_by_role("img", name=PICTURE.name)).to_be_visible()
    expect(first.get_by_text("Your draft is saved.")).to_be_visible()
    look_at(first, "form")

    page.goto(staff_page)
    expect(page.get_by_text(f"the guest {ADDRESS}").first).to_be_visible()
    expect(page.get_by_text("saved by the guest")).to_be_visible()
    expect(button(page, "Claim")).to_have_count(0)

    second = phone(link)
    expect(forms.field(second, "Company")).to_have_value("Ada Ltd")
    expect(second.get_by_text("Iban has a secret value")).to_be_visible()
    expect(second.get_by_role("img", name=PICTURE.name)).to_have_js_property("complete", True)
    button(second, "Send").tap()
    expect_error(forms.field(second, "Days"), "required")
    forms.field(second, "Days").fill("12")
    button(second, "Send").dblclick()
    expect(second.get_by_role("heading", name="Thank you")).to_be_visible()
    expect(second.get_by_text("You can close this page.")).to_be_visible()
    look_at(second, "thanks")
    assert run.result(SECONDS_MAX) == "Ada Ltd 12 DE89 1"
    expect(page.get_by_text(f"Answered by the guest {ADDRESS}.")).to_be_visible()

    forms.field(first, "Days").fill("99")
    expect(first.get_by_role("heading", name="Thank you")).to_be_visible()


def test_the_staff_send_the_link_again_and_to_another_address(invited, phone, page):
    _, first, staff_page = invited
    page.goto(staff_page)
    dialog = page.get_by_role("dialog")

    def assign(typed):
        button(page, "Assign").click()
        for label, text in typed.items():
            dialog.get_by_label(re.compile(f"^{label}")).fill(text)
        dialog.get_by_role("button", name="Assign").click()
        expect(dialog).to_have_count(0)
        return links.get(timeout=SECONDS_MAX)

    second = assign({})
    expect(forms.field(phone(second), "Company")).to_be_visible()
    assert assign({"Person": "sam"}) == ""
    expect(page.get_by_text("assigned to sam").first).to_be_visible()
    third = assign({"Guest": "bob@supplier.example"})
    expect(page.get_by_text("assigned to the guest bob@supplier.example").first).to_be_visible()
    expect(forms.field(phone(third), "Company")).to_be_visible()
    for link in (first, second):
        expect(phone(link).get_by_text("The form of this link is closed.")).to_be_visible()


def test_a_wrong_or_closed_link_says_so_and_shows_nothing(invited, phone):
    run, link, _ = invited
    page = phone(link[:-9])
    expect(page.get_by_text("This link is not valid.")).to_be_visible()
    page.goto(link)
    forms.field(page, "Company").fill("Ada")
    run.abort()
    forms.field(page, "Company").fill("Ada Ltd")
    expect(page.get_by_text("The form of this link is closed.")).to_be_visible()
    assert "offer" not in page.content().lower()
    look_at(page, "closed")


def test_a_draft_is_saved_when_the_connection_is_back(invited, phone):
    page = phone(invited[1])
    page.clock.install()
    expect(forms.field(page, "Company")).to_be_visible()
    page.context.set_offline(True)
    forms.field(page, "Company").fill("Ada Ltd")
    expect(page.get_by_text("Your draft is not saved yet.")).to_be_visible()
    page.context.set_offline(False)
    page.clock.fast_forward(5000)
    expect(page.get_by_text("Your draft is saved.")).to_be_visible()
