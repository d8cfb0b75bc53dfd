"""Assembles the parts of a replica that serve callers: commands, reads, workers' streams and watches."""

from collections.abc import Callable, Collection, Sequence
from contextlib import ExitStack
from typing import Any, Protocol

from konik.cluster.applier import Applier
from konik.cluster.callers.backlogs import Backlogs
from konik.cluster.callers.barrier import Barrier
from konik.cluster.callers.cancellations import Cancellations, Held, Notices, Subscriber
from konik.cluster.callers.fairness import Budget, Contention
from konik.cluster.callers.polls import Polls
from konik.cluster.callers.proposer import Proposer
from konik.cluster.callers.quotas import Quotas
from konik.cluster.callers.reads import Reads
from konik.cluster.callers.reconciler import Reconciler
from konik.cluster.callers.state_reader import StateReader
from konik.cluster.callers.watches import KeyWaiters, Watches
from konik.cluster.callers.workers import SharedWorker
from konik.cluster.clock import Clock, Scheduler
from konik.cluster.config.resources import Memory, TenantShares
from konik.cluster.consensus.driver import Driver
from konik.cluster.entries import command
from konik.cluster.peers import frames
from konik.statemachine.entry import (
    Cancellation,
    CommandId,
    Delivery,
    Effect,
    KeyChanged,
    Overdue,
    Process,
    QueueChanged,
    Reconciliation,
)
from konik.statemachine.storage.transaction import View
from konik.statemachine.version.release import Release


class WatchableState(View, Protocol):
    """A state that reports its writes."""

    on_write: Callable[[Collection[bytes]], None] | None
    """If set, it is called with the keys of every write."""


class CallerServices:
    """The parts that serve callers, and the peer frames and effects that they handle."""

    def __init__(
        self,
        process: Process,
        state: WatchableState,
        applier: Applier,
        driver: Driver,
        clock: Clock,
        scheduler: Scheduler,
        *,
        nodes_in_reach: Callable[[], int],
        release: Release,
        memory: Memory,
        shares: TenantShares,
        fatal: Callable[[BaseException], None],
    ) -> None:
        """`nodes_in_reach` returns the number of connected members, among which a quota is divided."""
        self._process, self._state, self._applier = process, state, applier
        self._machine = machine = applier.machine
        self.barrier = Barrier(state, applier, clock, scheduler)
        self.contention = contention = Contention(clock)
        self.query_time = Budget(shares.query_seconds, contention, clock)
        self.proposer = proposer = Proposer(
            process,
            clock,
            scheduler,
            driver.propose,
            driver.send,
            lambda: machine.version,
            lambda: driver.trouble,
            memory,
            contention=contention,
        )
        short_streams = Budget(shares.short_streams, contention, clock)
        self.polls = Polls(process, clock, scheduler, lambda: machine.term, proposer.submit_own, short_streams)
        proposer.before_flush, self.polls.request_batch = self.polls.collect, proposer.flush_soon
        self.cancellations, self.backlogs = Cancellations(state), Backlogs(lambda: machine.view)
        self.reconciler = Reconciler(state, clock, scheduler)
        self.reads = Reads(process, applier, driver.read, driver.send)
        self.key_waiters, self.watches = KeyWaiters(), Watches(self._listen)
        self.reader = StateReader(
            machine,
            state,
            release,
            clock,
            contention=contention,
            query_time=self.query_time,
            quotas=Quotas(state, clock, scheduler, nodes_in_reach, proposer.submit_own),
            barrier=self.barrier,
            watches=self.watches,
            fatal=fatal,
        )

    def connect(self, worker: SharedWorker, held: Held, notices: Notices) -> Callable[[], None]:
        """Connects a worker with shared polls, and notifies it of its attempts. Returns a function that ends both."""
        name = worker.poll.shared.worker
        subscriber = Subscriber(worker.tasks.names, notices.on_cancelled, notices.on_overdue, name)
        stack = ExitStack()
        stack.callback(self.polls.connect(worker))
        stack.callback(self.cancellations.subscribe(worker.tenant, worker.poll.client_id, held, subscriber))
        stack.callback(self.reconciler.subscribe(worker.tenant, name, notices.on_expected))
        return stack.close

    def frame_handlers(self) -> dict[str, Callable[..., None]]:
        """Returns the handlers of peer frames, by tag."""
        return {
            frames.COMMANDS: self._on_commands,
            frames.BUSY: lambda _, nonce, numbers: self.proposer.on_busy(nonce, numbers),
            frames.READ_INDEX: self.reads.on_request,
            frames.READ_INDEX_ANSWER: lambda _, nonce, number, index: self.reads.on_answer(nonce, number, index),
        }

    def effect_handlers(self) -> dict[type[Effect], Callable[[Any], None]]:
        """Returns the handlers of a transaction's effects, by type."""
        return {
            Delivery: self._on_delivery,
            Cancellation: self.cancellations.on_cancellation,
            Overdue: self.cancellations.on_cancellation,
            Reconciliation: self.reconciler.on_reconciliation,
            QueueChanged: self.backlogs.on_change,
            KeyChanged: self.key_waiters.on_change,
        }

    def on_snapshot_installed(self) -> None:
        """Recovers the effects of the entries that a snapshot has skipped.

        Their results and task assignments are only in the state now, so the commands are resent and the tasks looked
        up.
        """
        self.proposer.resend()
        self.polls.on_snapshot_installed(self._machine.undelivered(*self._process))
        self.backlogs.on_snapshot_installed()
        self.barrier.on_applied()
        self.wake_all()

    def wake_all(self) -> None:
        """Wakes every query that waits for a change of the state."""
        self.key_waiters.wake_all()
        self.watches.wake_all()

    def _on_delivery(self, delivery: Delivery) -> None:
        self.polls.on_assignment(delivery)
        if delivery.node == self._process.node:  # The worker need not wait for the entry's tickets and metrics.
            self._applier.yield_after_command()

    def _on_commands(self, peer: str, floor: tuple[Any, ...], forwarded: Sequence[Any]) -> None:
        self.proposer.on_forwarded(peer, CommandId(*floor), tuple(map(command, forwarded)))

    def _listen(self, then: Callable[[Collection[bytes]], None] | None) -> None:
        self._state.on_write = then
