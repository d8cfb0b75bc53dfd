"""Programs that release 71a44a8 ran, and that 0.2.0 refused or failed. Each kind has its variants and its limits."""

import enum
import itertools
import re
from collections.abc import Callable, Sequence
from dataclasses import InitVar, dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import Annotated, Any, Literal, NamedTuple, TypedDict
from uuid import UUID

import attrs
import msgspec
import pydantic
import pytest

from konik.sdk import Event, Failure, TaskException, WorkflowSyntaxError, sleep, task, undo, workflow
from konik.sdk.errors import InvalidArgument
from konik.testing import Cluster
from tests.earlier_versions import unchecked_values
from tests.workflows.python import outcome_of, same_as_python

pytestmark = pytest.mark.slow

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
    assert Cluster(catches, retries=False).start(catches, name, in_child).result == expected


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

    return outcome_of(Cluster(shows, retries=False).start(shows))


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


@dataclass
class Row:
    id: str
    price: float | None = 1.0
    day: date = date(2026, 1, 1)
    colour: Colour = Colour.RED
    note: Note | None = None
    counts: tuple[int, ...] = ()


def loader(row):
    @task
    def load() -> Row:
        return row

    return load


@pytest.mark.parametrize(
    "field",
    [
        {"price": Decimal("2.5")},
        {"price": [1]},
        {"price": {"cents": 1}},
        {"day": "yesterday"},
        {"colour": "green"},
        {"note": "a"},
        {"note": Note(["a"])},
        {"counts": "12"},
        {"counts": (1, "2")},
    ],
    ids=str,
)
def test_a_field_of_a_tasks_result_may_have_any_value_if_the_workflow_does_not_use_it(field):
    load = loader(Row("r-1", **field))

    @workflow
    def reads_the_id() -> str:
        row = load()
        sleep(timedelta(0))
        return f"{row.id} {row.price is None}"

    assert same_as_python(reads_the_id) == "r-1 False"


@task
def save(row: Row) -> None: ...


@pytest.mark.parametrize("use", ["add", "compare", "test", "print", "class", "key", "send"])
def test_the_run_fails_where_it_uses_such_a_value_because_its_class_is_not_known(use):
    load = loader(Row("r-1", Decimal("2.5")))

    @workflow
    def uses(use: str) -> None:
        row = load()
        match use:
            case "add":
                _ = row.price + row.price
            case "compare":
                _ = row.price == "2.5"
            case "test":
                _ = bool(row.price)
            case "print":
                _ = f"{row.price}"
            case "class":
                _ = isinstance(row.price, str)
            case "key":
                _ = row.price in {"2.5": 1}
            case _:
                save(row)

    sent, used = "TypeError: Row.price: float is expected, not str", r"Unsupported: .* str \(declared as float\) .*"
    assert re.fullmatch(sent if use == "send" else used, outcome_of(Cluster(uses, retries=False).start(uses, use)))


@pytest.mark.parametrize(("annotation", "value"), [(Note, {}), (list[Note | None], [{}])], ids=str)
def test_a_missing_field_is_an_error_because_python_has_no_such_object(annotation, value):
    assert shown(annotation, value).startswith("TypeError: Note.text: the field is missing")


@dataclass
class Charge:
    order: str
    kind: Literal["charge"] = "charge"


@dataclass
class Refund:
    order: str
    reason: str
    kind: Literal["refund"] = "refund"


def test_a_union_chooses_no_member_whose_field_it_cannot_read():
    @task
    def read() -> list[Charge | Refund]:
        return [{"order": "o-1", "kind": "void"}]

    @workflow
    def is_charge() -> bool:
        return isinstance(read()[0], Charge)

    assert (
        outcome_of(Cluster(is_charge, retries=False).start(is_charge))
        == "TypeError: the value fits none of Charge, Refund"
    )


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


@unchecked_values()
def test_none_in_an_input_is_kept_and_passed_on():
    assert Cluster(passes_on).start(passes_on, Note(None)).result == "{'text': None}"


submitted = Event("submitted", Form)


@workflow
def receives(note: Note, form: Form) -> str:
    return f"{note} {form} {submitted.wait('key')}"


@pytest.mark.parametrize(("note", "form"), [(3, "a"), (["a"], "a"), ("a", None)])
@unchecked_values()
def test_inputs_from_clients_are_still_checked(note, form):
    with pytest.raises(InvalidArgument, match=r"\w+\.text: str is expected, not \w+"):
        Cluster(receives).start(receives, Note(note), Form.model_construct(text=form))


@pytest.mark.parametrize("event", [None, 3])
@unchecked_values()
def test_events_from_clients_are_still_checked(event):
    cluster = Cluster(receives)
    cluster.send(submitted, "key", Form.model_construct(text=event))
    run = cluster.start(receives, Note("a"), Form(text="a"))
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
    [(invalid, "multiple of 12"), (different_each_time, "cannot store")],
)
def test_other_such_objects_are_refused_with_their_line(function, reason):
    with pytest.raises(WorkflowSyntaxError, match=reason):
        workflow(function).compile()


def test_a_worker_builds_such_a_model_from_values_of_the_run():
    flow = workflow(of_the_run)
    assert Cluster(flow).start(flow, 300).result == of_the_run(300)


@workflow
def dumps(tags: Tags) -> str:
    return repr((tags.model_dump(), tags.model_dump(mode="json")))


def test_a_root_model_is_dumped_as_its_root():
    assert same_as_python(dumps, Tags(["a"])) == "(['a'], ['a'])"


# pydantic's dataclasses, from values of the run


