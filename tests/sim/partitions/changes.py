"""Simulations in which the SDK reads the change feed, while there are faults, partitions split and the reader crashes.

A second subscription is never acknowledged. At rest it must hold the whole story of each run, and the reader must have
received exactly those changes, each for the first time in that order.
"""

import asyncio
from collections import defaultdict
from collections.abc import Container, Iterator
from contextlib import aclosing
from functools import partial
from pathlib import Path
from typing import Final

import grpc

from konik.api.pb import changes_pb2 as pb
from konik.api.pb.enums_pb2 import COMPLETED, TASK_SUCCESS
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.cluster.futures import resolve
from konik.cluster.replica.frontend import Call
from konik.sdk import Change, DeadlineExceeded, Unavailable, workflow
from konik.sdk.client.feed_reader import Readers
from konik.statemachine.rejection import Code
from konik.statemachine.topology import slots
from tests.engine.feed import line
from tests.sim.clients import RETRYABLE
from tests.sim.faults import Cause
from tests.sim.guarantees import query
from tests.sim.node import SkewedTime
from tests.sim.partitions.cluster import Partitioned
from tests.sim.partitions.splits import Splitting
from tests.sim.python_workload import add, without_backoff
from tests.sim.workload import FIRST
from tests.sim.world import Violation

READ, WITNESS = "read", "witness"
STEPS: Final = 3
PAUSE_SECONDS: Final = 0.2
LIFE_SECONDS_MAX: Final = 4.0
TRY_SECONDS: Final = 1.0


@workflow
def watched(n: int) -> None:
    for _ in range(STEPS):
        n = add(n)


class Connection:
    """What the SDK's reader needs of a client, over the simulated gateways."""

    _long_poll_s = TRY_SECONDS

    def __init__(self, cluster: Partitioned) -> None:
        self._cluster, self.clock = cluster, self
        self.has_crashed = False

    def monotonic(self) -> float:
        return asyncio.get_running_loop().time()

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def call(self, name, request, answer, *, timeout_s=None):
        until = self.monotonic() + (timeout_s or 600)
        while not self.has_crashed and self.monotonic() < until:
            result = await self._try(name, request)
            if result is not None and result.code is Code.OK:
                return answer.FromString(result.body)
            if result is not None and result.code not in RETRYABLE:
                raise Violation(f"{name} is answered {result}")
        raise self._cluster.world.random.choice((Unavailable, DeadlineExceeded))(name, grpc.StatusCode.UNAVAILABLE, "")

    async def _try(self, name, request):
        loop = asyncio.get_running_loop()
        done = partial(loop.call_soon, resolve, answered := loop.create_future())
        loop.call_later(TRY_SECONDS, done, None)
        if name != "AcknowledgeChanges":
            self._cluster.read(name, request, lambda _, result: done(result))
        elif (gateway := self._cluster._any_gateway()) is not None:
            gateway.submit(Call(name, FIRST, "anonymous"), request.SerializeToString(), done, TRY_SECONDS)
        return await answered


