"""Runs one agent without Konik and with it, and records everything in which the two could differ (law 14).

Each attempt builds a new agent and a new context, as another worker process would. Only the `World` outlives it.
"""

import asyncio
import itertools
import re
import sys
from collections.abc import Callable
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any, NamedTuple
from unittest.mock import patch

from pydantic import BaseModel, Field

from konik.sdk import Limit, Rate, RunFailed, Stream, WorkerError, task, task_context, workflow
from konik.sdk.agents import ToolApproval, Turn
from konik.testing import Cluster, worker

API_KEY = "sk-31415926"
"""Contexts have it, and the cluster must never."""

tokens = Stream("tokens", str)
model_calls = Limit("model-calls", concurrent=1, rate=Rate(1, per=timedelta(seconds=10), strict=True))


class Size(Enum):
    LARGE = "l"


class Point(NamedTuple):
    x: int
    y: int


class Order(BaseModel):
    order_id: int = Field(alias="orderId")
    sizes: tuple[Size, ...] = (Size.LARGE,)


@dataclass
class Parcel:
    order: Order
    sent: date
    route: tuple[Point, ...]


class Handle:
    """A result that cannot be restored."""

    def __repr__(self):
        return "handle 7"


class Account(BaseModel):
    name: str
    key: str = Field(exclude=True, repr=False)


@dataclass
class Session:
    key: str = API_KEY
    is_verified: bool = False
    cart: list[Any] = field(default_factory=list)


VALUES = {
    "alias": lambda: Order(orderId=1),
    "tuple": lambda: (1, ("a", None)),
    "nested": lambda: Parcel(Order(orderId=2), date(2030, 1, 2), (Point(1, 2),)),
    "scalars": lambda: {"at": datetime(2030, 1, 2, tzinfo=UTC), "sum": Decimal("1.10"), "size": Size.LARGE, "$": 1.0},
    "keys": lambda: {1: "one", 2: {3}},
    "nothing": lambda: None,
}
"""What tools return."""


@dataclass
class World:
    effects: list[str] = field(default_factory=list)
    requests: list[str] = field(default_factory=list)

    def do(self, effect, result=None):
        self.effects.append(effect)
        return effect if result is None else result

    def reply(self, script, seen, step):
        """Returns a model's tool calls as (name, arguments, id), or its text. After its script it quotes all it saw."""
        self.requests.append(repr(seen))
        planned = script[step] if step < len(script) else None
        if planned is None or isinstance(planned, str):
            return planned or f"saw {seen}"
        calls = [(each, {}) if isinstance(each, str) else each for each in planned]
        return [(name, arguments, f"c{step}-{at}") for at, (name, arguments) in enumerate(calls)]

    @contextmanager
    def mcp_server(self):
        """Yields the command of a server whose calls count as effects."""
        with NamedTemporaryFile("r") as calls:
            try:
                yield {"command": sys.executable, "args": [str(Path(__file__).with_name("mcp_server.py")), calls.name]}
            finally:
                self.effects += calls.read().splitlines()


@dataclass
class Case:
    agent: Any
    messages: tuple[Any, ...] = ("hello",)
    options: dict[str, Any] = field(default_factory=dict)
    """They go to the framework."""
    konik: dict[str, Any] = field(default_factory=dict)
    """They go only to the adapter."""
    refusal: str | None = None
    """The reason with which a retry may fail."""
    stops: str | None = None
    """The exception with which the framework's guard ends the agent."""
    pauses_in_a_tool: bool = False
    """Such a tool has no result yet, so a crash before the report repeats the requests of the agent inside it."""
    connected: Callable[[], Any] = nullcontext
    """Returns the asynchronous context manager in which the agent runs."""


def approval_of(arguments):
    return ToolApproval(False, "too much") if "deny" in str(arguments) else ToolApproval(True)


class Framework(NamedTuple):
    run: Callable[..., Any]
    """The adapter."""
    alone: Callable[[Case], Any]
    """Yields the output, the messages, the usage and the last agent for each message, without Konik."""
    shown: Callable[[list[Any]], Any]
    """Leaves ids and times out of messages."""


