"""`konik rerun` repeats what the first start has carried."""

import shlex
from dataclasses import dataclass
from datetime import timedelta

import pytest

from konik.api.pb.run_requests_pb2 import RunWfRequest, ScheduleWfRequest
from konik.sdk import Masked, RunFailed, Workflow, reveal, stage, started_by, task, task_context, workflow
from konik.sdk.ids import wf_run_id_text
from konik.testing import Cluster
from tests.unit.sdk.cli.terminal import connect, konik


@task
def customer() -> str:
    return task_context().headers["customer"]


@workflow
def bill() -> str:
    return customer()


def test_the_new_run_has_the_headers(monkeypatch):
    cluster = connect(monkeypatch, Cluster(bill))
    headers = [{"name": "customer", "value": "acme"}]
    cluster.engine.call("RunWf", RunWfRequest(wf_spec_name="bill", id="first", headers=headers))
    assert cluster.run(bill, konik("rerun", "first").stdout.strip()).result == "acme"


def test_a_run_that_inherits_variables_keeps_its_parent(monkeypatch):
    cluster = connect(monkeypatch, Cluster(Workflow("parent", lambda thread: None)))
    child = Workflow("child", lambda thread: None).compile()
    child.parent_wf_spec.wf_spec_name = "parent"
    cluster.engine.call("PutWfSpec", child)
    cluster.engine.call("RunWf", RunWfRequest(wf_spec_name="parent", id="p"))
    cluster.engine.call("RunWf", RunWfRequest(wf_spec_name="child", id="c", parent_wf_run_id={"id": "p"}))
    assert konik("rerun", "p_c").stdout.startswith("p_")


@dataclass
class Account:
    iban: Masked[str]
    limit: int = 0


def test_only_the_masked_fields_of_a_record_must_be_entered_again(monkeypatch):
    @workflow
    def pay(account: Account) -> str:
        return f"{reveal(account.iban)} {account.limit}"

    cluster = connect(monkeypatch, Cluster(pay))
    cluster.start(pay.options(id="first"), Account("DE02", 500))
    advice = konik("rerun", "first", code=2).stderr.partition("konik rerun first")[2]
    given = shlex.split(advice)[0]
    assert "not its mask" in konik("rerun", "first", given, code=1).stderr
    assert konik("rerun", "first", given.replace("*****", "DE03"), "--wait").stdout == "DE03 500\n"


@workflow
def approve() -> None:
    stage(f"Not for {started_by()}")


@workflow
def route() -> None:
    approve()


@workflow
def purchase() -> None:
    route()


@workflow
def order() -> None:
    """It does not call started_by()."""


@pytest.mark.parametrize("flow", [approve, purchase])
def test_only_its_starter_reruns_a_run_whose_code_reads_the_starter(monkeypatch, flow):
    cluster = connect(monkeypatch, Cluster(flow))
    with cluster.called_by("ada"):
        cluster.start(flow.options(id="first"))
        assert konik("rerun", "first").stdout
    with cluster.called_by("operator"):
        refusal = konik("rerun", "first", "--id", "second", code=2).stderr
        assert "only ada can rerun it" in refusal and f"konik start {flow.name}" in refusal
        konik("start", flow.name, "--id", "second")


def test_the_code_that_the_new_run_would_have_decides(monkeypatch):
    @workflow(name="order")
    def changed() -> None:
        approve()

    cluster = connect(monkeypatch, Cluster(order))
    with cluster.called_by("ada"):
        cluster.start(order.options(id="first"))
    konik("rerun", "first")
    cluster.deploy(changed)
    konik("rerun", "first", code=2)


def test_anybody_reruns_the_run_of_a_schedule(monkeypatch):
    cluster = connect(monkeypatch, Cluster(approve))
    cluster.engine.call("ScheduleWf", ScheduleWfRequest(wf_spec_name="approve", cron_expression="0 0 * * *"))
    cluster.skip(timedelta(days=1))
    assert konik("rerun", cluster.runs(approve)[0].id.id).stdout


@dataclass
class Paid:
    id: str

    def __post_init__(self):
        self.id = f"R-{self.id}"


@workflow
def book(paid: Paid, earlier: Paid | None = None) -> str:
    return paid.id


@workflow
def rebook(paid: Paid) -> str:
    paid = Paid(paid.id)
    return paid.id


@pytest.mark.parametrize("sender", ["sdk", "command line", "parent"])
def test_an_input_with_a_validation_step_is_repeated_as_it_was_given(monkeypatch, sender):
    @workflow
    def parent(id: str) -> str:
        return book(Paid(id))

    cluster = connect(monkeypatch, Cluster(book, parent))
    if sender == "sdk":
        cluster.start(book, Paid("x"))
    elif sender == "parent":
        cluster.start(parent, "x")
    else:
        konik("start", "book", 'paid={"id": "x"}', "--wait")
    (first,) = cluster.runs(book)
    assert konik("rerun", wf_run_id_text(first.id), "--wait").stdout.splitlines()[-1] == first.result == "R-x"


def test_the_current_class_judges_a_repeated_input(monkeypatch):
    @dataclass
    class Stricter:
        id: str

        def __post_init__(self):
            raise ValueError("the id is closed")

    @workflow(name="book")
    def stricter(paid: Stricter, earlier: Stricter | None = None) -> str:
        return paid.id

    cluster = connect(monkeypatch, Cluster(book))
    cluster.start(book.options(id="first"), Paid("x"))
    cluster.deploy(stricter, force=True)
    konik("rerun", "first", "--id", "second")
    with pytest.raises(RunFailed, match="the id is closed"):
        _ = cluster.run(stricter, "second").result


def test_a_validated_input_that_the_code_assigns_must_be_given(monkeypatch):
    connect(monkeypatch, Cluster(rebook)).start(rebook.options(id="first"), Paid("x"))
    assert "paid may have changed" in konik("rerun", "first", code=2).stderr
