"""After the steps of the guide, an erased run's marker is in no file of any node, and in no object."""

import asyncio

import pytest

from konik.sdk import Client, File, Worker, collect_objects, configure_values, workflow
from tests.polling import eventually
from tests.processes import forgetful_server
from tests.processes.fork_server import run_konik
from tests.processes.server_processes import Cluster
from tests.processes.test_large_copies import blocks_in
from tests.workflows.erasure.planted import MARKER, Ballot, Person, Review, Risk, claim, lines, paid

pytestmark = pytest.mark.slow


@workflow
def with_scan(person: Person, scan: File) -> str:
    return claim(person)


def places(directory):
    """Returns the files whose path, bytes or compressed blocks have the marker, in any letter case."""

    def has_marker(path):
        content = path.read_bytes() if path.is_file() else b""
        return any(MARKER.lower().encode() in part.lower() for part in (bytes(path), content, *blocks_in(content)))

    return sorted(str(path.relative_to(directory)) for path in directory.rglob("*") if has_marker(path))


async def open_form(client, run):
    while not (forms := await client.forms(run)):
        await asyncio.sleep(0.05)
    return forms[0]


async def finish_claim(addresses):
    async with asyncio.timeout(120), Client(addresses) as client:
        await client.deploy(with_scan)
        await client.subscribe("everything", ["wf_run", "task_run", "user_task_run", "external_event", "action"])
        await collect_objects(client, follow=False)
        async with Worker(client, [with_scan]):
            scan = File.of(f"{MARKER}.txt", MARKER.encode())
            run = await client.start(with_scan.options(id="claim-1"), Person(MARKER, f"Dear {MARKER}"), scan)
            for event in (paid, lines, lines):
                await client.send(event, MARKER, MARKER)
            form = await open_form(client, run)
            await client.comment_on_form(form.id, MARKER, user="ada")
            await client.answer(form.id, Review(True, Risk.HIGH, None, [], MARKER, has_diagnosis=True), user="ada")
            vote = await open_form(client, run)
            for voter in ("bo", "cy"):
                await client.answer(vote.id, Ballot(True, MARKER), user=voter)
            assert MARKER in await run.result()


async def read_feeds(addresses):
    async with Client(addresses) as client:
        async for change in client.changes("everything", follow=False):
            await change.ack()
        return await collect_objects(client, follow=False)


def test_the_marker_is_nowhere_after_an_erasure_a_failover_and_a_compaction(tmp_path):
    configure_values(objects=tmp_path / "objects")
    nodes = Cluster(tmp_path, command=lambda node: forgetful_server.COMMAND, log_retention_s=1, checkpoint_seconds=1)
    try:
        with nodes as cluster:
            server = ",".join(cluster.bootstrap().addresses)
            asyncio.run(finish_claim(server))
            in_state = {f"{node.name}/state.lmdb/data.mdb" for node in cluster.nodes}
            eventually(lambda: in_state <= set(places(tmp_path)), "the marker is in every node's state")
            assert any(place.startswith("objects/") for place in places(tmp_path))

            leader = cluster.leader()
            leader.kill()
            erased = run_konik("erase", "claim-1", "--yes", "--server", server, timeout=60)
            assert erased.returncode == 0, erased.stderr
            leader.start()
            cluster.whole()
            assert asyncio.run(read_feeds(server)) == 1
            assert "EraseWfRun" in run_konik("audit", "--server", server, timeout=60).stdout

            def is_clean():
                assert run_konik("compact", "--server", server, timeout=120).returncode == 0
                return not places(tmp_path)

            eventually(is_clean, "the answers to commands expire, and a compaction removes the marker", 60)
    finally:
        configure_values()
        print(places(tmp_path))
