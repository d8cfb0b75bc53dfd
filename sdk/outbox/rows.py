"""The outbox's tables as the relay sees them, whichever library reaches the database."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final, Literal, NamedTuple, Protocol

OUTBOX_TABLE: Final = "konik_outbox"
ONCE_TABLE: Final = "konik_once"
NAME_CHARACTERS_MAX: Final = 255
"""The width of `name` and `ordering_key`. Every supported database can index a column of this width."""

LIMIT_PREFIX: Final = "%limit "
"""A stored start has one such variable for each limit of its own options, with the LimitSettings as bytes.

The application does not reach the cluster, so the relay declares these limits, and removes the variables.
"""

Kind = Literal["start", "event"]


@dataclass(frozen=True)
class Row:
    """A row of the outbox: one command for the cluster, and the state of its delivery."""

    id: int
    kind: Kind
    name: str
    ordering_key: str
    """The id of the run, or the key of the event."""
    request: bytes
    """A serialised RunWfRequest or PutCorrelatedEventRequest."""
    attempts: int
    """Rises with each claim. A relay changes the row only if this is still the number that it has read."""
    request_id: str
    """Stored before the command is sent, and emptied only when it is known not to have taken effect."""
    due_ms: int
    """The Unix time at which a claim or a backoff ends. Only progress depends on it, so clocks may differ."""
    error: str
    refused: bool


class Change(NamedTuple):
    """An update of a row that no other relay has claimed since it was read. Without `values`, a deletion."""

    row: Row
    values: dict[str, Any] | None


class Store(Protocol):
    """The database operations of a relay. Each is short, so no transaction is open while it calls the cluster.

    The queries leave out refused rows. They have no join, because a queue's statistics are always stale, and PostgreSQL
    then chooses a plan that takes quadratic time in a backlog.
    """

    async def candidates(self, now_ms: int, after: int, ignored: Sequence[str], limit: int) -> list[tuple[int, str]]:
        """Returns the id and the ordering key of due rows after an id, oldest first, apart from the ignored keys."""
        ...

    async def heads(self, now_ms: int, keys: Sequence[str]) -> list[Row]:
        """Returns the first row of each of these ordering keys, if it is due."""
        ...

    async def write(self, changes: Sequence[Change]) -> list[bool]:
        """Applies the changes, and returns for each whether it has matched its row."""
        ...
