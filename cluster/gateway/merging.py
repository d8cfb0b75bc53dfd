"""Asks every partition and combines the answers: the shares of a query, or the survey of a command.

An answer is whole, or it is a refusal that names a partition. Each share is a linearisable read of its partition, but
the partitions are not read at the same instant. `statemachine/partitions/surveys.py` explains surveys.
"""

import asyncio
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from typing import Any, Final

from konik.api.pb.shares_pb2 import Share
from konik.cluster.callers.proposer import HOLD_SECONDS_MAX
from konik.cluster.partitions.interface import Partition, Partitions
from konik.cluster.replica.frontend import FOLLOW_SECONDS_MIN, Call
from konik.statemachine.entry import Result, refused
from konik.statemachine.partitions import surveys
from konik.statemachine.queries.merging import merges
from konik.statemachine.queries.merging.merge import DifferentIndexes, Unsettled
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code
from konik.statemachine.topology.routing import Routing

RETRY_SECONDS_MIN: Final = 0.02
RETRY_SECONDS_MAX: Final = 0.25
"""The bounds of the pause before a query is repeated because its shares did not fit together."""

DEADLINE_FRACTION: Final = 0.9
"""The part of the remaining time that is used for waiting, so that a refusal still arrives before the deadline."""

_OF_THE_PARTITION: Final = frozenset((Code.UNAVAILABLE, Code.RESOURCE_EXHAUSTED, Code.DEADLINE_EXCEEDED, Code.INTERNAL))
"""Refusals that describe a partition's condition. Any other is about the request, and is passed on unchanged."""

_SILENT: Final = "it did not answer in time; check it with `konik status`"


async def query(partitions: Partitions, call: Call, request: bytes, deadline_s: float | None) -> Result:
    """Returns the merged answer, or the first refusal of a partition. It waits for a split or an election to end."""
    merged = _Query(call, request)
    retries = _Retries(_patience_s(deadline_s))
    while True:
        routing = partitions.routing
        answer = merged.answer(routing, await _ask_all(partitions, routing, merged, retries.left_s))
        if isinstance(answer, Result):
            return answer
        if not await retries.pause():
            return merged.failure(answer.partition, answer.reason)


async def follow(partitions: Partitions, call: Call, request: bytes) -> AsyncGenerator[Result]:
    """Yields the merged answer, and a new one whenever a share may have changed. It ends with the first refusal.

    Each partition evaluates the query again only after its own changes, and the others' last shares are reused.
    """
    merged, retries = _Query(call, request), None
    while True:
        routing = partitions.routing
        async with aclosing(_follow_all(partitions, routing, merged)) as updates:
            while isinstance(answer := merged.answer(routing, await anext(updates)), Result):
                yield answer
                if answer.code is not Code.OK:
                    return
                retries = None
                await asyncio.sleep(FOLLOW_SECONDS_MIN)
        retries = retries or _Retries(HOLD_SECONDS_MAX)
        if not await retries.pause():
            yield merged.failure(answer.partition, answer.reason)
            return


class _Retries:
    """Exponential backoff until a deadline. The first retry is immediate, because it usually succeeds."""

    def __init__(self, seconds: float) -> None:
        self._now = asyncio.get_running_loop().time
        self._until = self._now() + seconds
        self._pause_s = 0.0

    @property
    def left_s(self) -> float:
        return self._until - self._now()

    async def pause(self) -> bool:
        """Waits before the next attempt. Returns False instead if that attempt would have too little time."""
        if self.left_s <= 2 * self._pause_s:
            return False
        await asyncio.sleep(self._pause_s)
        self._pause_s = min(max(2 * self._pause_s, RETRY_SECONDS_MIN), RETRY_SECONDS_MAX)
        return True


