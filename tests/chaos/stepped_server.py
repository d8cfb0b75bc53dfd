"""`konik server` with a settable clock: `stepped_server.py FILE --config …`.

Other processes share the machine's clock, so only the view of this node's processes changes. FILE holds the offset in
seconds. The node starts its children with this program too.
"""

import mmap
import runpy
import struct
import sys
import time
from functools import partial
from pathlib import Path
from unittest.mock import patch

from konik.cluster.clock import SystemClock

SECONDS = struct.Struct("d")
CHILD = "konik.server.supervisor.partition"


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
    step = ClockStep(file := Path(sys.argv.pop(1)))
    patch.object(SystemClock, "wall", staticmethod(lambda: time.time() + step.seconds)).start()
    if sys.argv[1] == CHILD:
        runpy.run_module(sys.argv.pop(1), run_name="__main__")
    else:
        from konik.sdk.cli.main import main
        from konik.server.supervisor import supervisor

        patch.object(supervisor, "Child", partial(supervisor.Child, command=(*command(file), CHILD))).start()
        sys.argv.insert(1, "server")
        main()
