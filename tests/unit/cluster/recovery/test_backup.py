"""Backups of a node that runs, and a node that is made from one."""

import asyncio
import threading
import time
from collections.abc import AsyncIterator, Callable
from contextlib import aclosing
from pathlib import Path
from typing import Any

import grpc
import pytest
import pytest_asyncio
from google.protobuf.message import Message

from konik.api.pb.cluster_pb2 import BackupPart, BackupRequest
from konik.api.pb.continuous_backup_pb2 import BackupReport
from konik.api.pb.enums_pb2 import TASK_TIMEOUT
from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest
from konik.api.pb.ids_pb2 import ExternalEventDefId, TaskDefId
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.task_requests_pb2 import PollTaskRequest
from konik.cluster.callers.polls import PollStream
from konik.cluster.config import Config
from konik.cluster.data_directory import STATE_DIRECTORY, make_data_directory
from konik.cluster.links.partitions import ClusterPartitions
from konik.cluster.operations import downloads
from konik.cluster.operations.administration import Administration
from konik.cluster.operations.replica import register
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.recovery import backup as module
from konik.cluster.recovery import backup_file
from konik.cluster.recovery.backup import Backups
from konik.cluster.recovery.restore import restore_data_directory
from konik.cluster.replica.frontend import Call, Frontend
from konik.cluster.replica.replica import Replica
from konik.cluster.store import copier
from konik.cluster.store.startup import open_store
from konik.sdk import Client, ThreadBuilder, Workflow
from konik.sdk.admin.backup_reports import send_report
from konik.statemachine import dedup, meta
from konik.statemachine.machine import Machine
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.storage import keys
from tests.polling import until
from tests.unit.cluster.recovery.backup_making import NEW, OLD, configuration
from tests.unit.cluster.recovery.partition_making import NEW_BACKUP

pytestmark = pytest.mark.asyncio

SECONDS_MAX = 10


async def started(config: Config) -> Replica:
    node = Replica(config, fatal=pytest.fail)
    await node.start()
    return node


@pytest_asyncio.fixture
async def node(tmp_path: Path, unused_tcp_port: int) -> AsyncIterator[Replica]:
    """The only node of its cluster, which runs and leads."""
    config = configuration(tmp_path / OLD, cluster_id=OLD, port=unused_tcp_port)
    make_data_directory(config)
    node = await started(config)
    yield node
    await node.close()


async def call(node: Replica, method: str, request: Message) -> None:
    result = await Frontend(node.services).command(
        Call(method, "default", "anonymous"), request.SerializeToString(), SECONDS_MAX
    )
    assert result.code is Code.OK, result.message


async def taken(node: Replica, file: Path) -> Path:
    async with Backups(node).take() as backup:
        file.write_bytes(backup_file.head(backup.description) + b"".join(backup.snapshot.chunks()))
    return file


def names(backup: Path, directory: Path) -> set[str]:
    """The external event definitions in a backup."""
    config = configuration(directory)
    restore_data_directory(config, backup)
    store = open_store(directory / STATE_DIRECTORY, config.cluster_bytes, config.node)
    try:
        return {name for name in ("first", "second") if _holds(store, name)}
    finally:
        store.close()


def _holds(store: Any, name: str) -> bool:
    machine = Machine(store, lambda *_: None)
    request = ExternalEventDefId(name=name).SerializeToString()
    return machine.query("GetExternalEventDef", "default", "anonymous", request).code is Code.OK


async def test_what_was_acknowledged_a_moment_before_is_in_it(node: Replica, tmp_path: Path) -> None:
    await call(node, "PutExternalEventDef", PutExternalEventDefRequest(name="first"))
    assert node.checkpointer.statistics.checkpoints == 0
    backup = await taken(node, tmp_path / "backup")
    await call(node, "PutExternalEventDef", PutExternalEventDefRequest(name="second"))
    assert names(backup, tmp_path / NEW) == {"first"}