@task(retries=2)
async def think(number: int, previous: Turn[str, str] | None) -> Turn[str, str]: ...


@workflow
async def converse(count: int, is_limited: bool) -> None:
    turn: Turn[str, str] | None = None
    for number in range(count):
        while True:
            if is_limited:
                turn = await think.options(limit=model_calls)(number, turn)
            else:
                turn = await think(number, turn)
            if not turn.pending:
                break


def _context(case):
    return repr(case.options.get("deps", case.options.get("context")))


def _outcome(world, turns):
    return {"turns": turns, "effects": sorted(world.effects), "requests": sorted(world.requests)}


def without_konik(framework, build):
    case, turns = build(world := World()), []

    async def collect():
        try:
            async with case.connected():
                async for output, messages, *rest in framework.alone(case):
                    turns.append((repr(output), framework.shown(messages), *rest, _context(case)))
        except Exception as error:
            if type(error).__name__ != case.stops:
                raise
            turns.append(case.stops)

    asyncio.run(collect())
    assert case.stops is None or turns[-1] == case.stops, "the guard has not stopped the agent"
    return _outcome(world, turns)


def with_konik(framework, build, *, is_limited=False, crash_at=None):
    """Returns the outcome or the error, and the retries. A crash follows a checkpoint or precedes a report."""
    world, turns, moments, retries, put = World(), [], itertools.count(1), [], worker._Checkpoints.put

    def may_crash():
        if next(moments) == crash_at:
            raise WorkerError("the worker has died")

    async def put_and_crash(self, request):
        answer = await put(self, request)
        may_crash()
        return answer

    async def function(number, previous):
        case, pending = build(world), previous.pending if previous else []
        retries.append(task_context().attempt_number)
        for call in pending:
            call.approval = approval_of(call.arguments)
        try:
            message = None if pending else case.messages[number]
            async with case.connected():
                turn = await framework.run(case.agent, message, previous, **case.options, **case.konik)
        except Exception as error:
            if type(error).__name__ != case.stops:
                raise
            may_crash()
            turns.append(case.stops)
            return Turn(None, [], "")
        may_crash()
        messages = framework.shown(turn.messages())
        if not turn.pending:
            usage = (turn.usage.requests, turn.usage.input_tokens, turn.usage.output_tokens)
            turns.append((repr(turn.output), messages, usage, turn.last_agent, _context(case)))
        turn.output = None
        return turn

    cluster = Cluster(converse, retries=True)
    cluster.replace(think, function)
    with patch.object(worker._Checkpoints, "put", put_and_crash):
        run = cluster.start(converse, len(build(World()).messages), is_limited)
        cluster.skip(timedelta(minutes=10))
    assert API_KEY.encode() not in b"".join(cluster.engine.view.pairs.values())
    try:
        _ = run.result
    except RunFailed as error:
        assert len(world.effects) == len(set(world.effects)), "an effect was repeated before the refusal"
        return str(error), sum(map(bool, retries))
    return _outcome(world, turns), sum(map(bool, retries))


def compare(framework, build):
    expected, case = without_konik(framework, build), build(World())

    def check(outcome, mode):
        if isinstance(outcome, str):
            assert case.refusal and re.search(case.refusal, outcome), f"{mode}: {outcome}"
            return
        if case.pauses_in_a_tool and mode.startswith("crash"):
            outcome["requests"] = sorted(set(outcome["requests"]))
        for name, value in expected.items():
            assert outcome[name] == value, f"{mode}: the {name} differ\n{outcome[name]}\n{value}"

    plain, retries = with_konik(framework, build)
    check(plain, "plain")
    limited = with_konik(framework, build, is_limited=True)
    check(limited[0], "limited")
    assert (type(limited[0]), limited[1]) == (type(plain), retries), "the limit has caused a replay"
    if isinstance(plain, str):
        return
    for moment in itertools.count(1):
        outcome, retries = with_konik(framework, build, crash_at=moment)
        if not retries:
            assert moment > 1
            return
        check(outcome, f"crash {moment}")
