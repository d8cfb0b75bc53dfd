"""The exceptions for gRPC's statuses."""

import grpc
import pytest

from konik.sdk.errors import Unimplemented
from konik.sdk.transport.statuses import from_status


@pytest.mark.parametrize("message", ["Method not found!", "SplitPartition is not implemented by this server yet"])
def test_a_call_that_an_earlier_release_lacks_says_to_upgrade(message):
    error = from_status("SplitPartition", grpc.StatusCode.UNIMPLEMENTED, message)
    assert isinstance(error, Unimplemented)
    assert "SplitPartition" in error.message and "0.8 or later on every node" in error.message


def test_a_node_that_explains_itself_is_quoted():
    assert from_status("ListIncidents", grpc.StatusCode.UNIMPLEMENTED, "because").message == "because"
