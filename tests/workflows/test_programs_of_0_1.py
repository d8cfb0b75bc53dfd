"""Programs that release 71a44a8 ran, and that 0.2.0 refused or failed. Each kind has its variants and its limits."""

import enum
import itertools
import re
from collections.abc import Callable, Sequence
from dataclasses import InitVar, dataclass
from datetime import date, timedelta
from decimal import Decimal
from typing import Any, Literal, NamedTuple, TypedDict
from uuid import UUID

import attrs
import msgspec
import pydantic
import pytest

from konik.sdk import Event, Failure, TaskException, WorkflowSyntaxError, task, workflow
from konik.testing import Cluster
from tests.workflows.python import outcome_of, same_as_python

# A business error that is raised by name


class OutOfStock(Failure):
    content: int


class SoldOut(OutOfStock): ...


class Legacy(TaskException):
    def __init__(self) -> None:
        super().__init__("out-of-stock", "none left", 3)


@task
def take(name: str) -> int:
    raise Legacy() if name == "legacy" else TaskException(name, "none left", 3)


@workflow
def takes(name: str) -> int:
    return take(name)


@workflow
def catches(name: str, in_child: bool) -> str:
    try:
        return str(takes(name) if in_child else take(name))
    except OutOfStock as error:
        return f"{type(error).__name__} {error.content + 1}"
    except TaskException as error:
        return f"other {error.name}"


@pytest.mark.parametrize("in_child", [False, True])
@pytest.mark.parametrize(
    ("name", "expected"),
    [("out-of-stock", "OutOfStock 4"), ("sold-out", "SoldOut 4"), ("legacy", "Legacy 4"), ("late", "other late")],
)
def test_except_catches_a_business_error_by_its_name(name, expected, in_child):
    assert Cluster(catches).start(catches, name, in_child).result == expected


@task
def times_out() -> str:
    raise TimeoutError("the socket")


@workflow
def catches_timeout() -> str:
    try:
        return times_out()
    except TimeoutError as error:
        return str(error)


def test_except_timeout_error_catches_that_of_a_task():
    assert same_as_python(catches_timeout) == "the socket"


# Values that do not fit their annotations


class Colour(enum.Enum):
    RED = "red"


@dataclass
class Note:
    text: str


@attrs.define
class Label:
    text: str


class Memo(msgspec.Struct):
    text: str


class Line(NamedTuple):
    text: str


class Entry(TypedDict):
    text: str


class Form(pydantic.BaseModel):
    text: str


def shown(annotation, value):
    """Returns how a workflow sees a task's result."""

    @task
    def read() -> annotation:
        return value

    @workflow
    def shows() -> str:
        return repr(read())

    return outcome_of(Cluster(shows).start(shows))


PARTS = [str, int, float, bytes, Decimal, UUID, date, Colour, Note, list[int], dict[str, int], Literal["a"], int | date]


@pytest.mark.parametrize("part", PARTS, ids=str)
def test_none_is_kept_in_place_of_any_type(part):
    assert shown(list[part], [None]) == "[None]"


@pytest.mark.parametrize("wrong", [None, True, 3, 2.5])
def test_a_tasks_result_keeps_none_and_numbers_in_any_kind_of_field_or_item(wrong):
    values = [Note(wrong), Label(wrong), Memo(wrong), Line(wrong), Form.model_construct(text=wrong)]
    annotation = tuple[Note, Label, Memo, Line, Form, Entry, dict[str, str], set[str], tuple[str], list[Note] | None]
    value = (*values, {"text": wrong}, {"a": wrong}, {wrong}, (wrong,), [Note(wrong)])
    assert shown(annotation, value) == repr(value)


def test_a_string_in_place_of_another_type_is_an_error_because_its_class_is_not_known():
    assert shown(list[int], [Decimal(3)]) == "TypeError: int is expected, not str"


@dataclass
class Letter:
    text: str
    pages: int


@dataclass
class Count:
    text: int


def test_a_union_keeps_the_class_of_such_a_value_or_fails():
    assert shown(list[Note | Letter], [Letter(None, 1), Note(None)]) == repr([Letter(None, 1), Note(None)])
    assert shown(list[Note | Count], [Count(1), Note("a")]) == repr([Count(1), Note("a")])
    assert shown(Note | Count, Count(None)).endswith("so the value could be of several classes")


@task
def store(row: dict[str, Any]) -> str:
    return repr(row)


@workflow
def passes_on(note: Note) -> str:
    return store(note)


def test_none_in_an_input_is_kept_and_passed_on():
    assert Cluster(passes_on).start(passes_on, Note(None)).result == "{'text': None}"


submitted = Event("submitted", Form)


@workflow
def receives(note: Note, form: Form) -> str:
    return f"{note} {form} {submitted.wait('key')}"


@pytest.mark.parametrize(
    ("note", "form", "event"),
    [(3, "a", "a"), ("a", None, "a"), ("a", "a", None), ("a", "a", 3)],
)
def test_values_from_clients_are_still_checked(note, form, event):
    cluster = Cluster(receives)
    cluster.send(submitted, "key", Form.model_construct(text=event))
    run = cluster.start(receives, Note(note), Form.model_construct(text=form))
    assert re.fullmatch(r"TypeError: \w+\.text: str is expected, not \w+", outcome_of(run))


