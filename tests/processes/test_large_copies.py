"""Backups and snapshots that are large enough for a child process, and for many chunks."""

import secrets
from compression import zstd
from datetime import timedelta

import pytest
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.cluster.recovery import backup_file
from konik.cluster.recovery.base import unpack_state
from konik.sdk import SyncClient, task
from konik.sdk.admin.backup import take_backup
from tests.compressed import frames_in
from tests.polling import eventually
from tests.processes.relay import Relay
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow


@task
def store_note(note: str) -> None: ...


tomorrow = store_note.options(delay=timedelta(days=1))


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Three nodes, of which the last has been away while the state grew."""
    with Cluster(
        tmp_path_factory.mktemp("large"), checkpoint_commands=100, log_tail_entries=0, log_retention_s=0
    ) as cluster:
        cluster.bootstrap().nodes[-1].kill()
        with SyncClient(cluster.nodes[0].client) as client:
            for _ in range(150):
                client.start(tomorrow, secrets.token_urlsafe(150_000))
        yield cluster


def test_a_backup_resumes_after_a_broken_connection(cluster, tmp_path):
    received, notes = [], []

    def break_once(done, _):
        if not received:
            relay.close()
            relay.open()
        received.append(done)

    with Relay(int(cluster.nodes[0].client.rpartition(":")[2])) as relay, SyncClient(relay.address) as client:
        taking = take_backup(client.client, tmp_path / "backup", progress=break_once, on_failover=notes.append)
        description = client.wait_for(taking)
    assert len(notes) == 1 and "resuming after" in notes[0] and received == sorted(set(received))
    assert unpack_state(tmp_path / "backup", 0, tmp_path).index == description.index
    eventually(lambda: not cluster.nodes[0].figures.transfers, "the node deletes its copy")


def test_a_backup_holds_no_argument_of_a_deleted_job(cluster, tmp_path):
    def is_in_backup():
        client.wait_for(take_backup(client.client, tmp_path / "backup", replace=True))
        with (tmp_path / "backup").open("rb") as file:
            backup_file.read_head(file)
            pages = zstd.ZstdDecompressor().decompress(file.read())
        return any(b"forget me" in each for each in (pages, *frames_in(pages)))

    with SyncClient(cluster.nodes[0].client) as client:
        jobs = client.start_many(tomorrow, [("forget me" * count,) for count in (1, 10, 1_000) * 5])
        assert is_in_backup()
        client.start_many(tomorrow, [("stays" * 500,)] * 20)
        for job in jobs:
            client.wait_for(client.client.call("DeleteWfRun", DeleteWfRunRequest(id=WfRunId(id=job.id)), Empty))
        assert not is_in_backup()


def test_a_follower_gets_a_snapshot_and_both_sides_log_it(cluster):
    leader, follower = cluster.leader(), cluster.nodes[-1]
    follower.start()
    cluster.whole(120)
    eventually(lambda: follower.logged_since_start("state installed"), "the snapshot is installed")
    assert leader.logged("a state transfer has finished") and follower.logged("a state transfer has finished")