async def test_it_begins_only_when_the_node_has_what_was_acknowledged_elsewhere(
    node: Replica, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    confirm: list[Callable[[], None]] = []
    asked = asyncio.Event()

    def when_current(then: Callable[[], None]) -> int:
        confirm.append(then)
        asked.set()
        return 0

    monkeypatch.setattr(node.services.callers.reads, "when_current", when_current)
    taking = asyncio.create_task(taken(node, tmp_path / "backup"))
    async with asyncio.timeout(SECONDS_MAX):
        await asked.wait()
    await call(node, "PutExternalEventDef", PutExternalEventDefRequest(name="first"))
    assert node.checkpointer.statistics.checkpoints == 0, "it would lack what is on its way to this node"
    confirm[0]()
    assert names(await taking, tmp_path / NEW) == {"first"}


async def test_it_says_what_it_is_of(node: Replica) -> None:
    await call(node, "PutExternalEventDef", PutExternalEventDefRequest(name="first"))
    async with Backups(node).take() as backup:
        found = backup.description
        assert (found.cluster_id, found.node, found.machine_version) == (OLD, "n1", node.services.machine.version)
        assert (found.index, found.term) == (node.store.checkpoint.index, node.status().term)
        assert abs(found.time_ms - time.time() * 1000) < 60_000
        assert found.size == sum(map(len, backup.snapshot.chunks()))


async def test_nothing_of_it_remains_on_the_disk_of_the_node(node: Replica) -> None:
    before = sorted(path.name for path in node.config.data_dir.iterdir())
    with pytest.raises(ZeroDivisionError):
        async with Backups(node).take():
            raise ZeroDivisionError
    assert sorted(path.name for path in node.config.data_dir.iterdir()) == before


async def test_a_slow_copy_excludes_other_backups_but_no_checkpoint_and_can_be_cancelled(
    node: Replica, monkeypatch: pytest.MonkeyPatch
) -> None:
    backups, copying = Backups(node), threading.Event()

    def endless(_: object, __: object, progress: Callable[[int], None]) -> None:
        while True:
            progress(100)
            copying.set()
            time.sleep(0.01)

    async def take() -> None:
        async with backups.take():
            pass

    with monkeypatch.context() as patch:
        patch.setattr(copier, "copy", endless)
        taking = asyncio.create_task(take())
        await until(copying.is_set)
    assert [(each.purpose, each.done_bytes) for each in node.status().transfers] == [("backup", 100)]
    with pytest.raises(Rejection, match="another backup is being taken from n1"):
        await take()
    await call(node, "PutExternalEventDef", PutExternalEventDefRequest(name="first"))
    node.fresh_checkpoints.when_taken(taking.cancel)
    await until(lambda: not node.status().transfers)
    await take()


async def test_a_node_that_sees_no_leader_gives_none(node: Replica, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "HOLD_SECONDS_MAX", 0.05)
    monkeypatch.setattr(node.services.callers.reads, "when_current", lambda then: 0)
    with pytest.raises(Rejection, match="no leader") as refusal:
        async with Backups(node).take():
            pass
    assert refusal.value.code is Code.UNAVAILABLE


async def test_a_node_that_cannot_write_a_checkpoint_gives_none_and_says_why(
    node: Replica, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(module, "CHECKPOINT_SECONDS_MAX", 0.05)
    monkeypatch.setattr(node.checkpointer, "start", lambda *_, **__: None)
    node.checkpointer.trouble = "there is no room to write the state, make room"
    with pytest.raises(Rejection, match="n1: there is no room to write the state, make room"):
        async with Backups(node).take():
            pass


async def test_a_node_that_has_no_room_for_a_copy_gives_none_and_goes_on(
    node: Replica, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(*_: object) -> None:
        raise OSError(28, "No space left on device")

    with monkeypatch.context() as patch:
        patch.setattr(copier, "copy", full)
        with pytest.raises(Rejection, match="n1 could not copy its state: .*No space left"):
            async with Backups(node).take():
                pass
    await taken(node, tmp_path / "backup")


def gateway(node: Replica) -> Administration:
    register(local := LocalPartition(node))
    return Administration(ClusterPartitions(node.config, local), node.config)


async def parts(admin: Administration, count: int = -1, **request: Any) -> list[BackupPart]:
    """Reads a new backup, or sends that request, and leaves after `count` parts with data."""
    found: list[BackupPart] = []
    async with aclosing(admin.backup(BackupRequest(**request) if request else NEW_BACKUP)) as call:
        async for part in call:
            found += [part] if part.data else []
            if len(found) == count:
                break
    return found


@pytest.mark.slow
@pytest.mark.parametrize("offset", [0, 10, 25, 30])
async def test_a_download_resumes_at_any_offset(
    node: Replica, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, offset: int
) -> None:
    monkeypatch.setattr(downloads, "CHUNK_BYTES", 10)
    await call(node, "PutExternalEventDef", PutExternalEventDefRequest(name="first"))
    head, *start = await parts(admin := gateway(node), 4)
    await call(node, "PutExternalEventDef", PutExternalEventDefRequest(name="second"))
    rest = await parts(admin, resume_id=head.resume_id, offset=offset)
    content = b"".join(each.data for each in start)[:offset] + b"".join(each.data for each in rest)
    (file := tmp_path / "backup").write_bytes(head.data + content)
    assert names(file, tmp_path / NEW) == {"first"} and not node.status().last_backup_ms
    await parts(admin, resume_id=head.resume_id, release=True)
    await until(lambda: not node.status().transfers)


async def test_a_backup_counts_when_the_client_has_stored_it(node: Replica) -> None:
    head, *_ = await parts(admin := gateway(node))
    await parts(admin, resume_id=head.resume_id, release=True)
    await admin.report_backup(BackupReport(destination="/a", problem="403"))
    assert not node.status().last_backup_ms
    await admin.report_backup(BackupReport(destination="/a", restorable_ms=head.description.time_ms))
    assert node.status().last_backup_ms


@pytest.mark.parametrize("code", [grpc.StatusCode.UNIMPLEMENTED, grpc.StatusCode.PERMISSION_DENIED])
async def test_a_report_passes_a_proxy_that_lacks_its_method(node: Replica, code: grpc.StatusCode) -> None:
    admin, notes = gateway(node), list[str]()

    async def refuse(request: bytes, context: Any) -> None:
        await context.abort(code, "no such route")

    async def backup(request: BackupRequest, context: Any) -> None:
        try:
            assert not [part async for part in admin.backup(request)]
        except Rejection as rejection:
            await context.abort(grpc.StatusCode[rejection.code.name], rejection.message)

    methods = {
        "ReportBackup": grpc.unary_unary_rpc_method_handler(refuse),
        "Backup": grpc.unary_stream_rpc_method_handler(backup, BackupRequest.FromString),
    }
    proxy = grpc.aio.server(handlers=[grpc.method_handlers_generic_handler("konik.v1.Cluster", methods)])
    port = proxy.add_insecure_port("127.0.0.1:0")
    await proxy.start()
    try:
        async with Client(f"127.0.0.1:{port}") as client:
            await send_report(client, BackupReport(destination="/a", problem="403"), notes.append)
            assert not node.status().last_backup_ms
            await send_report(client, BackupReport(destination="/a", restorable_ms=1), notes.append)
    finally:
        await proxy.stop(None)
    assert node.status().last_backup_ms and not notes


async def test_an_abandoned_download_is_replaced_or_expires(node: Replica, monkeypatch: pytest.MonkeyPatch) -> None:
    (first,) = await parts(admin := gateway(node), 1)
    monkeypatch.setattr(downloads, "IDLE_SECONDS_MAX", 0.0)
    (second,) = await parts(admin, 1)
    await until(lambda: not node.status().transfers)
    for head in (first, second):
        with pytest.raises(Rejection, match="no longer holds this backup"):
            await parts(admin, resume_id=head.resume_id)


def has_a_task(wf: ThreadBuilder) -> None:
    wf.execute("work")


def worker(node: Replica) -> tuple[PollStream, asyncio.Event]:
    """A stream of a worker who asks for one task; the event says that it has come."""
    arrived = asyncio.Event()
    stream = node.services.callers.polls.open("default", arrived.set)
    stream.ask(PollTaskRequest(client_id="w", task_def_id=TaskDefId(name="work")))
    return stream, arrived


@pytest.mark.parametrize("name", ["n1", "n2"])
async def test_what_the_old_nodes_had_is_lost_with_them_and_harms_nothing(
    node: Replica, tmp_path: Path, unused_tcp_port_factory: Callable[[], int], name: str
) -> None:
    await call(node, "PutTaskDef", PutTaskDefRequest(name="work"))
    await call(node, "PutWfSpec", Workflow("has-a-task", has_a_task).compile())
    _, arrived = worker(node)
    await call(node, "RunWf", RunWfRequest(wf_spec_name="has-a-task", id="run"))
    async with asyncio.timeout(SECONDS_MAX):
        await arrived.wait()  # assigned to a stream of this node, and never written to it
    worker(node)
    await until(lambda: any(node.store.scan(keys.TICKET, keys.after(keys.TICKET))))  # one more asks, and gets nothing
    old = node.services.process
    config = configuration(tmp_path / NEW, name, port=unused_tcp_port_factory())
    restore_data_directory(config, await taken(node, tmp_path / "backup"))

    new = await started(config)
    try:
        stream, arrived = worker(new)
        async with asyncio.timeout(SECONDS_MAX):
            await arrived.wait()
        delivery = stream.take()
        assert delivery is not None and delivery.attempt_number == 1
        first, second = delivery.task_run.attempts
        assert first.status == TASK_TIMEOUT and "node n1 was lost" in first.error.message
        await until(lambda: dedup.has_ended(new.store, old))
        assert dedup.sessions(new.store) == [new.services.process]
        assert not any(new.store.scan(keys.TICKET, keys.after(keys.TICKET)))
        (member,) = meta.members(new.store).members
        assert (member.node, member.port) == (name, config.me.client.port)
    finally:
        await new.close()
