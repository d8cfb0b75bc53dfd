"""What a node can tell of who did what: while it runs, after a checkpoint, and after a crash."""

import asyncio
from collections.abc import Callable
from pathlib import Path

import pytest

from konik.api.pb.cluster_pb2 import AuditRequest
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.cluster.config import Config, load
from konik.cluster.data_directory import make_data_directory
from konik.cluster.replica.frontend import Call, Frontend
from konik.cluster.replica.replica import Replica
from konik.statemachine.rejection import Code
from konik.statemachine.security import audit

pytestmark = pytest.mark.asyncio


@pytest.fixture
def config(tmp_path: Path, unused_tcp_port: int) -> Config:
    addresses = {"peer": f"127.0.0.1:{unused_tcp_port}", "client": "127.0.0.1:2"}
    config = load(cluster_id="c", node="n1", data_dir=tmp_path / "data", members={"n1": addresses})
    make_data_directory(config)
    return config


async def put(node: Replica, name: str, principal: str = "ada") -> None:
    request = PutTaskDefRequest(name=name).SerializeToString()
    result = await Frontend(node.services).command(Call("PutTaskDef", "default", principal), request, None)
    assert result.code is Code.OK


async def told(node: Replica, **wanted: object) -> list[str]:
    parts = [part async for part in node.audit.find(AuditRequest(**wanted))]  # type: ignore[arg-type]  # any field
    return [record.about for part in parts for record in part.records]


async def checkpoint(node: Replica) -> None:
    taken = asyncio.Event()
    node.fresh_checkpoints.when_taken(taken.set)
    await taken.wait()


async def times(node: Replica) -> list[int]:
    return [record.time_ms async for part in node.audit.find(AuditRequest()) for record in part.records]


async def started(config: Config) -> Replica:
    node = Replica(config, fatal=pytest.fail)
    await node.start()
    return node


async def test_nothing_is_lost_or_told_twice_whatever_the_process_dies_between(config: Config) -> None:
    node = await started(config)
    await put(node, "one")
    await checkpoint(node)
    await put(node, "two")
    assert await told(node) == ["one", "two"]
    await node.close()  # no checkpoint is taken: as after a crash, the log alone has it
    node = await started(config)
    await put(node, "three")
    assert await told(node) == ["one", "two", "three"]
    write: Callable[[], None] = node.audit.flush_job()
    write()  # and dies before the checkpoint is durable
    await node.close()
    node = await started(config)
    await put(node, "four")
    await checkpoint(node)
    assert await told(node) == ["one", "two", "three", "four"]
    await node.close()


async def test_a_search_sees_each_record_once_while_a_checkpoint_moves_them(config: Config) -> None:
    node = await started(config)
    await put(node, "one")
    await checkpoint(node)
    await put(node, "two")
    found = node.audit.find(AuditRequest())
    first = await anext(found)
    await checkpoint(node)
    rest = [part async for part in found]
    assert [record.about for part in (first, *rest) for record in part.records] == ["one", "two"]
    await node.close()


async def test_a_principal_and_a_span_of_time_can_be_asked_for(config: Config) -> None:
    node = await started(config)
    for name, principal in (("one", "ada"), ("two", "grace"), ("three", "ada")):
        await put(node, name, principal)
        await asyncio.sleep(0.002)
    at = await times(node)
    for _ in range(2):
        assert await told(node, principal="ada") == ["one", "three"]
        assert await told(node, principal="nobody") == []
        assert await told(node, since_ms=at[1]) == ["two", "three"]
        assert await told(node, until_ms=at[1]) == ["one"]
        assert await told(node, since_ms=at[1], until_ms=at[2], principal="ada") == []
        await checkpoint(node)
    await node.close()


async def test_a_defect_in_the_audit_costs_a_record_and_not_the_node(
    config: Config, monkeypatch: pytest.MonkeyPatch
) -> None:
    def broken(accepted: object) -> None:
        raise ZeroDivisionError

    node = await started(config)
    with monkeypatch.context() as patch:
        patch.setattr(audit, "record", broken)
        await put(node, "one")
        assert await told(node) == []
    await put(node, "two")
    assert await told(node) == ["two"]
    await node.close()