class Subscriber:
    """Starts runs, and reads their changes."""

    def __init__(self, cluster: Partitioned) -> None:
        self._cluster, self._world = cluster, cluster.world
        self._loop = cluster.new_loop(SkewedTime(cluster.world, 0, 1, _reraise))
        self._count, self._is_subscribed = 0, False
        self._reader: tuple[asyncio.Task[None], Connection] | None = None
        self._first: dict[str, dict[str, bytes]] = defaultdict(dict)
        """The content of each run's changes by their ids, in the order of their first deliveries."""
        self._completed = set[str]()

    def begin(self) -> None:
        calls = [("PutSubscription", pb.PutSubscriptionRequest(name=name)) for name in (READ, WITNESS)]
        self._call_in_turn([] if self._is_subscribed else [*calls, ("PutWfSpec", without_backoff(watched))])

    def _call_in_turn(self, calls) -> None:
        if calls:
            self._cluster.call(*calls[0], lambda _: self._call_in_turn(calls[1:]))
        else:
            self._is_subscribed = True
            self._start()
            self._restart_reader()

    def _start(self) -> None:
        request = RunWfRequest(wf_spec_name=watched.name, id=f"watched-{self._count}", variables={"n": {"int": 0}})
        self._count += 1
        self._cluster.call("RunWf", request)
        self._world.after(self._world.between(0, 2 * PAUSE_SECONDS), lambda: self._cluster.is_faulty and self._start())

    def _restart_reader(self) -> None:
        self._crash_reader()
        connection = Connection(self._cluster)
        self._reader = self._loop.create_task(self._read(connection)), connection
        life_s = self._world.between(0, LIFE_SECONDS_MAX)
        self._world.after(life_s, lambda: self._cluster.is_faulty and self._restart_reader())

    def _crash_reader(self) -> None:
        if self._reader is not None:
            task, connection = self._reader
            connection.has_crashed, self._reader = True, None
            self._loop.call_soon(task.cancel)

    async def _read(self, connection: Connection) -> None:
        """While there are faults, it is slow at times, and reads ahead of its acknowledgements."""
        places, unacknowledged = dict[str, int](), list[Change]()
        async with aclosing(Readers(connection).changes(READ, follow=True)) as changes:
            async for change in changes:
                self._on_change(change, places)
                unacknowledged.append(change)
                if self._cluster.is_faulty and self._world.chance(0.02):
                    await asyncio.sleep(self._world.between(0, 0.5))
                if not self._cluster.is_faulty:
                    await change.ack()
                elif self._world.chance(0.3):
                    await self._world.random.choice(unacknowledged[-20:]).ack()

    def _on_change(self, change: Change, places: dict[str, int]) -> None:
        """`places` has the place of the change that this reader has last received for each run."""
        if change.kind == "gap":
            raise Violation("the feed has a gap")
        if (run := _own_run(change)) is None:
            return
        known, content = self._first[run], change.record.SerializeToString()
        self._cluster.counts["changes repeated" if change.id in known else "changes read"] += 1
        if known.setdefault(change.id, content) != content:
            raise Violation(f"{change} was delivered with another content before")
        if (place := list(known).index(change.id)) <= places.get(run, -1):
            raise Violation(f"{change} is repeated to one reader, or follows a later change")
        places[run] = place
        if change.record.wf_run.status == COMPLETED:
            self._completed.add(run)

    def _witnessed(self) -> Iterator[tuple[str, pb.Change]]:
        """Yields all changes of the runs, from the partitions' states."""
        request = pb.AwaitChangesRequest(name=WITNESS)
        while request.after.first_slot < slots.COUNT:
            request.after.end_slot = slots.COUNT
            machine = self._cluster.owner(request.after.first_slot).machine
            batch = pb.ChangeBatch.FromString(query(machine, "AwaitChanges", request).body)
            yield from ((run, each) for each in batch.changes if (run := _own_run(Change(each, None))) is not None)
            following = batch.cursor if batch.has_more else pb.FeedCursor(first_slot=batch.cursor.end_slot)
            request.after.CopyFrom(following)

    def is_done(self) -> bool:
        return self._is_subscribed and len(self._completed) == self._count

    def check(self) -> None:
        self._crash_reader()
        self._world.run(self._world.now + 0.01)
        stories = defaultdict[str, list[pb.Change]](list)
        for run, change in self._witnessed():
            stories[run].append(change)
        for run in (f"watched-{number}" for number in range(self._count)):
            story = stories[run]
            tasks = [each.record.task_run for each in story if each.record.task_run.status == TASK_SUCCESS]
            found = [line(story[0]), *(each.attempts[-1].output.int for each in tasks), line(story[-1])]
            if found != [f"{run} RUNNING", *range(1, STEPS + 1), f"{run} COMPLETED"]:
                raise Violation(f"the recorded changes of {run} are wrong: {list(map(line, story))}")
            if list(self._first[run].values()) != [each.record.SerializeToString() for each in story]:
                raise Violation(f"the reader has not received the {len(story)} changes of {run} in their order")


def _own_run(change: Change) -> str | None:
    return change.root_id if (change.root_id or "").startswith("watched-") else None


def _reraise(error: Exception) -> None:
    raise error


class Subscribing(Splitting):
    def __init__(self, seed: int, directory: Path, left_out: Container[Cause] = ()) -> None:
        super().__init__(seed, directory, left_out)
        self._clients.append(Subscriber(self))
