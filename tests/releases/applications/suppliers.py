"""Leaves the validation steps, webhooks, guests, erasures and working days that 0.8.0 has added.

The node needs a public listener, and the secret that `launcher.provide_secrets` writes.
"""

import asyncio
import hmac
import json
from contextlib import closing
from dataclasses import dataclass
from datetime import date, datetime
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

from holidays import HolidayBase

from konik.api.pb.webhooks_pb2 import ListWebhooksRequest, WebhookDelivery, WebhookDeliveryList, WebhookList
from konik.sdk import (
    SCHEDULED_TIME,
    Assignment,
    Calendar,
    Event,
    Masked,
    Unavailable,
    Webhook,
    Words,
    Worker,
    WorkflowError,
    ask,
    interrupt,
    reveal,
    run_id,
    task,
    task_context,
    wait_until,
    workflow,
)
from tests.releases.api import SECONDS_MAX, Api, Built
from tests.releases.applications.support import TENANT, WEBHOOK_SECRET, assert_equal, until


class Holidays(HolidayBase):
    """0.8.0 takes no dates by year, and later releases take no plain list."""

    start_year = 2024
    end_year = 2025


HOLIDAYS = Holidays()
HOLIDAYS.append([date(2024, 12, 25), date(2025, 1, 1), date(2025, 1, 31)])
OFFICE = Calendar("Europe/Berlin", holidays=HOLIDAYS)
GOOD = {"start": 1, "end": 4}
BAD = {"start": 4, "end": 1}


@dataclass
class Period:
    start: int
    end: int

    def __post_init__(self):
        if self.end < self.start:
            raise ValueError("it ends before it starts")


@dataclass
class Supplier:
    company: str
    iban: Masked[str] = ""
    city: str = ""


moved = Event("moved", Period)
extended = Event("extended", Period)
paid = Event("paid", int)
bank = Webhook("bank", paid, signature="github", when={"type": "paid"}, key="order", content="cents")


@workflow
def by_input(period: Period) -> int:
    return period.end


@workflow
def by_event() -> int:
    return moved.wait(run_id()).end


@workflow
def by_answer() -> int:
    return ask(Period, group="buyers").end


@workflow
def by_interrupt() -> int:
    end = 0

    @interrupt(extended)
    def on_extension(period: Period) -> None:
        nonlocal end
        end = period.end

    wait_until(lambda: end > 0)
    return end


@workflow
def buying(order: str) -> int:
    return paid.wait(order)


@task
def mail_link(form: Assignment) -> None:
    Path(f"{task_context().wf_run_id}-{form.user}.link").write_text(form.url)


@workflow
def onboarding(address: str) -> list[str]:
    due = OFFICE.after(days=2, start=date(2024, 12, 31))
    answer = ask.answer(Supplier, guest=address, notify=mail_link, due=due)
    return [answer.user, answer.value.company, reveal(answer.value.iban), answer.value.city, due.isoformat()[:10]]


@workflow(searchable=[Words("name")])
def greeting(name: str) -> str:
    return f"Hello, {name}"


@workflow
def invoicing(time: datetime) -> datetime:
    return time


VALIDATED = {
    "input": by_input,
    "event": by_event,
    "bad-event": by_event,
    "answer": by_answer,
    "interrupt": by_interrupt,
}
"""The runs whose value waits for a worker that validates it."""
VALIDATIONS = [step for function in (by_input, by_event, by_answer, by_interrupt) for step in function.tasks]

DELIVERIES = {
    "delivered": ({"type": "paid", "order": "delivered", "cents": 1}, "DELIVERED"),
    "dismissed": ({"type": "paid", "order": "dismissed", "cents": "none"}, "DISMISSED"),
    "waiting": ({"type": "paid", "order": "early", "cents": 2}, "WAITING"),
    "taken": ({"type": "paid", "order": "early", "cents": 3}, "FAILED"),
}
"""The body of each delivery in the order of their arrival, and the state in which `start` leaves it."""


