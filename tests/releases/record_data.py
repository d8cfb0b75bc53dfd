"""Records the data of a release into tests/releases/<commit>/: `python -m tests.releases.record_data [NAME]`.

| file                | content                                                                             |
|---------------------|-------------------------------------------------------------------------------------|
| data.tar.xz         | the directory of a single node after `kill -9`: a checkpoint, and a log tail        |
| backup.xz           | a backup, taken at that checkpoint                                                  |
| continuous.tar.xz   | from 0.5.0 on: a continuous backup, whose log continues the state of backup.xz      |
| answers.json.xz     | for each of these: the release's answers, and how it finishes the waiting runs      |
| partitions/         | from 0.2.0 on: the same for a node that has split, with messages in transit         |
| files.tar.xz        | from 0.3.0 on: the objects, databases and tokens of `applications/`                 |
| jobs.xz             | from 0.3.0 on: the states along some bulk jobs; see `recording/job_states.py`       |
| random-log.bin.xz   | format 0 only: a simulated log with states along it; see `recording/random_log.py`  |

From 0.6.0 on, the continuous backup of two partitions is encrypted, and its archive has the key.

A recording is a promise. Record again only to cover more, never to make a failing test pass.
"""

import json
import lzma
import subprocess
import sys
import tarfile
import tempfile
import time
from collections import defaultdict
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import grpc

from konik.sdk.admin.continuous_backup.catalogue import Catalogue
from tests.polling import eventually
from tests.processes.partitioned import PartitionedCluster, children_of
from tests.processes.server_processes import Cluster
from tests.releases import finishing, nodes
from tests.releases.api import SECONDS_MAX, Api
from tests.releases.applications import jobs, launcher
from tests.releases.history import (
    FORMAT_0,
    LAST_RELEASE,
    ROOT,
    SINCE_0_2,
    SINCE_0_3,
    SINCE_0_5,
    SINCE_0_6,
    SINCE_0_8,
    release,
)
from tests.releases.recording import questions, scenario, waiting

HERE = Path(__file__).parent
PROGRAMS = HERE / "recording"
PARTITIONED = tuple(f"{commit}/partitions" for commit in SINCE_0_2 if (HERE / commit / "partitions").exists())
"""The names of the recordings with two partitions. Each of the others is named by its commit."""

SETTLE_SECONDS = 0.5
"""Time for a node to log what it does on its own behalf, such as the delivery of a task."""


def random_log(seed, file):
    subprocess.run([release(FORMAT_0).python, PROGRAMS / "random_log.py", str(seed), file], check=True)


