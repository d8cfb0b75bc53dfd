"""A worker over plain JSON: its reports and its leases. tests/processes/test_json_workers.py has real claims."""

import json
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Annotated
from zoneinfo import ZoneInfo

import pytest

from konik.api.pb.enums_pb2 import TASK_EXCEPTION
from konik.api.pb.schemas_pb2 import ConvertCallRequest, ConvertedCall
from konik.api.pb.task_run_pb2 import LHTaskException
from konik.sdk import Failure, RunFailed, Var, task, workflow
from konik.statemachine import limits
from konik.statemachine.entry import Batch
from konik.testing import Cluster
from konik.testing.signatures import withdraw_tickets
from tests.earlier_versions import activate
from tests.workflows.json_routes.harness import Gateway

LEASE_S = limits.LEASE_MS / 1000
TIMEOUT = timedelta(seconds=100)


@dataclass
class Parcel:
    due: datetime
    grams: int


@dataclass
class Quote:
    price: Decimal
    note: str | None


class TooHeavy(Failure):
    content: int


class BadCard(Failure):
    content: Annotated[str, Var(masked=True)]


@task(timeout=TIMEOUT)
def quote(parcel: Parcel) -> Quote: ...


@workflow
def ship(parcel: Parcel, retries: int) -> str:
    try:
        return str(quote.options(retries=retries)(parcel))
    except TooHeavy as error:
        return f"at most {error.content}"


@workflow
def ship_plainly(parcel: Parcel) -> str:
    return str(quote(parcel))


PARCEL = Parcel(datetime(2030, 1, 1, tzinfo=ZoneInfo("Europe/Berlin")), 2**70)
DONE = "Quote(price=Decimal('1.50'), note=None)"


class Worker:
    def __init__(self, kit, http):
        self.engine, self.http = kit.engine, http
        kit.deploy(ship, ship_plainly)
        withdraw_tickets(kit.engine, "quote")  # They are those of the kit's own worker.

    def claim(self):
        since = len(self.engine.deliveries)
        self.engine.offer("quote", is_leased=True)
        self.task = self.engine.delivered(since)
        id = self.task.task_run_id
        return f"/v1/tasks/quote/{id.wf_run_id.id}~{id.task_guid}~{self.task.attempt_number}"

    def wait(self, seconds):
        """One jump of the clock would look like an outage."""
        for _ in range(int(seconds)):
            self.engine.wait(1)

    def is_cancelled(self, call):
        return self.http.post(f"{call}/heartbeat").json["is_cancelled"]

    def finish(self, call):
        assert self.http.post(f"{call}/result", b'{"price": 1.50}').status == 204


@pytest.fixture
def kit():
    return Cluster(retries=True)


@pytest.fixture
def worker(kit, http):
    return Worker(kit, http)


def test_the_arguments_are_plain_json(kit, worker):
    kit.start(ship, PARCEL, 0)
    worker.claim()
    request = ConvertCallRequest(task_run_id=worker.task.task_run_id, variables=worker.task.variables)
    given = json.loads(kit.engine.get("ConvertCall", request, ConvertedCall).json)
    assert given == {"parcel": {"due": "2030-01-01T00:00:00+01:00", "grams": 2**70}}


def test_a_wrong_result_leaves_the_attempt_open_and_a_repeated_one_counts_once(kit, http, worker):
    run, call = kit.start(ship_plainly, PARCEL), worker.claim()
    assert list(http.post(f"{call}/result", {"price": "much"}).wrong) == ["/price"]
    assert list(http.post(f"{call}/failures/too-heavy", "much").wrong) == [""]
    assert http.post(f"{call}/failures/TooHeavy", 30).status == 400
    assert http.post(f"{call.replace('quote', 'other', 1)}/result", {"price": 1}).status == 404
    worker.finish(call)
    assert http.post(f"{call}/result", {"price": 9}).status == 204
    worker.wait(2 * TIMEOUT.seconds)
    assert run.result == DONE and worker.is_cancelled(call)


def test_an_error_is_retried_and_a_business_error_is_caught(kit, http, worker):
    run = kit.start(ship, PARCEL, 1)
    assert http.post(f"{worker.claim()}/error", {"message": "no connection"}).status == 204
    worker.wait(2)
    assert http.post(f"{worker.claim()}/failures/too-heavy", 30).status == 204
    assert run.result == "at most 30"


def test_masked_content_stays_masked(kit, http, worker):
    kit.start(ship_plainly.options(id="a"), PARCEL)
    assert http.post(f"{worker.claim()}/failures/bad-card", "4111").status == 204
    assert "4111" not in json.dumps(http.get("/v1/runs/a").json)


def test_a_silent_worker_is_lost_and_its_late_success_still_counts(kit, worker):
    run, first = kit.start(ship_plainly, PARCEL), worker.claim()
    worker.wait(LEASE_S - 1)
    assert not worker.is_cancelled(first)
    worker.wait(LEASE_S)
    second = worker.claim()
    assert worker.is_cancelled(first) and not worker.is_cancelled(second)
    worker.finish(first)
    assert worker.is_cancelled(second)
    worker.wait(LEASE_S)
    assert run.result == DONE


