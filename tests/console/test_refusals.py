"""A class refuses what a person has entered, in each place where a person enters a value."""

import csv
import io
import re
from queue import Queue

import pytest
from playwright.sync_api import expect
from pydantic import AliasPath, BaseModel, Field, field_validator, model_validator

from konik.sdk import (
    Assignment,
    Event,
    File,
    Request,
    SyncClient,
    ask,
    configure_values,
    interrupt,
    started_by,
    task,
    workflow,
)
from konik.sdk.admin import roles
from tests.console.browsing import answer
from tests.console.clusters import working
from tests.console.documents import SEEN
from tests.console.forms import button, expect_error, field, fill, look_at_both_widths, opened
from tests.polling import SECONDS_MAX
from tests.ports import free_ports
from tests.processes.authority import Authority
from tests.security.provider import AUDIENCE, mock_provider

pytestmark = pytest.mark.slow

RECEIPT = {"name": "receipt.txt", "mimeType": "text/plain", "buffer": b"90 for a taxi"}
NOT_GERMAN = "This is not a German IBAN."
links = Queue()


class Account(BaseModel):
    iban: str = Field(max_length=4, validation_alias="IBAN")
    holder: str = Field("nobody", serialization_alias="owner")
    city: str = Field("nowhere", validation_alias=AliasPath("address", 1))

    @field_validator("iban", mode="before")
    @classmethod
    def is_german(cls, iban):
        if not str(iban).startswith("DE"):
            raise ValueError("this is not a German IBAN")
        return iban.replace(" ", "")


class Refund(BaseModel):
    account: Account
    euros: int
    receipt: File | None = None

    @model_validator(mode="after")
    def has_receipt(self):
        if self.euros > 50 and self.receipt is None:
            raise ValueError("more than 50 euros need a receipt")
        return self


class Payee(BaseModel):
    name: str

    @model_validator(mode="before")
    @classmethod
    def from_parts(cls, sent):
        return {"name": f"{sent['first']} {sent['last']}"} if "first" in sent else sent


moved = Event("moved", Account)
named = Event("named", Payee)
correct = Request("correct", Account, reply=str, by_starter=True)


def text_of(account: Account) -> str:
    return f"{account.iban} {account.holder} {account.city}"


@task
def keep_link(form: Assignment) -> None:
    links.put(form.url)


@workflow
def refund() -> str:
    given = ask(Refund, user="ada", title="Refund the taxi")
    return f"{text_of(given.account)} {given.euros} {given.receipt is not None}"


@workflow
def elect() -> list[str]:
    return [text_of(vote.value) for vote in ask.several(Account, group="board", count=2)]


@workflow
def invite() -> str:
    return text_of(ask(Account, guest="ada@supplier.example", notify=keep_link))


@workflow
def pay(account: Account) -> str:
    return text_of(account)


@workflow
def follow(account: Account) -> str:
    later = moved.wait("key")
    return f"{text_of(account)}, {text_of(later)}, {named.wait('key').name}"


@workflow
def apply(account: Account) -> str:
    @interrupt(correct)
    def on_correct(other: Account) -> str:
        return text_of(other)

    return f"{text_of(account)}, {text_of(ask(Account, user=started_by(), title='Confirm'))}"


@pytest.fixture(scope="module")
def provider():
    with mock_provider() as provider:
        yield provider


@pytest.fixture(scope="module")
def web_port():
    return free_ports(1)[0]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, provider, web_port):
    directory, files = tmp_path_factory.mktemp("cluster"), tmp_path_factory.mktemp("files")
    certificate, key = Authority(directory / "ca").issue("server", "127.0.0.1")
    (public_port,) = free_ports(1)
    tables = f"""
        [public]
        listen = "127.0.0.1:{public_port}"
        url = "http://127.0.0.1:{public_port}"

        [listeners.web]
        protocol = "http"
        listen = "127.0.0.1:{web_port}"
        certificate = "{certificate}"
        key = "{key}"
        oauth = {{ issuer = "{provider.issuer}", audience = "{AUDIENCE}", groups_claim = "groups" }}
    """

    async def grant(client):
        await roles.grant(client, roles.REQUESTER, "/staff", ["apply"])

    workflows = refund, elect, invite, pay, follow, apply
    tasks = list({served.name: served for flow in workflows for served in flow.tasks}.values())
    configure_values(objects=files)
    with working(directory, 1, workflows, tasks, grant, tables=lambda node: tables, http_files=str(files)) as cluster:
        yield cluster
    configure_values()


