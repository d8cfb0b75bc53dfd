"""Stores the model and tool calls inside a graph's nodes, so that a node that runs again does not repeat them.

A node is any function, and LangChain's callbacks cannot supply a result. This module therefore wraps six methods of
`BaseChatModel` and `BaseTool` when it is imported. Outside `NodeCalls.intercepted`, they only call the originals.
"""

import asyncio
import functools
import itertools
import operator
from base64 import b64decode, b64encode
from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Generator, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import replace
from typing import Any, cast

from langchain_core.callbacks import BaseCallbackHandler
from langchain_core.language_models import BaseChatModel
from langchain_core.outputs import ChatGenerationChunk
from langchain_core.runnables import RunnableConfig, ensure_config
from langchain_core.runnables.config import merge_configs
from langchain_core.tools import BaseTool
from langgraph._internal._constants import (  # pyright: ignore[reportMissingTypeStubs]
    CONFIG_KEY_SCRATCHPAD,
    CONFIG_KEY_SEND,
    RESUME,
)
from langgraph.checkpoint.serde.base import SerializerProtocol
from langgraph.checkpoint.serde.jsonplus import JsonPlusSerializer
from langgraph.constants import TAG_NOSTREAM
from langgraph.errors import GraphInterrupt
from langgraph.types import _interrupt_id  # pyright: ignore[reportPrivateUsage]
from pydantic_core import to_jsonable_python

from konik.sdk.agents.journal import Call, Journal, Record, describe_answer, is_in_call, to_json, write
from konik.sdk.agents.supervision import shielded
from konik.sdk.language.pieces import Recording, copied_to, replay, sent_to
from konik.sdk.language.streams import Stream

_SERIALIZER = JsonPlusSerializer()
_current: ContextVar["NodeCalls | None"] = ContextVar("node_calls", default=None)


def dump(value: object, serializer: SerializerProtocol = _SERIALIZER) -> str:
    """Returns a value in LangGraph's own format, as a string."""
    format, data = serializer.dumps_typed(value)
    return f"{format} {b64encode(data).decode()}"


def load(text: str, serializer: SerializerProtocol = _SERIALIZER) -> Any:
    format, _, data = text.partition(" ")
    return serializer.loads_typed((format, b64decode(data)))


class NodeCalls:
    """The calls of the nodes that have not finished. LangGraph runs such a node again from its start."""

    def __init__(
        self, journal: Journal, stream: Stream[str] | None, paused: dict[str, Any] | None, answers: dict[str, object]
    ) -> None:
        """`paused` is from `unfinished` in the previous turn, and `answers` are for that turn's interrupts."""
        self.journal, self._stream = journal, stream
        self.interrupted_tools: dict[str, str] = {}
        """The tool's name, by the id of its interrupt."""
        self._answers: dict[str, object] = load(paused["answers"]) | answers if paused else answers
        self._earlier: dict[str, Record] = {each["id"]: each for each in paused["records"]} if paused else {}
        self._records: dict[str, list[Record]] = {}
        self._streamed = defaultdict[str, Recording](Recording)
        """Both by the id of the node's execution."""
        self.has_failed_node = False
        self.failed_calls = 0
        self._is_over = False
        journal.unmatched |= self._earlier

    @contextmanager
    def intercepted(self) -> Generator[None]:
        token = _current.set(self)
        try:
            with copied_to(self._on_piece):
                yield
        finally:
            _current.reset(token)
            self._is_over = True

    def _on_piece(self, name: str, piece: str | int) -> None:
        if not is_in_call():  # `finish` adds the pieces of a call.
            self._streamed[_execution(ensure_config())](name, piece)

    def unfinished(self) -> dict[str, Any]:
        """The next turn is another task, so it must not write this one's pieces again."""
        records = [{**each, "streamed": ()} for each in itertools.chain(*self._records.values())]
        return {"records": records, "answers": dump(self._answers)}

    def on_node_finished(self, node: str, writes: str) -> dict[str, Any]:
        """Returns what `on_node_replayed` needs in a later attempt, in which the node does not run."""
        streamed = self.journal.kept(self._streamed.pop(node, Recording()), writes)
        return {"ids": [each["id"] for each in self._records.pop(node, ())], "text": "", "streamed": streamed}

    def on_node_replayed(self, finished: dict[str, Any] | None) -> None:
        if finished is not None:
            write(self._stream, finished["text"])  # Release 0.3.0 stores and requires it.
            replay(finished.get("streamed", ()))
            for id in finished["ids"]:
                self.journal.unmatched.pop(id, None)

    async def begin(self, target: BaseChatModel | BaseTool, method: str, input: Any, options: dict[str, Any]) -> Call:
        if self._is_over:  # The thread of a plain node outlives a cancelled graph.
            raise asyncio.CancelledError
        node = _namespace(options["config"])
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
        if isinstance(target, BaseChatModel):
            pieces = _Pieces(functools.partial(call.on_piece, self._stream_of(target, config)))
            yield options | {"config": merge_configs(config, {"callbacks": [pieces]})}
            return
        try:
            yield options | {"config": self._with_own_interrupts(config, call)}
        except GraphInterrupt as raised:
            self.interrupted_tools |= {each.id: target.name for each in raised.args[0]}
            raise

    def _with_own_interrupts(self, config: RunnableConfig, call: Call) -> RunnableConfig:
        """Gives a tool call its own namespace and answers.

        LangGraph hands out a node's answers in the order of its calls of `interrupt`. If a stored tool call is skipped,
        another tool would get its approval.
        """
        shared = config.get("configurable", {})
        if CONFIG_KEY_SCRATCHPAD not in shared:
            return config

        def send(writes: list[tuple[str, Any]]) -> None:
            shared[CONFIG_KEY_SEND]([each for each in writes if each[0] != RESUME])

        ns = f"{_namespace(config)}|tool:{call.id}"
        ids = itertools.takewhile(self._answers.__contains__, (_interrupt_id(ns, n) for n in itertools.count()))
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
        if call.record is None and isinstance(target, BaseTool):
            await call.store(dump(result), str(getattr(result, "content", result)), _arguments(target, input))
        elif call.record is None:
            await call.store(dump(result), describe_answer(result.text, [each["name"] for each in result.tool_calls]))
        node, record = _execution(config), cast(Record, call.record)
        self._records.setdefault(node, []).append(record)
        with sent_to(self._streamed[node]):
            replay(record.get("streamed", ()))
        if isinstance(target, BaseChatModel) and call.id not in self._earlier:
            if (stream := self._stream_of(target, config)) is not None:
                call.on_answer(stream, result.text)
                with sent_to(self._streamed[node]):
                    write(stream, result.text)

    def _stream_of(self, model: BaseChatModel, config: RunnableConfig) -> Stream[str] | None:
        return None if TAG_NOSTREAM in (*config.get("tags", ()), *(model.tags or ())) else self._stream


