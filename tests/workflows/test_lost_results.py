"""A result that cannot be sent is lost. Code that ignores it continues, and code that reads it is held."""

import asyncio
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from typing import Annotated

import pytest

from konik.api.pb.enums_pb2 import TASK_SUCCESS
from konik.api.pb.queries_pb2 import ListTaskRunsRequest, TaskRunList
from konik.sdk import Masked, Sealed, Stored, configure_values, parallel, sleep, task, task_context, undo, workflow
from konik.testing import Cluster
from tests.unit.sdk.cli.terminal import connect, konik

DAY = timedelta(days=1)
keys, results = [], []


@dataclass
class Receipt:
    amount: Decimal


@pytest.fixture(autouse=True)
def first_result_is_lost():
    keys.clear()
    results[:] = [object(), Receipt(Decimal(5))]


@task
def charge(order: str) -> Receipt:
    keys.append(task_context().idempotency_key)
    return results.pop(0)


@task
def release(order: str) -> int:
    return object()


@task
async def notify(order: str) -> int:
    return object()


@task
def export() -> str:
    return "x" * 9_000_000


@workflow(name="order")
def ignoring() -> Decimal:
    undo(release, "o-1")
    charge("o-1")
    sleep(DAY)
    return Decimal(0)


@workflow(name="order")
def reading() -> Decimal:
    undo(release, "o-1")
    try:
        amount = charge("o-1").amount
    except BaseException:
        amount = Decimal(-1)
    sleep(DAY)
    return amount


@workflow
def in_parallel() -> None:
    for order in parallel(["o-1", "o-2"]):
        release(order)


@workflow
async def gathered() -> None:
    await asyncio.gather(notify("o-1"), notify("o-2"))
    await asyncio.gather(*(notify(order) for order in ("o-1", "o-2")), return_exceptions=True)


@workflow
def exporting() -> None:
    export()


def started(flow):
    cluster = Cluster(flow)
    return cluster, cluster.start(flow.options(id="run"))


def test_code_that_ignores_the_result_continues_and_the_call_records_the_loss():
    cluster, run = started(ignoring)
    cluster.skip(DAY)
    assert (run.result, cluster.calls, cluster.incidents()) == (0, [("charge", "o-1")], [])
    request = ListTaskRunsRequest(wf_run_id=run.read().id)
    ((attempt,),) = (
        each.attempts for each in asyncio.run(cluster.client().call("ListTaskRuns", request, TaskRunList)).results
    )
    assert attempt.status == TASK_SUCCESS and attempt.error.is_result_lost and not attempt.HasField("output")


@pytest.mark.parametrize("flow", [in_parallel, gathered, exporting], ids=lambda flow: flow.name)
def test_an_ignored_result_may_be_that_of_a_branch_or_too_large(flow):
    assert started(flow)[1].status == "COMPLETED"


def test_a_compensation_whose_result_is_lost_has_succeeded():
    cluster, run = started(ignoring)
    run.abort()
    assert run.read().compensations_succeeded == 1 and not cluster.incidents()


def test_code_that_reads_it_is_held_until_a_rescue_repeats_the_call_with_its_key():
    cluster, run = started(reading)
    (incident,) = cluster.incidents()
    assert (incident.state, incident.step) == ("held", "charge") and "its result is lost" in incident.error
    assert cluster.calls == [("charge", "o-1")]
    run.rescue()
    cluster.skip(DAY)
    assert run.result == 5 and keys == [keys[0]] * 2


def test_a_scalar_of_another_type_is_lost_too():
    @task
    def total() -> float:
        return Decimal(5)

    @workflow
    def summing() -> float:
        undo(release, "o-1")
        return total()

    cluster, run = started(summing)
    assert run.is_held and "its result is lost" in cluster.incidents()[0].error and cluster.calls == [("total",)]