class Recorder:
    def __init__(self, name: str, scratch: Path):
        self._old, self._is_partitioned = release(name.partition("/")[0]), name.endswith("/partitions")
        self._target, self._scratch, self._backup = HERE / name, scratch, scratch / "backup"
        self._name, self._has_applications = name, self._old.commit in SINCE_0_3
        self._expected = defaultdict(dict)

    def record(self):
        self._target.mkdir(parents=True, exist_ok=True)
        with self._cluster("first", checkpoint_seconds=100_000) as cluster:
            if self._has_applications:
                self._start_applications(cluster)
            self._fill(cluster)
            if self._has_applications:
                self._archive("files.tar.xz", self._scratch / "files", "*")
            self._archive("data.tar.xz", cluster.nodes[0].data, "data.mdb")
            self._drop_answers_that_change(cluster, "directory", finishing.RECORDED)
            self._finish(cluster, "directory")
        with self._cluster("second", cluster_id="restored") as cluster:
            self._konik("restore", self._backup, "--config", cluster.nodes[0].configuration)
            self._finish(cluster, "backup")
        self._write("backup.xz", self._backup.read_bytes())
        if self._old.commit in SINCE_0_5:
            self._record_continuous_backup()
        self._write("answers.json.xz", json.dumps(self._expected, indent=1).encode())
        if self._old.commit == FORMAT_0:
            random_log(1, self._scratch / "log")
            self._write("random-log.bin.xz", (self._scratch / "log").read_bytes())
        if self._name in SINCE_0_3:
            command = [self._old.python, "-m", "tests.releases.recording.job_states"]
            self._write("jobs.xz", subprocess.check_output(command, cwd=ROOT))

    def _start_applications(self, cluster):
        with self._serving(cluster, finishing.PREPARED, "--bootstrap") as api:
            names = [name for name in launcher.recorded(self._old.commit) if name != "tail"]
            launcher.run("start", api.address, self._scratch / "files", names, self._old.python)

    def _fill(self, cluster):
        (node,), has_functions = cluster.nodes, self._old.commit != FORMAT_0
        with self._serving(cluster, finishing.EPOCH, *([] if self._has_applications else ["--bootstrap"])) as api:
            for program in ("graphs.py", "functions.py")[: 1 + has_functions]:
                subprocess.run([self._old.python, PROGRAMS / program, node.client], check=True)
            scenario.before_restart(api, has_functions)
            if self._is_partitioned:
                self._konik("partition", "split", "0", "--yes", "--server", node.client)
        with self._serving(cluster, finishing.RECORDED) as api:
            if self._old.commit in SINCE_0_2:
                subprocess.run([self._old.python, PROGRAMS / "workflows.py", node.client], check=True)
                waiting.start(api)
            scenario.before_backup(api)
            self._ask(api, "backup")
            receive = api.poll("awaited")
            self._konik("backup", self._backup, "--server", node.client)
            scenario.after_backup(api, has_functions, receive)
            if self._is_partitioned:
                waiting.before_freeze(api)
            self._ask(api, "directory")
            if self._old.commit in SINCE_0_8:
                launcher.run("start", api.address, self._scratch / "files", ["tail"], self._old.python)
            if self._has_applications:
                self._begin_jobs(node)
            if self._is_partitioned:
                self._leave_work_in_transit(cluster, api)
            else:
                node.kill()

    def _ask(self, api, source):
        self._expected[source]["answers"] = questions.answers(api)
        if self._has_applications:
            with closing(Api(api.address, "features")) as tenant:
                self._expected[source]["features"] = questions.answers(tenant, questions.about_features)

    def _begin_jobs(self, node):
        with closing(Api(node.client, "jobs")) as api:
            incidents = {each["wf_spec_name"]: each["id"] for each in api.results("ListIncidents")}
            ids = [api.call(*each)["id"] for each in jobs.requests(incidents)]
            eventually(lambda: api.call("GetBulkJob", id=ids[0])["bulk_migration"].get("report"), "a run is judged")
            _assert_unfinished(api, ids)

    def _leave_work_in_transit(self, cluster, api):
        (node,) = cluster.nodes
        frozen = children_of(node)[waiting.FROZEN]
        api.settle = lambda: None
        ids = waiting.leave_in_transit(api, frozen.suspend)
        with suppress(grpc.RpcError):  # The definition is stored, and its answer waits for the frozen partition.
            api.call("PutTaskDef", name="in-transit", seconds=2)
        _assert_unfinished(api, ids)
        assert nodes.messages_in_transit(cluster.http[node.name]) > 3
        node.kill()
        frozen.kill()

    def _record_continuous_backup(self):
        (destination := self._scratch / "continuous" / "destination").mkdir(parents=True)
        encryption, decryption = [], []
        if self._is_partitioned and self._old.commit in SINCE_0_6:
            key = destination.with_name("key")
            public = subprocess.check_output([self._old.konik, "backups", "keygen", key], text=True).strip()
            encryption, decryption = ["--encrypt-to", public], ["--key-file", key]
        with self._cluster("followed", cluster_id="followed") as cluster:
            self._konik("restore", self._backup, "--config", cluster.nodes[0].configuration)
            with self._serving(cluster, finishing.FOLLOWED) as api, self._following(api, destination, encryption):
                scenario.after_backup(api, has_functions=True, receive_awaited=api.poll("awaited"))
                self._ask(api, "continuous")
        self._archive("continuous.tar.xz", destination.parent, "*")
        with self._cluster("third", cluster_id="restored") as cluster:
            self._konik("restore", destination, *decryption, "--config", cluster.nodes[0].configuration)
            self._drop_answers_that_change(cluster, "continuous", finishing.FOLLOWED)
            self._finish(cluster, "continuous")

    @contextmanager
    def _following(self, api, destination, flags):
        """Runs a continuous backup. The commands of the block are in its segments, and in no base."""

        def catalogue():
            assert follower.poll() is None
            return Catalogue.of(file.name for file in destination.iterdir())

        command = [self._old.konik, "backup", destination, "--follow", "--server", api.address, *flags]
        with subprocess.Popen(command) as follower:
            try:
                bases = eventually(lambda: catalogue().bases, "a base is stored", SECONDS_MAX)
                yield
                end_ms = 1000 * api.cluster_time()
                eventually(lambda: catalogue().end_ms > end_ms, "the last command is stored", 2 * SECONDS_MAX)
                assert catalogue().bases == bases
            finally:
                follower.terminate()

    def _drop_answers_that_change(self, cluster, source, wall):
        """Work in transit, and timers that have fired since the questions, change a few of the release's answers."""
        recorded = self._expected[source]["answers"]
        with self._serving(cluster, wall) as api:
            finishing.wait_for_bulk_jobs(api)
            kept = [each for each in recorded if questions.stored_part(each[0], api.ask(*each[:2])) == each[2]]
        print(f"{len(kept)} of {len(recorded)} answers do not change")
        self._expected[source]["answers"] = kept

    def _finish(self, cluster, source):
        with self._serving(cluster, finishing.LATER) as api:
            self._expected[source]["outcomes"] = finishing.finish(api)

    def _cluster(self, name, **settings):
        settings |= {"size": 1, "has_public": self._old.commit in SINCE_0_8}
        if self._is_partitioned:
            return launcher.provide_secrets(PartitionedCluster(self._scratch / name, partitions=1, **settings))
        return launcher.provide_secrets(Cluster(self._scratch / name, **settings))

    @contextmanager
    def _serving(self, cluster, wall, *flags):
        with nodes.serving(cluster, wall, *flags, command=(str(self._old.konik), "server")) as api:
            if isinstance(cluster, PartitionedCluster):
                # A gateway of 0.2.0 dates request ids with the time before the downtime until it meets the leaders.
                eventually(lambda: api.cluster_time() > wall - 60, "the gateway knows the time")
            time.sleep(SETTLE_SECONDS)
            yield api
            time.sleep(SETTLE_SECONDS)

    def _konik(self, *arguments):
        subprocess.run([self._old.konik, *arguments], check=True)

    def _archive(self, name, data, pattern):
        with tarfile.open(self._target / name, "w:xz") as archive:
            for file in sorted(filter(Path.is_file, data.rglob(pattern))):
                archive.add(file, file.relative_to(data), filter=_anonymous)

    def _write(self, name, content):
        (self._target / name).write_bytes(lzma.compress(content))


def _assert_unfinished(api, ids):
    assert not any("status" in api.call("GetBulkJob", id=id) for id in ids), "a job has finished; record again"


def _anonymous(member):
    member.uid, member.gid, member.uname, member.gname, member.mtime = 0, 0, "", "", 0
    return member


if __name__ == "__main__":
    for name in sys.argv[1:] or (LAST_RELEASE, f"{LAST_RELEASE}/partitions"):
        print(f"recording {name}", flush=True)
        with tempfile.TemporaryDirectory() as scratch:
            Recorder(name, Path(scratch)).record()
