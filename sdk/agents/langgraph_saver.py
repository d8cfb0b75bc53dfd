"""A LangGraph checkpointer that stores each of its changes in the attempt's journal.

LangGraph treats a resumed graph as a new run: its step limit starts again, and its untracked values are empty. A retry
must do neither, so this module wraps three methods of LangGraph's loop. They change only a loop under Konik.
"""

import asyncio
import functools
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, cast, override

from langchain_core.runnables import RunnableConfig
from langgraph.channels import DeltaChannel, UntrackedValue  # pyright: ignore[reportMissingTypeStubs]
from langgraph.checkpoint.base import (
    WRITES_IDX_MAP,
    BaseCheckpointSaver,
    ChannelVersions,
    Checkpoint,
    CheckpointMetadata,
    CheckpointTuple,
)
from langgraph.checkpoint.serde.types import ERROR, INTERRUPT
from langgraph.types import Command, Send

from konik.sdk.agents.context_changes import Watcher, lost, without_values
from konik.sdk.agents.exact_values import Inexact, decode, encode
from konik.sdk.agents.journal import Journal, Record
from konik.sdk.agents.langgraph_calls import NodeCalls, dump, dump_exact, load, namespace_of
from konik.sdk.agents.langgraph_internals import CONFIG_KEY_RESUMING, ERROR_SOURCE_NODE, PregelLoop
from konik.sdk.agents.supervision import current_loop
from konik.sdk.errors import WorkerError

Change = dict[str, Any]
"""A graph checkpoint with its changed `values`, or the `writes` of one node. It is JSON."""

_COUNTERS = ("run_model_call_count", "run_tool_call_count")
"""The untracked values of LangChain's call limits. They hold no secret, and a retry must continue them."""


