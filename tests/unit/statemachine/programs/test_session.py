"""What the engine sees of a session: variables, outputs, failures, logs and randomness."""

import json
import uuid
from datetime import UTC, datetime

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from konik.api.pb.node_run_pb2 import Failure
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.programs.module import link_module
from konik.statemachine.programs.session import ProgramFailed, Rebinding, Session
from tests.unit.statemachine.programs.harness import PythonRun
from tests.unit.statemachine.programs.lowering import lower
from tests.unit.statemachine.programs.memory import NOW_MS
from tests.unit.statemachine.programs.samples import CLASSES

LATE = ["Late", "Failure", "TaskException", "Exception", "BaseException"]
DOCUMENT = {
    "classes": CLASSES
    | {"Late": {"kind": "exception", "name": "Late", "mro": LATE, "failure": "late", "content": "int"}},
    "variables": {"given": ["list", "int"], "total": "int"},
    "inputs": ["given"],
}
KEEP_CAUGHT = [["assign", ["var", "e"], ["caught"]]]


@pytest.fixture
def run():
    return PythonRun(link_module(json.dumps(DOCUMENT)))


def test_an_input_is_decoded_once_and_rendered_from_the_heap(run):
    run.host.variables = {"given": VariableValue(json_arr="[1,2]"), "total": VariableValue()}
    assert run.step("total").classes[0] == "UnboundLocalError"
    run.step("given.append(3)")
    run.step("total = sum(given)")
    assert run.changes == [Rebinding(0, "total", True, 6)]
    reader = Session(run.module, run.host)
    assert reader.render("total", 0) == VariableValue(int=6)
    assert json.loads(reader.render("given", 0).json_arr) == [1, 2, 3]


def test_a_variable_that_does_not_fit_its_declared_type_is_still_rendered(run):
    run.step("total = 'many'")
    assert Session(run.module, run.host).render("total", 0) == VariableValue(str="many")


@given(
    st.sampled_from(["int", "str", "bool", "none", "float", "any", ["list", "int"], ["union", "int", "none"]]),
    st.none() | st.booleans() | st.integers(-(2**63), 2**63 - 1) | st.text(max_size=80),
    st.sampled_from(["{!r}", "{!r} * 4"]),
)
@example("int", 2**62, "{!r} * 4")
@example("int", True, "{!r}")
@example("str", "text", "{!r}")
def test_a_rebound_value_is_rendered_as_if_it_were_read_from_the_heap(declared, value, source):
    run = PythonRun(link_module(json.dumps({"variables": {"x": declared}})))
    run.step("x = None", "x = " + source.format(value))
    (change,) = run.changes
    reader = Session(run.module, run.host)
    assert reader.render("x", 0, change.value) == reader.render("x", 0)


def test_a_deleted_input_stays_unbound_until_it_is_reset(run):
    run.host.variables = {"given": VariableValue(json_arr="[1]")}
    run.step("del given")
    assert run.step("given").classes[0] == "UnboundLocalError"
    session = Session(run.module, run.host)
    session.reset(0, "given")
    assert session.is_true("given", 0) and not session.is_true("other", 0)


def test_threads_share_the_names_of_their_ancestors(run):
    run.host.shared = {"results"}
    run.step("results = {}\nown = 'parent'")
    for thread in (1, 2):
        run.session([["assign", ["var", "own"], ["index"]], *lower("results[own] = [own]")], thread=thread)
    assert (run["results"], run["own"]) == ({0: [0], 1: [1]}, "parent")


def test_an_assignment_encodes_its_value_or_fails(run):
    run.host.step_output = VariableValue(int=20)
    session = Session(run.module, run.host)
    doubled = run.module.expression('["encode", ["binary", "*", ["output", "int"], 2], "int"]')
    assert session.evaluate(doubled, 0) == VariableValue(int=40)
    with pytest.raises(ProgramFailed, match="TypeError"):
        session.evaluate(run.module.expression('["encode", ["list"], "int"]'), 0)


def test_an_exception_becomes_a_failure_with_its_place_and_cause(run):
    handler = [["at", 1], ["raise", ["exception", "Late", [3]], ["var", "e"]]]
    failure = run.session(
        [["try", lower("{}['k']"), [[[], ["var", "e"], handler]], [], []]], places=["a.py:1", "a.py:2"]
    )
    assert (failure.failure_name, failure.classes, failure.content.int, failure.place) == ("late", LATE, 3, "a.py:2")
    assert (failure.cause.message, failure.cause.place) == ("KeyError: 'k'", "a.py:1")
    assert [run.step(f"raise {name}()").failure_name for name in ("TimeoutError", "ValueError")] == [
        "TIMEOUT",
        "VAR_ERROR",
    ]


