"""What a tool of pydantic-ai does to its run through the `RunContext`, which a replay must repeat."""

import copy
import inspect
import json
from collections.abc import Callable, Generator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, Final, cast

from pydantic import TypeAdapter
from pydantic_ai import RunContext
from pydantic_ai.usage import RunUsage

from konik.sdk import versions
from konik.sdk.agents.context_changes import Snapshot, snapshot_of
from konik.sdk.agents.exact_values import Inexact, decode, encode
from konik.sdk.context_variables import setting
from konik.sdk.errors import WorkerError

versions.require({"pydantic-ai-slim": "2.85.0"}, "pydantic_ai:RunContext._run_state")

_REPEATED: Final = (
    "cancel",
    "emit",
    "enqueue",
    "load_capability",
    "request_compaction",
    "submit_output",
    "unload_capability",
)
_UNREPEATABLE: Final = ("dequeue", "set_enqueue_priority")
"""Their arguments are ids that differ in each attempt."""
_USAGE: Final = TypeAdapter(RunUsage)

_current: ContextVar[Effects] = ContextVar("tool_effects")


class _Observed(RunContext[Any]):
    """A subclass, because toolsets pass on copies of a context."""


def _observing(name: str) -> Callable[..., Any]:
    def method(self: RunContext[Any], *args: Any, **kwargs: Any) -> Any:
        result = getattr(RunContext, name)(self, *args, **kwargs)
        _current.get().on_method(name, args, kwargs)
        return result

    return method


for _name in (*_REPEATED, *_UNREPEATABLE):
    setattr(_Observed, _name, _observing(_name))


class _States:
    """Stands in for the run's store of capability state, and notes each value before the tool can change it."""

    def __init__(self, store: Any) -> None:
        self._store = store
        self.seen: dict[int, tuple[object, Snapshot]] = {}

    def get(self, *key: object) -> object:
        value: object = self._store.get(*key)
        self.seen.setdefault(id(value), (value, snapshot_of(value)))
        return value

    def __getattr__(self, name: str) -> object:
        return getattr(self._store, name)


class Effects:
    """The effects of one tool call on the agent's run."""

    def __init__(self, ctx: RunContext[Any]) -> None:
        self._ctx = ctx
        self.stored: dict[str, Any] = {"methods": []}
        """The argument for `repeat`."""

    def on_method(self, name: str, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        try:
            self.stored["methods"].append([name, encode([list(args), kwargs])])
        except Inexact as reason:
            self.stored["lost"] = f"passed {reason} to ctx.{name}"
        if name in _UNREPEATABLE:
            self.stored["lost"] = f"called ctx.{name}"

    @contextmanager
    def observed(self) -> Generator[RunContext[Any]]:
        """Yields the context for the tool. Its usage is a copy, so that of a concurrent tool is not counted."""
        ctx, before, metadata = self._ctx, copy.copy(self._ctx.usage), snapshot_of(self._ctx.metadata)
        observed = cast(Any, copy.copy(ctx))
        states = observed._run_state = _States(observed._run_state)
        observed.__class__, observed.usage = _Observed, copy.copy(before)
        try:
            with setting(_current, self):
                yield observed
        finally:
            if observed.usage != before:
                ctx.usage.incr(used := observed.usage - before)
                self.stored["usage"] = json.loads(_USAGE.dump_json(used))
            if any(snapshot_of(value) != first for value, first in states.seen.values()):
                self.stored["lost"] = "changed the state of a capability"
            if snapshot_of(ctx.metadata) != metadata:
                self.stored["lost"] = "changed ctx.metadata"


async def repeat(stored: dict[str, Any], tool: str, ctx: RunContext[Any]) -> None:
    """Raises WorkerError for an effect that cannot be repeated."""
    if "lost" in stored:
        raise WorkerError(
            f"the tool {tool} has {stored['lost']} in an earlier attempt, and a retry cannot repeat that; "
            "use a hook, or deps with keep_changes=True. Then rewind the run to this step"
        )
    if "usage" in stored:
        ctx.usage.incr(_USAGE.validate_json(json.dumps(stored["usage"])))
    for name, arguments in (each for each in stored.get("methods", ()) if each[0] in _REPEATED):
        args, kwargs = decode(arguments)
        if inspect.isawaitable(result := getattr(ctx, name)(*args, **kwargs)):
            await result
