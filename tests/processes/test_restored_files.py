"""The backup guide's drill and its restore after a deletion, with files and a collector on both sides."""

import json
import re
import shlex
import shutil
import subprocess
import time
import urllib.error
import urllib.request
from contextlib import ExitStack
from datetime import timedelta
from pathlib import Path

import pytest
from typer.testing import CliRunner

from konik.objectstore import names as object_names
from konik.sdk import Event, File, SyncClient, workflow
from konik.sdk.cli.main import app
from tests.operations.services import latest_time
from tests.polling import eventually
from tests.processes.commands import done
from tests.processes.fork_server import KONIK
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

GUIDE = (Path(__file__).parents[2] / "docs/operations/backups.md").read_text()
go = Event("go")


@workflow
def keep(file: File) -> None:
    go.wait("never")


def of_the_guide(start, examples=None):
    """Returns the arguments of the guide's command that starts so, with values in place of its examples."""
    [line] = re.findall(rf"(?:^ *|`)konik ({start}[^`\n]*)", GUIDE, re.MULTILINE)
    return [(examples or {}).get(word, word) for word in shlex.split(line)]


class Site:
    """A cluster of one node. All sites have the same object store."""

    def __init__(self, folder, name, stack, monkeypatch):
        self.cluster = stack.enter_context(
            Cluster(folder / name, size=1, cluster_id=name, http_files=str(folder / "objects"))
        )
        [self.node] = self.cluster.nodes
        self.monkeypatch = monkeypatch

    def konik(self, *arguments, code=0):
        ran = CliRunner().invoke(app, [*arguments, "--server", self.node.client], input="y\n")
        assert ran.exit_code == code, (ran.output, ran.exception)
        return ran.output or str(ran.exception)

    def collect(self, day, code=0):
        self.monkeypatch.setattr(object_names, "now", lambda: time.time() + timedelta(days=day).total_seconds())
        return self.konik("objects", "collect", "--once", code=code)

    def call(self, path, body=None, kind="application/json"):
        url = f"http://{self.cluster.http[self.node.name]}/v1/{path}"
        try:
            response = urllib.request.urlopen(urllib.request.Request(url, body, {"content-type": kind}))
        except urllib.error.HTTPError as refusal:
            response = refusal
        with response:
            return response.read()

    def start(self, id):
        """Returns the path of the run's file, whose content is the id."""
        file = json.loads(self.call(f"workflows/keep/{id}/files?filename=a.txt", id.encode(), "text/plain"))
        self.call(f"workflows/keep?id={id}", json.dumps({"file": file}).encode())
        return f"runs/{id}/files/{file['content']['$stored'].rpartition('/')[2]}"

    def restore(self, folder, to):
        examples = {"s3://backups/konik": folder / "backups", "2026-12-31T18:00:00Z": to}
        examples |= {"backup.key": folder / "backup.key", "/etc/konik/konik.toml": self.node.configuration}
        done(*of_the_guide("restore s3:", examples))
        self.cluster.start()
        return self


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.setenv("KONIK_OBJECTS", str(tmp_path / "objects"))
    with ExitStack() as stack:
        yield lambda name: Site(tmp_path, name, stack, monkeypatch)


@pytest.fixture
def live(site):
    live = site("live")
    live.cluster.bootstrap()
    with SyncClient(live.node.client) as client:
        client.deploy(keep)
    return live


def back_up(live, folder):
    """Runs the follower until the present can be restored, and returns that time."""
    key = done("backups", "keygen", folder / "backup.key").strip()
    (place := folder / "backups").mkdir()
    command = [*KONIK, "backup", place, "--follow", "--encrypt-to", key, "--server", live.node.client]
    with subprocess.Popen(command) as follower:
        try:
            return eventually(lambda: latest_time(place), "a time can be restored", 60)
        finally:
            follower.terminate()


def test_a_drill_and_a_restore_after_a_deletion_lose_no_file(live, site, tmp_path):
    live.collect(day=0)
    claim = live.start("claim")
    to = back_up(live, tmp_path)
    later = live.start("later")
    verified = done("backups", "verify", tmp_path / "backups", "--key-file", tmp_path / "backup.key")
    assert "no files or Stored values" in verified

    drill = site("drill").restore(tmp_path, to)
    for day in (8, 40):
        assert "was restored or recovered" in drill.collect(day, code=2)
        assert "removed 0 objects" in live.collect(day)
    assert (drill.call(claim), live.call(claim), live.call(later)) == (b"claim", b"claim", b"later")

    live.konik("terminate", "claim", "--yes")
    live.konik("delete", "claim", "--yes")
    assert all("removed 0 objects" in live.collect(day) for day in (40, 54))
    live.cluster.kill()
    restored = site("live-2").restore(tmp_path, to)
    restored.konik(*of_the_guide("resume"))
    assert restored.call(claim) == b"claim"

    assert "now belongs to cluster live-2" in restored.konik(*of_the_guide("objects take-over"))
    assert "removed 0 objects" in restored.collect(day=56)
    assert "removed 1 object" in restored.collect(day=72), "that of the run which the restore has lost"
    assert restored.call(claim) == b"claim"
    assert "handed over to another cluster" in drill.collect(day=72, code=2)

    shutil.rmtree(tmp_path / "objects/default/files")
    assert b"A backup contains no files" in restored.call(claim)


def test_a_recovered_copy_removes_nothing(live, site):
    live.start("early")
    live.cluster.kill()
    copy = site("copy")
    shutil.copytree(live.node.data, copy.node.data)
    done("recover", "--config", copy.node.configuration, "--force-new-cluster", "--yes")
    copy.cluster.start()

    assert "was restored or recovered" in copy.collect(day=40, code=2)
