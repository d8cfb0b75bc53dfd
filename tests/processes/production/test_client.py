"""A web service's calls on three nodes: start policies, handles, results, variables and requests."""

import asyncio
import json
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path

import pytest
import requests
from typer.testing import CliRunner

from konik.api.pb.security_pb2 import PutTenantRequest, Tenant
from konik.sdk import (
    AlreadyExists,
    Client,
    Event,
    FailedPrecondition,
    Failure,
    InvalidArgument,
    NotFound,
    Request,
    RunFailed,
    SyncClient,
    Worker,
    WorkflowError,
    interrupt,
    task,
    workflow,
)
from konik.sdk.cli.main import app
from tests.polling import eventually
from tests.ports import free_ports
from tests.processes.server_processes import START_SECONDS_MAX

pytestmark = pytest.mark.slow

GUIDE = Path(__file__).parents[3] / "docs" / "guides" / "web-service.md"
LONG = timedelta(seconds=50)


@dataclass
class Parcel:
    address: str
    moves: int = 0


class Rejected(Failure):
    content: Parcel


move = Request("client-move", str, reply=Parcel)
checked_move = Request("client-checked-move", str, reply=Parcel)
close = Event("client-close", bool)


@task(name="client-check")
async def check(address: str) -> None:
    pass


@workflow(name="client-deliver")
async def deliver(address: str) -> Parcel:
    parcel, key = Parcel(address), address

    @interrupt(move)
    def on_move(to: str) -> Parcel:
        if to == "Atlantis":
            raise Rejected(parcel)
        parcel.address, parcel.moves = to, parcel.moves + 1
        return parcel

    @interrupt(checked_move)
    async def on_checked_move(to: str) -> Parcel:
        await check(to)
        return on_move(to)

    if not close.wait(key):
        raise Rejected(parcel)
    return parcel


@workflow(name="client-other")
def other() -> None: ...


@pytest.fixture(scope="module")
def sync(cluster):
    with SyncClient(cluster.addresses) as client:
        client.register(deliver)
        client.register(other)
        yield client


@pytest.fixture
def konik(cluster, sync):
    def invoke(command, *words, exit_code=0):
        ended = CliRunner().invoke(app, [command, "--server", cluster.addresses[0], *words])
        assert ended.exit_code == exit_code, ended.output
        return ended.output.strip()

    return invoke


@pytest.mark.asyncio
async def test_callers_at_every_node_race_for_one_run(cluster, sync):
    async def start(address):
        async with Client(address) as client:
            run = await client.start(deliver.options(id="race/order_17", if_exists="use"), address)
            return (await run.variables())["key"]

    (key,) = set(await asyncio.gather(*map(start, cluster.addresses)))
    async with Client(cluster.addresses) as client:
        with pytest.raises(AlreadyExists):
            await client.start(deliver.options(id="race/order_17"), "Oslo")
        run = client.run(deliver, "race/order_17")
        assert await run.request(move, "Rome") == (await run.variables())["parcel"] == Parcel("Rome", 1)
        with pytest.raises(TimeoutError, match="race/order_17 has not finished"):
            await run.result(timeout=timedelta(milliseconds=50))
        result = asyncio.create_task(run.result(timeout=LONG))
        await client.send(close, key, True)
        assert await result == await run.result(timeout=timedelta()) == Parcel("Rome", 1)


def test_the_sync_client_gets_replies_exceptions_and_failures(sync):
    sync.start(deliver.options(id="sync_1"), "replaced")
    sync.start(deliver.options(id="sync_1", if_exists="replace"), "sync")
    run = sync.run(deliver, "sync_1")
    assert run.request(move, "Rome", id="key") == run.request(move, "Rome", id="key") == Parcel("Rome", 1)
    with pytest.raises(Rejected) as rejected:
        run.request(move, "Atlantis")
    sync.send(close, run.variables()["key"], False)
    with pytest.raises(RunFailed) as failed:
        run.result(LONG)
    assert failed.value.content == rejected.value.content == Parcel("Rome", 1)
    with pytest.raises(FailedPrecondition, match="has finished"):
        run.request(move, "Rome")
    with pytest.raises(WorkflowError, match="is a run of client-deliver, not of client-other"):
        sync.run(other, "sync_1").result()
    with pytest.raises(NotFound):
        sync.run(deliver, "nobody").result()
    with pytest.raises(InvalidArgument, match="An id has up to 200"):
        sync.start(deliver.options(id="order 17"), "")


@pytest.mark.parametrize("id", ["cli/7/order_17", "_cli__-_"])
def test_the_command_line(konik, id):
    for _ in range(2):
        assert konik("start", "client-deliver", f"address={id}", "--id", id, "--if-exists", "use") == id
    assert json.loads(konik("request", id, "client-move", "Rome")) == {"address": "Rome", "moves": 1}
    assert "client-move raised Rejected" in konik("request", id, "client-move", "Atlantis", exit_code=1)
    assert json.loads(konik("variables", id))["key"] == konik("variables", id, "key") == id
    assert "has not finished" in konik("result", id, "--timeout", "50ms", exit_code=1)
    for words in (["wfRun", id], ["nodeRun", f"{id}/0/0"], ["variable", id, "0", "key"]):
        assert id.rpartition("_")[0] in konik("get", *words)
    konik("send", "client-close", id, "true")
    assert json.loads(konik("result", id))["moves"] == 1
    assert id in konik("show", id)
    konik("delete", id, "--yes")


