"""The definitions that the plain calls use."""

from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Annotated

from konik import sdk

NOW = datetime.fromtimestamp(9, UTC)
MINUTE = timedelta(minutes=1)

paid = sdk.Event("paid", int)
nudged = sdk.Event("nudged")
added = sdk.Event("added", queue=5)
settled = sdk.Event("settled")
bank = sdk.Webhook("bank", settled, signature="standard", key="id")
asked = sdk.Request("asked", reply=int)
told = sdk.WorkflowEvent("told", int)
tokens = sdk.Stream("tokens", str)
crm = sdk.Limit("crm", concurrent=5)
handed_out = []


@dataclass
class Line:
    price: Annotated[Decimal, sdk.Total()]


@dataclass
class Vote:
    agrees: bool = True


@dataclass
class Invoice:
    lines: list[Line]
    number: Annotated[int, sdk.Fixed()] = 1
    agrees: Annotated[bool, sdk.Buttons(), sdk.Labels({True: "Yes", False: "No"})] = True
    reason: Annotated[str, sdk.Multiline(), sdk.Var()] = ""


@dataclass
class Letter:
    masked: sdk.Masked[str]
    sealed: Annotated[str, sdk.Sealed()]
    stored: Annotated[bytes, sdk.Stored()]


@sdk.task(limit=crm)
def one() -> int:
    tokens.write("piece")
    return 1


@sdk.task
def write() -> Letter:
    return Letter("a", "b", b"c")


@sdk.task
def read(letter: Letter) -> bool:
    return letter == Letter("a", "b", b"c")


@sdk.task
def document() -> dict[str, int]:
    return {"k": 1}


@sdk.struct
@dataclass
class Point:
    x: int


@sdk.task
def draw(point: Point) -> None:
    print(point)


@sdk.task
def later() -> None:
    handed_out.append(sdk.task_context().token)
    raise sdk.CompleteLater(MINUTE)


@sdk.task(retries=0)
def broken() -> None:
    raise RuntimeError("broken")


@sdk.workflow
def done() -> int:
    return one()


@sdk.workflow
def settles() -> None:
    settled.wait("k")


@sdk.workflow
def waits() -> int:
    total = 0

    @sdk.interrupt(asked)
    def answer() -> int:
        return total

    @sdk.interrupt(nudged)
    def notice() -> None:
        one()

    total = one()
    told.throw(total)
    sdk.ask(Vote, group="board")
    return total


@sdk.workflow
def listens() -> None:
    nudged.wait("k")


@sdk.workflow(hold_failures=timedelta(days=1))
def fails() -> None:
    total = one()
    broken()
    told.throw(total)


def fixed() -> None:
    total = one()
    with suppress(sdk.TaskFailed):
        broken()
    told.throw(total)