class Saver(BaseCheckpointSaver[int]):
    """Keeps the latest graph checkpoint of each namespace, starting from those of the previous turn."""

    def __init__(
        self, journal: Journal, scope: str, calls: NodeCalls, watcher: Watcher, keep: bool | None, earlier: list[Change]
    ) -> None:
        super().__init__(serde=calls.serializer)
        self._journal, self._scope, self._calls, self._watcher, self._keep = journal, scope, calls, watcher, keep
        self.loops: dict[str, Any] = {}
        """The latest loop of each namespace."""
        self._replayed: list[Change] = []
        """The changes of this turn's earlier attempts."""
        self._untracked: dict[str, list[list[Any]]] = {}
        """The untracked writes of each node that is about to be stored."""
        self._checkpoints: dict[str, Change] = {}
        self._writes: list[Change] = []
        self._saving = asyncio.Lock()
        """Changes are stored one at a time, so that a crash leaves no gap between them."""
        self._failures: list[Exception] = []
        for change in earlier:
            self._apply(change)
        self._ids = [journal.identify(scope)]
        """The last is the id of the next change. LangGraph copies a saver, so the copies share the list."""
        self.has_input = False
        """Whether an earlier attempt has stored a graph checkpoint. A node's writes can be stored before that."""
        while (record := journal.unmatched.pop(self._ids[-1], None)) is not None:
            self._apply(record["data"])
            self._replayed.append(record["data"])
            self.has_input |= "checkpoint" in record["data"]
            calls.on_node_replayed(record["data"].get("calls"))
            self._ids.append(journal.identify(scope))

    @property
    def has_progress(self) -> bool:
        return bool(self._replayed)

    def restore_context(self) -> None:
        """Raises WorkerError if the earlier attempts have changed the context in a way that cannot be repeated."""
        if (last := next((each for each in reversed(self._replayed) if each.get("context")), None)) is not None:
            if self._watcher.keeps and not last["is_alone"]:
                raise lost(
                    last["context"][0]["path"], "concurrent nodes were running, so keep such values in the state"
                )
            self._watcher.apply(last["context"] if last["is_alone"] else without_values(last["context"]))

    def on_loop_started(self, loop: Any) -> None:
        """Continues the run of an earlier attempt, if there was one."""
        self.loops[ns := namespace_of(loop.config)] = loop
        for channel in loop.channels.values():
            if isinstance(channel, DeltaChannel):  # Only the latest graph checkpoint is kept, so it needs the value.
                channel.snapshot_frequency = 1
        if self._replayed and loop.is_nested and ":" not in ns and _is_from_an_earlier_step(loop, ns):
            # A retry resumes the parent. This subgraph would then ignore its input, and return its previous result.
            loop.config = {**loop.config, "configurable": loop.config["configurable"] | {CONFIG_KEY_RESUMING: False}}
        replayed = [each for each in self._replayed if each["ns"] == ns]
        # A root graph that gets new input starts a new run, so there is nothing to continue.
        if not replayed or (not loop.is_nested and loop.input is not None and not isinstance(loop.input, Command)):
            return
        if ":" not in ns and loop.is_nested and not loop.config["configurable"].get(CONFIG_KEY_RESUMING):
            return  # A subgraph with its own memory starts another run.
        loop.stop = replayed[-1].get("stop", loop.stop)
        current = loop.checkpoint["id"]
        needed = [each for each in replayed if "checkpoint" in each or each["id"] == current]
        if reason := next((each["inexact"] for each in needed if each.get("inexact")), None):
            raise WorkerError(
                f"the graph's state has {reason}, which a retry cannot restore; keep only data, and records without "
                "hidden fields, in the state. Then rewind the run to this step"
            )
        for change in sorted(
            (each for each in replayed if "writes" in each), key=lambda each: (each["id"], each["path"])
        ):
            for name, *value in change.get("untracked", ()):
                if not value:
                    raise lost(
                        [name], "pass keep_changes=True to run() to store untracked data, or False to go without"
                    )
                if change["id"] == current:
                    loop.checkpoint_pending_writes.append((change["task"], name, decode(value[0])))
                else:
                    loop.channels[name].update([decode(value[0])])

    def on_writes(self, loop: Any, task: str, writes: Sequence[tuple[str, Any]]) -> None:
        """Notes the untracked writes, which LangGraph keeps from a checkpointer."""
        noted: list[list[Any]] = []
        for name, value in writes if self._keep is not False else ():
            if isinstance(value, Send) and isinstance(cast(Any, value).arg, dict):
                noted += [[key] for key in value.arg if isinstance(loop.specs.get(key), UntrackedValue)]
            elif isinstance(loop.specs.get(name), UntrackedValue):
                noted.append([name])
                with suppress(Inexact):
                    if self._keep or name in _COUNTERS:
                        noted[-1].append(encode(value, object))
        self._untracked[task] = noted

    def latest(self, *, is_paused: bool) -> list[Change]:
        """Returns the changes from which the next turn starts."""
        # A namespace with a colon belongs to one execution of a subgraph.
        kept = {ns: each for ns, each in self._checkpoints.items() if is_paused or ":" not in ns}
        writes = [each for checkpoint in kept.values() for each in self._writes_after(checkpoint)]
        return [self._handed_over(each) for each in (*kept.values(), *writes)]

    def _handed_over(self, change: Change) -> Change:
        """The next turn gets what LangGraph's own checkpointers would give it, in their format."""

        def own_format(text: str) -> str:
            return dump(load(text, self.serde), self.serde) if text.startswith("exact ") else text

        kept = {name: change[name] for name in ("ns", "id", "checkpoint", "channels", "task", "path") if name in change}
        if "writes" in change:
            return kept | {"writes": own_format(change["writes"]), "calls": None}
        return kept | {"values": {name: own_format(each) for name, each in change["values"].items()}}

    def _writes_after(self, checkpoint: Change) -> list[Change]:
        return [each for each in self._writes if (each["ns"], each["id"]) == (checkpoint["ns"], checkpoint["id"])]

    def _apply(self, change: Change) -> None:
        if "writes" in change:
            self._writes.append(change)
            return
        values = self._checkpoints.get(change["ns"], {}).get("values", {}) | change["values"]
        self._checkpoints[change["ns"]] = change | {"values": {name: values[name] for name in change["channels"]}}

    async def _save(self, change: Change) -> None:
        loop = self.loops[change["ns"]]
        change["stop"] = loop.stop
        if context := self._watcher.total():
            change |= {
                "context": context,
                "is_alone": not loop.is_nested and ("checkpoint" in change or len(loop.tasks) == 1),
            }
        async with self._saving:
            if not self._failures:
                try:
                    await self._journal.put(
                        "", Record(id=self._ids[-1], kind="graph", arguments="", shown="", data=change)
                    )
                except Exception as error:
                    self._failures.append(error)
                else:
                    self._ids.append(self._journal.identify(self._scope))
                    self._apply(change)
        if self._failures:  # It never returns, and a running tool may be waiting for the lock.
            await self._journal.stop(self._failures[0])

    @override
    def get_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        if (saved := self._checkpoints.get(namespace_of(config))) is None:
            return None
        checkpoint, metadata = load(saved["checkpoint"], self.serde)
        checkpoint["channel_values"] = {name: load(each, self.serde) for name, each in saved["values"].items()}
        writes: dict[tuple[str, int], tuple[str, str, Any]] = {}
        for change in sorted(self._writes_after(saved), key=lambda each: each["path"]):
            for position, (channel, value) in enumerate(load(change["writes"], self.serde)):
                # As in LangGraph's own savers, only special writes such as interrupts replace earlier ones.
                if (index := WRITES_IDX_MAP.get(channel, position)) < 0 or (change["task"], index) not in writes:
                    writes[change["task"], index] = (change["task"], channel, value)
        return CheckpointTuple(_address(config, saved["id"]), checkpoint, metadata, None, [*writes.values()])

    @override
    async def aget_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        return self.get_tuple(config)

    @override
    async def aput(
        self,
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> RunnableConfig:
        ns, values = namespace_of(config), checkpoint["channel_values"]
        known = self._checkpoints.get(ns, {}).get("values", {}).keys() - new_versions.keys()
        losses = list[str]()
        change = {
            "ns": ns,
            "id": checkpoint["id"],
            "checkpoint": dump([{**checkpoint, "channel_values": {}}, metadata], self.serde),
            "channels": sorted({*values, *known}),  # A DeltaChannel's value comes only when it changes.
            "values": {
                name: dump_exact(value, self.serde, losses) for name, value in values.items() if name not in known
            },
            "inexact": ", ".join(losses),
        }
        await self._save(change)
        return _address(config, checkpoint["id"])

    @override
    async def aput_writes(
        self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = ""
    ) -> None:
        channels, losses = {channel for channel, _ in writes}, list[str]()
        # The next attempt runs a failed node again, unless its error handler has taken over.
        if ERROR in channels and ERROR_SOURCE_NODE not in channels:
            self._calls.has_failed_node |= any(isinstance(value, Exception) for _, value in writes)
            await self._calls.on_node_failed(value for channel, value in writes if channel == ERROR)
            return
        dumped = dump_exact([list(each) for each in writes], self.serde, losses, has_error=ERROR in channels)
        change = {
            "ns": namespace_of(config),
            "id": config.get("configurable", {})["checkpoint_id"],
            "task": task_id,
            "path": task_path,
            "writes": dumped,
            "inexact": ", ".join(losses),
            "untracked": self._untracked.pop(task_id, []),
            "calls": None if INTERRUPT in channels else self._calls.on_node_finished(task_id, dumped),
        }
        await self._save(change)

    @override
    def put(self, *args: Any, **kwargs: Any) -> RunnableConfig:
        """A plain node calls a subgraph from its thread."""
        return self._journal.wait_for(self.aput(*args, **kwargs))

    @override
    def put_writes(
        self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = ""
    ) -> None:
        self._journal.wait_for(self.aput_writes(config, writes, task_id, task_path))


def _is_from_an_earlier_step(loop: Any, ns: str) -> bool:
    """Whether a subgraph's own memory was last written in another step of its parents."""
    parents = loop.config["configurable"].get("checkpoint_map", {})
    return any(
        parents.get(name) != id for name, id in loop.checkpoint_metadata.get("parents", {}).items() if name != ns
    )


def _address(config: RunnableConfig, id: str) -> RunnableConfig:
    thread = config.get("configurable", {})["thread_id"]
    return {"configurable": {"thread_id": thread, "checkpoint_ns": namespace_of(config), "checkpoint_id": id}}


def _wrap_methods() -> None:
    first, put_writes = PregelLoop._first, PregelLoop.put_writes
    resume_handlers = PregelLoop._resume_error_handlers_if_applicable

    @functools.wraps(first)
    def on_first(loop: Any, **options: Any) -> Any:
        if isinstance(loop.checkpointer, Saver):
            loop.checkpointer.on_loop_started(loop)
        # `run` passes `durability="sync"`, which the subgraphs of its graph inherit.
        elif loop.is_nested and loop.checkpointer is None and loop.durability == "sync":
            with suppress(LookupError):  # The graph runs without Konik.
                current_loop().control_error = error = WorkerError(
                    "a subgraph has checkpointer=False, so a retry would repeat its calls; remove that option"
                )
                raise error
        return first(loop, **options)

    @functools.wraps(put_writes)
    def on_put_writes(loop: Any, task_id: str, writes: Any, **options: Any) -> Any:
        if isinstance(loop.checkpointer, Saver):
            loop.checkpointer.on_writes(loop, task_id, writes)
        return put_writes(loop, task_id, writes, **options)

    @functools.wraps(resume_handlers)
    def on_resume_handlers(loop: Any) -> None:
        """LangGraph would run an error handler again although it has finished."""
        known = set(loop.tasks)
        resume_handlers(loop)
        if isinstance(loop.checkpointer, Saver):
            loop._reapply_writes_to_succeeded_nodes({id: each for id, each in loop.tasks.items() if id not in known})

    PregelLoop._first, PregelLoop.put_writes = on_first, on_put_writes
    PregelLoop._resume_error_handlers_if_applicable = on_resume_handlers


_wrap_methods()
