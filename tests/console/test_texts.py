"""Whatever people and programs have written is shown as it is, and never becomes a part of the page.

The page is served as ever, but every text that it is told has something around it, ids, names and messages too, and is
without it again in what the page asks for. What it wants to change is refused.
"""

import json
import random
import re
from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import quote

import pytest
from google.protobuf.descriptor import Descriptor, FieldDescriptor
from playwright.sync_api import Page, Route, expect

from konik.sdk import SyncClient
from konik.server.http.connect import EVENTS, JSON, SERVED
from tests.console.browsing import PATHS, open_run
from tests.console.limited_workflows import sync
from tests.console.sample import SECRET, Approval, bill, refund
from tests.polling import eventually

pytestmark = pytest.mark.slow

READS = ("Get", "List", "Search", "Count", "Status", "Health", "Audit", "Who", "Find", "Preview")
CALLS = re.compile("/(littlehorse|konik)[.][A-Za-z0-9.]+/[A-Za-z]+$")
MARK = "⚑"
"""Is in all that is put around texts, and shows that it has come to the page."""
ODD = "<>&\"'`\\/{}[]$%#?=;:,. \t\r\n\0\x1b\x7f\u200d\u202e\u2028\ufeff\uffff\U0001f434éß漢aZ09"
DOCUMENTS = {f"konik.v1.{each}" for each in ("AnsweredForm.json", "Form.json", "Form.schema", "Form.shown_schema")}
"""The page parses these strings as JSON, so the stored answer itself contains markup."""

Put = Callable[[str], str]


def odd(seed: int) -> str:
    return "".join(random.Random(seed).choices(ODD, k=60))


ELEMENT = f'<img src=x onerror="alert(1)"> {{{{1+1}}}} </script>{MARK}'
AROUND = {
    "an element": ("", ELEMENT),
    "an address": (f"javascript:alert(1)//{MARK}", ""),
    "odd characters": (odd(1), f"{odd(2)}{MARK}"),
    "a long word": ("", "m" * 5_000 + MARK),
}


def told(answer: dict[str, Any], of: Descriptor, put: Put) -> dict[str, Any]:
    """The answer with something around each text."""
    fields = {field.json_name: field for field in of.fields}
    return {name: _value(value, fields[name], put) for name, value in answer.items()}


def _value(value: Any, of: FieldDescriptor, put: Put) -> Any:
    if isinstance(value, list):
        return [_value(each, of, put) for each in value]
    if of.full_name in DOCUMENTS:
        return value
    if of.message_type is None:
        return put(value) if of.type == FieldDescriptor.TYPE_STRING else value
    if of.message_type.GetOptions().map_entry:
        key, each = (of.message_type.fields_by_name[name] for name in ("key", "value"))
        return {_value(name, key, put): _value(entry, each, put) for name, entry in value.items()}
    return told(value, of.message_type, put) if isinstance(value, dict) else value  # a time is a text in JSON


def asked(request: Any, before: str, after: str) -> Any:
    """The request without what was put around its texts."""
    if isinstance(request, dict):
        return {asked(name, before, after): asked(each, before, after) for name, each in request.items()}
    if isinstance(request, list):
        return [asked(each, before, after) for each in request]
    return request.removeprefix(before).removesuffix(after) if isinstance(request, str) else request


@pytest.fixture(scope="module", autouse=True)
def subjects(cluster):
    """The pages need a limit, an answer and a recent failed run, whatever other tests have started."""
    with SyncClient(cluster.addresses) as client:
        client.deploy(sync)
        run = client.start(refund, "Zoe", SECRET)
        (form,) = eventually(lambda: client.forms(run), "the form is open")
        client.answer(run, Approval(False, ELEMENT), "grace", id=form.id)
        client.start(bill, 7).ended()


