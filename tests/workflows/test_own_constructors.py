"""A workflow builds a dataclass that has its own `__init__`."""

import pytest

from tests.workflows.values import assert_refused, assert_same, flow_of, with_slow

PRELUDE = """
from dataclasses import asdict, dataclass, field

@task
def double(n: int) -> int:
    return 2 * n

@dataclass
class Price:
    cents: int
    currency: str = "EUR"

    def __init__(self, cents):
        if cents < 0:
            raise ValueError("negative")
        self.cents = cents + 1

@dataclass
class Span:
    start: int
    end: int
    notes: list[str] = field(default_factory=list)

    def __post_init__(self):
        self.notes.append(f"until {self.end}")

class Week(Span):
    def __init__(self, start):
        super().__init__(start, end=start + 7)

class LateWeek(Week):
    def __init__(self, start):
        super().__init__(double(start))

@dataclass
class Draft:
    text: str
    tags: list[str] = field(default_factory=list)

    def __init__(self, text):
        self.text = text

@dataclass
class Cache:
    size: int

    def __init__(self, size):
        self.size = size
        self.entries = {}

@dataclass
class Fee:
    cents: int

    def __init__(self, cents):
        self.cents = cents * 2

@task
def length(span: Span) -> int:
    return span.end - span.start

@task
def show(fee: Fee) -> int:
    return fee.cents
"""

BODIES = {
    "fields and defaults": "price = Price(n)\npause()\nreturn str([price, price == Price(n), asdict(price)])",
    "generated base": "return str([Week(n), Week(n).notes])",
    "written base": "return str([LateWeek(start) for start in (n, 1)])",
    "unpacking": "return str([Price(*[n]), Price(**{'cents': n} | {})])",
    "sent to a task": "return str(show(Fee(n)))",
}


@pytest.mark.parametrize("name", with_slow(BODIES, 2))
def test_an_own_constructor_gives_pythons_result(name):
    assert_same(flow_of(PRELUDE, "n: int", BODIES[name]), [(3,), (-1,)])


@pytest.mark.parametrize(
    ("body", "marked", "message"),
    [
        ("Draft(str(n))", "Draft(str(n))", "nothing assigns Draft.tags"),
        ("length(Week(n))", "length(Week(n))", "does not take its fields"),
        ("week = Week(n)\nlength(week)", "length(week)", "does not take its fields"),
        ("Cache(n)", "self.entries", "Declare it in the class"),
    ],
)
def test_what_a_record_cannot_represent_is_refused(body, marked, message):
    assert_refused(flow_of(PRELUDE, "n: int", body), marked, message)
