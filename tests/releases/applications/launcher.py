"""Runs the applications in a process of their own, with the SDK of a release or of this checkout."""

import subprocess
import sys

from tests.releases.history import ROOT

NAMES = {"backup": ("features", "outboxes", "assistants"), "directory": ("features", "outboxes", "assistants", "jobs")}
"""The applications that each source can finish. The jobs begin after the backup."""


def run(stage, address, directory, names, python=sys.executable):
    subprocess.run([python, "-m", __package__, stage, address, directory, *names], cwd=ROOT, check=True)
