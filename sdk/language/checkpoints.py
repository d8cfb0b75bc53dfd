"""Runs the checkpointed parts of one task attempt, and finds the results that earlier attempts have stored for them.

The cluster numbers checkpoints as they finish, and that order can differ between attempts. Each checkpoint therefore
has a label, which is JSON in its `logs`, so that any server stores it. A part is recognised by the first of these:

1. Its key.
2. Its position among the parts without a key, while the order of the calls is the same in every attempt. That ends when
   a part fails, when one of several concurrent parts ends, or when another thread or asyncio task calls one.
   If the stored part at that position was another call, rule 3 applies.
3. Its function and arguments, and how often they have occurred. If equal ones come from different threads or asyncio
   tasks, nothing tells them apart, and a retry fails instead of guessing.

A retry also fails if a part takes the place of a stored call of its function with other inputs (`call_digests.py`). It
may be other work, or the same work with a later time among its arguments, and only a key can say which. What parts
have changed in an object is no input (`part_effects.py`). If a retry cannot restore the change of a skipped part, it
runs no further part without a key on that object.

A part inside other parts names them in its label. An attempt that skips one of those counts it as if it had run.

Releases before 0.3.0 stored no label. Their checkpoints are matched by number. `sealed_checkpoints.py` has the form for
a task with `Sealed` values.
"""

import json
import threading
from collections.abc import Callable, Coroutine, Generator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from functools import cached_property, partial
from types import MethodType
from typing import Any, Final, Protocol, cast
lazy import asyncio

from konik.api.pb.ids_pb2 import CheckpointId
from konik.api.pb.task_requests_pb2 import PutCheckpointRequest, PutCheckpointResponse, ReportTaskRun, ScheduledTask
from konik.api.pb.task_run_pb2 import Checkpoint
from konik.api.pb.values_pb2 import VariableValue
from konik.objectstore.names import DEFAULT_TENANT, Owner
from konik.sdk.errors import ValueConversionError, WorkerError
from konik.sdk.language import pieces, sealed_checkpoints
from konik.sdk.language.call_digests import contents, function_of, inputs_of, name_of
from konik.sdk.language.part_effects import AttemptEffects, PartEffects
from konik.sdk.logs import logger
from konik.sdk.values import inference, transfers
from konik.sdk.values.codec.secrecy import is_unreadable, may_hide_sealed, return_annotation
from konik.sdk.values.conversion import from_value, to_value
from konik.sdk.values.schema import holds_envelope, is_masked
from konik.sdk.values.sealing import has_secret

log = logger(__name__)

_ADVICE: Final = "Give each of them a key, as in checkpoint(key, function, …)"

_enclosing: ContextVar[tuple[tuple[Parts, Part], ...]] = ContextVar("enclosing_parts", default=())
"""The parts in which the caller runs. In the test kit, they can belong to several attempts."""


class Checkpoints(Protocol):
    """The calls that a running attempt makes to the cluster."""

    @property
    def tenant(self) -> str: ...

    async def put(self, request: PutCheckpointRequest) -> PutCheckpointResponse: ...

    async def get(self, id: CheckpointId) -> Checkpoint: ...

    def wait_for[T](self, call: Coroutine[Any, Any, T]) -> T:
        """Blocks until a call completes and returns its result. It is for plain functions, which cannot await."""
        ...

    def beat(self, heartbeat: ReportTaskRun) -> None:
        """Sends a heartbeat, unless one was sent recently. Raises WorkerError if the attempt is over."""
        ...


async def converted_in[T](scheduled: ScheduledTask, checkpoints: Checkpoints | None, convert: Callable[[], T]) -> T:
    """Converts the values of an attempt without blocking an event loop. `Stored` ones belong to its root run."""

    async def owner() -> Owner:
        tenant = DEFAULT_TENANT if checkpoints is None else checkpoints.tenant
        return transfers.run_owner(tenant, scheduled.task_run_id.wf_run_id)

    with transfers.in_task(scheduled):
        return await transfers.converted(convert, owner)


@dataclass(slots=True)
class Part:
    """One call of `checkpoint`."""

    call: partial[Any]
    name: str
    """Its key, or else its function and the digest of its arguments."""
    has_key: bool
    number: int
    """How many earlier parts have not failed."""
    repeat: int
    """How many of those have had its name."""
    returns: Any
    """The return annotation of its function, which may be unreadable."""
    inputs: str | None
    """Without a key, the digest of its inputs. It also tells apart the lambdas of a loop, which have one name."""
    effects: PartEffects
    watched: str | None
    """The digest of the objects that `effects` watches. With a key, that is only the object of a method."""
    position: int | None = None
    within: tuple[str, ...] = ()
    """The places of the parts in which it runs."""


