"""The fuel that workflows have spent in the current log entry.

An entry has a background phase (timers and deferred messages) and then its commands. A tenant gets one share of fuel
for the background phase and one for each command. Work beyond that waits in `engines/python/backlog.py`.
"""

from konik.statemachine import limits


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
