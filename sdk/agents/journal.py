"""The model and tool calls of one task attempt, and the results that earlier attempts have stored for them.

Each finished call is a checkpoint with the key `KIND NUMBER MARKING NAME`, which the console shows. Its value is JSON
with the hash of the request, by which a later attempt recognises the call. The hash is not in the key, because a short
secret can be guessed from its hash, and only values can be sealed.

The task's own types decide the marking, so that it cannot be forgotten. If an input or the result has a `Sealed` part,
every checkpoint is sealed. If it has a `Stored` part, the large checkpoints are stored.

Each model call takes the permits of the task's own `limit=` inside the attempt.
"""

import asyncio
import functools
import json
import re
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Coroutine, Mapping
from concurrent.futures import CancelledError
from contextlib import ExitStack
from contextvars import ContextVar
from hashlib import blake2b
from typing import Annotated, Any, Final, Literal, NoReturn, NotRequired, Self, cast

from konik.sdk.agents.context_changes import Change, Snapshot, Watcher
from konik.sdk.agents.run_matching import Origin, Run, Runs, current_run
from konik.sdk.agents.supervision import CONTROL_ERRORS, AgentLoop, current_loop
from konik.sdk.errors import WorkerError
from konik.sdk.language import pieces
from konik.sdk.language.limits import CallPermit
from konik.sdk.language.streams import Stream
from konik.sdk.language.task_context import TaskContext, stored_keys, task_context
from konik.sdk.logs import logger
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.enclosure import enclose
from konik.sdk.values.codec.enveloped import Enveloped
from konik.sdk.values.codec.shape import Dialect, walk
from konik.sdk.values.envelopes import envelopes_in
from konik.sdk.values.markers import Marking, Sealed, Stored
from konik.sdk.values.sealing import has_secret

log = logger(__name__)


Kind = Literal["model", "tool", "graph"]

INLINE_CHARACTERS_MAX: Final = 100_000
"""A larger checkpoint is stored, if the task has stored values."""
NAME_CHARACTERS_MAX: Final = 100
SHOWN_CHARACTERS_MAX: Final = 2_000
PIECE_CHARACTERS_MAX: Final = 8_000
"""Fits a stream's piece, even if JSON escapes every character."""

_KEY: Final = re.compile(r"(?:model|tool|graph) (\d+) ([0-3]) (.*)", re.DOTALL)
_ANNOTATIONS: Final[dict[Marking, Any]] = {
    Marking.PLAIN: str,
    Marking.STORED: Annotated[str, Stored()],
    Marking.SEALED: Annotated[str, Sealed()],
    Marking.STORED | Marking.SEALED: Annotated[str, Stored(), Sealed()],
}

_enclosing: ContextVar[Call | None] = ContextVar("enclosing_call", default=None)


class Record(pieces.Kept):
    """The value of a checkpoint. Only the console reads `arguments`, `shown` and `ms`."""

    id: str
    kind: Kind
    arguments: str
    shown: str
    data: Any
    ms: NotRequired[int]
    """How long the call took."""
    series: NotRequired[str]
    """The hash of the call's scope, and for a tool also of its name."""
    changes: NotRequired[list[Change]]
    """What a tool has changed in the agent's context."""
    effects: NotRequired[dict[str, Any]]
    """What else the call has done to the framework's run, in the adapter's own form."""
    run: NotRequired[Origin]


def is_in_call() -> bool:
    """Whether the caller runs inside a model or tool call. Its own calls are then part of that one."""
    return _enclosing.get() is not None


def on_model_in_tool() -> None:
    """Warns once in each attempt about a tool that calls a model."""
    if (call := _enclosing.get()) is not None and call.kind == "tool":
        call.journal.warn(
            f"The tool {call.name} calls a model. Those calls are not limited, and a crash inside the tool repeats "
            "them and their tools. To store and limit each, run that agent in a task of its own"
        )


def to_json(value: object) -> str:
    """Returns compact JSON that UTF-8 can encode."""
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode(errors="backslashreplace").decode()


def write(stream: Stream[str] | None, text: str) -> None:
    """Writes a string of any length to the stream, if there is one."""
    if stream is not None:
        for start in range(0, len(text), PIECE_CHARACTERS_MAX):
            stream.write(text[start : start + PIECE_CHARACTERS_MAX])