def test_content_that_cannot_be_encoded_is_reported(run):
    failure = run.session([["raise", ["exception", "Late", [["list"]]]]])
    assert (failure.classes[0], failure.cause.classes[0]) == ("TypeError", "Late")


def test_a_caught_failure_can_be_read_and_raised_again_after_a_step(run):
    cause = Failure(classes=["KeyError", "Exception"], text="'k'")
    run.host.failure = Failure(failure_name="late", classes=LATE, text="late!", place="t.py:9", cause=cause)
    run.host.failure.content.int = 4
    run.session(KEEP_CAUGHT)
    run.step("r = str(e), e.content, type(e).__name__, str(e.__cause__), isinstance(e, Exception), e.name")
    assert run["r"] == ("late!", 4, "Late", "'k'", True, "late")
    assert run.step("raise e", places=["other.py:1"]) == run.host.failure
    assert not run.step("raise e from None").HasField("cause")


def test_logs_are_bounded(run):
    run.session([["for", ["var", "i"], ["call", "range", [500], {}], [["log", 30, "é" * 600]], []]], places=["a.py:1"])
    assert (len(run.logs), run.logs[0].level, run.logs[0].place) == (100, 30, "a.py:1")
    assert len(run.logs[0].text.encode()) <= 1_000 and "left out" in run.logs[-1].text


def test_the_clock_is_the_time_of_the_entry(run):
    run.step("r = datetime.datetime.now(datetime.UTC), time.time(), konik.run_id()")
    assert run["r"] == (datetime.fromtimestamp(NOW_MS / 1000, UTC), NOW_MS / 1000, "run-1")


def test_random_values_depend_on_the_seed_and_never_repeat():
    def identifiers(secret):
        run = PythonRun()
        run.host.secret = secret
        for source in ("r = []", *["r += [uuid.uuid4(), uuid.uuid4()]"] * 3):
            run.step(source)
        return run["r"]

    first = identifiers(b"one")
    assert first == identifiers(b"one") and len({*first, *identifiers(b"two")}) == 12
    assert {(each.version, each.variant) for each in first} == {(4, uuid.RFC_4122)}


def test_random_functions_cover_their_ranges():
    run = PythonRun()
    run.step(
        "a = {(random.randint(1, 2), random.choice('xy'), random.randrange(0, 10, 5)) for i in range(200)}",
        "b = {tuple(random.sample(range(3), k=2)) for i in range(200)}",
        "c = list(range(50))\nrandom.shuffle(c)",
        "r = [random.uniform(1, 2) for i in range(200)]",
    )
    assert (len(run["a"]), len(run["b"]), sorted(run["c"])) == (8, 6, list(range(50))) and run["c"] != list(range(50))
    assert 1 <= min(run["r"]) < 1.1 and 1.9 < max(run["r"]) <= 2


def test_a_named_zone_keeps_its_offset_and_refuses_what_needs_its_rules(run):
    run.host.step_output = VariableValue(json_arr='["2026-03-01T12:00:00+01:00[Europe/Berlin]"]')
    run.session([["assign", ["unpack", ["var", "t"]], ["output", ["list", "datetime"]]]])
    run.step("r = t.hour, t.astimezone(datetime.UTC).hour, t.isoformat(), str(t.tzinfo)")
    assert run["r"] == (12, 11, "2026-03-01T12:00:00+01:00", "Europe/Berlin")
    for source in (
        "t + datetime.timedelta(30)",
        "t.replace(month=7)",
        "t.astimezone(datetime.UTC).astimezone(t.tzinfo)",
    ):
        assert run.step(source).classes[0] == "Unsupported"


def test_an_object_whose_class_a_migration_removed_fails_when_it_is_used(run):
    run.step("a = [Item('n', 1), Color.RED, 7]")
    run.module = link_module("{}")
    assert run.step("a.append(a[2])") == 0
    assert [run.step(source).classes[0] for source in ("a[0].name", "a[1] == 1")] == ["Unsupported"] * 2
