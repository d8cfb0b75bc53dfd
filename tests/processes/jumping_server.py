"""A node whose wall clock jumps a day ahead once the file in KONIK_TEST_JUMP exists."""

import os
import sys
import time

from konik.cluster.clock import SystemClock
from konik.sdk.cli.main import main

COMMAND = (sys.executable, __file__)
"""To be followed by the flags of `konik server`."""

if __name__ == "__main__":
    real, flag = time.time, os.environ["KONIK_TEST_JUMP"]
    time.time = lambda: real() + 86_400 * os.path.exists(flag)
    SystemClock.wall = staticmethod(time.time)
    sys.argv.insert(1, "server")
    main()
