"""Only problems that last are reported, and a restart is excused for a while."""

import asyncio
from types import SimpleNamespace

import pytest

from konik.api.pb.health_pb2 import Announcement, Presence
from konik.cluster.operations import requests
from konik.cluster.operations.health.checker import LASTING_SECONDS_MIN, Checker
from konik.cluster.operations.health.presence import RESTART_SECONDS_MAX, STORE_FAILURE_SECONDS_MAX, Announcements
from tests.unit.cluster.operations.surveys import Sketch
from tests.unit.sdk.conftest import FakeClock

pytestmark = pytest.mark.asyncio

CONFIG = SimpleNamespace(min_election_timeout_s=0.3, max_election_timeout_s=0.6)


def checker_of(*sketches):
    """Each survey shows the next sketch, and the last one stays. Also returns the clock and the surveys' times."""
    clock, times = FakeClock(), []

    async def survey():
        times.append(clock.now)
        return sketches[min(len(times), len(sketches)) - 1].survey()

    return Checker(survey, CONFIG, clock.monotonic, clock.sleep), clock, times


def leaderless():
    sketch = Sketch()
    sketch.lose_leader(1)
    return sketch


async def test_concurrent_callers_of_a_healthy_cluster_share_one_survey():
    checker, _, times = checker_of(Sketch())
    reports = [*await asyncio.gather(checker.check(), checker.check()), await checker.check()]
    assert len(times) == 1 and not any(each.problems for each in reports)


async def test_elections_are_not_reported():
    checker, _, _ = checker_of(leaderless(), leaderless(), Sketch(), leaderless())
    assert not (await checker.check()).problems


async def test_a_failure_is_reported_although_its_diagnosis_changes_during_the_check():
    """The other nodes still count a frozen node as connected for a moment."""
    frozen, silent = Sketch(), Sketch()
    del frozen.facts["b"]
    silent.kill("b")
    checker, _, _ = checker_of(frozen, silent)
    assert [each.kind for each in (await checker.check()).problems] == ["node-down", *["under-replicated"] * 2]


async def test_a_problem_is_confirmed_once_and_ends_at_once():
    checker, clock, times = checker_of(*[leaderless()] * 5, Sketch())
    assert (await checker.check()).problems and times[-1] - times[0] >= LASTING_SECONDS_MIN
    for surveys, has_problems in ((5, True), (6, False)):
        clock.now += 30
        assert bool((await checker.check()).problems) == has_problems and len(times) == surveys


async def test_a_restart_is_excused_until_the_node_is_ready_or_overdue():
    clock = FakeClock()
    told = Announcements("a", clock.monotonic)

    async def after(**fields):
        if fields:
            await told.operations[requests.ANNOUNCE](Announcement(**fields).SerializeToString())
        return Presence.FromString((await told.operations[requests.PRESENCE](b"")).body)

    assert await after(node="b", is_stopping=True) == Presence(restarting=["b"])
    assert await after(node="b") == await after(node="a") == Presence()
    assert await after(node="c", is_stopping=True) == Presence(restarting=["c"])
    clock.now += RESTART_SECONDS_MAX
    assert await after() == Presence(gateway_is_silent=True)


async def test_an_object_store_fails_until_the_gateway_says_otherwise_or_stops_repeating_it():
    clock = FakeClock()
    told = Announcements("a", clock.monotonic)

    async def announce(**failures):
        await told.operations[requests.ANNOUNCE](Announcement(node="a", object_store=failures).SerializeToString())

    async def presence():
        return Presence.FromString((await told.operations[requests.PRESENCE](b"")).body)

    await announce(writes=True)
    assert await presence() == Presence(object_store={"writes": True})
    await announce()
    assert await presence() == Presence()
    await announce(reads=True)
    clock.now += STORE_FAILURE_SECONDS_MAX + 1
    assert await presence() == Presence()


@pytest.mark.parametrize("interval_s", [15, 61, 120, 300])
async def test_each_scrape_after_the_first_exports_a_lasting_problem(interval_s):
    checker, clock, _ = checker_of(leaderless())
    assert await checker.recent(0) is None
    for _ in range(3):
        await checker.check()
        clock.now += interval_s
        assert (await checker.recent(0)).problems
