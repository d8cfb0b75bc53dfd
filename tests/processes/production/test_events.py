"""Searches by input, starts with an event, queues and event streams, from programs and the shell at three nodes."""

import asyncio
import json
from dataclasses import dataclass
from datetime import timedelta

import pytest
from typer.testing import CliRunner

from konik.sdk import (
    Client,
    Event,
    FailedPrecondition,
    Failure,
    InvalidArgument,
    ResourceExhausted,
    RunFailed,
    SyncClient,
    WorkflowEvent,
    workflow,
)
from konik.sdk.cli.main import app
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow


@dataclass
class Order:
    id: str
    customer: str
    price: float


@dataclass
class Size:
    items: int


class TooDear(Failure): ...


added = Event("events-added", str, queue=3, expires=timedelta(days=1))
grown = WorkflowEvent("events-grown", Size)


@workflow(name="events-buy")
def buy(order: Order, channel: str = "web") -> Order:
    if order.price > 100:
        raise TooDear(order.id)
    return order


@workflow(name="events-cart")
def cart(user: str, size: int) -> list[str]:
    items: list[str] = []
    while len(items) < size:
        items.append(added.wait(user))
        grown.throw(Size(len(items)))
    return items


@pytest.fixture(scope="module")
def sync(cluster):
    with SyncClient(cluster.addresses) as client:
        client.register(buy)
        client.register(cart)
        yield client


def with_client(story):
    """Makes a test of an async function that takes a client."""

    def test(cluster, sync):
        async def run():
            async with Client(cluster.addresses) as client:
                await story(client)

        asyncio.run(run())

    return test


@pytest.fixture
def konik(cluster, sync):
    def run(command, *words):
        return CliRunner().invoke(app, [command, "--server", cluster.addresses[0], *words])

    return run


def adding(user, item):
    return cart.options(id=f"cart-{user}", if_exists="use").with_event(added, item)


@with_client
async def test_a_customers_failed_run_is_found_with_a_typed_handle(client):
    orders = [Order("o-1", "Ada", 500), Order("o-2", "Ada", 5), Order("o-3", "Bob", 500)]
    failed, *_ = [await client.start(buy, order) for order in orders]
    (found,) = [run async for run in client.runs(buy, status="failed", where={"order.customer": "Ada"})]
    assert found.id == failed.id
    with pytest.raises(RunFailed, match="o-1"):
        await found.result()
    completed = client.runs(buy, status="completed", where={"order.customer": "Ada"})
    assert [await run.result() async for run in completed] == [orders[1]]
    with pytest.raises(InvalidArgument, match="order.price.*not indexed"):
        await anext(client.runs(buy, where={"order.price": 5}))


@with_client
async def test_a_search_continues_over_pages(client):
    started = await asyncio.gather(*(client.start(buy, Order(f"m-{n}", "Many", 1)) for n in range(105)))
    found = [run.id async for run in client.runs(buy, where={"order.customer": "Many"})]
    assert sorted(found) == sorted(run.id for run in started)


@with_client
async def test_racing_starts_make_one_run_that_gets_every_event(client):
    runs = await asyncio.gather(*(client.start(adding("race", item), "race", 3) for item in "abc"))
    assert sorted(await runs[0].result()) == ["a", "b", "c"]
    with pytest.raises(FailedPrecondition, match="has finished"):
        await client.start(adding("race", "d"), "race", 3)


@with_client
async def test_a_stream_waits_in_one_call_resumes_from_a_cursor_and_ends_with_the_run(client):
    run = await client.start(adding("stream", "a"), "stream", 3)
    calls, call = [], client.call
    client.call = lambda name, *args, **more: calls.append(name) or call(name, *args, **more)
    events = run.events(grown)
    first = await anext(events)
    second = asyncio.ensure_future(anext(events))
    await asyncio.sleep(0.3)
    await client.send(added, "stream", "b")
    assert (first.content, (await second).content) == (Size(1), Size(2))
    assert calls.count("AwaitWorkflowEvents") == 2
    with pytest.raises(TimeoutError, match="has not published another events-grown"):
        await anext(run.events(grown, after=second.result().cursor, timeout=timedelta(milliseconds=100)))
    assert [each.content.items async for each in run.events(grown, follow=False)] == [1, 2]

    async with Client(client.servers.order()[-1]) as other:
        resumed = other.run(cart, "cart-stream").events(grown, after=first.cursor)
        assert (await anext(resumed)).content == Size(2)
        last = asyncio.ensure_future(anext(resumed, None))
        await run.abort()
        assert await last is None


def test_the_blocking_client_queues_starts_follows_and_searches(sync):
    for item in "bcd":
        sync.send(added, "sync", item)
    with pytest.raises(ResourceExhausted, match="queue of events-added for this key is full"):
        sync.send(added, "sync", "e")
    run = sync.start(adding("sync", "a"), "sync", 4)
    assert [each.content for each in run.events(grown)] == [Size(number) for number in (1, 2, 3, 4)]
    assert [each.result() for each in sync.runs(cart, where={"user": "sync"})] == [["a", "b", "c", "d"]]


def test_the_shell_finds_runs_by_their_inputs(konik, sync):
    dear = sync.start(buy, Order("s-1", "Shell", 500), "phone")
    sync.start(buy, Order("s-2", "Shell", 5), "phone")

    def ids(*words):
        return [
            json.loads(line)["id"]["id"]
            for line in konik("list", "events-buy", *words, "-o", "json").stdout.splitlines()
        ]

    assert ids("--status", "failed", "--where", "order.customer=Shell", "--since", "1h") == [dear.id]
    assert ids("--where", "order.id=s-1", "--where", "channel=phone") == [dear.id]
    assert ids("--where", "order.customer=Shell", "--until", "1h ago") == []
    refused = konik("list", "events-buy", "--where", "order.custmer=Shell")
    assert refused.exit_code == 1 and "The searchable inputs are channel, order.id, order.customer" in refused.stderr


def test_the_shell_queues_starts_with_an_event_and_follows(konik):
    assert "the event is stored" in konik("send", "events-added", "shell", "b").stdout
    assert "number 2 in the event queue" in konik("send", "events-added", "shell", "c").stdout
    start = ("events-cart", "user=shell", "size=4", "--id", "cart-shell", "--if-exists", "use")
    assert konik("start", *start, "--event", "events-added=a=1").stdout == "cart-shell\n"
    lines = [line.split("  ") for line in konik("events", "cart-shell", "events-grown").stdout.splitlines()]
    assert [json.loads(content) for _, _, content in lines] == [{"items": number} for number in (1, 2, 3)]
    result = konik("start", *start, "--event", "events-added=d", "--wait").stdout
    assert json.loads(result) == ["a=1", "b", "c", "d"]
    rest = konik("events", "cart-shell", "events-grown", "--after", lines[-1][0], "--follow").stdout
    assert rest.endswith('  {"items": 4}\n') and rest.count("\n") == 1


def test_a_stream_and_a_queue_continue_when_the_leader_is_killed(tmp_path):
    async def sizes(run):
        return [each.content.items async for each in run.events(grown)]

    async def story(cluster):
        async with Client(cluster.addresses) as client:
            await cart.register(client)
            run = await client.start(adding("kill", "a"), "kill", 3)
            reading = asyncio.ensure_future(sizes(run))
            await run.pause()
            for item in "bc":
                await client.send(added, "kill", item)
            cluster.leader().kill()
            await run.resume()
            return await reading, await run.result()

    with Cluster(tmp_path) as cluster:
        assert asyncio.run(story(cluster.bootstrap())) == ([1, 2, 3], ["a", "b", "c"])
