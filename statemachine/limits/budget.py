"""The fuel that workflows have spent in the current log entry.

An entry has a background phase (timers and deferred messages) and then its commands. A tenant gets one share of fuel
for the background phase and one for each command. Work beyond that waits in the Python engine's `backlog.py`.
"""

from collections.abc import Iterable
from typing import Final

from konik.statemachine import limits, version
from konik.statemachine.entry import Command
from konik.statemachine.security.access import DEFAULT_TENANT
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable, View


class FuelBudget:
    """Counts fuel per tenant and share. It is reset by every entry, so it is not part of the state."""

    __slots__ = ("_by_tenant", "_total")

    def __init__(self) -> None:
        self._by_tenant: dict[str, int] = {}
        self._total = 0

    def begin_phase(self) -> None:
        self._by_tenant.clear()
        self._total = 0

    def begin_command(self) -> None:
        self._by_tenant.clear()

    def charge(self, tenant: str, fuel: int) -> None:
        self._by_tenant[tenant] = self.spent(tenant) + fuel
        self._total += fuel

    def spent(self, tenant: str) -> int:
        """Returns how much of its current share the tenant has spent."""
        return self._by_tenant.get(tenant, 0)

    def allows(self, tenant: str, uncharged: int) -> bool:
        """Returns whether the tenant may start more work after spending `uncharged` fuel in this transaction."""
        return (
            self.spent(tenant) + uncharged < limits.FUEL_PER_SHARE
            and self._total + uncharged < limits.FUEL_PER_PHASE_MAX
        )


# Records whether several tenants are using this partition, so that fairness costs a lone tenant nothing.
#
# `cluster/callers/fairness.py` knows the same for one node. An entry's effect may depend only on the state.

_ACTIVITY_KEY: Final = keys.META + b"activity"
"""Its value is the time until which the partition counts as shared, followed by the tenant of the last command."""

_TIME_BYTES: Final = len(keys.long(0))
_INITIAL: Final = keys.long(0) + DEFAULT_TENANT.encode()


def note_tenants(view: View, commands: Iterable[Command], now_ms: int) -> None:
    """Records the tenants of an entry's commands. It writes nothing while they are all of the same tenant."""
    last = (view.get(_ACTIVITY_KEY) or _INITIAL)[_TIME_BYTES:].decode()
    if others := {command.tenant for command in commands} - {last, ""}:
        view.put(_ACTIVITY_KEY, keys.long(now_ms + limits.SHARED_MS) + min(others).encode())


def is_shared(state: Readable, tenant: str, now_ms: int) -> bool:
    """Returns whether the tenant's work may keep another tenant waiting.

    That is so if the commands of the last `limits.SHARED_MS` have changed from one tenant to another. It is also so if
    the last command was another tenant's, because timers and a backlog cause work without any command.
    """
    activity = state.get(_ACTIVITY_KEY) or _INITIAL
    if activity[_TIME_BYTES:].decode() != tenant and version.SLICED_PROGRAMS.is_active(state):
        return True
    return now_ms < int.from_bytes(activity[:_TIME_BYTES], "big")
