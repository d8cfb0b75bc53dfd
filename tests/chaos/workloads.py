"""The interface of a workload: users run it during the faults, and it reports violations afterwards."""

import asyncio
import secrets
import time
from abc import ABC, abstractmethod
from collections.abc import Sequence
from itertools import count
from random import Random

from konik.api.pb.enums_pb2 import LHStatus
from konik.sdk import Client
from konik.sdk.errors import NotFound
from tests.chaos.users import User

TASK_TIMEOUT_SECONDS = 5
RETRIES = 12
"""Enough for a few seconds of faults, in which attempts are lost, time out and fail on purpose."""

RUNNING, COMPLETED, ERROR = map(LHStatus.Name, (LHStatus.RUNNING, LHStatus.COMPLETED, LHStatus.ERROR))
UNKNOWN = "unknown to the cluster"

END_SECONDS_MAX = 60.0
POLL_SECONDS = 0.1


class Workload(ABC):
    """One round's WfRuns of one kind."""

    def __init__(self, rng: Random) -> None:
        self.rng = rng
        self._prefix, self._numbers = secrets.token_hex(4), count(1)

    def new_id(self) -> str:
        return f"{self._prefix}-{next(self._numbers)}"

    async def repeat(self, user: User, over: asyncio.Event, pause_seconds: float) -> None:
        """Repeats `act` until `over` is set."""
        while not over.is_set():
            await self.act(user)
            await asyncio.sleep(pause_seconds)

    @abstractmethod
    async def act(self, user: User) -> None:
        """Starts one run, and sends it the events that it needs."""

    @abstractmethod
    async def violations(self, client: Client) -> list[str]:
        """Waits until every run has finished, and returns the violations."""


async def final_statuses(client: Client, runs: Sequence[str]) -> dict[str, str]:
    """Returns each run's final status, or its current one after END_SECONDS_MAX."""
    deadline, found = time.monotonic() + END_SECONDS_MAX, dict[str, str]()
    for run in runs:
        while True:
            found[run] = await _status(client, run)
            if found[run] != RUNNING or time.monotonic() > deadline:
                break
            await asyncio.sleep(POLL_SECONDS)
    return found


async def _status(client: Client, run: str) -> str:
    try:
        return LHStatus.Name((await client.get_wf_run(run)).status)
    except NotFound:
        return UNKNOWN
