"""Workers whose calls a fault could strand or repeat. Their tasks have a long timeout, which must never be needed.

usage: python -m tests.chaos.running_calls ADDRESSES

runs Konik's worker, which prints the key of each call that it starts.
"""

import asyncio
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import timedelta
from typing import IO, Self, cast

import httpx2

from konik.api.programs.http_routes import HEARTBEAT_SECONDS
from konik.sdk import Client, SyncClient, Worker, task, task_context, workflow
from tests.chaos.machines import Machines
from tests.polling import SECONDS_MAX, until
from tests.processes.server_processes import Node

TIMEOUT = timedelta(minutes=10)
JOBS = 20
HEARTBEATS_MAX = 12
REPLACED_SECONDS_MAX = 30.0
SETTLING_SECONDS = 1.0
"""How long the worker's polls may take to reach their nodes."""


@task(timeout=TIMEOUT, retries=0)
async def number_attempt() -> int:
    print(task_context().idempotency_key, flush=True)
    return task_context().attempt_number


class LinkedWorker:
    """Konik's worker on the machine of a node, with a poll at every node."""

    def __init__(self, machines: Machines, host: Node) -> None:
        self._addresses = machines.cluster.addresses
        command = [*machines.network.command(host.name), sys.executable, "-m", __name__, ",".join(self._addresses)]
        self._process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        self._printed = cast(IO[str], self._process.stdout)
        assert self._printed.readline(), "the worker has not started"

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        with self._process:
            self._process.kill()

    def run_jobs(self) -> list[str]:
        """Returns the violations. Call it once, when one of the worker's links has just become a black hole."""
        attempts = asyncio.run(self._attempts())
        self._process.kill()
        started = Counter(self._printed.read().split())
        found = [f"the call {key} has started {times} times" for key, times in started.items() if times > 1]
        if len(attempts) < JOBS:
            return [*found, f"{JOBS - len(attempts)} of {JOBS} jobs have not succeeded in {REPLACED_SECONDS_MAX:g} s"]
        return found if any(attempts) else [*found, "no call has fallen into the black hole"]

    async def _attempts(self) -> list[int]:
        """Returns the attempt number of each job that succeeds in time."""
        attempts = []
        async with Client(self._addresses) as client:
            jobs = [await client.start(number_attempt) for _ in range(JOBS)]
            with suppress(TimeoutError):
                async with asyncio.timeout(REPLACED_SECONDS_MAX):
                    for result in asyncio.as_completed([job.result() for job in jobs]):
                        attempts.append(await result)
        return attempts


@task(timeout=TIMEOUT, retries=1)
def render() -> int: ...


@workflow
def rendered() -> int:
    return render()


class JsonWorkers:
    """One worker over JSON at each node. Each claims a call, and reports it after its first heartbeat succeeds."""

    def __init__(self, machines: Machines) -> None:
        with SyncClient(machines.cluster.addresses) as client:
            client.deploy(rendered)
            for _ in machines.cluster.nodes:
                client.start(rendered)
        self._tls = machines.web_tls
        nodes = list(machines.web.values())
        self._threads = ThreadPoolExecutor(len(nodes))
        claims = list(zip(nodes, self._threads.map(self._claim, nodes), strict=True))
        self._claimed_at = time.monotonic()
        self._kept = {id: self._threads.submit(self._work, node, id) for node, id in claims}

    def wait_until(self, second: float) -> None:
        """The seconds count from the claims."""
        time.sleep(max(0.0, self._claimed_at + second - time.monotonic()))

    def violations(self) -> list[str]:
        with self._threads:
            return [
                f"a worker over JSON has lost the call {id}" for id, kept in self._kept.items() if not kept.result()
            ]

    def _claim(self, node: str) -> str:
        answer = self._post(node, "claim")
        assert answer.status_code == 200, f"a claim has got {answer.status_code}: {answer.text}"
        return str(answer.json()["id"])

    def _work(self, node: str, id: str) -> bool:
        """Returns whether the call was still this worker's at its first heartbeat that got an answer."""
        for beat in range(1, HEARTBEATS_MAX + 1):
            self.wait_until(beat * HEARTBEAT_SECONDS)
            with suppress(httpx2.TransportError):
                if (answer := self._post(node, f"{id}/heartbeat")).is_success:
                    self._post(node, f"{id}/result", b"1")
                    return not answer.json()["is_cancelled"]
        return False

    def _post(self, node: str, path: str, body: bytes = b"") -> httpx2.Response:
        url = f"{node}/v1/tasks/{render.name}/{path}"
        headers = {"content-type": "application/json"}
        return httpx2.post(url, content=body, headers=headers, timeout=SECONDS_MAX, verify=self._tls)


async def _serve(addresses: Sequence[str]) -> None:
    async with Client(addresses) as client, Worker(client, [number_attempt]) as worker:
        await until(lambda: len(worker.polled()[number_attempt.name]) == len(addresses))
        await asyncio.sleep(SETTLING_SECONDS)
        print("ready", flush=True)
        await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(_serve(sys.argv[1].split(",")))
