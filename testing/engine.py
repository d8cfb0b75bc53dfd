"""Drives a state machine directly, with a simulated clock and a simulated worker."""

import threading
from collections.abc import Callable, Iterator, Mapping
from typing import Any, override

from google.protobuf.message import Message
from sortedcontainers import SortedList  # pyright: ignore[reportMissingTypeStubs]

from konik.api.pb.enums_pb2 import TASK_FAILED, TASK_SUCCESS
from konik.api.pb.internal_pb2 import OfferTickets
from konik.api.pb.task_requests_pb2 import PollTaskResponse, ReportTaskRun, ScheduledTask
from konik.api.pb.verdicts_pb2 import ValueQuestion, ValueVerdict
from konik.statemachine import meta, questions, version
from konik.statemachine.commands import switch_plans
from konik.statemachine.entry import Batch, ClientId, Command, CommandId, Delivery, Effect, Result, rejected
from konik.statemachine.limits import admission
from konik.statemachine.machine import Machine
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Code, Rejection, fields_of
from konik.statemachine.storage import keys
from konik.statemachine.timing import timers
from konik.statemachine.version import KNOWN
from konik.statemachine.version.release import THIS, Release
from konik.testing.streams import Streams

NODE, NONCE = "node-1", b"n" * 16

SETTLING_ENTRIES_MAX = 3_000
"""Enough for the largest group of threads."""
OPEN_QUESTIONS_MAX = 1_000
SLICES_PER_ENTRY = 30
"""This many slices of long computations count as one entry, because each computation ends at its limit of fuel."""


