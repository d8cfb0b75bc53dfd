"""An account with masked fields, and a workflow that reveals them."""

from dataclasses import dataclass, field
from decimal import Decimal

from konik.sdk import Event, Masked, reveal, workflow

paid = Event("paid", str)


@dataclass
class Account:
    name: str
    iban: Masked[str]
    limit: int = 0
    pin: Masked[int] | None = None
    extras: Masked[dict[str, object]] = field(default_factory=dict)


ADA = Account("Ada", "DE02", 500, 4711, {"fee": Decimal("1.50")})


@workflow
def bill(account: Account) -> str:
    paid.wait("key")
    return reveal(f"{account.name} {account.iban} {account.limit} {account.pin} {account.extras}")
