"""`konik server` with a settable clock: `stepped_server.py FILE --config …`.

Other processes share the machine's clock, so only this process's view of it changes. FILE holds the offset in seconds.
"""

import mmap
import struct
import sys
import time
from pathlib import Path
from unittest.mock import patch

from konik.cluster.clock import SystemClock
from konik.sdk.cli.main import main

SECONDS = struct.Struct("d")


class ClockStep:
    """The offset of a node's clock in seconds, in a file that the node reads and the test writes."""

    def __init__(self, file: Path) -> None:
        if not file.exists():
            file.write_bytes(SECONDS.pack(0.0))
        with file.open("r+b") as opened:
            self._map = mmap.mmap(opened.fileno(), SECONDS.size)

    @property
    def seconds(self) -> float:
        return float(SECONDS.unpack_from(self._map)[0])

    @seconds.setter
    def seconds(self, seconds: float) -> None:
        SECONDS.pack_into(self._map, 0, seconds)


def command(file: Path) -> tuple[str, ...]:
    """Returns the command, to which the flags of `konik server` are appended."""
    return (sys.executable, __file__, str(file))


if __name__ == "__main__":
    step = ClockStep(Path(sys.argv.pop(1)))
    patch.object(SystemClock, "wall", staticmethod(lambda: time.time() + step.seconds)).start()
    sys.argv.insert(1, "server")
    main()
