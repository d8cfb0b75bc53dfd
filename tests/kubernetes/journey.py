"""Takes the chart through its life on a real Kubernetes, while clients inside and a worker outside keep working.

    make kubernetes KUBECONFIG=~/.kube/config IMAGE=registry.example.org/konik:0.9.0

BEFORE=… names the image of the last release. It is installed first, with that release's chart from git history. Needs
kubectl, helm, and images that the cluster can pull. Works in a namespace of its own, and deletes it afterwards.
EVENTS="scale split" runs only those events, in that order; --help lists them. `reinstall` and `restore` come last.
Exit code 1 if a run is lost or duplicated, or a client sees an error although its server was up.
"""

import argparse
import json
import os
import re
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import yaml

from tests.chaos import report
from tests.kubernetes import readme
from tests.kubernetes.clients import Watch, in_a_pod
from tests.kubernetes.outside import CLIENT, Outside
from tests.kubernetes.pods import (
    NAME,
    NAMESPACE,
    SECONDS_MAX,
    all_ready,
    described,
    is_ready,
    kubectl,
    leader,
    name,
    namespace,
    nodes,
    restarts,
    status,
    uids,
    wait_until,
)
from tests.operations.event_table import Table
from tests.releases import history

CHART = Path("deploy", "helm", "konik")
ARBITRARY_ID = 1_000_680_000
"""A user id such as OpenShift assigns. The image has no user with it."""
BACKUPS = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "backups"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
}
PARTITIONS = 4
"""How many the steps in the chart's README create."""
UNDER_LOAD = {
    "upgrade": ("upgrade_one", "go_back", "upgrade"),
    "kill": ("kill_the_leader",),
    "evict": ("evict",),
    "roll-out": ("roll_out",),
    "scale": ("scale",),
    "split": ("split_once", "restart", "split_again", "rebalance"),
    "lose-volume": ("lose_a_volume",),
    "shrink": ("shrink",),
}
"""The methods of `Release` for each event that happens while the clients call."""
EVENTS = (*UNDER_LOAD, "reinstall", "restore")


