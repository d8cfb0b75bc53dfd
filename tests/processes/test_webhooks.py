"""The guide to webhooks and the runbook for a missing secret, on real nodes that fail over and split."""

import json
import os
import re
import runpy
import subprocess
import sys
from pathlib import Path

import httpx
import pytest

from konik.sdk import SyncClient
from tests.polling import eventually
from tests.processes.health import health
from tests.processes.server_processes import Cluster
from tests.workflows.webhooks.signatures import SECRET, standard

pytestmark = pytest.mark.slow

GUIDE = (Path(__file__).parents[2] / "docs" / "guides" / "webhooks.md").read_text()


def test_a_delivery_arrives_once_through_a_failover_and_a_split(tmp_path):
    def shell(script):
        path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        environment = os.environ | {"KONIK_SERVERS": ",".join(cluster.addresses), "PATH": path}
        done = subprocess.run(
            ["sh", "-ec", script], cwd=tmp_path, env=environment, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def post(node, order):
        body = json.dumps({"type": "paid", "data": {"order": order, "cents": 7}})
        url = f"http://{cluster.public[node.name]}/webhooks/default/bank"
        return httpx.post(url, content=body, headers=standard(body, order), timeout=30)

    def secret_problems():
        return [problem.message for problem in health(cluster.addresses).problems if problem.kind == "webhook-secret"]

    code, commands = re.findall(r"^```\w+\n(.*?)^```$", GUIDE, re.MULTILINE | re.DOTALL)
    (tmp_path / "shop.py").write_text(code)
    with Cluster(tmp_path / "nodes", 3, has_public=True) as cluster:
        cluster.bootstrap()
        printed = shell(commands)
        assert f"http://{cluster.public['node-1']}/webhooks/default/bank" in printed
        assert printed.endswith("waiting\n")
        leader = cluster.leader()
        follower = cluster.followers()[0]
        assert post(follower, "b").status_code == 503
        assert ["default.bank is missing or empty" in message for message in secret_problems()] == [True] * 3
        cluster.webhook_secrets.mkdir(exist_ok=True)
        (cluster.webhook_secrets / "default.bank").write_text(f"{SECRET}\n")
        eventually(lambda: not secret_problems(), "the problem ends without a restart")

        assert post(leader, "b").json()["repeated"] is False
        leader.kill()
        assert post(follower, "b").json()["repeated"] is True
        cluster.start()
        shell("konik partition split 0 --yes")
        eventually(lambda: len(cluster.replicas()) == 2, "the cluster has two partitions")
        assert [post(follower, order).json()["repeated"] for order in "bcdefb"] == [True, *[False] * 4, True]
        with SyncClient(cluster.addresses) as client:
            runs = [client.start(runpy.run_path(str(tmp_path / "shop.py"))["buy"], order) for order in "abcdef"]
            assert [run.result() for run in runs] == [500, *[7] * 5]
            assert client.incidents() == []
        assert secret_problems() == []
        stored = (file.read_bytes() for file in (tmp_path / "nodes").glob("node-*.log"))
        assert not any(SECRET[6:].encode() in content for content in stored)
