"""Lets the SDK's client call the in-process state machine as it calls a cluster."""

from collections.abc import Callable
from datetime import timedelta
from typing import TypeVar, cast

import grpc
from google.protobuf.message import Message

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import Client
from konik.sdk.clock import Clock
from konik.sdk.transport.statuses import from_status
from konik.statemachine.registry import METHODS, Kind
from konik.testing.engine import Engine, Refused

Response = TypeVar("Response", bound=Message)

Adapt = Callable[[PutWfSpecRequest], PutWfSpecRequest]
"""Returns the WfSpec to register in place of the given one, which it leaves unchanged."""


class EngineClient(Client):
    """A `Client` that opens no connection. No call suspends, so `run_blocking` can run its coroutines."""

    def __init__(
        self,
        engine: Engine,
        *,
        adapt: Adapt = lambda request: request,
        clock: Clock | None = None,
        raises_refused: bool = False,
    ) -> None:
        """With `raises_refused`, a failed call raises the test kit's Refused instead of the SDK's error."""
        super().__init__(clock=clock)
        self._engine, self._adapt, self._raises_refused = engine, adapt, raises_refused

    async def call(
        self,
        name: str,
        request: Message,
        answer: type[Response],
        *,
        timeout_s: float | timedelta | None = None,
        first: str | None = None,
        last_first: bool = False,
    ) -> Response:
        engine = self._engine
        try:
            if METHODS[name].kind is Kind.COMMAND:
                return cast(Response, engine.call(name, request, answer))
            if not engine.machine.time_ms:
                engine.wait(0)  # A state machine answers no query before its first entry.
            return cast(Response, engine.get(name, request, answer, last_first=last_first))
        except Refused as refusal:
            if self._raises_refused:
                raise
            raise from_status(name, grpc.StatusCode[refusal.code.name], refusal.message) from None

    async def put_wf_spec(self, request: PutWfSpecRequest) -> WfSpec:
        return await super().put_wf_spec(self._adapt(request))


class EngineClock:
    """The engine's simulated time, as the SDK's `Clock`."""

    def __init__(self, engine: Engine, skip: Callable[[timedelta], None]) -> None:
        """`skip` advances the time, and does the work that becomes due."""
        self._engine, self._skip = engine, skip

    def monotonic(self) -> float:
        return self._engine.now_ms / 1000

    async def sleep(self, seconds: float) -> None:
        self._skip(timedelta(seconds=seconds))
