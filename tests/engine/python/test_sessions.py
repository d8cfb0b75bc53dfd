"""Programs between steps, failure edges, logs, Variables and masking."""

import json

import pytest

from konik.api.pb.enums_pb2 import ERROR, EXCEPTION
from konik.api.pb.ids_pb2 import VariableId
from konik.api.pb.internal_pb2 import SetRandomSecret
from konik.api.pb.queries_pb2 import (
    ListVariablesRequest,
    ListWorkflowEventsRequest,
    SearchVariableRequest,
    VariableIdList,
    VariableList,
    WorkflowEventList,
)
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.variable_pb2 import Variable
from konik.sdk.values.conversion import from_value
from tests.engine.python.specs import (
    CAUGHT,
    OUTPUT,
    Python,
    Spec,
    argument,
    assign,
    branches,
    caught_class,
    child,
    given,
    note,
    program,
    raising,
    run_id,
    task,
    throw,
    until,
    var,
)
from tests.engine.workshop import value


def variable(engine, name):
    return from_value(engine.get("GetVariable", VariableId(wf_run_id=run_id(), name=name), Variable).value)


def test_programs_compute_arguments_and_read_outputs_and_leave_no_node_runs(engine):
    engine.launch(program(assign("n", 20)), task("work", ["binary", "+", var("n"), 1]), program(note(OUTPUT)))
    taken = engine.take()
    engine.succeed(taken, 2 * argument(taken))
    assert engine.result() == [42]
    assert [each.WhichOneof("node_type") for each in engine.history()] == ["entrypoint", "task", "exit"]


def test_a_loop_of_programs_is_not_limited_to_512_passes(engine):
    again = ["if", ["compare", "<", var("n"), 2000], [["exit", 1]], []]
    count = program(assign("n", ["binary", "+", var("n"), 1]), again, name="loop", to=["done", "loop"])
    engine.launch(count, program(note(var("n")), name="done"))
    engine.settle()
    assert engine.result() == [2000]


def test_an_uncaught_exception_fails_the_run_and_keeps_what_was_written(engine):
    engine.launch(program(note(1), raising("ValueError", "too many")))
    run = engine.read()
    assert (run.status, run.rescuable) == (ERROR, False)
    assert (run.failure.classes[0], run.failure.text, run.failure.place) == ("ValueError", "too many", "flow.py:2")
    assert variable(engine, "result") == [1]


@pytest.mark.parametrize("classes", ["ConnectionError", "OSError", "TaskFailed", "Exception", ""])
def test_a_failure_edge_catches_a_task_by_any_of_its_classes(engine, classes):
    handled = program(note(caught_class()), note(["call", "str", [CAUGHT], {}]), name="handled")
    engine.launch(
        task("work", catch={"KeyError": "wrong", classes: "handled"}), program(name="wrong", to="exit"), handled
    )
    engine.crash(engine.take())
    assert engine.result() == ["ConnectionError", "away"]
    assert engine.history()[1].failures[0].was_properly_handled


def test_a_failure_that_is_raised_again_is_unchanged(engine):
    engine.launch(task("work", catch={"": "finally"}), program(["raise", CAUGHT], name="finally"))
    engine.crash(engine.take())
    failure = engine.read().failure
    assert (failure.failure_name, failure.place) == ("TASK_FAILURE", "flow.py:2")
    assert failure.message == "Task work failed: ConnectionError: away"


@pytest.mark.parametrize(("name", "first"), [("lost", ["Lost", "Failure"]), ("unknown", [])])
def test_a_business_failure_without_classes_gets_those_of_the_module(engine, name, first):
    engine.launch(task("work"))
    engine.throw("work", name, content=7)
    run = engine.read()
    assert (run.status, run.failure.content.int) == (EXCEPTION, 7)
    assert list(run.failure.classes) == [*first, "TaskException", "Exception", "BaseException"]


@pytest.mark.parametrize("flag", [False, True])
def test_a_guarded_failure_edge_is_taken_only_while_its_name_is_true(engine, flag):
    guarded = task("work", catch={"": "handled"})
    guarded.node.failure_edges[0].only_if = "flag"
    engine.launch(program(assign("flag", flag)), guarded, program(name="handled"))
    engine.crash(engine.take())
    assert engine.state() == ("COMPLETED" if flag else "ERROR")