@pytest.fixture(params=AROUND)
def put(request: pytest.FixtureRequest, page: Page) -> Iterator[Put]:
    """Puts something around a text, as around each one that the page is told."""
    before, after = AROUND[request.param]

    def put(text: str) -> str:
        return f"{before}{text}{after}"

    def answer(route: Route) -> None:
        service, name = route.request.url.split("/")[-2:]
        if not name.startswith(READS):
            return route.fulfill(status=400, json={"code": "invalid_argument", "message": put(name)})
        method, headers = SERVED[service].methods_by_name[name], dict(route.request.headers)
        wants_events = headers["accept"] == EVENTS
        if not method.server_streaming:
            headers["accept"] = JSON  # what is followed is told once, and asked for again
        body = json.dumps(asked(route.request.post_data_json, before, after))
        response = route.fetch(headers=headers, post_data=body)
        if not response.ok:
            return route.fulfill(response=response)
        events = [line.removeprefix("data: ") for line in response.text().splitlines() if line[:1] in ("d", "{")]
        texts = [json.dumps(told(json.loads(each), method.output_type, put)) for each in events]
        if not wants_events:
            return route.fulfill(content_type=JSON, body=texts[0])
        return route.fulfill(content_type=EVENTS, body="".join(f"data: {text}\n\n" for text in texts))

    page.route(CALLS, answer)
    yield put
    page.unroute_all(behavior="ignoreErrors")  # what is on its way when the page is closed


def is_text_only(page: Page) -> None:
    """The console has no pictures, frames or scripts in its pages, and no links beyond them."""
    expect(page.locator("main")).to_contain_text(MARK)
    assert page.locator("main").locator("img, iframe, object, embed, script, a:not([href^='#/'])").count() == 0


@pytest.mark.sampled(12)
@pytest.mark.parametrize("path", [*PATHS, "a failed run"])
def test_a_text_stays_a_text(page: Page, put: Put, path: str) -> None:
    if path in PATHS:
        name, *of = path.split("/")
        page.goto("/#/" + "/".join([name, *(quote(put(each), safe="") for each in of)]))
        expect(page.locator("table, .empty").first).to_be_visible()
    else:
        open_run(page, "bill", "failed")
        expect(page.get_by_role("region", name="Graph")).to_be_visible()
    is_text_only(page)
    for step in page.locator(".vertex > button").all():
        step.dispatch_event("click")
        is_text_only(page)
    for action in set(page.locator("button:visible:has(+ dialog)").all_inner_texts()):
        try_out(page, action, put)
    is_text_only(page)


@pytest.mark.parametrize(
    "put",
    [each if each == "an element" else pytest.param(each, marks=pytest.mark.fuzz) for each in AROUND],
    indirect=True,
)
def test_a_text_stays_a_text_in_matches_answers_and_step_times(page: Page, put: Put) -> None:
    page.goto("/#/find/zo")
    expect(page.locator("tbody tr").first).to_contain_text(MARK)
    is_text_only(page)

    page.goto("/#/forms/answers")
    page.locator("tbody button").first.click()
    expect(page.get_by_role("region", name="Answer", exact=True)).to_contain_text(ELEMENT)
    is_text_only(page)

    page.goto(f"/#/workflows/{quote(put('buy'), safe='')}/times")
    page.get_by_role("region", name="Graph").get_by_role("button", name="slowest").dispatch_event("click")
    expect(page.get_by_role("region", name="Step", exact=True).get_by_role("listitem").first).to_contain_text(MARK)
    is_text_only(page)


def try_out(page: Page, action: str, put: Put) -> None:
    """Does what the button asks for, with odd texts wherever one can type."""
    page.get_by_role("button", name=action, exact=True).first.click()
    dialog = page.get_by_role("dialog")
    expect(dialog).to_be_visible()
    for field in dialog.locator("input:not([type=checkbox]), textarea").all():
        if field.is_visible():
            field.fill(put("typed"))
    for choice in dialog.locator("select:invalid").all():
        choice.select_option(index=choice.locator("option").count() - 1)
    if not dialog.get_by_role("alert").is_visible():
        dialog.locator("[type=submit]").click()
    expect(dialog.get_by_role("alert")).to_be_visible()
    page.keyboard.press("Escape")
    expect(dialog).to_have_count(0)
