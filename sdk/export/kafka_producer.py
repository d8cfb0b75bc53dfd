"""Delivers records in the order of their lanes, and adapts to the size that their topic accepts.

Kafka applies a topic's `max.message.bytes` to a whole batch, and librdkafka never splits one. Reading that limit needs
a further permission, and it can change. So a refusal teaches it: a new producer repeats the unconfirmed records, in
smaller batches or compressed.
"""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Final, Self, override

from confluent_kafka import KafkaError, KafkaException, Message, Producer

from konik.sdk.export.relay import ExportError
from konik.sdk.logs import logger

log = logger(__name__)

POLL_INTERVAL_S: Final = 0.01
"""How often the event loop collects the reports of librdkafka's threads."""

BATCH_BYTES_DEFAULT: Final = 1_000_000
OVERHEAD_BYTES: Final = 100
"""At least what Kafka's format adds to a batch of one record."""
KEY_CHARACTERS_SHOWN: Final = 200

_TOO_LARGE: Final = (KafkaError.MSG_SIZE_TOO_LARGE, KafkaError.RECORD_LIST_TOO_LARGE)
_COMPRESSION: Final = ("compression.type", "compression.codec")


@dataclass(eq=False)
class Record:
    """A record of a topic, with the future that its confirmation completes."""

    topic: str
    key: str
    value: bytes
    timestamp_ms: int
    lane: str
    """The records of a topic that have the same lane are kept in order. They must have the same partition."""
    delivery: asyncio.Future[None] = field(default_factory=lambda: asyncio.get_running_loop().create_future())

    @property
    def size(self) -> int:
        return len(self.key.encode()) + len(self.value)

    @override
    def __str__(self) -> str:
        return f"the record of {self.key[:KEY_CHARACTERS_SHOWN]!r} ({self.size:,} bytes) in {self.topic}"


@dataclass
class _Lane:
    records: dict[Record, None] = field(default_factory=dict)
    """The unconfirmed records, in order."""
    is_open: bool = False
    """Whether the producer has delivered one, and has got all others. Until then it has only the first.

    A broker accepts any sequence number from a producer that is new to the partition. Later batches would therefore
    pass a first one that it has refused.
    """


class OrderedProducer:
    """An async context manager. `open` returns a librdkafka producer for some settings."""

    def __init__(
        self, open: Callable[[Mapping[str, str]], Producer], settings: Mapping[str, str], skips_oversized: bool
    ) -> None:
        self._open, self._settings, self._skips_oversized = open, dict(settings), skips_oversized
        self._producer = open(settings)
        self._batch_bytes: int | None = None
        """The producer's `batch.size`, once a refusal has lowered it."""
        self._lanes: dict[tuple[str, str], _Lane] = {}
        self._unreported = 0
        self._error: str | None = None
        """The first error of this producer, which then gets no further record."""
        self._too_large: list[Record] = []
        self._failure: Exception | None = None

    async def __aenter__(self) -> Self:
        self._polling = asyncio.create_task(self._keep_polling())
        return self

    async def __aexit__(self, *_: object) -> None:
        self._polling.cancel()
        self._producer.purge(blocking=False)  # The subscription still has these changes.
        await asyncio.wait([self._polling])

    def send(self, record: Record) -> None:
        """Starts the record's delivery, which raises ExportError if Kafka refuses this or another record for good."""
        if self._failure is not None:
            record.delivery.set_exception(self._failure)
            return
        lane = self._lanes.setdefault((record.topic, record.lane), _Lane())
        lane.records[record] = None
        if lane.is_open or len(lane.records) == 1:
            self._produce(record)

    async def _keep_polling(self) -> None:
        try:
            while True:
                self._poll()
                if self._error is not None:
                    await self._replace_producer(self._error)
                await asyncio.sleep(POLL_INTERVAL_S)
        except Exception as failure:
            self._failure = failure
            for record in (each for lane in self._lanes.values() for each in lane.records if not each.delivery.done()):
                record.delivery.set_exception(failure)

    def _produce(self, record: Record) -> None:
        if self._error is not None:
            return
        report, key = partial(self._on_report, record), record.key.encode()
        try:
            self._producer.produce(record.topic, record.value, key, on_delivery=report, timestamp=record.timestamp_ms)
        except KafkaException as refusal:
            self._on_error(refusal.args[0], record)
        else:
            self._unreported += 1

    def _poll(self) -> None:
        try:
            self._producer.poll(0)
        except KafkaException as fatal:
            self._error = self._error or f"a record: {fatal.args[0].str()}"

    def _on_report(self, record: Record, error: KafkaError | None, _: Message | None) -> None:
        self._unreported -= 1
        if error is not None:
            self._on_error(error, record)
            return
        lane = self._finish(record)
        if not lane.is_open:
            lane.is_open = True
            for each in lane.records:
                self._produce(each)

    def _on_error(self, error: KafkaError, record: Record) -> None:
        self._error = self._error or f"{record}: {error.str()}"
        if error.code() in _TOO_LARGE:
            self._too_large.append(record)

    def _finish(self, record: Record) -> _Lane:
        lane = self._lanes[record.topic, record.lane]
        del lane.records[record]
        if not lane.records:
            del self._lanes[record.topic, record.lane]
        if not record.delivery.done():
            record.delivery.set_result(None)
        return lane

    async def _replace_producer(self, error: str) -> None:
        """Raises ExportError unless other settings can cure the error."""
        while self._unreported:  # A request of this producer must not arrive after those of the next.
            self._producer.purge(in_flight=False, blocking=False)
            await asyncio.sleep(POLL_INTERVAL_S)
            self._poll()
        if not self._too_large:
            raise ExportError(f"Kafka has refused {error}")
        self._adapt(self._too_large)
        self._producer, self._error, self._too_large = self._open(self._settings), None, []
        for lane in self._lanes.values():
            lane.is_open = False
            self._produce(next(iter(lane.records)))

    def _adapt(self, refused: list[Record]) -> None:
        """Changes the settings, or skips the records that no setting helps. Raises ExportError."""
        batch_bytes = self._batch_bytes
        # A record that fills a batch had none beside it. Otherwise the reports do not tell the batches apart.
        alone = [each for each in refused if len(refused) == 1 or (batch_bytes and each.size >= batch_bytes)]
        if not alone:
            self._batch_bytes = min(batch_bytes or BATCH_BYTES_DEFAULT, sum(each.size for each in refused)) // 2 or 1
            self._settings["batch.size"] = str(self._batch_bytes)
            log.warning(
                "a batch is too large for %s; continuing with batch.size=%s", refused[0].topic, self._batch_bytes
            )
        elif not any(name.removeprefix("topic.") in _COMPRESSION for name in self._settings):
            self._settings["compression.type"] = "gzip"
            log.warning("%s is too large; continuing with compression.type=gzip", alone[0])
        elif self._skips_oversized:
            for each in alone:
                log.error("%s is too large, and is skipped", each)
                self._finish(each)
        else:
            needed = alone[0].size + OVERHEAD_BYTES
            is_own = needed > int(self._settings["message.max.bytes"])
            limit = "the producer setting message.max.bytes" if is_own else "the topic's max.message.bytes"
            raise ExportError(
                f"{alone[0]} is too large; raise {limit} to {needed} or more and restart the exporter, "
                "or add --skip-oversized to continue without such records"
            )
