"""`Item(**row)`, and the keyword-only parameters of tasks."""

import re
from random import Random

import pytest

from konik.sdk import TaskContext, task, undo, workflow
from konik.testing import Cluster
from tests.workflows.python import locally, outcome_of, same_as_python
from tests.workflows.values import assert_refused, assert_same, flow_of, with_slow

PRELUDE = """
import dataclasses, typing, attrs, msgspec, pydantic

@dataclasses.dataclass
class Item:
    sku: str
    count: int
    tags: list[str] = dataclasses.field(default_factory=list)
    size: int = dataclasses.field(init=False, default=0)

    def __post_init__(self):
        self.size = len(self.tags)

class Row(typing.NamedTuple):
    sku: str
    count: int = 1

@attrs.define
class Tag:
    _sku: str
    count: int = 1

class Pair(msgspec.Struct, kw_only=True):
    sku: str
    count: int = 1
    tags: list[str] = []

class Model(pydantic.BaseModel):
    sku: str
    amount: int = pydantic.Field(default=1, alias="count", gt=0)
    tags: list[str] = pydantic.Field(default_factory=list)

class Closed(Model, extra="forbid", populate_by_name=True): ...

class Checked(Model):
    @pydantic.field_validator("sku")
    def known(cls, sku):
        return sku

@pydantic.dataclasses.dataclass
class Validated:
    sku: str

@task
def clear(n: int) -> int:
    return n
"""
ENTRIES = [("sku", "pen"), ("sku", "ink"), ("count", 2), ("count", "3"), ("count", 0), ("tags", ["a"]), ("amount", 4)]


@pytest.mark.parametrize("kind", with_slow(["Item", "Model", "Row", "Tag", "Pair", "Closed"], 2))
def test_random_rows_give_pythons_record_or_exception_class(kind):
    flow = flow_of(PRELUDE, "row: dict", f"made = {kind}(**row)\npause()\nreturn repr(made)")
    cluster, random, built = Cluster(flow, retries=False), Random(kind), 0
    for _ in range(16):
        row = dict(random.sample(ENTRIES, random.randint(0, 4)))
        ours, theirs = outcome_of(cluster.start(flow, row)), locally(flow, row)
        assert ours.partition("Error: ")[0] == theirs.partition("Error: ")[0], row
        built += ours.startswith(kind)
    assert 0 < built < 16


@pytest.mark.parametrize(
    "call",
    with_slow(
        [
            "Item(**row)",
            "Item('cap', **row)",
            "Item(count=clear(5), **row)",
            "Item(**row, **dict(tags=[str(len(row))]))",
            "Item(**row, count=row.pop('count', 9))",
            "Item(**row, tags=[str(clear(row.pop('count', 9)))])",
            "Item(**(row or None))",
            "Item(**{1: row})",
            "[Item(**each) for each in (row, row | {'sku': 'cap'})]",
        ],
        3,
    ),
)
def test_keywords_are_checked_in_pythons_order_and_words(call):
    rows = [{"sku": "pen", "count": 1}, {"count": 1}, {"sku": "pen"}, {}, {"sku": "pen", "count": 1, "size": 2}]
    # Python names the callee differently from one check to the next, and from 3.15 on an argument a value.
    words = "str(e).rpartition('() ')[2].replace('Value after', 'argument after')"
    flow = flow_of(PRELUDE, "row: dict", f"try:\n  return repr({call})\nexcept TypeError as e:\n  return {words}")
    assert_same(flow, [(row,) for row in rows])


def test_a_class_that_a_run_cannot_validate_is_refused():
    call = "Validated(**row)"
    assert_refused(flow_of(PRELUDE, "row: dict", f"return repr({call})"), call, "pydantic dataclass")


@task
def charge(cents: int = 1, *, currency: str, context: TaskContext = None, note: str = "-") -> str:
    return f"{cents} {currency} {note}"


@task
def refund(*, cents: int) -> None: ...


def test_a_task_has_keyword_only_parameters():
    @workflow
    def pays(cents: int) -> list[str]:
        return [charge(cents, note=charge(2, currency="USD", note=""), currency="EUR")]

    assert same_as_python(pays, 5) == ["5 EUR 2 USD "]
    assert [each.name for each in charge.definition().input_vars] == ["cents", "currency", "note"]


def test_keyword_only_parameters_take_defaults_and_reach_compensations_and_replacements():
    @workflow
    def fails() -> None:
        undo(refund, cents=3)
        raise ValueError(charge(currency="EUR"))

    cluster = Cluster(fails, retries=False)
    assert outcome_of(cluster.start(fails)) == "ValueError: 1 EUR -"
    assert cluster.calls == [("charge", 1, "EUR", "-"), ("refund", 3)]
    cluster.replace(charge, lambda cents, *, currency, context, note: currency.lower())
    assert outcome_of(cluster.start(fails)) == "ValueError: eur"


def test_a_keyword_only_parameter_cannot_be_passed_by_position():
    flow = flow_of(f"from {__name__} import charge", "", "return charge(1, 'EUR')")
    assert_refused(flow, "charge(1, 'EUR')", "too many positional arguments")


def test_a_traceback_starts_in_the_task(caplog):
    flow = flow_of("@task(retries=0)\ndef crash(*, n: int) -> None:\n    raise ValueError(n)", "", "crash(n=1)")
    Cluster(flow, retries=False).start(flow)
    assert re.findall(r", in (\w+)", caplog.text) == ["crash"]


def test_a_nested_row_stays_a_dict_and_lacks_the_fields():
    body = "item = Item(**row)\nreturn str(item.tags[0].size if item.count else item.tags[0].sku)"
    flow = flow_of(PRELUDE, "row: dict", body)
    rows = [({"sku": "a", "count": count, "tags": [tag]},) for count, tag in ((0, {"sku": "b"}), (1, []))]
    assert assert_same(flow, rows)[0] == "AttributeError: 'dict' object has no attribute 'sku'"


def test_a_default_is_not_checked_against_its_constraint():
    prelude = """
class Unset(pydantic.BaseModel):
    sku: str
    count: int = pydantic.Field(default=0, gt=0)
    tags: list[str] = pydantic.Field(default_factory=list, min_length=1)
    size: typing.Annotated[int, pydantic.Field(gt=0)] | None = 0
"""
    body = "made = [Unset(**row), Unset(sku=row['sku'])]\npause()\nreturn repr(made)"
    assert (
        "count=0, tags=[], size=0" in assert_same(flow_of(PRELUDE + prelude, "row: dict", body), [({"sku": "a"},)])[0]
    )
