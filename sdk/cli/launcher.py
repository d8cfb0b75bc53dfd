"""The entry point of the console script `konik`. It runs before anything has imported gRPC."""

import gc
import os
import sys

lazy from konik.sdk.cli import catalogue
lazy from konik.sdk.cli import main as application


def main() -> None:
    # gRPC's C core writes plain lines to standard error, which would break a JSON log. It reads this at its import.
    os.environ.setdefault("GRPC_VERBOSITY", "NONE")
    # Imported objects live as long as the process, so collections would scan them in vain, also at the exit.
    gc.disable()
    run = application.main
    if len(sys.argv) > 1:
        catalogue.load(sys.argv[1])
    gc.freeze()
    gc.enable()
    run()
