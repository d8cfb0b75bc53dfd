"""Which clocks differ from a majority's, and which time a majority has reached."""

from types import SimpleNamespace

import pytest

from konik.cluster.maintenance.clock_offsets import BROADCAST_SECONDS, ClockOffsets
from tests.unit.cluster.hand_clock import HandClock


class World:
    """The node "a"."""

    def __init__(self, voters="abc"):
        self.clock, self.voters, self.sent = HandClock(), voters, []
        view = SimpleNamespace(node="a", voters=lambda: self.voters, peers=lambda: self.voters[1:])
        self.clocks = ClockOffsets(view, self.clock, self.clock, lambda peer, _: self.sent.append(peer))

    def hear(self, **ahead_s):
        for peer, seconds in ahead_s.items():
            self.clocks.on_peer_time(peer, int((self.clock.wall() + seconds) * 1000))

    def errors(self):
        return [self.clocks.error_of(name) for name in self.voters]


@pytest.fixture
def world():
    world = World()
    world.hear(b=0, c=0)
    return world


def test_the_time_is_sent_repeatedly_until_the_stop(world):
    world.clocks.start()
    world.clock.advance(BROADCAST_SECONDS * 2.5)
    world.clocks.stop()
    world.clock.advance(BROADCAST_SECONDS * 2.5)
    assert world.sent == ["b", "c"] * 3


@pytest.mark.parametrize(
    ("heard", "errors", "majority"),
    [
        ({}, [0], 0),
        ({}, [None, None, None], 0),
        ({"b": 0.25, "c": 0.5}, [-0.25, 0, 0.25], 0),
        ({"b": 0, "c": 60}, [0, 0, 60], 0),
        ({"b": -60, "c": -60}, [60, 0, 0], -60),
        ({"b": 60, "c": 60}, [-60, 0, 0], 60),
        ({"b": 10, "c": 60}, [-10, 0, 50], 10),
        ({"b": 60}, [0, 0, None], 0),
        ({"b": -60}, [0, 0, None], -60),
        ({"b": 0, "c": -60, "d": -60}, [0, 0, 0, 0], -60),
        ({"b": 0, "c": -60}, [0, 0, 0, None, None], -60),
    ],
)
def test_only_a_majority_proves_a_clock_wrong_or_moves_the_time_ahead(heard, errors, majority):
    world = World("abcde"[: len(errors)])
    world.hear(**heard)
    assert world.errors() == errors
    assert world.clocks.majority_wall() == world.clock.wall() + majority


def test_a_step_of_the_own_clock_is_noticed_at_once(world):
    world.clock.wall_ahead += 60
    assert world.errors() == [60, 0, 0] and not world.clocks.is_confirmed()
    world.clock.wall_ahead -= 60
    assert world.errors() == [0, 0, 0] and world.clocks.is_confirmed()


def test_frames_that_were_delayed_together_do_not_make_a_clock_wrong(world):
    world.clock.advance(10)
    for late in (8, 6, 4, 2):
        world.hear(b=-late, c=-late)
        assert world.errors() == [0, 0, 0]


def test_a_clock_that_was_set_back_is_noticed_with_its_second_frame(world):
    for _ in range(2):
        world.clock.advance(BROADCAST_SECONDS)
        world.hear(b=-60)
    assert world.errors() == [0, -60, 0]


def test_a_peer_that_reconnects_is_judged_by_its_next_frame(world):
    world.clocks.on_connected("b")
    assert world.sent == ["b"] and world.errors() == [0, None, 0]
    world.hear(b=-60)
    assert world.errors() == [0, -60, 0]


def test_only_voters_count(world):
    world.hear(c=60, d=60, e=60)
    assert world.errors() == [0, 0, 60]
