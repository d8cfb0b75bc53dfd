"""Workflows with forms, and the people whose inboxes list them."""

from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import Annotated

from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.sdk import Sealed, ask, workflow
from konik.statemachine.security.identity import CallerIdentity
from konik.testing import Cluster

KEYS = "2027:" + "A" * 43 + "="


@dataclass
class Vote:
    is_approved: bool


@dataclass
class Part:
    price: Decimal


@dataclass
class Terms:
    amount: Decimal
    day: date
    at: datetime
    rate: float
    stamp: bytes
    parts: list[Part]
    remark: str | None = None


@dataclass
class Card:
    number: Annotated[str, Sealed()]


@dataclass
class Wallet:
    pin: Annotated[str, Sealed()] | None = None
    cards: list[Card] = field(default_factory=list)


TERMS = Terms(Decimal("10.50"), date(2030, 1, 2), datetime(2030, 1, 2, tzinfo=UTC), 1.5, b"\xff", [Part(Decimal(1))])


@workflow
def vote(title: str, days: int, group: str | None, user: str | None) -> bool:
    return ask(Vote, user=user, group=group, title=title, deadline=timedelta(days=days)).is_approved


@workflow
def undated() -> bool:
    return ask(Vote, group="credit").is_approved


@workflow
def dated() -> bool:
    return ask(Vote, group="credit", deadline=timedelta(days=1)).is_approved


@workflow
def agree(draft: Terms) -> Terms:
    return ask(Terms, group="credit", title="Terms", show=draft.parts[0], initial=draft, exclude=["sam"])


@workflow
def wallet() -> None:
    ask(Wallet, group="credit")


def grant(cluster, id, *acls):
    acls = [{"resources": ["ACL_USER_TASK"], "allowed_actions": [action], "name": name} for action, name in acls]
    cluster.engine.call("PutPrincipal", PutPrincipalRequest(id=id, per_tenant_acls={"default": {"acls": acls}}))


def bank(*workflows):
    cluster = Cluster(*workflows, retries=False)
    grant(cluster, "/credit", ("ANSWER", ""))
    return cluster


def login(cluster, name, *groups):
    return cluster.called_by(CallerIdentity(name, groups or ("credit",), is_login=True).pack())


def opened(cluster, id, days=1, group="credit", user=None):
    return cluster.forms(cluster.start(vote.options(id=id), f"Loan {id}", days, group, user))[0].id


def runs(cluster, box="open", **filters):
    """Reads the box in pages of two."""
    pages = [cluster.inbox(box, limit=2, **filters)]
    while pages[-1].next:
        pages.append(cluster.inbox(box, limit=2, after=pages[-1].next, **filters))
    return " ".join(each.run for page in pages for each in page.forms)
