"""What a command sets in motion happens in steps of its own: it can fail there without taking the command back."""

import pytest
from littlehorse.model import LHErrorType
from littlehorse.workflow import WorkflowThread

from konik.api.pb.enums_pb2 import COMPLETED, TASK_SUCCESS
from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.statemachine import limits
from konik.statemachine.engines.littlehorse import advance
from konik.statemachine.storage import keys
from tests.engine.reading import last_failure, node_run, run_of, status_of, task_run, thread, thread_status, variable
from tests.engine.workshop import Cluster, value

LARGE = "x" * 400_000


def needs_three(thread: WorkflowThread) -> None:
    """Charges, then hands three texts to a task: too many if each is LARGE."""
    text = thread.declare_str("text", default_value="")
    thread.execute("charge")
    pack = thread.execute("pack", text, text, text)
    thread.handle_error(pack, lambda handler: handler.execute("apologise"), LHErrorType.VAR_SUB_ERROR)


@pytest.fixture
def shop(cluster: Cluster) -> Cluster:
    cluster.put_task_def("charge", returns="STR")
    cluster.put_task_def("pack", "a:STR", "b:STR", "c:STR")
    cluster.put_task_def("apologise")
    cluster.put_event_def("paid", "STR")
    cluster.put_event_def("signed", "STR", correlated=CorrelatedEventConfig())
    return cluster


def test_a_report_stands_though_the_next_task_is_too_large_and_a_handler_takes_the_failure(shop: Cluster) -> None:
    shop.put_workflow(needs_three)
    shop.start(text=LARGE)
    shop.do("charge")
    assert (task_run(shop, "0-1").status, node_run(shop, 0, 1).status) == (TASK_SUCCESS, COMPLETED)
    assert "the TaskRun would have 12" in last_failure(shop, 0, 2).message
    shop.do("apologise")
    assert status_of(shop) == "COMPLETED"


def test_an_event_stands_though_what_follows_is_too_large(shop: Cluster) -> None:
    def workflow(thread: WorkflowThread) -> None:
        text = thread.wait_for_event("paid")
        thread.execute("pack", text, text, text)

    shop.put_workflow(workflow)
    shop.start()
    assert shop.event("paid", LARGE).claimed
    assert "TaskRun" in last_failure(shop, 0, 2).message
    assert (status_of(shop), thread(shop, 0).error_message) == ("ERROR", last_failure(shop, 0, 2).message)


def test_one_of_four_runs_that_cannot_go_on_does_not_keep_the_event_from_the_others(shop: Cluster) -> None:
    def workflow(thread: WorkflowThread) -> None:
        text = thread.declare_str("text", default_value="")
        thread.wait_for_event("signed", correlation_id="doc")
        thread.execute("pack", text, text, text)

    shop.put_workflow(workflow)
    for id, text in (("a", ""), ("b", LARGE), ("c", ""), ("d", "")):
        shop.start(id, text=text)
    assert len(shop.correlate("signed", "doc", "yes").external_events) == 4
    assert [status_of(shop, id) for id in "abcd"] == ["RUNNING", "ERROR", "RUNNING", "RUNNING"]


def test_a_forwarded_event_that_its_run_cannot_store_fails_the_node_that_waits_for_it(shop: Cluster) -> None:
    """The same content is stored under a short key, but not under a long id."""
    shop.put_workflow(lambda thread: thread.wait_for_event("signed", correlation_id="doc"))
    long = "r" * 2_000
    shop.start(long)
    shop.start("short")
    content = "x" * (limits.OBJECT_BYTES_MAX - 500)
    shop.correlate("signed", "doc", content)
    assert "the ExternalEvent would have" in last_failure(shop, 0, 1, long).message
    assert (status_of(shop, long), status_of(shop, "short")) == ("ERROR", "COMPLETED")


