"""Checks the cluster's health on request, and reports only the problems that last.

An election or a change of the routing table looks like a problem for a moment. A check therefore repeats its survey
until each problem has either gone or lasted for a few seconds. In a healthy cluster it needs one survey, and while no
one asks it costs nothing.

One node asks all others, so the check needs no leader. A node that is cut off takes all others for dead, and so does
its console. The command and the alerts therefore prefer well connected nodes.

A problem is listed after 3 s, or twice `max_election_timeout_s` if that is longer. Elections, splits, moves and planned
restarts of up to two minutes are no problems. If a node hangs, the check can take half a minute.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from math import inf
from time import monotonic
from typing import Final

from konik.api.pb.cluster_pb2 import HealthReport, Problem
from konik.cluster.config import Config
from konik.cluster.operations.health import backups, rules, transfers
from konik.cluster.operations.health.facts import Survey

LASTING_SECONDS_MIN: Final = 3.0
"""How long a problem must last. With long election timeouts, it must last for two of them."""

SURVEY_SECONDS: Final = 1.0
"""The pause between two surveys. A report is reused for as long, so that callers cannot flood the cluster."""

ROUNDS_MAX: Final = 2
"""A failure can look like another one at first. The problems that appear during a round therefore get their own."""

CONFIRMED_SECONDS_MAX: Final = 60.0
"""How long after a report its problems are listed again without a new confirmation."""

RECENT_SECONDS_MAX: Final = 360.0
"""How long a report may stand in for a running check. Prometheus expects a scrape at least every five minutes."""

_Key = tuple[str, int | None, tuple[str, ...], str]


class Checker:
    """The health checks of one gateway. Concurrent callers share one check."""

    def __init__(
        self,
        survey: Callable[[], Awaitable[Survey]],
        config: Config,
        now: Callable[[], float] = monotonic,
        sleep: Callable[[float], Awaitable[None]] = asyncio.sleep,
    ) -> None:
        self._survey, self._config, self._now, self._sleep = survey, config, now, sleep
        self._running: asyncio.Task[HealthReport] | None = None
        self._report, self._reported_at = HealthReport(), -inf

    async def check(self) -> HealthReport:
        """Returns the current problems. It takes a few seconds if there is a new one."""
        return self._report if (running := self._start()) is None else await asyncio.shield(running)

    async def recent(self, seconds: float) -> HealthReport | None:
        """Like `check`, but after `seconds` it returns the previous report, or None if there is no recent one."""
        if (running := self._start()) is not None:
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await asyncio.shield(running)
        return self._report if self._now() - self._reported_at <= RECENT_SECONDS_MAX else None

    def close(self) -> None:
        if self._running is not None:
            self._running.cancel()

    def _start(self) -> asyncio.Task[HealthReport] | None:
        """Returns the running check, or None if the latest report is still current."""
        if self._running is None or self._running.done():
            is_current = self._now() - self._reported_at < SURVEY_SECONDS
            self._running = None if is_current else asyncio.create_task(self._check())
        return self._running

    async def _check(self) -> HealthReport:
        lasting_s = max(LASTING_SECONDS_MIN, 2 * self._config.max_election_timeout_s)
        is_recent = self._now() - self._reported_at <= CONFIRMED_SECONDS_MAX
        known = {_key(each) for each in self._report.problems if is_recent}
        survey, found = await self._look()
        for _ in range(ROUNDS_MAX):
            suspects, since = set(found), self._now()
            while suspects - known:
                await self._sleep(SURVEY_SECONDS)
                has_lasted = self._now() - since >= lasting_s
                survey, found = await self._look()
                suspects &= found.keys()
                if has_lasted:
                    break
            known = suspects
        self._reported_at = self._now()
        self._report = HealthReport(
            node=survey.node,
            problems=[problem for key, problem in found.items() if key in known],
            restarting=sorted(survey.restarting),
            answered=list(survey.facts),
            transfers=list(transfers.describe(survey)),
            backups=backups.destinations(survey),
        )
        return self._report

    async def _look(self) -> tuple[Survey, dict[_Key, Problem]]:
        survey = await self._survey()
        return survey, {_key(each): each for each in rules.problems(survey, self._config.min_election_timeout_s)}


def _key(problem: Problem) -> _Key:
    """Identifies a problem across surveys, in which its message may change."""
    partition = problem.partition if problem.HasField("partition") else None
    return problem.kind, partition, tuple(problem.nodes), problem.subject
