"""What plain Python does with a value, a workflow does with a variable, or refuses in the user's line."""

import json
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from konik.api.pb.enums_pb2 import VariableType
from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk import ThreadBuilder, Workflow, WorkflowError, from_value, to_value
from konik.sdk.builder import FormatString
from konik.sdk.builder.expressions import assignment_of
from konik.statemachine.values.documents import Documents
from konik.statemachine.values.expressions.evaluate import evaluate
from konik.statemachine.values.json_path.dialects import Dialect

One = Callable[[Any], Any]
Function = One | Callable[[Any, Any], Any]
Program = Callable[[ThreadBuilder], object]

TYPES: dict[type, VariableType] = {
    bool: VariableType.BOOL,
    int: VariableType.INT,
    float: VariableType.DOUBLE,
    str: VariableType.STR,
    list: VariableType.JSON_ARR,
    datetime: VariableType.TIMESTAMP,
}


class Given:
    """The variables of a run, by the number of the argument that they stand for."""

    def __init__(self, values: tuple[Any, ...]) -> None:
        self._values = values
        self.documents = Documents()

    def variable(self, name: str) -> VariableValue:
        return to_value(self._values[int(name)])

    def json_path_dialect(self) -> Dialect:
        return Dialect.LITTLEHORSE

    def node_output(self, node_name: str) -> VariableValue:
        raise AssertionError(node_name)

    def spend(self, units: int) -> None:
        pass

    def struct_def(self, id: StructDefId) -> None:
        raise AssertionError(id)


def in_the_cluster(function: Function, *values: Any) -> Any:
    """What the cluster computes for the function, called in a program with a variable for each of the values."""
    found: list[Any] = []

    def program(wf: ThreadBuilder) -> None:
        variables = [wf.add_variable(str(number), TYPES[type(one)]) for number, one in enumerate(values)]
        found.append(assignment_of(function(*variables)))

    Workflow("w", program).compile()
    return from_value(evaluate(found[0], Given(values)))


OPERATORS: list[tuple[Function, list[Any]]] = [
    (lambda x: x + 1, [5]),
    (lambda x, y: 10 - x * y, [5, 1.5]),
    (lambda x, y: x / y, [5, 2]),
    (lambda x: 1 / x, [4]),
    (lambda x: x / 2, [5.0]),
    (lambda x: 2**x, [5]),
    (lambda x: "order " + x, ["7"]),
    (lambda x: x + "!", ["seven"]),
    (lambda x: x + [3], [[1, 2]]),
    (lambda x: [0] + x + [3], [[1, 2]]),
    (lambda x, y: x + y, [[1], [2]]),
    (lambda x: (x > 1) & (x < 5), [3]),
    (lambda x, y: (x == y) | (x != 3), [3, 4]),
    (lambda x: x == None, [3]),  # noqa: E711 - `is None` cannot be given another meaning
    (lambda x: sum([x, x, 1]), [3]),
]


@pytest.mark.parametrize(("function", "values"), OPERATORS)
def test_an_operator_gives_what_python_gives(function: Function, values: list[Any]) -> None:
    computed, expected = in_the_cluster(function, *values), function(*values)
    assert (computed, type(computed)) == (expected, type(expected))


def test_the_methods_keep_the_clusters_own_arithmetic() -> None:
    assert in_the_cluster(lambda x: x.divide(2), 5) == 2
    assert in_the_cluster(lambda x: x.add([3]), [1, 2]) == [1, 2, [3]]
    assert in_the_cluster(lambda x: x.size(), [1, 2]) == 2


@given(st.lists(st.sampled_from(["'", "''", "{{", "}}", "{}", "a", " ", "ä"])), st.integers(-9999, 9999))
def test_a_text_is_filled_in_as_python_does_it(parts: list[str], number: int) -> None:
    text, numbers = "".join(parts), [number] * parts.count("{}")
    assert in_the_cluster(lambda x: FormatString(text, *[x for _ in numbers]), number) == text.format(*numbers)


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (1234567, "1234567"),
        (0.12345, "0.12345"),
        ("it's {0}", "it's {0}"),
        (True, "true"),
        (datetime(2024, 5, 6, tzinfo=UTC), "2024-05-06T00:00:00Z"),
    ],
)
def test_a_value_is_written_into_a_text_in_full(value: object, text: str) -> None:
    assert in_the_cluster(lambda x: FormatString("{0}, {1:.2f}, {0}", x, 2.5), value) == f"{text}, 2.50, {text}"


def in_place(x: Any) -> None:
    x += 1


def as_an_attribute(x: Any) -> None:
    x.customer = "Ada"


IMPOSSIBLE: list[tuple[One, str]] = [
    (lambda x: f"order {x}", "wf.format"),
    (lambda x: f"order {x!r}", "wf.format"),
    (lambda x: "order " + str(x), "wf.format"),
    (lambda x: f"order {[x]}", "wf.format"),
    (lambda x: "order {}".format(x), "wf.format"),  # noqa: UP032 - it is what is tested
    (lambda x: "order %s" % x, "wf.format"),  # noqa: UP031 - it is what is tested
    (lambda x: "order %d" % x, "cast_to_int"),  # noqa: UP031 - it is what is tested
    (lambda x: json.dumps({"id": x}, default=str), "wf.format"),
    (lambda x: FormatString("{:>5}", x), "remove it"),
    (lambda x: FormatString("{!r}", x), "remove it"),
    (lambda x: FormatString("{} of {}", x), "for each argument"),
    (lambda x: FormatString("{name}", x), "for each argument"),
    (lambda x: FormatString("{0.name}", x), "for each argument"),
    (lambda x: 1 if x else 2, "do_if"),
    (lambda x: 1 if x == 3 else 2, "do_if"),
    (lambda x: x or 5, "& and |"),
    (lambda x: not x, "x == False"),
    (lambda x: 1 < x < 5, "(1 < x) & (x < 5)"),
    (lambda x: x in [1, 2], "is_in"),
    (lambda x: x in {1, 2}, "a task look it up"),
    (lambda x: {1: "one"}.get(x), "a task look it up"),
    (lambda x: {x: 1}, "a task look it up"),
    (lambda x: 1 in x, "does_contain"),
    (lambda x: len(x), "size()"),
    (lambda x: [item for item in x], "spawn_thread_for_each"),
    (lambda x: x["name"], "with_json_path"),
    (lambda x: int(x), "cast_to_int"),
    (lambda x: float(x), "cast_to_double"),
    (lambda x: list(range(x)), "do_while"),
    (lambda x: max(x, 3), "do_if"),
    (lambda x: [x, 1], "assign the parts"),
    (lambda x: {"deep": {"id": x}}, "assign the parts"),
    (in_place, "x.assign(x + 1)"),
]


