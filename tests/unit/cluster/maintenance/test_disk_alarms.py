"""Commands that add data are refused once a majority needs a replica whose disk is nearly full."""

from types import SimpleNamespace

import pytest

from konik.cluster.consensus.network import Peer
from konik.cluster.maintenance.disk_alarms import ADDS_DATA, ALARM_SECONDS, DiskAlarms
from konik.cluster.peers import frames
from konik.statemachine import machine
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Code


class World:
    """Replica a of the voters a, b and c, with the learner d."""

    node = "a"

    def __init__(self):
        self.now, self.sent = 0.0, []
        self.connected = {name: Peer(b"", 1) for name in "bcd"}
        self.peer, self.peers, self.voters = self.connected.get, lambda: "bcd", lambda: "abc"
        driver = SimpleNamespace(send=lambda *frame: self.sent.append(frame))
        self.alarms = DiskAlarms(self, driver, SimpleNamespace(monotonic=lambda: self.now))

    def fill(self, names):
        for name in names:
            self.alarms.on_checked("full") if name == "a" else self.alarms.on_peer_alarm(name, True)


@pytest.mark.parametrize(
    ("full", "down", "said"),
    [
        ("a", "", None),
        ("bd", "", None),
        ("b", "b", None),
        ("a", "bc", None),
        ("ab", "", "the disks of a, b are nearly full"),
        ("bc", "", "the disks of b, c are nearly full"),
        ("b", "c", "the disk of b is nearly full"),
    ],
)
def test_who_must_be_full(full, down, said):
    world = World()
    world.fill(full)
    for name in down:
        del world.connected[name]
    refusal = world.alarms.refusal("RunWf")
    assert refusal is None if said is None else refusal.code is Code.RESOURCE_EXHAUSTED and said in refusal.message


def test_deletions_and_acknowledgements_are_accepted():
    world = World()
    world.fill("abc")
    assert machine and all(METHODS[name].kind is MethodKind.COMMAND for name in ADDS_DATA)
    refused = {name for name in METHODS if world.alarms.refusal(name)}
    assert refused == ADDS_DATA and not any(name.startswith("Delete") for name in refused)
    assert refused.isdisjoint({"CreateBulkJob", "TerminateWfRun", "PauseSchedule", "ReportTask", "AcknowledgeChanges"})


def test_an_alarm_ends_when_it_is_withdrawn_or_not_repeated():
    world = World()
    world.fill("ab")
    world.alarms.on_peer_alarm("b", False)
    assert world.alarms.refusal("RunWf") is None
    world.fill("b")
    world.now += ALARM_SECONDS
    assert world.alarms.refusal("RunWf") is None


def test_only_connected_peers_are_told_and_only_of_trouble():
    world = World()
    del world.connected["c"], world.connected["d"]
    for reason in (None, "full", "full", None, None):
        world.alarms.on_checked(reason)
    assert world.sent == [("b", frames.disk_alarm(is_raised=each)) for each in (True, True, False)]
