"""A model drafts a loan's terms, a credit analyst corrects them, two other people sign, and the bank pays."""

import os
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from typing import Annotated

from msgspec import Meta

from konik.sdk import (
    Assignment,
    Failure,
    Multiline,
    ask,
    parallel,
    reassign,
    reminder,
    started_by,
    task,
    task_context,
    workflow,
)

Euros = Annotated[Decimal, Meta(gt=0, multiple_of=0.01, description="In euros.")]


@dataclass
class Application:
    customer: str
    amount: Euros
    yearly_income: Euros
    purpose: str
    documents: Annotated[str, Meta(description="A link to the customer's file.")]
    adviser: Annotated[str, Meta(min_length=1, description="This employee cannot review or sign the loan.")]


class Decision(Enum):
    APPROVE = "approve"
    DECLINE = "decline"


@dataclass
class Collateral:
    description: str
    value: Euros


@dataclass
class Review:
    """Check the model's proposal against the customer's file, and correct it."""

    decision: Decision
    amount: Euros
    months: Annotated[int, Meta(ge=6, le=120)]
    first_payment: date
    collateral: list[Collateral]
    reasoning: Annotated[str, Multiline(), Meta(min_length=1, description="The signers read it.")]


@dataclass
class Proposal:
    application: Application
    terms: Review
    reviewed_by: str


@dataclass
class SignOff:
    """The loan is paid when risk and compliance have both approved it."""

    decision: Decision
    remark: Annotated[str, Multiline()] | None = None


@dataclass
class Payment:
    reference: str
    amount: Decimal
    approved_by: list[str]


class Declined(Failure):
    content: str


@task
def draft_review(application: Application) -> Review:
    """Stands in for a language model with `Review` as its output type."""
    amount = min(application.amount, round(application.yearly_income / 2, 2))
    reasoning = f"{amount} is at most half of the yearly income.\nThe file lists no other debts."
    return Review(Decision.APPROVE, amount, 48, datetime.now(UTC).date() + timedelta(days=30), [], reasoning)


@task
def send_link(form: Assignment) -> None:
    if form.user != form.caller:  # A person who has claimed a form needs no mail about it.
        console = os.environ.get("LOANS_CONSOLE", "http://localhost:4023")
        print(f"Mail to {form.user or form.group}: {form.title}\n  {console}/#/forms/{form.id}", flush=True)


@task
def remind(group: str, title: str) -> None:
    print(f"Mail to {group}: {title} is still waiting", flush=True)


@task
def pay(customer: str, amount: Decimal) -> str:
    """A real payment passes the idempotency key to the bank's API, because a task can run again."""
    print(f"Paid {amount} to {customer}", flush=True)
    return task_context().idempotency_key


def sign_off(group: str, proposal: Proposal) -> str:
    """Returns the name of the person who has approved."""
    signed = ask.answer(
        SignOff,
        group=group,
        title=f"Sign for {group}: {proposal.application.customer}, {proposal.terms.amount}",
        show=proposal,
        exclude=[started_by(), proposal.application.adviser, proposal.reviewed_by],
        distinct="signers",
        notify=send_link,
        deadline=timedelta(days=5),
    )
    if signed.value.decision is Decision.DECLINE:
        raise Declined(f"declined by {signed.user}")
    return signed.user


@workflow
def loan(application: Application) -> Payment:
    title = f"Review: {application.customer}, {application.amount}"
    draft = draft_review(application)
    try:
        review = ask.answer(
            Review,
            group="credit",
            title=title,
            show=application,
            initial=draft,
            exclude=[started_by(), application.adviser],
            notify=send_link,
            reminders=[reminder(timedelta(days=1), remind, "credit", title)],
            escalate=[reassign(timedelta(days=2), group="heads-of-credit")],
            deadline=timedelta(days=7),
        )
        if review.value.decision is Decision.DECLINE:
            raise Declined(f"declined by {review.user}")
        proposal = Proposal(application, review.value, review.user)
        signers = [sign_off(group, proposal) for group in parallel(["risk", "compliance"])]
    except TimeoutError:
        raise Declined("no answer in time") from None
    reference = pay(application.customer, review.value.amount)
    return Payment(reference, review.value.amount, [review.user, *signers])


APPLICATIONS = [
    Application("Ada Okafor", Decimal("12000.00"), Decimal("58000.00"), "A van", "https://example.com/17", "sam"),
    Application("Ben Larsen", Decimal("45000.00"), Decimal("61000.00"), "A roof", "https://example.com/18", "sam"),
    Application("Chen Wei", Decimal("8500.50"), Decimal("39000.00"), "Tuition", "https://example.com/19", "sam"),
]
