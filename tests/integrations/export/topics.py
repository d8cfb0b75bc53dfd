"""Reads output topics as their consumers do, and writes them as text that is the same on every run."""

import time
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from confluent_kafka import TIMESTAMP_CREATE_TIME, Consumer, KafkaError
from confluent_kafka.admin import AdminClient, ConfigResource, ConfigSource
from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp
from littlehorse.model import MetadataOutputTopicRecord, OutputTopicRecord

from tests.compat.recording import RANDOM_ID, Record, parts_of_id

RECORDING = Path(__file__).parent / "littlehorse_topics.txt"
WAIT_SECONDS_MAX = 90.0


class Consumed(NamedTuple):
    """One Kafka record."""

    topic: str
    partition: int
    key: str
    timestamp_ms: int
    value: bytes

    @property
    def is_metadata(self) -> bool:
        return self.topic.endswith("_metadata")

    @property
    def payload(self) -> Message:
        """The object in the record, parsed by LittleHorse's published classes."""
        record = (MetadataOutputTopicRecord if self.is_metadata else OutputTopicRecord).FromString(self.value)
        return getattr(record, record.WhichOneof(record.DESCRIPTOR.oneofs[0].name))


def names(prefix: str) -> list[str]:
    return [f"{prefix}_metadata", f"{prefix}_execution"]


def consume(brokers: str, prefix: str, is_complete: Callable[[list[Consumed]], bool]) -> list[Consumed]:
    """Reads both topics in a new consumer group, until `is_complete` holds and every partition is at its end."""
    settings = {"group.id": uuid.uuid4().hex, "auto.offset.reset": "earliest", "isolation.level": "read_committed"}
    settings["topic.metadata.refresh.interval.ms"] = "1000"
    consumer = Consumer({"bootstrap.servers": brokers, "fetch.wait.max.ms": 50, **settings})
    consumer.subscribe(names(prefix))
    found: list[Consumed] = []
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    try:
        while (batch := consumer.consume(1000, timeout=1)) or not is_complete(found):
            assert time.monotonic() < deadline, f"the topics are incomplete after {len(found)} records"
            for message in batch:
                if message.error() and message.error().code() == KafkaError.UNKNOWN_TOPIC_OR_PART:
                    continue  # A busy broker learns of a new topic late.
                assert message.error() is None, message.error()
                kind, timestamp_ms = message.timestamp()
                assert (kind, message.headers()) == (TIMESTAMP_CREATE_TIME, None)
                key = message.key().decode()
                found.append(Consumed(message.topic(), message.partition(), key, timestamp_ms, message.value()))
    finally:
        consumer.close()
    return found


def has_the_whole_scenario(found: list[Consumed]) -> bool:
    return {"last", "WF_SPEC/order/00000/00000"} <= {record.key for record in found}


def settings_of(brokers: str, topic: str) -> str:
    """Returns the number of partitions, and the settings that differ from the broker's."""
    admin = AdminClient({"bootstrap.servers": brokers})
    partitions = len(admin.list_topics(topic, timeout=WAIT_SECONDS_MAX).topics[topic].partitions)
    (described,) = admin.describe_configs([ConfigResource(ConfigResource.Type.TOPIC, topic)]).values()
    own = [each for each in described.result().values() if each.source == ConfigSource.DYNAMIC_TOPIC_CONFIG.value]
    return ", ".join([f"partitions={partitions}", *sorted(f"{each.name}={each.value}" for each in own)])


class _Timeless(Record):
    """Writes every timestamp as `now`, however long ago the scenario ran."""

    def _message(self, message: Message) -> tuple[str, list[str]]:
        return ("now", []) if isinstance(message, Timestamp) else super()._message(message)


def _object_of(record: Consumed) -> tuple[str, str, str]:
    payload = record.payload
    id_text = "" if record.is_metadata else "/".join(parts_of_id(payload.id))
    return record.key, payload.DESCRIPTOR.name, RANDOM_ID.sub("", id_text)


def as_text(found: list[Consumed], settings: dict[str, str]) -> str:
    """Lists the states of each object in their order, by topic and key. `settings` has those of each topic.

    The objects of a key are sorted, because LittleHorse does not define their order within a command.
    """
    text = _Timeless()
    for topic, own in settings.items():
        text.lines.append(f"==== {topic.rpartition('_')[2]}: {own}")
        previous = None
        for record in sorted((record for record in found if record.topic == topic), key=_object_of):
            if (record.key, record.partition) != previous:
                previous = record.key, record.partition
                text.lines.append(f"== {record.key} in partition {record.partition}")
            text.add(record.payload.DESCRIPTOR.name, record.payload)
    return str(text)