def test_a_variable_that_grows_too_large_fails_the_node_that_is_left_and_no_variable_changes(shop: Cluster) -> None:
    def workflow(thread: WorkflowThread) -> None:
        text = thread.declare_str("text", default_value="")
        count = thread.declare_int("count", default_value=0)
        paid = thread.wait_for_event("paid")
        count.assign(1)
        text.assign(paid)

    shop.put_workflow(workflow)
    shop.start()
    assert shop.event("paid", "x" * (limits.VALUE_BYTES_MAX + 1)).claimed
    assert "variable text with operation ASSIGN: the new value has" in last_failure(shop, 0, 1).message
    assert (variable(shop, "count").int, variable(shop, "text").str) == (0, "")


def test_a_content_that_is_too_large_to_go_with_a_failure_is_left_out(shop: Cluster) -> None:
    def workflow(thread: WorkflowThread) -> None:
        charged = thread.execute("charge")
        thread.handle_exception(charged, lambda handler: handler.execute("apologise"), "declined")

    shop.put_workflow(workflow)
    shop.start()
    shop.throw("charge", "declined", "no money", "x" * (limits.VALUE_BYTES_MAX + 1))
    assert last_failure(shop, 0, 1).message.startswith("no money (its content has")
    shop.do("apologise")
    assert status_of(shop) == "COMPLETED"


def test_a_run_that_is_full_still_ends_with_the_reason(shop: Cluster) -> None:
    shop.put_workflow(lambda thread: thread.execute("charge"))
    shop.start()
    key = keys.wf_run("default", run_of(shop).id) + keys.PART_WF_RUN
    full = run_of(shop)
    full.thread_runs[0].output.str = ""
    full.thread_runs[0].output.str = "x" * (limits.OBJECT_BYTES_MAX - full.ByteSize() - 6)
    shop.view.put(key, full.SerializeToString(deterministic=True))
    assert len(shop.view.pairs[key]) == limits.OBJECT_BYTES_MAX
    shop.do("charge")
    assert thread_status(shop, 0) == "ERROR"
    assert "the WfRun would have" in thread(shop, 0).error_message


def test_a_defect_behind_a_report_ends_the_run_and_the_report_stands(
    shop: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    def broken(*_: object) -> None:
        raise ZeroDivisionError("a defect")

    shop.put_workflow(lambda thread: thread.execute("charge"))
    shop.start()
    task = shop.poll("charge")
    assert task is not None
    monkeypatch.setattr(advance, "advance", broken)
    with pytest.raises(ZeroDivisionError):
        shop.report(task, output=value("done"))
    assert task_run(shop, "0-1").attempts[0].output.str == "done"
    assert "unexpected internal error" in thread(shop, 0).error_message


def test_what_an_entry_has_no_room_for_follows_in_the_next_ones(shop: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    shop.put_workflow(lambda thread: thread.wait_for_event("signed", correlation_id="doc"))
    for number in range(10):
        shop.start(f"run-{number}")
    monkeypatch.setattr(limits, "SENT_PER_ENTRY_MAX", 6)
    shop.correlate("signed", "doc", "yes")

    def completed() -> int:
        return sum(status_of(shop, f"run-{number}") == "COMPLETED" for number in range(10))

    done = [completed()]
    while shop.is_due:
        shop.apply()
        done.append(completed())
    assert done == sorted(done) and done[0] < 10 and done[-1] == 10
    assert len(done) > 2


def test_a_correlated_event_reaches_more_runs_than_one_step_serves(
    shop: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "FORWARDED_PER_TRANSACTION_MAX", 3)
    monkeypatch.setattr(limits, "FORWARDED_LISTED_MAX", 5)
    once = CorrelatedEventConfig(delete_after_first_correlation=True)
    shop.put_event_def("once", "STR", correlated=once)
    shop.put_workflow(lambda thread: thread.wait_for_event("once", correlation_id="doc"))
    for number in range(9):
        shop.start(f"run-{number}")
    shop.correlate("once", "doc", "yes")
    assert {status_of(shop, f"run-{number}") for number in range(9)} == {"COMPLETED"}
    shop.start("late")
    assert status_of(shop, "late") == "RUNNING", "the event was for those who waited"
