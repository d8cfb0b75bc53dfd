"""Stores the model and tool calls inside a graph's nodes, so that a node that runs again does not repeat them.

A node is any function, and LangChain's callbacks cannot supply a result. This module therefore wraps six methods of
`BaseChatModel` and `BaseTool` when it is imported. Outside `NodeCalls.intercepted`, they only call the originals.

A retry also compares the model and the messages of an unfinished node, and fails rather than repeat a stored tool.
"""

import asyncio
import functools
import itertools
import json
import operator
from base64 import b64decode, b64encode
from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Generator, Iterable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import replace
from typing import Any, cast, override

from langchain_core.callbacks import BaseCallbackHandler
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import BaseMessage
from langchain_core.messages.base import TextAccessor
from langchain_core.outputs import ChatGenerationChunk, LLMResult
from langchain_core.runnables import RunnableConfig, ensure_config
from langchain_core.runnables.config import merge_configs
from langchain_core.tools import BaseTool
from langchain_core.tracers.context import register_configure_hook
from langgraph.checkpoint.serde.base import SerializerProtocol
from langgraph.constants import TAG_NOSTREAM
from langgraph.errors import GraphBubbleUp, GraphInterrupt
from langgraph.types import Send
from pydantic_core import to_jsonable_python

from konik.sdk.agents.exact_values import Inexact, decode, encode, inexact_result
from konik.sdk.agents.journal import (
    Call,
    Journal,
    Record,
    describe_answer,
    is_in_call,
    on_model_in_tool,
    to_json,
    write,
)
from konik.sdk.agents.langgraph_internals import CONFIG_KEY_SCRATCHPAD, CONFIG_KEY_SEND, RESUME, interrupt_id
from konik.sdk.agents.supervision import CONTROL_ERRORS, shielded
from konik.sdk.context_variables import setting
from konik.sdk.language.pieces import Recording, copied_to, replay, sent_to
from konik.sdk.language.streams import Stream

_current: ContextVar[NodeCalls | None] = ContextVar("node_calls", default=None)


def dump(value: object, serializer: SerializerProtocol) -> str:
    """Returns a value in LangGraph's own format, as a string."""
    format, data = serializer.dumps_typed(value)
    return f"{format} {b64encode(data).decode()}"


def dump_exact(value: object, serializer: SerializerProtocol, losses: list[str], *, has_error: bool = False) -> str:
    """Like `dump`, but it keeps tuples and nested classes. If no format restores it, `losses` gets the reason."""
    try:
        opened = (Send, BaseMessage, TextAccessor, *([Exception] if has_error else []))
        return f"exact {to_json(encode(value, opened))}"
    except Inexact as reason:
        text = dump(value, serializer)
        with suppress(ValueError):  # Arrays have no single result of a comparison.
            if load(text, serializer) != value:
                losses.append(str(reason))
        return text


def load(text: str, serializer: SerializerProtocol) -> Any:
    format, _, data = text.partition(" ")
    return decode(json.loads(data)) if format == "exact" else serializer.loads_typed((format, b64decode(data)))


