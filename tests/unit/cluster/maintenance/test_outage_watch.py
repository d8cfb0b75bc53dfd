"""The leader records the end of each outage in the log."""

import pytest

from konik.cluster import entries
from konik.cluster.maintenance.outage_watch import CHECK_SECONDS, OUTAGE_SECONDS
from konik.statemachine import meta
from konik.statemachine.version import RECORDED_OUTAGES
from tests.unit.cluster.replica.world import World


def write(world):
    """Commits an entry, and returns it."""
    world.services.callers.proposer.tick()
    world.commit()
    return entries.unpack(world.log[-1])


def now_ms(world):
    return world.services.callers.proposer.leader_clock.now_ms()


def leading(world):
    world.lead()
    world.clock.advance(1)
    world.commit()
    write(world)
    return world


@pytest.fixture
def world(clock):
    return leading(World(clock))


def test_a_new_leader_records_when_it_has_started_to_serve(clock):
    started_ms = int(clock.wall() * 1000)
    assert meta.outage_end_ms(leading(World(clock)).view) == started_ms


def test_a_time_without_commands_is_no_outage(world):
    world.clock.advance(60)
    assert write(world).outage_end_ms == 0


def test_the_first_entry_after_a_pause_records_it_and_the_next_one_does_not(world):
    world.clock.now += OUTAGE_SECONDS
    first = write(world)
    assert meta.outage_end_ms(world.view) == first.outage_end_ms == first.time_ms
    assert write(world).outage_end_ms == 0


def test_an_idle_leader_writes_nothing_for_an_outage_until_its_next_entry(world):
    world.clock.now += OUTAGE_SECONDS
    resumed_ms = now_ms(world)
    written = len(world.log)
    world.clock.advance(60)
    assert len(world.log) == written and write(world).outage_end_ms == resumed_ms


def test_an_entry_that_the_log_refuses_does_not_use_up_the_record(world, monkeypatch):
    world.clock.now += OUTAGE_SECONDS
    with monkeypatch.context() as patch:
        patch.setattr(world.services.callers.proposer, "_propose", lambda data: None)
        world.services.callers.proposer.tick()
    assert write(world).outage_end_ms


def test_a_stall_of_writes_is_an_outage_until_it_ends(world):
    world.driver.core.log.last += 1
    world.clock.advance(2 * OUTAGE_SECONDS)
    world.driver.core.commit += 1
    resumed_ms = now_ms(world)
    world.clock.advance(60)
    assert write(world).outage_end_ms == pytest.approx(resumed_ms, abs=1000 * CHECK_SECONDS)


def test_nothing_is_recorded_while_a_member_could_not_read_it(clock):
    world = World(clock, offered_version=RECORDED_OUTAGES.version - 1)
    leading(world).clock.now += OUTAGE_SECONDS
    assert write(world).outage_end_ms == meta.outage_end_ms(world.view) == 0
