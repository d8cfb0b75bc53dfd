"""A scripted node in threads of its own, for clients in other processes."""

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
import pytest

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.wf_run_pb2 import WfRun
from tests.unit.sdk.conftest import GRPC


class Node:
    """Answers a GetWfRun with a run of that id. It holds the answer for the id `held` until it gets `release`."""

    def __init__(self) -> None:
        self.address = ""
        self.is_holding, self.is_released = threading.Event(), threading.Event()

    def service(self, details: Any) -> Any:
        return GRPC.unary_unary_rpc_method_handler(self.answer)

    def answer(self, request: bytes, context: Any) -> bytes:
        match (id := WfRunId.FromString(request)).id:
            case "missing":
                context.abort(grpc.StatusCode.NOT_FOUND, "no such run")
            case "held":
                self.is_holding.set()
                self.is_released.wait()
            case "wait-until-held":
                self.is_holding.wait()
            case "release":
                self.is_released.set()
        return WfRun(id=id).SerializeToString()


@pytest.fixture
def node() -> Iterator[Node]:
    node = Node()
    server = GRPC.server(ThreadPoolExecutor(4), [node])
    node.address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    server.start()
    yield node
    node.is_holding.set()
    node.is_released.set()
    server.stop(None)
