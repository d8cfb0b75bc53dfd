"""A class's verdict on real nodes: workers and leaders that die, repeated requests, and the runbook for no worker."""

import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import httpx
import pytest

from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import SyncClient
from tests.polling import eventually
from tests.processes.health import health
from tests.processes.partitioned import PartitionedCluster
from tests.processes.validating_worker import occupy, place, take
from tests.workflows.webhooks.signatures import SECRET, standard

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
SECONDS_MAX = 40


class Shop:
    """The workers and the senders of one test."""

    def __init__(self, cluster, client, directory, stack):
        self.cluster = cluster
        self.client = client
        self.directory = directory
        self._stack = stack
        self._earlier = self._run_ids()

    def worker(self, only_at=None, is_revised=False):
        arguments = [only_at.client, "--behind-proxy"] if only_at else [",".join(self.cluster.addresses)]
        arguments += ["--revised"] * is_revised
        command = [sys.executable, "-m", "tests.processes.validating_worker", *arguments]
        process = subprocess.Popen(command, cwd=self.directory, env=os.environ | {"PYTHONPATH": str(ROOT)})
        self._stack.enter_context(process)
        self._stack.callback(process.kill)
        return process

    def ready_worker(self, only_at=None):
        process = self.worker(only_at)
        self.until_answered(process, only_at or self.cluster.running[0])
        return process

    def until_answered(self, worker, node):
        def has_answered():
            return self.post(node, "wrong").status_code == 400 and self.seen_by("wrong")[-1] == worker.pid

        eventually(has_answered, "the worker answers")

    def post(self, node, note, key=None, text=""):
        url = f"http://{self.cluster.http[node.name]}/v1/workflows/place?wait=20"
        headers = {} if key is None else {"Idempotency-Key": key}
        return httpx.post(url, json={"order": {"note": note, "text": text}}, headers=headers, timeout=SECONDS_MAX)

    def held(self, node, note, key=None):
        """Returns the future response to a request whose validator has started, and waits for `release`."""
        (self.directory / f"{note}.hold").touch()
        response = self._stack.enter_context(ThreadPoolExecutor()).submit(self.post, node, note, key)
        eventually(lambda: self.seen_by(note), "the validator runs")
        return response

    def release(self, note):
        (self.directory / f"{note}.hold").unlink()

    def seen_by(self, note):
        file = self.directory / f"{note}.seen"
        return [int(line) for line in file.read_text().split()] if file.exists() else []

    def new_runs(self):
        return self._run_ids() - self._earlier

    def _run_ids(self):
        return {run.id for run in self.client.runs(place)}

    def missing(self):
        problems = health(self.cluster.addresses).problems
        return [problem.message for problem in problems if problem.kind == "validator-missing"]


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with PartitionedCluster(tmp_path_factory.mktemp("nodes"), partitions=1, has_public=True) as cluster:
        cluster.webhook_secrets.mkdir(exist_ok=True)
        (cluster.webhook_secrets / "default.shop").write_text(SECRET)
        cluster.bootstrap()
        with SyncClient(cluster.addresses) as client:
            client.deploy(place, take)
        yield cluster


@pytest.fixture
def store(nodes, tmp_path):
    nodes.start()
    with SyncClient(nodes.addresses) as client, ExitStack() as stack:
        yield Shop(nodes, client, tmp_path, stack)


def test_without_a_worker_nothing_is_accepted_until_one_starts(store):
    node = store.cluster.followers()[0]
    refused = store.post(node, "early", key="early")
    assert (refused.status_code, refused.headers["Retry-After"]) == (503, "5")
    assert "place-validate-input-order" in refused.json()["detail"]
    assert ["place-validate-input-order" in message for message in store.missing()] == [True]
    assert not store.new_runs()

    store.worker()
    eventually(lambda: not store.missing(), "the problem ends before any value comes")
    assert store.post(node, "early", key="early").json()["result"].startswith("early:")
    assert len(store.new_runs()) == 1


def test_another_worker_answers_for_one_that_is_killed_in_a_check(store):
    node = store.cluster.followers()[0]
    killed = store.ready_worker(only_at=node)
    response = store.held(node, "kept")
    other = store.worker()
    store.until_answered(other, node)
    killed.kill()
    killed.wait()
    store.release("kept")

    assert response.result().json()["result"].startswith("kept:")
    assert store.seen_by("kept") == [killed.pid, other.pid]
    assert len(store.new_runs()) == 1


