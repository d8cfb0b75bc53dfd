"""Gets the verdicts that a command has asked for from the workers of any node (`statemachine/questions.py`)."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from time import monotonic
from typing import Final

import msgpack

from konik.api.pb.verdicts_pb2 import ValueQuestion, ValueVerdict
from konik.cluster.gateway import builders
from konik.cluster.links.partitions import ClusterPartitions
from konik.cluster.operations.requests import ask
from konik.cluster.peers.frames import REQUEST_BYTES_MAX
from konik.statemachine import questions
from konik.statemachine.entry import Result, refused
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.topology.routing import DEFINITIONS

WORKER_SECONDS_MAX: Final = 3.0
"""How long a caller waits for a worker to appear, as during its restart."""
VERDICT_SECONDS_MAX: Final = 15.0
FIRST_PAUSE_SECONDS: Final = 0.05
NOTE_SECONDS_MAX: Final = 1.0

Send = Callable[[bytes, float | None], Awaitable[Result]]
"""Sends a command's request, given the seconds until the caller's deadline."""


async def resolved(
    partitions: ClusterPartitions, tenant: str, request: bytes, result: Result, send: Send, until: float | None
) -> Result:
    """Answers the questions in a command's `result`, and sends it again. `until` is the caller's deadline."""

    def left_s() -> float | None:
        return None if until is None else max(0.0, until - monotonic())

    verdicts: list[ValueVerdict] = []
    for _ in range(questions.ROUNDS_MAX):
        for question in questions.asked_by(result):
            # A caller with a short deadline still learns which worker is missing.
            seconds = WORKER_SECONDS_MAX if (left := left_s()) is None else min(WORKER_SECONDS_MAX, left / 2)
            verdict = await verdict_on(partitions, tenant, question, seconds)
            if verdict is None or verdict.problem:
                return questions.unanswered(question, verdict)
            verdicts.append(verdict)
        result = await send(_attached(verdicts, request), left_s())
        if not questions.is_asking(result):
            return result
    return refused(Code.ABORTED, "the value's receiver kept changing while it was validated; try again")


def _attached(verdicts: Sequence[ValueVerdict], request: bytes) -> bytes:
    """A value of many megabytes does not fit into a command twice."""
    if len(whole := questions.attached(verdicts, request)) <= REQUEST_BYTES_MAX:
        return whole
    for verdict in verdicts:
        verdict.ClearField("value")
    return questions.attached(verdicts, request)


async def verdict_on(
    partitions: ClusterPartitions, tenant: str, question: ValueQuestion, worker_seconds: float
) -> ValueVerdict | None:
    """Returns None if no worker appears within `worker_seconds`. If a worker dies, another one is asked."""
    request = msgpack.packb((tenant, question.SerializeToString()))
    pause_s = FIRST_PAUSE_SECONDS
    try:
        async with asyncio.timeout(VERDICT_SECONDS_MAX):
            while (verdict := await _from_any_node(partitions, request)) is None and worker_seconds > 0:
                await asyncio.sleep(min(pause_s, worker_seconds))
                worker_seconds -= pause_s
                pause_s *= 2
    except TimeoutError:
        return ValueVerdict(problem=f"its worker has not answered within {VERDICT_SECONDS_MAX:g} s")
    if verdict is None:
        own = partitions.replica(DEFINITIONS, partitions.config.node)
        missing = msgpack.packb((tenant, question.builders[0].task))
        with suppress(Rejection):
            await ask(own, builders.NOTE_MISSING, missing, seconds=NOTE_SECONDS_MAX)
    return verdict


async def _from_any_node(partitions: ClusterPartitions, request: bytes) -> ValueVerdict | None:
    """A worker has a stream to every node, unless it is behind a proxy."""
    own = partitions.config.node
    for node in sorted(partitions.nodes(DEFINITIONS), key=lambda node: node != own):
        result = await partitions.replica(DEFINITIONS, node).operate(builders.ASK, request)
        if result.code is Code.OK:
            return ValueVerdict.FromString(result.body)
    return None
