"""The fork of a real node's store."""

import asyncio
import errno
import shutil
import sys
import threading
from collections.abc import AsyncIterator
from contextlib import closing
from dataclasses import replace
from itertools import count
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest
import pytest_asyncio

from konik.api.pb.courier_pb2 import SpoolSummary
from konik.api.pb.splits_pb2 import Split
from konik.cluster.config import Config
from konik.cluster.data_directory import LOG_DIRECTORY, STATE_DIRECTORY
from konik.cluster.journal.journal import LmdbJournal
from konik.cluster.partitions import layout
from konik.cluster.partitions.split import forker
from konik.cluster.partitions.split.directory import ForkDirectory, is_pending
from konik.cluster.store import copier
from konik.cluster.store.image import TABLES
from konik.cluster.store.startup import open_store
from konik.cluster.store.thread import Job
from konik.statemachine.entry import Forked
from konik.statemachine.splits import records
from konik.statemachine.storage import keys
from konik.statemachine.topology import routing
from konik.testing.engine import MemoryView
from tests.processes.fork_server import FIRST_NODE, fork_server, run_forked
from tests.samples import fuzzed
from tests.unit.cluster.partitions import forking
from tests.unit.cluster.partitions.forking import Parent

pytestmark = [pytest.mark.asyncio, pytest.mark.slow]


@pytest.fixture
def config(tmp_path: Path, unused_tcp_port: int, monkeypatch: pytest.MonkeyPatch) -> Config:
    monkeypatch.setattr(forker, "CHECK_SECONDS", 0.02)
    return forking.settings(tmp_path / "data", unused_tcp_port)


@pytest_asyncio.fixture
async def parent(config: Config) -> AsyncIterator[Parent]:
    async with Parent(config, pytest.fail) as started:
        yield started


async def check_child(parent: Parent) -> None:
    """The child's directory holds exactly the state that the log gives at the fork."""
    await parent.run_until(parent.has_child)
    child, (index, expected) = layout.partition_config(parent.config, 1), parent.state_of_child()
    with closing(open_store(child.data_dir / STATE_DIRECTORY, child.cluster_bytes, child.node)) as store:
        assert dict(pair for table in TABLES for pair in store.scan(bytes([table]), bytes([table + 1]))) == expected
        assert (store.checkpoint.index, store.checkpoint.hash) == (index, store.recount())
    assert not is_pending(parent.config, 1)


def phase(parent: Parent) -> int | None:
    split = records.load(parent.node.store)
    return None if split is None else split.phase


async def test_the_state_is_copied_once_before_the_fork_and_beside_checkpoints(
    parent: Parent, monkeypatch: pytest.MonkeyPatch
) -> None:
    copy, copied_at, may_copy = copier.copy, [], threading.Event()

    def noted(*arguments: Any) -> None:
        copied_at.append(parent.node.services.applier.applied)
        assert may_copy.wait(30)
        copy(*arguments)

    monkeypatch.setattr(copier, "copy", noted)
    await parent.begin()
    await parent.run_until(lambda: bool(copied_at))
    node = parent.node
    for _ in range(3):
        await parent.run_until(lambda: node.services.applier.applied > node.store.checkpoint.index)
        node.fresh_checkpoints.when_taken((taken := threading.Event()).set)
        await parent.run_until(taken.is_set)
    may_copy.set()
    await check_child(parent)
    assert len(copied_at) == 1 and copied_at[0] < parent.state_of_child()[0]


async def test_no_checkpoint_passes_a_fork_that_is_not_written(parent: Parent, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*arguments: object) -> None:
        raise OSError(errno.ENOSPC, "the disk is full")

    with monkeypatch.context() as full:
        full.setattr(ForkDirectory, "publish", fail)
        await parent.begin()
        await parent.run_until(lambda: phase(parent) == Split.STARTING)
        node, index = parent.node, parent.state_of_child()[0]
        node.fresh_checkpoints.when_taken(lambda: None)
        await parent.run_until(lambda: node.checkpointer.trouble is not None or node.store.checkpoint.index >= index)
        assert node.store.checkpoint.index < index
    await check_child(parent)


async def test_a_fork_does_not_use_a_copy_that_has_missed_a_checkpoint(
    parent: Parent, monkeypatch: pytest.MonkeyPatch
) -> None:
    node, on_forked = parent.node, parent.node.services.on_forked
    copies: list[bytes] = []

    def follow(directory: ForkDirectory, *arguments: Any) -> None:
        copies.append(next(parent.config.data_dir.glob("fork-*/state.lmdb/data.mdb")).read_bytes())
        real_follow(directory, *arguments)

    def go_back() -> None:
        next(parent.config.data_dir.glob("fork-*/state.lmdb/data.mdb")).write_bytes(copies[0])

    def forked(effect: Forked) -> None:
        node.thread.submit(Job(go_back, lambda _: None, pytest.fail))
        on_forked(effect)

    real_follow, node.services.on_forked = ForkDirectory.follow, forked
    monkeypatch.setattr(ForkDirectory, "follow", follow)
    await parent.begin()
    await check_child(parent)