@pytest.fixture
def client(cluster):
    with SyncClient(cluster.addresses) as client:
        yield client


def enter_wrongly_then_correctly(within, action, iban="DE 89"):
    fill(within, {"Iban": "FR76", "Owner": "Ada", "City": "Bonn"})
    button(within, action).click()
    expect_error(field(within, "Iban"), NOT_GERMAN)
    expect(field(within, "Iban")).to_be_focused()
    expect(field(within, "Iban")).to_have_value("FR76")
    field(within, "Iban").fill(iban)
    button(within, action).click()


def dialog_of(page, action):
    button(page, action).first.click()
    return page.get_by_role("dialog")


def shown_run(page, client, flow):
    expect(page).to_have_url(re.compile("#/(runs|requests)/."))
    return client.run(flow, page.url.rpartition("/")[2])


def test_two_wrong_answers_and_a_correct_one_leave_one_answer_with_its_comments(page, client):
    run = opened(page, client, refund)
    address = page.url
    history = page.get_by_role("region", name="History")
    fill(page, {"Iban": "FR76", "Owner": "Ada", "City": "Bonn", "Euros": "90"})
    history.get_by_role("textbox").fill("She has called twice.")
    button(page, "Answer").click()
    expect_error(field(page, "Iban"), NOT_GERMAN)
    look_at_both_widths(page, SEEN / "refused-answer.png")

    field(page, "Iban").fill("DE 89")
    button(page, "Answer").click()
    expect(page.get_by_role("alert")).to_have_text("More than 50 euros need a receipt.")
    field(page, "Receipt").set_input_files(RECEIPT)
    expect(button(page, "Remove receipt.txt")).to_be_visible()
    history.get_by_role("textbox").fill("The receipt has come.")
    button(page, "Answer").click()

    expect(page.get_by_role("status").filter(has_text="Answered by ada.")).not_to_contain_text("being checked")
    assert run.result(SECONDS_MAX) == "DE89 Ada Bonn 90 True"
    assert page.url == address
    comments = ["She has called twice.", "The receipt has come."]
    for comment in comments:
        expect(history.get_by_text(comment)).to_have_count(1)

    page.goto("/#/forms")
    page.get_by_text("Answered", exact=True).click()
    expect(page.get_by_role("row").filter(has_text="Refund the taxi")).to_have_count(1)
    page.goto(f"/#/runs/{run.id}/case")
    happened = page.get_by_role("region", name="What has happened")
    expect(happened.get_by_role("link", name="Refund the taxi")).to_have_count(1)
    for comment in comments:
        expect(happened.get_by_text(comment)).to_have_count(1)
    page.goto("/#/forms/answers")
    page.get_by_label("Workflow").select_option("refund")
    with page.expect_download() as download:
        button(page, "Export CSV").click()
    (row,) = csv.DictReader(io.StringIO(download.value.path().read_text("utf-8-sig")))
    assert (row["values.account.iban"], row["values.euros"]) == ("DE89", "90")


def test_a_refused_vote_keeps_its_panel_and_its_seat(page, client):
    run = opened(page, client, elect)
    votes = page.get_by_role("region", name="Votes")
    enter_wrongly_then_correctly(page, "Answer")
    expect(votes.get_by_role("listitem")).to_have_count(1)
    field(page, "I am").fill("bob")
    field(page, "Iban").fill("FR76")
    button(page, "Answer").click()
    expect_error(field(page, "Iban"), NOT_GERMAN)
    expect(votes.get_by_role("listitem")).to_have_count(1)
    enter_wrongly_then_correctly(page, "Answer", "DE 12")
    assert run.result(SECONDS_MAX) == ["DE89 Ada Bonn", "DE12 Ada Bonn"]


