"""Limits, batches and queues wait for version 3, because a node of an earlier release would apply them differently."""

import pytest

from konik.api.pb.limits_pb2 import PutLimitRequest
from konik.statemachine.rejection import Code
from konik.testing.engine import Engine
from tests.workflows.test_batches import indexes
from tests.workflows.test_limits import guarded, pushes
from tests.workflows.test_routing import film


def test_no_limit_is_declared_before_version_3():
    request = PutLimitRequest(name="lock", settings={"concurrent": 1})
    assert Engine(active_version=2).answer("PutLimit", request).code is Code.UNIMPLEMENTED


@pytest.mark.parametrize("flow", [guarded, pushes, indexes, film], ids=lambda each: each.name)
def test_the_sdk_asks_for_version_3(flow):
    assert max(flow.compiled.needs.values()) == 3