@pydantic.dataclasses.dataclass
class Payment:
    cents: int = pydantic.Field(gt=0)
    currency: Annotated[str, pydantic.Field(max_length=3)] = "EUR"
    tags: list[str] = pydantic.Field(default_factory=list)
    day: date = pydantic.Field(default=date(2026, 1, 1))


@pydantic.dataclasses.dataclass(config={"strict": True}, frozen=True)
class Exact:
    cents: int


@task
def pay(payment: Payment) -> str:
    return repr(payment)


@workflow
def pays(given: dict[str, Any], currency: str) -> list[str]:
    cents = given["cents"]
    try:
        payment = Payment(currency=currency, cents=cents)
        payment.cents += 1
        payment.tags.append("new")
        return [pay(payment), repr(Payment(cents, day="2026-01-02")), pay(Payment(cents)), repr(Exact(cents))]
    except pydantic.ValidationError:
        return ["invalid"]


@pytest.mark.parametrize(
    ("cents", "currency", "is_valid"),
    [(3, "USD", True), (0, "USD", False), (3, "dollar", False), ("3", "USD", False), (None, "USD", False)],
)
def test_a_pydantic_dataclass_is_converted_and_checked_as_in_python(cents, currency, is_valid):
    assert (same_as_python(pays, {"cents": cents}, currency) != ["invalid"]) == is_valid


@pytest.mark.parametrize("option", ["validate_assignment", "use_enum_values", "str_to_upper"])
def test_a_pydantic_dataclass_follows_its_settings(option):
    @pydantic.dataclasses.dataclass(config={option: True})
    class Paint:
        colour: Colour
        name: str

    @task
    def mix(paint: Paint) -> str:
        return repr(paint)

    @workflow
    def mixes(colour: Colour) -> str:
        return mix(Paint(colour, "brick"))

    assert "Paint(colour=" in same_as_python(mixes, Colour.RED)


@pydantic.dataclasses.dataclass
class Stamp:
    count: int
    year: int = pydantic.Field(default_factory=lambda: datetime.now(UTC).year)


def test_a_default_factory_of_a_pydantic_dataclass_is_called_by_the_run():
    @workflow
    def stamps() -> int:
        start = datetime.now(UTC).year
        sleep(timedelta(days=36_600))
        return Stamp(1).year - start

    cluster = Cluster(stamps)
    run = cluster.start(stamps)
    cluster.skip(timedelta(days=36_600))
    assert run.result in (100, 101)


@pydantic.dataclasses.dataclass
class Fee:
    cents: int = 0
    remark: str = "none"

    @pydantic.field_validator("cents")
    @classmethod
    def raised(cls, cents: int) -> int:
        assert cents >= 0
        return cents + 1


@task
def collect(fee: Fee | None) -> str:
    return repr(fee)


@workflow
def collects(cents: int) -> str:
    undo(collect, Fee(cents * 10))
    raise ValueError(collect(Fee(cents)) + collect(fee=Fee(cents + 1, "second")))


def test_the_worker_runs_the_validators_of_a_pydantic_dataclass_that_is_built_as_an_argument():
    assert same_as_python(collects, 3) == "ValueError: Fee(cents=4, remark='none')Fee(cents=5, remark='second')"


def reads_it(cents: int) -> int:
    return Fee(cents).cents


def passes_a_field(cents: int) -> str:
    return store({"cents": Fee(cents).cents})


@pytest.mark.parametrize("function", [reads_it, passes_a_field])
def test_the_run_calls_the_validators_of_a_pydantic_dataclass_that_it_reads(function):
    assert "4" in str(same_as_python(workflow(function), 3))


def passes_it_as_json(cents: int) -> str:
    return store(Fee(cents))


def leaves_out_a_validated_field(remark: str) -> str:
    return collect(Fee(remark=remark))


def catches_the_error(cents: int) -> str:
    try:
        return collect(Fee(cents))
    except ValueError:
        return "invalid"


def lacks_a_field(currency: str) -> str:
    return pay(Payment(currency=currency))


@pytest.mark.parametrize(
    ("function", "reason"),
    [
        (passes_it_as_json, "'row' of store must be declared as Fee"),
        (leaves_out_a_validated_field, "Pass a value for 'cents'"),
        (catches_the_error, "would miss the ValidationError of Fee"),
        (lacks_a_field, "needs a value for 'cents'|missing a required argument: 'cents'"),
    ],
)
def test_a_pydantic_dataclass_is_refused_where_the_result_would_not_be_pythons(function, reason):
    with pytest.raises(WorkflowSyntaxError, match=reason):
        workflow(function).compile()


# Signatures whose values can arrive changed

ID = UUID(int=5)


@dataclass
class Job:
    run: Callable[[], None] | None = None
    steps: Sequence[int] = ()


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        (str | UUID, "a"),
        (str | UUID, ID),
        (UUID | str, ID),
        (UUID | str, "a"),
        (Colour | str, "red"),
        (Note | Label, Label("a")),
        (list[float | timedelta], [timedelta(seconds=2)]),
        (dict[int | str, int], {"1": 1}),
        (list[complex], []),
        (Job, Job(steps=[1])),
    ],
    ids=str,
)
@unchecked_values()
def test_such_a_signature_warns_and_a_value_arrives_as_it_was_sent(annotation, value):
    with pytest.warns(UserWarning) as warned:

        @task
        def receive(given: annotation) -> str:
            return repr(given)

        @workflow
        def forwards(given: annotation) -> str:
            return receive(given)

        cluster = Cluster(forwards)
    assert [(each.filename, str(each.message).partition(":")[0]) for each in warned] == [
        (__file__, "forwards"),
        (__file__, "receive(given)"),
    ]
    assert cluster.start(forwards, value).result == repr(value)
