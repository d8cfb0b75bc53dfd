"""A LangGraph checkpointer that stores each of its changes in the attempt's journal."""

import asyncio
from collections.abc import Sequence
from typing import Any, NoReturn

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import (
    WRITES_IDX_MAP,
    BaseCheckpointSaver,
    ChannelVersions,
    Checkpoint,
    CheckpointMetadata,
    CheckpointTuple,
)
from langgraph.checkpoint.serde.types import ERROR, INTERRUPT

from konik.sdk.agents.journal import Journal, Record
from konik.sdk.agents.langgraph_calls import NodeCalls, dump, load
from konik.sdk.errors import WorkerError

Change = dict[str, Any]
"""A graph checkpoint with its changed `values`, or the `writes` of one node. It is JSON."""


class Saver(BaseCheckpointSaver[int]):
    """Keeps the latest graph checkpoint of each namespace, starting from those of the previous turn."""

    def __init__(self, journal: Journal, scope: str, calls: NodeCalls, earlier: list[Change]) -> None:
        super().__init__()
        self._journal, self._scope, self._calls = journal, scope, calls
        self._checkpoints: dict[str, Change] = {}
        self._writes: list[Change] = []
        self._saving = asyncio.Lock()
        """Changes are stored one at a time, so that a crash leaves no gap between them."""
        for change in earlier:
            self._apply(change)
        self._ids = [journal.identify(scope)]
        """The last is the id of the next change. LangGraph copies a saver, so the copies share the list."""
        self.has_input = False
        """Whether an earlier attempt has stored a graph checkpoint. A node's writes can be stored before that."""
        while (record := journal.unmatched.pop(self._ids[-1], None)) is not None:
            self._apply(record["data"])
            self.has_input |= "checkpoint" in record["data"]
            calls.on_node_replayed(record["data"].get("calls"))
            self._ids.append(journal.identify(scope))

    def latest(self, *, is_paused: bool) -> list[Change]:
        """Returns the changes from which the next turn starts."""
        # A namespace with a colon belongs to one execution of a subgraph.
        kept = {ns: each for ns, each in self._checkpoints.items() if is_paused or ":" not in ns}
        writes = [each for checkpoint in kept.values() for each in self._writes_after(checkpoint)]
        return [*kept.values(), *({**each, "calls": None} for each in writes)]

    def _writes_after(self, checkpoint: Change) -> list[Change]:
        return [each for each in self._writes if (each["ns"], each["id"]) == (checkpoint["ns"], checkpoint["id"])]

    def _apply(self, change: Change) -> None:
        if "writes" in change:
            self._writes.append(change)
            return
        values = self._checkpoints.get(change["ns"], {}).get("values", {}) | change["values"]
        self._checkpoints[change["ns"]] = change | {"values": {name: values[name] for name in change["channels"]}}

    async def _save(self, change: Change) -> None:
        async with self._saving:
            await self._journal.save("", Record(id=self._ids[-1], kind="graph", arguments="", shown="", data=change))
            self._ids.append(self._journal.identify(self._scope))
            self._apply(change)

    def get_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        if (saved := self._checkpoints.get(_namespace(config))) is None:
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

    async def aget_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        return self.get_tuple(config)

    async def aput(
        self,
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> RunnableConfig:
        ns, values = _namespace(config), checkpoint["channel_values"]
        known = self._checkpoints.get(ns, {}).get("values", {}).keys() - new_versions.keys()
        change = {
            "ns": ns,
            "id": checkpoint["id"],
            "checkpoint": dump([{**checkpoint, "channel_values": {}}, metadata], self.serde),
            "channels": list(values),
            "values": {name: dump(value, self.serde) for name, value in values.items() if name not in known},
        }
        await self._save(change)
        return _address(config, checkpoint["id"])

    async def aput_writes(
        self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = ""
    ) -> None:
        channels = {channel for channel, _ in writes}
        if ERROR in channels:  # The next attempt runs the node again.
            self._calls.has_failed_node |= any(isinstance(value, Exception) for _, value in writes)
            return
        change = {
            "ns": _namespace(config),
            "id": config.get("configurable", {})["checkpoint_id"],
            "task": task_id,
            "path": task_path,
            "writes": (dumped := dump(list(writes), self.serde)),
            "calls": None if INTERRUPT in channels else self._calls.on_node_finished(task_id, dumped),
        }
        await self._save(change)

    def put(self, *args: Any, **kwargs: Any) -> RunnableConfig:
        """A plain node calls a subgraph from its thread."""
        return self._journal.wait_for(self.aput(*args, **kwargs))

    def put_writes(
        self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = ""
    ) -> None:
        self._journal.wait_for(self.aput_writes(config, writes, task_id, task_path))

    def get_delta_channel_history(self, *, config: RunnableConfig, channels: Sequence[str]) -> NoReturn:
        raise WorkerError(f"the channel {channels[0]} needs the graph's whole history; use a reducer instead")

    async def aget_delta_channel_history(self, *, config: RunnableConfig, channels: Sequence[str]) -> NoReturn:
        self.get_delta_channel_history(config=config, channels=channels)


def _namespace(config: RunnableConfig) -> str:
    return str(config.get("configurable", {}).get("checkpoint_ns", ""))


def _address(config: RunnableConfig, id: str) -> RunnableConfig:
    thread = config.get("configurable", {})["thread_id"]
    return {"configurable": {"thread_id": thread, "checkpoint_ns": _namespace(config), "checkpoint_id": id}}