class Journal:
    """The calls of all agents that one attempt runs."""

    def __init__(self, context: TaskContext) -> None:
        self.unmatched: dict[str, Record] = {}
        """The stored records that no call of this attempt has taken, by id."""
        self._marking = _marking_of(context)
        self._permits = context._scheduled.call_permits  # pyright: ignore[reportPrivateUsage]
        self._asked: set[str] = set()
        """The series in which this attempt has called a model."""
        self._loop = asyncio.get_running_loop()
        self._loading = self._loop.create_task(self._load())
        self._number = 0
        """The number in the latest key."""
        self._repeats = Counter[str]()
        self._runs = Runs()
        context._result_checks.append(self._runs.on_task_returned)  # pyright: ignore[reportPrivateUsage]
        self._running: set[Call] = set()
        self._changes: list[Change] = []
        """The context changes of all stored records, in order."""
        self._loaded: set[str] = set()
        """The ids of the earlier attempts' records."""
        self._tool_scopes = defaultdict[str, set[str]](set)
        """The scopes of the runs in which earlier attempts have called each tool."""
        self._warnings: set[str] = set()
        self._changed = asyncio.Event()
        self._stop_reason: BaseException | None = None
        self._is_over = False

    @classmethod
    async def open(cls) -> Journal:
        """Returns the journal of the current attempt."""
        if is_in_call():
            raise WorkerError("a tool's result is stored as a whole; run an agent inside it with the framework itself")
        context = task_context()
        if "journal" not in vars(context):  # It refers to the context, so a weak dictionary would keep both.
            vars(context)["journal"] = cls(context)
        journal: Journal = vars(context)["journal"]
        await journal._loading
        return journal

    async def _load(self) -> None:
        records: list[tuple[int, Record]] = []
        for key in await stored_keys(task_context()):
            if match := _KEY.fullmatch(key):
                record: Record = json.loads(await _checkpoint(key, "", Marking(int(match[2]))))
                records.append((int(match[1]), record))
                self._changes += record.get("changes", ())
                if "run" in record:
                    self._runs.on_loaded(record["run"])
                    if record["kind"] == "tool":
                        self._tool_scopes[match[3]].add(record["run"]["scope"])
                self._number = max(self._number, int(match[1]))
        latest = {record["id"]: record for _, record in sorted(records, key=lambda each: each[0])}
        self.unmatched |= {
            id: record for id, record in latest.items() if "is_withdrawn" not in record.get("effects", {})
        }
        self._loaded = set(self.unmatched)

    @property
    def is_replay(self) -> bool:
        """Whether an earlier attempt has stored a call."""
        return bool(self._loaded)

    def protected(self, parts: Mapping[str, object]) -> dict[str, object]:
        """Seals the parts of a turn's state that come from the context, if the task has sealed values."""
        if not (Marking.SEALED in self._marking or has_secret()):
            return dict(parts)
        return {name: enclose(Marking.SEALED, functools.partial(to_json, each)) for name, each in parts.items()}

    def warn(self, text: str) -> None:
        if text not in self._warnings:
            self._warnings.add(text)
            log.warning("%s", text)

    def start_run(
        self, message: object, state: object, agent: object, traits: object, options: Mapping[str, object]
    ) -> str:
        """Returns the scope of a run's calls. Raises WorkerError if it may have been swapped with another run."""
        run = Run(_hash(message, state), agent, traits, options)
        try:
            self._runs.add(run)
        except WorkerError as error:  # The other run must not return its result either.
            self._stop_reason, self._is_over = error, True
            self._changed.set()
            raise
        if run.has_changed:
            self.warn("An agent run replays calls that an earlier attempt has made with another agent or other options")
        current_run.set(run)
        return run.scope

    def identify(self, *request: object) -> str:
        """Returns the hash of a request, and how often this attempt has made it before."""
        digest = _hash(*request)
        self._repeats[digest] += 1
        return f"{digest}.{self._repeats[digest]}"

    async def begin(self, kind: Kind, name: str, scope: str, *request: object) -> Call:
        """Returns a call, to be used in `async with`. It waits for ever if the call belongs to the next attempt.

        `scope` identifies a sequence of calls, in which each may depend on the earlier ones.
        """
        series = _hash(scope, name) if kind == "tool" else _hash(scope)
        call = Call(self, kind, name, self.identify(kind, scope, *request), series)
        call.record = self.unmatched.pop(call.id, None)
        try:
            if call.record is not None:
                current_loop().watcher.apply(call.record.get("changes", []), self._changes)
                return call
            await (self._admit_model(call) if kind == "model" else self._admit_tool(call, name, scope))
            if self._stop_reason is not None:
                await self.stop(self._stop_reason)
            if (error := current_loop().control_error) is not None:
                raise error
        except BaseException as error:
            self.on_call_ended(call)
            await self.on_call_failed(call, error)
            raise
        self._running.add(call)
        return call

    async def _admit_model(self, call: Call) -> None:
        self._asked.add(call.series)
        for number in range(1, self._permits + 1):
            await (permit := CallPermit(number)).__aenter__()
            call.held.push(permit)

    async def _admit_tool(self, call: Call, name: str, scope: str) -> None:
        skipped = {each.get("series") for each in self.unmatched.values()}
        # The model was asked again although a stored answer is unused, and this tool has an unused result too.
        is_asked_again = _hash(scope) in self._asked and {_hash(scope), call.series} <= skipped
        if is_asked_again or self._was_called_for_other_message(name):
            raise WorkerError(
                f"the agent's request to the model differs from that of an earlier attempt, so the tool {name} would "
                "run a second time; compute values that vary, such as the time, in the workflow. Then rewind the run"
            )
        # A stored change must not have a part of an unfinished tool's. A tool that calls another already has the turn.
        if (loop := current_loop()).watcher.keeps and not is_in_call():
            await loop.changing.acquire()
            call.held.callback(loop.changing.release)

    def _was_called_for_other_message(self, tool: str) -> bool:
        """Whether the current run is new, and the tool has a result in a run that this attempt has not started."""
        run = current_run.get(None)
        scopes = self._tool_scopes[tool[:NAME_CHARACTERS_MAX]]
        return run is not None and not run.stored and not all(map(self._runs.has_started, scopes))

    async def save(self, name: str, record: Record) -> None:
        """Stores a record. A failure ends the attempt, so that no framework takes it for the error of a tool."""
        try:
            await self.put(name, record)
        except Exception as error:
            self._running = {each for each in self._running if each.id != record["id"]}
            await self.stop(error)

    async def put(self, name: str, record: Record) -> None:
        """Stores a record. The caller must pass an error to `stop`."""
        self._number += 1
        if (run := current_run.get(None)) is not None:
            record["run"] = run.origin
            run.has_new_calls = True
        value = to_json(record)
        # A small record stays in the checkpoint itself, but it is sealed whatever its size.
        marking = self._marking if len(value) > INLINE_CHARACTERS_MAX else self._marking & Marking.SEALED
        key = f"{record['kind']} {self._number} {marking.value} {name[:NAME_CHARACTERS_MAX]}"
        await _checkpoint(key, value, marking)

    def kept(self, streamed: pieces.Recording, beside: object) -> pieces.Kept:
        """Returns the pieces that fit into a record with this content."""
        return streamed.kept(0 if Marking.STORED in self._marking else len(to_json(beside).encode()))

    async def on_call_failed(self, call: Call, error: BaseException | None) -> None:
        """Raises one of the `CONTROL_ERRORS` from `supervise`, bypassing the framework. Ignores other errors."""
        if isinstance(error, CONTROL_ERRORS):
            loop = current_loop()
            loop.control_error = loop.control_error or error
            self._running.discard(call)
            self._changed.set()
            await self._until(lambda: loop.is_cancelled)
            raise asyncio.CancelledError

    def on_call_ended(self, call: Call) -> None:
        """Any thread may call this."""
        digest, _, repeat = call.id.partition(".")
        if call.record is None and self._repeats[digest] == int(repeat):  # A retry of the call gets the same id.
            self._repeats[digest] -= 1

        def forget() -> None:
            call.held.close()
            self._running.discard(call)
            self._changed.set()

        if asyncio._get_running_loop() is self._loop:
            forget()
        elif not self._loop.is_closed():
            self._loop.call_soon_threadsafe(forget)

    def reserve(self, call: Call) -> None:
        """Keeps the id of a failed call whose exception is stored after all, so that a retry gets the next id."""
        digest, _, repeat = call.id.partition(".")
        self._repeats[digest] = max(self._repeats[digest], int(repeat))

    def wait_for[T](self, coroutine: Coroutine[Any, Any, T]) -> T:
        """Runs a coroutine in the attempt's event loop, and blocks the calling thread until it completes."""
        if asyncio._get_running_loop() is self._loop:
            coroutine.close()
            raise WorkerError("a blocking call would stop the worker's event loop; await its async variant instead")
        try:
            return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()
        except CancelledError:
            raise asyncio.CancelledError from None  # `except Exception` must not catch it.

    async def supervise[T](self, agent: Coroutine[Any, Any, T], watcher: Watcher) -> T:
        """Runs an agent's loop until it ends, or the attempt has to end. Calls that are running finish first."""
        loop = AgentLoop(agent, watcher)
        loop.task.add_done_callback(lambda _: self._changed.set())

        def has_ended() -> bool:
            return loop.task.done() or loop.control_error is not None or self._stop_reason is not None

        try:
            await self._until(lambda: has_ended() and not self._running)
            if loop.control_error is not None:
                raise loop.control_error
            if loop.task.done() and not self._is_over:  # Another agent of the task may have ended the attempt.
                result = loop.task.result()
                if (run := current_run.get(None)) is not None and not watcher.ignores:
                    run.require_own_answer()
                return result
            assert self._stop_reason is not None
            raise self._stop_reason
        finally:
            self._is_over = self._stop_reason is not None
            self._changed.set()
            await loop.cancel()
            if (run := current_run.get(None)) is not None:
                run.on_ended()

    async def stop(self, reason: BaseException) -> NoReturn:
        """Raises `reason` from `supervise`. Raised here, it could be caught by the framework."""
        self._stop_reason = self._stop_reason or reason
        self._running -= {_enclosing.get()}  # A tool that runs a graph would never finish.
        self._changed.set()
        await self._until(lambda: self._is_over)
        raise asyncio.CancelledError

    async def _until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            self._changed.clear()
            await self._changed.wait()


