"""A library, whose runs end in every way that is not a success."""

from dataclasses import dataclass
from datetime import timedelta
from typing import Annotated

from konik.sdk import Event, Failure, Var, parallel, sleep, task, timeout, workflow

PIN = "8142-7733"

collected = Event("collected", str)


@dataclass
class Loan:
    reader: str
    title: str
    days: int


class Lent(Failure): ...


@task(retries=0)
def fetch(title: str) -> None:
    if title == "Ulysses":
        raise Lent("another reader has it")
    if title == "Dune":
        raise ConnectionError("the catalogue does not answer")


@workflow
def lend(loan: Loan, pin: Annotated[str, Var(masked=True)], renewals: int = 2) -> None:
    renewals -= 1
    fetch(loan.title)
    sleep(timedelta(days=loan.days))


@workflow
def remind(way: str, catches: bool) -> None:
    try:
        if way == "block":
            with timeout(timedelta(milliseconds=50)):
                collected.wait("nobody")
        elif way == "branch":
            for key in parallel(["nobody"]):
                collected.wait(key, timeout=timedelta(milliseconds=50))
        else:
            collected.wait("nobody", timeout=timedelta(milliseconds=50))
    except TimeoutError:
        if not catches:
            raise


@workflow
def restock(title: str) -> None:
    fetch(title)


WORKFLOWS = (lend, remind, restock)
TASKS = (fetch,)
