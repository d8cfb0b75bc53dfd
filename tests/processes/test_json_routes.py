"""The JSON routes on real nodes. tests/workflows/json_routes/ has their rules."""

import json
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module

import pytest

from konik.sdk import SyncClient
from tests.polling import eventually
from tests.processes.documents import code_of_http_guide
from tests.processes.http_calls import post
from tests.workflows.json_routes.shop import cart

pytestmark = pytest.mark.slow


def test_the_commands_of_the_guide_work(cluster, tmp_path, monkeypatch):
    (tmp_path / "quotes_of_the_guide.py").write_text(code_of_http_guide("python"))
    monkeypatch.syspath_prepend(tmp_path)
    with SyncClient(cluster.addresses) as client:
        client.deploy(import_module("quotes_of_the_guide").quote)
    commands = (
        code_of_http_guide("sh").replace("localhost:4023", cluster.http[cluster.followers()[0].name]).splitlines()
    )
    first, *_, last = (subprocess.check_output(shlex.split(each)) for each in commands)
    assert (json.loads(first)["result"], json.loads(last)["result"]) == ("39.80", "1800")


def test_a_key_holds_on_every_node_and_through_a_failover_and_a_wait_ends_with_its_run(cluster):
    def call(node, path, body=b""):
        def answered():
            answer = post(cluster.http[node.name], path, body, {"Idempotency-Key": "k"})
            return answer if answer.status < 503 else None

        return eventually(answered, "an answer", 60)

    with SyncClient(cluster.addresses) as client, ThreadPoolExecutor() as pool:
        client.deploy(cart)
        (id,) = {each.json["id"] for each in pool.map(lambda node: call(node, "/v1/workflows/cart"), cluster.nodes)}
        leader, (one, other) = cluster.leader(), cluster.followers()
        waiting = pool.submit(call, one, "/v1/workflows/cart?wait=60")
        assert call(other, "/v1/workflows/cart?wait=1").json == {"id": id, "status": "running"}
        assert call(leader, f"/v1/runs/{id}/events/added", b"5.00").status == 204
        leader.kill()
        assert call(other, f"/v1/runs/{id}/events/added", b"5.00").status == 204
        assert call(other, "/v1/workflows/cart", {"key": "other"}).status == 422
        assert call(other, "/v1/events/paid/k", {"unit_price": 1}).status == 204
        assert waiting.result().json == {"id": id, "status": "completed", "result": "4.00"}
