"""A node whose code has a defect: `defective_server.py --config …`, otherwise `konik server`.

An assertion fails whenever a WfRun comes to a SLEEP node. The production code has no hooks: the type is replaced
here, in this process alone.
"""

import sys
from dataclasses import replace
from typing import Never

from konik.sdk.cli.main import main
from konik.statemachine import machine  # noqa: F401  # registers all types of nodes
from konik.statemachine.runs.node_type import NODE_TYPES, At

COMMAND = (sys.executable, __file__)
"""To be followed by the flags of `konik server`."""


def arrive(at: At) -> Never:
    raise AssertionError(f"planted: {at.node_run.id.wf_run_id.id} comes to a SLEEP node")


if __name__ == "__main__":
    NODE_TYPES["sleep"] = replace(NODE_TYPES["sleep"], arrive=arrive)
    sys.argv.insert(1, "server")
    main()
