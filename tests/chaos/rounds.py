"""Rounds of fault injection under all workloads, each followed by an audit.

In a round, the clients start, a fault is injected and healed, and the cluster recovers. Then every run must finish
correctly, and is deleted. The steady callers use nodes that are not the fault's victims. Their longest time without an
acknowledgement is the fault's cost.

`konik health` must be silent before and after each fault. It reports only what lasts for seconds, so the first fault of
each kind lasts until it is named. Later ones keep their drawn durations, most of which are shorter.
"""

import asyncio
import secrets
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack
from dataclasses import dataclass, field, replace
from math import inf
from random import Random
from typing import TypeVar

import httpx2

from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest
from konik.bench.audit import audit, gap
from konik.bench.load import RawClient, define
from konik.bench.scenarios import failover as steady
from konik.bench.workers import PollingWorker
from konik.sdk import Client, Worker, Workflow
from tests.chaos import diagnoses
from tests.chaos.bank import CREDIT, TRANSFER, Bank, Transfers, transfer
from tests.chaos.cleanup import remove_wf_runs
from tests.chaos.faults import Fault
from tests.chaos.files import Files, archive
from tests.chaos.limits import Imports, limited_import
from tests.chaos.lists import LIST, Lists, append_only_list
from tests.chaos.long_runs import LONG_RUN, STEADY, LongRuns, Steps, long_run
from tests.chaos.machines import Machines
from tests.chaos.splits import Split
from tests.chaos.users import KonikUser, PublishedUser, User
from tests.chaos.workloads import Workload
from tests.linearisability.checker import Operation, Outcome, check
from tests.linearisability.ledger import Ledger
from tests.processes.callers import assert_states_agree, waits_for_go
from tests.processes.ledger_clients import EVENT, LedgerClient
from tests.processes.published_client import PublishedClient

CALM = "waits-for-go"
"""A workflow that drives the cluster to its next state checksum."""

CALM_SECONDS = 1.0
"""The time under load before a fault, and again after it."""

RECOVERY_SECONDS_MAX = 60.0
USERS_PAUSE_SECONDS = 0.2
LEDGER_CLIENTS, LEDGER_PAUSE_SECONDS = 4, 0.1
CALL_SECONDS_MAX = 20.0
THREADS = 16

STEADY_CALLERS = steady.Settings(kills=0, rate=60.0, callers=4, graceful=False, streams=2)

Result = TypeVar("Result")


@dataclass(frozen=True)
class Injection:
    """One injected fault, and its cost."""

    fault: str
    seconds: float
    """Its duration."""
    gap_s: float
    """The longest time without an answer to a steady caller."""
    recovery_s: float
    """The time from its end until all nodes had caught up."""
    terms: int
    """The number of new Raft terms."""

    def __str__(self) -> str:
        return (
            f"{self.fault}, {self.seconds:.1f} s: no answer for {self.gap_s:.3f} s, "
            f"recovered {self.recovery_s:.1f} s after its end, {self.terms} new terms"
        )


@dataclass
class Round:
    """The result of one round."""

    injections: list[Injection] = field(default_factory=list)
    splits: list[str] = field(default_factory=list)
    acknowledged: int = 0
    lost: int = 0
    duplicated: int = 0
    violations: list[str] = field(default_factory=list)

    def __str__(self) -> str:
        audited = f"{self.acknowledged} acknowledged, {self.lost} lost, {self.duplicated} duplicated"
        return "; ".join([*self.splits, f"{audited}, {len(self.violations)} violations"])


