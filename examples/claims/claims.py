"""An insurance claim: a model drafts its items, an adjuster checks them, two of three approve, and the insurer pays."""

import os
from dataclasses import dataclass, field
from datetime import date, timedelta
from decimal import Decimal
from enum import Enum
from typing import Annotated

from msgspec import Meta

from konik.sdk import (
    Answer,
    Assignment,
    Buttons,
    Event,
    Failure,
    File,
    Fixed,
    Labels,
    Masked,
    Multiline,
    Total,
    ask,
    first,
    reassign,
    stage,
    task,
    task_context,
    workflow,
)

Euros = Annotated[Decimal, Meta(ge=0, multiple_of=0.01), Total()]

withdrawn = Event("claim-withdrawn", str)
"""Its key is the claim's number, and its content the reason."""


@dataclass
class Claim:
    number: str
    claimant: str
    agent: Annotated[str, Meta(description="The login of the employee who is in contact with the claimant.")]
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


class Rejected(Failure):
    content: str


class Withdrawn(Failure):
    content: str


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
        print(f"Mail to {form.user or form.group}: {form.title}\n  {console}/#/forms/{form.id}", flush=True)


@task
def transfer(iban: Masked[str], amount: Decimal) -> None:
    """A real payment passes the idempotency key to the bank, because a task can run again."""
    print(f"Paid {amount} to {iban[:4]}… ({task_context().idempotency_key})", flush=True)


def shown(claim: Claim, documents: list[File]) -> Claim:
    return Claim(claim.number, claim.claimant, claim.agent, claim.damaged_on, claim.what_happened, "", documents)


def assess(claim: Claim, documents: list[File]) -> Answer[Assessment]:
    """Asks an adjuster until the adjuster decides. It adds the agent's further uploads to `documents`."""
    draft = Assessment(draft_items(claim.documents), Decision.PROPOSE)
    while True:
        stage("Being assessed")
        checked = ask.answer(
            Assessment,
            group="adjusters",
            title=f"Assess {claim.number}, {claim.claimant}",
            show=shown(claim, documents),
            initial=draft,
            exclude=[claim.agent],
            notify=mail_link,
            due=timedelta(days=2),
            escalate=[reassign(timedelta(days=5), group="senior-adjusters")],
            comments=True,
        )
        if checked.value.decision is not Decision.ASK:
            return checked
        stage("Waiting for documents")
        title = f"More documents for {claim.number}, {claim.claimant}"
        documents += ask(Documents, user=claim.agent, title=title, notes=checked.value.reason, notify=mail_link).files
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
        exclude=[claim.agent, checked.user],
        notify=mail_link,
    )
    approvers = [vote.user for vote in votes if vote.value.is_approved]
    if len(approvers) < 2:
        raise Rejected("the approvers have refused the payment")
    return Settlement(amount, approvers)


def await_withdrawal(number: str) -> Settlement:
    raise Withdrawn(withdrawn.wait(number))


@workflow(searchable=["claim.number", "claim.claimant"])
def settle(claim: Claim) -> Settlement:
    try:
        settlement = first(lambda: decide(claim), lambda: await_withdrawal(claim.number))
    except (Rejected, Withdrawn):
        stage("Closed without payment")
        raise
    stage("Being paid")
    transfer(claim.iban, settlement.amount)
    stage("Paid")
    return settlement
