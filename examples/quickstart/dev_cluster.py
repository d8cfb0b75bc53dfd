"""A temporary cluster for the quickstart. In your own project, run `konik dev` and `konik status` in a terminal."""

import asyncio
import json
import random
import socket
import sys
from asyncio.subprocess import PIPE
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress

KONIK = (sys.executable, "-m", "konik.sdk.cli")
NODES = 3
SECONDS_MAX = 120


@asynccontextmanager
async def dev_cluster() -> AsyncGenerator[str]:
    """Runs `konik dev`, and yields the nodes' addresses. At the end it stops the nodes, and their data is deleted."""
    port = _free_port()
    process = await asyncio.create_subprocess_exec(*KONIK, "dev", f"--nodes={NODES}", f"--port={port}", stdout=PIPE)
    assert process.stdout is not None
    try:
        async with asyncio.timeout(SECONDS_MAX):
            if not (line := await process.stdout.readline()).startswith(b"ready"):
                raise RuntimeError(f"`konik dev` did not start. {line.decode()}")
            yield ",".join(f"127.0.0.1:{port + node}" for node in range(NODES))
    finally:
        with suppress(ProcessLookupError):
            process.terminate()
        await process.communicate()


async def show_leader(servers: str) -> int:
    """Waits until all nodes are up and one of them leads. Prints their roles, and returns the leader's process id."""
    while True:
        process = await asyncio.create_subprocess_exec(*KONIK, "status", "-o", "json", "--server", servers, stdout=PIPE)
        output, _ = await process.communicate()
        members = json.loads(output)["members"]
        pids = {member["role"]: member["pid"] for member in members}
        if pids.keys() == {"leader", "follower"}:
            for member in members:
                print(f"  {member['node']}  {member['role']:8}  pid {member['pid']}")
            return int(pids["leader"])


def _free_port() -> int:
    """Finds a `--port` for `konik dev`. Each node takes the next port, and those 1000, 2000 and 3000 above it."""
    for port in random.sample(range(24_000, 25_000, 10), 100):
        with suppress(OSError):
            for offset in range(0, 4000, 1000):
                for node in range(NODES):
                    socket.create_server(("127.0.0.1", port + offset + node)).close()
            return port
    raise RuntimeError("The ports from 24000 to 28000 are in use. Stop the programs that listen on them.")
