"""A run that is held at a lost result or a new member keeps the laws of a run, in every construct that calls a task."""

import textwrap

import pytest

from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.api.pb.runs_pb2 import SupplyResultRequest
from konik.sdk import HandlerFailed, to_value
from konik.statemachine.machine import Machine
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.durations import DAY
from tests.engine.partitions.splitting import Splitting, run_id
from tests.samples import sample
from tests.workflows.shop import release

PROGRAM = """
import asyncio
from datetime import timedelta
from enum import StrEnum
from konik.sdk import *

DAY = timedelta(days=1)
poked = Event("poked", str)
asked = Request("asked", str, str)
keys, results = [], []

class Status(StrEnum):
    PAID = "paid"
    {member}

@task
def charge_now(order: str) -> Status:
    if order == "other":
        return Status.PAID
    keys.append(task_context().idempotency_key)
    return results.pop() if results else Status.PAID

@task
async def charge(order: str) -> Status:
    return charge_now.function(order)

@task
async def note(text: str) -> None: pass

@workflow
async def buy(order: str) -> str:
    found = ""

    @interrupt(poked)
    async def on_poked(text: str) -> None:
        nonlocal found
        if text == "charge":
            found = await charge(order)
        else:
            await note(text)

    @interrupt(asked)
    async def on_asked(text: str) -> str:
        try:
            return await charge(order)
        except Exception:
            return "caught"

    undo(note, "undo")
    await asyncio.sleep(60)
    try:
{body}
    except Exception:
        return "caught"
    return str(found)
"""

BODIES = {
    "call": "found = await charge(order)",
    "handler": "wait_until(lambda: found != '')",
    "timeout": "async with asyncio.timeout(5 * 86400):\n    found = await charge(order)",
    "gather": "found, _ = await asyncio.gather(charge(order), charge('other'), return_exceptions=True)",
    "parallel": "with parallel():\n    found = await charge(order)\n    await charge('other')",
    "first": "found = first(lambda: charge_now(order), lambda: sleep(5 * DAY))",
}

CURES = ("rescue", "supply", "migrate")
"""The first two are for a lost result, and the last is for a new member."""


class Held:
    """A run that is held at the result of its call."""

    def __init__(self, folder, body, cure):
        text = PROGRAM.replace("{body}", textwrap.indent(BODIES["handler" if body == "request" else body], " " * 8))
        old = release(text.format(member=""), folder)
        self.code = release(text.format(member="VOID = 'void'"), folder)
        self.code.results.append(self.code.Status.VOID if cure == "migrate" else object())
        self.cluster = Cluster(old.buy)
        self.run = self.cluster.start(old.buy.options(id=run_id(moves=True)), "o-1")
        self.cluster.deploy(self.code.buy)
        self.cluster.skip(DAY)
        if body == "handler":
            self.cluster.interrupt(self.run, old.poked, "charge")
        elif body == "request":
            with pytest.raises(TimeoutError):
                self.ask()
        self.expected = "void" if cure == "migrate" else "paid"
        assert self.run.is_held and not self.notes

    @property
    def notes(self):
        return [text for name, text in self.cluster.calls if name == "note"]

    def ask(self):
        return self.cluster.request(self.run, self.code.asked, "", id="request")

    def supplied(self):
        (call,) = (call for call in self.run._task_runs() if call.attempts[-1].error.is_result_lost)
        return SupplyResultRequest(task_run_id=call.id, result=to_value("paid"))

    def rescue(self):
        self.run.rescue()

    def supply(self):
        self.cluster.engine.call("SupplyResult", self.supplied())

    def migrate(self):
        self.run.migrate()

    def finish(self):
        self.cluster.skip(DAY)
        assert (self.run.result, self.cluster.incidents()) == (self.expected, [])

    def load(self, engine):
        """Continues with a snapshot of that engine, and without any cache."""
        own = self.cluster.engine
        own.view.restore(engine.view.snapshot())
        own.machine = Machine(own.view, lambda index, command, error: own.unexpected.append(error))
        own.index, own.now_ms = engine.index, engine.now_ms