class NodeCalls:
    """The calls of the nodes that have not finished. LangGraph runs such a node again from its start."""

    def __init__(
        self,
        journal: Journal,
        serializer: SerializerProtocol,
        stream: Stream[str] | None,
        paused: dict[str, Any] | None,
        answers: dict[str, object],
    ) -> None:
        """`paused` is from `unfinished` in the previous turn, and `answers` are for that turn's interrupts."""
        self.journal, self.serializer, self._stream = journal, serializer, stream
        self.usage: list[int] = paused.get("usage", [0, 0, 0]) if paused else [0, 0, 0]
        """The requests, input tokens and output tokens for the message."""
        self._observed: dict[str, _Observed] = {}
        """By the id of a running call."""
        self.interrupted_tools: dict[str, str] = {}
        """The tool's name, by the id of its interrupt."""
        self.paused_tools: set[str] = set()
        """The tools inside other tools that an interrupt has stopped."""
        self._answers: dict[str, object] = load(paused["answers"], serializer) | answers if paused else answers
        self._earlier: dict[str, Record] = {each["id"]: each for each in paused["records"]} if paused else {}
        self._records: dict[str, list[Record]] = {}
        self._streamed = defaultdict[str, Recording](Recording)
        """Both by the id of the node's execution."""
        self._failures: dict[str, dict[str, tuple[Call, Exception]]] = {}
        """The failed tool calls by node and id. Only a further call of the node shows that it has caught the error."""
        self._caught: list[tuple[Call, Exception]] = []
        """The failed tool calls that are stored, each with its error."""
        self._raised: list[BaseException] = []
        self.has_failed_node = False
        self.failed_calls = 0
        self._is_over = False
        journal.unmatched |= self._earlier

    @contextmanager
    def intercepted(self) -> Generator[None]:
        try:
            with setting(_current, self), copied_to(self._on_piece):
                yield
        finally:
            self._is_over = True

    def _on_piece(self, name: str, piece: str | int) -> None:
        if not is_in_call():  # `finish` adds the pieces of a call.
            self._streamed[_execution(ensure_config())](name, piece)

    def unfinished(self) -> dict[str, Any]:
        """The next turn is another task, so it must not write this one's pieces again."""
        records: list[object] = [
            {**each, "streamed": (), "streamed_tags": {}, "changes": []}
            for each in itertools.chain(*self._records.values())
        ]
        return {"records": records, "answers": dump(self._answers, self.serializer), "usage": self.usage}

    def on_node_finished(self, node: str, writes: str) -> dict[str, Any]:
        """Returns what `on_node_replayed` needs in a later attempt, in which the node does not run."""
        streamed = self.journal.kept(self._streamed.pop(node, Recording()), writes)
        ids = [each["id"] for each in self._records.pop(node, ())]
        used = [0, 0, 0]
        if isinstance(tool := _observer.get(), _Observed):  # The node is inside a tool, which may never store a result.
            used, tool.usage = tool.usage, used
            self._add(used)
        return {"ids": ids, "text": "", "usage": used, **streamed}

    def on_node_replayed(self, finished: dict[str, Any] | None) -> None:
        if finished is not None:
            write(self._stream, finished["text"])  # Release 0.3.0 stores and requires it.
            replay(finished)
            self._add(finished.get("usage", [0, 0, 0]))
            for id in finished["ids"]:
                if (record := self.journal.unmatched.pop(id, None)) is not None:
                    self._count(record)

    async def on_node_failed(self, errors: Iterable[BaseException | None]) -> None:
        """Withdraws a stored exception that the node has raised again after all, so that a retry calls its tool."""
        for error in errors:
            while error is not None and not any(error is each for each in self._raised):
                error = error.__cause__ or error.__context__
            for call in [call for call, caught in self._caught if caught is error]:
                await call.store("", "The node has failed, so the tool runs again", is_withdrawn=True)

    async def store_caught(self, config: RunnableConfig, following: Call) -> None:
        """Stores the exceptions that a node has caught before the `following` call, inside which this must run."""
        for call, error in self._failures.pop(namespace_of(config), {}).values():
            if call.id == following.id:  # The node is retrying it.
                continue
            try:
                raised = encode(error, Exception)
            except Inexact as reason:
                self.journal.warn(f"The exception of {call.name} has {reason}, so a retry would run that tool again")
                continue
            self.journal.reserve(call)
            await call.store("", repr(error), raised=raised)
            self._caught.append((call, error))

    def _count(self, record: Record) -> None:
        if record["id"] not in self._earlier and (used := record.get("effects", {}).get("usage")):
            self._add(used)

    def _add(self, used: list[int]) -> None:
        self.usage = [total + added for total, added in zip(self.usage, used, strict=True)]

    def replayed(self, call: Call, target: BaseChatModel | BaseTool, config: RunnableConfig) -> Any:
        """Returns a stored result, after repeating what its tool has written to the graph's state directly."""
        assert call.record is not None
        if "raised" in call.effects:
            self._raised.append(error := decode(call.effects["raised"]))
            self._caught.append((call, error))
            raise error
        if "inexact" in call.effects:
            raise inexact_result(str(target.name), call.effects["inexact"])
        if "sent" in call.effects:
            config.get("configurable", {})[CONFIG_KEY_SEND](load(call.effects["sent"], self.serializer))
        return load(call.record["data"], self.serializer)

    async def begin(self, target: BaseChatModel | BaseTool, method: str, input: Any, options: dict[str, Any]) -> Call:
        if self._is_over:  # The thread of a plain node outlives a cancelled graph.
            raise asyncio.CancelledError
        node = namespace_of(options["config"])
        if isinstance(target, BaseTool):
            request = (options.get("tool_call_id"), target.name, _arguments(target, input))
            return await self.journal.begin("tool", target.name, node, *request)
        prompt = target._convert_input(input)  # pyright: ignore[reportPrivateUsage]
        messages = [(each.type, each.content) for each in prompt.to_messages()]
        settings = {name: value for name, value in options.items() if name != "config"}
        name = str(getattr(target, "model_name", None) or getattr(target, "model", type(target).__name__))
        return await self.journal.begin("model", name, node, name, method, messages, _json(settings))

    @contextmanager
    def running(self, call: Call, target: BaseChatModel | BaseTool, options: dict[str, Any]) -> Generator[Any]:
        """Yields the options with which to make a call."""
        config = options["config"]
        try:
            with setting(_observer, self._observed.setdefault(call.id, _Observed())):
                if isinstance(target, BaseChatModel):
                    pieces = _Pieces(functools.partial(call.on_piece, self._stream_of(target, config)))
                    yield options | {"config": merge_configs(config, {"callbacks": [pieces]})}
                else:
                    yield options | {"config": self._with_own_interrupts(config, call)}
        except BaseException as raised:
            self._add(self._observed.pop(call.id).usage)
            self._raised.append(raised)
            is_signal = isinstance(raised, (GraphBubbleUp, *CONTROL_ERRORS))
            if isinstance(target, BaseTool) and isinstance(raised, Exception) and not is_signal:
                self._failures.setdefault(namespace_of(config), {})[call.id] = (call, raised)
            if isinstance(raised, GraphInterrupt):
                self.interrupted_tools |= {each.id: str(target.name) for each in raised.args[0]}
            raise

    def _with_own_interrupts(self, config: RunnableConfig, call: Call) -> RunnableConfig:
        """Gives a tool call its own namespace and answers.

        LangGraph hands out a node's answers in the order of its calls of `interrupt`. If a stored tool call is skipped,
        another tool would get its approval.
        """
        shared = config.get("configurable", {})
        if CONFIG_KEY_SCRATCHPAD not in shared:
            return config

        observed = self._observed[call.id]

        def send(writes: list[tuple[str, Any]]) -> None:
            shared[CONFIG_KEY_SEND](writes := [each for each in writes if each[0] != RESUME])
            observed.sent += writes

        ns = f"{namespace_of(config)}|tool:{call.id}"
        ids = itertools.takewhile(self._answers.__contains__, (interrupt_id(ns, n) for n in itertools.count()))
        counters = {"interrupt_counter": itertools.count().__next__, "subgraph_counter": itertools.count().__next__}
        own = {
            "checkpoint_ns": ns,
            CONFIG_KEY_SCRATCHPAD: replace(
                shared[CONFIG_KEY_SCRATCHPAD], resume=[self._answers[id] for id in ids], **counters
            ),
            CONFIG_KEY_SEND: send,
        }
        return {**config, "configurable": shared | own}

    async def finish(
        self, call: Call, target: BaseChatModel | BaseTool, input: Any, config: RunnableConfig, result: Any
    ) -> None:
        if call.record is None:
            observed, losses = self._observed.pop(call.id), list[str]()
            effects = {
                "usage": observed.usage,
                "sent": observed.sent and dump_exact(observed.sent, self.serializer, losses),
            }
            if isinstance(target, BaseTool):
                data = dump_exact(result, self.serializer, losses)
                shown, arguments = str(getattr(result, "content", result)), _arguments(target, input)
                await call.store(data, shown, arguments, **effects, inexact=", ".join(losses))
            else:
                shown = describe_answer(result.text, [each["name"] for each in result.tool_calls])
                await call.store(dump_exact(result, self.serializer, []), shown, "", **effects)
        node, record = _execution(config), cast(Record, call.record)
        self._count(record)
        self._records.setdefault(node, []).append(record)
        with sent_to(self._streamed[node]):
            replay(record)
        if isinstance(target, BaseChatModel) and call.id not in self._earlier:
            if (stream := self._stream_of(target, config)) is not None:
                call.on_answer(stream, result.text)
                with sent_to(self._streamed[node]):
                    write(stream, result.text)

    def _stream_of(self, model: BaseChatModel, config: RunnableConfig) -> Stream[str] | None:
        # LangChain's PIIMiddleware tags the callbacks, to hide a reply that it has yet to redact.
        inherited = getattr(config.get("callbacks"), "inheritable_tags", ())
        return None if TAG_NOSTREAM in (*config.get("tags", ()), *(model.tags or ()), *inherited) else self._stream


