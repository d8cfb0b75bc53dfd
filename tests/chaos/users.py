"""Users of Konik's client and of LittleHorse's published client, which retry until a call succeeds.

They choose all ids themselves, so they can repeat a call whose outcome is unknown. `run` and `send` return once the
command has certainly taken effect.
"""

import asyncio
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Protocol

import grpc
from littlehorse.model import ExternalEventDefId as PublishedEventDefId
from littlehorse.model import PutExternalEventRequest, RunWfRequest
from littlehorse.model import VariableValue as PublishedValue
from littlehorse.model import WfRunId as PublishedWfRunId

from konik.bench.scenarios.failover import OUTCOME_UNKNOWN
from konik.sdk import Client, to_value
from konik.sdk.errors import AlreadyExists, DeadlineExceeded, OutcomeUnknown, Unavailable
from tests.processes.published_client import PublishedClient

CALL_SECONDS_MAX = 20.0
RETRY_SECONDS = 0.2


class User(Protocol):
    async def run(self, workflow: str, id: str, variables: Mapping[str, object]) -> None:
        """Starts a WfRun."""

    async def send(self, run: str, event: str, guid: str, content: object) -> None:
        """Sends an external event."""


class KonikUser:
    """A user whose calls have request ids. It lists wrong answers in `violations`."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self.violations: list[str] = []

    async def run(self, workflow: str, id: str, variables: Mapping[str, object]) -> None:
        await self._retry(f"RunWf {id}", lambda: self._client.run_wf(workflow, variables, id=id))

    async def send(self, run: str, event: str, guid: str, content: object) -> None:
        await self._retry(
            f"PutExternalEvent {run}/{guid}", lambda: self._client.put_external_event(run, event, content, guid=guid)
        )

    async def _retry(self, what: str, call: Callable[[], object]) -> None:
        is_first = True
        while True:
            try:
                await call()  # type: ignore[misc]
            except AlreadyExists:
                if is_first:
                    self.violations.append(f"{what}: the first attempt was refused with ALREADY_EXISTS")
                return
            except Unavailable, DeadlineExceeded, OutcomeUnknown:
                is_first = False
                await asyncio.sleep(RETRY_SECONDS)
            else:
                return


class PublishedUser:
    """A user that knows one node, and waits for it while it is down."""

    def __init__(self, client: PublishedClient, threads: ThreadPoolExecutor) -> None:
        self._client, self._threads = client, threads

    async def run(self, workflow: str, id: str, variables: Mapping[str, object]) -> None:
        given = {name: published(value) for name, value in variables.items()}
        await self._retry(self._client.stub.RunWf, RunWfRequest(wf_spec_name=workflow, id=id, variables=given))

    async def send(self, run: str, event: str, guid: str, content: object) -> None:
        request = PutExternalEventRequest(
            wf_run_id=PublishedWfRunId(id=run),
            external_event_def_id=PublishedEventDefId(name=event),
            guid=guid,
            content=published(content),
        )
        await self._retry(self._client.stub.PutExternalEvent, request)

    async def _retry(self, method: Callable[..., object], request: object) -> None:
        loop = asyncio.get_running_loop()
        while True:
            try:
                await loop.run_in_executor(self._threads, lambda: method(request, timeout=CALL_SECONDS_MAX))
            except grpc.RpcError as error:
                if error.code() is grpc.StatusCode.ALREADY_EXISTS:
                    return
                if error.code() not in OUTCOME_UNKNOWN:
                    raise
                await asyncio.sleep(RETRY_SECONDS)
            else:
                return


def published(value: object) -> PublishedValue:
    """Converts a value to the published client's message, which has the same wire format."""
    return PublishedValue.FromString(to_value(value).SerializeToString())
