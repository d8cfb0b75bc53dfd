"""Leaves jobs and runs waiting in every way that 0.4.0 has added, and states their results."""

from dataclasses import dataclass
from typing import Annotated, Literal

from konik.sdk import Limit, Rate, Sealed, Worker, run_id, task, task_context, workflow
from tests.releases.applications.support import HOUR, WEEK, assert_equal, fail_once, go, until

lock = Limit("lock", concurrent=1)
weekly = Limit("weekly", rate=Rate(1, per=WEEK, strict=True))

calls = []
"""The arguments of `mail` in this process."""


@task
def mail(to: str, subject: str = "Welcome") -> str:
    calls.append(to)
    return f"{subject}, {to}"


@task(retries=0)
def upload(secret: Annotated[str, Sealed()]) -> str:
    fail_once()
    return f"{len(secret)} from {task_context().headers['stage']}"


@task
def request() -> str:
    with weekly:
        return "permitted"


@workflow(hold_failures=WEEK)
def locking(divisor: int) -> str:
    with lock("account"):
        return mail(run_id(), str(6 // divisor))


def subscription(price):
    @workflow(name="subscription")
    def billing() -> int:
        total = 0
        while True:
            total += price
            if go.wait(run_id()) == "cancel":
                return total

    return billing


@dataclass
class Charge:
    cents: int
    kind: Literal["charge"] = "charge"


@dataclass
class Refund:
    cents: int
    kind: Literal["refund"] = "refund"


@workflow
def tagged(entries: list[Charge | Refund]) -> list[str]:
    """In the recordings up to 0.7.0, the classes have no `kind`, so only tags tell them apart."""
    return ["Refund" if isinstance(each, Refund) else "Charge" for each in entries]


BILLING, TASKS = subscription(1), [mail, upload, request]

RESULTS = {
    "finished": (request, "permitted"),
    "queued": (mail, "Welcome, queued"),
    "delayed": (mail, "Reminder, delayed"),
    "batch-1": (mail, "News, batch-1"),
    "batch-2": (mail, "News, batch-2"),
    "retrying": (upload, "6 from start"),
    "failed": (upload, "6 from start"),
    "holder": (locking, "3, holder"),
    "waiter": (locking, "6, waiter"),
    "switched": (BILLING, 1 + 10 + 10),
    "switching": (BILLING, 1 + 10),
    "tagged": (tagged, ["Refund", "Charge"]),
}


async def start(client):
    await client.deploy(locking, BILLING, tagged)
    async with Worker(client, TASKS):
        await client.subscribe("uploads", workflows=[upload], statuses=["COMPLETED"])
        await (await client.start(request.options(id="finished"))).result()
        await client.start(upload.options(id="retrying", retries=1, backoff=HOUR, max_delay=HOUR), "secret")
        await (await client.start(upload.options(id="failed"), "secret")).ended()
        await until(lambda: client.incidents(upload), lambda found: len(found) == 2)

    await client.start(mail.options(id="queued", queue="late"), "queued")
    await client.start(mail.options(id="delayed", delay=HOUR), "delayed", "Reminder")
    await client.start(mail.options(id="cancelled", delay=WEEK), "cancelled")
    await client.start(mail.options(id="over-rate", limit=weekly), "over-rate")
    await client.start_many(mail, [(mail.options(id=id), id, "News") for id in ("batch-1", "batch-2")])
    await client.start(mail.every(WEEK, id="digest"), "digest")
    await client.start(tagged.options(id="tagged", delay=HOUR), [Refund(1), Charge(1)])

    await until((await client.start(locking.options(id="holder"), 0)).is_held)
    await client.start(locking.options(id="waiter"), 1)

    for id in ("switched", "switching"):
        await client.start(BILLING.options(id=id))
    await client.deploy(subscription(10), from_now_on=True)
    await client.send(go, "switched", "renew")


async def finish(client):
    runs = {id: client.run(function, id) for id, (function, _) in RESULTS.items()}
    account, digest = await client.limit(lock, "account"), client.schedule(mail, "digest")
    assert_equal((account.held, account.waiting, (await digest.status()).interval), (1, 1, WEEK))

    await runs["holder"].set(divisor=2)
    for id in ("holder", "failed"):
        await runs[id].rescue()
    for id in ("switched", "switching"):
        await client.send(go, id, "renew")
        await client.send(go, id, "cancel")

    async with Worker(client, TASKS), Worker(client, [mail], queues=["late"]):
        for id, run in runs.items():
            assert_equal((id, await run.result()), (id, RESULTS[id][1]))
        assert_equal(await (await digest.trigger()).result(), "Welcome, digest")
        assert_equal((await client.limit(weekly)).waiting, 1)  # The permit inside `request` still counts.
    for id in ("cancelled", "over-rate"):
        await (run := client.run(mail, id)).abort()
        await run.ended()
    assert_equal(sorted(calls), ["batch-1", "batch-2", "delayed", "digest", "holder", "queued", "waiter"])
    assert calls.index("holder") < calls.index("waiter")
    assert_equal({each.run_id async for each in client.changes("uploads", follow=False)}, {"failed", "retrying"})