@pytest.mark.parametrize(("program", "advice"), IMPOSSIBLE)
def test_what_python_cannot_do_with_a_later_value_is_refused_with_what_to_write(program: One, advice: str) -> None:
    with pytest.raises(WorkflowError) as raised:
        Workflow("w", lambda wf: wf.execute("task", program(wf.declare_int("x")))).compile()
    assert advice in str(raised.value)
    assert f'File "{__file__}", line ' in str(raised.value)


def test_the_line_that_is_named_is_the_one_with_the_mistake() -> None:
    with pytest.raises(WorkflowError, match=r"x \+= 1$") as raised:
        Workflow("w", lambda wf: in_place(wf.declare_int("x"))).compile()
    assert f'File "{__file__}", line {in_place.__code__.co_firstlineno + 1}, in in_place' in str(raised.value)


REFUSED: list[One] = [as_an_attribute, abs, round, json.dumps, lambda x: x.customer, lambda x: "".join([x])]


@pytest.mark.parametrize("program", REFUSED)
def test_what_python_itself_refuses_never_reaches_a_workflow(program: One) -> None:
    with pytest.raises((TypeError, AttributeError)):
        Workflow("w", lambda wf: wf.execute("task", program(wf.declare_int("x")))).compile()


async def asynchronous(wf: ThreadBuilder) -> None:
    wf.execute("never")


def generating(wf: ThreadBuilder) -> Any:
    yield wf.execute("never")


async def generating_asynchronously(wf: ThreadBuilder) -> Any:
    yield wf.execute("never")


def returning(wf: ThreadBuilder) -> object:
    return wf.execute("task")


LOST: list[tuple[Program, str]] = [
    (asynchronous, "remove `async`"),
    (generating, "remove `yield`"),
    (generating_asynchronously, "remove `async`"),
    (returning, "wf.complete(value)"),
    (lambda wf: wf.declare_int("x") + 1, "assign it"),
    (lambda wf: asynchronous(wf), "remove `async`"),
]


@pytest.mark.parametrize(("function", "advice"), LOST)
def test_a_function_whose_steps_or_result_would_be_lost_is_refused(function: Program, advice: str) -> None:
    programs: list[Program] = [
        function,
        lambda wf: wf.do_if(wf.declare_bool("b"), function),
        lambda wf: wf.do_if(wf.declare_bool("b"), lambda wf: None).do_else(function),
        lambda wf: wf.do_while(wf.declare_bool("b"), function),
        lambda wf: wf.spawn_thread(function, "child"),
    ]
    for program in programs:
        with pytest.raises(WorkflowError) as raised:
            Workflow("w", program).compile()
        assert advice in str(raised.value)
        assert f'File "{__file__}", line ' in str(raised.value)


def test_a_condition_that_python_has_decided_is_refused() -> None:
    def nothing(wf: ThreadBuilder) -> None: ...

    def program(wf: Any) -> None:
        wf.do_if(wf.declare_int("x") is None, nothing)

    with pytest.raises(WorkflowError, match="write x == None"):
        Workflow("w", program).compile()


def test_a_step_in_place_of_a_function_is_refused() -> None:
    def program(wf: Any) -> None:
        wf.do_if(wf.declare_bool("b"), wf.execute("task"))

    with pytest.raises(WorkflowError, match="is not a function; write `lambda wf"):
        Workflow("w", program).compile()


def test_what_is_declared_of_a_part_is_refused() -> None:
    with pytest.raises(WorkflowError, match="a part of 'order'"):
        Workflow("w", lambda wf: wf.declare_json_obj("order").with_json_path("$.id").searchable()).compile()


def test_a_duration_may_be_a_timedelta() -> None:
    def program(wf: ThreadBuilder) -> None:
        wf.sleep(timedelta(minutes=2))
        wf.wait_for_event("event", timeout=timedelta(minutes=3))
        wf.execute("task", timeout_seconds=timedelta(minutes=4))

    nodes = Workflow("w", program).compile().thread_specs["entrypoint"].nodes
    assert nodes["1-sleep-SLEEP"].sleep.raw_seconds.literal_value.int == 120
    assert nodes["2-event-EXTERNAL_EVENT"].external_event.timeout_seconds.literal_value.int == 180
    assert nodes["3-task-TASK"].task.timeout_seconds == 240


@pytest.mark.parametrize("duration", [timedelta(milliseconds=1500), 1.5, timedelta(seconds=-1)])
def test_a_duration_that_the_cluster_cannot_count_is_refused(duration: Any) -> None:
    with pytest.raises(WorkflowError, match="whole number of seconds"):
        Workflow("w", lambda wf: wf.sleep(duration)).compile()