def test_task_options_can_be_values_of_the_run(engine):
    options = {"retries_from": given(1), "timeout_from": given(5)}
    engine.launch(task("work", options=options, catch={"TimeoutError": "late"}), program(note("late"), name="late"))
    for _ in range(2):
        engine.take()
        engine.wait(5)
    assert engine.result() == ["late"]


def test_an_invalid_task_option_raises_value_error(engine):
    engine.launch(task("work", options={"retries_from": given(-1)}))
    assert engine.read().failure.message.startswith("ValueError: retries must be an int from 0")


def test_log_lines_are_recorded_and_limited(engine):
    engine.launch(program(["for", ["local", "i"], ["call", "range", [500], {}], [["log", 20, "hello"]], []]))
    logs = engine.history()[1].logs
    assert (logs[0].level, logs[0].text, logs[0].place) == (20, "hello", "flow.py:2")
    assert len(logs) <= 101


def test_variables_show_the_heap_and_scalars_can_be_searched(engine):
    engine.launch(
        program(assign("items", var("result")), assign("n", 7)),
        task("work"),
        program(["do", ["method", var("items"), "append", [5], {}]]),
        task("work"),
    )
    engine.do("work")
    listed = engine.get("ListVariables", ListVariablesRequest(wf_run_id=run_id()), VariableList).results
    assert {each.id.name: from_value(each.value) for each in listed} == {"n": 7, "result": [5]}
    search = SearchVariableRequest(wf_spec_name="wf", var_name="n", value=value(7))
    assert len(engine.get("SearchVariable", search, VariableIdList).results) == 1


@pytest.mark.parametrize(("inputs", "expected"), [({}, 100), ({"limit": None}, None), ({"limit": 3}, 3)])
def test_an_input_that_is_given_as_null_does_not_take_the_default(engine, inputs, expected):
    request = Spec([program(note(var("limit")))], inputs=("limit",)).request()
    request.thread_specs["main"].variable_defs[-1].var_def.default_value.int = 100
    engine.call("PutWfSpec", request)
    engine.start(**inputs)
    assert engine.result() == [expected]


def test_masked_values_are_not_shown_anywhere(engine):
    secret = ["binary", "*", 1234, 1001]
    engine.register(program(note(var("card"))), task("undo", var("card")), name="inner", inputs=("card",))
    text = ["call", "str", [secret], {}]
    engine.launch(
        task("work", given(secret, masked=True)),
        throw(given(secret, masked=True)),
        *child("inner", "a", {"card": given(secret, masked=True)}),
        program(["log", 20, text], raising("Lost", text), masked=True),
    )
    taken = engine.take()
    assert argument(taken) == 1235234
    engine.succeed(taken)
    engine.do("undo")
    shown = [
        engine.read(),
        *engine.history(),
        engine.read("a"),
        *(engine.get("GetTaskRun", each.task_run.id, TaskRun) for each in engine.deliveries),
        engine.get("ListWorkflowEvents", ListWorkflowEventsRequest(wf_run_id=run_id()), WorkflowEventList),
        engine.get("ListVariables", ListVariablesRequest(wf_run_id=run_id("a")), VariableList),
    ]
    assert engine.read().failure.failure_name == "lost"
    assert "1235234" not in "".join(map(str, shown))


def test_a_masked_result_reaches_the_parent_but_not_readers(engine):
    inner = Spec([program(note(5))], name="inner").request()
    inner.thread_specs["main"].nodes["exit"].exit.return_content.masked = True
    engine.call("PutWfSpec", inner)
    engine.launch(*child("inner", "a"), program(note(OUTPUT)))
    assert (engine.result(), engine.result("a")) == ([[5]], "*****")


def test_random_values_depend_on_the_leaders_secret():
    def drawn(secret):
        engine = Python()
        engine.call("konik.SetRandomSecret", SetRandomSecret(secret=secret * 32))
        engine.launch(program(note(["call", "str", [["call", "uuid.uuid4", [], {}]], {}])))
        return json.dumps(engine.result())

    assert drawn(b"a") == drawn(b"a") != drawn(b"b")


def test_a_condition_is_evaluated_again_when_what_it_has_read_changes(engine):
    threads = {
        "waits": [until(["compare", "in", 2, var("result")]), program(note("seen"))],
        "works": [task("work"), program(note(OUTPUT)), task("work"), program(note(OUTPUT))],
    }
    engine.launch(branches("waits", "works"), threads=threads)
    engine.do("work", 1)
    engine.do("work", 2)
    assert engine.result() == [1, 2, "seen"]
