"""The reserve raises the alarm before a disk is full, and the ballast makes space when it is."""

import shutil
from types import SimpleNamespace

import pytest

from konik.cluster.replica import reserve
from konik.cluster.replica.reserve import Reserve, reserve_bytes
from konik.cluster.store.image import Usage

RESERVE = 800


class Disk:
    """A replica on a disk whose `free` bytes include those of the ballast."""

    def __init__(self, monkeypatch, configured=RESERVE):
        self.free, self.total, self.ballast, self.reason, self.occupied_bytes = 0, 0, 0, None, 5_000
        self.config = SimpleNamespace(
            disk_reserve_bytes=configured, data_dir="/data", log_retention=60, log_retention_bytes=1_000
        )
        self.journal = self.tail = self.driver = self.core = self
        self.size, self.pinned = 0, None
        self.store = self.copies = self.image = self.checkpointer = self.services = self.disk_alarms = self
        monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=self.unused, total=self.total))
        monkeypatch.setattr(reserve, "_allocate", self.allocate)
        self.reserve = Reserve(self, has_ballast=True)

    @property
    def unused(self):
        return self.free - self.ballast

    def allocate(self, _, size):
        self.ballast = size
        return self

    def close(self):
        self.ballast = 0

    def usage(self):
        return Usage(0, 5_000)

    def limit_disk(self, free):
        assert free == self.unused

    def limit(self, retention, pinned):
        self.retention = retention

    def on_checked(self, reason):
        self.reason = reason

    async def at(self, free):
        """Returns whether the alarm is raised, and the size of the ballast."""
        self.free = free
        await self.reserve.check()
        return self.reason is not None, self.ballast


@pytest.mark.asyncio
async def test_the_tail_of_the_log_is_gone_before_the_alarm(monkeypatch):
    disk = Disk(monkeypatch)
    disk.size = 100
    for free, limits in {101_900: (1_000, 50_000), 2_900: (100, 500), 1_900: (0, 0)}.items():
        assert await disk.at(free) == (False, 400)
        assert disk.retention == (60, *limits)


@pytest.mark.asyncio
async def test_a_disk_fills_and_empties(monkeypatch):
    disk = Disk(monkeypatch)
    assert await disk.at(1_200) == (False, 400)
    assert await disk.at(1_199) == (True, 400)
    assert await disk.at(599) == (True, 0)
    assert await disk.at(799) == (True, 0)
    assert await disk.at(1_299) == (True, 400)
    assert await disk.at(1_300) == (False, 400)


@pytest.mark.asyncio
async def test_deleted_runs_end_the_alarm_without_a_compaction_unless_the_log_lacks_space(monkeypatch):
    disk = Disk(monkeypatch)
    assert await disk.at(1_100) == (True, 400)
    disk.occupied_bytes = 0
    assert await disk.at(1_100) == (False, 400)
    assert await disk.at(799) == (True, 400)


@pytest.mark.asyncio
async def test_a_reserve_of_nothing_turns_both_off(monkeypatch):
    disk = Disk(monkeypatch, configured=0)
    assert await disk.at(1_000) == await disk.at(0) == (False, 0)


@pytest.mark.parametrize(("total", "expected"), [(128 << 20, 32 << 20), (10 << 30, 512 << 20), (1 << 40, 1 << 30)])
def test_the_default(monkeypatch, total, expected):
    disk = Disk(monkeypatch, configured=None)
    disk.total = total
    assert reserve_bytes(disk.config) == expected
