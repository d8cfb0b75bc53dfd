"""Enforces quotas in a cluster with several partitions.

A quota limits the whole cluster, and one hot key may use all of it. The partitions therefore count nothing themselves.
The gateway charges each command to its node's replica of partition 0, which admits the node's share as it does in a
cluster with one partition (`cluster/callers/quotas.py`). Commands of a tenant without quotas skip that round trip.
"""

import asyncio
from time import monotonic
from typing import Final

import msgpack

from konik.cluster.callers.quotas import WINDOW_SECONDS
from konik.cluster.partitions.interface import Partitions
from konik.cluster.replica.frontend import Call, quota_wait_seconds
from konik.cluster.replica.services import Services
from konik.statemachine.entry import DONE, Result, ok
from konik.statemachine.registry import traits_of
from konik.statemachine.rejection import Code
from konik.statemachine.topology import routing

OPERATION: Final = "charge-quota"

ANSWER_SECONDS_MAX: Final = 2.0
"""How long a command waits for partition 0 to count it."""

TENANTS_MAX: Final = 10_000
"""How many tenants are remembered as having no quota. Beyond that, all are forgotten."""

_NO_QUOTA: Final = ok(b"no quota")


class QuotaCharges:
    """The gateway's side: it knows which tenants have no quota, and charges the commands of all others."""

    def __init__(self, partitions: Partitions) -> None:
        self._partitions = partitions
        self._exempt: dict[str, float] = {}
        """When each tenant without a quota was last checked."""
        self._checks: set[asyncio.Task[Result | None]] = set()

    def is_exempt(self, call: Call) -> bool:
        """Returns whether the command needs no `charge`. Once in each window, it checks that in the background."""
        if len(self._partitions.routing.partitions) == 1:
            return True  # That partition counts the command itself.
        checked_at = self._exempt.get(call.tenant)
        if checked_at is None:
            return False
        if (now := monotonic()) - checked_at > WINDOW_SECONDS:
            self._exempt[call.tenant] = now
            check = asyncio.create_task(self._ask(call))
            self._checks.add(check)
            check.add_done_callback(self._checks.discard)
        return True

    def on_quota_changed(self) -> None:
        """Makes a quota that was put through this gateway apply to the next command."""
        self._exempt.clear()

    async def charge(self, call: Call, deadline_s: float | None) -> Result | None:
        """Counts a command, and returns a refusal if it exceeds a quota. It delays workers as a `Frontend` does."""
        until = monotonic() + quota_wait_seconds(deadline_s)
        while (refusal := await self._ask(call)) is not None and traits_of(call.method).from_worker:
            if (seconds := min(refusal.retry_ms / 1000, until - monotonic())) <= 0:
                break
            await asyncio.sleep(seconds)
        return refusal

    async def _ask(self, call: Call) -> Result | None:
        """Admits the command if partition 0 does not answer, so that runs in the other partitions continue."""
        request = msgpack.packb((call.method, call.tenant, call.principal))
        try:
            async with asyncio.timeout(ANSWER_SECONDS_MAX):
                result = await self._partitions[routing.DEFINITIONS].operate(OPERATION, request)
        except TimeoutError:
            result = _NO_QUOTA  # Only the background checks wait for it from now on.
        if result.code is Code.OK and result.body == _NO_QUOTA.body:
            if len(self._exempt) >= TENANTS_MAX:
                self._exempt.clear()
            self._exempt[call.tenant] = monotonic()
        elif result.code in (Code.OK, Code.RESOURCE_EXHAUSTED):
            self._exempt.pop(call.tenant, None)
        return result if result.code is Code.RESOURCE_EXHAUSTED else None


async def on_charge(services: Services, request: bytes) -> Result:
    """Partition 0's side: the `Operation` that counts one command."""
    method, tenant, principal = msgpack.unpackb(request)
    reader = services.callers.reader
    if not reader.has_quota(tenant):
        return _NO_QUOTA
    # A caller without permission must not use up the tenant's quota. The command's partition will refuse it.
    return reader.authorise(method, tenant, principal) or reader.charge_quota(tenant, principal) or DONE