@pytest.mark.parametrize(("body", "cure"), sample([(body, cure) for body in BODIES for cure in CURES], every=7))
def test_the_run_continues_after_a_handler_a_pause_and_a_snapshot(tmp_path, body, cure):
    held = Held(tmp_path, body, cure)
    held.cluster.interrupt(held.run, held.code.poked, "poke")
    held.run.pause()
    held.load(held.cluster.engine)
    getattr(held, cure)()
    held.cluster.skip(DAY)
    assert (held.run.status, len(held.code.keys)) == ("HALTED", 1)
    held.run.resume()
    held.finish()
    assert held.notes == ["poke"]
    assert held.code.keys == held.code.keys[:1] * (2 if cure == "rescue" else 1)


@pytest.mark.slow
@pytest.mark.parametrize("cure", ["rescue", "migrate"])
@pytest.mark.parametrize("body", ["call", "handler", "gather"])
def test_an_abort_ends_the_hold_and_compensates(tmp_path, body, cure):
    held = Held(tmp_path, body, cure)
    held.run.abort()
    assert (held.run.failure, held.notes, held.cluster.incidents()) == ("aborted", ["undo"], [])


@pytest.mark.slow
@pytest.mark.parametrize("cure", ["rescue", "migrate"])
def test_a_rewind_makes_a_new_call(tmp_path, cure):
    held = Held(tmp_path, "call", cure)
    held.expected = "paid"
    held.run.rewind("sleep")
    held.finish()
    assert len(set(held.code.keys)) == 2


@pytest.mark.slow
@pytest.mark.parametrize("cure", CURES)
def test_the_hold_moves_with_a_split(tmp_path, cure):
    held = Held(tmp_path, "call", cure)
    split = Splitting([held.cluster.engine])
    split.fork()
    split.finish()
    held.load(split.child)
    held.cluster._worker._polled.clear()  # The worker polls the new partition.
    getattr(held, cure)()
    held.finish()


def test_a_result_that_is_supplied_in_time_counts_after_a_long_pause(tmp_path):
    held = Held(tmp_path, "timeout", "supply")
    held.run.pause()
    held.supply()
    held.cluster.skip(9 * DAY)
    held.run.resume()
    held.finish()


@pytest.mark.slow
@pytest.mark.parametrize("order", ["set supply", "migrate supply", "pause supply migrate resume"])
def test_a_repair_beside_a_supplied_result_does_not_repeat_the_call(tmp_path, order):
    held = Held(tmp_path, "call", "supply")
    others = {"set": lambda: held.run.set(order="o-2"), "pause": held.run.pause, "resume": held.run.resume}
    for action in order.split():
        (others.get(action) or getattr(held, action))()
    held.finish()
    assert len(held.code.keys) == 1


@pytest.mark.slow
def test_a_result_for_a_deleted_run_does_not_reach_the_next_one_with_its_id(tmp_path):
    held = Held(tmp_path, "call", "supply")
    late = held.supplied()
    held.run.terminate()
    held.cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=held.run.id))
    held.code.results.append(object())
    successor = held.cluster.start(held.code.buy.options(id=held.run.id.id), "o-2")
    held.cluster.skip(DAY)
    with pytest.raises(Refused, match="no such call"):
        held.cluster.engine.call("SupplyResult", late)
    assert successor.is_held


@pytest.mark.parametrize("cure", sample(CURES, every=3))
def test_a_request_waits_for_its_held_handler(tmp_path, cure):
    held = Held(tmp_path, "request", cure)
    getattr(held, cure)()
    held.cluster.skip(DAY)
    assert held.ask() == held.expected
    assert len(set(held.code.keys)) == 1 and not held.cluster.incidents()


@pytest.mark.slow
@pytest.mark.parametrize("cure", ["rescue", "migrate"])
def test_a_request_gets_the_error_that_an_operator_has_released(tmp_path, cure):
    held = Held(tmp_path, "request", cure)
    held.run.fail()
    with pytest.raises(HandlerFailed, match="result is (lost|newer)"):
        held.ask()
    assert (held.run.status, held.notes, held.cluster.incidents()) == ("RUNNING", [], [])
