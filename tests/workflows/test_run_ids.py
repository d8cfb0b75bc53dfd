"""Runs with chosen ids: start policies, handles by id, and what a handle reads."""

from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import Decimal
from enum import Enum
from typing import Annotated
from uuid import UUID

import pytest

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.api.pb.security_pb2 import ACL_WORKFLOW, RUN, PutPrincipalRequest, ServerACL, ServerACLs
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import (
    Event,
    Failure,
    RequestError,
    RunFailed,
    Var,
    WorkflowError,
    parallel,
    run_id,
    task,
    task_context,
    undo,
    wf_run_id,
    wf_run_id_text,
    workflow,
)
from konik.statemachine import limits
from konik.statemachine.entry import ClientId, KeyChanged
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.engine import invariants

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:.*the compensations of buy are dropped")]

paid = Event("paid", int)


class Stage(Enum):
    NEW = "new"
    RESERVED = "reserved"


@dataclass
class Line:
    item: str
    price: Decimal
    at: datetime


class Declined(Failure):
    content: Line


LINE = Line("tea", Decimal("2.50"), datetime(2030, 1, 2, tzinfo=UTC))


@task
def reserve(item: str) -> str:
    return task_context().idempotency_key


@task
def release(item: str) -> None: ...


@task
def quote(item: str) -> Line:
    return LINE


@workflow
def buy(item: str) -> str:
    key = reserve(item)
    undo(release, item)
    if paid.wait(item) == 0:
        raise Declined(quote(item))
    return f"{item} {key}"


@workflow
def other() -> str:
    return run_id()


@workflow
def basket(items: list[str]) -> list[str]:
    return [buy(item) for item in parallel(items)]


@pytest.fixture
def cluster():
    return Cluster(basket, other, retries=False)


def start(cluster, item, if_exists, id="order-17"):
    return cluster.start(buy.options(id=id, if_exists=if_exists), item)


def test_use_returns_the_live_or_finished_run_and_starts_nothing(cluster):
    first = start(cluster, "tea", "use")
    assert start(cluster, "milk", "use").id == first.id
    cluster.send(paid, "tea", 1)
    assert start(cluster, "milk", "use").result.startswith("tea order-17/0-1-")
    assert cluster.calls == [("reserve", "tea")]


def test_use_shows_the_result_only_to_a_caller_that_may_read_runs(cluster):
    engine, request = cluster.engine, other.options(id="done", if_exists="use").request()
    whole = engine.call("RunWf", request, WfRun)
    assert engine.call("RunWf", request, WfRun).thread_runs[0].output.str == "done"
    acls = ServerACLs(acls=[ServerACL(resources=[ACL_WORKFLOW], allowed_actions=[RUN])])
    engine.call("PutPrincipal", PutPrincipalRequest(id="starter", global_acls=acls))
    engine.principal = "starter"
    bare = WfRun(id=whole.id, wf_spec_id=whole.wf_spec_id, status=whole.status, start_time=whole.start_time)
    assert engine.call("RunWf", request, WfRun) == bare


def test_fail_is_the_default_for_a_live_and_for_a_finished_run(cluster):
    cluster.start(buy.options(id="order-17"), "tea")
    for _ in ("live", "finished"):
        with pytest.raises(RequestError, match="ALREADY_EXISTS"):
            cluster.start(buy.options(id="order-17"), "milk")
        cluster.send(paid, "tea", 1, id="payment")


def test_replace_starts_a_new_run_with_new_idempotency_keys_and_no_compensation(cluster):
    start(cluster, "tea", "replace")
    run = start(cluster, "milk", "replace")
    with pytest.raises(RequestError, match="stopped waiting"):
        cluster.send(paid, "tea", 1)
    cluster.send(paid, "milk", 1)
    second, second_key = run.result.split()
    run = start(cluster, "tea", "replace")
    cluster.send(paid, "tea", 1)
    third, third_key = run.result.split()
    assert (second, third) == ("milk", "tea") and second_key != third_key
    assert [call[0] for call in cluster.calls] == ["reserve"] * 3


