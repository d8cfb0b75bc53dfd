"""No worker imports this module, because the search of a folder skips tests."""

import sys
from pathlib import Path

from konik.sdk.django.framework import base

if "worker" in sys.argv:
    Path("ran").touch()


@base.task
def hidden():
    pass
