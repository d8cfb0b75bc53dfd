"""The bank workload: a transfer debits one account and credits another, and is refunded if that one is closed.

The workers hold the accounts. They book each task idempotently, and sometimes fail before or after the booking. Wrong
balances therefore show that the cluster has skipped or repeated a task.
"""

import threading
from collections import Counter
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from random import Random
from typing import Any

from littlehorse.exceptions import LHTaskException
from littlehorse.worker import WorkerContext

from konik.sdk import Client, Task, TaskContext, TaskException, ThreadBuilder
from tests.chaos.users import User
from tests.chaos.workloads import COMPLETED, RETRIES, TASK_TIMEOUT_SECONDS, Workload, final_statuses

TRANSFER = "transfer"
DEBIT, CREDIT, REFUND = "debit", "credit", "refund"
ACCOUNT_CLOSED = "account-closed"

ACCOUNTS, CLOSED = range(10), frozenset({7, 9})
AMOUNT_MAX = 100
FAILURE_PROBABILITY = 0.1
"""The probability that an attempt fails before its booking, and again after it."""


def transfer(wf: ThreadBuilder) -> None:
    source, target, amount = wf.declare_int("source"), wf.declare_int("target"), wf.declare_int("amount")
    options = {"retries": RETRIES, "timeout_seconds": TASK_TIMEOUT_SECONDS}
    wf.execute(DEBIT, source, amount, **options)
    credited = wf.execute(CREDIT, target, amount, **options)
    wf.handle_exception(credited, lambda handler: handler.execute(REFUND, source, amount, **options), ACCOUNT_CLOSED)


@dataclass(frozen=True)
class Booking:
    run: str
    task: str
    account: int
    amount: int


class Bank:
    """The accounts, and the tasks of Konik's and LittleHorse's workers. The tasks may run in several threads."""

    def __init__(self, rng: Random) -> None:
        self._rng, self._lock = rng, threading.Lock()
        self.bookings: dict[tuple[str, str], Booking] = {}
        """The bookings by run id and task guid."""
        self.attempts: Counter[tuple[str, str, int]] = Counter()

    def _book(self, context: TaskContext | WorkerContext, task: str, account: int, amount: int) -> None:
        run, guid = context.task_run_id.wf_run_id.id, context.task_run_id.task_guid
        with self._lock:
            self.attempts[run, guid, context.attempt_number] += 1
            self._maybe_fail()
            self.bookings.setdefault((run, guid), Booking(run, task, account, amount))
            self._maybe_fail()

    def _maybe_fail(self) -> None:
        if self._rng.random() < FAILURE_PROBABILITY:
            raise RuntimeError("an injected failure")

    def tasks(self) -> list[Task[Any]]:
        """Returns the tasks for Konik's worker, which reopens a broken stream at once."""

        async def debit(account: int, amount: int, context: TaskContext) -> None:
            self._book(context, DEBIT, account, -amount)

        async def credit(account: int, amount: int, context: TaskContext) -> None:
            if account in CLOSED:
                raise TaskException(ACCOUNT_CLOSED, f"account {account} is closed")
            self._book(context, CREDIT, account, amount)

        async def refund(account: int, amount: int, context: TaskContext) -> None:
            self._book(context, REFUND, account, amount)

        return [Task(debit), Task(credit), Task(refund)]

    def credit(self) -> Callable[[int, int, WorkerContext], Awaitable[None]]:
        """Returns the task for LittleHorse's worker, which may take a minute to reopen a broken stream."""

        async def credit(account: int, amount: int, context: WorkerContext) -> None:
            if account in CLOSED:
                raise LHTaskException(ACCOUNT_CLOSED, f"account {account} is closed")
            self._book(context, CREDIT, account, amount)

        return credit

    @property
    def sum(self) -> int:
        """The sum of all balances. It is zero when no transfer is in progress."""
        return sum(booking.amount for booking in self.bookings.values())

    def of(self, run: str) -> list[Booking]:
        """Returns a transfer's bookings in order."""
        return [booking for booking in self.bookings.values() if booking.run == run]


@dataclass(frozen=True)
class Order:
    source: int
    target: int
    amount: int


class Transfers(Workload):
    def __init__(self, rng: Random, bank: Bank) -> None:
        super().__init__(rng)
        self._bank = bank
        self._orders: dict[str, Order] = {}

    async def act(self, user: User) -> None:
        source, target = self.rng.sample([*ACCOUNTS], 2)
        run, order = self.new_id(), Order(source, target, self.rng.randint(1, AMOUNT_MAX))
        self._orders[run] = order
        await user.run(TRANSFER, run, vars(order))

    def expected(self, run: str) -> list[Booking]:
        """Returns the bookings that a transfer must make."""
        order = self._orders[run]
        debit = Booking(run, DEBIT, order.source, -order.amount)
        if order.target in CLOSED:
            return [debit, Booking(run, REFUND, order.source, order.amount)]
        return [debit, Booking(run, CREDIT, order.target, order.amount)]

    async def violations(self, client: Client) -> list[str]:
        found = []
        for run, status in (await final_statuses(client, [*self._orders])).items():
            if status != COMPLETED:
                found.append(f"transfer {run} is {status}")
            expected, booked = self.expected(run), self._bank.of(run)
            if booked != expected:
                found.append(f"transfer {run}: booked {booked}, expected {expected}")
        if self._bank.sum:
            found.append(f"the sum of all accounts is off by {self._bank.sum}")
        twice = [attempt for attempt, times in self._bank.attempts.items() if times > 1]
        return found + [f"attempt {attempt} was executed twice" for attempt in twice]
