"""Code that can lose something without an error gives the right result, or an error."""

from contextlib import nullcontext
from datetime import timedelta

import pytest

from konik.sdk import Limit, RetryAfter, WorkflowSyntaxError, task, workflow
from konik.testing import Cluster
from tests.earlier_versions import activate
from tests.workflows.branches.library import HEAD
from tests.workflows.python import module_of

MORE = """
import logging
from decimal import Decimal
lock = Limit("lock", concurrent=1)

@workflow
def flow(total: int = 0, is_again: bool = False) -> Any:
"""


def source_of(body):
    return HEAD + MORE + "".join(f"    {line}\n" for line in body.splitlines())


@pytest.mark.parametrize("key", ["Decimal(total)", "({total, 1}, 'a')"])
def test_a_key_whose_equal_values_print_differently_is_refused(key):
    with pytest.raises(WorkflowSyntaxError, match="compared as strings"):
        module_of(source_of(f"with lock({key}):\n double(1)")).flow.compile()
    module_of(source_of("with lock((total, 'a')):\n double(1)")).flow.compile()


@pytest.mark.parametrize(("number", "closed", "count"), [(7, "other", 1), (7, "crm", 0), (8, "other", 0)])
def test_a_closure_that_closes_nothing_is_logged_once(number, closed, count):
    @task(limit=Limit("crm", concurrent=5))
    def push() -> None:
        raise RetryAfter(1, close=Limit(closed, concurrent=5))

    activate(cluster := Cluster(push, retries=False), number)
    run = cluster.start(push)
    cluster.skip(timedelta(seconds=2))
    assert (len(cluster.calls), str(run.logs).count("RetryAfter has closed")) == (3, count)


@pytest.mark.parametrize(("number", "is_closed"), [(7, False), (8, True)])
@pytest.mark.parametrize("has_block", [False, True])
@pytest.mark.usefixtures("any_version")
def test_a_call_that_does_not_use_a_limit_closes_all_its_keys(number, is_closed, has_block):
    crm, other = Limit("crm", concurrent=5), Limit("other", concurrent=5)

    @task
    def probe() -> None:
        with other if has_block else nullcontext():
            if len(cluster.calls) == 1:
                raise RetryAfter(30, close=crm)

    @task
    def push() -> None:
        print(end="")

    activate(cluster := Cluster(probe, push), number)
    cluster.engine.call("PutLimit", crm.definition())
    cluster.start(probe)
    runs = [cluster.start(push.options(limit=crm(key))) for key in (None, "acme")]
    cluster.skip(timedelta(seconds=29))
    assert [run.status == "RUNNING" for run in runs] == [is_closed] * 2
    until = cluster.sync_client().limit(crm, "idle").closed_until
    assert until == (cluster.now + timedelta(seconds=1) if is_closed else None)
    cluster.skip(timedelta(seconds=1))
    assert [run.status for run in runs] == ["COMPLETED"] * 2
    assert cluster.sync_client().limit(crm, "idle").closed_until is None


@pytest.mark.parametrize(("key", "count"), [(None, 1), ("acme", 0)])
def test_a_shared_limit_around_a_task_that_takes_a_key_is_logged_once(key, count):
    crm, imports = Limit("crm", concurrent=5), Limit("imports", concurrent=1)

    @task
    def push(customer: str) -> None:
        for _ in range(2):
            with imports(customer):
                pass

    @workflow
    def flow() -> None:
        push.options(limit=crm(key))("acme")

    run = Cluster(flow).start(flow)
    assert (run.status, str(run.logs).count("block the other keys")) == ("COMPLETED", count)
