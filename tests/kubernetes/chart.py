"""Renders the Helm chart, and runs its restore script on this machine."""

import json
import os
import subprocess
import sys
from pathlib import Path

import yaml

from tests import programs

CHART = Path(__file__).parents[2] / "deploy" / "helm" / "konik"
BACKUP = "konik-20260101T000000000000Z.backup"
VOLUME = {"persistentVolumeClaim": {"claimName": "backups"}}
CERT_MANAGER = {"source": "certManager", "certManager": {"nodes": {"name": "a"}, "clients": {"name": "b"}}}
SCHEMA = json.loads((CHART / "values.schema.json").read_text())
FILES = CHART / "files"


def template(values, *flags, chart=CHART):
    programs.require("helm")
    command = ["helm", "template", "konik", str(chart), "--namespace", "work", "--values", "-", *flags]
    return subprocess.run(command, input=json.dumps(values), capture_output=True, text=True)


def render(*flags, chart=CHART, **values):
    """The objects by kind and name."""
    done = template(values, *flags, chart=chart)
    assert done.returncode == 0, done.stderr
    documents = yaml.load_all(done.stdout, yaml.CSafeLoader)
    return {(each["kind"], each["metadata"]["name"]): each for each in documents if each}


def pod(owner):
    spec = owner["spec"].get("jobTemplate", owner)["spec"]
    return spec.get("template", owner)


def pods(objects):
    owners = "StatefulSet", "Deployment", "Job", "CronJob", "Pod"
    return [pod(each) for (kind, _), each in objects.items() if kind in owners]


def restore(volume, name=BACKUP, **variables):
    settings = {
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "KONIK_NODE": "n1",
        "KONIK_CLUSTER_ID": "new",
        "KONIK_DATA_DIR": str(volume / "data"),
        "KONIK_MEMBERS": '{"n1": {"peer": "127.0.0.1:1", "client": "127.0.0.1:2"}}',
    }
    command = ["sh", "-ec", (FILES / "restore.sh").read_text(), "restore", str(volume.parent), name]
    return subprocess.run(command, env=settings | variables, capture_output=True, text=True)
