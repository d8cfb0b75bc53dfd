"""What Prometheus gets to read."""

import pytest
from prometheus_client import generate_latest
from prometheus_client.parser import text_string_to_metric_families

from konik.api.pb.forks_pb2 import BeginSplit
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.splits_pb2 import Split
from konik.cluster.clock import SystemClock
from konik.cluster.config import load
from konik.cluster.data_directory import make_data_directory
from konik.cluster.histogram import distribution, new_histogram
from konik.cluster.operations.certificates import Expiry
from konik.cluster.replica.backlog_metrics import BacklogMetrics
from konik.cluster.replica.metrics import Measurements
from konik.cluster.replica.replica import Replica
from konik.server.telemetry.metrics import FIGURES, Calls, NodeCollector, registry
from tests.unit.cluster.partitions import forking


def collector(figures):
    return NodeCollector("n1", Measurements(figures, {}))


def samples(text):
    found = {}
    for family in text_string_to_metric_families(text):
        for sample in family.samples:
            found[sample.name, tuple(sorted(sample.labels.items()))] = sample.value
    return found


def test_every_figure_is_exported_with_its_description_and_the_node():
    text = generate_latest(registry(collector(dict.fromkeys(FIGURES, 3.0)))).decode()
    found = samples(text)
    for name, description in FIGURES.items():
        assert found[f"konik_{name}", (("node", "n1"),)] == 3.0
        assert description in text


@pytest.mark.asyncio
async def test_every_figure_of_a_node_is_described_and_none_that_it_does_not_have(tmp_path, unused_tcp_port):
    address = {"peer": f"127.0.0.1:{unused_tcp_port}", "client": "127.0.0.1:2"}
    config = load(cluster_id="c", node="n1", data_dir=tmp_path / "data", members={"n1": address})
    make_data_directory(config)
    node = Replica(config, fatal=pytest.fail)
    await node.start()
    try:
        backlogs = await BacklogMetrics(lambda: node.store, SystemClock()).measure()
        labelled = {**node.metrics.labelled(), **backlogs, **Expiry(config).figures()}
        of_the_gateway = {"partitions", "replica_up", "problem", "health_nodes_answered"}
        of_the_gateway |= {"backup_restorable_timestamp_seconds", "backup_reported_timestamp_seconds", "backup_failed"}
        assert node.metrics().keys() | labelled.keys() | of_the_gateway == FIGURES.keys()
    finally:
        await node.close()


@pytest.mark.asyncio
async def test_the_phase_of_a_split_is_shown_while_it_runs(tmp_path, unused_tcp_port):
    async with forking.Parent(forking.settings(tmp_path / "data", unused_tcp_port), pytest.fail) as parent:
        shown = [parent.node.metrics()["split_phase"]]
        await parent.call("PutTaskDef", PutTaskDefRequest(name="waits-for-the-leader"))
        await parent.internal("konik.BeginSplit", BeginSplit(voters=["n1"]))
        for phase in (Split.PREPARING, Split.STARTING, Split.CLEANING, Split.DONE):
            await parent.internal("konik.RecordSplit", Split(id=1, phase=phase))
            shown.append(parent.node.metrics()["split_phase"])
    assert shown == [0, 1, 2, 3, 0]


@pytest.mark.asyncio
async def test_the_progress_of_a_transfer_is_shown_while_it_runs(tmp_path, unused_tcp_port):
    async with forking.Parent(forking.settings(tmp_path / "data", unused_tcp_port), pytest.fail) as parent:

        def shown():
            measurements = Measurements({}, parent.node.metrics.labelled())
            found = samples(generate_latest(registry(NodeCollector("n1", measurements))).decode())
            labels = ("node", "n1"), ("peer", "n2"), ("phase", "sending"), ("purpose", "snapshot")
            return found.get(("konik_transfer_done_bytes", labels)), found.get(("konik_transfer_size_bytes", labels))

        transfer = parent.node.store.copies.start("snapshot", "sending", 1000, "n2")
        transfer.advance(300)
        assert shown() == (300, 1000)
        transfer.finish()
        assert shown() == (None, None)


def test_a_distribution_is_exported_as_a_histogram():
    spread = new_histogram((1.0, 2.0))
    for value in (0.5, 2.0, 7.0):
        spread.observe(value)
    found = samples(generate_latest(registry(collector({"sync_seconds": distribution(spread)}))).decode())
    node = ("node", "n1")
    assert [found["konik_sync_seconds_bucket", (("le", bound), node)] for bound in ("1.0", "2.0", "+Inf")] == [1, 2, 3]
    assert (found["konik_sync_seconds_count", (node,)], found["konik_sync_seconds_sum", (node,)]) == (3, 9.5)


def test_a_figure_without_a_description_does_not_cost_the_others():
    found = samples(generate_latest(registry(collector({"novel": 1.0, "term": 2.0}))).decode())
    assert found["konik_novel", (("node", "n1"),)] == 1.0
    assert found["konik_term", (("node", "n1"),)] == 2.0


def test_calls_are_counted_by_status_and_timed_in_cumulative_buckets():
    calls = Calls()
    for status, seconds in (("OK", 0.0004), ("OK", 0.003), ("NOT_FOUND", 99.0)):
        calls.observe("RunWf", status, seconds)
    families = {family.name: family for family in calls.collect()}
    counts = {sample.labels["status"]: sample.value for sample in families["konik_rpcs"].samples}
    assert counts == {"OK": 2, "NOT_FOUND": 1}
    buckets = {s.labels["le"]: s.value for s in families["konik_rpc_seconds"].samples if s.name.endswith("_bucket")}
    assert (buckets["0.0005"], buckets["0.005"], buckets["15.0"], buckets["+Inf"]) == (1, 2, 2, 3)
