"""Three buffers in one process, with workers that move between them and readers that resume anywhere."""

import asyncio
from contextlib import aclosing
from random import Random

import pytest

from konik.api.pb.streams_pb2 import StreamPieces
from konik.api.pb.worker_pb2 import StreamChunk
from konik.cluster.partitions import streams
from konik.cluster.streams import buffer, exchange
from konik.cluster.streams.exchange import Exchange, Wanted
from konik.statemachine.entry import DONE, refused
from konik.statemachine.queries.shared.stream_cursors import StreamPosition
from konik.statemachine.rejection import Code
from tests.samples import sample

NODES = ("a", "b", "c")


class Node:
    """The part of a replica that leads to its buffer."""

    status = "serving"

    def __init__(self):
        self.streams, self.operations, self.opened, self.is_silent = {}, {}, [], False
        self.buffer = buffer.Buffer()
        self.buffer.serve(self)

    def open(self, name, request=b""):
        ours, theirs = streams.Stream.pair()
        if not self.is_silent:
            streams.serve(ours, self.streams[name](ours, request))
        self.opened.append(ours)
        return theirs


class Network:
    def __init__(self):
        self.at = {name: Node() for name in NODES}
        self.gateways = {name: Exchange(self, name) for name in NODES}

    def nodes(self, number):
        return NODES

    def replica(self, number, node):
        return self.at[node]

    def restart(self, name):
        lost, self.at[name] = self.at[name], Node()
        for stream in lost.opened:
            stream.close()

    async def write(self, node, task, pieces, offset=0, attempt=0, tenant="t", run="r", name="s", **more):
        chunk = StreamChunk(name=name, pieces=pieces, offset=offset, attempt_number=attempt, **more)
        chunk.task_run_id.wf_run_id.id, chunk.task_run_id.task_guid = run, str(task)
        chunk.scheduled_at.FromMilliseconds(1_000 + 10 * task + attempt)
        await settle()
        self.gateways[node].write(tenant, chunk)
        await settle()

    def follow(self, ending, node="a", after="", since_ms=0):
        return self.gateways[node].read(Wanted(("t", "r"), "s", since_ms, StreamPosition(after, "s")), ending)

    async def items(self, **arguments):
        (ended := asyncio.Future()).set_result(None)
        return [item async for message in self.follow(ended, **arguments) for item in message.items]


async def settle():
    for _ in range(10):
        await asyncio.sleep(0)


def shown(items):
    return [each.json or ("reset" if each.is_reset else each.missed) for each in items]


@pytest.fixture(autouse=True)
def quick(monkeypatch):
    monkeypatch.setattr(exchange, "RETRY_SECONDS", 0)
    monkeypatch.setattr(exchange, "BACKLOG_SECONDS_MAX", 0.2)


@pytest.mark.asyncio
@pytest.mark.parametrize("seed", sample(range(10), every=3))
async def test_each_piece_arrives_once_and_in_order_from_every_cursor(seed):
    chance, network, written = Random(seed), Network(), []
    for task in range(12):
        node, pieces = chance.choice(NODES), []
        for _ in range(chance.randint(1, 3)):
            new = [f"{task}.{len(pieces) + each}" for each in range(chance.randint(1, 3))]
            if chance.random() < 0.2:
                node = chance.choice(NODES)
                await network.write(node, task, pieces + new)
            else:
                await network.write(node, task, new, len(pieces))
            pieces += new
        await network.write(node, task, [], len(pieces), is_complete=True)
        written += pieces
    items = await network.items()
    assert shown(items) == written
    assert max(len(each.cursor) for each in items) < 160
    for index, item in enumerate(items):
        assert shown(await network.items(node=chance.choice(NODES), after=item.cursor)) == written[index + 1 :]


@pytest.mark.asyncio
async def test_a_live_reader_survives_the_writers_node_and_a_retry():
    network, ending, items = Network(), asyncio.Future(), []

    async def read():
        async for message in network.follow(ending):
            items.extend(message.items)
        return message

    reading = asyncio.create_task(read())
    await network.write("b", 1, ["x"])
    network.restart("b")
    await network.write("c", 1, ["x", "y"])
    await network.write("b", 1, ["z"], attempt=1)
    await settle()
    await network.write("c", 1, ["from the attempt that has timed out"], 2)
    assert shown(items) == ["x", "y", "reset", "z"]
    ending.set_result(None)
    assert await reading == StreamPieces(is_last=True) and len(items) == 4
    await settle()
    assert not any(node.buffer._subscribers for node in network.at.values())


