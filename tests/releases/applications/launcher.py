"""Runs the applications in a process of their own, with the SDK of a release or of this checkout."""

import subprocess
import sys

from tests.releases.applications.support import WEBHOOK_SECRET
from tests.releases.history import ROOT, SINCE_0_4, SINCE_0_5, SINCE_0_6, SINCE_0_7, SINCE_0_8


def recorded(commit, source="directory"):
    """Returns the applications that a source of a release can finish. `jobs` and `tail` begin after the backup."""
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
    if commit in SINCE_0_8:
        names.append("suppliers")
    if commit in SINCE_0_8 and source == "directory":
        names.append("tail")
    return names


def provide_secrets(cluster):
    """Gives the cluster's public listener the secrets of the applications' webhooks. Returns the cluster."""
    cluster.webhook_secrets.mkdir(exist_ok=True)
    for tenant in ("suppliers", "tail"):
        (cluster.webhook_secrets / f"{tenant}.bank").write_text(WEBHOOK_SECRET)
    return cluster


def run(stage, address, directory, names, python=sys.executable):
    subprocess.run([python, "-m", __package__, stage, address, directory, *names], cwd=ROOT, check=True)
