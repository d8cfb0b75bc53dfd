"""`konik export kafka` against a real broker, read by a consumer group."""

import difflib
import shutil
import signal
from collections import defaultdict
from collections.abc import Iterator

import pytest
from confluent_kafka.admin import AdminClient, NewTopic
from littlehorse.model import OutputTopicRecord

from konik.sdk.export.kafka import Topics, connect
from konik.sdk.export.kafka_settings import producer_settings
from konik.sdk.export.relay import ExportError
from tests.compat.asking import Server
from tests.compat.deviations import everywhere
from tests.compat.story import Story
from tests.integrations.export import broker, scenario, topics
from tests.integrations.export.broker import Broker
from tests.integrations.export.differences import DIFFERENCES
from tests.integrations.export.exporters import Site, blocks, documented, guide_program
from tests.integrations.export.topics import Consumed
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.thorough

NAME = "warehouse"


@pytest.fixture(scope="module")
def kafka(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Broker]:
    with broker.running(tmp_path_factory.mktemp("kafka")) as running:
        yield running


def consumed(kafka: Broker, site: Site, *keys: str) -> list[Consumed]:
    """Reads the tenant's topics to their end, which is after a record of each of these keys."""
    return topics.consume(kafka.address, f"cluster1_{site.tenant}", lambda found: {*keys} <= {r.key for r in found})


def test_the_topics_are_those_that_littlehorse_writes(kafka, site, tmp_path):
    # With one partition, each call of the scenario has all its consequences before the next one.
    with Cluster(tmp_path / "konik", size=1) as cluster:
        story = Story(Server(cluster.bootstrap().addresses[0]))
        own = {"KONIK_SERVERS": story.server.address, "LHC_TENANT_ID": story.tenant}
        exporter = site.export(*documented("localhost:9092", kafka.address), **own).ready()
        scenario.tell(story)
        prefix = f"cluster1_{story.tenant}"
        found = topics.consume(kafka.address, prefix, topics.has_the_whole_scenario)
        exporter.terminate()
    expected = topics.RECORDING.read_text(encoding="utf-8")
    for difference in DIFFERENCES:
        assert difference.applied(expected) != expected, f"LittleHorse's topics have nothing like: {difference.reason}"
        expected = difference.applied(expected)
    for deviation in everywhere():
        expected = deviation.applied(expected)
    actual = topics.as_text(found, {name: topics.settings_of(kafka.address, name) for name in topics.names(prefix)})
    diff = difflib.unified_diff(expected.splitlines(), actual.splitlines(), "LittleHorse", "Konik", lineterm="", n=1)
    if lines := list(diff):
        pytest.fail("\n".join(lines), pytrace=False)
    assert len({record.payload.DESCRIPTOR.name for record in found}) == 8 + 6
    assert not any(scenario.SECRET.encode() in record.value for record in found)

    execution = [record for record in found if not record.is_metadata]
    assert all(r.timestamp_ms == OutputTopicRecord.FromString(r.value).timestamp.ToMilliseconds() for r in execution)
    order = [record for record in execution if record.key == "order-1"]
    assert order == sorted(order, key=lambda record: record.timestamp_ms)
    assert [record.payload.DESCRIPTOR.name for record in (order[0], order[-1])] == ["WfRun", "WfRun"]
    assert guide_program()["completed_run"](order[-1].value) == "order-1"


def by_key(records) -> dict[str, list[bytes]]:
    """Returns the values of each key in the order of their first arrival."""
    values = defaultdict(dict)
    for key, value in records:
        values[key][value] = None
    return {key: list(found) for key, found in values.items()}


def test_an_exporter_that_is_killed_loses_nothing_and_keeps_the_order(kafka, site):
    site.client.subscribe("witness")
    ids = [f"run-{number}" for number in range(400)]
    exporter = site.export("kafka", NAME, kafka.address).ready()
    site.run(*ids[:50])
    site.catch_up(NAME)

    kafka.process.send_signal(signal.SIGSTOP)
    try:
        site.run(*ids[50:])
        exporter.logs("in flight: 1,000")
        assert site.waiting(NAME) == site.waiting("witness") * 350 // 400  # Only the broker's answer acknowledges.
        exporter.kill()
    finally:
        kafka.process.send_signal(signal.SIGCONT)

    exporter = site.export("kafka", NAME, kafka.address).ready()
    site.catch_up(NAME)
    exporter.terminate()
    witnessed = ((c.root_id, c.record.SerializeToString()) for c in site.client.changes("witness", follow=False))
    assert by_key((record.key, record.value) for record in consumed(kafka, site, *ids)) == by_key(witnessed)