@dataclass(slots=True)
class _Saved:
    """A stored checkpoint."""

    label: dict[str, Any]
    value: VariableValue
    is_taken: bool = False
    """Whether a part of this attempt has got it by its position, or after a change of the order."""


class Parts:
    """The parts of one attempt. Create it in the thread and the asyncio task that call the task's function."""

    def __init__(
        self,
        scheduled: ScheduledTask,
        checkpoints: Checkpoints,
        is_sealed: Callable[[], bool],
        function: Callable[..., Any] | None,
    ) -> None:
        self._function = function
        self._scheduled, self._checkpoints, self._own_caller = scheduled, checkpoints, _caller()
        self._asks_for_sealing = is_sealed
        self._lock = threading.RLock()

        self._loading = asyncio.Lock()
        self._saved: dict[tuple[object, ...], _Saved] | None = None if scheduled.total_observed_checkpoints else {}
        """The checkpoints of earlier attempts, under each identity by which `_find` may ask for them."""
        self._next_position: int | None = 0
        """None once the order of the calls may differ between attempts."""
        self._begun = self._unfinished = 0
        self._repeats: dict[str, int] = {}
        self._callers: dict[str, object] = {}
        self._ambiguous: set[str] = set()
        self._reordered: set[str] = set()
        """The functions whose parts have turned out to come in another order, so that positions say nothing."""
        self._nested: dict[str, list[str]] = {}
        """The names of the stored parts without a key, by the place of each part around them."""
        self._effects = AttemptEffects()

    @cached_property
    def _is_sealed(self) -> bool:
        return self._asks_for_sealing()

    def begin(self, key: str | None, step: Callable[..., Any], args: Any, kwargs: Any) -> Part:
        """Identifies a part. Call it at once, because the order in which coroutines start is not that of the calls."""
        call, caller = partial(step, *args, **kwargs), _caller()
        name = name_of(call) if key is None else f"key {key}"
        effects = PartEffects(self._effects)
        watched = inputs = inputs_of(call, self._function, effects) if key is None else None
        if key is not None and type(call.func) is MethodType:
            watched = inputs_of(partial(call.func), self._function, effects)
        returns = return_annotation(call.func)
        with self._lock:
            repeat = self._repeats.get(name, 0)
            part = Part(call, name, key is not None, self._begun, repeat, returns, inputs, effects, watched)
            if part.has_key and part.repeat:
                raise WorkerError(f"two checkpoints of this task have the key {key!r}; give each its own")
            self._repeats[name] = part.repeat + 1
            self._begun += 1
            self._unfinished += 1
            if caller is not self._own_caller:
                self._next_position = None
            if part.has_key:
                return part
            outer = (each for parts, each in _enclosing.get() if parts is self)
            part.within = tuple(_place(each.position, each.name, each.repeat) for each in outer)
            if self._next_position is not None:
                part.position, self._next_position = self._next_position, self._next_position + 1
            elif self._callers.setdefault(name, caller) is not caller and name not in self._ambiguous:
                self._ambiguous.add(name)
                log.warning(
                    "%s, so a retry of %s would fail. %s", _twins(part), self._scheduled.task_def_id.name, _ADVICE
                )
            return part

    def run(self, part: Part) -> Any:
        """Returns the result of a plain function, which runs unless an earlier attempt has stored that."""
        with self._running(part):
            with self._lock:
                if self._saved is None:
                    self._saved = self._checkpoints.wait_for(self._load())
            if (saved := self._replay(part)) is None:
                with pieces.copied_to(streamed := pieces.Recording()):
                    result = part.call()
                saved = self._checkpoints.wait_for(self._save(part, result, streamed))
            return _result(part, saved)

    async def run_async(self, part: Part) -> Any:
        with self._running(part):
            async with self._loading:
                if self._saved is None:
                    self._saved = await self._load()
            if (saved := self._replay(part)) is None:
                with pieces.copied_to(streamed := pieces.Recording()):
                    result = await part.call()
                saved = await self._save(part, result, streamed)
            return await transfers.converted(partial(_result, part, saved))

    async def stored_keys(self) -> list[str]:
        """Returns the keys of the checkpoints that earlier attempts have stored."""
        async with self._loading:
            if self._saved is None:
                self._saved = await self._load()
        names = [str(identity[1]) for identity in self._saved if identity[0] == "any of"]
        return [name.removeprefix("key ") for name in names if name.startswith("key ")]

    @contextmanager
    def _running(self, part: Part) -> Generator[None]:
        has_failed, token = True, _enclosing.set((*_enclosing.get(), (self, part)))
        try:
            yield
            has_failed = False
        finally:
            _enclosing.reset(token)
            with self._lock:
                self._unfinished -= 1
                if has_failed or self._unfinished:
                    self._next_position = None
                if has_failed:  # The task may call it again.
                    part.effects.record()
                    self._begun -= 1
                    if self._repeats[part.name] == part.repeat + 1:
                        self._repeats[part.name] = part.repeat

    async def _load(self) -> dict[tuple[object, ...], _Saved]:
        found: dict[tuple[object, ...], _Saved] = {}
        nested: dict[str, list[str]] = {}
        for number in range(self._scheduled.total_observed_checkpoints):
            id = CheckpointId(task_run=self._scheduled.task_run_id, checkpoint_number=number)
            checkpoint = await self._checkpoints.get(id)
            label, value = sealed_checkpoints.opened(_label(checkpoint), checkpoint.value)
            saved = _Saved(label, value)
            if not label:
                found["number", number] = saved
                continue
            found.setdefault(("name", label["name"], label.get("repeat", 0)), saved)
            found.setdefault(("any of", label["name"]), saved)
            if "position" in label:
                found.setdefault(("position", label["position"]), saved)
            for place in label.get("within", ()):
                nested.setdefault(place, []).append(label["name"])
            if label.get("ambiguous"):
                self._ambiguous.add(label["name"])
        self._nested = nested
        return found

    def _replay(self, part: Part) -> _Saved | None:
        """Returns the part's checkpoint from an earlier attempt, after repeating its pieces and counting its parts."""
        if (saved := self._find(part)) is not None:
            label = saved.label
            if label.get("inputs", part.inputs) != part.inputs:
                raise _other_inputs(part)
            pieces.replay(label)
            place = _place(label.get("position"), label.get("name", ""), label.get("repeat", 0))
            with self._lock:
                if "changes" in label and label["watched"] == part.watched:
                    part.effects.restore(label["changes"])
                for name in self._nested.get(place, ()):
                    self._repeats[name] = self._repeats.get(name, 0) + 1
                    self._next_position = None
        elif not part.has_key and (stale := part.effects.stale_class()) is not None:
            raise WorkerError(
                f"{function_of(part.call)} would get its {stale.__qualname__} without the changes of a checkpoint that "
                "this attempt has skipped. Return what it needs from that checkpoint, and pass it as an argument. "
                "If it does not need those changes, give it a key, as in checkpoint(key, function, …)"
            )
        return saved

    def _find(self, part: Part) -> _Saved | None:
        saved = self._saved or {}
        if (found := self._at_position(part)) is not None:
            return found
        if ("number", part.number) in saved and not part.has_key:
            if self._unfinished > 1:
                raise WorkerError(
                    f"an earlier release has stored concurrent checkpoints in an unknown order. {_ADVICE}"
                )
            return saved["number", part.number]
        if part.name in self._ambiguous and ("any of", part.name) in saved:
            raise WorkerError(f"{_twins(part)}, so their stored results cannot be told apart. {_ADVICE}")
        found = saved.get(("name", part.name, part.repeat))
        if found is None or found.is_taken:
            return None
        found.is_taken = function_of(part.call) in self._reordered
        return found

    def _at_position(self, part: Part) -> _Saved | None:
        """Returns the checkpoint at the part's position, if it is that of the same call."""
        saved, function = self._saved or {}, function_of(part.call)
        if (found := saved.get(("position", part.position))) is None:
            return None
        name = found.label["name"]
        if name != part.name and ("name", part.name, part.repeat) in saved:
            self._reordered.add(function)
        if found.is_taken or function in self._reordered or name.rpartition(" ")[0] != function:
            part.position = None  # Two stored parts must not share one.
            return None
        if name != part.name:
            raise _other_inputs(part)
        found.is_taken = True
        return found

    async def _save(self, part: Part, result: object, streamed: pieces.Recording) -> _Saved:
        with self._lock:
            changes = part.effects.record()
        encode = partial(_encoded, result, _returns(part), function_of(part.call))
        value, inferred = await converted_in(self._scheduled, self._checkpoints, encode)
        known = {
            "inputs": part.inputs,
            "repeat": part.repeat or None,
            "position": part.position,
            "within": part.within or None,
            "ambiguous": part.name in self._ambiguous or None,
            "changes": changes,
            "watched": part.watched if changes else None,
            "type": inferred,
            **streamed.kept(value.ByteSize()),
        }
        label = {"name": part.name} | {field: given for field, given in known.items() if given is not None}
        scheduled, sent_label, sent_value = self._scheduled, label, value
        if is_sealed := self._is_sealed or has_secret() or may_hide_sealed(part.returns):
            sent_label, sent_value = sealed_checkpoints.sealed(_shown_name(part), label, value)
        types = [_returns(part)] if inferred is None else [_returns(part), inference.annotation(inferred)]
        answer = await self._checkpoints.put(
            PutCheckpointRequest(
                task_run_id=scheduled.task_run_id,
                task_attempt=scheduled.attempt_number,
                value=sent_value,
                logs=json.dumps(sent_label),
                masked=any(map(is_masked, types)),
            )
        )
        if answer.flow_control_continue_type == PutCheckpointResponse.STOP_TASK:
            raise WorkerError("the attempt is over: it timed out, or its run has finished")
        is_echoed = answer.created_checkpoint.HasField("value") and not is_sealed
        return _Saved(label, answer.created_checkpoint.value if is_echoed else value)