async def _public(client, method, path, body, headers):
    """Returns the status and the JSON of an answer of the public listener, whose port differs in each test."""
    (webhook,) = (await client.call("ListWebhooks", ListWebhooksRequest(), WebhookList)).results
    with closing(HTTPConnection(urlsplit(webhook.url).netloc, timeout=SECONDS_MAX)) as connection:
        connection.request(method, path, body, headers | {"Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, json.loads(response.read() or "null")


async def _deliver(client, content):
    body = json.dumps(content).encode()
    signature = "sha256=" + hmac.digest(WEBHOOK_SECRET.encode(), body, "sha256").hex()
    headers = {"X-Hub-Signature-256": signature, "X-GitHub-Event": "payment"}
    return await _public(client, "POST", f"/webhooks/{TENANT.get()}/bank", body, headers)


async def _deliveries(client):
    listed = await client.call("ListWebhookDeliveries", ListWebhooksRequest(name="bank"), WebhookDeliveryList)
    return listed.results


async def _states(client):
    return sorted(WebhookDelivery.State.Name(delivery.state) for delivery in await _deliveries(client))


def _address():
    return f"sales@{TENANT.get()}.example"


def _link():
    return Path(f"guest-{_address()}.link")


async def _as_guest(client, route, **values):
    results = {name: {"str": value} for name, value in values.items()}
    headers = {"Authorization": f"Bearer {_link().read_text().partition('#')[2]}"}
    method, body = ("POST", json.dumps({"results": results})) if values else ("GET", None)
    return await _public(client, method, f"/guest/{route}", body, headers)


def _api(client):
    return closing(Api(client.servers.addresses[0], TENANT.get()))


async def _waiting_validations(client):
    with _api(client) as api:
        found = [api.results("SearchTaskRun", task_def_name=step.name, status="TASK_SCHEDULED") for step in VALIDATIONS]
    return sorted(id["wf_run_id"]["id"] for ids in found for id in ids)


async def _needing_validation(client):
    """An answer that its class has built has no step."""
    with _api(client) as api:
        (form,) = api.results("ListUserTaskRuns", wf_run_id={"id": "answer"})
    is_built = "claim" in form["results"]["end"]
    return sorted(id for id in VALIDATED if id != "answer" or not is_built)


async def start(client):
    await client.deploy(by_input, by_event, by_answer, by_interrupt, buying, onboarding, greeting, invoicing)

    # A value from a deployer's SDK skips the step, so these arrive as they do from any other sender's.
    for id in ("event", "bad-event", "answer", "interrupt"):
        await client.start(VALIDATED[id].options(id=id))
    with _api(client) as api:
        api.run(by_input.name, "input", period=Built(GOOD))
        api.correlate("event", moved.name, Built(GOOD))
        api.correlate("bad-event", moved.name, Built(BAD))
        api.send("interrupt", extended.name, Built(GOOD))
    (form,) = await client.forms("answer")
    try:
        await client.answer("answer", GOOD, "ada", id=form.id)
    except Unavailable:  # After 0.8.0, an answer is accepted only with its class's verdict.
        await client.answer("answer", Period(**GOOD), "ada", id=form.id)
    expected = await _needing_validation(client)
    await until(lambda: _waiting_validations(client), lambda ids: ids == expected)

    bought = await client.start(buying.options(id="delivered"), "delivered")
    await client.start(buying.options(id="unpaid"), "unpaid")
    for name, (content, _) in DELIVERIES.items():
        assert_equal((await _deliver(client, content))[0], 200)
        if name == "dismissed":
            await client.abort_incident(*await until(lambda: client.incidents("webhook:bank")))
    assert_equal(await bought.result(), 1)
    await until(lambda: _states(client), lambda states: states == sorted(state for _, state in DELIVERIES.values()))

    async with Worker(client, [mail_link]):
        await client.start(onboarding.options(id="guest"), _address())
        await until(lambda: asyncio.to_thread(_link().exists))
    assert_equal((await _as_guest(client, "draft", company="Lovelace Engines", iban="NO93"))[0], 204)

    for id, name in (("erased", "Ada Okafor"), ("kept", "Bo Okafor")):
        await (await client.start(greeting.options(id=id), name)).result()
    await client.run(greeting, "erased").erase()

    rolled = invoicing.every("0 6 L * *", id="monthly", end=date(2025, 3, 31), calendar=OFFICE, roll="before")
    await client.start(rolled, SCHEDULED_TIME)


async def finish(client):
    await _finish_validations(client)
    await _finish_deliveries(client)
    await _finish_guest(client)
    await _finish_erasure(client)
    times = (await client.schedule(invoicing, "monthly").status()).next_times
    assert_equal([f"{time:%m-%d}" for time in times][-3:], ["01-30", "02-28", "03-31"])


async def _finish_validations(client):
    assert_equal(await _waiting_validations(client), await _needing_validation(client))
    async with Worker(client, VALIDATIONS):
        await until(lambda: _waiting_validations(client), lambda ids: not ids)
        await client.send(moved, "bad-event", Period(1, 7))
        results = {id: await client.run(function, id).result() for id, function in VALIDATED.items()}
    assert_equal(results, dict.fromkeys(VALIDATED, 4) | {"bad-event": 7})


async def _finish_deliveries(client):
    for content, _ in DELIVERIES.values():
        status, answer = await _deliver(client, content)
        assert_equal((status, answer["repeated"]), (200, True))
    assert_equal(await _states(client), sorted(state for _, state in DELIVERIES.values()))
    (failed,) = [delivery for delivery in await _deliveries(client) if delivery.state == WebhookDelivery.FAILED]
    failed = await client.call("GetWebhookDelivery", failed.id, WebhookDelivery)
    assert_equal((json.loads(failed.body), failed.caller), (DELIVERIES["taken"][0], "webhook:bank"))

    assert_equal(await (await client.start(buying, "early")).result(), 2)
    second = await client.start(buying, "early")
    await client.rescue_incident(*await client.incidents("webhook:bank"))
    assert_equal(await second.result(), 3)
    await _deliver(client, {"type": "paid", "order": "unpaid", "cents": 4})
    assert_equal(await client.run(buying, "unpaid").result(), 4)
    await until(lambda: _states(client), lambda states: states == [*["DELIVERED"] * 4, "DISMISSED"])


async def _finish_guest(client):
    status, page = await _as_guest(client, "form")
    assert_equal((status, page["form"]["userTaskRun"]["results"]["company"]), (200, {"str": "Lovelace Engines"}))
    assert_equal((await _as_guest(client, "answer", city="Oslo"))[0], 204)
    result = await client.run(onboarding, "guest").result()
    assert_equal(result, [_address(), "Lovelace Engines", "NO93", "Oslo", "2025-01-03"])


async def _finish_erasure(client):
    assert_equal([run.id for run in (await client.find("okafor")).runs], ["kept"])
    with _api(client) as api:
        run = api.call("GetWfRun", id="erased")
        assert_equal((run["status"], run["erasure"]["is_complete"]), ("COMPLETED", True))
        assert "Okafor" not in str([run, api.results("ListVariables", wf_run_id={"id": "erased"})])
    try:
        await client.run(greeting, "erased").result()
    except WorkflowError as error:
        assert "erased" in str(error), error
    else:
        raise AssertionError("an erased run has a result")
    await client.run(greeting, "kept").erase()
    assert_equal(list((await client.find("okafor")).runs), [])
