"""RescueThreadRun on thread 0 resumes a run whose failure no code has reacted to."""

import pytest

from konik.testing.engine import Refused
from tests.engine.python.specs import (
    CAUGHT,
    INDEX,
    OUTPUT,
    argument,
    assign,
    branches,
    child,
    each,
    note,
    program,
    sleep,
    task,
    var,
)


def test_a_rescued_task_gets_the_same_inputs_without_evaluating_them_again(engine):
    popped = ["method", var("items"), "pop", [], {}]
    engine.launch(program(assign("items", ["list", 1, 2])), task("work", popped), program(note(var("items"))))
    engine.crash(engine.take())
    assert engine.read().rescuable
    engine.rescue_run()
    taken = engine.take()
    engine.succeed(taken)
    assert (argument(taken), engine.result(), engine.read().HasField("failure")) == (2, [[1]], False)


@pytest.mark.parametrize("thread", [0, 1])
def test_rescuing_a_group_resumes_failed_and_aborted_threads_and_starts_the_rest(engine, thread):
    engine.launch(each("item", 4, limit=3), threads={"item": [task("work", INDEX), program(note(INDEX))]})
    first, second = engine.take(), engine.take()
    engine.crash(first)
    engine.succeed(second)
    assert engine.state() == "ERROR"
    engine.rescue_run(thread_run_number=thread)
    for _ in range(3):
        engine.do("work")
    assert sorted(engine.result()) == [0, 1, 2, 3]


@pytest.mark.parametrize("inner", ["inner", "built"])
@pytest.mark.parametrize("path", [(), ("a",)])
def test_rescuing_either_the_parent_or_the_child_resumes_both(engine, inner, path):
    engine.register(task("work"), name="inner")
    engine.put_workflow(lambda thread: thread.execute("work", 1), name="built")
    engine.launch(each("item", 1), threads={"item": child(inner, "a")})
    engine.crash(engine.take())
    assert engine.read().rescuable
    engine.rescue_run(*path)
    engine.do("work")
    assert engine.state() == "COMPLETED"


def test_skipping_skips_the_step_at_which_the_failure_began(engine):
    engine.launch(each("item", 1), threads={"item": [task("work"), program(note(OUTPUT))]})
    engine.crash(engine.take())
    engine.rescue_run(skip_current_node=True)
    assert engine.result() == [None]


def test_a_run_is_not_rescued_after_a_sibling_has_cleaned_up(engine):
    threads = {"fails": [task("work")], "cleans": [sleep(60, catch={"": "up"}), program(["raise", CAUGHT], name="up")]}
    engine.launch(branches("fails", "cleans"), threads=threads)
    engine.crash(engine.take())
    assert not engine.read().rescuable
    with pytest.raises(Refused, match="thread 0 of WfRun run cannot be rescued: a thread of its group"):
        engine.rescue_run()


def test_a_thread_is_not_rescued_after_its_parent_has_handled_the_failure(engine):
    engine.launch(
        each("item", 1, catch={"": "handled"}), program(name="handled"), sleep(60), threads={"item": [task("work")]}
    )
    engine.crash(engine.take())
    with pytest.raises(Refused, match="has handled or compensated the failure"):
        engine.rescue_run(thread_run_number=1)


def test_a_compensation_that_has_failed_its_thread_is_not_rescued_as_a_step(engine):
    engine.launch(task("undo", shielded=True, compensates=True))
    engine.crash(engine.take("undo"))
    assert (engine.state(), engine.read().rescuable) == ("ERROR", False)
    with pytest.raises(Refused, match="it is a compensation, which is retried with RetryCompensations"):
        engine.rescue_run()
