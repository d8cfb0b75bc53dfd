"""The workloads' audits find each kind of violation, and report none for a correct cluster."""

import asyncio
import json
from dataclasses import replace
from random import Random

import grpc
import httpx2
import pytest

from konik.api.pb.enums_pb2 import LHStatus
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.queries_pb2 import NodeRunList
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.errors import NotFound
from tests.chaos.bank import Bank, Transfers
from tests.chaos.files import Files
from tests.chaos.limits import Execution, excesses
from tests.chaos.lists import Lists
from tests.chaos.long_runs import LongRuns, Steps
from tests.chaos.workloads import Workload


class RecordingUser:
    """A user that records a workload's calls."""

    def __init__(self) -> None:
        self.runs = {}
        self.sent = {}

    async def run(self, workflow, id, variables):
        self.runs[id] = variables

    async def send(self, run, event, guid, content):
        self.sent.setdefault(run, []).extend(content)


class FakeClient:
    """A client of a cluster in which all runs have finished with the given outcome."""

    def __init__(self, status=LHStatus.COMPLETED, lists=None, slept_ms=1_000):
        self._status, self._lists, self._slept_ms = status, lists, slept_ms

    async def get_wf_run(self, run):
        if self._status is None:
            raise NotFound("GetWfRun", grpc.StatusCode.NOT_FOUND, run)
        return WfRun(status=self._status)

    async def call(self, method, request, answer):
        if answer is Variable:
            return Variable(value=VariableValue(json_arr=json.dumps(self._lists[request.wf_run_id.id])))
        node = NodeRun()
        node.sleep.SetInParent()
        node.arrival_time.FromMilliseconds(5_000)
        node.end_time.FromMilliseconds(5_000 + self._slept_ms)
        return NodeRunList(results=[node])


def act(workload: Workload, times: int = 20) -> RecordingUser:
    user = RecordingUser()
    for _ in range(times):
        asyncio.run(workload.act(user))
    return user


def violations(workload: Workload, cluster: FakeClient) -> list[str]:
    return asyncio.run(workload.violations(cluster))


@pytest.fixture
def bank() -> Bank:
    return Bank(Random(1))


@pytest.fixture
def transfers(bank: Bank) -> Transfers:
    """Some transfers, all booked correctly."""
    transfers = Transfers(Random(1), bank)
    for run in act(transfers).runs:
        for booking in transfers.expected(run):
            bank.bookings[run, booking.task] = booking
    return transfers


def test_transfers_that_were_booked_once_are_fine(transfers: Transfers) -> None:
    assert violations(transfers, FakeClient()) == []


def test_a_transfer_that_did_not_complete_is_found(transfers: Transfers) -> None:
    assert "is ERROR" in violations(transfers, FakeClient(LHStatus.ERROR))[0]


def test_a_transfer_that_the_cluster_has_lost_is_found(transfers: Transfers) -> None:
    assert "is unknown to the cluster" in violations(transfers, FakeClient(None))[0]


def test_a_booking_that_is_missing_is_found_and_so_is_the_sum(bank: Bank, transfers: Transfers) -> None:
    bank.bookings.popitem()
    transfer_violation, sum_violation = violations(transfers, FakeClient())
    assert "booked" in transfer_violation and "off by" in sum_violation


def test_a_booking_under_another_task_of_the_same_transfer_is_found(bank: Bank, transfers: Transfers) -> None:
    (run, _), booking = next(iter(bank.bookings.items()))
    bank.bookings[run, "another"] = replace(booking)
    assert len(violations(transfers, FakeClient())) == 2


def test_an_attempt_that_was_executed_twice_is_found(bank: Bank, transfers: Transfers) -> None:
    bank.attempts["run", "task", 0] = 2
    assert violations(transfers, FakeClient()) == ["attempt ('run', 'task', 0) was executed twice"]


def test_a_list_is_fine_only_as_it_was_sent() -> None:
    lists = Lists(Random(1))
    sent = act(lists).sent
    assert violations(lists, FakeClient(lists=sent)) == []
    first, *_ = sent
    for wrong in (sent[first][::-1], sent[first][:-1], [*sent[first], 0]):
        assert len(violations(lists, FakeClient(lists=sent | {first: wrong}))) == 1


@pytest.mark.parametrize(("damage", "violation"), [(None, None), (b"other", "differs"), (404, "got 404")])
def test_a_file_is_fine_only_with_the_bytes_that_were_uploaded(damage, violation) -> None:
    stored = {}

    def node(request):
        run = request.url.path.partition("/files")[0].rpartition("/")[2]
        if request.method == "POST":
            stored[run] = request.content
            return httpx2.Response(200, json={"content": {"$stored": "bytes:folder/file"}})
        return httpx2.Response(404) if stored[run] == 404 else httpx2.Response(200, content=stored[run])

    files = Files(Random(1), httpx2.AsyncClient(transport=httpx2.MockTransport(node)), ["http://node"])
    first, *_ = act(files, 5).runs
    stored[first] = damage or stored[first]
    assert [violation in found for found in violations(files, FakeClient())] == [True] * bool(damage)


def test_a_long_run_must_finish_as_planned() -> None:
    long_runs = LongRuns(Random(1), Steps())
    bound_to_fail = [run for run, given in act(long_runs).runs.items() if given["failures"] > 2]
    assert 0 < len(bound_to_fail) < 20
    assert len(violations(long_runs, FakeClient(LHStatus.COMPLETED))) == len(bound_to_fail)
    assert len(violations(long_runs, FakeClient(LHStatus.ERROR))) == 20 - len(bound_to_fail)


def test_a_timer_that_was_early_is_found() -> None:
    long_runs = LongRuns(Random(2), Steps())
    act(long_runs, 1)
    assert any("slept 0.999 s" in violation for violation in violations(long_runs, FakeClient(slept_ms=999)))


def test_the_audit_of_limits_finds_too_many_at_once_and_too_many_starts():
    def found(key, starts, seconds):
        return excesses([Execution(key, f"call {n}", 0, start, start + seconds) for n, start in enumerate(starts)])[1]

    assert found("imports 0", [1, 2, 3, 4], 1.5) == found("crm", [1 + n / 3 for n in range(50)], 0) == []
    assert found("imports 0", [1, 2, 3], 2.5) == ["3 imports of one customer ran at once"]
    assert found("crm", [1 + n / 4 for n in range(17)], 0) == ["5.0 calls started beyond the rate"]