def test_a_run_is_replaced_by_one_of_a_later_version(cluster):
    @workflow(name=buy.name)
    def later(item: str) -> str:
        return item

    start(cluster, "tea", "replace")
    cluster.deploy(later)
    run = cluster.start(later.options(id="order-17", if_exists="replace"), "milk")
    assert run.result == "milk"
    invariants.check_counts(cluster.engine.view)
    invariants.check_indexes(cluster.engine.view)
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))


def test_a_late_report_for_the_replaced_run_does_not_reach_the_new_one(cluster):
    engine, options = cluster.engine, buy.options(id="order-17", if_exists="replace")
    engine.call("RunWf", options.request("tea"))
    old = engine.poll("reserve")
    engine.call("RunWf", options.request("milk"))
    new = engine.poll("reserve")
    engine.report(old, output=old.variables[0].value)
    assert cluster.run(buy, "order-17").variables["key"] is None
    engine.report(new, output=new.variables[0].value)
    assert cluster.run(buy, "order-17").variables["key"] == "milk"


def test_replace_terminates_the_children_of_every_thread(cluster):
    options = basket.options(id="basket", if_exists="replace")
    cluster.start(options, ["tea", "milk"])
    children = cluster.runs(buy)
    assert cluster.start(options, []).result == []
    assert [child.failure for child in children] == ["terminated"] * 2


def test_a_refused_replacement_leaves_the_run_as_it_was(cluster, monkeypatch):
    run = start(cluster, "tea", "replace")
    without_input = buy.options(id="order-17", if_exists="replace").request("milk")
    without_input.variables.clear()
    assert cluster.engine.refusal("RunWf", without_input).code is Code.INVALID_ARGUMENT
    monkeypatch.setattr(limits, "REPLACED_KEYS_MAX", 3)
    with pytest.raises(RequestError, match="too many to replace it atomically"):
        start(cluster, "milk", "replace")
    assert (run.status, run.variables["item"]) == ("RUNNING", "tea")


def test_a_run_of_several_deletion_batches_is_replaced_at_once(cluster, monkeypatch):
    monkeypatch.setattr(limits, "DELETED_PER_TRANSACTION_MAX", 2)
    start(cluster, "tea", "replace")
    run = start(cluster, "milk", "replace")
    cluster.send(paid, "milk", 1)
    assert run.result.startswith("milk")


@pytest.mark.parametrize("if_exists", ["use", "fail", "replace"])
def test_a_run_of_another_workflow_is_never_used_or_replaced(cluster, if_exists):
    run = cluster.start(other.options(id="order-17"))
    with pytest.raises(RequestError, match="ALREADY_EXISTS"):
        start(cluster, "tea", if_exists)
    with pytest.raises(WorkflowError, match="order-17 is a run of other, not of buy"):
        cluster.run(buy, "order-17")
    assert run.result == "order-17"


def test_bad_options_are_refused():
    with pytest.raises(WorkflowError, match="'use', 'fail' or 'replace', not 'ignore'"):
        buy.options(id="a", if_exists="ignore")
    with pytest.raises(WorkflowError, match="needs an id"):
        buy.options(if_exists="use")


IDS = [
    "cus_9s6XKz",
    "shop/7/order_17",
    "ada+1@example.com",
    "urn:order:17",
    "_a__b-",
    "-dGVh/w==",
    "a_" * 100,
    UUID(int=1),
]


@pytest.mark.parametrize("id", IDS)
def test_the_ids_of_web_services_work(cluster, id):
    run = cluster.start(basket.options(id=id), ["tea"])
    assert wf_run_id_text(run.id) == wf_run_id_text(wf_run_id(id)) == str(id)
    (child,) = cluster.runs(buy)
    cluster.pause(str(id))
    assert cluster.run(buy, wf_run_id_text(child.id)).status == "HALTED"
    cluster.resume(str(id))
    cluster.send(paid, "tea", 1)
    (result,) = cluster.run(basket, id).result
    assert result.startswith(f"tea {wf_run_id_text(child.id)}/0-1-")
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=wf_run_id(id)))
    assert cluster.runs(basket) == []