def test_a_guest_keeps_her_link_and_her_values(page, client):
    run = client.start(invite)
    page.goto(links.get(timeout=SECONDS_MAX))
    page.route("**/answer", lambda route: route.fulfill(status=503, json={"code": "unavailable"}), times=1)
    field(page, "Iban").fill("DE00")
    button(page, "Send").click()
    expect(page.get_by_role("alert")).to_contain_text("cannot be checked or accepted right now")
    expect(field(page, "Iban")).to_have_value("DE00")
    enter_wrongly_then_correctly(page, "Send")
    expect(page.get_by_text("You can close this page.")).to_be_visible()
    assert run.result(SECONDS_MAX) == "DE89 Ada Bonn"


def test_a_requester_corrects_her_start_her_request_and_her_answer(browser, client, provider, web_port):
    token = provider.sign({"sub": "ada", "scope": "openid", "groups": ["staff"]})
    with browser.new_page(base_url=f"https://127.0.0.1:{web_port}", ignore_https_errors=True) as page:
        page.add_init_script(f"sessionStorage.setItem('token', '{token}')")
        page.goto("/")
        enter_wrongly_then_correctly(page, "Send the request")
        run = shown_run(page, client, apply)
        expect(page.get_by_role("region", name="What you sent")).to_contain_text(re.compile("DE89.*Ada.*Bonn"))
        enter_wrongly_then_correctly(dialog_of(page, "Correct"), "Correct", "DE 12")
        expect(page.get_by_role("status").filter(has_text="Correct")).to_contain_text("DE12 Ada Bonn")
        enter_wrongly_then_correctly(page.get_by_role("form", name="Confirm"), "Answer", "DE 34")
        assert run.result(SECONDS_MAX) == "DE89 Ada Bonn, DE34 Ada Bonn"


def test_an_operator_starts_a_run_and_runs_it_again(page, client):
    page.goto("/#/workflows/pay")
    enter_wrongly_then_correctly(dialog_of(page, "Start"), "Start")
    first = shown_run(page, client, pay)
    assert first.result(SECONDS_MAX) == "DE89 Ada Bonn"
    answer(page, "Rerun", {})
    expect(page).not_to_have_url(re.compile(first.id))
    assert shown_run(page, client, pay).result(SECONDS_MAX) == "DE89 Ada Bonn"


def test_an_operator_sets_a_variable_and_sends_events(page, client):
    run = client.start(follow, Account(IBAN="DE00"))
    page.goto(f"/#/runs/{run.id}")
    enter_wrongly_then_correctly(dialog_of(page, "Set a variable"), "Set a variable")
    expect(page.get_by_role("dialog")).to_have_count(0)
    enter_wrongly_then_correctly(dialog_of(page, "Send"), "Send", "DE 12")
    expect(page.get_by_role("dialog")).to_have_count(0)

    dialog = dialog_of(page, "Interrupt")
    dialog.get_by_label("Event").select_option("named")
    button(dialog, "Edit as JSON").click()
    field(dialog, "Content").fill('{"first": "Ada", "last": "Byron"}')
    button(dialog, "Interrupt").click()
    assert run.result(SECONDS_MAX) == "DE89 Ada Bonn, DE12 Ada Bonn, Ada Byron"


def test_an_operator_edits_a_schedule(page, client):
    schedule = client.start(pay.every("0 0 1 1 *", id="yearly"), Account(IBAN="DE00"))
    page.goto("/#/schedules/yearly")
    enter_wrongly_then_correctly(dialog_of(page, "Edit"), "Edit")
    expect(page.get_by_role("dialog")).to_have_count(0)
    assert schedule.trigger().result(SECONDS_MAX) == "DE89 Ada Bonn"
