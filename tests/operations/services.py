"""Runs the commands of the systemd units, and reads the latest time that a continuous backup restores."""

import json
import os
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

SYSTEMD = Path(__file__).parents[2] / "deploy" / "systemd"
PROGRAMS = Path(sys.executable).parent


@contextmanager
def running(command, programs):
    with subprocess.Popen(command, env=os.environ | {"PATH": f"{programs}:{os.environ['PATH']}"}) as process:
        try:
            yield process
        finally:
            process.terminate()


def latest_time(place):
    listed = subprocess.run([PROGRAMS / "konik", "backups", "list", place, "--output", "json"], capture_output=True)
    return next((json.loads(line)["to"] for line in reversed(listed.stdout.splitlines())), None)
