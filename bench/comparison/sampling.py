"""Measures one sample of running servers. A sample needs only LittleHorse's API and the chosen worker protocol."""

import asyncio
import itertools
import secrets
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from statistics import median

from konik.bench.comparison.servers import Servers
from konik.bench.load import STEPS, Background, RawClient
from konik.bench.machine import cpu_stopwatch
from konik.bench.report import percentiles_ms
from konik.bench.scenarios import latency, throughput
from konik.bench.workers import Protocol, reporting_worker
from konik.bench.workloads import Workload
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError, RequestError

IN_FLIGHT = 256
RAMP_UP_S = 2.0
POLL_INTERVAL_S = 0.05
FINISH_MAX_S = 60.0

DEFINE_ATTEMPTS = 10
DEFINITION_DELAY_S = 0.5
"""LittleHorse answers a Put before all its servers know the new definition."""

WARM_UP_WINDOW_S = 30.0
TREND_WINDOWS = 4
STILL_FALLING = 0.97


class WrongTaskCount(KonikError):
    """The worker did not get each task exactly once, so the sample is invalid."""


@dataclass(frozen=True)
class Polling:
    """The worker's polls at each node. With `blocks`, each waits until its report is stored."""

    per_node: int
    blocks: bool = False


ONE_POLL, MANY_POLLS = Polling(1), Polling(128)
FEW_POLLS = Polling(10, blocks=True)
"""Under full load most calls then wait in their queue, and few commands are in flight to share a log entry."""


@dataclass(frozen=True)
class Window:
    """An interval under full load."""

    cpu_ms_per_task: float
    tasks_per_s: float


@dataclass(frozen=True)
class Sample:
    """One round's result for one set of servers. Latency is the time from a report until the next task arrives."""

    cpu_ms_per_task: float
    tasks_per_s: float
    latency_p50_ms: float
    latency_p99_ms: float
    memory_mib: float


async def register(servers: Servers, workload: Workload) -> None:
    """Registers the benchmark's task and workflow, and waits until they can be used."""
    async with Client(servers.addresses, **servers.caller) as client:
        for attempt in range(1, DEFINE_ATTEMPTS + 1):
            try:
                await workload.register_with(servers.python, client)
                break
            except RequestError:
                if attempt == DEFINE_ATTEMPTS:
                    raise
                await asyncio.sleep(DEFINITION_DELAY_S)
    await asyncio.sleep(DEFINITION_DELAY_S)


async def sample(servers: Servers, protocol: Protocol, workload: Workload, seconds: float, latency_runs: int) -> Sample:
    """Measures latency with one workflow in flight, then CPU per task under full load, and then memory."""
    idle = await latency_ms(servers, protocol, workload, latency_runs)
    loaded = await window(servers, protocol, workload, seconds, IN_FLIGHT, MANY_POLLS)
    return Sample(loaded.cpu_ms_per_task, loaded.tasks_per_s, idle["p50"], idle["p99"], servers.memory_mib())


async def latency_ms(
    servers: Servers, protocol: Protocol, workload: Workload, runs: int, polling: Polling = ONE_POLL
) -> dict[str, float]:
    return percentiles_ms((await _one_at_a_time(servers, protocol, workload, runs, polling)).next_task_s)


async def window(
    servers: Servers,
    protocol: Protocol,
    workload: Workload,
    seconds: float,
    in_flight: int,
    polling: Polling = MANY_POLLS,
) -> Window:
    return (await under_load(servers, protocol, workload, in_flight, RAMP_UP_S, seconds, lambda _: True, polling))[0]


async def result_ms(servers: Servers, protocol: Protocol, workload: Workload, runs: int) -> float:
    """Measures how soon a caller learns of a run's result. The runs are extra ones, so that no other figure changes."""
    load = await _one_at_a_time(servers, protocol, workload, runs, ONE_POLL, awaits_results=True)
    return percentiles_ms(load.result_s)["p50"]


async def under_load(
    servers: Servers,
    protocol: Protocol,
    workload: Workload,
    in_flight: int,
    ramp_up_s: float,
    window_s: float,
    is_enough: Callable[[Sequence[Window]], bool],
    polling: Polling = MANY_POLLS,
) -> list[Window]:
    """Measures consecutive windows until `is_enough`, then lets all workflows finish. Raises WrongTaskCount."""
    wire, background = RawClient(caller=servers.caller), Background()
    load = throughput.Load(wire, background, servers.addresses, workload)
    windows: list[Window] = []
    async with (
        Client(servers.addresses, **servers.caller) as client,
        reporting_worker(
            client, protocol, wire, background, load.do, load.stored, polling.per_node, workload.task, polling.blocks
        ),
    ):
        for _ in range(in_flight):
            load.start_run()
            await background.until(asyncio.sleep(ramp_up_s / in_flight))
        while not windows or not is_enough(windows):
            started_at = time.monotonic()
            tasks_before = load.tasks
            used_ms = cpu_stopwatch(*servers.pids)
            await background.until(asyncio.sleep(window_s))
            tasks = load.tasks - tasks_before
            if not tasks:
                raise WrongTaskCount(f"{servers.addresses[0]} completed no task in {window_s:g} s")
            windows.append(Window(used_ms() / tasks, tasks / (time.monotonic() - started_at)))

        load.stop_starting()
        deadline = time.monotonic() + FINISH_MAX_S
        while load.tasks < load.started * STEPS and time.monotonic() < deadline:
            await background.until(asyncio.sleep(POLL_INTERVAL_S))
    if (load.tasks, load.workflows) != (load.started * STEPS, load.started):
        raise WrongTaskCount(
            f"{load.started} workflows of {STEPS} tasks were started at {servers.addresses[0]}, "
            f"but {load.tasks} tasks and {load.workflows} workflows were completed"
        )
    return windows


def has_stopped_falling(windows: Sequence[Window]) -> bool:
    """Whether CPU per task in the latest windows is within 3 % of the windows before them, or higher."""
    if len(windows) < 2 * TREND_WINDOWS:
        return False
    cpu = [window.cpu_ms_per_task for window in windows[-2 * TREND_WINDOWS :]]
    return median(cpu[TREND_WINDOWS:]) >= STILL_FALLING * median(cpu[:TREND_WINDOWS])


async def _one_at_a_time(
    servers: Servers, protocol: Protocol, workload: Workload, runs: int, polling: Polling, awaits_results: bool = False
) -> latency.Load:
    """Runs workflows one after the other. With `awaits_results`, a client waits for the result of each."""
    wire, background = RawClient(caller=servers.caller), Background()
    load, addresses, prefix = latency.Load(wire, workload), itertools.cycle(servers.addresses), secrets.token_hex(4)
    async with (
        Client(servers.addresses, **servers.caller) as client,
        reporting_worker(
            client, protocol, wire, background, load.do, load.stored, polling.per_node, workload.task, polling.blocks
        ),
    ):
        for number in range(latency.WARM_UP_RUNS + runs):
            if number == latency.WARM_UP_RUNS:
                load.forget()
            id, address = f"{prefix}-{number}", next(addresses)
            running = load.run_to_result(id, address, client) if awaits_results else load.run(id, address)
            try:
                async with asyncio.timeout(FINISH_MAX_S):
                    await background.until(running)
            except TimeoutError:
                raise WrongTaskCount(f"workflow {id} did not finish in {FINISH_MAX_S:g} s") from None
    return load
