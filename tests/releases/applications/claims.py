"""Leaves the forms, histories, declared calls and asyncio tasks that only 0.6.0 and later can store."""

import asyncio
from contextlib import closing, suppress
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path
from typing import Annotated

from konik.sdk import Assignment, PermissionDenied, Var, Worker, ask, reassign, run_id, started_by, task, workflow
from tests.releases.api import Api
from tests.releases.applications.support import HOUR, WEEK, assert_equal, fail_once, go, until

notified = []
"""The title and the group of each notification in this process."""


@dataclass
class Claim:
    surname: str
    iban: Annotated[str, Var(masked=True)]


@dataclass
class Assessment:
    granted: Decimal


@dataclass
class Score:
    fee: Decimal
    note: str | None
    is_declined: bool = False


@task
def notify(form: Assignment) -> None:
    notified.append((form.title, form.group))


@task(strict=True)
def score(id: str) -> Score: ...


@task(retries=0)
async def archive(id: str) -> str:
    fail_once()
    return f"archived {id}"


@workflow
def signing(claim: Claim, street: str) -> list[str]:
    first = ask.answer(Assessment, group="adjusters", title="Assess", show=claim, distinct="signers")
    second = ask.answer(
        Assessment,
        group="adjusters",
        title="Approve",
        show=claim,
        initial=first.value,
        exclude=[started_by(), "eve"],
        distinct="signers",
        notify=notify,
        escalate=[reassign(HOUR, group="heads")],
        deadline=WEEK,
    )
    return [started_by(), first.user, second.user, str(second.value.granted)]


@workflow
def scoring() -> str:
    found = score(run_id())
    go.wait(run_id())
    return f"{found.fee} {found.note} {getattr(found, 'is_declined')}"  # noqa: B009


@workflow(hold_failures=WEEK)
async def archiving() -> str:
    archived = asyncio.create_task(archive(run_id()))
    await asyncio.sleep(HOUR.total_seconds())
    return await archived


TASKS = [notify, archive]

RESULTS = {
    "signing": (signing, ["anonymous", "ada", "bo", "12.50"]),
    "scored": (scoring, "1.50 None False"),
    "refused": (scoring, "1.50 None False"),
    "unscored": (scoring, "1.50 None False"),
    "archiving": (archiving, "archived archiving"),
}


def report(client, text='{"fee":1.50}'):
    """Serves one call of `score` as a worker in another language does."""
    with closing(Api(client.servers.addresses[0], "claims")) as api:
        api.report(api.poll("score")(), status="TASK_SUCCESS", output={"json_obj": text})


async def start(client):
    await client.deploy(signing, scoring, archiving)
    async with Worker(client, TASKS):
        run = await client.start(signing.options(id="signing"), Claim("Strauß", "NO93"), "Åsgata 1")
        await client.answer(run, Assessment(Decimal("10.00")), "ada")
        await client.start(archiving.options(id="archiving"))
        await until(lambda: asyncio.sleep(0, notified and Path("archiving.key").exists()))
    (form,) = (await client.inbox()).forms
    await client.save_form(form.id, Assessment(Decimal("11.00")), user="bo")
    await client.comment_on_form(form.id, "see the photos", user="bo")

    await client.start(scoring.options(id="scored"))
    report(client)
    await client.run(scoring, "scored").pause("ticket 7")
    run = await client.start(scoring.options(id="refused"))
    report(client, '{"fee":1.50,"isDeclined":true}')
    await run.ended()
    await client.start(scoring.options(id="unscored"))


async def finish(client):
    runs = {id: client.run(function, id) for id, (function, _) in RESULTS.items()}
    assert_equal([each.id for each in (await client.find("ASGATA")).runs], ["signing"])
    (answered,) = (await client.answers()).forms
    assert_equal((answered.user, answered.caller, answered.values), ("ada", "anonymous", {"granted": "10.00"}))
    (form,) = (await until(client.inbox, lambda page: page.forms[0].group == "heads")).forms
    found = await client.form(form.id)
    assert_equal((found.title, found.shown), ("Approve", {"surname": "Strauß", "iban": "*****"}))
    assert_equal((found.initial, found.values), ({"granted": "10.00"}, {"granted": "11.00"}))
    assert_equal([each.text for each in found.comments], ["see the photos"])

    report(client)
    await runs["refused"].rescue()
    report(client)
    await runs["scored"].resume("solved")
    for id in ("scored", "refused", "unscored"):
        await client.send(go, id, "pay")

    async with Worker(client, TASKS):
        await until(lambda: asyncio.sleep(0, ("Approve", "heads") in notified))
        (form,) = await client.forms(runs["signing"])
        for user in ("ada", "eve"):
            with suppress(PermissionDenied):
                await client.answer(runs["signing"], Assessment(Decimal(0)), user, id=form.id)
        await client.answer(runs["signing"], Assessment(Decimal("12.50")), "bo", id=form.id)
        await until(runs["archiving"].is_held)
        await runs["archiving"].rescue()
        for id, run in runs.items():
            assert_equal((id, await run.result()), (id, RESULTS[id][1]))
    actions = [(each.kind, each.reason) for each in (await runs["scored"].history()).actions]
    actions = [action for action in actions if action != ("sent", "")]  # From 0.8.0 on, the history has the event too.
    assert_equal(actions, [("started", ""), ("paused", "ticket 7"), ("resumed", "solved")])
