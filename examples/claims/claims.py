"""An insurance claim: an agent starts it, a model drafts its items, people check and approve them, and a bank pays."""

import os
from dataclasses import dataclass, field
from datetime import date, timedelta
from decimal import Decimal
from enum import Enum
from typing import Annotated

import bank
from msgspec import Meta

from konik.sdk import (
    Answer,
    Assignment,
    Buttons,
    Calendar,
    Event,
    Failure,
    File,
    Fixed,
    Labels,
    Masked,
    Multiline,
    Request,
    Total,
    Webhook,
    ask,
    first,
    interrupt,
    reassign,
    reminder,
    run_id,
    stage,
    started_by,
    task,
    task_context,
    wait_until,
    workflow,
)

Euros = Annotated[Decimal, Meta(ge=0, multiple_of=0.01), Total()]

office = Calendar("Europe/Berlin")
"""Monday to Friday. With the `holidays` package, add `holidays=holidays.DE()`."""

withdraw = Request("withdraw", by_starter=True)

paid = Event("claim-paid", str)
"""Its key is the run's id, and its content the bank's booking number."""

confirmation = Webhook(
    "bank", paid, signature="standard", when={"type": "transfer.booked"}, key="data.reference", content="data.booking"
)


@dataclass
class Claim:
    policy: str
    claimant: str
    email: Annotated[str, Meta(description="The claimant's address. It gets a link if documents are missing.")]
    damaged_on: date
    what_happened: Annotated[str, Multiline()]
    iban: Masked[str]
    documents: list[File]


@dataclass
class Item:
    item: Annotated[str, Fixed()]
    claimed: Annotated[Euros, Fixed()]
    granted: Euros


class Decision(Enum):
    PROPOSE = "propose payment"
    ASK = "ask for documents"
    REJECT = "reject"


@dataclass
class Assessment:
    items: list[Item]
    decision: Annotated[Decision, Buttons()]
    reason: Annotated[str, Meta(description="The approvers, or else the claimant, read it.")] = ""


@dataclass
class Documents:
    files: Annotated[list[File], Meta(min_length=1)]


@dataclass
class Proposal:
    claim: Claim
    items: list[Item]
    reason: str
    comments: list[str] = field(default_factory=list)


@dataclass
class Vote:
    is_approved: Annotated[bool, Buttons(), Labels({True: "Approve", False: "Refuse"})]
    remark: str = ""


@dataclass
class Settlement:
    amount: Decimal
    approved_by: list[str]
    booking: str = ""


class Rejected(Failure):
    content: str


class Withdrawn(Failure):
    pass


class TooLate(Failure):
    pass


PRICES = {
    "Oak floor, 14 m²": "1820.00",
    "Skirting boards": "210.00",
    "Drying, 9 days": "405.00",
    "Base cabinet": "640.00",
    "Cabinet doors": "180.00",
    "Wall paint": "96.50",
    "Rug": "240.00",
    "Plumber": "312.40",
    "Disposal": "85.00",
    "Hotel, 2 nights": "198.00",
}


@task
def draft_items(documents: list[File]) -> list[Item]:
    """Stands in for a language model that reads each `document.content`, with `list[Item]` as its output type."""
    return [Item(name, Decimal(price), Decimal(price)) for name, price in PRICES.items()]


@task
def mail_link(form: Assignment) -> None:
    if form.user != form.caller:  # A person who has claimed a form needs no mail about it.
        console = os.environ.get("CLAIMS_CONSOLE", "http://localhost:4023")
        link = form.url or f"{console}/#/forms/{form.id}"  # A guest's link is a secret. A real task must not print it.
        print(f"Mail to {form.user or form.group}: {form.title}\n  {link}", flush=True)


@task
def transfer(iban: Masked[str], amount: Decimal, reference: str) -> None:
    """It passes the idempotency key, because a task can run again."""
    bank.transfer(iban, amount, reference, task_context().idempotency_key)


def shown(claim: Claim, documents: list[File]) -> Claim:
    return Claim(claim.policy, claim.claimant, claim.email, claim.damaged_on, claim.what_happened, "", documents)


def assess(claim: Claim, documents: list[File]) -> Answer[Assessment]:
    """Asks an adjuster until the adjuster decides. It adds the claimant's further uploads to `documents`."""
    draft = Assessment(draft_items(claim.documents), Decision.PROPOSE)
    while True:
        stage("Being assessed")
        checked = ask.answer(
            Assessment,
            group="adjusters",
            title=f"Assess {claim.policy}, {claim.claimant}",
            show=shown(claim, documents),
            initial=draft,
            exclude=[started_by()],
            notify=mail_link,
            due=office.after(days=2),
            escalate=[reassign(office.after(days=5), group="senior-adjusters")],
            comments=True,
        )
        if checked.value.decision is not Decision.ASK:
            return checked
        stage("Waiting for documents")
        documents += ask(
            Documents,
            guest=claim.email,
            title=f"More documents for your claim under {claim.policy}",
            notes=checked.value.reason,
            notify=mail_link,
            reminders=[reminder(timedelta(days=7), mail_link)],
        ).files
        draft = Assessment(checked.value.items, Decision.PROPOSE)


def is_decided(votes: list[Answer[Vote]]) -> bool:
    approvals = sum(vote.value.is_approved for vote in votes)
    return approvals == 2 or len(votes) - approvals == 2


def decide(claim: Claim) -> Settlement:
    documents = list(claim.documents)
    checked = assess(claim, documents)
    if checked.value.decision is Decision.REJECT:
        raise Rejected("the damage is not covered")
    stage("Waiting for approval")
    amount = sum((each.granted for each in checked.value.items), Decimal(0))
    comments = [f"{each.user}: {each.text}" for each in checked.comments]
    votes = ask.several(
        Vote,
        group="approvers",
        count=3,
        until=is_decided,
        title=f"Approve {amount} for {claim.claimant}",
        show=Proposal(shown(claim, documents), checked.value.items, checked.value.reason, comments),
        exclude=[started_by(), checked.user],
        notify=mail_link,
    )
    approvers = [vote.user for vote in votes if vote.value.is_approved]
    if len(approvers) < 2:
        raise Rejected("the approvers have refused the payment")
    return Settlement(amount, approvers)


@workflow(searchable=["claim.policy", "claim.claimant"])
def settle(claim: Claim) -> Settlement:
    is_withdrawn = False
    is_decided = False

    @interrupt(withdraw)
    def on_withdraw() -> None:
        nonlocal is_withdrawn
        if is_decided:
            raise TooLate("The payment has been ordered.")
        is_withdrawn = True

    try:
        settlement = first(lambda: decide(claim), lambda: wait_until(lambda: is_withdrawn))
        if settlement is None or is_withdrawn:
            raise Withdrawn("The claim is closed.")
    except Rejected, Withdrawn:
        stage("Closed without payment")
        raise
    is_decided = True
    stage("Being paid")
    transfer(claim.iban, settlement.amount, run_id())
    settlement.booking = paid.wait(run_id())
    stage("Paid")
    return settlement