@workflow
def returns_a_null_key(key: str | None) -> dict[str, int]:
    return {key: 1}


def test_none_is_no_key_of_another_type():
    run = Cluster(returns_a_null_key).start(returns_a_null_key, None)
    assert outcome_of(run) == "TypeError: str is expected, not NoneType"


# Objects whose constructors only Python can run


class Amount(pydantic.BaseModel):
    cents: int
    remark: Any = None

    @pydantic.field_validator("cents")
    @classmethod
    def with_fee(cls, cents: int) -> int:
        return cents + 1


class Dozen(pydantic.BaseModel):
    count: int = pydantic.Field(multiple_of=12)


class Delivery(pydantic.BaseModel):
    dozens: list[Dozen] = pydantic.Field(default_factory=lambda: [])
    day: date | None = None


class Tags(pydantic.RootModel[list[str]]): ...


@dataclass
class Code:
    text: str

    def __post_init__(self) -> None:
        self.text = re.sub("a", "aa", self.text)


@dataclass
class Scaled:
    count: int
    factor: InitVar[int] = 1

    def __post_init__(self, factor: int) -> None:
        self.count *= factor


@attrs.define
class Doubled:
    count: int = attrs.field(converter=lambda count: count * 2)


@task
def echo(value: Amount | Dozen | Delivery | Code) -> str:
    return repr(value)


@task
def count(scaled: Scaled, doubled: Doubled) -> int:
    return scaled.count + doubled.count


FEE, PRICE = Amount(cents=1), 3


@workflow
def builds() -> list[str]:
    amount = Amount(cents=3, remark=[Decimal("1.5"), {"a": (Colour.RED,)}])
    amount.remark.append(1)
    return [
        repr(amount),
        echo(Amount(cents=3)),
        echo(FEE),
        echo(Amount(cents=PRICE * 100 + len("ab"), remark=f"{PRICE!r:>3} each")),
        repr(Amount(cents=1, remark=[Amount(cents=2), Note("a"), timedelta(days=1) * 2])),
        echo(Dozen(count=24)),
        echo(Delivery(dozens=[Dozen(count=12)])),
        echo(Delivery(dozens=[{"count": 12}])),
        echo(Delivery(day=86_400)),
        echo(Code("ab")),
        str(count(Scaled(2, 5), Doubled(3))),
    ]


def test_an_object_of_constants_is_validated_exactly_once():
    assert same_as_python(builds)[1] == "Amount(cents=4, remark=None)"


NUMBERS = itertools.count()


@dataclass
class Ticket:
    number: int = 0

    def __post_init__(self) -> None:
        self.number = next(NUMBERS)


def of_the_run(cents: int) -> str:
    return echo(Amount(cents=cents))


def invalid() -> str:
    return echo(Dozen(count=5))


def different_each_time() -> int:
    return Ticket().number


@pytest.mark.parametrize(
    ("function", "reason"),
    [(of_the_run, "runs the validator with_fee"), (invalid, "multiple of 12"), (different_each_time, "cannot hold")],
)
def test_other_such_objects_are_refused_with_their_line(function, reason):
    with pytest.raises(WorkflowSyntaxError, match=reason):
        workflow(function).compile()


@workflow
def dumps(tags: Tags) -> str:
    return repr((tags.model_dump(), tags.model_dump(mode="json")))


def test_a_root_model_is_dumped_as_its_root():
    assert same_as_python(dumps, Tags(["a"])) == "(['a'], ['a'])"


# Signatures whose values can arrive changed

ID = UUID(int=5)


@dataclass
class Job:
    run: Callable[[], None] | None = None
    steps: Sequence[int] = ()


class Twins(enum.Enum):
    NUMBER = 1
    TEXT = "1"


@pytest.mark.parametrize(
    ("annotation", "value", "arrives"),
    [
        (str | UUID, "a", "a"),
        (str | UUID, ID, str(ID)),
        (UUID | str, ID, ID),
        (UUID | str, "a", "a"),
        (Colour | str, "red", Colour.RED),
        (Note | Label, Label("a"), Note("a")),
        (list[float | timedelta], [timedelta(seconds=2)], [2.0]),
        (dict[int | str, int], {"1": 1}, {"1": 1}),
        (list[complex], [], []),
        (Job, Job(steps=[1]), Job(steps=[1])),
        (Twins, Twins.NUMBER, Twins.NUMBER),
    ],
    ids=str,
)
def test_such_a_signature_warns_and_the_first_member_that_fits_reads_a_value(annotation, value, arrives):
    with pytest.warns(UserWarning) as warned:

        @task
        def receive(given: annotation) -> str:
            return repr(given)

        @workflow
        def forwards(given: annotation) -> str:
            return receive(given)

        cluster = Cluster(forwards)
    assert [(each.filename, str(each.message).partition(":")[0]) for each in warned] == [
        (__file__, "receive(given)"),
        (__file__, "forwards"),
    ]
    assert cluster.start(forwards, value).result == repr(arrives)