@pytest.mark.asyncio
async def test_a_stalled_reader_holds_no_memory_and_is_told_its_gap(monkeypatch):
    monkeypatch.setattr(buffer, "RUN_BYTES_MAX", 2_500)
    monkeypatch.setattr(exchange, "READER_BYTES_MAX", 5_000)
    network, ending = Network(), asyncio.Future()
    async with aclosing(network.follow(ending)) as messages:
        assert not (await anext(messages)).items
        for offset in range(100):
            await network.write("b", 1, [str(offset)], offset)
            assert network.gateways["a"].waiting_bytes <= 5_000 and network.at["b"].buffer.size <= 2_500
        assert network.gateways["a"].waiting_bytes == 0
        ending.set_result(None)
        missed, *rest = shown([item async for message in messages for item in message.items])
    assert missed > 50 and rest == [str(each) for each in range(missed, 100)]


@pytest.mark.asyncio
async def test_other_tenants_runs_and_earlier_runs_with_the_id_stay_hidden():
    network = Network()
    await network.write("a", 1, ["earlier run"])
    await network.write("a", 2, ["other tenant"], tenant="u")
    await network.write("a", 2, ["other run"], run="q")
    await network.write("a", 2, ["mine"])
    assert shown(await network.items(since_ms=1_020)) == ["mine"]


@pytest.mark.asyncio
async def test_a_silent_node_does_not_hold_up_the_others():
    network = Network()
    await network.write("b", 1, ["x"])
    network.at["c"].is_silent = True
    assert shown(await network.items()) == ["x"]


@pytest.mark.asyncio
@pytest.mark.parametrize(("remembered_s", "expected"), [(0, ["x", "y"]), (60, ["y", "x"])])
async def test_a_node_that_was_unreachable_is_waited_for_again(monkeypatch, remembered_s, expected):
    monkeypatch.setattr(exchange, "DOWN_SECONDS", remembered_s)
    network = Network()
    await network.write("c", 1, ["x"])
    await network.write("b", 2, ["y"])

    async def ping(*_):
        await settle()
        await settle()
        return answer

    network.at["c"].status, network.at["c"].operate = None, ping
    answer = refused(Code.UNAVAILABLE, "no link")
    assert shown(await network.items()) == ["y"]
    answer, ending, items = DONE, asyncio.Future(), []
    async for message in network.follow(ending):
        items += message.items
        if not ending.done():
            ending.set_result(None)
    assert shown(items) == expected


@pytest.mark.asyncio
async def test_the_last_pieces_are_read_from_a_node_that_has_just_returned(monkeypatch):
    monkeypatch.setattr(exchange, "RETRY_SECONDS", 60)
    network = Network()

    async def ping(*_):
        return refused(Code.UNAVAILABLE, "no link")

    network.at["c"].status, network.at["c"].operate = None, ping
    assert await network.items() == []
    network.restart("c")
    await network.write("c", 1, ["x"])
    assert shown(await network.items()) == ["x"]


@pytest.mark.asyncio
async def test_a_buffer_drops_the_runs_that_are_oldest_or_expired(monkeypatch):
    network = Network()
    network.at["a"].buffer.size_max = 1_000
    for run in "r123456":
        await network.write("a", 1, ["x"], run=run)
    kept = network.at["a"].buffer
    assert 0 < kept.size <= 1_000 and await network.items() == []
    monkeypatch.setattr(buffer, "KEPT_SECONDS", 0)
    kept._drop_oldest()
    assert kept.size == 0 and not kept._runs


@pytest.mark.asyncio
async def test_more_concurrent_writers_than_a_cursor_lists_lose_and_repeat_nothing():
    network = Network()
    for offset in range(2):
        for task in range(100):
            await network.write("a", task, [f"{task}.{offset}"], offset)
    assert shown(await network.items()) == [f"{task}.{offset}" for offset in range(2) for task in range(100)]


@pytest.mark.asyncio
@pytest.mark.parametrize("writers", [1, 70], ids=["remembered", "forgotten"])
async def test_the_start_of_a_retry_resets_its_task_once(writers):
    network = Network()
    for task in range(writers):
        await network.write("a", task, ["1"])
    cursor = (await network.items())[-1].cursor
    for node in "bc":
        await network.write(node, 0, [], attempt=1, name="")
    assert [(each.task_guid, each.name, each.is_reset) for each in await network.items(after=cursor)] == [
        ("0", "s", True)
    ]
