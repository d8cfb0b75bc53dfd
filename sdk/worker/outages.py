"""Logs a worker's connection problems: once when a problem has persisted, and once when it is over."""

import asyncio
from collections.abc import Sequence

from konik.sdk.admin.status import node_status
from konik.sdk.client.async_client import Client
from konik.sdk.errors import RequestError, TokenError
from konik.sdk.logs import logger
from konik.sdk.transport.connection import certificate_problem
from konik.sdk.transport.diagnosis import no_answer
from konik.sdk.transport.failover import ELSEWHERE

log = logger(__name__)

PATIENCE_S = 3.0
"""A shorter failure, such as the restart of a node, is not logged."""


class Outages:
    """Tracks failing operations by their names in the log, such as "the stream to node-1:2023"."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._since: dict[str, float] = {}
        self._logged: set[str] = set()

    def tries(self, operation: str) -> None:
        """Records a try. An outage is measured from the first try since the last success."""
        self._since.setdefault(operation, self._client.clock.monotonic())

    async def failed(self, operation: str, addresses: Sequence[str], error: Exception) -> None:
        """Records that the operation failed at these servers and will be retried."""
        self.tries(operation)
        if operation in self._logged or self._client.clock.monotonic() - self._since[operation] < PATIENCE_S:
            return
        why = await self._diagnose(addresses, error)
        # Checked again, because a success or another failure may have come during the diagnosis.
        if operation in self._since and operation not in self._logged:
            self._logged.add(operation)
            log.warning("worker: %s is failing, and will be retried: %s", operation, why)

    def worked(self, operation: str) -> None:
        """Records a success, which ends the outage."""
        self._since.pop(operation, None)
        if operation in self._logged:
            self._logged.remove(operation)
            log.warning("worker: %s works again", operation)

    def forget(self, operation: str) -> None:
        """Resets the outage's start, because the worker does not need this operation at the moment."""
        self._since.pop(operation, None)

    async def _diagnose(self, addresses: Sequence[str], error: Exception) -> str:
        """Returns the servers' error, or the network-level cause if no server responds at all."""
        if isinstance(error, RequestError) and error.code in ELSEWHERE:
            try:
                answers = await asyncio.gather(*(node_status(self._client, address) for address in addresses))
            except TokenError as token_error:
                return str(token_error)
            if not any(answers):
                return await no_answer(
                    addresses, encrypted=self._client.is_encrypted, expired=certificate_problem(self._client)
                )
        return str(error)