def test_a_refused_record_stops_the_export_and_stays_in_the_subscription(kafka, site):
    admin, topic = AdminClient({"bootstrap.servers": kafka.address}), f"cluster1_{site.tenant}_execution"
    admin.create_topics([NewTopic(topic, 1, config={"max.message.bytes": "100000"})])[topic].result()
    site.client.subscribe(NAME)
    site.run("large", text="x" * 1_040_000)
    exporter = site.export("kafka", NAME, kafka.address)
    assert exporter.exit_code() == 1 and "too large" in exporter.log.splitlines()[-1], exporter.log
    assert topics.settings_of(kafka.address, topic) == "partitions=1, max.message.bytes=100000"
    completed_run = guide_program()["completed_run"]
    assert not any(completed_run(record.value) for record in consumed(kafka, site, "large"))

    site.export("kafka", NAME, kafka.address, "--cluster-id", "other", "--partitions", "3")
    site.catch_up(NAME)
    assert topics.settings_of(kafka.address, f"other_{site.tenant}_execution") == "partitions=3"
    found = topics.consume(kafka.address, f"other_{site.tenant}", lambda found: bool(found))
    assert max(len(record.value) for record in found) > 1_040_000 and completed_run(found[-1].value) == "large"


def test_a_gap_stops_the_export_until_it_is_accepted(kafka, site):
    site.client.subscribe(NAME, max_bytes=4096)
    site.run("first")
    site.run(*(f"run-{number}" for number in range(40)))
    site.run("last")
    for _ in range(2):  # A restart does not pass it.
        exporter = site.export("kafka", NAME, kafka.address)
        assert exporter.exit_code() == 1 and "add --skip-gaps" in exporter.log
    site.export("kafka", NAME, kafka.address, "--skip-gaps").logs("ERROR gap:")
    site.catch_up(NAME)
    assert "first" not in {record.key for record in consumed(kafka, site, "last")}


def test_tls_and_sasl_take_the_password_from_the_environment(kafka, site):
    shutil.copy(kafka.ca, site.directory)
    (site.directory / "kafka.properties").write_text(blocks("properties"))
    command = documented("localhost:9093", kafka.secure_address)
    refused = site.export(*command, KONIK_PRODUCER_SASL_PASSWORD="hunter2")
    assert refused.exit_code() == 1 and "refused the credentials" in refused.log and "hunter2" not in refused.log
    assert site.client.subscriptions() == []

    exporter = site.export(*command, KONIK_PRODUCER_SASL_PASSWORD=broker.PASSWORD).ready()
    site.run("secure")
    assert {record.key for record in consumed(kafka, site, "secure")} == {"secure"}
    assert broker.PASSWORD not in exporter.log and "experimental" not in exporter.log


def test_an_unknown_setting_is_a_usage_error(site, unused_tcp_port):
    exporter = site.export("kafka", NAME, f"127.0.0.1:{unused_tcp_port}", KONIK_PRODUCER_SASL_PASSWROD="hunter2")
    assert exporter.exit_code() == 2 and "sasl.passwrod" in exporter.log and "hunter2" not in exporter.log


@pytest.mark.asyncio
async def test_a_broker_that_does_not_answer_at_the_start_is_named(monkeypatch, unused_tcp_port):
    monkeypatch.setattr("konik.sdk.export.kafka.START_TIMEOUT_S", 2.0)
    address = f"127.0.0.1:{unused_tcp_port}"
    with pytest.raises(ExportError, match=f"no Kafka broker answers at {address}: .*Connection refused"):
        async with connect(producer_settings(address, None, {}), Topics.of("a", "b"), 1):
            pass
