"""How a leader finds out whether a follower applies entries as fast as they are committed."""

import pytest

from konik.cluster.consensus.network import Peer
from konik.cluster.maintenance.apply_lag import LAG_SECONDS_MAX, WAIT_SECONDS_MAX, ApplyLag
from konik.cluster.maintenance.leader_duties import CHECK_SECONDS
from konik.cluster.peers import frames
from tests.unit.cluster.hand_clock import HandClock


class Pair:
    """The leader "a" and the learner "d". Frames arrive at once, unless `is_cut`."""

    def __init__(self) -> None:
        self.clock, self.process, self.is_cut = HandClock(), Peer(b"p" * 16, 1), False
        self.commit, self.applied = 100, 0
        self.sent = []
        self._waiting = []
        self.leader = ApplyLag(self.clock, self._send, lambda _: self.process, lambda: self.commit, None)
        self.learner = ApplyLag(self.clock, self._send, None, None, self._when_applied)

    def _send(self, to, frame):
        self.sent.append(frame)
        if not self.is_cut:
            receiver, sender = (self.learner, "a") if to == "d" else (self.leader, "d")
            handlers = {frames.LAG_PROBE: receiver.on_probe, frames.LAG_ANSWER: receiver.on_answer}
            handlers[frame[0]](sender, *frame[1:])
        return True

    def _when_applied(self, index, then):
        self._waiting.append((index, then))

    def step(self, committed=0, applied=0):
        """Lets the time between two checks pass. Returns the leader's verdict."""
        self.clock.advance(CHECK_SECONDS)
        self.commit += committed
        self.applied = min(self.commit, self.applied + applied)
        while self._waiting and self._waiting[0][0] <= self.applied:
            self._waiting.pop(0)[1]()
        return self.leader.may_vote("d")


@pytest.fixture
def pair():
    return Pair()


def test_a_learner_without_a_backlog_is_ready_at_the_second_check(pair):
    assert [pair.step(applied=100), pair.step()] == [False, True]


def test_a_learner_is_not_ready_while_it_works_off_a_backlog(pair):
    while not pair.step(committed=10, applied=15):
        pass
    assert pair.commit > 200
    assert pair.commit - pair.applied <= 10 * LAG_SECONDS_MAX / CHECK_SECONDS


def test_a_learner_that_falls_behind_again_is_not_ready(pair):
    assert [pair.step(applied=100), pair.step()] == [False, True]
    assert not [pair.step(committed=10) for _ in range(4)][-1]


def test_an_idle_follower_is_probed_only_until_it_has_applied_everything(pair):
    for _ in range(3):
        pair.step(applied=100)
    pair.sent.clear()
    assert all(pair.step() for _ in range(10))
    assert pair.sent == []
    assert not [pair.step(committed=1) for _ in range(4)][-1]


def test_a_lost_probe_is_repeated(pair):
    pair.is_cut = True
    assert not any(pair.step(applied=100) for _ in range(4))
    pair.is_cut = False
    assert [pair.step(), pair.step()] == [False, True]


def test_a_learner_that_stays_behind_is_ready_after_a_while(pair):
    verdicts = [pair.step(committed=10, applied=5) for _ in range(int(WAIT_SECONDS_MAX / CHECK_SECONDS) + 1)]
    assert verdicts[-1] and not any(verdicts[:-1])
    assert not pair.leader.keeps_up("d")


def test_a_learner_that_has_restarted_is_judged_anew(pair):
    pair.step(applied=100)
    pair.clock.advance(WAIT_SECONDS_MAX)
    assert pair.step()
    pair.process, pair.is_cut = Peer(b"q" * 16, 1), True
    assert not pair.step()


def test_an_answer_to_an_earlier_process_of_the_leader_is_ignored(pair):
    pair.leader.on_answer("d", 1)
    assert not pair.step()
    pair.leader.on_answer("d", 10**12)
    assert not pair.step()