async def test_a_split_rolls_back_if_the_copy_does_not_fit(parent: Parent, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shutil, "disk_usage", lambda path: SimpleNamespace(free=1 << 20, total=1 << 30))
    await parent.begin()
    await parent.run_until(lambda: phase(parent) == Split.ROLLED_BACK and not is_pending(parent.config, 1))
    split = records.load(parent.node.store)
    assert split is not None and "the disk has 1 MiB free, and the split needs 80 MiB" in split.reason
    assert not parent.has_child()


async def test_a_split_rolls_back_if_a_process_of_the_child_cannot_be_reached(
    parent: Parent, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(forker, "STANDBY_SECONDS_MAX", 0.1)
    address = layout.peer_address(parent.config.me.peer, 1)
    parent.unreachable.append(address)
    await parent.begin()
    await parent.run_until(lambda: phase(parent) != Split.PREPARING)
    split = records.load(parent.node.store)
    assert split is not None and split.phase == Split.ROLLED_BACK
    assert f"the new process on n1 does not answer at {address}" in split.reason


async def test_a_split_rolls_back_if_the_directory_of_the_child_exists(parent: Parent) -> None:
    layout.data_directory(parent.config, 1).mkdir(parents=True)
    await parent.begin()
    await parent.run_until(lambda: phase(parent) != Split.PREPARING)
    split = records.load(parent.node.store)
    assert split is not None and split.phase == Split.ROLLED_BACK and "exists already" in split.reason


async def test_a_restart_does_not_copy_the_state_for_a_split_that_has_forked(
    config: Config, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with Parent(config, pytest.fail) as parent:
        await parent.begin()
        await parent.run_until(parent.has_child)
    restarted, log = Parent(config, pytest.fail), Mock()
    assert phase(restarted) == Split.PREPARING, "the last checkpoint must be from before the fork"
    monkeypatch.setattr(forker, "log", log)
    monkeypatch.setattr(restarted.node.fresh_checkpoints, "when_taken", when_taken := Mock())
    async with restarted:
        await restarted.run_until(lambda: phase(restarted) != Split.PREPARING)
    assert not when_taken.called and not log.method_calls


async def test_only_partition_0_reports_definitions_that_wait(parent: Parent) -> None:
    """A partition that splits off from partition 0 inherits its log of updates, but never sends them."""
    view = MemoryView()
    view.put(keys.META + b"spool" + keys.DEFINITION_UPDATE, SpoolSummary(records=1).SerializeToString())
    metrics = replace(parent.node.metrics, store=Mock(get=view.get, occupancy=parent.node.store.occupancy))
    assert metrics()["definition_updates_waiting"] == 1
    view.put(routing.NUMBER_KEY, keys.number(2))
    assert metrics()["definition_updates_waiting"] == 0


async def test_a_founder_that_missed_the_fork_starts_empty_and_cannot_campaign(config: Config) -> None:
    async with Parent(config, pytest.fail) as parent:
        parent.node.services.on_forked = lambda forked: None  # as if a snapshot had skipped the entry
        await parent.begin()
        await parent.run_until(parent.has_child)
        fork = records.fork_of(parent.node.store, 1)
    child = layout.partition_config(config, 1)
    journal = LmdbJournal.open(str(child.data_dir / LOG_DIRECTORY), "n1", child.cluster_bytes, print, pytest.fail)
    with closing(journal):
        assert fork is not None and journal.identity.directory == fork.founders[0].directory
        assert not journal.founders.voters and journal.load().entries[-1].index == 0
    assert not (child.data_dir / STATE_DIRECTORY).exists()


@pytest.mark.parametrize("stride", [4, *fuzzed(1)])
async def test_a_crash_at_any_step_leaves_a_fork_that_finishes(stride, config: Config) -> None:
    for step in count(1, stride):
        shutil.rmtree(config.data_dir, ignore_errors=True)
        command = (sys.executable, "-m", forking.__name__, str(config.data_dir), str(config.me.peer.port), str(step))
        process = await asyncio.to_thread(run_forked, command, server=fork_server(FIRST_NODE))
        if process.returncode == 0:
            break
        assert process.returncode == forking.CRASHED, process.stdout + process.stderr
        async with Parent(config, pytest.fail) as parent:
            await check_child(parent)
    assert step > 12
