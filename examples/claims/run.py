"""Starts `konik dev`, a worker and three claims, and runs until Ctrl-C. `--port` chooses other ports."""

import argparse
import asyncio
import os
import signal
import sys
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import bank
from claims import settle
from samples import CLAIMS

from konik.sdk import Client, Worker

GUIDE = """
Open {console}/#/forms and choose "Try as a user":
  1. sam, an agent, starts a claim under "New request", and follows it under "My requests".
  2. carol, in adjusters, corrects a claim's items, and asks for documents.
  3. The claimant opens the link in this terminal, and uploads one. carol then proposes the payment.
  4. rita and colin, in approvers, approve it, and the bank confirms the payment by webhook.
Support sees {console}/#/runs/C-1041/case
"""


async def main(port: int, directory: Path) -> str:
    """Returns an error message if the cluster stops by itself."""
    task = asyncio.current_task()
    assert task is not None
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        asyncio.get_running_loop().add_signal_handler(number, task.cancel)
    console = os.environ["CLAIMS_CONSOLE"] = f"http://localhost:{port + 2000}"
    os.environ["CLAIMS_PUBLIC_LISTENER"] = f"127.0.0.1:{port + 3000}"
    os.environ["KONIK_OBJECTS"] = str(directory / "objects")
    command = (sys.executable, "-m", "konik.sdk.cli", "dev", "--port", str(port), "--data-dir", directory)
    # In a session of its own, the cluster gets no Ctrl-C, and can stop after the worker.
    cluster = await asyncio.create_subprocess_exec(*command, stdout=asyncio.subprocess.PIPE, start_new_session=True)
    assert cluster.stdout is not None
    try:
        while not (line := await cluster.stdout.readline()).startswith(b"ready"):
            if not line:
                return "`konik dev` did not start"
        (directory / "webhooks" / "default.bank").write_text(bank.SECRET)
        async with Client(f"127.0.0.1:{port}") as client:
            await client.deploy(settle)
            for number, claim in enumerate(CLAIMS, 1041):
                await client.start(settle.options(id=f"C-{number}"), claim)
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
    with suppress(asyncio.CancelledError), TemporaryDirectory() as temporary:
        sys.exit(asyncio.run(main(parser.parse_args().port, Path(temporary))))
