"""Enforces quotas on commands.

Each node counts only the calls that it receives, and admits its share of the quota. A refused call therefore costs no
entry and no message, and the nodes need no agreement.

The quota is refilled every half second. A call that finds it empty gets a retry delay, which grows with the number of
calls that were refused before it, so that they do not all return at once.

Every few seconds the node reports the use of each quota to the cluster, for the quota's metric windows.
"""

from collections.abc import Callable
from dataclasses import dataclass
from itertools import islice
from math import ceil
from typing import Final

from konik.api.pb.ids_pb2 import QuotaId
from konik.api.pb.internal_pb2 import CountQuotaUse
from konik.cluster.callers.proposer import Done
from konik.cluster.clock import Clock, Scheduler
from konik.statemachine.entry import Result, refused
from konik.statemachine.rejection import Code
from konik.statemachine.security import access
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import QUOTAS, quota_key
from konik.statemachine.storage.transaction import View
from konik.statemachine.topology import routing

WINDOW_SECONDS: Final = 0.5
DEBT_WINDOWS_MAX: Final = 60
"""The most debt that is carried over to the next window, in windows."""
REPORT_SECONDS: Final = 5.0
QUOTAS_PER_REPORT_MAX: Final = 500
"""The most quotas in one report. This keeps its transaction short, however many tenants there are."""
ALLOWANCES_MAX: Final = 10_000
"""How many quotas are tracked at once. Beyond that, all allowances are reset."""


@dataclass(slots=True)
class _Allowance:
    """What is left of one quota in this window. `debt` counts the refused calls that are expected to retry."""

    refilled_at: float
    left: int
    debt: int = 0


class Quotas:
    """The quotas at one node."""

    def __init__(
        self,
        state: View,
        clock: Clock,
        scheduler: Scheduler,
        nodes: Callable[[], int],
        submit_own: Callable[[str, bytes, Done], None],
    ) -> None:
        """`nodes` returns how many nodes share each quota. `submit_own` is `Proposer.submit_own`."""
        self._state, self._clock, self._scheduler, self._nodes = state, clock, scheduler, nodes
        self._submit_own = submit_own
        self._allowances: dict[bytes, _Allowance] = {}
        self._uses: dict[bytes, CountQuotaUse.Use] = {}
        """The use that is not reported yet, by the key of the quota."""
        self._reporting = False
        """Whether a report is scheduled or in flight."""

    def refusal(self, tenant: str, principal: str) -> Result | None:
        """Charges a command that is submitted here, unless a gateway has (`cluster/partitions/quota_charges.py`)."""
        if not self.has_quota(tenant) or len(routing.current(self._state).partitions) > 1:
            return None
        return self.charge(tenant, principal)

    def has_quota(self, tenant: str) -> bool:
        """Returns whether the tenant or any principal in it has a quota."""
        of_tenant = quota_key(tenant)
        return self._state.first(of_tenant, keys.after(of_tenant)) is not None

    def charge(self, tenant: str, principal: str) -> Result | None:
        """Counts a call, and returns a refusal if it exceeds the quota of the tenant or of the principal.

        An unknown caller counts as `anonymous`, as it does for permissions.
        """
        caller = access.resolve(self._state, principal).id.id
        wait_ms = max(self._take(quota_key(tenant)), self._take(quota_key(tenant, caller)))
        if not wait_ms:
            return None
        return refused(Code.RESOURCE_EXHAUSTED, f"Quota exceeded. Retry after {wait_ms}ms.", retry_ms=wait_ms)

    def _take(self, key: bytes) -> int:
        """Takes one call from the quota at `key`. Returns the retry delay in ms, or 0 if the call is admitted."""
        raw = self._state.get(key)
        if raw is None:
            return 0
        quota = QUOTAS.parse(raw)
        share = ceil(max(1.0, quota.write_requests_per_second / self._nodes()) * WINDOW_SECONDS)
        allowance, wait_ms = self._refilled(key, share), 0
        if allowance.left > 0:
            allowance.left -= 1
        else:
            allowance.debt += 1
            wait_ms = int(WINDOW_SECONDS * 1000 * (1 + allowance.debt / share))
        self._record_use(key, quota.id, wait_ms)
        return wait_ms

    def _refilled(self, key: bytes, share: int) -> _Allowance:
        now = self._clock.monotonic()
        allowance = self._allowances.get(key)
        if allowance is None:
            if len(self._allowances) >= ALLOWANCES_MAX:
                self._allowances.clear()
            allowance = self._allowances[key] = _Allowance(now, share)
        elif (windows := int((now - allowance.refilled_at) / WINDOW_SECONDS)) > 0:
            debt = min(max(0, allowance.debt - share * windows), share * DEBT_WINDOWS_MAX)
            allowance.refilled_at, allowance.left, allowance.debt = now, share, debt
        return allowance

    def _record_use(self, key: bytes, id: QuotaId, wait_ms: int) -> None:
        use = self._uses.get(key)
        if use is None:
            use = self._uses[key] = CountQuotaUse.Use(quota_id=id)
        use.observed += 1
        if wait_ms:
            use.throttled += 1
            use.throttle_ms += wait_ms
        if not self._reporting:
            self._report_soon()

    def _report_soon(self) -> None:
        self._reporting = True
        self._scheduler.call_at(self._clock.monotonic() + REPORT_SECONDS, self._report)

    def _report(self) -> None:
        request = CountQuotaUse(uses=[self._uses.pop(key) for key in list(islice(self._uses, QUOTAS_PER_REPORT_MAX))])
        self._submit_own("konik.CountQuotaUse", request.SerializeToString(deterministic=True), self._on_reported)

    def _on_reported(self, _: Result) -> None:
        if len(self._uses) >= QUOTAS_PER_REPORT_MAX:
            self._report()
        elif self._uses:
            self._report_soon()
        else:
            self._reporting = False