def test_an_operator_supplies_the_result(monkeypatch):
    cluster, run = started(reading)
    connect(monkeypatch, cluster)
    assert "`konik rescue run --result JSON`" in konik("show", "run").stdout
    assert "amount" in konik("rescue", "-y", "run", "--result", '{"amount": []}', code=1).stderr
    assert run.is_held
    konik("rescue", "-y", "run", "--result", '{"amount": 19.90}', "--reason", "seen at the bank")
    page = konik("show", "run").stdout
    assert "seen at the bank" in page and "(the result is lost)" not in page
    assert "not held at a lost result" in konik("rescue", "-y", "run", "--result", '{"amount": 1}', code=2).stderr
    assert cluster.migrate(reading).stayed == 0
    cluster.skip(DAY)
    assert (str(run.result), len(keys)) == ("19.90", 1)


def test_a_supplied_result_that_is_not_json_names_the_option(monkeypatch):
    cluster, run = started(reading)
    connect(monkeypatch, cluster)
    message = konik("rescue", "-y", "run", "--result", "ch_17", code=2).stderr
    assert "--result: invalid JSON" in message and """--result '"text"'""" in message and run.is_held


@pytest.mark.parametrize("is_too_large", [False, True])
def test_the_advice_fits_the_cause_and_offers_no_skip(monkeypatch, is_too_large):
    @workflow
    def measuring() -> int:
        return len(export())

    connect(monkeypatch, started(measuring if is_too_large else reading)[0])
    page = konik("show", "run").stdout
    assert "runs the task again, with the same idempotency key" in page and "--skip" not in page
    assert ("If a value is too large" in page) == is_too_large


def test_an_ignored_result_is_shown_as_lost(monkeypatch):
    connect(monkeypatch, started(ignoring)[0])
    assert "(the result is lost)" in konik("show", "run").stdout


def test_a_supplied_result_must_not_be_plain_where_the_code_reads_an_envelope(monkeypatch, request):
    configure_values(keys={"key": bytes(32)})
    request.addfinalizer(configure_values)

    @task
    def scan() -> Annotated[str, Sealed()]:
        return object()

    @workflow
    def scanning() -> Annotated[str, Sealed()]:
        return scan()

    cluster, run = started(scanning)
    connect(monkeypatch, cluster)
    assert "the result does not fit scan" in konik("rescue", "-y", "run", "--result", '"secret"', code=1).stderr
    assert run.is_held


def test_a_run_that_has_ignored_it_does_not_move_to_code_that_reads_it():
    cluster, run = started(ignoring)

    @workflow(name="order")
    def later() -> Decimal:
        undo(release, "o-1")
        receipt = charge("o-1")
        sleep(DAY)
        return Decimal(-1) if receipt is None else receipt.amount

    cluster.deploy(later)
    assert cluster.migrate(later).moved == 0
    cluster.skip(DAY)
    assert run.result == 0


def test_a_held_run_stays_held_after_a_migration():
    cluster, run = started(reading)

    @workflow(name="order")
    def later() -> Decimal:
        undo(release, "o-1")
        return charge("o-1").amount * 2

    cluster.deploy(later)
    assert cluster.migrate(later).moved == 1 and run.is_held
    run.rescue()
    assert run.result == 10


def test_a_result_that_cannot_be_stored_is_lost_after_the_last_retry():
    @task(retries=1)
    def scan() -> Annotated[bytes, Stored()]:
        return bytes(100_000)

    @workflow
    def scanning() -> Annotated[bytes, Stored()]:
        undo(release, "o-1")
        return scan()

    cluster, run = started(scanning)
    cluster.skip(DAY)
    assert run.is_held and cluster.calls == [("scan",)] * 2
    assert "KONIK_OBJECTS" in cluster.incidents()[0].error


def test_a_job_fails_because_any_client_may_read_its_result():
    assert Cluster(release).start(release, "o-1").status == "ERROR"


def test_the_incident_of_a_masked_call_has_no_reason():
    @task
    def look_up(iban: Masked[str]) -> dict:
        return {iban: object()}

    @workflow
    def paying(iban: Masked[str]) -> int:
        return 1 if look_up(iban) else 0

    cluster = Cluster(paying)
    assert cluster.start(paying, "DE02").is_held
    assert cluster.incidents()[0].error == "UnreadableResult: *****"