class _Observed(BaseCallbackHandler):
    """What one call has used, including the models inside a tool, and what it has written to the graph's state."""

    run_inline = True

    def __init__(self) -> None:
        self.usage = [0, 0, 0]
        self.sent: list[tuple[str, Any]] = []

    @override
    def on_llm_end(self, response: LLMResult, **kwargs: Any) -> None:
        on_model_in_tool()
        first = next(itertools.chain(*response.generations), None)
        used: dict[str, int] = getattr(getattr(first, "message", None), "usage_metadata", None) or {}
        for index, added in enumerate((1, used.get("input_tokens", 0), used.get("output_tokens", 0))):
            self.usage[index] += added


_observer: ContextVar[BaseCallbackHandler | None] = ContextVar("observer", default=None)
register_configure_hook(_observer, inheritable=True)


class _Pieces(BaseCallbackHandler):
    run_inline = raise_error = True

    def __init__(self, on_piece: Callable[[str], None]) -> None:
        self._on_piece = on_piece

    @override
    def on_llm_new_token(self, token: Any, *, chunk: Any = None, **kwargs: Any) -> None:
        self._on_piece(str(chunk.message.text) if isinstance(chunk, ChatGenerationChunk) else "")


def namespace_of(config: RunnableConfig) -> str:
    """Identifies one execution of a node, alike in every attempt and after an interrupt. It ends with `:ID`."""
    return str(config.get("configurable", {}).get("checkpoint_ns", ""))