def _place(position: int | None, name: str, repeat: int) -> str:
    """Identifies a part across attempts."""
    return f"{name} {repeat}" if position is None else str(position)


def _caller() -> object:
    """The current asyncio task, or else the current thread."""
    with suppress(RuntimeError):
        if (task := asyncio.current_task()) is not None:
            return task
    return threading.current_thread()


def _label(checkpoint: Checkpoint) -> dict[str, Any]:
    """Returns an empty label if the checkpoint has none."""
    with suppress(ValueError):
        match json.loads(checkpoint.logs):
            case {"name": str()} as label:
                return cast("dict[str, Any]", label)
            case _:
                pass
    return {}


def _shown_name(part: Part) -> str:
    """What the console shows of a sealed checkpoint. The keys of the agent adapters name only a model or a tool."""
    is_agent_call = str(getattr(part.call.func, "__module__", "")).startswith("konik.sdk.agents.")
    return part.name if is_agent_call else function_of(part.call)


def _other_inputs(part: Part) -> WorkerError:
    return WorkerError(
        f"an earlier attempt has stored this checkpoint of {function_of(part.call)} for other inputs, so it is unknown "
        "whether its work is done. Give it a key that names the work, as in checkpoint(customer, mail, customer)"
    )


def _twins(part: Part) -> str:
    return f"concurrent checkpoints call {function_of(part.call)} with arguments that look alike"


