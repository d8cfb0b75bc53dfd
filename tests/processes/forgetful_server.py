"""A node that keeps its answers to commands for three seconds instead of ten minutes."""

import sys

from konik.sdk.cli.main import main
from konik.statemachine import limits

COMMAND = (sys.executable, __file__)
"""To be followed by the flags of `konik server`."""

if __name__ == "__main__":
    limits.CLIENT_ID_AGE_MS_MAX = 3_000
    sys.argv.insert(1, "server")
    main()
