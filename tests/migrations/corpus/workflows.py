"""Seven workflows of the kinds that users write, each with its arguments and its scripts."""

from typing import NamedTuple

from tests.migrations.cluster import MOVE

HEADER = """\
import logging
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from enum import Enum
from uuid import uuid4
from konik.sdk import ask, first, interrupt, parallel, sleep, timeout, undo, wait_until, workflow
from tests.migrations.corpus.library import *
"""

ORDER = """\
SHIPPING = 500

@dataclass
class Parcel:
    to: str
    weight: int

def price(prices: list[int]) -> int:
    return sum(prices) + SHIPPING

@workflow(name="flow")
def flow(who: str, prices: list[int]) -> str:
    total = price(prices)
    parcel = Parcel(who, len(prices))
    hold = reserve(who)
    undo(release, hold)
    email(who, "thanks")
    card = paid.wait(who, timeout=timedelta(days=3))
    payment = charge(card, total)
    undo(refund, payment, "lost")
    number = ship(hold, parcel.to)
    if not delivered.wait(who):
        raise Lost
    email(who, "enjoy")
    return f"{number} {parcel}"
"""

BILLING = """\
@workflow(name="flow")
def flow(who: str, fee: int) -> int:
    earned = 0
    for month in range(3):
        email(who, f"invoice {month}")
        try:
            card = paid.wait(who, timeout=timedelta(days=7))
            charge(card, fee)
            earned += fee
        except TimeoutError:
            email(who, "overdue")
        sleep(timedelta(days=30))
    return earned
"""

ONBOARD = """\
class Level(Enum):
    BASIC = 1
    FULL = 2

@dataclass
class Document:
    kind: str
    url: str

def collect(who: str, kind: str) -> Document:
    tries = 0
    while True:
        email(who, f"send your {kind}")
        url = uploaded.wait(who)
        tries += 1
        if verify(url):
            return Document(kind, url)

@workflow(name="flow")
def flow(who: str) -> str:
    level = Level.FULL
    ticket = uuid4().hex[:6]
    began = datetime.now(UTC)
    documents = [collect(who, "passport")]
    documents.append(collect(who, "payslip"))
    audit(f"{ticket} took {datetime.now(UTC) - began}")
    return f"{level.name} {documents}"
"""

EXPENSE = """\
@dataclass
class Approval:
    approved: bool

@workflow(name="flow")
def flow(who: str, cents: int) -> str:
    budget = lookup(who)
    if cents > budget:
        if not ask(Approval, group="managers", notes=f"{who} {cents}").approved:
            return "refused"
    with timeout(timedelta(days=10)):
        answer = first(
            lambda: signed.wait(who),
            lambda: cancelled.wait(who),
        )
    if answer == "stop":
        return "cancelled"
    return charge(answer, cents)
"""

TRIP = """\
@workflow(name="leg")
def leg(name: str) -> int:
    return go.wait(name)

@workflow(name="flow")
def flow(who: str, hotels: list[str]) -> str:
    for hotel in parallel(hotels):
        hold = reserve(hotel)
        undo(release, hold)
        signed.wait(hotel)
        email(who, f"{hotel} confirmed")
    miles = leg(who)
    if miles < 0:
        raise Lost
    return f"{miles} miles"
"""

CART = """\
@workflow(name="flow")
def flow(who: str) -> str:
    addresses: list[str] = []
    @interrupt(moved)
    def change(to: str) -> None:
        addresses.append(to)
        audit(f"moved to {to}")
    hold = reserve(who)
    wait_until(lambda: len(addresses) >= 2)
    paid.wait(who)
    return ship(hold, addresses[-1])
"""

METER = """\
@workflow(name="flow", keep_steps=10)
def flow(who: str, credit: int) -> int:
    rounds = 0
    while credit > 0:
        credit -= go.wait(who)
        rounds += 1
        email(who, f"{credit} left")
        audit(who)
    return rounds
"""

HOUR, DAY = 3_600, 86_400


class Workflow(NamedTuple):
    source: str
    arguments: tuple
    scripts: list[list[tuple]]


def script(*stimuli):
    """The stimuli come a minute apart, with a `MOVE` after each but the last. A number is a wait in seconds."""
    timed, time_s = [], 0
    for each in stimuli:
        time_s += 60 if isinstance(each, tuple) else 60 + each
        timed += [(time_s, *(each if isinstance(each, tuple) else ["wait"])), (time_s, MOVE)]
    return timed[:-1]


VISA, APPROVAL = ("send", "paid", "visa"), ("answer", {"approved": True})
SIGNATURES = ("send", "signed", "y", "ibis"), ("send", "signed", "y", "ritz")

WORKFLOWS = {
    "order": Workflow(
        ORDER,
        ("ada", [1000, 2500]),
        [*(script(HOUR, VISA, ("send", "delivered", each)) for each in (True, False)), script(DAY, 1.5 * DAY, 3 * DAY)],
    ),
    "billing": Workflow(
        BILLING, ("ada", 900), [script(HOUR, VISA, 30 * DAY, 8 * DAY, 30 * DAY, ("send", "paid", "amex"), 31 * DAY)]
    ),
    "onboard": Workflow(
        ONBOARD, ("ada",), [script(HOUR, *(("send", "uploaded", url) for url in ("bad1", "p", "bad2", "s")))]
    ),
    "expense": Workflow(
        EXPENSE, ("ada", 5000), [script(HOUR, APPROVAL, ("send", "signed", "iban")), script(HOUR, APPROVAL, 11 * DAY)]
    ),
    "trip": Workflow(
        TRIP, ("ada", ["ritz", "ibis"]), [script(HOUR, *SIGNATURES, ("send", "go", miles)) for miles in (70, -1)]
    ),
    "cart": Workflow(
        CART, ("ada",), [script(HOUR, ("interrupt", "moved", " rome"), ("interrupt", "moved", " oslo"), VISA)]
    ),
    "meter": Workflow(METER, ("ada", 6), [script(HOUR, *[("send", "go", 1)] * 6)]),
}