class Release:
    """The chart as it is installed, and what happens to it. The first line of each event's docstring names it."""

    def __init__(self, image: str, before: str | None = None) -> None:
        """With the image of a release `before` that is installed first."""
        self._image = image
        self._chart = (history.ROOT if before is None else history.release().source) / CHART
        self._backup = ""
        self._nodes, self._partitions = 3, 1
        self._values = [*_of(before or image), "resources.requests.cpu=50m"]

    def install(self) -> None:
        if self._chart == history.ROOT / CHART:
            self.change("install")
            return
        # The certificate job of 0.8.0 refuses a Kubernetes whose CA has no key usage extension.
        _sign_certificates(self._image)
        self.change("install", flags=["--no-hooks"])

    def change(self, command: str, *values: str, flags: Sequence[str] = ()) -> None:
        """Installs or upgrades it, with these values besides those before, and waits until it is ready."""
        self._values += values
        helm(command, str(self._chart), *flags, *(f"--set={value}" for value in self._values))

    def uninstall(self) -> None:
        """Leaves the volumes."""
        helm("uninstall")

    def kill_the_leader(self) -> None:
        """the leader's pod killed"""
        before, gone = uids(), leader()
        kubectl("delete", "pod", gone, "--grace-period=0", "--force")
        self._wait_until_back(before)

    def evict(self) -> None:
        """the leader's pod evicted, and a second one refused meanwhile"""
        before, gone = uids(), leader()
        _evict(gone)
        wait_until(lambda: not all(map(is_ready, nodes())), "it ends")
        other = next(node for node in map(name, nodes()) if node != gone)
        try:
            _evict(other)
        except RuntimeError as refusal:
            assert "disruption budget" in str(refusal), refusal
        else:
            raise AssertionError("two pods were evicted at once")
        self._wait_until_back(before)

    def _wait_until_back(self, before: frozenset[str]) -> None:
        """Waits until one of the pods `before` is gone, and its successor is ready."""
        wait_until(lambda: len(uids() & before) == self._nodes - 1, "it is gone")
        all_ready(self._nodes)

    def roll_out(self) -> None:
        """every pod replaced, one after the other, under another user id"""
        before = uids()
        ids = [f"podSecurityContext.{field}={ARBITRARY_ID}" for field in ("runAsUser", "fsGroup")]
        self.change("upgrade", *ids)
        all_ready(self._nodes, but=before)

    def upgrade_one(self) -> None:
        """one pod upgraded from the previous release"""
        _hold_back(2)
        self._upgrade(replaced=1)

    def go_back(self) -> None:
        """that pod rolled back"""
        before = uids()
        helm("rollback")
        _wait_until_replaced(before, 1)

    def upgrade(self) -> None:
        """upgraded from the previous release, pod after pod"""
        _hold_back(0)
        self._upgrade(replaced=3)

    def _upgrade(self, replaced: int) -> None:
        before, self._chart = uids(), history.ROOT / CHART
        self.change("upgrade", *_of(self._image))
        _wait_until_replaced(before, replaced)

    def scale(self) -> None:
        """from three nodes to five"""
        self.change("upgrade", "replicaCount=5")
        self._nodes = 5
        all_ready(5)

    def split_once(self) -> None:
        """from one partition to two"""
        _type_step(0)
        self._values.append(f"partitions={PARTITIONS}")

    def restart(self) -> None:
        """every pod restarted after that split"""
        before = uids()
        _type_step(1)
        all_ready(self._nodes, but=before)

    def split_again(self) -> None:
        """from two partitions to four"""
        _type_step(2)
        self._partitions = PARTITIONS

    def rebalance(self) -> None:
        """the replicas rebalanced"""
        print(_type_step(3), flush=True)
        self.check_replicas()
        logs = "".join(kubectl("logs", name(node)) for node in nodes())
        assert restarts() == 0 and "a partition's process has ended" not in logs, described()

    def check_replicas(self) -> None:
        """Asserts that partition 0 runs on all nodes, and each other one on three, and that all nodes hold some."""
        found, names = status(), [f"{NAME}-{number}" for number in range(self._nodes)]
        assert [member["node"] for member in found["members"]] == names, found
        if self._partitions > 1:
            first, *others = (
                [replica["node"] for replica in partition["replicas"] if replica["role"] != "unreachable"]
                for partition in found["partitions"]
            )
            assert first == names and list(map(len, others)) == [3] * (self._partitions - 1), found
            assert set().union(*others) == set(names), found

    def lose_a_volume(self) -> None:
        """a volume lost with its pod"""
        before = uids()
        kubectl("delete", "persistentvolumeclaim", f"data-{NAME}-0", "--wait=false")
        kubectl("delete", "pod", f"{NAME}-0", "--grace-period=0", "--force")
        self._wait_until_back(before)
        self.check_replicas()

    def shrink(self) -> None:
        """from five nodes to three"""
        self.change("upgrade", "replicaCount=3")
        wait_until(lambda: len(nodes()) == 3, "two pods are gone")
        self._nodes = 3
        all_ready(3)
        self.check_replicas()

    def back_up(self) -> None:
        """Takes a backup and lists it, with the commands in the chart's README."""
        kubectl("apply", "--filename", "-", given=json.dumps(BACKUPS))
        self.change("upgrade", "backup.schedule=@yearly", "backup.volume.persistentVolumeClaim.claimName=backups")
        outputs = map(readme.run, readme.blocks("Single backups"))
        taken, listed = (re.findall(r"^konik-\w+\.backup", said, re.MULTILINE) for said in outputs)
        assert len(taken) == 1 and listed == taken, (taken, listed)
        self._backup = taken[0]

    def restore(self) -> None:
        """Restores the backup into a new cluster, after the chart has refused to do so over the old volumes."""
        self.uninstall()
        try:
            self.change("install", f"restore.name={self._backup}")
        except RuntimeError as refusal:
            assert "a restore never overwrites data" in str(refusal), refusal
        else:
            raise AssertionError("a restore over kept volumes was reported as a success")
        kubectl("delete", "persistentvolumeclaims", "--selector", f"app.kubernetes.io/instance={NAME}")
        self.change("install", "clusterId=restored")
        before = uids()
        self.change("upgrade", "restore.name=")
        all_ready(self._nodes, but=before)
        self.check_replicas()