def test_the_http_api(cluster, sync):
    def call(method, body):
        return requests.post(f"http://{cluster.http['node-1']}/{method}", json=body, timeout=50).json()

    start = {"wfSpecName": "client-other", "id": "http/order_17", "ifExists": "IF_EXISTS_USE"}
    assert call("littlehorse.LittleHorse/RunWf", start) == call("littlehorse.LittleHorse/RunWf", start)
    assert call("konik.v1.Runs/AwaitWfRun", {"id": "http/order_17"})["status"] == "COMPLETED"


@pytest.mark.asyncio
async def test_a_result_and_a_request_outlive_the_node_at_which_they_wait(cluster, sync):
    leader = cluster.leader()
    addresses = [leader.client, *(node.client for node in cluster.followers())]
    async with Client(addresses) as client:
        run = await client.start(deliver, "failover")
        result = asyncio.create_task(run.result(timeout=LONG))
        reply = asyncio.create_task(run.request(checked_move, "Rome", timeout=LONG))
        while not (await client.get_wf_run(run.id)).greatest_threadrun_number:
            await asyncio.sleep(0.02)
        leader.kill()
        try:
            async with Worker(client, deliver.tasks):
                assert await reply == Parcel("Rome", 1)
            await client.send(close, "failover", True)
            assert await result == Parcel("Rome", 1)
        finally:
            cluster.start()


@pytest.fixture
def shop(cluster, sync, tmp_path):
    """The URL of the guide's service. It has a tenant of its own, because its names are common ones."""
    blocks = re.findall(r"^```python\n(.*?)^```$", GUIDE.read_text(), re.MULTILINE | re.DOTALL)
    (tmp_path / "shop.py").write_text("\n\n".join(blocks[:-1]))
    sync.wait_for(sync.client.call("PutTenant", PutTenantRequest(id="shop"), Tenant))
    (port,) = free_ports(1)
    url, log = f"http://127.0.0.1:{port}", tmp_path / "log"
    environment = os.environ | {"KONIK_SERVERS": ",".join(cluster.addresses), "LHC_TENANT_ID": "shop"}
    command = [sys.executable, "-m", "uvicorn", "shop:app", "--port", str(port)]

    def is_up():
        with suppress(requests.ConnectionError):
            return requests.get(f"{url}/openapi.json", timeout=50).ok

    with log.open("w") as output, subprocess.Popen(command, cwd=tmp_path, env=environment, stderr=output) as service:
        try:
            eventually(is_up, "the service answers", START_SECONDS_MAX, log.read_text)
            yield url
            service.terminate()
            service.wait(START_SECONDS_MAX)
            assert "Application shutdown complete" in log.read_text() and "Traceback" not in log.read_text()
        finally:
            service.kill()


def test_the_service_of_the_guide(shop):
    def call(method, path, body=None, **headers):
        return requests.request(method, shop + path, json=body, headers=headers, timeout=50)

    for id in ("17", "17", "18"):
        placed = call("POST", "/orders", {"id": id, "customer": "Ada", "address": "Oslo"})
        assert (placed.status_code, placed.json()) == (202, {"run": f"order-{id}"})
    for _ in range(2):
        assert call("PUT", "/orders/17/address", "Rome", **{"Idempotency-Key": "k"}).json() == {"shipping_cents": 400}
    assert "other content" in call("PUT", "/orders/17/address", "Paris", **{"Idempotency-Key": "k"}).json()["detail"]
    assert call("PUT", "/orders/17/address", "Atlantis").json() == {"detail": "no carrier goes to Atlantis"}
    assert call("GET", "/orders/17").json() == {"stage": "awaiting payment", "address": "Rome"}

    with ThreadPoolExecutor() as threads:
        streamed = threads.submit(call, "GET", "/orders/17/progress")
        assert call("POST", "/payments/17", True).status_code == 204
        events = re.findall(r"id: (.*)\ndata: (.*)", streamed.result().text)
    assert [data for _, data in events] == ["awaiting payment", "shipping", "shipped"]
    assert call("GET", "/orders/17/progress", **{"Last-Event-ID": events[1][0]}).text.count("data: ") == 1
    assert f"`{call('GET', '/orders/17/receipt').text}`" in GUIDE.read_text()
    assert call("PUT", "/orders/17/address", "Paris").status_code == 409

    call("POST", "/payments/18", False)
    assert call("GET", "/orders/18/receipt").json() == {"detail": "the card was declined"}
    assert call("GET", "/customers/Ada/failed-orders").json() == ["order-18"]
    assert [call("GET", f"/orders/19{path}").status_code for path in ("", "/progress", "/receipt")] == [404] * 3
    assert call("POST", "/orders", {"id": "a b", "customer": "Ada", "address": "Oslo"}).status_code == 422
