"""The entry point of the console script `konik`. It runs before anything has imported gRPC."""

import os


def main() -> None:
    # gRPC's C core writes plain lines to standard error, which would break a JSON log. It reads this at its import.
    os.environ.setdefault("GRPC_VERBOSITY", "NONE")
    from konik.sdk.cli.main import main as run

    run()
