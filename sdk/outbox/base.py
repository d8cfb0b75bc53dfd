"""What the outboxes for SQLAlchemy and Django share."""

import os
from collections.abc import Iterable
from datetime import timedelta

from konik.objectstore.names import DEFAULT_TENANT
from konik.sdk.client.async_client import Client
from konik.sdk.clock import seconds
from konik.sdk.errors import SettingError
from konik.sdk.language.interceptors import Interceptor, checked_interceptors
from konik.sdk.outbox.relay import Relay
from konik.sdk.outbox.rows import Store

POLL_S = 0.2


class BaseOutbox:
    """The delivering side of an outbox. `konik worker` recognises an outbox by this class."""

    def __init__(self, store: Store, interceptors: Iterable[Interceptor], tenant: str | None) -> None:
        self._store, self._interceptors = store, checked_interceptors(interceptors)
        self._tenant = tenant or os.environ.get("LHC_TENANT_ID", "").strip() or DEFAULT_TENANT

    async def relay(self, client: Client, *, poll_s: float | timedelta = POLL_S) -> None:
        """Delivers committed rows until it is cancelled. Any number of processes may do so at once.

        While no row is due, it looks for one every `poll_s`. It outlasts outages of the database and of the cluster.
        """
        if not (interval_s := seconds(poll_s)) > 0:
            raise SettingError(f"poll_s is a positive duration, not {poll_s!r}")
        await self._relay(client).run(interval_s)

    async def flush(self, client: Client) -> int:
        """Delivers the rows that are due now, and returns their number. It suits tests. Raises at an outage."""
        relay = self._relay(client)
        while await relay.batch():
            pass
        return relay.delivered

    def _relay(self, client: Client) -> Relay:
        if not isinstance(client, Client):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise SettingError(f"the outbox is relayed through a Client, but got {type(client).__name__}")
        return Relay(self._store, client)