class Call:
    """One model or tool call. If it has no `record`, make the call and `store` its result."""

    def __init__(self, journal: Journal, kind: Kind, name: str, id: str, series: str) -> None:
        self.kind: Kind = kind
        self.id, self.series, self.journal, self.name = id, series, journal, name
        self.held = ExitStack()
        """Its permits, or its turn to change the context."""
        self._watcher, self._started = current_loop().watcher, 0.0
        self._before: Snapshot | None = None
        self.record: Record | None = None
        self._written = 0
        self._streamed, self._exits = pieces.Recording(), ExitStack()

    def __enter__(self) -> Self:
        self._started = time.monotonic()
        self._exits.callback(_enclosing.reset, _enclosing.set(self))
        if self.record is not None:
            pieces.replay(self.record)
        elif self.kind == "tool":  # A model's text is part of its result.
            self._before = self._watcher.snapshot()
            self._exits.enter_context(pieces.copied_to(self._streamed))
        return self

    def __exit__(self, *error: object) -> None:
        self._exits.close()
        self.journal.on_call_ended(self)

    async def __aenter__(self) -> Self:
        return self.__enter__()

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        try:
            await self.journal.on_call_failed(self, error)
        finally:
            self.__exit__()

    async def store(self, data: object, shown: str, arguments: str = "", **effects: object) -> None:
        """Stores the result as `data`. It and the effects must be JSON. An empty effect is left out."""
        record = Record(id=self.id, kind=self.kind, arguments=_cut(arguments), shown=_cut(shown), data=data)
        record["series"], record["ms"] = self.series, round((time.monotonic() - self._started) * 1000)
        if effects := {name: each for name, each in effects.items() if each}:
            record["effects"] = effects
        if self._before is not None and (changes := self._watcher.since(self._before)):
            record["changes"] = changes
        cast(pieces.Kept, record).update(self.journal.kept(self._streamed, record))
        await self.journal.save(self.name, record)
        self.record = record

    @property
    def effects(self) -> dict[str, Any]:
        return {} if self.record is None else self.record.get("effects", {})

    def on_piece(self, stream: Stream[str] | None, piece: str) -> None:
        """Passes on a piece of a model's answer. A model that answers keeps the attempt from timing out."""
        self._written += len(piece)
        write(stream, piece)
        task_context().heartbeat()

    def on_answer(self, stream: Stream[str] | None, text: str) -> None:
        """Writes a model's whole answer, unless it has come in pieces. A retry has reset the stream."""
        if not self._written:
            write(stream, text)