def test_a_leader_that_dies_between_the_question_and_the_command_loses_and_doubles_nothing(store):
    store.ready_worker()
    leader = store.cluster.leader()
    follower = store.cluster.followers()[0]
    at_follower = store.held(follower, "far")
    at_leader = store.held(leader, "near", key="near")
    leader.kill()
    store.release("far")
    store.release("near")

    assert at_follower.result().json()["result"].startswith("far:")
    assert isinstance(at_leader.exception(), httpx.TransportError)
    assert store.post(follower, "near", key="near").json()["result"].startswith("near:")
    assert len(store.new_runs()) == 2


def test_a_repeated_request_counts_once_although_its_class_builds_another_value(store):
    store.ready_worker()
    first, second, third = store.cluster.nodes
    overtaken = store.held(first, "twice", key="twice")
    concurrent = store.held(second, "twice", key="twice")
    store.release("twice")
    responses = [overtaken.result(), concurrent.result(), store.post(third, "twice", key="twice")]
    assert len({(response.json()["id"], response.json()["result"]) for response in responses}) == 1
    assert store.post(third, "other", key="twice").status_code == 422
    assert len(store.new_runs()) == 1

    client = store.client.client
    request = RunWfRequest(wf_spec_name="place", variables={"order": {"json_obj": '{"note": "grpc"}'}})
    request_id = store.client.wait_for(client._new_request_id())
    runs = [store.client.wait_for(client._call_once("RunWf", request, WfRun, request_id)) for _ in range(2)]
    assert runs[0].id == runs[1].id
    assert len(store.seen_by("grpc")) == 1
    assert len(store.new_runs()) == 2


def test_a_busy_worker_at_one_node_answers_for_all_nodes(store):
    store.ready_worker(only_at=store.cluster.followers()[0])
    (store.directory / "slot.hold").touch()
    job = store.client.start(occupy, "slot")
    eventually(lambda: store.seen_by("slot"), "the worker's only slot is taken")

    for node in store.cluster.nodes:
        assert store.post(node, "busy").json()["result"].startswith("busy:")
    store.release("slot")
    job.result()


def test_a_value_that_does_not_fit_into_a_command_twice_is_accepted(store):
    store.ready_worker()
    node = store.cluster.followers()[0]
    text = "x" * 8_000_000

    assert store.post(node, "wrong", text=text).status_code == 400
    assert store.post(node, "large", text=text).json()["result"].startswith("large:")


def test_a_job_gets_the_verdict_of_a_worker_that_has_its_revision(store):
    def post(**fields):
        url = f"http://{store.cluster.http['node-1']}/v1/jobs/quote?wait=20"
        return httpx.post(url, json={"order": {"note": "job", **fields}}, timeout=SECONDS_MAX)

    old = store.ready_worker()
    assert post(cents=5).json()["result"] == 0
    new = store.worker(is_revised=True)
    eventually(lambda: post(cents=5).json()["result"] == 5, "jobs get the new revision")
    assert [post(cents=cents).json()["result"] for cents in range(8)] == list(range(8)), "no old class drops a field"

    new.terminate()
    new.wait()
    eventually(lambda: post().json().get("result") == 0, "the old worker serves jobs again")
    assert store.seen_by("job")[-1] == old.pid


def test_deliveries_that_wait_for_a_worker_keep_their_order_through_a_failover_and_a_split(store):
    def deliver(note):
        for key in keys:
            body = json.dumps({"key": key, "order": {"note": note}})
            url = f"http://{cluster.public[cluster.running[-1].name]}/webhooks/default/shop"
            response = httpx.post(url, content=body, headers=standard(body, f"{key}-{note}"), timeout=SECONDS_MAX)
            assert response.status_code == 200, response.text

    cluster = store.cluster
    keys = "abcdef"
    deliver("first")
    deliver("wrong")
    cluster.leader().kill()
    deliver("second")
    cluster.start()
    split = [sys.executable, "-m", "konik.sdk.cli", "partition", "split", "0", "--yes"]
    subprocess.run(split, env=os.environ | {"KONIK_SERVERS": ",".join(cluster.addresses)}, check=True)
    eventually(lambda: len(cluster.replicas()) == 2, "the cluster has two partitions")
    cluster.whole()
    deliver("first")  # The provider repeats it.
    deliver("third")

    store.worker()
    for run in [store.client.start(take, key, 3) for key in keys]:
        assert [note.partition(":")[0] for note in run.result(timeout=SECONDS_MAX)] == ["first", "second", "third"]
    assert [(incident.workflow, incident.runs) for incident in store.client.incidents()] == [
        ("webhook:shop", len(keys))
    ]
