"""`konik server` that compares state checksums often: `comparing_server.py --config …`.

The node starts its children with this program too.
"""

import runpy
import sys
from functools import partial
from unittest.mock import patch

from konik.statemachine import limits

COMMAND = (sys.executable, __file__)
CHILD = "konik.server.supervisor.partition"

if __name__ == "__main__":
    limits.CHECKSUM_EVERY_ENTRIES = 16
    if sys.argv[1] == CHILD:
        runpy.run_module(sys.argv.pop(1), run_name="__main__")
    else:
        from konik.sdk.cli.main import main
        from konik.server.supervisor import supervisor

        patch.object(supervisor, "Child", partial(supervisor.Child, command=(*COMMAND, CHILD))).start()
        sys.argv.insert(1, "server")
        main()
