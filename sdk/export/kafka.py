"""Writes changes to Kafka, as LittleHorse's two output topics."""

import asyncio
import re
from collections.abc import AsyncGenerator, Callable, Mapping
from concurrent.futures import Future
from contextlib import asynccontextmanager, closing
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any, Final, NamedTuple, override

from konik.api.pb.output_topic_pb2 import MetadataOutputTopicRecord
from konik.sdk import versions
from konik.sdk.client.changes import Change
from konik.sdk.errors import SettingError
from konik.sdk.export.kafka_producer import POLL_INTERVAL_S, OrderedProducer, Record
from konik.sdk.export.kafka_settings import RECORD_BYTES_MAX
from konik.sdk.export.relay import ExportError, key_of
from konik.sdk.logs import logger

with versions.checked({"confluent-kafka": "2.16.2"}):
    from confluent_kafka import KafkaError, KafkaException, Producer, TopicCollection
    from confluent_kafka.admin import AdminClient
    from confluent_kafka.cimpl import NewTopic

log = logger(__name__)
_NOISE: Final = re.compile("enable.gapless.guarantee is experimental|unable to satisfy gap-less guarantee")
"""librdkafka warns of a setting that users cannot change, and calls a refusal fatal that the exporter may cure."""
log.addFilter(lambda record: not _NOISE.search(record.getMessage()))


START_TIMEOUT_S: Final = 30.0

_TOPIC_NAME: Final = re.compile(r"[A-Za-z0-9._-]{1,249}")
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)


class Topics(NamedTuple):
    """The names of a tenant's output topics."""

    execution: str
    metadata: str

    @classmethod
    def of(cls, cluster_id: str, tenant: str) -> Topics:
        """Raises SettingError if Kafka does not allow the names."""
        topics = cls(f"{cluster_id}_{tenant}_execution", f"{cluster_id}_{tenant}_metadata")
        if not _TOPIC_NAME.fullmatch(topics.execution):
            raise SettingError(
                f"{topics.execution!r} cannot name a Kafka topic; use at most 249 letters, digits, '.', '_' and '-'"
            )
        return topics


def metadata_key(record: MetadataOutputTopicRecord) -> str:
    """Returns a definition's key, such as `WF_SPEC/order/00000/00001`."""
    kind = str(record.WhichOneof("metadata_record"))
    id = record.user_task_def if kind == "user_task_def" else getattr(record, kind).id
    versions = [getattr(id, field) for field in ("major_version", "revision", "version") if hasattr(id, field)]
    return "/".join([kind.upper(), id.name, *(f"{version:05}" for version in versions)])


class Kafka:
    """A `Destination` that confirms a change when all in-sync replicas have its record."""

    def __init__(self, producer: OrderedProducer, topics: Topics, skips_gaps: bool) -> None:
        self._producer, self._topics, self._skips_gaps = producer, topics, skips_gaps

    @override
    def __str__(self) -> str:
        return f"the topics {self._topics.execution} and {self._topics.metadata}"

    def send(self, change: Change) -> asyncio.Future[None] | None:
        if change.kind == "gap" and not self._skips_gaps:
            raise ExportError(
                "the subscription has a gap, which the topics cannot show to their consumers; "
                "to continue without the lost changes, add --skip-gaps"
            )
        if (definition := change.definition) is not None:
            topic, key, value = self._topics.metadata, metadata_key(definition), definition.SerializeToString()
        elif (record := change.record) is not None:
            topic, key, value = self._topics.execution, key_of(change), record.SerializeToString()
        else:
            return None  # LittleHorse's topics have no actions, and not even a tombstone for a deletion.
        timestamp_ms = (change.time - _EPOCH) // timedelta(milliseconds=1)
        self._producer.send(sent := Record(topic, key, value, timestamp_ms, lane=key_of(change)))
        return sent.delivery


@asynccontextmanager
async def connect(
    settings: Mapping[str, str],
    topics: Topics,
    partitions: int,
    *,
    skips_gaps: bool = False,
    skips_oversized: bool = False,
) -> AsyncGenerator[Kafka]:
    """Creates the topics that are missing, and opens a producer. Raises SettingError or ExportError."""
    with closing(_Admin(settings)) as admin:
        await admin.ensure(topics.execution, partitions, {})
        await admin.ensure(topics.metadata, 1, {"cleanup.policy": "compact"})
    async with OrderedProducer(partial(_open, Producer), settings, skips_oversized) as producer:
        yield Kafka(producer, topics, skips_gaps)


def _open[T](kind: Callable[[dict[str, Any]], T], settings: Mapping[str, object]) -> T:
    try:
        return kind({**settings, "logger": log})
    except KafkaException as refusal:
        raise SettingError(f"invalid producer settings: {refusal.args[0].str()}") from None


class _Admin:
    """Creates topics, and explains why no broker answers."""

    def __init__(self, settings: Mapping[str, str]) -> None:
        self._brokers = settings["bootstrap.servers"]
        self._errors: list[KafkaError] = []
        writes_nothing = {"enable.idempotence": "false", "enable.gapless.guarantee": "false"}
        self._client: Any = _open(AdminClient, {**settings, **writes_nothing, "error_cb": self._errors.append})

    def close(self) -> None:
        """Destroys the client. At the interpreter's exit, that would wait for ever for a thread that needs the GIL."""
        del self._client

    async def ensure(self, topic: str, partitions: int, config: dict[str, str]) -> None:
        """Looks the topic up first, because writing to an existing one needs no permission to create it."""
        described = self._client.describe_topics(TopicCollection([topic]), request_timeout=START_TIMEOUT_S)
        if (error := await self._error_of(described[topic])) is None:
            return
        if error.code() != KafkaError.UNKNOWN_TOPIC_OR_PART:
            raise ExportError(f"Kafka refuses to describe the topic {topic}: {error.str()}")
        error = await self._create(topic, partitions, config | {"max.message.bytes": str(RECORD_BYTES_MAX)})
        if error is not None and error.code() in (KafkaError.POLICY_VIOLATION, KafkaError.INVALID_CONFIG):
            log.warning("%s gets the broker's max.message.bytes, because Kafka refuses more: %s", topic, error.str())
            error = await self._create(topic, partitions, config)
        if error is None:
            log.info("created the topic %s", topic)
        elif error.code() != KafkaError.TOPIC_ALREADY_EXISTS:
            raise ExportError(f"Kafka refuses to create the topic {topic}: {error.str()}")

    async def _create(self, topic: str, partitions: int, config: dict[str, str]) -> KafkaError | None:
        new = NewTopic(topic, partitions, config=config)
        return await self._error_of(self._client.create_topics([new], request_timeout=START_TIMEOUT_S)[topic])

    async def _error_of(self, answer: Future[Any]) -> KafkaError | None:
        """Waits for an answer, and returns the broker's refusal. Raises ExportError if there is no connection."""
        while not answer.done():
            self._client.poll(0)
            for each in self._errors:
                if each.code() == KafkaError._AUTHENTICATION:
                    raise ExportError(f"Kafka has refused the credentials: {each.str()}")
            await asyncio.sleep(POLL_INTERVAL_S)
        if (failure := answer.exception()) is None:
            return None
        error: KafkaError = failure.args[0]
        if error.code() == KafkaError._TIMED_OUT:
            causes = [each for each in self._errors if each.code() != KafkaError._ALL_BROKERS_DOWN] or [error]
            raise ExportError(f"no Kafka broker answers at {self._brokers}: {causes[-1].str()}")
        return error
