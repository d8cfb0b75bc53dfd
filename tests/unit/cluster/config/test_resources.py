"""What a node holds is bounded by the memory that it is given."""

from dataclasses import astuple

import pytest

from konik.cluster.config.resources import (
    DEFAULT_BYTES,
    DEFAULT_MEMORY,
    IDLE_BYTES,
    MINIMUM_BYTES,
    Memory,
    process_share,
    shortfall,
)
from konik.cluster.peers.frames import REQUEST_BYTES_MAX


@pytest.mark.parametrize("total", (MINIMUM_BYTES, 1 << 30, DEFAULT_BYTES))
def test_all_bounds_together_leave_more_than_half_for_the_objects_around(total: int) -> None:
    assert sum(astuple(Memory.within(total))) < (total - IDLE_BYTES) / 2


def test_more_memory_than_usual_changes_nothing() -> None:
    assert Memory.within(1 << 40) == Memory.within(DEFAULT_BYTES) == DEFAULT_MEMORY


def test_the_largest_request_fits_into_the_least_memory() -> None:
    least = Memory.within(MINIMUM_BYTES)
    assert min(least.calls, least.queue) > REQUEST_BYTES_MAX
    assert least.log / 2 > REQUEST_BYTES_MAX


def test_the_processes_of_a_node_share_its_limit_down_to_the_minimum() -> None:
    assert process_share(DEFAULT_BYTES, 4) == 512 << 20 and shortfall(DEFAULT_BYTES, 5) is None
    assert process_share(DEFAULT_BYTES, 6) == MINIMUM_BYTES
    assert "at least 2304 MiB" in shortfall(DEFAULT_BYTES, 6)