def test_a_call_without_retries_waits_for_its_lost_worker(kit, worker):
    run, call = kit.start(ship, PARCEL, 0), worker.claim()
    worker.wait(2 * LEASE_S)
    assert not worker.is_cancelled(call)
    worker.finish(call)
    assert run.result == DONE


@pytest.mark.parametrize("has_heartbeats", [True, False])
def test_the_timeout_ends_an_attempt_with_or_without_heartbeats(kit, worker, has_heartbeats):
    run, call = kit.start(ship, PARCEL, 0), worker.claim()
    for _ in range(TIMEOUT.seconds // 10):
        assert not (has_heartbeats and worker.is_cancelled(call))
        worker.wait(10)
    with pytest.raises(RunFailed, match="Task quote timed out" if has_heartbeats else "worker was lost"):
        _ = run.result


def test_a_heartbeat_learns_of_an_abort(kit, worker):
    run, call = kit.start(ship, PARCEL, 3), worker.claim()
    kit.abort(run)
    assert worker.is_cancelled(call)
    worker.wait(LEASE_S)
    with pytest.raises(RunFailed):
        _ = run.result


def test_an_outage_of_the_cluster_loses_no_worker(kit, worker):
    kit.start(ship_plainly, PARCEL)
    call = worker.claim()
    kit.engine.wait(2 * LEASE_S)
    assert not worker.is_cancelled(call)


@pytest.mark.parametrize("ends_at_s", [LEASE_S - 2, LEASE_S + 2])
@pytest.mark.parametrize(("silent_s", "is_lost"), [(LEASE_S - 1, False), (LEASE_S, True)])
def test_a_lease_lasts_for_a_full_period_after_a_short_outage(kit, worker, ends_at_s, silent_s, is_lost):
    kit.start(ship_plainly, PARCEL)
    call = worker.claim()
    engine = kit.engine
    engine.now_ms += int(1000 * ends_at_s)
    engine.index += 1
    list(engine.machine.apply(engine.index, Batch(engine.machine.version, engine.now_ms, (), (), engine.now_ms)))
    worker.wait(silent_s)
    assert worker.is_cancelled(call) is is_lost


class NoRoute(Failure):
    pass


def test_a_misspelt_business_error_leaves_the_attempt_open(kit, http, worker):
    run, call = kit.start(ship, PARCEL, 0), worker.claim()
    answer = http.post(f"{call}/failures/to-heavy", 30)
    assert answer.status == 404 and "it has bad-card, no-route, too-heavy" in answer.json["detail"]
    assert http.post(f"{call}/failures/too-heavy", 30).status == 204
    assert run.result == "at most 30"


def test_each_business_error_that_openapi_lists_for_the_task_is_taken(kit, http, worker):
    class TooWide(Failure):
        pass

    @workflow
    def ship_narrow(parcel: Parcel) -> str:
        try:
            return str(quote(parcel))
        except TooWide:
            return "too wide"

    kit.deploy(ship_narrow)
    withdraw_tickets(kit.engine, "quote")
    kit._worker._work = lambda: True  # The test itself is the worker.
    paths = [path for path in http.get("/openapi.json").json["paths"] if "/failures/" in path]
    contents = {"bad-card": "4111", "no-route": None, "too-heavy": 30, "too-wide": None}
    assert sorted(path.rpartition("/")[2] for path in paths) == list(contents)
    for name, content in contents.items():
        run = kit.start(ship_plainly, PARCEL)
        assert http.post(f"{worker.claim()}/failures/{name}", content).status == 204
        assert run.failure == name


def test_the_business_errors_of_a_job_are_those_of_its_module():
    kit = Cluster(retries=True)
    http, client = Gateway(kit.engine), kit.sync_client()
    kit._worker._work = lambda: True  # The test itself is the worker.
    job = client.start(quote, PARCEL)
    id = kit.engine.poll("quote").task_run_id
    call = f"/v1/tasks/quote/{id.wf_run_id.id}~{id.task_guid}~0"
    assert "/v1/tasks/quote/{id}/failures/no-route" in http.get("/openapi.json").json["paths"]
    assert http.post(f"{call}/failures/to-heavy", 30).status == 404
    assert list(http.post(f"{call}/failures/too-heavy", "much").wrong) == [""]
    assert http.post(f"{call}/failures/too-heavy", 30).status == 204
    assert pytest.raises(RunFailed, job.result).value.content == 30


def test_a_report_over_grpc_can_have_any_business_error(kit, worker):
    run, _ = kit.start(ship, PARCEL, 0), worker.claim()
    kit.engine.report(worker.task, status=TASK_EXCEPTION, exception=LHTaskException(name="to-heavy"))
    assert run.failure == "to-heavy"


@pytest.mark.usefixtures("any_version")
def test_a_run_of_version_7_takes_any_business_error(kit, http):
    activate(kit, 7)
    worker = Worker(kit, http)
    run = kit.start(ship, PARCEL, 0)
    activate(kit, 8)
    assert http.post(f"{worker.claim()}/failures/to-heavy", 30).status == 204
    assert run.failure == "to-heavy"