class _Pieces(BaseCallbackHandler):
    run_inline = raise_error = True

    def __init__(self, on_piece: Callable[[str], None]) -> None:
        self._on_piece = on_piece

    def on_llm_new_token(self, token: Any, *, chunk: Any = None, **kwargs: Any) -> None:
        self._on_piece(str(chunk.message.text) if isinstance(chunk, ChatGenerationChunk) else "")


def _namespace(config: RunnableConfig) -> str:
    """Identifies one execution of a node, alike in every attempt and after an interrupt. It ends with `:ID`."""
    return str(config.get("configurable", {}).get("checkpoint_ns", ""))


def _execution(config: RunnableConfig) -> str:
    return _namespace(config).rpartition(":")[2]


def _json(value: object) -> str:
    return to_json(to_jsonable_python(value, fallback=lambda each: getattr(each, "__name__", type(each).__name__)))


def _arguments(tool: BaseTool, input: Any) -> str:
    """Leaves out what LangGraph injects, such as the graph's state."""
    return _json(input if isinstance(input, str) else {name: input[name] for name in tool.args if name in input})


def _active() -> NodeCalls | None:
    return None if is_in_call() else _current.get()


def _call(calls: NodeCalls, method: str, function: Any, target: Any, input: Any, options: dict[str, Any]) -> Any:
    options = options | {"config": ensure_config(options.get("config"))}
    with calls.journal.wait_for(calls.begin(target, method, input, options)) as call:
        if call.record is not None:
            result = load(call.record["data"])
        else:
            with calls.running(call, target, options) as changed:
                try:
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
            if call.record is not None:
                result = load(call.record["data"])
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
            return tool["run"](self, tool_input, *args, **options)
        return _call(calls, "run", tool["run"], self, tool_input, options)

    async def arun(self: Any, tool_input: Any, *args: Any, **options: Any) -> Any:
        if (calls := _active()) is None or args:
            return await tool["arun"](self, tool_input, *args, **options)
        return await _acall(calls, "run", tool["arun"], self, tool_input, options)

    wrappers: dict[type, list[Any]] = {BaseChatModel: [invoke, ainvoke, stream, astream], BaseTool: [run, arun]}
    for owner, methods in wrappers.items():
        for method in methods:
            setattr(owner, method.__name__, functools.wraps(getattr(owner, method.__name__))(method))


_wrap_methods()