def _sign_certificates(image: str) -> None:
    """Runs the certificate job of today's chart, without installing the chart."""
    command = ["helm", "template", NAME, str(history.ROOT / CHART), "--namespace", NAMESPACE]
    command += ["--show-only=templates/certificates-signed-here.yaml", *(f"--set={value}" for value in _of(image))]
    hooks = [found for found in yaml.safe_load_all(subprocess.check_output(command)) if found["kind"] != "CronJob"]
    kubectl("create", "--filename", "-", given=yaml.safe_dump_all(hooks))
    kubectl("wait", "--for=condition=Complete", f"job/{NAME}-certificates", f"--timeout={SECONDS_MAX}s")


def _type_step(number: int) -> str:
    """Runs one of the steps that take a cluster from one partition to four, and returns its output."""
    return readme.run(readme.blocks("Partitions")[number])


def _hold_back(pods: int) -> None:
    """Keeps a rolling update from replacing the first so many pods."""
    patch = {"spec": {"updateStrategy": {"rollingUpdate": {"partition": pods}}}}
    kubectl("patch", "statefulset", NAME, "--patch", json.dumps(patch))


def _wait_until_replaced(before: frozenset[str], pods: int) -> None:
    wait_until(lambda: len(uids() - before) == pods, f"{pods} pods are replaced")
    all_ready(3)


def _of(image: str) -> list[str]:
    """The values that name it."""
    repository, _, tag = image.rpartition(":")
    return [f"image.repository={repository}", f"image.tag={tag}"]


def helm(command: str, *arguments: str) -> None:
    """Does that to the release, and waits until it is done."""
    line = ["helm", command, NAME, *arguments, "--namespace", NAMESPACE, "--wait", "--timeout", "5m"]
    done = subprocess.run(line, capture_output=True, text=True)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(line)}: {done.stderr}\n{described()}")


def _evict(pod: str) -> None:
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod, "namespace": NAMESPACE}}
    path = f"/api/v1/namespaces/{NAMESPACE}/pods/{pod}/eviction"
    kubectl("create", "--raw", path, "--filename", "-", given=json.dumps(eviction))


def travel(image: str, before: str | None, events: Sequence[str]) -> tuple[list[str], bool]:
    """Goes all the way; the table of it, and whether all was well. Raises if a pod does not come back."""
    release, table = Release(image, before), Table(**{CLIENT: "longest run, worker outside"})
    table.without_calls("installed", release.install)
    watch, clients = Watch(), in_a_pod(image)
    outside = Outside(clients.calls)
    try:
        outside.wait_for_a_run()
        assert outside.unreachable_members() == []
        for event in events:
            for method in UNDER_LOAD.get(event, ()):
                table.under_calls(getattr(release, method), clients, watch.was_gone, outside.wait_for_a_run)
        clients.ask("stop")
        duplicates = outside.duplicates()
    finally:
        outside.stop()
        watch.stop()
    if "reinstall" in events:
        release.uninstall()
        table.without_calls("uninstalled, and installed again on its volumes", release.install)
    if "restore" in events:
        table.without_calls("backed up", release.back_up)
        table.without_calls("restored into a new cluster on empty volumes", release.restore)
    is_well = table.end(clients)
    duplicated = f"Runs, tasks or attempts duplicated: {len(duplicates):,}."
    return [*table.rows, duplicated, *duplicates], is_well and not duplicates


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--image", required=True, help="REPOSITORY:TAG")
    parser.add_argument("--before", metavar="IMAGE", help="of the last release, to upgrade from")
    parser.add_argument("--events", nargs="+", choices=EVENTS, help="by default all, in this order")
    parser.add_argument("--write", action="store_true", help="the table goes into docs/reliability.md")
    arguments = parser.parse_args()
    if not os.environ.get("KUBECONFIG"):
        parser.error("KUBECONFIG names no cluster")
    events = arguments.events or [event for event in EVENTS if event != "upgrade" or arguments.before]
    if "upgrade" in events[1:] or (events[0] == "upgrade") != bool(arguments.before):
        parser.error("--before and the event `upgrade` need each other, and that event must be the first")
    if arguments.events and arguments.write:
        parser.error("--write needs the whole journey: omit --events")
    with namespace():
        rows, is_well = travel(arguments.image, arguments.before, events)
        print(*rows, sep="\n", flush=True)
        if arguments.write:
            report.write("make kubernetes", rows)
    sys.exit(0 if is_well else 1)


if __name__ == "__main__":
    main()
