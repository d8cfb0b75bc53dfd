"""After the steps of the guide, an erased run's marker is in no file of any node, and in no object."""

import asyncio
import json
from functools import partial

import httpx
import pytest

from konik.sdk import Client, File, Worker, ask, collect_objects, configure_values, workflow
from tests.compressed import frames_in
from tests.polling import eventually
from tests.processes import jumping_server
from tests.processes.fork_server import run_konik
from tests.processes.guests import keep_link, links, send
from tests.processes.server_processes import Cluster
from tests.workflows.erasure.planted import (
    MARKER,
    TASKS,
    Ballot,
    Person,
    Review,
    Risk,
    claim,
    forwarded,
    lines,
    paid,
    receive,
)
from tests.workflows.webhooks import shop
from tests.workflows.webhooks.signatures import SECRET, standard

pytestmark = pytest.mark.slow


@workflow
def with_scan(person: Person, scan: File) -> str:
    ask(Person, guest=f"{person.name}@example.org", notify=keep_link)
    shop.refunded.wait(person.name)
    return claim(person)


def places(directory):
    """Returns the files whose path, bytes or compressed blocks have the marker, in any letter case."""

    def has_marker(path):
        content = path.read_bytes() if path.is_file() else b""
        return any(MARKER.lower().encode() in part.lower() for part in (bytes(path), content, *frames_in(content)))

    return sorted(str(path.relative_to(directory)) for path in directory.rglob("*") if has_marker(path))


async def open_form(client, run):
    while not (forms := await client.forms(run)):
        await asyncio.sleep(0.05)
    return forms[0]


async def finish_claim(addresses, public):
    async with asyncio.timeout(120), Client(addresses) as client:
        await client.deploy(with_scan)
        await client.subscribe("everything", ["wf_run", "task_run", "user_task_run", "external_event", "action"])
        await collect_objects(client, follow=False)
        async with Worker(client, [*TASKS, keep_link]):
            scan = File.of(f"{MARKER}.txt", MARKER.encode())
            run = await client.start(with_scan.options(id="claim-1"), Person(MARKER, f"Dear {MARKER}"), scan)
            token = (await asyncio.to_thread(links.get, timeout=60)).partition("#")[2]
            assert [send(public, token, route, name=MARKER) for route in ("draft", "answer")] == [204, 204]
            for id, cents in (("taken", 1), ("late", 1), ("failed", MARKER)):
                body = json.dumps({"type": "refunded", "data": {"order": MARKER, "cents": cents, "payer": MARKER}})
                headers = standard(body, id)
                httpx.post(f"http://{public}/webhooks/default/bank", content=body, headers=headers).raise_for_status()
            for event in (paid, lines, lines):
                await client.send(event, MARKER, MARKER)
            form = await open_form(client, run)
            await client.comment_on_form(form.id, MARKER, user="ada")
            await client.answer(run, Review(True, Risk.HIGH, None, [], MARKER, has_diagnosis=True), "ada", id=form.id)
            vote = await open_form(client, run)
            for voter in ("bo", "cy"):
                await client.answer(run, Ballot(True, MARKER), voter, id=vote.id)
            assert MARKER in await run.result()
            assert [incident.workflow for incident in await client.incidents()] == ["webhook:bank"]


async def read_feeds(addresses):
    async with Client(addresses) as client:
        async for change in client.changes("everything", follow=False):
            await change.ack()
        return await collect_objects(client, follow=False)


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("KONIK_TEST_JUMP", str(tmp_path / "tomorrow"))
    configure_values(objects=tmp_path / "objects")
    options = {"follow_clock_jumps": True, "has_public": True}
    with Cluster(tmp_path, command=lambda node: jumping_server.COMMAND, **options) as cluster:
        cluster.webhook_secrets.mkdir(exist_ok=True)
        (cluster.webhook_secrets / "default.bank").write_text(SECRET)
        yield cluster.bootstrap()
    configure_values()


def command(server, *arguments):
    done = run_konik(*arguments, "--server", server, timeout=120)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_the_marker_is_nowhere_a_day_after_an_erasure_on_an_idle_cluster(cluster, tmp_path):
    server = ",".join(cluster.addresses)
    konik = partial(command, server)

    asyncio.run(finish_claim(server, cluster.public["node-1"]))
    konik("compact")
    files = {f"{node.name}/{name}.lmdb/data.mdb" for node in cluster.nodes for name in ("log", "state")}
    assert files < set(places(tmp_path))

    leader = cluster.leader()
    leader.kill()
    konik("erase", "claim-1", "--yes")
    leader.start()
    cluster.whole()
    assert "EraseWfRun" in konik("audit")
    assert asyncio.run(read_feeds(server)) == 1

    (tmp_path / "tomorrow").touch()
    eventually(lambda: konik("compact") and not places(tmp_path), "no marker", 60, lambda: str(places(tmp_path)))


async def erase_with_event_from(usual, rare):
    async with asyncio.timeout(120), Client(usual) as client, Client(rare) as sender:
        await client.deploy(receive)
        await sender.send(forwarded, "case-17", MARKER)
        run = await client.start(receive, "case-17")
        assert await run.result() == MARKER
        await run.erase()


def test_the_marker_leaves_the_last_answer_of_a_node_that_goes_quiet(cluster, tmp_path):
    leader = cluster.leader()
    quiet = next(node for node in cluster.nodes if node is not leader)
    konik = partial(command, leader.client)
    asyncio.run(erase_with_event_from(leader.client, quiet.client))
    konik("compact")
    assert places(tmp_path)

    (tmp_path / "tomorrow").touch()
    eventually(lambda: konik("compact") and not places(tmp_path), "no marker", 90, lambda: str(places(tmp_path)))
