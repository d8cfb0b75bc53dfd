"""The events and tasks of the corpus."""

from konik.sdk import Event, Failure, task

paid, delivered, cancelled = Event("paid", str), Event("delivered", bool), Event("cancelled", str)
uploaded, signed, moved, go = Event("uploaded", str), Event("signed", str), Event("moved", str), Event("go", int)


class Lost(Failure): ...


@task
def reserve(what: str) -> str:
    return f"hold:{what}"


@task
def release(hold: str) -> None: ...


@task
def unreserve(hold: str) -> None: ...


@task
def charge(card: str, cents: int) -> str:
    return f"pay:{card}:{cents}"


@task
def refund(payment: str, reason: str) -> None: ...


@task
def email(to: str, text: str) -> None: ...


@task
def audit(text: str) -> None: ...


@task
def risk(who: str) -> int:
    return len(who)


@task
def ship(hold: str, to: str) -> str:
    return f"parcel:{hold}:{to}"


@task
def verify(url: str) -> bool:
    return "bad" not in url


@task
def lookup(who: str) -> int:
    return 100 * len(who)
