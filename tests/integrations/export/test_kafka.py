"""`konik export kafka` against a real broker, read by a consumer group."""

import asyncio
import base64
import difflib
import random
import re
import shutil
import signal
from collections import defaultdict
from collections.abc import Iterator
from contextlib import closing
from operator import itemgetter

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic
from littlehorse.model import OutputTopicRecord

from konik.sdk import Event, workflow
from konik.sdk.export.kafka import Topics, connect
from konik.sdk.export.kafka_producer import OrderedProducer, Record
from konik.sdk.export.kafka_settings import producer_settings
from konik.sdk.export.relay import ExportError
from tests.compat.asking import Server
from tests.compat.deviations import everywhere
from tests.compat.story import Story
from tests.earlier_versions import unchecked_values
from tests.integrations.export import broker, scenario, topics
from tests.integrations.export.broker import Broker
from tests.integrations.export.differences import DIFFERENCES
from tests.integrations.export.exporters import Site, blocks, documented, guide_program
from tests.integrations.export.topics import Consumed
from tests.polling import eventually
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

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
    assert by_key((record.key, record.value) for record in consumed(kafka, site, *ids)) == by_key(witnessed(site))


def limit_topic(kafka, topic, size, partitions=1):
    """Creates the topic with this limit, or changes its limit."""
    admin = AdminClient({"bootstrap.servers": kafka.address})
    if topic not in admin.list_topics(timeout=30).topics:
        admin.create_topics([NewTopic(topic, partitions, config={"max.message.bytes": str(size)})])[topic].result()
    entry = ConfigEntry("max.message.bytes", str(size), incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource("topic", topic, incremental_configs=[entry])
    admin.incremental_alter_configs([resource])[resource].result()
    eventually(lambda: f"max.message.bytes={size}" in topics.settings_of(kafka.address, topic), "it has the limit")


def noise(size, seed=0):
    """Returns a string that gzip shortens only by a quarter."""
    return base64.b64encode(random.Random(seed).randbytes(size * 3 // 4)).decode()


def witnessed(site):
    return [(each.root_id, each.record.SerializeToString()) for each in site.client.changes("witness", follow=False)]


def test_batches_shrink_to_the_topics_limit_also_when_it_is_lowered(kafka, site):
    limit_topic(kafka, topic := f"cluster1_{site.tenant}_execution", 262_144)
    for name in (NAME, "witness"):
        site.client.subscribe(name)
    ids = [f"run-{number}" for number in range(240)]
    site.run(*ids[:120], text=noise(10_000))
    exporter = site.export("kafka", NAME, kafka.address)
    site.catch_up(NAME)
    exporter.process.send_signal(signal.SIGSTOP)
    limit_topic(kafka, topic, 25_000)
    site.run(*ids[120:], text=noise(10_000))
    exporter.process.send_signal(signal.SIGCONT)
    site.catch_up(NAME)
    exporter.terminate()
    assert "a batch is too large" in exporter.log and "gzip" not in exporter.log and "FATAL" not in exporter.log
    assert by_key((each.key, each.value) for each in consumed(kafka, site, *ids)) == by_key(witnessed(site))


def test_the_largest_event_fits_a_topic_that_the_exporter_has_created(kafka, site):
    big, key = Event("big", str), "k" * 4_000

    @workflow
    def takes_big(key: str) -> int:
        return len(big.wait(key))

    with unchecked_values():  # A check would refuse a string that is too long for a run to read.
        site.client.deploy(takes_big)
    site.client.subscribe(NAME)
    site.client.send(big, key, noise(1_042_000))
    exporter = site.export("kafka", NAME, kafka.address)
    site.catch_up(NAME)
    assert [len(each.value) > 1_042_000 for each in consumed(kafka, site, key)] == [True]
    assert "too large" not in exporter.log


def test_a_record_that_fits_only_when_compressed_is_delivered(kafka, site):
    limit_topic(kafka, f"cluster1_{site.tenant}_execution", 100_000)
    for name in (NAME, "witness"):
        site.client.subscribe(name)
    site.run("large", text="x" * 1_040_000)
    site.export("kafka", NAME, kafka.address).logs("continuing with compression.type=gzip")
    site.catch_up(NAME)
    assert [(each.key, each.value) for each in consumed(kafka, site, "large")] == witnessed(site)


def test_a_record_that_cannot_fit_waits_until_the_limit_that_the_error_names(kafka, site):
    limit_topic(kafka, topic := f"cluster1_{site.tenant}_execution", 100_000)
    for name in (NAME, "witness"):
        site.client.subscribe(name)
    site.run("large", text=noise(1_040_000))
    exporter = site.export("kafka", NAME, kafka.address)
    assert exporter.exit_code() == 1, exporter.log
    [needed] = re.findall(r"too large; raise the topic's max.message.bytes to (\d+)", exporter.log)
    assert topics.settings_of(kafka.address, topic) == "partitions=1, max.message.bytes=100000"
    completed_run = guide_program()["completed_run"]
    assert not any(completed_run(record.value) for record in consumed(kafka, site, "large"))

    limit_topic(kafka, topic, needed)
    assert "gzip" not in site.export("kafka", NAME, kafka.address).ready().log
    site.catch_up(NAME)
    assert by_key((each.key, each.value) for each in consumed(kafka, site, "large")) == by_key(witnessed(site))


@pytest.mark.sampled(1)
@pytest.mark.parametrize("own_limit", [{}, {"KONIK_PRODUCER_MESSAGE_MAX_BYTES": "50000"}])
def test_oversized_records_are_skipped_on_request_and_logged(kafka, site, own_limit):
    limit_topic(kafka, f"cluster1_{site.tenant}_execution", 100_000)
    for name in (NAME, "witness"):
        site.client.subscribe(name)
    site.run("a", "b", text=noise(300_000))
    exporter = site.export("kafka", NAME, kafka.address, "--skip-oversized", **own_limit)
    site.catch_up(NAME)
    assert sorted(re.findall(r"ERROR the record of '(\w)' .* is skipped", exporter.log)) == ["a", "b"]
    fitting = [(key, value) for key, value in witnessed(site) if len(value) < 100_000]
    assert by_key((each.key, each.value) for each in consumed(kafka, site, "a", "b")) == by_key(fitting)


def test_the_options_name_the_topics_and_choose_their_partitions(kafka, site):
    site.export("kafka", NAME, kafka.address, "--cluster-id", "other", "--partitions", "3").ready()
    assert topics.settings_of(kafka.address, f"other_{site.tenant}_execution").startswith("partitions=3")


def read_all(kafka, topic, partitions):
    """Returns the keys and values of a topic."""
    settings = {"bootstrap.servers": kafka.address, "group.id": topic, "enable.partition.eof": True}
    with closing(Consumer(settings)) as consumer:
        consumer.assign([TopicPartition(topic, number, OFFSET_BEGINNING) for number in range(partitions)])
        found, ended = [], 0
        while ended < partitions:
            message = consumer.poll(topics.WAIT_SECONDS_MAX)
            ended += message.error() is not None
            found += [] if message.error() else [(message.key().decode(), message.value())]
        return found


@pytest.mark.sampled(3)
@pytest.mark.asyncio
@pytest.mark.parametrize("seed", range(8))
async def test_no_record_passes_a_refused_one_and_each_that_fits_arrives_once(kafka, seed):
    chance, topic = random.Random(seed), f"random-{seed}"
    limit, partitions = chance.choice([2_000, 20_000, 100_000]), chance.choice([1, 3])
    limit_topic(kafka, topic, limit, partitions)
    sizes = [2 * limit, *chance.choices([10, limit // 10, limit - 200, 2 * limit], [40, 40, 10, 2], k=150)]
    contents = [(chance.choice("abcde"), chance.randbytes(size)) for size in sizes]
    contents[0] = contents[0][0], b"x" * sizes[0]  # The very first batch is refused, and later fits.
    settings = producer_settings(kafka.address, None, {"KONIK_PRODUCER_BATCH_SIZE": chance.choice(["100", "900000"])})
    async with OrderedProducer(lambda each: Producer({**each, "log_level": 0}), settings, True) as producer:
        for record in (records := [Record(topic, key, value, 1, key) for key, value in contents]):
            producer.send(record)
        await asyncio.wait_for(asyncio.gather(*(each.delivery for each in records)), topics.WAIT_SECONDS_MAX)
    fitting = [contents[0], *(each for each in contents if len(each[1]) < limit)]
    assert sorted(read_all(kafka, topic, partitions), key=itemgetter(0)) == sorted(fitting, key=itemgetter(0))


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
