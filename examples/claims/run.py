"""Starts `konik dev`, a worker and three claims, and runs until Ctrl-C. `--port` chooses other ports."""

import argparse
import asyncio
import os
import signal
import sys
from contextlib import suppress
from tempfile import TemporaryDirectory

from claims import settle
from samples import CLAIMS

from konik.sdk import Client, Worker

GUIDE = """
Open {console}/#/forms and choose "Try as a user":
  1. carol, in adjusters, corrects a claim's items, and asks for documents.
  2. sam, the agent, uploads one. carol then proposes the payment.
  3. rita and colin, in approvers, approve it, and the claim is paid.
Support sees {console}/#/runs/C-1041/case
"""


async def main(port: int) -> str:
    """Returns an error message if the cluster stops by itself."""
    task = asyncio.current_task()
    assert task is not None
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        asyncio.get_running_loop().add_signal_handler(number, task.cancel)
    console = os.environ["CLAIMS_CONSOLE"] = f"http://localhost:{port + 2000}"
    command = (sys.executable, "-m", "konik.sdk.cli", "dev", "--port", str(port))
    # In a session of its own, the cluster gets no Ctrl-C, and can stop after the worker.
    cluster = await asyncio.create_subprocess_exec(*command, stdout=asyncio.subprocess.PIPE, start_new_session=True)
    assert cluster.stdout is not None
    try:
        while not (line := await cluster.stdout.readline()).startswith(b"ready"):
            if not line:
                return "`konik dev` did not start"
        async with Client(f"127.0.0.1:{port}") as client:
            await client.deploy(settle)
            for claim in CLAIMS:
                await client.start(settle.options(id=claim.number), claim)
            print(GUIDE.format(console=console), flush=True)
            async with Worker(client, settle.tasks):
                await cluster.communicate()
        return "`konik dev` has stopped"
    finally:
        with suppress(ProcessLookupError):
            cluster.terminate()
        await cluster.wait()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=2023, help="the client port; the console's is 2000 higher")
    with suppress(asyncio.CancelledError), TemporaryDirectory() as os.environ["KONIK_OBJECTS"]:
        sys.exit(asyncio.run(main(parser.parse_args().port)))