class Rounds:
    """An async context manager that owns the clients and workers."""

    def __init__(
        self, machines: Machines, seed: int, seconds_max: float = inf, calm_seconds: float = CALM_SECONDS
    ) -> None:
        """`seed` determines all random choices. No fault lasts longer than `seconds_max`."""
        self._machines = machines
        self.named: set[type[Fault]] = set()
        """The kinds of fault that `konik health` need not name again."""
        self._fault_rng, self._user_rng = Random(f"faults {seed}"), Random(f"users {seed}")
        self._seconds_max, self._calm_seconds = seconds_max, calm_seconds
        self._slowdown = machines.partitions + 1 if machines.has_partitions else 1
        """The load is divided by the processes of a node, which share its cores. Overload would hide the faults."""
        self._addresses = [node.client for node in machines.cluster.nodes]
        self._bank, self._steps = Bank(self._user_rng), Steps()
        self._threads = ThreadPoolExecutor(THREADS)
        self._stack = AsyncExitStack()

    async def __aenter__(self) -> "Rounds":
        async with AsyncExitStack() as stack:
            stack.callback(self._threads.shutdown, cancel_futures=True)
            self._wire = RawClient()
            stack.push_async_callback(self._wire.close)
            self._client = await stack.enter_async_context(self._new_client())
            self._http = await stack.enter_async_context(httpx2.AsyncClient(verify=self._machines.web_tls))
            self._ledger_clients = [await stack.enter_async_context(self._new_client()) for _ in range(LEDGER_CLIENTS)]
            self._published = [PublishedClient(address) for address in self._addresses]
            for published in self._published:
                await self._in_thread(published.__enter__)
                stack.push_async_callback(self._in_thread, published.__exit__)
            await self._define()
            await self._start_worker(stack)
            assert await self._in_thread(diagnoses.until_healthy, self._machines, "the start") == []
            self._stack = stack.pop_all()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._stack.aclose()

    def _new_client(self) -> Client:
        return Client(self._addresses, timeout_s=CALL_SECONDS_MAX)

    async def _in_thread(self, do: Callable[..., Result], *arguments: object) -> Result:
        return await asyncio.get_running_loop().run_in_executor(self._threads, do, *arguments)

    async def _define(self) -> None:
        for event in (steady.EVENT, EVENT):
            await self._client.put_external_event_def(PutExternalEventDefRequest(name=event))
        await define(self._client, Workflow(steady.WORKFLOW, steady.step_event_step))
        published = self._published[0]
        await self._in_thread(published.deploy, CALM, waits_for_go)
        await self._in_thread(published.work, self._bank.credit(), CREDIT)
        await self._in_thread(self._published[1].work, self._steps.steady(), STEADY)

    async def _start_worker(self, stack: AsyncExitStack) -> None:
        worker = Worker(self._client, [*self._bank.tasks(), *self._steps.tasks()], grace_s=1.0)
        await worker.register()
        working = asyncio.create_task(worker.run())

        async def end() -> None:
            worker.stop()
            await working

        stack.push_async_callback(end)
        for name, program in ((TRANSFER, transfer), (LIST, append_only_list), (LONG_RUN, long_run)):
            await Workflow(name, program).register(self._client)
        await limited_import.register(self._client)
        await archive.register(self._client)

    async def round(self, *kinds: type[Fault], splits: int = 0) -> Round:
        """Injects one fault after the other, and then audits. Violations are listed in the result, and not raised.

        The first `splits` faults each occur while the largest partition is being split.
        """
        round = Round()
        histories: dict[str, list[Operation]] = {}
        callers = replace(STEADY_CALLERS, rate=STEADY_CALLERS.rate / self._slowdown)
        load = steady.Load(self._wire, callers, self._addresses)
        poller = PollingWorker(self._wire, load.work, STEADY_CALLERS.streams)
        await poller.start(self._client)
        over = asyncio.Event()
        user = KonikUser(self._client)
        imports = [Imports(self._user_rng, self._client)] if self._machines.has_partitions else []
        for each in imports:
            self._stack.push_async_callback(each.stop)
        workloads = (
            Transfers(self._user_rng, self._bank),
            Lists(self._user_rng),
            LongRuns(self._user_rng, self._steps),
            Files(self._user_rng, self._http, [*self._machines.web.values()]),
            *imports,
        )
        users = self._start_workloads(
            workloads, [user, *(PublishedUser(each, self._threads) for each in self._published)], over
        )
        ledgers = self._start_ledger_clients(histories, over)
        try:
            load.start()
            for number, kind in enumerate(kinds):
                await self._inject(kind, load, round, splits=number < splits)
            over.set()
            await asyncio.gather(users, ledgers)
            await load.stop()
            await self._audit(load, round)
        finally:
            over.set()
            users.cancel()
            ledgers.cancel()
            await asyncio.gather(users, ledgers, return_exceptions=True)
            await poller.stop()
            await load.cancel()
        for workload in workloads:
            round.violations += await workload.violations(self._client)
        round.violations += [*user.violations, *_not_linearisable(histories)]
        try:
            await self._in_thread(assert_states_agree, self._machines.cluster, CALM)
        except AssertionError as difference:
            round.violations.append(str(difference))
        if not round.violations:
            workflows = steady.WORKFLOW, CALM, TRANSFER, LIST, LONG_RUN, limited_import.name, archive.name
            await remove_wf_runs(self._client, workflows)
            self._machines.object_store.objects.clear()
        return round

    def _start_workloads(
        self, workloads: Sequence[Workload], users: Sequence[User], over: asyncio.Event
    ) -> "asyncio.Future[list[None]]":
        pause = USERS_PAUSE_SECONDS * self._slowdown
        return asyncio.gather(*(workload.repeat(user, over, pause) for workload in workloads for user in users))

    def _start_ledger_clients(
        self, histories: dict[str, list[Operation]], over: asyncio.Event
    ) -> "asyncio.Future[list[None]]":
        prefix, pause = f"client-{secrets.token_hex(4)}", LEDGER_PAUSE_SECONDS * self._slowdown
        return asyncio.gather(
            *(
                LedgerClient(f"{prefix}-{number}", client, self._addresses, histories, pause).run(over)
                for number, client in enumerate(self._ledger_clients)
            )
        )

    async def _inject(self, kind: type[Fault], load: steady.Load, round: Round, *, splits: bool) -> None:
        """Injects and heals one fault, with a calm period before and after it."""
        cluster = self._machines.cluster
        fault = await self._choose(kind, load)
        seconds, term = min(fault.seconds, self._seconds_max), await self._in_thread(self._term)
        errors = len(load.journal.unknown)
        round.violations += await self._in_thread(diagnoses.is_healthy, self._machines)
        if must_be_named := not kind.is_planned and kind not in self.named:
            self.named.add(kind)
            fault.make_evident()
        split = await self._in_thread(Split, self._machines, self._fault_rng) if splits else None
        started = time.monotonic()
        if kind.is_planned and split is None:
            round.violations += await self._in_thread(diagnoses.start_without_problems, fault)
        else:
            await self._in_thread(fault.start)
        injected = time.monotonic()
        await load.watch(seconds)
        if must_be_named:
            round.violations += await self._in_thread(diagnoses.until_named, fault)
            seconds = time.monotonic() - injected
        await self._in_thread(fault.heal)
        healed = time.monotonic()
        try:
            if split is not None:
                round.splits.append(await self._in_thread(split.outcome))
            await self._in_thread(cluster.whole, RECOVERY_SECONDS_MAX)
        except AssertionError as failure:
            round.violations.append(str(failure))
        round.violations += [f"{node.name} has exited:\n{node.tail()}" for node in cluster.nodes if not node.is_running]
        whole = time.monotonic()
        round.violations += [f"{fault.name}: {violation}" for violation in await self._in_thread(fault.violations)]
        round.violations += await self._in_thread(diagnoses.until_healthy, self._machines, fault.name)
        await load.watch(self._calm_seconds)
        longest = gap(load.journal.acknowledged_at, started, time.monotonic())
        terms = await self._in_thread(self._term) - term
        round.injections.append(Injection(fault.name, seconds, longest, whole - healed, terms))
        print(f"{time.strftime('%H:%M:%S')}   {round.injections[-1]}", flush=True)
        if self._machines.others(*fault.victims):
            round.violations += [f"{fault.name}: a surviving node failed {it}" for it in load.journal.unknown[errors:]]

    def _term(self) -> int:
        return max(status.term for status in self._machines.cluster.statuses())

    async def _choose(self, kind: type[Fault], load: steady.Load) -> Fault:
        """Draws a fault and moves the callers away from its victims. Repeats that if the leader has changed."""
        await asyncio.gather(*map(self._wire.connect, self._addresses))
        while True:
            fault = await self._in_thread(kind, self._machines, self._fault_rng)
            load.use([node.client for node in self._machines.others(*fault.victims)] or self._addresses)
            await load.watch(self._calm_seconds)
            if await self._in_thread(self._machines.cluster.leader) is fault.leader:
                return fault

    async def _audit(self, load: steady.Load, round: Round) -> None:
        await load.complete(self._client)
        journal = load.journal
        verdict = audit(journal, await steady.read_back(self._client, journal))
        round.acknowledged = journal.acknowledged
        round.lost, round.duplicated = len(verdict.lost), len(verdict.duplicated)
        round.violations += [f"lost: {each}" for each in verdict.lost]
        round.violations += [f"duplicated: {each}" for each in verdict.duplicated]
        round.violations += [f"refused: {each}" for each in journal.refused]


def _not_linearisable(histories: dict[str, list[Operation]]) -> list[str]:
    verdicts = {ledger: check(Ledger(), history) for ledger, history in histories.items()}
    return [
        f"{ledger}: {verdict}" for ledger, verdict in verdicts.items() if verdict.outcome is not Outcome.LINEARISABLE
    ]