class MemoryView:
    """An ordered map in memory."""

    def __init__(self) -> None:
        self.pairs: dict[bytes, bytes] = {}
        self._keys: Any = SortedList()

    def get(self, key: bytes) -> bytes | None:
        return self.pairs.get(key)

    def put(self, key: bytes, value: bytes) -> None:
        if key not in self.pairs:
            self._keys.add(key)
        self.pairs[key] = value

    def write(self, changes: Mapping[bytes, bytes | None]) -> None:
        for key, value in changes.items():
            if value is None:
                self.delete(key)
            else:
                self.put(key, value)

    def delete(self, key: bytes) -> None:
        if self.pairs.pop(key, None) is not None:
            self._keys.remove(key)

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        while (found := self.first(start, stop)) is not None:
            yield found
            start = found[0] + b"\0"

    def scan_back(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        while (key := next(self._keys.irange(start, stop, (True, False), reverse=True), None)) is not None:
            yield key, self.pairs[key]
            stop = key

    def first(self, start: bytes, stop: bytes) -> tuple[bytes, bytes] | None:
        key = next(self._keys.irange(start), stop)
        return (key, self.pairs[key]) if key < stop else None

    def items(self) -> list[tuple[bytes, bytes]]:
        """Returns all pairs in key order."""
        return [(key, self.pairs[key]) for key in self._keys]

    def snapshot(self) -> dict[bytes, bytes]:
        """Returns a copy of the content, for `restore`."""
        return {key: self.pairs[key] for key in self._keys}  # Sorted keys are quick to sort again.

    def restore(self, snapshot: Mapping[bytes, bytes]) -> None:
        """Replaces the content."""
        self.pairs, self._keys = dict(snapshot), SortedList(snapshot)


class Refused(Exception):
    """The state machine has rejected a call, with this `code` and `message`."""

    def __init__(self, result: Result) -> None:
        super().__init__(result.code.name, result.message)
        self.code, self.message = result.code, result.message
        self.fields = fields_of(result.code, result.body)
        self.retry_ms = result.retry_ms

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        return Refused, (rejected(Rejection(self.code, self.message)),), vars(self)


class Endless(RuntimeError):
    """A computation or a wait does not end. The engine remains usable, so a test can abort the run."""


class Engine:
    """A state machine in memory. Each call is its own log entry, and the clock advances only in `wait`."""

    def __init__(self, release: Release = THIS, active_version: int = KNOWN) -> None:
        self.lock = threading.RLock()
        """Held by each call, because an application's threads may share a client. Never held while a task runs."""
        self.view = MemoryView()
        if active_version > version.FIRST:
            self.view.put(version.KEY, keys.number(active_version))
        self.unexpected: list[Exception] = []
        self.machine = Machine(self.view, lambda index, command, error: self.unexpected.append(error), release=release)
        self.index = 0
        self.now_ms = 1_000_000
        self.number = 0
        self.tenant = "default"
        self.principal = "anonymous"
        self.tickets = 0
        self.adapt: Callable[[Message], Message] = lambda request: request
        """Returns the request that `call` applies in place of the given one."""
        self.verdict_on: Callable[[ValueQuestion], ValueVerdict | None] = lambda question: None
        """Stands for the workers that build values. It returns None if none serves the question."""
        self.streams = Streams()
        self.deliveries: list[Delivery] = []
        self.effects: list[Effect] = []
        self.begin_term(1)

    def begin_term(self, raft_term: int) -> None:
        self.index += 1
        self.machine.begin_term(self.index, raft_term)

    def apply(self, *commands: Command, floors: tuple[CommandId, ...] = ()) -> list[Result]:
        self.index += 1
        results = list[Result]()
        for step in self.machine.apply(self.index, Batch(self.machine.version, self.now_ms, floors, commands)):
            self.effects += step.effects
            self.deliveries += [effect for effect in step.effects if isinstance(effect, Delivery)]
            if step.result is not None:
                results.append(step.result)
        return results

    def command(self, method: str, request: Message, client_id: ClientId | None = None, **at: Any) -> Command:
        self.number += 1
        id = CommandId(at.get("node", NODE), at.get("nonce", NONCE), at.get("number", self.number))
        return Command(
            method,
            at.get("tenant", self.tenant),
            at.get("principal", self.principal),
            id,
            client_id,
            request.SerializeToString(deterministic=True),
        )

    def answer(self, method: str, request: Message, client_id: ClientId | None = None, **at: Any) -> Result:
        """Checks a command's limits as an API server does, and applies it in its own entry.

        `at` may set its node, nonce, number, tenant and principal.
        """
        try:
            request = _admitted(method, request)
        except Rejection as rejection:
            return rejected(rejection)
        if refusal := self._store_plans(method, request, **at):
            return refusal
        command = self.command(method, request, client_id, **at)
        (result,) = self.apply(command)
        verdicts: list[ValueVerdict] = []
        while questions.is_asking(result):
            for question in questions.asked_by(result):
                if (verdict := self.verdict_on(question)) is None or verdict.problem:
                    return questions.unanswered(question, verdict)
                verdicts.append(verdict)
            again = self.command(method, request, client_id, **(at | {"number": self.number + 1}))
            (result,) = self.apply(again._replace(request=questions.attached(verdicts, command.request)))
        return result

    def answer_open_questions(self) -> bool:
        """Gets the verdicts on webhooks' events, as a leader does. Returns whether there was any."""
        has_answered = False
        for open in self.machine.open_questions(keys.UNBUILT_EVENT, OPEN_QUESTIONS_MAX):
            if (verdict := self.verdict_on(open.question)) is not None and not verdict.problem:
                open.reply.verdict.CopyFrom(verdict)
                self.apply(self.command("konik.PutVerdict", open.reply))
                has_answered = True
        return has_answered

    def _store_plans(self, method: str, request: Message, **at: Any) -> Result | None:
        """Stores the plans of the switches that the command needs, as a gateway does. Returns its refusal, if any."""
        if (survey := switch_plans.survey_before(method, request)) is None or len(self.machine.routing.partitions) > 1:
            return None
        tenant, principal = at.get("tenant", self.tenant), at.get("principal", self.principal)
        while (answer := self.machine.query(switch_plans.METHOD, tenant, principal, survey.SerializeToString())).body:
            (stored,) = self.apply(self.command(switch_plans.METHOD, survey.FromString(answer.body), tenant=tenant))
            if stored.code is not Code.OK:
                return stored
        return answer if switch_plans.refuses(survey, answer.code) else None

    def call(
        self, method: str, request: Message, response: type[Message] | None = None, client_id: ClientId | None = None
    ) -> Any:
        with self.lock:
            result = self.answer(method, self.adapt(request), client_id)
            if self.unexpected:
                raise self.unexpected.pop()
        if result.code is not Code.OK:
            raise Refused(result)
        return response.FromString(result.body) if response else None

    def get(self, method: str, id: Message, response: type[Message], *, last_first: bool = False) -> Any:
        try:
            request = _admitted(method, id).SerializeToString()
        except Rejection as rejection:
            raise Refused(rejected(rejection)) from None
        with self.lock:
            result = self.machine.query(method, self.tenant, self.principal, request, last_first=last_first)
        if result.code is not Code.OK:
            raise Refused(result)
        return response.FromString(result.body)

    def get_all(self, method: str, request: Any, page_type: type[Message], *, last_first: bool = False) -> list[Any]:
        """Returns the results of all pages of a search or a list. It overwrites `request.bookmark`."""
        results = list[Any]()
        while True:
            page = self.get(method, request, page_type, last_first=last_first)
            results += page.results
            if not page.HasField("bookmark"):
                return results
            request.bookmark = page.bookmark

    def next_due_ms(self) -> int | None:
        """Returns the time of the next timer or deferred work, or None."""
        with self.lock:
            return self.machine.next_due_ms()

    @property
    def is_due(self) -> bool:
        """Whether a timer or deferred work is due now."""
        due_ms = self.next_due_ms()
        return due_ms is not None and due_ms <= self.now_ms

    def settle(self) -> bool:
        """Does the work that earlier entries have deferred, without advancing the clock. Returns whether there was any.

        Raises Endless if the work does not end.
        """
        entries = 0.0
        while entries < SETTLING_ENTRIES_MAX:
            self.end_rests()
            if not (self.is_due or self.answer_open_questions()):
                return entries > 0
            is_slice = self.view.first(keys.COMPUTATION, keys.after(keys.COMPUTATION)) is not None
            entries += 1 / SLICES_PER_ENTRY if is_slice else 1
            self.wait(0)
        raise Endless(
            f"a workflow is still computing after {SETTLING_ENTRIES_MAX} log entries; is there an endless loop?"
        )

    def end_rests(self) -> int:
        """Ends the rests that follow much computing. Returns the milliseconds that were left of the tenants' rests."""
        left_ms = 0
        for key, until in list(self.view.scan(keys.RESTING, keys.after(keys.RESTING))):
            place = timers.key(int.from_bytes(until, "big"), key)
            if (timer := self.view.get(place)) is not None:
                left_ms += 0 if key == keys.RESTING else max(0, int.from_bytes(until, "big") - self.now_ms)
                self.view.delete(place)
                self.view.put(timers.key(self.now_ms, key), timer)
        return left_ms

    def wait(self, seconds: float) -> None:
        """Advances the clock, and fires the timers that are due."""
        with self.lock:
            self.now_ms += int(seconds * 1000)
            self.apply()
            if self.unexpected:
                raise self.unexpected.pop()

    def wait_until(self, time_ms: int) -> None:
        """Like `wait`, up to a time. The clock never goes back."""
        with self.lock:
            self.now_ms = max(self.now_ms, time_ms)
            self.wait(0)

    def poll(self, task_def: str, worker: str = "worker", stream: int = 1) -> ScheduledTask | None:
        """Polls as a worker. Returns the task that is delivered immediately, or None."""
        before = len(self.deliveries)
        self.offer(task_def, worker=worker, stream=stream)
        return self.delivered(before)

    def offer(self, *task_defs: str, raft_term: int | None = None, **more: Any) -> None:
        """Submits one ticket for each TaskDef. `more` may set the offer's node and nonce, and the tickets' fields."""
        offer = OfferTickets(node=more.get("node", NODE), nonce=more.get("nonce", NONCE))
        offer.term = meta.term(self.view) if raft_term is None else raft_term
        for task_def in task_defs:
            self.tickets += 1
            offer.tickets.add(
                tenant=self.tenant,
                task_def=task_def,
                worker_id=more.get("worker", "worker"),
                worker_version=more.get("version"),
                task_def_revision=more.get("revision", 0),
                queue=more.get("queue", ""),
                is_leased=more.get("is_leased", False),
                reads_large_calls=more.get("reads_large_calls", False),
                stream=more.get("stream", 1),
                number=self.tickets,
            )
        self.call("konik.OfferTickets", offer)

    def delivered(self, since: int) -> ScheduledTask | None:
        new = self.deliveries[since:]
        return PollTaskResponse.FromString(new[0].response()).result if new else None

    def report(self, task: ScheduledTask, **result: Any) -> None:
        report = ReportTaskRun(task_run_id=task.task_run_id, attempt_number=task.attempt_number, status=TASK_SUCCESS)
        for field, value in result.items():
            if isinstance(value, Message):
                getattr(report, field).CopyFrom(value)
            else:
                setattr(report, field, value)
        self.call("ReportTask", report)

    def refusal(self, method: str, request: Message) -> Refused:
        """Returns the command's rejection. Raises AssertionError if the command is accepted."""
        try:
            self.call(method, request)
        except Refused as refused:
            return refused
        raise AssertionError(f"{method} was accepted")

    def fail(self, task: ScheduledTask) -> None:
        self.report(task, status=TASK_FAILED)


def _admitted(method: str, request: Message) -> Message:
    is_public = method in METHODS and METHODS[method].kind is not MethodKind.INTERNAL
    return admission.read(type(request), request.SerializeToString()) if is_public else request
