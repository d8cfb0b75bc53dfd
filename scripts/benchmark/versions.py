"""Runs a load in a new process, with the SDK and the server of this checkout or of an earlier commit."""

import pickle
import sys
import tempfile
from asyncio.subprocess import PIPE
from collections.abc import Awaitable, Callable
from pathlib import Path

from konik.bench.cluster import child_process, output_of, own_packages_only
from konik.bench.scenarios.instructions import counting
from konik.sdk.errors import KonikError
from tests.releases import history

CHILD = Path(__file__).with_name("child.py")
CHECKOUT = "This checkout"


def versions(against: str) -> dict[str, str]:
    """Returns the interpreters of this checkout and of a commit, by their names."""
    return {CHECKOUT: sys.executable, history.NAMES.get(against, against): str(history.release(against).python)}


async def in_new_process[T](load: Callable[..., Awaitable[T]], *arguments: object, python: str = sys.executable) -> T:
    """Returns the result of a coroutine function. Raises KonikError with the process's output if it fails.

    Every interpreter gets this checkout's `konik.bench`, so that all versions are measured by the same code. The load
    may use only what the SDK of that interpreter has.
    """
    with tempfile.NamedTemporaryFile() as file:
        call = Path(file.name)
        call.write_bytes(pickle.dumps((load, arguments)))
        await output_of(python, CHILD, call)
        return pickle.loads(call.read_bytes())


async def million_instructions(python: str, program: Path, *arguments: str | Path) -> dict[str, float]:
    """Counts the instructions of a program's cases with valgrind, and returns them per unit.

    The program calls `input` with the name of a case before it, and with the number of its units after it.
    """
    environment = own_packages_only() | {"PYTHONHASHSEED": "0"}
    lines = list[str]()
    millions = dict[str, float]()

    async def advance(reply: bytes = b"\n") -> None:
        process.stdin.write(reply)
        lines.append((await process.stdout.readline()).decode().strip())
        if not lines[-1] and await process.wait():
            raise KonikError(f"{program} has failed with {python}")

    with counting() as counts:
        command = *counts.command, "--quiet", python, program, *arguments
        async with child_process(*command, stdin=PIPE, stdout=PIPE, env=environment) as process:
            await advance(reply=b"")
            await counts.start([process.pid])
            while case := lines[-1]:
                millions[case] = await counts.millions([process.pid], advance()) / int(lines[-1])
                await advance()
    return millions
