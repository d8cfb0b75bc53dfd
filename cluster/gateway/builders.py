"""Keeps the list of the workers at one node that build values for their classes' verdicts, and relays questions.

A question goes straight to a worker, and not through the log: a caller waits for it, nothing is lost if it is asked
again, and a refused value should leave no trace. Every process can reach replicas, but not gateways, so the node's
replica of partition 0 keeps the list.
"""

import asyncio
from collections.abc import Callable, Iterator
from time import monotonic
from typing import Final

import msgpack

from konik.api.pb.task_requests_pb2 import TaskSet
from konik.api.pb.verdicts_pb2 import ValueQuestion, ValueVerdict
from konik.cluster.partitions.interface import Partitions
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.partitions.streams import Stream
from konik.statemachine.entry import Result, ok, refused
from konik.statemachine.rejection import Code
from konik.statemachine.topology.routing import DEFINITIONS

OFFER: Final = "offer_verdicts"
ASK: Final = "ask_for_verdict"
NOTE_MISSING: Final = "note_missing_builder"

UNANSWERED_MAX: Final = 1_000
"""A worker with this many open questions gets no further one."""
MISSING_SECONDS: Final = 300.0
"""How long the node's health shows a task for which a value has found no worker."""
MISSING_MAX: Final = 100
REOPEN_SECONDS: Final = 0.5

NO_WORKER: Final = refused(Code.NOT_FOUND, "no worker at this node serves the task")


class _Worker:
    """One stream of a worker, as the replica sees it."""

    def __init__(self, stream: Stream, tasks: TaskSet) -> None:
        self.revisions = {queue.task_def: max(queue.revision, 1) for queue in tasks.queues}
        self.unanswered: dict[bytes, asyncio.Future[Result]] = {}
        """By the question's id. One stays if its caller gives up, so that a worker that hangs is asked last."""
        self._stream = stream
        stream.listen(self._on_verdict, self._on_end)

    def ask(self, question: ValueQuestion) -> asyncio.Future[Result]:
        if question.id not in self.unanswered:
            self.unanswered[question.id] = asyncio.get_running_loop().create_future()
            self._stream.send(question.SerializeToString())
        return self.unanswered[question.id]

    def _on_verdict(self, item: tuple[bytes, bytes]) -> None:
        id, verdict = item
        if (waiting := self.unanswered.pop(id, None)) is not None:
            waiting.set_result(ok(verdict))

    def _on_end(self, _: Result) -> None:
        while self.unanswered:
            self.unanswered.popitem()[1].set_result(NO_WORKER)


class Builders:
    """The replica's list."""

    def __init__(self) -> None:
        self._workers: dict[str, set[_Worker]] = {}
        """By tenant."""
        self._missing: dict[tuple[str, str], float] = {}
        """When a value has last found no worker in the cluster, by tenant and task."""

    def serve(self, local: LocalPartition) -> None:
        local.streams[OFFER] = self._on_offer
        local.operations[ASK] = self._on_question
        local.operations[NOTE_MISSING] = self._on_missing

    def missing(self) -> list[str]:
        """Names the tasks without which values have lately been turned away."""
        since = monotonic() - MISSING_SECONDS
        self._missing = {task: noted for task, noted in self._missing.items() if noted > since}
        return [f"{task} (tenant {tenant})" for tenant, task in sorted(self._missing)]

    async def _on_offer(self, stream: Stream, request: bytes) -> None:
        tenant, tasks = msgpack.unpackb(request)
        worker = _Worker(stream, TaskSet.FromString(tasks))
        self._workers.setdefault(tenant, set()).add(worker)
        for missing in [task for task in self._missing if task[0] == tenant and task[1] in worker.revisions]:
            del self._missing[missing]
        try:
            await stream.ended()
        finally:
            self._workers[tenant].remove(worker)

    async def _on_question(self, request: bytes) -> Result:
        tenant, raw = msgpack.unpackb(request)
        question = ValueQuestion.FromString(raw)
        able = self._able(tenant, question)
        if (found := min(able, key=lambda pair: len(pair[0].unanswered), default=None)) is None:
            return NO_WORKER
        worker, builder = found
        question.builders.sort(key=lambda other: other != builder)
        del question.builders[1:]
        return await asyncio.shield(worker.ask(question))

    def _able(self, tenant: str, question: ValueQuestion) -> Iterator[tuple[_Worker, ValueQuestion.Builder]]:
        for worker in self._workers.get(tenant, ()):
            for builder in question.builders if len(worker.unanswered) < UNANSWERED_MAX else ():
                if worker.revisions.get(builder.task, -1) >= builder.revision:
                    yield worker, builder

    async def _on_missing(self, request: bytes) -> Result:
        tenant, task = msgpack.unpackb(request)
        if (tenant, task) in self._missing or len(self.missing()) < MISSING_MAX:
            self._missing[tenant, task] = monotonic()
        return ok()


class Offer:
    """Puts a worker's stream on the list of its node, for as long as it is open."""

    def __init__(
        self, partitions: Partitions, node: str, tenant: str, tasks: bytes, on_question: Callable[[bytes], None]
    ) -> None:
        """`tasks` is a serialised TaskSet, and `on_question` gets a serialised ValueQuestion."""
        self._partitions = partitions
        self._node = node
        self._request = msgpack.packb((tenant, tasks))
        self._on_question = on_question
        self._is_closed = False
        self._open()

    def answer(self, verdict: ValueVerdict) -> None:
        self._stream.send((verdict.id, verdict.SerializeToString()))

    def close(self) -> None:
        self._is_closed = True
        self._stream.close()

    def _open(self) -> None:
        if not self._is_closed:
            self._stream = self._partitions.replica(DEFINITIONS, self._node).open(OFFER, self._request)
            self._stream.listen(self._on_question, self._on_end)

    def _on_end(self, _: Result) -> None:
        """The replica may be restarting."""
        if not self._is_closed:
            asyncio.get_running_loop().call_later(REOPEN_SECONDS, self._open)
