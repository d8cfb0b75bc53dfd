"""The file workload: a client uploads a file, starts a run with it, and downloads it, each through any node."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from http import HTTPStatus
from random import Random
from typing import NamedTuple

import httpx2

from konik.sdk import Client, File, workflow
from tests.chaos.users import RETRY_SECONDS, User
from tests.chaos.workloads import COMPLETED, END_SECONDS_MAX, Workload, final_statuses

SIZES = (0, 1_500_000, *[1_000] * 9, *[50_000] * 9)
"""The largest has two chunks."""
REQUEST_SECONDS_MAX = 5.0
RETRIED = (HTTPStatus.TOO_MANY_REQUESTS, HTTPStatus.SERVICE_UNAVAILABLE, HTTPStatus.GATEWAY_TIMEOUT)


@workflow
def archive(document: File) -> File:
    return document


class Sent(NamedTuple):
    path: str
    """The route of its download."""
    content: bytes


class Files(Workload):
    def __init__(self, rng: Random, http: httpx2.AsyncClient, nodes: Sequence[str]) -> None:
        """`nodes` are the URLs of the listeners."""
        super().__init__(rng)
        self._http = http
        self._nodes = nodes
        self._sent: dict[str, Sent] = {}
        self._violations: list[str] = []

    async def act(self, user: User) -> None:
        run = self.new_id()
        content = self.rng.randbytes(self.rng.choice(SIZES))
        answer = await self._request("POST", f"/v1/workflows/{archive.name}/{run}/files?filename=scan", content)
        if not answer.is_success:
            self._violations.append(f"the upload for {run} got {answer.status_code}: {answer.text}")
            return
        file = answer.json()
        await user.run(archive.name, run, {"document": file})
        self._sent[run] = Sent(f"/v1/runs/{run}/files/{file['content']['$stored'].rpartition('/')[2]}", content)
        await self._compare(run)

    async def violations(self, client: Client) -> list[str]:
        for run, status in (await final_statuses(client, [*self._sent])).items():
            if status != COMPLETED:
                self._violations.append(f"archive {run} is {status}")
            async with asyncio.timeout(END_SECONDS_MAX):
                await self._compare(run)
        return self._violations

    async def _compare(self, run: str) -> None:
        path, content = self._sent[run]
        answer = await self._request("GET", path)
        if not answer.is_success:
            self._violations.append(f"the file of {run} got {answer.status_code}: {answer.text}")
        elif answer.content != content:
            self._violations.append(f"the file of {run} differs from the {len(content)} bytes that were uploaded")

    async def _request(self, method: str, path: str, content: bytes | None = None) -> httpx2.Response:
        """Tries random nodes until one gives a final answer."""
        while True:
            url = self.rng.choice(self._nodes) + path
            with suppress(httpx2.TransportError):
                answer = await self._http.request(method, url, content=content, timeout=REQUEST_SECONDS_MAX)
                if answer.status_code not in RETRIED:
                    return answer
            await asyncio.sleep(RETRY_SECONDS)
