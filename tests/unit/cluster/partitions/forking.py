"""One node that splits its only partition while it starts WfRuns.

usage: python -m tests.unit.cluster.partitions.forking DIRECTORY PORT STEP

The process dies before its STEP-th operation on the disk after the split has begun. With STEP 0 it does not.
"""

import asyncio
import os
import shutil
import sys
from collections.abc import Callable
from itertools import count
from pathlib import Path
from typing import Any

from google.protobuf.message import Message

from konik.api.pb.forks_pb2 import AdvanceSplit, BeginSplit
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.cluster import entries
from konik.cluster.config import Config, load
from konik.cluster.config.address import Address
from konik.cluster.data_directory import has_data_directory, make_data_directory
from konik.cluster.partitions import layout
from konik.cluster.partitions.split import directory, forker
from konik.cluster.raft.membership import is_membership
from konik.cluster.replica.frontend import Call, Frontend
from konik.cluster.replica.replica import Replica
from konik.cluster.store.image import Image
from konik.statemachine.entry import Forked, Result
from konik.statemachine.machine import Machine
from konik.statemachine.rejection import Code
from konik.statemachine.splits import plans
from konik.testing.engine import MemoryView
from tests.engine.workshop import compiled, works

CRASHED = 9


def settings(data: Path, port: int) -> Config:
    addresses = {"peer": f"127.0.0.1:{port}", "client": "127.0.0.1:2"}
    return load(cluster_id="c", node="n1", data_dir=data, members={"n1": addresses}, log_tail_entries=1_000_000)


class Parent:
    """The node, with the commands that a test sends to it."""

    def __init__(self, config: Config, fatal: Callable[[BaseException], None]) -> None:
        if not has_data_directory(config.data_dir):
            make_data_directory(config)
        self.config, self.node = config, Replica(config, fatal)
        self.unreachable: list[Address] = []
        self.forker = forker.Forker(self.node, config, 0, fatal, unreachable=lambda child, addresses: self.unreachable)
        self._frontend = Frontend(self.node.services)

    async def __aenter__(self) -> "Parent":
        await self.node.start()
        self.forker.start()
        return self

    async def __aexit__(self, *error: object) -> None:
        self.forker.close()
        await self.node.close()

    async def call(self, method: str, request: Message) -> None:
        result = await self._frontend.command(Call(method, "default", "anonymous"), request.SerializeToString(), None)
        assert result.code is Code.OK, result

    async def internal(self, method: str, request: Message) -> None:
        answer: asyncio.Future[Result] = asyncio.get_running_loop().create_future()
        self.node.services.callers.proposer.submit_own(method, request.SerializeToString(), answer.set_result)
        assert (await answer).code is Code.OK, answer

    async def begin(self) -> None:
        await self.call("PutTaskDef", PutTaskDefRequest(name="work"))
        await self.call("PutWfSpec", compiled(works("work"), "wf"))
        await self.internal("konik.BeginSplit", BeginSplit(voters=["n1"]))
        record = plans.latest(self.node.store)
        assert record is not None
        await self.internal("konik.AdvanceSplit", AdvanceSplit(plan=record.plan))

    async def run_until(self, holds: Callable[[], bool]) -> None:
        """Starts WfRuns, some of which the parent refuses after the fork."""
        request = RunWfRequest(wf_spec_name="wf").SerializeToString()
        async with asyncio.timeout(120):
            while not holds():
                await self._frontend.command(Call("RunWf", "default", "anonymous"), request, None)
                await asyncio.sleep(0.005)

    def has_child(self) -> bool:
        return layout.data_directory(self.config, 1).exists()

    def state_of_child(self) -> tuple[int, dict[bytes, bytes]]:
        """Returns the fork's index and the child's first state, computed in memory from the whole log."""
        view = MemoryView()
        machine = Machine(view, lambda index, command, error: None)
        for entry in self.node.journal.load().entries[1:]:
            if not entry.data:
                machine.begin_term(entry.index, entry.term)
            elif not is_membership(entry.data):
                for output in machine.apply(entry.index, entries.unpack(entry.data)):
                    for effect in output.effects:
                        if isinstance(effect, Forked):
                            view.write(effect.changes)
                            return entry.index, view.pairs
        raise AssertionError("the log has no fork")


def crash_before(step: int) -> None:
    steps = count(1)

    def crashing(operation: Callable[..., Any]) -> Callable[..., Any]:
        def run(*arguments: Any, **options: Any) -> Any:
            if next(steps) == step:
                os._exit(CRASHED)
            return operation(*arguments, **options)

        return run

    operations = (directory, "sync_directory"), (directory, "bootstrap"), (os, "rename"), (shutil, "rmtree")
    for owner, name in (*operations, (Image, "write"), (Image, "copy")):
        setattr(owner, name, crashing(getattr(owner, name)))


async def main(data: Path, port: int, step: int) -> None:
    forker.CHECK_SECONDS = 0.05
    async with Parent(settings(data, port), lambda error: os._exit(1)) as parent:
        await parent.begin()
        crash_before(step)
        await parent.run_until(parent.has_child)
        checkpoint = parent.node.store.checkpoint
        parent.node.fresh_checkpoints.when_taken(lambda: None)
        await parent.run_until(lambda: parent.node.store.checkpoint != checkpoint)


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])))
