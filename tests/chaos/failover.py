"""Measures how long clients of the other nodes wait when the leader is lost, in five ways.

usage: python -m tests.chaos.failover --times 50 [--logs DIRECTORY] [--write]

Callers send to the two other nodes at a fixed rate. The result is the longest time in which none of them got an
acknowledgement. The old leader rejoins before the next fault. The exit code is 1 if a command was lost or duplicated,
and 2 if this machine does not permit the faults.
"""

import asyncio
import sys
import time
from dataclasses import dataclass
from random import Random
from statistics import median

from konik.bench.audit import Verdict, audit, gap
from konik.bench.scenarios import failover as steady
from konik.sdk import Client
from tests.chaos import report
from tests.chaos.command_line import arguments, run_on_machines
from tests.chaos.faults import Fault, IsolateLeader, KillLeader, PauseLeader, PowerOffLeader, StopLeader
from tests.chaos.machines import Machines

MOVE_SECONDS = 1.0
"""The time between moving the callers away from the leader and the fault, so that none has a call open there."""

WATCH_SECONDS = 3.0
"""How long the callers are observed after the fault."""

RECOVERY_SECONDS_MAX = 60.0
CALLERS = steady.Settings(kills=0, rate=50.0, callers=8, graceful=False)
"""Two cores must carry this load and a restarting node. Otherwise the gaps measure the machine's backlog."""


@dataclass(frozen=True)
class Target:
    """The target for the seconds without an answer. None means that there is none."""

    median: float
    worst: float | None


FAULTS: tuple[tuple[type[Fault], Target], ...] = (
    (KillLeader, Target(0.1, 0.5)),
    (PowerOffLeader, Target(0.7, 1.5)),
    (PauseLeader, Target(0.7, 1.5)),
    (IsolateLeader, Target(0.7, 1.5)),
    (StopLeader, Target(0.05, None)),
)


def main() -> int:
    parser = arguments(__doc__)
    parser.add_argument("--times", type=int, default=50)
    given = parser.parse_args()
    rows, is_clean = run_on_machines(given.logs, lambda machines: _measure(machines, given.times), settings={})
    print("\n".join(rows))
    if given.write:
        report.write("make failovers", rows)
    return 0 if is_clean else 1


async def _measure(machines: Machines, times: int) -> tuple[list[str], bool]:
    rows = [
        f"{CALLERS.rate:g} commands per second from {CALLERS.callers} callers.",
        "",
        "| fault | times | unavailable, median | worst | lost | duplicated |",
        "|---|---|---|---|---|---|",
    ]
    is_clean = True
    for kind, target in FAULTS:
        gaps, verdict, refused = await _lose_leaders(machines, kind, times)
        worst = "" if target.worst is None else f", and {target.worst} s at worst"
        print(f"{kind.name}: the target is a median of {target.median} s{worst}", flush=True)
        rows.append(
            f"| {kind.name} | {times} | {median(gaps):.2f} s | {max(gaps):.2f} s "
            f"| {len(verdict.lost)} | {len(verdict.duplicated)} |"
        )
        for violation in (*verdict.lost, *verdict.duplicated, *refused):
            is_clean = False
            print(f"    {violation}", flush=True)
    return rows, is_clean


async def _lose_leaders(machines: Machines, kind: type[Fault], times: int) -> tuple[list[float], Verdict, list[str]]:
    """Returns the longest gap of each fault, the audit of all commands, and the refused calls."""
    addresses = [node.client for node in machines.cluster.nodes]
    async with Client(addresses) as client, steady.prepared(client, CALLERS, addresses) as load:
        load.start()
        gaps = [await _lose_leader(machines, kind, load, number) for number in range(times)]
        await load.stop()
        await load.complete(client)
        verdict = audit(load.journal, await steady.read_back(client, load.journal))
        return gaps, verdict, load.journal.refused


async def _lose_leader(machines: Machines, kind: type[Fault], load: steady.Load, number: int) -> float:
    fault = await _choose(machines, kind, load)
    started = time.monotonic()
    injection = asyncio.create_task(asyncio.to_thread(fault.start))
    await load.watch(WATCH_SECONDS)
    await injection
    longest = gap(load.journal.acknowledged_at, started, started + WATCH_SECONDS)
    await asyncio.to_thread(fault.heal)
    await asyncio.to_thread(machines.cluster.whole, RECOVERY_SECONDS_MAX)
    print(f"{time.strftime('%H:%M:%S')} {kind.name} #{number + 1}: {longest:.3f} s", flush=True)
    return longest


async def _choose(machines: Machines, kind: type[Fault], load: steady.Load) -> Fault:
    """Moves the callers away from the leader, and returns the fault once the leader has not changed meanwhile."""
    while True:
        fault = await asyncio.to_thread(kind, machines, Random())
        load.use([node.client for node in machines.others(fault.leader)])
        await load.watch(MOVE_SECONDS)
        if await asyncio.to_thread(machines.cluster.leader) is fault.leader:
            return fault


if __name__ == "__main__":
    sys.exit(main())