class _Query:
    """One merged query. `call` and `request` are what the partitions are asked."""

    def __init__(self, call: Call, request: bytes) -> None:
        self.call = call._replace(share=True)
        self.request = self._original = request

    def answer(self, routing: Routing, results: Sequence[Result | None]) -> Result | Unsettled:
        """Merges the results, in which None stands for a partition that has not answered.

        Returns Unsettled if the partitions must be asked again. `request` may then have changed.
        """
        for partition, result in enumerate(results):
            if result is not None and result.code is not Code.OK:
                return self._on_refusal(partition, result)
        if None in results:
            return self.failure(results.index(None), _SILENT)
        shares = [Share.FromString(result.body) for result in results if result is not None]
        request: Any = METHODS[self.call.method].request.FromString(self.request)
        try:
            return merges.merged(self.call.method, request, shares, routing, last_first=self.call.last_first)
        except DifferentIndexes as different:
            assert not request.bookmark, "a bookmark decides the index"
            request.bookmark = different.bookmark
            self.request = request.SerializeToString()
            return different
        except Unsettled as unsettled:
            return unsettled

    def failure(self, partition: int, reason: str, code: Code = Code.UNAVAILABLE, retry_ms: int = 0) -> Result:
        message = f"{self.call.method} needs every partition, but partition {partition} cannot answer: {reason}"
        return refused(code, message, retry_ms)

    def _on_refusal(self, partition: int, refusal: Result) -> Result | Unsettled:
        if refusal.code in _OF_THE_PARTITION:
            return self.failure(partition, refusal.message, refusal.code, refusal.retry_ms)
        if refusal.code is Code.INVALID_ARGUMENT and self.request != self._original:
            self.request = self._original  # The bookmark is the gateway's, so the caller is not at fault.
            return Unsettled(partition, "it has not yet received the latest version of the workflow")
        return refusal


def _patience_s(deadline_s: float | None) -> float:
    return HOLD_SECONDS_MAX if deadline_s is None else min(deadline_s * DEADLINE_FRACTION, HOLD_SECONDS_MAX)


async def _ask_all(partitions: Partitions, routing: Routing, merged: _Query, seconds: float) -> list[Result | None]:
    """Returns the result of each partition. After a refusal or the timeout, those still missing are None.

    The partitions get less time than `seconds`, so that one without a leader can say so itself.
    """
    asked = [
        asyncio.ensure_future(partitions[number].query(merged.call, merged.request, seconds * DEADLINE_FRACTION))
        for number in routing.partitions
    ]
    try:
        for each in asyncio.as_completed(asked, timeout=seconds):
            if (await each).code is not Code.OK:
                break
    except TimeoutError:
        pass
    finally:
        for task in asked:
            task.cancel()
    return [task.result() if task.done() else None for task in asked]


async def _follow_all(partitions: Partitions, routing: Routing, merged: _Query) -> AsyncGenerator[list[Result | None]]:
    """Yields the latest results of all partitions, once all have answered and then after each change.

    A refusal is yielded at once. A split needs no signal of its own: it wakes the watches of the partition that splits,
    whose next share then has fewer slots than `routing` says.
    """
    latest: list[Result | None] = [None] * len(routing.partitions)
    changed = asyncio.Event()

    async def watch(partition: Partition) -> None:
        result = None
        try:
            async with aclosing(partition.follow(merged.call, merged.request)) as results:
                async for result in results:
                    latest[partition.number] = result
                    # A merge needs a share of every partition, but one refusal decides the answer at once.
                    if result.code is not Code.OK or None not in latest:
                        changed.set()
        finally:
            if result is None or result.code is Code.OK:  # Its last share must not pass for a current one.
                latest[partition.number] = refused(Code.UNAVAILABLE, "its stream has ended")
                changed.set()

    watches = [asyncio.ensure_future(watch(partitions[number])) for number in routing.partitions]
    first_answers = asyncio.get_running_loop().call_later(HOLD_SECONDS_MAX / DEADLINE_FRACTION, changed.set)
    try:
        while True:
            await changed.wait()
            changed.clear()
            first_answers.cancel()
            yield list(latest)
    finally:
        first_answers.cancel()
        for task in watches:
            task.cancel()


async def survey(partitions: Partitions, call: Call, request: bytes, deadline_s: float | None) -> bytes | Result:
    """Returns the request to send as the command, or the command's refusal. It uses at most half of the deadline."""
    if not surveys.is_needed(call.method, request):
        return request
    query, seconds = Call(call.method, call.tenant, call.principal), None if deadline_s is None else deadline_s / 2
    while True:
        table = partitions.routing
        answers = await asyncio.gather(*(partitions[each].query(query, request, seconds) for each in table.partitions))
        if partitions.routing.version == table.version:  # Otherwise runs may have moved to a new partition.
            break
    for number, answer in enumerate(answers):
        if answer.code is Code.UNAVAILABLE:
            message = f"{call.method} needs every partition, but partition {number} cannot answer: {answer.message}"
            return refused(Code.UNAVAILABLE, message)
    return surveys.conclude(call.method, request, answers)
