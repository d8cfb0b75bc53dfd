"""Runs the applications in a process of their own, with the SDK of a release or of this checkout."""

import subprocess
import sys

from tests.releases.history import ROOT, SINCE_0_4, SINCE_0_5, SINCE_0_6, SINCE_0_7


def recorded(commit, source="directory"):
    """Returns the applications that a release's "backup" or "directory" can finish. The jobs begin after the backup."""
    names = ["features", "outboxes", "assistants"]
    if source == "directory":
        names.append("jobs")
    if commit in SINCE_0_4:
        names.append("background")
    if commit in SINCE_0_5:
        names.append("queues")
    if commit in SINCE_0_6:
        names.append("claims")
    if commit in SINCE_0_7:
        names.append("settlements")
    return names


def run(stage, address, directory, names, python=sys.executable):
    subprocess.run([python, "-m", __package__, stage, address, directory, *names], cwd=ROOT, check=True)
