"""Reads the locally applied state for callers: permission checks, limits and queries. Nothing here needs an entry."""

import operator
from collections.abc import Callable

from konik.cluster.callers.barrier import Barrier
from konik.cluster.callers.fairness import Budget, Contention
from konik.cluster.callers.quotas import Quotas
from konik.cluster.callers.watches import ReadTracker, Watches
from konik.cluster.clock import Clock
from konik.cluster.store.errors import StoreError
from konik.statemachine.context import Analyser
from konik.statemachine.entry import Result, rejected
from konik.statemachine.machine import Machine
from konik.statemachine.rejection import Rejection
from konik.statemachine.storage.transaction import View
from konik.statemachine.version.release import Release

QUERY_SECONDS = 0.004
"""After this long a search ends its page early if it can, because it blocks the event loop while it reads."""


class _DamageGuard:
    """Stops the replica if a read in the block finds that the state is damaged.

    Every call passes it twice, and a `contextmanager` would create a generator each time.
    """

    def __init__(self, fatal: Callable[[BaseException], None]) -> None:
        self._fatal = fatal

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if isinstance(error, StoreError):
            self._fatal(error)


class StateReader:
    """Checks and answers calls from one replica's state. A read that finds damage calls `fatal`."""

    def __init__(
        self,
        machine: Machine,
        state: View,
        release: Release,
        clock: Clock,
        *,
        contention: Contention,
        query_time: Budget,
        quotas: Quotas,
        barrier: Barrier,
        watches: Watches,
        fatal: Callable[[BaseException], None],
    ) -> None:
        self._machine, self._state, self._methods, self._clock = machine, state, release.methods, clock
        self._contention, self._query_time = contention, query_time
        self._quotas, self._barrier, self._watches = quotas, barrier, watches
        self._stopping_on_damage = _DamageGuard(fatal)

    def authorise(self, method: str, tenant: str, principal: str, request: bytes | None = None) -> Result | None:
        """Returns a refusal if the locally applied state does not let the principal call the method in the tenant.

        `request` is None for a stream that is being opened.
        """
        try:
            with self._stopping_on_damage:
                self._machine.authorise(method, tenant, principal, request)
        except Rejection as rejection:
            return rejected(rejection)
        self._contention.note(self.payer(method, tenant))
        return None

    def narrowed(self, method: str, tenant: str, principal: str, request: bytes) -> str:
        """Returns the packed identity that an authorised command carries into the log. Raises Rejection."""
        with self._stopping_on_damage:
            return self._machine.narrowed(method, tenant, principal, request)

    def payer(self, method: str, tenant: str) -> str:
        """Returns the tenant whose share of this replica the call uses.

        A method that needs no permission is charged to the replica itself (the empty name), because an unauthenticated
        caller can name any tenant.
        """
        return "" if self._methods[method].permission is None else tenant

    def over_quota(self, tenant: str, principal: str) -> Result | None:
        """Counts a command, and returns a refusal if it exceeds a quota of the tenant or the principal."""
        with self._stopping_on_damage:
            return self._quotas.refusal(tenant, principal)

    def has_quota(self, tenant: str) -> bool:
        with self._stopping_on_damage:
            return self._quotas.has_quota(tenant)

    def charge_quota(self, tenant: str, principal: str) -> Result | None:
        """Like `over_quota`, for a command that a gateway will send to any of several partitions."""
        with self._stopping_on_damage:
            return self._quotas.charge(tenant, principal)

    def over_backlog(self, method: str) -> Result | None:
        """Returns a refusal if the command would add to a full backlog for other partitions."""
        with self._stopping_on_damage:
            return self._barrier.refusal(method)

    def query(
        self,
        method: str,
        tenant: str,
        principal: str,
        request: bytes,
        *,
        last_first: bool = False,
        share: bool = False,
        analyse: Analyser = operator.call,
    ) -> Result:
        """Answers a query from the current local state."""
        started = self._clock.monotonic()

        def is_overdue() -> bool:
            return self._clock.monotonic() - started > QUERY_SECONDS

        with self._stopping_on_damage:
            result = self._machine.query(
                method,
                tenant,
                principal,
                request,
                last_first=last_first,
                share=share,
                analyse=analyse,
                is_overdue=is_overdue,
                clock_ms=int(self._clock.wall() * 1000),
            )
        self._query_time.spend(self.payer(method, tenant), self._clock.monotonic() - started)
        return result

    def follow(
        self,
        method: str,
        tenant: str,
        principal: str,
        request: bytes,
        then: Callable[[], None],
        *,
        last_first: bool = False,
        share: bool = False,
        analyse: Analyser = operator.call,
    ) -> tuple[Result, int]:
        """Like `query`, but also calls `then` once the answer may have changed.

        Returns the result, and a number for `watches.forget`.
        """
        tracker = ReadTracker(self._state)
        with self._stopping_on_damage:
            result = self._machine.query(
                method,
                tenant,
                principal,
                request,
                tracker,
                last_first=last_first,
                share=share,
                analyse=analyse,
                clock_ms=int(self._clock.wall() * 1000),
            )
        return result, self._watches.follow(tracker.prefixes, then)
