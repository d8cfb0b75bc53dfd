"""Leaves the files, votes, stages, masks, calendars, strict workflows and leases that 0.7.0 has added."""

import json
from contextlib import closing, suppress
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Annotated

from msgspec import Meta

from konik import sdk
from konik.sdk import (
    SCHEDULED_TIME,
    Event,
    File,
    Fixed,
    InvalidArgument,
    Masked,
    PermissionDenied,
    Words,
    Worker,
    ask,
    run_id,
    stage,
    task,
    validate,
    workflow,
)
from tests.releases.api import Api
from tests.releases.applications.support import HOUR, WEEK, assert_equal, until

PHOTO = File.of("floor.png", b"\x89PNG" + bytes(range(256)))
RECEIPT = File.of("receipt.pdf", b"%PDF-1.7")
LEASED_CALL = Path("leased-call.json")


@dataclass
class Claim:
    name: str
    iban: Masked[str]
    photos: list[File]


@dataclass
class Assessment:
    item: Annotated[str, Fixed()]
    granted: Decimal
    receipts: list[File]


@dataclass
class Vote:
    is_approved: bool
    remark: str = ""


@dataclass
class Stay:
    nights: Annotated[int, Meta(ge=1)]

    def __post_init__(self):
        if self.nights == 13:
            raise ValueError("no room has that rate")


@dataclass
class Extension:
    """It has no validator, because the last release's workers do not serve the step that today's SDK would add."""

    nights: Annotated[int, Meta(ge=1)]


extended = Event("extended", Extension)


@task
def pay(iban: Masked[str], files: list[File]) -> int:
    assert_equal((iban, files), ("NO93", [PHOTO, RECEIPT]))
    return len(files)


@task(strict=True, timeout=WEEK)
def appraise(id: str) -> int: ...


def has_majority(votes) -> bool:
    return sum(vote.value.is_approved for vote in votes) == 2


@workflow(searchable=[Words("claim.name")])
def settling(claim: Claim) -> list[str]:
    stage("Being assessed")
    proposal = Assessment("Floor", Decimal(900), [])
    checked = ask.answer(Assessment, group="adjusters", show=claim, initial=proposal, due=WEEK, comments=True)
    stage("Waiting for approval")
    votes = ask.several(Vote, group="board", count=3, until=has_majority, exclude=[checked.user])
    pay(claim.iban, claim.photos + checked.value.receipts)
    return [each.text for each in checked.comments] + [f"{each.user}: {each.value.remark}" for each in votes]


@workflow(strict=True)
def booking(stay: Stay) -> int:
    try:
        return stay.nights + validate(Stay(extended.wait(run_id()).nights)).nights
    except ValueError:
        return 0


@workflow
def appraising() -> int:
    return appraise(run_id())


@workflow
def billing(time: datetime) -> datetime:
    return time


ASSESSED = Assessment("Floor", Decimal("850.50"), [RECEIPT])

RESULTS = {
    "assessing": (settling, ["see the photo", "rita: ", "colin: "]),
    "voting": (settling, ["see the photo", "rita: ", "colin: saved before"]),
    "valid": (booking, 5),
    "invalid": (booking, 0),
    "leased": (appraising, 7),
}


def _api(client):
    return closing(Api(client.servers.addresses[0], "settlements"))


async def start(client):
    await client.deploy(settling, booking, appraising, billing)
    for id, name in (("assessing", "Ada Okafor"), ("voting", "Bo Lind")):
        await client.start(settling.options(id=id), Claim(name, "NO93", [PHOTO]))
        (form,) = await client.forms(id)
        await client.comment_on_form(form.id, "see the photo", user="carol")
    await client.answer("voting", ASSESSED, "carol")
    seat = (await client.forms("voting"))[0]
    await client.answer("voting", Vote(True), "rita", id=seat.id)
    await client.save_form(seat.id, {"remark": "saved before"}, user="colin")

    for id in ("valid", "invalid"):
        await client.start(booking.options(id=id), Stay(2))

    # From 0.8.0 on, a new schedule drops a month's run only if it says so.
    skipping = {"skip": [date(2025, 2, 28)]} | ({"roll": "never"} if hasattr(sdk, "Calendar") else {})
    monthly = billing.every("0 6 L * *", id="monthly", end=date(2025, 4, 30), jitter=HOUR, **skipping)
    await client.start(monthly, SCHEDULED_TIME)
    period = {"start": datetime(2025, 1, 1, 1, tzinfo=UTC), "end": datetime(2025, 1, 1, 2, tzinfo=UTC)}
    await client.start(billing.every(HOUR, id="once", phase=timedelta(minutes=15), **period), SCHEDULED_TIME)

    await client.start(appraising.options(id="leased"))
    with _api(client) as api:
        call = api.poll("appraise", is_leased=True)()
        assert not api.call("RenewLease", task_run_id=call["task_run_id"])
        assert api.call("GetTaskRun", call["task_run_id"])["attempts"][0]["lease_end_ms"]
    LEASED_CALL.write_text(json.dumps(call))


async def finish(client):
    runs = {id: client.run(function, id) for id, (function, _) in RESULTS.items()}
    assert_equal([each.id for each in (await client.find("okafor")).runs], ["assessing"])
    assert_equal([each.id async for each in client.runs(settling, stage="Waiting for approval")], ["voting"])
    claim = json.dumps((await runs["voting"].variables())["claim"], default=str)
    assert "Bo Lind" in claim and "NO93" not in claim, claim

    with suppress(InvalidArgument):
        await client.answer("assessing", Assessment("Roof", Decimal(1), []), "carol")
    await client.answer("assessing", ASSESSED, "carol")
    for user in ("rita", "colin"):
        await client.answer("assessing", Vote(True), user)
    seat = (await client.forms("voting"))[0]
    for user in ("carol", "rita"):
        with suppress(PermissionDenied):
            await client.answer("voting", Vote(False), user, id=seat.id)
    await client.answer("voting", {"is_approved": True}, "colin", id=seat.id)

    with suppress(InvalidArgument):
        await client.send(extended, "valid", Extension(0))
    await client.send(extended, "valid", Extension(3))
    with _api(client) as api:
        api.correlate("invalid", "extended", {"nights": 13})
        call = json.loads(LEASED_CALL.read_text())
        api.call("RenewLease", task_run_id=call["task_run_id"])
        api.report(call, status="TASK_SUCCESS", output={"int": 7})

    async with Worker(client, [*settling.tasks, *booking.tasks]):
        for id, run in runs.items():
            assert_equal((id, await run.result()), (id, RESULTS[id][1]))
    stages = [each.detail for each in (await runs["voting"].history()).actions if each.kind == "stage"]
    assert_equal(stages, ["Being assessed", "Waiting for approval"])

    times = (await client.schedule(billing, "monthly").status()).next_times
    assert_equal([f"{each:%m-%d %H:%M}" for each in times], ["01-31 06:00", "03-31 06:00", "04-30 06:00"])
    once = await until(client.schedule(billing, "once").status, lambda status: status.started)
    assert_equal((once.started, once.next_time), (1, None))
    (billed,) = [each async for each in client.runs(billing)]
    assert_equal(await client.run(billing, billed.id).result(), datetime(2025, 1, 1, 1, 15, tzinfo=UTC))
