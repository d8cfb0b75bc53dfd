"""Simulations in which the SDK's `start_many` sends batches to the gateways, while there are faults and splits."""

import asyncio
from collections import Counter
from datetime import timedelta
from functools import partial
from types import SimpleNamespace

import grpc

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.overview_pb2 import MachineVersion
from konik.api.pb.queries_pb2 import SearchWfRunRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.cluster.replica.frontend import Call
from konik.sdk import DeadlineExceeded, StartsFailed, workflow
from konik.sdk.client.start_batches import start_many
from konik.server.grpc.start_batches import run_batch
from konik.statemachine.entry import ClientId
from konik.statemachine.version import KNOWN
from tests.sim.guarantees import found, query
from tests.sim.node import SkewedTime
from tests.sim.partitions.splits import Splitting
from tests.sim.workload import FIRST
from tests.sim.world import Violation


@workflow
def numbered(number: int) -> int:
    return number


class Batcher:
    """A client with a simulated transport. It calls `start_many` again and again, and keeps what that has reported."""

    _may_block, _tenant, _interceptors = True, FIRST, ()

    def __init__(self, cluster):
        self._cluster, self.chance = cluster, cluster.world.random
        self._loop = cluster.new_loop(SkewedTime(cluster.world, 0.0, 1.0, self._on_error))
        self.clock = SimpleNamespace(monotonic=self._loop.time, sleep=asyncio.sleep)
        self._count, self._is_busy, self._is_registered = 0, False, False
        self._started, self._uncertain = {}, set()

    def _on_error(self, error):
        raise error

    def begin(self):
        if not self._is_busy:
            self._is_busy = True
            self._loop.create_task(self._work())

    async def _work(self):
        if not self._is_registered:
            registered = self._loop.create_future()
            self._cluster.call("PutWfSpec", numbered.compile(), registered.set_result)
            self._is_registered = bool(await registered)
        await self._start_some()
        while self._cluster.is_faulty:
            await asyncio.sleep(self.chance.uniform(0, 0.3))
            await self._start_some()
        self._is_busy = False

    async def _start_some(self):
        """A short timeout makes a call give up during an outage."""
        self._timeout_s = self.chance.choice((0.3, 20.0, 20.0))
        numbers = range(self._count, self._count + self.chance.randint(1, 8))
        self._count = numbers.stop
        try:
            runs = await start_many(self, numbered, [(*self._options(each), each) for each in numbers])
            self._started |= {number: run.id for number, run in zip(numbers, runs, strict=True)}
        except StartsFailed as failed:
            if sorted([*failed.started, *failed.not_started, *failed.uncertain]) != [*range(len(numbers))]:
                raise Violation(f"the error does not list each item once: {vars(failed)}") from failed
            self._started |= {numbers[index]: id for index, id in failed.started.items()}
            self._uncertain |= {numbers[index] for index in failed.uncertain}
            self._cluster.counts["failed batches"] += 1

    def _options(self, number):
        """A repeated start would add a run, or replace one."""
        match number % 3:
            case 0:
                return (numbered.options(id=f"numbered-{number}", if_exists="replace"),)
            case 1:
                return (numbered.options(delay=timedelta(seconds=self.chance.uniform(0, 1))),)
        return ()

    # The transport

    async def call(self, name, request, answer):
        assert name == "GetMachineVersion"
        return MachineVersion(active=KNOWN)

    async def _serving_run_id(self):
        return None

    async def _gateway(self):
        cluster = self._cluster
        while (gateway := cluster.server_for(SimpleNamespace(once=True, client_id=None))) is None:
            await asyncio.sleep(0.1)
        return gateway

    async def _new_request_id(self):
        return f"{self.chance.getrandbits(64):x} {(await self._gateway()).now_ms}"

    async def _call_once(self, name, request, answer, request_id):
        gateway, answered, seconds = await self._gateway(), self._loop.create_future(), self.chance.choice((0.2, 3.0))
        text, created_ms = request_id.split()
        call = Call("RunWf", FIRST, "anonymous", ClientId(text, int(created_ms)))

        async def serve():
            answered.set_result(await run_batch(gateway._router, call, request, seconds))

        serving, until = gateway.loop.create_task(serve()), self._loop.time() + seconds
        while not answered.done() and gateway.running_process is not None and self._loop.time() < until:
            await asyncio.sleep(0.02)
        if answered.done() and not (self._cluster.is_faulty and self._cluster.world.chance(0.2)):
            self._cluster.counts["unknown starts"] += sum(each.code == 4 for each in answered.result().outcomes)
            return answered.result()
        gateway.loop.call_soon(serving.cancel)
        self._cluster.counts["lost batches"] += 1
        raise DeadlineExceeded(name, grpc.StatusCode.DEADLINE_EXCEEDED, "no node has answered")

    # The checks

    def _runs(self):
        search = partial(SearchWfRunRequest, wf_spec_name=numbered.name)
        machines = [group.machine for group in self._cluster.groups]
        answers = (query(each, "GetWfRun", WfRunId(id=id)) for each in machines for id in sorted(found(each, search())))
        return [WfRun.FromString(each.body) for each in answers]

    def is_done(self):
        return not self._is_busy and all(run.status == COMPLETED for run in self._runs())

    def check(self):
        runs = [(run.thread_runs[0].output.int, run) for run in self._runs()]
        if twice := [number for number, count in Counter(number for number, _ in runs).items() if count > 1]:
            raise Violation(f"the items {twice} have several runs")
        certain = {number: run.id.id for number, run in runs if number not in self._uncertain}
        if certain != self._started:
            raise Violation(f"start_many has misreported {sorted(certain.items() ^ self._started.items())}")
        for number, run in runs:
            if run.generation or run.end_time.ToMilliseconds() < run.delayed_until.ToMilliseconds():
                raise Violation(f"item {number} has replaced itself, or has begun early: {run}")
        self._cluster.counts["batched starts"] = len(runs)


class Batching(Splitting):
    def __init__(self, seed, directory, left_out=()):
        super().__init__(seed, directory, left_out)
        self._clients.append(Batcher(self))