def _execution(config: RunnableConfig) -> str:
    return namespace_of(config).rpartition(":")[2]


def _json(value: object) -> str:
    def name_of(each: object) -> str:
        return getattr(each, "__name__", type(each).__name__)

    try:
        return to_json(to_jsonable_python(value, fallback=name_of))
    except UnicodeDecodeError:  # Stored calls are recognised by the first form.
        return to_json(to_jsonable_python(value, fallback=name_of, bytes_mode="base64"))


def _arguments(tool: BaseTool, input: Any) -> str:
    """Leaves out what LangGraph injects, such as the graph's state."""
    return _json(input if isinstance(input, str) else {name: input[name] for name in tool.args if name in input})


def _active() -> NodeCalls | None:
    return None if is_in_call() else _current.get()


@contextmanager
def _noting_pause(tool: BaseTool) -> Generator[None]:
    try:
        yield
    except GraphInterrupt:
        if (calls := _current.get()) is not None:
            calls.paused_tools.add(tool.name)
        raise


def _call(calls: NodeCalls, method: str, function: Any, target: Any, input: Any, options: dict[str, Any]) -> Any:
    options = options | {"config": ensure_config(options.get("config"))}
    with calls.journal.wait_for(calls.begin(target, method, input, options)) as call:
        calls.journal.wait_for(calls.store_caught(options["config"], call))
        try:
            if call.record is not None:
                result = calls.replayed(call, target, options["config"])
            else:
                with calls.running(call, target, options) as changed:
                    result = function(target, input, **changed)
        except Exception as error:
            calls.journal.wait_for(calls.journal.on_call_failed(call, error))
            raise
        calls.journal.wait_for(calls.finish(call, target, input, options["config"], result))
        return result


