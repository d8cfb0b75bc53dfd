"""A network is removed completely, so the next one can have the same name."""

import pytest

from tests.chaos.machines import NODES
from tests.chaos.network import Network
from tests.chaos.privileges import permitted_or_skipped
from tests.processes.small_disks import NotPermitted

TIMES = 10


def test_networks_of_one_name_follow_each_other_at_once() -> None:
    for _ in permitted_or_skipped(lambda: Network(NODES)):
        pass
    for number in range(TIMES):
        try:
            with Network(NODES):
                pass
        except NotPermitted as refusal:
            pytest.fail(f"after {number} others: {refusal}")
