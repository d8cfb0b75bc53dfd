"""Loses a cluster with its volumes on a real Kubernetes, and restores it with the commands in the chart's README.

    make restore-drill KUBECONFIG=~/.kube/config IMAGE=registry.example.org/konik:0.9.0 ADDRESS=192.0.2.1

The bucket is in a SeaweedFS on this machine, which the pods must reach at ADDRESS. Needs kubectl, helm, weed, and an
image that the cluster can pull. Works in a namespace of its own, and deletes it afterwards. Exit code 1 if a run is
lost, an empty cluster changes the backup, or the restored cluster is not backed up.
"""

import argparse
import json
import os
import re
import subprocess
import sys
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory

import yaml

from tests.kubernetes import readme
from tests.kubernetes.clients import in_a_pod
from tests.kubernetes.pods import NAME, NAMESPACE, SECONDS_MAX, all_ready, described, kubectl, namespace, uids
from tests.polling import eventually
from tests.releases.history import ROOT
from tests.s3_server import s3_client, s3_server, s3_variables

BUCKET = "backups"
CREATE_KEY, INSTALL, VERIFY = readme.blocks("Backups")
LIST, DELETE, RESTORE, KEEP = readme.blocks("Restoring")


class Drill:
    """An operator's working directory, and the steps of the drill."""

    def __init__(self, directory, image, endpoint):
        self._directory, self._endpoint = directory, endpoint
        (directory / "deploy").symlink_to(ROOT / "deploy")
        repository, _, tag = image.rpartition(":")
        self._values = {"image": {"repository": repository, "tag": tag}, "resources": {"requests": {"cpu": "50m"}}}

    def install(self):
        values = yaml.safe_load(*readme.blocks("Backups", "yaml"))
        values["backup"]["encryptTo"] = re.findall(r"age1\w+", self._run(CREATE_KEY))
        values["backup"]["env"] = [{"name": key, "value": value} for key, value in s3_variables(self._endpoint).items()]
        self._add_values(values)
        self._run(INSTALL)

    def verify(self, cluster_id):
        """Waits until the backup has caught up and health is green, and returns the number of verified runs."""
        now = datetime.now(UTC)

        def has_caught_up(health):
            times = (each["restorable"] for each in health.get("backups", ()) if each["kind"] == "continuous")
            return health["healthy"] and any(time and datetime.fromisoformat(time) > now for time in times)

        wait_for_health(has_caught_up, "the cluster is backed up")
        output = self._run(VERIFY)
        assert "verification passed" in output
        [runs] = re.findall(rf"cluster {cluster_id} as of \S+, with ([\d,]+) runs", output)
        return int(runs.replace(",", ""))

    def replace_with_an_empty_cluster(self):
        self._delete()
        before = self._files()
        self._run(INSTALL)
        wait_for_problem("backup-blocked")
        assert self._files() == before, "the empty cluster has changed the backup"

    def restore(self):
        latest = re.findall(r"restorable from \S+ to (\S+)", self._run(LIST))[-1]
        self._delete()
        self._add_values(yaml.safe_load(*readme.blocks("Restoring", "yaml")))
        self._run(re.sub(r"(?<=restore\.name=)\S+", latest, RESTORE))
        wait_for_problem("backup-old")
        before = uids()
        self._run(KEEP)
        all_ready(3, but=before)

    def _delete(self):
        self._run(DELETE)
        follower = f"app.kubernetes.io/name={NAME}-backup"
        kubectl("wait", "--for=delete", "pods", "--selector", follower, f"--timeout={SECONDS_MAX}s")

    def _files(self):
        pages = s3_client(self._endpoint).get_paginator("list_objects_v2").paginate(Bucket=BUCKET)
        return {each["Key"]: each["ETag"] for page in pages for each in page["Contents"]}

    def _add_values(self, values):
        self._values |= values
        (self._directory / "values.yaml").write_text(yaml.safe_dump(self._values))

    def _run(self, block):
        print(f"# {datetime.now(UTC):%X}\n{block}", flush=True)
        output = readme.run(block, self._directory)
        print(output, flush=True)
        return output


def health():
    """Returns the JSON output of `konik health`, whatever its exit code, or None if the pod does not run."""
    command = ["kubectl", "--namespace", NAMESPACE, "exec", f"{NAME}-0", "--", "konik", "health", "-o", "json"]
    return json.loads(subprocess.run(command, capture_output=True, text=True, timeout=SECONDS_MAX).stdout or "null")


def wait_for_health(holds, what):
    found = eventually(
        lambda: (report := health()) and holds(report) and report, what, SECONDS_MAX, lambda: str(health()), pause=5
    )
    print(f"# {what}", *(each["message"] for each in found["problems"]), "", sep="\n", flush=True)


def wait_for_problem(kind):
    wait_for_health(lambda report: any(each["kind"] == kind for each in report["problems"]), f"health reports {kind}")


def run(drill, image):
    drill.install()
    clients = in_a_pod(image)
    try:
        drill.verify(f"{NAMESPACE}/{NAME}")
        clients.ask("stop")
        runs = drill.verify(f"{NAMESPACE}/{NAME}")
        drill.replace_with_an_empty_cluster()
        drill.restore()
        assert drill.verify("restored") == runs
        found = clients.ask("check")
    finally:
        clients.end()
    print(f"Runs acknowledged: {found['acknowledged']:,}. Lost: {found['lost']:,}. In the new backup: {runs:,}.")
    assert found["acknowledged"] and not found["lost"]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--image", required=True, help="REPOSITORY:TAG")
    parser.add_argument("--address", required=True, help="an IPv4 address of this machine that the pods can reach")
    arguments = parser.parse_args()
    if not (os.environ.get("KUBECONFIG") and arguments.image and arguments.address):
        parser.error("set KUBECONFIG, IMAGE and ADDRESS")
    os.environ["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    with (
        TemporaryDirectory() as directory,
        s3_server(Path(directory), BUCKET, arguments.address) as endpoint,
        namespace(),
    ):
        try:
            run(Drill(Path(directory), arguments.image, endpoint), arguments.image)
        except Exception:
            with suppress(RuntimeError):
                print(described())
                print(kubectl("logs", "--selector=app.kubernetes.io/component=operator", "--prefix", "--tail=30"))
            raise


if __name__ == "__main__":
    main()
