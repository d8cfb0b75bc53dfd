"""The entry point of the console script `konik`. It runs before anything has imported gRPC."""

import gc
import os
import sys


def main() -> None:
    # gRPC's C core writes plain lines to standard error, which would break a JSON log. It reads this at its import.
    os.environ.setdefault("GRPC_VERBOSITY", "NONE")
    # Imported objects live as long as the process, so collections would scan them in vain, also at the exit.
    gc.disable()
    from konik.sdk.cli.catalogue import load
    from konik.sdk.cli.main import main as run

    if len(sys.argv) > 1:
        load(sys.argv[1])
    gc.freeze()
    gc.enable()
    run()
