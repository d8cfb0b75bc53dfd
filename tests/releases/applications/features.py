"""Leaves runs of `workflows.py` waiting in every way that 0.3.0 has added, and states their results."""

from contextlib import aclosing
from pathlib import Path

from konik.api.pb.enums_pb2 import COMPLETED
from konik.sdk import Worker
from tests.releases.applications import workflows as flows
from tests.releases.applications.support import assert_equal, go, until

PRICING, ROUNDS = flows.pricing(10), flows.rounds("old")

RUNS = {
    "holder": (flows.locking, [], "locked by holder"),
    "waiter": (flows.locking, [], "locked by waiter"),
    "seat-1": (flows.seated, ["large", 0], "seat-1"),
    "seat-2": (flows.seated, ["large", 0], "seat-2"),
    "seat-small": (flows.seated, ["small", 0], "seat-small"),
    "seat-paying": (flows.seated, ["paying", 1], "seat-paying"),
    "within-rate": (flows.rated, [], "within-rate"),
    "over-rate": (flows.rated, [], "over-rate"),
    "backing-off": (flows.backing_off, [], 1),
    "queued": (flows.queued, [], "queued"),
    "held-attempt": (flows.queued, [], "held-attempt"),
    "batching": (flows.batching, [], ["one", "two", "batching"]),
    "held": (flows.holding, [], "rescued"),
    "given-up": (flows.holding, [], "ERROR"),
    "expiring": (flows.holding_briefly, [], "ERROR"),
    "stuck": (flows.stuck, [], "EXCEPTION"),
    "assigned": (PRICING, [1], "one assigned 7"),
    "rewound": (PRICING, [1], "one rewound 60"),
    "migrated": (PRICING, [1], "one migrated 60"),
    "restarted": (ROUNDS, [[]], ["one in old", "two in old", "restarted in new"]),
    "completing": (flows.completing, [], "from outside"),
    "checkpointing": (flows.checkpointing, ["1.50"], "2.50 from start"),
    "masking": (flows.masking, ["1234"], 4),
    "enclosing": (flows.enclosing, [flows.ENVELOPES], [flows.ENVELOPES] * 2),
    "grouping": (flows.grouping, [["a", "b"]], ["EARLY", "A", "B"]),
    "racing": (flows.racing, [["slower", "faster"]], "first"),
    "sharing": (flows.sharing, [], ["one", "sharing"]),
    "parent": (flows.parent, [], ["parent_one got parent", "parent_two got a sent event"]),
    "sending": (flows.sending, [], None),
    "handling": (flows.handling, [], "a nudge, then handling"),
    "computing": (flows.computing, ["double"], "2025-03-30T12:00:00+02:00 31 [2, 51] True 1998"),
}
"""The workflow and the arguments of each run, and its result, or its status if it does not complete."""

WORKFLOWS = list(dict.fromkeys([flows.compensating, *(flow for flow, _, _ in RUNS.values())]))
TASKS = list({task.name: task for flow in WORKFLOWS for task in flow.tasks}.values())
REPAIRED = ("assigned", "rewound", "migrated")


async def start(client):
    await client.deploy(*WORKFLOWS)
    await client.subscribe("runs", ["wf_run"])
    await client.set_limit(flows.seats, concurrent=0)
    await client.start(flows.compensating.options(id="compensating"))
    runs = {id: await client.start(flow.options(id=id), *arguments) for id, (flow, arguments, _) in RUNS.items()}
    async with aclosing(client.changes("runs")) as changes:
        await (change := await anext(changes)).ack()
        Path("acknowledged").write_text(change.id)

    for id in ("held-attempt", "racing"):
        await runs[id].pause()
    await client.send(go, "faster", "first")
    await client.send(go, "slower", "second")
    for key in (*REPAIRED, "restarted", "batching", "sharing-early"):
        await client.send(go, key, "one", id=f"{key}-one")
    await client.send(go, "batching", "two")
    for id in ("stuck", "handling"):
        await client.interrupt(id, flows.nudged, "a nudge")

    async with Worker(client, [each for each in TASKS if each.name != "routed"]):
        for id in ("held", "given-up", "expiring"):
            await until(runs[id].is_held)
        for id, variable in (("masking", "answer"), ("enclosing", "from_task"), ("computing", "packed")):
            await until(runs[id].variables, lambda found, variable=variable: variable in found)
        for flow in (flows.compensating, flows.checkpointing, flows.stuck):
            await until(lambda flow=flow: client.incidents(flow))
        await runs["within-rate"].result()

    await runs["assigned"].set(total=7)
    await runs["rewound"].rewind(go)
    await client.deploy(flows.pricing(20))
    assert (await runs["migrated"].migrate()).moved == 1
    assert_equal([id for id, run in runs.items() if await run.status() not in ("RUNNING", "HALTED")], ["within-rate"])


async def finish(client):
    runs = {id: client.run(flow, id) for id, (flow, _, _) in RUNS.items()}
    lock = await client.limit(flows.lock, "account")
    assert_equal((lock.held, lock.waiting, (await client.limit(flows.seats)).waiting), (1, 1, 4))
    assert "1234" not in str(await runs["masking"].variables())

    await client.deploy(flows.rounds("new"))
    assert_equal((await client.deploy(flows.pricing(30), migrate=True)).moved, len(REPAIRED))
    await client.set_limit(flows.seats, reset=True)
    await client.complete(Path("token").read_text(), "from outside")
    await client.run(flows.compensating, "compensating").rescue(compensations=True)
    await runs["held"].rescue()
    await runs["given-up"].fail()
    await runs["stuck"].abort()
    for id in ("held-attempt", "racing"):
        await runs[id].resume()
    unborn = await client.start(flows.handling.options(id="unborn"))
    await client.send(go, "batching", "one", id="batching-one")
    await client.send(go, "restarted", "two")
    for id in reversed(RUNS):
        await client.send(go, id, id)

    async with Worker(client, TASKS), Worker(client, [flows.quote], queues=["late"]):
        for id, run in runs.items():
            is_completed = (await run.ended()).status == COMPLETED
            assert_equal((id, await run.result() if is_completed else await run.status()), (id, RUNS[id][2]))
        assert_equal(await unborn.result(), "a kept interrupt, then sending")
        await until(lambda: client.incidents(flows.compensating), lambda found: "down" not in str(found))
    assert_equal([each async for each in runs["queued"].stream(flows.pieces)], ["queued"])
    _check_calls()
    await _check_changes(client)


def _check_calls():
    """The limits have kept their order, and no finished call or checkpoint has run again."""
    seats, locks = ["seat-paying", "seat-1", "seat-small", "seat-2"], ["locked by holder", "locked by waiter"]
    for ordered in (seats, locks):
        assert_equal([each for each in flows.calls if each in ordered], ordered)
    assert_equal(sorted(flows.calls), sorted([*seats, *locks, "over-rate", "undo given-up", "undo expiring"]))


async def _check_changes(client):
    """The subscription has the start and the end of each run, except for the change that was acknowledged."""
    changes = [each async for each in client.changes("runs", follow=False)]
    assert Path("acknowledged").read_text() not in [each.id for each in changes]
    runs = [each.record.wf_run for each in changes]
    for id in RUNS:
        assert_equal((id, {run.HasField("end_time") for run in runs if run.id.id == id}), (id, {False, True}))
