"""Workers over plain JSON on real nodes. tests/workflows/json_routes/test_workers.py has their rules."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from konik.sdk import Limit, SyncClient, task, workflow
from tests.processes.http_calls import post
from tests.processes.partitioned import PartitionedCluster
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

one_at_a_time = Limit("one-at-a-time", concurrent=1)


@task(queue="eu", limit=one_at_a_time)
def double(number: int) -> int: ...


@workflow
def doubled(number: int) -> int:
    return double(number)


@pytest.mark.parametrize("partitions", [1, 2])
def test_a_claim_waits_for_its_queue_and_its_limit_and_any_node_takes_the_report(tmp_path, partitions):
    with (
        PartitionedCluster(tmp_path, 3, partitions=partitions) as cluster,
        SyncClient(cluster.bootstrap().addresses) as client,
    ):
        one, other, _ = cluster.http.values()
        client.deploy(doubled)
        assert post(one, "/v1/tasks/doubel/claim", b"").status == 404
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(post, one, "/v1/tasks/double/claim?queue=eu&wait=60", b"")
            runs = [client.start(doubled, number) for number in (1, 2)]
            call = waiting.result().json
        for queue in ("eu", "default"):
            assert post(other, f"/v1/tasks/double/claim?queue={queue}&wait=1", b"").status == 204
        for is_last in False, True:
            path, result = f"/v1/tasks/double/{call['id']}", str(2 * call["inputs"]["number"]).encode()
            assert post(other, f"{path}/heartbeat", b"").json == {"is_cancelled": False}
            assert [post(each, f"{path}/result", result).status for each in (other, one)] == [204, 204]
            call = is_last or post(other, "/v1/tasks/double/claim?queue=eu", b"").json
        assert [each.result(timeout=60) for each in runs] == [2, 4]


def test_a_claim_gets_the_calls_of_every_signature(tmp_path):
    @task(name="quote")
    def old_quote(grams: int) -> int: ...

    @task(name="quote")
    def new_quote(grams: int, is_express: bool = False) -> int: ...

    @workflow(name="ship")
    def old_ship() -> int:
        return old_quote(1)

    @workflow(name="ship")
    def new_ship() -> int:
        return new_quote(2, True)

    with Cluster(tmp_path, 1) as cluster, SyncClient(cluster.bootstrap().addresses) as client:
        (node,) = cluster.http.values()
        for version in old_ship, new_ship:
            client.deploy(version, force=True)
            client.start(version)
        claimed = [post(node, "/v1/tasks/quote/claim", b"").json["inputs"] for _ in range(2)]
        assert claimed == [{"grams": 1}, {"grams": 2, "is_express": True}]