def _returns(part: Part) -> Any:
    """The annotation of a part's result, or `object` if there is none that can be read."""
    return object if part.returns is Any or is_unreadable(part.returns) else part.returns


def _encoded(result: object, declared: Any, function: str) -> tuple[VariableValue, inference.Description | None]:
    """Returns the value to store, and its inferred type unless it can be read as the declared one."""
    value = to_value(result, declared)
    if declared is not object:
        if holds_envelope(declared):  # An inferred type would store it as plain data.
            return value, None
        with suppress(ValueConversionError):
            from_value(value, declared)
            return value, None
    with suppress(ValueConversionError):
        inferred = inference.describe(result)
        annotation = inference.annotation(inferred)
        typed = to_value(result, annotation)
        _require_classes(function, result, from_value(typed, annotation))
        return typed, inferred
    _require_classes(function, result, from_value(value))
    return value, inference.ANY


def _require_classes(function: str, result: object, restored: object) -> None:
    def classes(root: object) -> set[str]:
        return {text.partition(" ")[0] for text in contents(root)}

    if lost := sorted(classes(result) - classes(restored)):
        raise ValueConversionError(
            f"the checkpoint of {function} would return plain data in place of {', '.join(lost)}. "
            "Give it a return annotation that fits its result"
        )


def _result(part: Part, saved: _Saved) -> Any:
    label, value, declared = saved.label, saved.value, _returns(part)
    try:
        return from_value(value, inference.annotation(label["type"]) if "type" in label else declared)
    except LookupError as error:
        if declared is object:
            advice = f"give {function_of(part.call)} a return annotation"
            raise WorkerError(
                f"a checkpoint holds a {error.args[0]}, which this worker has not loaded; {advice}"
            ) from None
        return from_value(value, declared)
