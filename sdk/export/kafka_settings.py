"""The Kafka producer's settings: the user's, from a file and the environment, and those that the guarantees need."""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from konik.api.inputs.documents import read_text
from konik.sdk.errors import SettingError

PREFIX: Final = "KONIK_PRODUCER_"
"""Not KONIK_KAFKA_, because Kubernetes sets variables with that prefix for a service named konik-kafka."""

RECORD_BYTES_MAX: Final = 8 << 20
"""More than any change needs with its key. The defaults of librdkafka and of a broker are less."""

DEFAULTS: Final = {
    "client.id": "konik-export",
    "message.max.bytes": str(RECORD_BYTES_MAX),
}

FIXED: Final = {
    "acks": "all",
    "enable.idempotence": "true",  # Keeps the order within a partition through retries.
    "enable.gapless.guarantee": "true",  # A refused record stops the producer, so that no later one passes it.
    "message.timeout.ms": "0",  # Retries last as long as an outage does.
    "partitioner": "murmur2",  # As Kafka's Java client. librdkafka's default is CRC32.
    "allow.auto.create.topics": "false",  # A broker would create the metadata topic without compaction.
}

RESERVED: Final = frozenset(
    {
        *FIXED,
        *("request.required.acks", "delivery.timeout.ms", "retries", "message.send.max.retries"),
        *("transactional.id", "delivery.report.only.error"),
        *("queue.buffering.max.messages", "queue.buffering.max.kbytes"),
        *("bootstrap.servers", "metadata.broker.list"),
    }
)
"""The settings that users cannot change, under each of their names."""


def producer_settings(brokers: str, file: Path | None, variables: Mapping[str, str]) -> dict[str, str]:
    """Returns librdkafka's settings. A variable takes precedence over the file. Raises SettingError."""
    given = {} if file is None else _properties(file)
    for variable, value in variables.items():
        if variable.startswith(PREFIX):
            given[variable.removeprefix(PREFIX).lower().replace("_", ".")] = value.strip()
    if reserved := sorted(RESERVED & {name.removeprefix("topic.") for name in given}):
        raise SettingError(f"the exporter chooses the producer setting {reserved[0]} itself; remove it")
    return DEFAULTS | given | FIXED | {"bootstrap.servers": brokers}


def _properties(file: Path) -> dict[str, str]:
    """Reads lines of the form `name=value`. An error never quotes a line, because it may hold a password."""
    try:
        lines = read_text(file).split("\n")
    except ValueError as error:
        raise SettingError(f"{file}: {error}") from None
    found: dict[str, str] = {}
    for number, line in enumerate(map(str.strip, lines), 1):
        if line and not line.startswith("#"):
            name, equals, value = line.partition("=")
            if not equals or len(name.split()) != 1:
                raise SettingError(f"line {number} of {file} is not of the form name=value")
            if re.fullmatch(r"""(["']).*\1""", value.strip()):
                raise SettingError(
                    f"the value in line {number} of {file} is in quotes; remove them. If they are part of the value, "
                    f"pass it in a {PREFIX}… variable"
                )
            found[name.strip()] = value.strip()
    return found