async def _acall(calls: NodeCalls, method: str, function: Any, target: Any, input: Any, options: dict[str, Any]) -> Any:
    options, failed_before = options | {"config": ensure_config(options.get("config"))}, calls.failed_calls

    async def make_call() -> Any:
        async with await calls.begin(target, method, input, options) as call:
            await calls.store_caught(options["config"], call)
            if call.record is not None:
                result = calls.replayed(call, target, options["config"])
            else:
                with calls.running(call, target, options) as changed:
                    result = await function(target, input, **changed)
            await calls.finish(call, target, input, options["config"], result)
            return result

    try:  # A cancellation that follows no failure is the graph's own timeout, which must work.
        return await shielded(make_call(), when=lambda: calls.has_failed_node or calls.failed_calls > failed_before)
    except Exception:
        calls.failed_calls += 1
        raise


def _wrap_methods() -> None:
    """A node that iterates over a model's stream gets one chunk, once the whole response is stored."""
    model, tool = dict(vars(BaseChatModel)), dict(vars(BaseTool))

    def merged(self: Any, input: Any, **options: Any) -> Any:
        return functools.reduce(operator.add, model["stream"](self, input, **options))

    async def amerged(self: Any, input: Any, **options: Any) -> Any:
        return functools.reduce(operator.add, [each async for each in model["astream"](self, input, **options)])

    def invoke(self: Any, input: Any, config: Any = None, **options: Any) -> Any:
        if (calls := _active()) is None:
            return model["invoke"](self, input, config, **options)
        return _call(calls, "invoke", model["invoke"], self, input, options | {"config": config})

    async def ainvoke(self: Any, input: Any, config: Any = None, **options: Any) -> Any:
        if (calls := _active()) is None:
            return await model["ainvoke"](self, input, config, **options)
        return await _acall(calls, "invoke", model["ainvoke"], self, input, options | {"config": config})

    def stream(self: Any, input: Any, config: Any = None, **options: Any) -> Iterator[Any]:
        if (calls := _active()) is None:
            return cast("Iterator[Any]", model["stream"](self, input, config, **options))
        return iter([_call(calls, "stream", merged, self, input, options | {"config": config})])

    def astream(self: Any, input: Any, config: Any = None, **options: Any) -> AsyncIterator[Any]:
        if (calls := _active()) is None:
            return cast("AsyncIterator[Any]", model["astream"](self, input, config, **options))

        async def chunks() -> AsyncIterator[Any]:
            yield await _acall(calls, "stream", amerged, self, input, options | {"config": config})

        return chunks()

    def run(self: Any, tool_input: Any, *args: Any, **options: Any) -> Any:
        if (calls := _active()) is None or args:
            with _noting_pause(self):
                return tool["run"](self, tool_input, *args, **options)
        return _call(calls, "run", tool["run"], self, tool_input, options)

    async def arun(self: Any, tool_input: Any, *args: Any, **options: Any) -> Any:
        if (calls := _active()) is None or args:
            with _noting_pause(self):
                return await tool["arun"](self, tool_input, *args, **options)
        return await _acall(calls, "run", tool["arun"], self, tool_input, options)

    wrappers: dict[type, list[Any]] = {BaseChatModel: [invoke, ainvoke, stream, astream], BaseTool: [run, arun]}
    for owner, methods in wrappers.items():
        for method in methods:
            setattr(owner, method.__name__, functools.wraps(getattr(owner, method.__name__))(method))


_wrap_methods()
