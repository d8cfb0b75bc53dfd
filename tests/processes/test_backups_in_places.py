"""`konik backups`: a drill with a directory and with an object store, from the backup to a new cluster."""

import json
import os
import re
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import boto3
import pytest
from littlehorse.model import SearchTaskDefRequest
from moto.server import ThreadedMotoServer

from konik.sdk.admin.encryption import is_encrypted
from tests.polling import eventually
from tests.processes.fork_server import run_konik
from tests.processes.published_client import PublishedClient
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

KEYS = {
    "AWS_ACCESS_KEY_ID": "key",
    "AWS_SECRET_ACCESS_KEY": "secret",
    "AWS_REGION": "us-east-1",
    "AWS_ALLOW_HTTP": "true",
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("nodes"), size=1) as cluster:
        yield cluster.bootstrap()


@pytest.fixture
def bucket() -> Iterator[dict[str, str]]:
    """The variables by which an object store with a bucket `backups` is reached."""
    server = ThreadedMotoServer("127.0.0.1", port=0, verbose=False)
    server.start()
    host, port = server.get_host_and_port()
    url = f"http://127.0.0.1:{port}"
    own = {"aws_access_key_id": "key", "aws_secret_access_key": "secret", "region_name": "us-east-1"}
    boto3.client("s3", endpoint_url=url, **own).create_bucket(Bucket="backups")
    yield KEYS | {"AWS_ENDPOINT_URL": url, "AWS_ALLOW_HTTP": "true"}
    server.stop()


def konik(*arguments: object, **variables: str) -> subprocess.CompletedProcess[str]:
    return run_konik(*arguments, env=os.environ | variables)


def done(*arguments: object, **variables: str) -> str:
    completed = konik(*arguments, **variables)
    assert completed.returncode == 0, completed.stderr
    return completed.stdout


@pytest.mark.sampled(1)
@pytest.mark.parametrize("kind", (pytest.param("a directory", marks=pytest.mark.slow), "an object store"))
def test_the_latest_backups_are_kept_and_one_of_them_becomes_a_new_cluster(
    kind: str, cluster: Cluster, tmp_path: Path, bucket: dict[str, str]
) -> None:
    place = "s3://backups/of/orders" if kind == "an object store" else str(tmp_path / "backups")
    node = cluster.nodes[0]
    with PublishedClient(node.client) as client:
        client.put_task_def("kept")
    taken = []
    for _ in range(3):
        said = done("backups", "take", place, "--keep", 2, "--server", node.client, **bucket)
        taken.append(said.split(":")[0])
    with urllib.request.urlopen(f"http://{cluster.http[node.name]}/metrics", timeout=5) as metrics:
        [told] = re.findall(r"^konik_last_backup_timestamp_seconds\S* (\S+)$", metrics.read().decode(), re.MULTILINE)
    assert abs(float(told) - time.time()) < 60
    assert done("backups", "list", place, **bucket).split() == taken[1:]
    file = tmp_path / "fetched"
    assert taken[2] in done("backups", "fetch", place, file, **bucket)
    with Cluster(tmp_path / "new", size=1, cluster_id="new") as new:
        done("restore", file, "--config", new.nodes[0].configuration)
        new.start()
        with PublishedClient(new.nodes[0].client) as client:
            assert [found.name for found in client.stub.SearchTaskDef(SearchTaskDefRequest()).results] == ["kept"]


def test_what_is_not_there_is_said(tmp_path: Path, bucket: dict[str, str]) -> None:
    assert "there is no backup in" in konik("backups", "fetch", tmp_path, tmp_path / "file").stderr
    refused = konik("backups", "list", "s3://nowhere/at/all", **bucket)
    assert refused.returncode == 1 and "nowhere" in refused.stderr and "Traceback" not in refused.stderr
    assert "not a valid backup location" in konik("backups", "list", "ftp://somewhere").stderr


def test_the_new_backup_is_kept_even_if_others_have_later_names(cluster: Cluster, tmp_path: Path) -> None:
    done("backup", tmp_path / "konik-29990101T000000000000Z.backup", "--server", cluster.nodes[0].client)
    said = done("backups", "take", tmp_path, "--keep", 1, "--server", cluster.nodes[0].client)
    assert [file.name for file in tmp_path.iterdir()] == [said.split(":")[0]]


def test_an_encrypted_backup_continues_without_a_private_key_and_new_keys_get_a_base(cluster, tmp_path):
    folder, server = tmp_path / "backups", ("--server", cluster.nodes[0].client)
    old, new = (done("backups", "keygen", tmp_path / name).strip() for name in ("old", "new"))
    for key, bases in ((old, 1), (new, 2)):
        command = [sys.executable, "-m", "konik.sdk.cli", "backup", folder, "--follow", "--encrypt-to", key, *server]
        with subprocess.Popen(command) as follower:
            try:
                eventually(lambda n=bases: len(list(folder.glob("base-*.backup"))) == n, "a base is stored", 90)
                with PublishedClient(cluster.nodes[0].client) as client:
                    client.put_task_def("kept")
            finally:
                follower.terminate()
        done("backups", "take", folder, "--keep", 1, *server, KONIK_BACKUP_ENCRYPT_TO=key)
    assert all(map(is_encrypted, folder.iterdir())) and len(list(folder.glob("konik-*"))) == 1
    assert done("backups", "list", folder).count("restorable") == 1, "the log has a gap"
    assert konik("backups", "verify", folder, "--key-file", tmp_path / "old", *server).returncode == 1
    assert done("backups", "verify", folder, "--key-file", tmp_path / "new", *server).count("verified") == 2
    with Cluster(tmp_path / "restored", size=1, cluster_id="new") as restored:
        done("restore", folder, "--config", restored.nodes[0].configuration, "--key-file", tmp_path / "new")


def test_health_names_each_failing_destination_until_it_is_forgotten(cluster: Cluster, tmp_path: Path) -> None:
    node, good, bad = cluster.nodes[0], str(tmp_path / "good"), [str(tmp_path / "file" / each) for each in "ab"]
    server = "--server", node.client
    (tmp_path / "file").touch()
    done("backups", "take", good, *server)
    for place in bad:
        assert konik("backups", "take", place, *server).returncode == 1
    health = "health", "-o", "json", *server
    eventually(lambda: bad[-1] in konik(*health).stdout, "the node's previous report has expired")
    found = json.loads(konik(*health).stdout)
    messages = [each["message"] for each in found["problems"] if each["kind"] == "backup-old"]
    assert all(place in message for place, message in zip(bad, messages, strict=True))
    assert good in [each["destination"] for each in found["backups"] if each["restorable"]]
    with urllib.request.urlopen(f"http://{cluster.http[node.name]}/metrics", timeout=5) as response:
        metrics = response.read().decode()
    assert re.findall(r'konik_backup_failed{destination="(.*?)".* 1.0', metrics) == bad
    assert f'subject="{bad[0]}"' in metrics
    done("backups", "forget", bad[0], *server)
    assert "has no record of" in konik("backups", "forget", bad[0], *server).stderr