def describe_answer(text: str, tools: list[str]) -> str:
    """Returns what the console shows of a model's response."""
    return "\n".join(filter(None, [text, f"Calls {', '.join(tools)}" if tools else ""]))


def _marking_of(context: TaskContext) -> Marking:
    """Returns the markers that occur in a task's inputs or in the type of its result."""
    returns, inputs = context._returns, context._scheduled.variables  # pyright: ignore[reportPrivateUsage]
    found = [each.marking for each in walk(shape_of(returns, Dialect.VARIABLE)) if isinstance(each, Enveloped)]
    found += [marking for each in inputs for marking, _ in envelopes_in(each.value)]
    return functools.reduce(Marking.__or__, found, Marking.PLAIN)


async def _checkpoint(key: str, value: str, marking: Marking) -> str:
    """Returns the value that is stored with the key, after storing `value` if there is none."""

    async def agent_call() -> str:
        return value

    agent_call.__annotations__["return"] = _ANNOTATIONS[marking]
    return await task_context().checkpoint(key, agent_call)


def _hash(*request: object) -> str:
    return blake2b(repr(request).encode(errors="backslashreplace"), digest_size=16).hexdigest()


def _cut(text: str) -> str:
    return text if len(text) <= SHOWN_CHARACTERS_MAX else f"{text[:SHOWN_CHARACTERS_MAX]}…"
