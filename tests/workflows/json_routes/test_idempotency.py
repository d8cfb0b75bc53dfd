"""A request with an Idempotency-Key has its effect once, and one that only shares the key is never dropped silently."""

from datetime import timedelta

from konik.api.pb.internal_pb2 import ConfigureCluster
from konik.api.pb.metadata_requests_pb2 import DeleteWfSpecRequest
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.statemachine.storage import keys
from konik.testing.engine import Engine
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.splitting import Splitting
from tests.workflows.json_routes.harness import Gateway
from tests.workflows.json_routes.shop import cart, echo

ECHO, ORDER = "/v1/workflows/echo", {"order": {"lines": [], "note": "a"}}


def test_a_start_is_repeated_for_a_day_and_its_id_never(kit, http):
    kit.deploy(echo)
    kit.engine.call("konik.ConfigureCluster", ConfigureCluster(random_run_ids=True))
    first = http.post(ECHO, ORDER, key="k").json["id"]
    kit.skip(timedelta(hours=23))
    again = http.post(f"{ECHO}?wait=5", b'{ "order": {"note": "a", "lines": []} }', key="k").json
    assert (again["id"], again["status"], len(kit.runs(echo))) == (first, "completed", 1)
    kit.skip(timedelta(hours=2))
    assert not [key for key in kit.engine.view.pairs if key.startswith(keys.IDEMPOTENCY_KEY)]
    assert http.post(ECHO, ORDER, key="k").json["id"] != first


def test_another_body_is_refused_and_another_caller_or_target_has_its_own_keys(kit, http):
    kit.deploy(echo)
    body = b'{"order": {"lines": [{"unit_price": 0.10000000000000000001}]}}'
    ids = {http.post(target, body, key="k").json["id"] for target in (ECHO, f"{ECHO}?id=a", f"{ECHO}?id=a")}
    for other in (ORDER, body.replace(b"01", b"02"), b"{"):
        assert http.post(ECHO, other, key="k").status == 422
    http.principal = "bob"
    assert len(ids | {http.post(ECHO, ORDER, key="k").json["id"]}) == len(kit.runs(echo)) == 3


def test_a_refusal_does_not_use_the_key_up(kit, http):
    kit.deploy(cart)
    assert http.post("/v1/runs/a/abort", key="k").status == 404
    assert [http.post("/v1/workflows/cart?id=a", {"key": each}, key="k").status for each in (1, "1")] == [400, 202]
    assert http.post("/v1/runs/a/abort", key="k").status == 204


def test_a_repetition_succeeds_when_its_body_no_longer_would(kit, http):
    kit.deploy(echo)
    first = http.post(ECHO, ORDER, key="k")
    kit.engine.call("DeleteWfSpec", DeleteWfSpecRequest(id={"name": "echo"}, force=True))
    assert http.post(ECHO, ORDER, key="k") == first
    assert http.post(ECHO, ORDER, key="other").status == 404
    kit.engine.call("DeleteWfRun", DeleteWfRunRequest(id={"id": first.json["id"]}))
    gone = http.post(f"{ECHO}?wait=1", ORDER, key="k")
    assert gone.status == 404 and gone.json["detail"].startswith("the run has started")


def test_events_and_requests_arrive_once_and_the_keys_keep_no_content(kit, http):
    kit.deploy(cart)
    http.post("/v1/workflows/cart?id=a")
    writes = {"runs/a/events/added": "7.77", "runs/a/requests/quote?wait=1": 0, "events/paid/k": {"unit_price": 1}}
    for path, body in writes.items():
        first, again = (http.post(f"/v1/{path}", body, key="k") for _ in range(2))
        assert first == again and first.status < 300
    assert http.get("/v1/runs/a").json["result"] == "6.77"
    assert not [x for key, x in kit.engine.view.pairs.items() if key.startswith(keys.IDEMPOTENCY_KEY) and b"7.77" in x]


def test_the_id_of_an_event_is_refused_with_other_content(kit, http):
    kit.deploy(cart)
    http.post("/v1/workflows/cart?id=a")
    bodies = {"runs/a/events/added": ["7", "7", "8"], "events/paid/k": [{"unit_price": cents} for cents in (1, 1, 2)]}
    for path, sent in bodies.items():
        assert [http.post(f"/v1/{path}?id=one", body).status for body in sent] == [204, 204, 422]


def test_a_key_finds_its_partition_whatever_the_body():
    cluster = Partitioned(3)
    cluster.partitions[0].put_workflow(lambda thread: thread.sleep(1))
    cluster.deliver()
    http = Gateway(*cluster.partitions)
    ids = {key: http.post("/v1/workflows/wf", {}, key=key).json["id"] for key in "abcdef"}
    assert len(set(map(cluster.home, ids.values()))) > 1
    cluster.fail_over()
    for key, id in ids.items():
        assert http.post("/v1/workflows/wf", {}, key=key).json["id"] == id
        assert http.post("/v1/workflows/wf", {"a": 1}, key=key).status == 422


def test_a_key_outlasts_a_split_and_expires_in_both_halves():
    def started():
        return [Gateway(*cluster.partitions).post("/v1/workflows/wf", key=key).json["id"] for key in "abcdefgh"]

    def stored():
        return [sum(key.startswith(keys.IDEMPOTENCY_KEY) for key in each.view.pairs) for each in cluster.partitions]

    cluster = Partitioned(1)
    cluster.partitions[0].put_workflow(lambda thread: thread.sleep(1))
    before, split = started(), Splitting(cluster.partitions)
    split.fork()
    split.finish()
    assert (started(), stored()) == (before, [8, 8])
    cluster.wait(25 * 3600)
    assert stored() == [0, 0]


def test_a_key_is_refused_and_not_ignored_during_an_upgrade():
    http = Gateway(Engine(active_version=5))
    assert [http.post("/v1/runs/a/abort", key=key).status for key in ("k", None)] == [501, 404]
