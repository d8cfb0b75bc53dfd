"""The programs that the chart runs in its pods, here against real nodes on this machine."""

import asyncio
import os
import runpy
import subprocess
from types import SimpleNamespace

import pytest

from konik.cluster.data_directory import has_data_directory
from konik.cluster.peers import removal
from tests.kubernetes.chart import BACKUP, FILES, restore
from tests.processes.server_processes import Cluster
from tests.releases.history import release
from tests.unit.cluster.recovery.backup_making import backup_of, state

OTHER = "konik-20260102T000000000000Z.backup"
NOBODY = "127.0.0.1:1"


@pytest.fixture
def volume(tmp_path):
    (tmp_path / "volume" / "data").mkdir(parents=True)
    return tmp_path / "volume"


@pytest.mark.parametrize(("removed_from", "rejoins"), [(None, False), ("earlier", False), ("new", True), ("", True)])
def test_a_new_pod_gives_up_only_a_directory_that_was_removed_from_this_cluster(volume, removed_from, rejoins):
    for name in ("log.lmdb", "state.lmdb", "audit.lmdb"):
        (volume / "data" / name).mkdir()
    if removed_from is not None:
        (volume / "data" / removal.MARKER).write_text(removed_from)
    kept = rejoin(volume)
    assert (kept.name != "data", len(list(kept.glob("*.lmdb")))) == (rejoins, 1 if rejoins else 3)


def test_a_new_pod_keeps_the_replicas_that_a_recovery_has_set_aside(volume):
    for replica in ("1", "12", "1.superseded-0a1b2c3d"):
        (volume / "data" / "partitions" / replica / "log.lmdb").mkdir(parents=True)
    (volume / "data" / removal.MARKER).write_text("new")
    assert [log.parent.name for log in rejoin(volume).rglob("log.lmdb")] == ["1.superseded-0a1b2c3d"]


def rejoin(volume):
    """Runs the init container, and returns the only directory on the volume."""
    settings = {"PATH": os.environ["PATH"], "KONIK_CLUSTER_ID": "new", "KONIK_DATA_DIR": str(volume / "data")}
    subprocess.run(["sh", "-ec", (FILES / "rejoin.sh").read_text()], env=settings, check=True)
    [kept] = volume.iterdir()
    return kept


def test_a_restore_over_other_data_fails_and_changes_nothing(volume):
    (volume / "data" / "log.lmdb").write_text("precious")
    refused = restore(volume)
    assert refused.returncode == 1 and "remove restore.name" in refused.stderr
    assert [path.name for path in volume.rglob("*")] == ["data", "log.lmdb"]


@pytest.mark.slow
def test_an_interrupted_restore_is_repeated_and_a_finished_one_is_not(volume):
    backup = backup_of(state(volume.parent), volume.parent / BACKUP)
    (volume / "data.restoring" / "data").mkdir(parents=True)
    (volume / "data.restoring" / "backup.part").touch()
    done = restore(volume)
    assert done.returncode == 0, done.stderr
    assert has_data_directory(volume / "data") and [path.name for path in volume.iterdir()] == ["data"]
    backup.unlink()
    assert restore(volume).returncode == 0, "a pod that restarts needs no backup"
    assert restore(volume, OTHER).returncode == 1


@pytest.fixture
def script():
    """The globals of scale_down.py."""
    return runpy.run_path(str(FILES / "scale_down.py"))["main"].__globals__


def test_a_cluster_that_does_not_answer_can_be_upgraded_but_not_scaled_down(script):
    script["_count_members"] = lambda address: None
    script["main"]("1", f"a={NOBODY}")
    with pytest.raises(SystemExit, match="Refusing to scale down to 1: the members are unknown"):
        script["main"]("1", f"a={NOBODY}", f"b={NOBODY}")


def test_no_pods_are_fine_unless_no_name_resolves_at_all(script):
    script["_resolves"] = lambda address: address == script["ALWAYS_RESOLVES"]
    script["main"]("1", f"a={NOBODY}")
    script["_resolves"] = lambda address: False
    with pytest.raises(SystemExit, match="DNS does not work"):
        script["main"]("1", f"a={NOBODY}")


@pytest.mark.slow
def test_the_scale_down_job_loads_in_the_image_of_the_previous_release(tmp_path):
    load = f"import runpy; runpy.run_path({str(FILES / 'scale_down.py')!r})"
    subprocess.run([release().python, "-c", load], cwd=tmp_path, check=True)


@pytest.mark.slow
def test_surplus_members_are_removed_or_else_scaling_down_is_refused(script, tmp_path):
    with Cluster(tmp_path) as cluster:
        cluster.bootstrap()
        staying = cluster.followers()[0]
        script["HTTP_PORT"] = int(cluster.http[staying.name].rpartition(":")[2])
        without_access = {staying.name: NOBODY}
        with pytest.raises(script["Unsafe"], match="still has 3 members"):
            asyncio.run(script["scale_down"]([staying.name], without_access))
        asyncio.run(script["scale_down"]([staying.name], {node.name: node.client for node in cluster.nodes}))
        assert [member.node for member in staying.status().members] == [staying.name]
        asyncio.run(script["scale_down"]([staying.name], without_access))


def test_surplus_members_are_emptied_together_and_the_leader_is_removed_last(script):
    steps = []

    async def cluster_status(client):
        return SimpleNamespace(leader="d", members=[SimpleNamespace(node=node) for node in "abcd"])

    async def remove_member(client, node, timeout_s):
        steps.append(f"{node} starts")
        await asyncio.sleep(0)
        steps.append(f"{node} ends")

    script.update(cluster_status=cluster_status, remove_member=remove_member)
    asyncio.run(script["scale_down"](["a"], {"a": NOBODY}))
    assert steps == ["b starts", "c starts", "b ends", "c ends", "d starts", "d ends"]
