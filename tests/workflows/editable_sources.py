"""Sources of workflows that tests edit or compile again, to read the difference between two versions."""

DAILY = "0 8 * * *"
INSERTED = "    REFUND =", "    DELETE = auto()\n    REFUND ="
APPENDED = "REFUND = auto()\n", "REFUND = auto()\n    DELETE = auto()\n"
STORED = "calls = [fetch(x) for x in 'ab']\nreturn await asyncio.gather(*calls)"


PROGRAM = """
import enum
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from typing import Annotated, NamedTuple
from konik.sdk import Limit, Var, reveal, sleep, task, workflow

Secret = Annotated[str, Var(masked=True)]

@dataclass(frozen=True, slots=True)
class Tariff:
    cents: int
    token: Secret = ""

@task
def charge(cents: int) -> None: ...

@task
def log_in(token: Secret) -> None: ...

@task
def book(tariff: Tariff) -> None: ...

@workflow
def session(token: Secret) -> None:
    log_in(token)

{constant}

@workflow
def bill(key: str{parameters}) -> None:
    {use}
"""

TYPES = """\
from dataclasses import dataclass
from datetime import timedelta
from enum import Enum, auto
from typing import Annotated, NamedTuple, TypedDict

from konik.sdk import Event, Failure, Var, ask, struct, task, workflow

go = Event("go", str)

class Action(Enum):
    KEEP = auto()
    REFUND = auto()

class Place(NamedTuple):
    lat: float
    lon: float

@dataclass
class Scope:
    region: str
"""
