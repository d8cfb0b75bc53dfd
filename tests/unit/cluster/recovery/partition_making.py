"""The only node of a cluster with three partitions. Its replicas are real, and all run in the test's event loop."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, closing
from pathlib import Path

import pytest
from google.protobuf.message import Message

from konik.api.pb.cluster_pb2 import BackupRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.routing_pb2 import InitialisePartition
from konik.cluster.config import Config, load
from konik.cluster.config.address import Address
from konik.cluster.data_directory import STATE_DIRECTORY, make_data_directory
from konik.cluster.operations import replica as operations
from konik.cluster.operations.administration import Administration
from konik.cluster.partitions import layout
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.replica.frontend import Call
from konik.cluster.replica.replica import Replica
from konik.cluster.store.startup import open_store
from konik.statemachine.entry import Result
from konik.statemachine.rejection import Code
from konik.statemachine.topology import routing, slots
from tests.unit.cluster.recovery.backup_making import NEW

NEW_BACKUP = BackupRequest(accepts_partitions=True, accepts_compression=True, will_report=True)
COUNT = 3
SECONDS_MAX = 60


class Replicas(list[LocalPartition]):
    """The `Partitions` of that node."""

    config: Config

    @property
    def routing(self) -> routing.Routing:
        return self[0].routing

    def replica(self, number: int, node: str) -> LocalPartition:
        return self[number]

    def nodes(self, number: int) -> list[str]:
        return [self.config.node]

    async def call(self, number: int, method: str, request: Message) -> Result:
        call = Call(method, "default", "anonymous")
        serve = self[number].query if method.startswith("Get") else self[number].command
        return await serve(call, request.SerializeToString(), SECONDS_MAX)

    async def internal(self, number: int, method: str, request: Message) -> Result:
        answer = asyncio.get_running_loop().create_future()
        self[number].submit_internal(method, request.SerializeToString(), answer.set_result)
        return await answer

    async def back_up(self, file: Path) -> Path:
        admin = Administration(self, self.config)
        parts = [part async for part in admin.backup(NEW_BACKUP) if part.data]
        assert not [part async for part in admin.backup(BackupRequest(resume_id=parts[0].resume_id, release=True))]
        file.write_bytes(b"".join(part.data for part in parts))
        return file


@asynccontextmanager
async def running(config: Config) -> AsyncIterator[Replicas]:
    """Runs the partitions in the data directory, and founds them if it does not exist."""
    replicas, is_new = Replicas(), not config.data_dir.exists()
    replicas.config = config
    async with asyncio.timeout(SECONDS_MAX), AsyncExitStack() as nodes:
        for number in range(COUNT):
            own = layout.partition_config(config, number).model_copy(update={"peer_listen": Address("127.0.0.1", 0)})
            if is_new:
                make_data_directory(own)
            node = Replica(own, fatal=pytest.fail)
            nodes.push_async_callback(node.close)
            replicas.append(LocalPartition(node, number))
            operations.register(replicas[number])
            await node.start()
        for each in replicas:
            if is_new:
                table = routing.even([[], *[[config.node]] * (COUNT - 1)])
                request = InitialisePartition(partition=each.number, table=table)
                while (await replicas.internal(each.number, "konik.InitialisePartition", request)).code is not Code.OK:
                    pass  # The leader has not activated version 2 yet.
            each.replica.services.courier.connect(lambda to, *command: replicas[to].submit_internal(*command))
        yield replicas


EVEN = routing.Routing(routing.even([[]] * COUNT))
OWNERS = {EVEN.owner(slots.of_wf_run("default", WfRunId(id=f"run-{n}"))): f"run-{n}" for n in range(50)}
RUNS = [OWNERS[number] for number in range(COUNT)]
"""The id of a run in each partition."""


def member_of(size: int, node: str, directory: Path):
    members = {f"m{n}": {"peer": f"127.0.0.1:{1 + n}", "client": f"127.0.0.1:{101 + n}"} for n in range(size)}
    return load(cluster_id=NEW, node=node, data_dir=directory / node, members=members)


def stored(config, number: int):
    own = layout.partition_config(config, number)
    return closing(open_store(own.data_dir / STATE_DIRECTORY, own.cluster_bytes, own.node))