@pytest.mark.parametrize("id", ["", "..", "a b", "größe", "a\n", "a?b", "a_" * 101])
def test_other_ids_are_refused_with_the_rule(cluster, id):
    with pytest.raises(
        RequestError, match="An id has up to 200 ASCII letters, digits and characters of - _ / . : @ \\+ ="
    ):
        cluster.start(other.options(id=id))


def test_a_request_without_if_exists_keeps_littlehorses_rule(cluster):
    request = other.request()
    request.id = "order_17"
    assert cluster.engine.refusal("RunWf", request).code is Code.INVALID_ARGUMENT


def test_a_run_whose_id_starts_like_a_childs_is_not_a_descendant(cluster):
    for id in ("order", "order_17"):
        cluster.start(basket.options(id=id), [id])
    for id in ("order", "order_17"):
        search = SearchWfRunRequest(parent_wf_run_id=wf_run_id(id), show_full_tree=True)
        (child,) = cluster.engine.get("SearchWfRun", search, WfRunIdList).results
        assert child.parent_wf_run_id == WfRunId(id=id)


def test_generated_ids_of_one_millisecond_differ_in_their_last_digits(cluster):
    roots = [cluster.start(basket, [str(number)]).id.id for number in range(10)]
    ids = roots + [child.id.id for child in cluster.runs(buy)]
    assert {len(id) for id in ids} == {32} and len({id[-6:] for id in ids}) == 20


def test_a_generated_id_follows_from_the_request_id_alone():
    def started(node):
        engine = Cluster(other).engine
        engine.index += len(node)
        answer = engine.answer("RunWf", other.request(), ClientId("request", engine.now_ms), node=node)
        return WfRun.FromString(answer.body).id

    assert started("a") == started("another")


def test_a_run_that_ends_or_is_deleted_wakes_the_callers_that_wait_for_it(cluster):
    run, engine = start(cluster, "tea", "use"), cluster.engine
    waiting = engine.machine.query("AwaitWfRun", "default", "anonymous", run.id.SerializeToString())
    assert waiting.awaits == keys.wf_run("default", run.id)
    payment = PutCorrelatedEventRequest(key="tea", external_event_def_id={"name": "paid"}, content={"int": 1})
    for method, request in (("PutCorrelatedEvent", payment), ("DeleteWfRun", DeleteWfRunRequest(id=run.id))):
        engine.effects.clear()
        engine.call(method, request)
        assert KeyChanged(waiting.awaits) in engine.effects
    with pytest.raises(Refused, match="NOT_FOUND"):
        engine.get("AwaitWfRun", run.id, WfRun)


def test_the_trace_reaches_the_tasks_of_child_workflows(cluster):
    request = basket.options(id="traced").request(["tea"])
    request.trace_parent = "no traceparent"
    assert cluster.engine.refusal("RunWf", request).code is Code.INVALID_ARGUMENT
    request.trace_parent = f"00-{'a' * 32}-{'b' * 16}-01"
    cluster.engine.call("RunWf", request)
    assert cluster.engine.poll("reserve").source.trace_parent == request.trace_parent


def test_a_failed_run_has_the_typed_content_of_its_failure(cluster):
    run = start(cluster, "tea", "use")
    cluster.send(paid, "tea", 0)
    with pytest.raises(RunFailed) as failed:
        _ = run.result
    assert (failed.value.failure, failed.value.content) == ("declined", LINE)


@workflow
def staged(first: Line, pin: Annotated[int, Var(masked=True)]) -> None:
    stage = Stage.NEW
    line = quote(first.item)
    lines: list[Line] = [first, line]
    prices = {each.item: each.price for each in lines}
    seen: set[Stage] = {stage}
    pair = (1, line.at)
    stage = Stage.RESERVED
    amount = paid.wait(f"{len(prices)} {len(seen)} {pair[0]}")
    release(str(amount))


def test_variables_have_their_python_types():
    run = Cluster(staged).start(staged, LINE, 4711)
    assert run.variables == {
        "first": LINE,
        "pin": "*****",
        "stage": Stage.RESERVED,
        "line": LINE,
        "lines": [LINE, LINE],
        "prices": {"tea": LINE.price},
        "seen": {Stage.NEW},
        "pair": (1, LINE.at),
        "amount": None,
    }
