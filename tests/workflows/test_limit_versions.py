"""Limits, batches and queues wait for version 3, because a node of an earlier release would apply them differently."""

from konik.api.pb.limits_pb2 import PutLimitRequest
from konik.statemachine.rejection import Code
from konik.testing.engine import Engine


def test_no_limit_is_declared_before_version_3():
    request = PutLimitRequest(name="lock", settings={"concurrent": 1})
    assert Engine(active_version=2).answer("PutLimit", request).code is Code.UNIMPLEMENTED
