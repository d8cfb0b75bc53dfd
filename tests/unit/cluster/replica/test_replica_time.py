"""The time that a replica reports, and with which a gateway and its clients date request ids."""

import pytest

from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.cluster import entries
from konik.cluster.links.cluster_time import ClusterTime
from konik.cluster.partitions.interface import ReplicaStatus
from konik.cluster.peers import frames
from konik.cluster.raft.roles import Role
from konik.statemachine.entry import Batch, ClientId
from konik.statemachine.limits import CLIENT_ID_AGE_MS_MAX
from konik.statemachine.rejection import Code
from konik.statemachine.version import KNOWN
from tests.unit.cluster.hand_clock import HandClock
from tests.unit.cluster.replica.world import World

HOUR_S = 3_600


def restarted(down_s=HOUR_S, wrong_s=0):
    """Returns a replica that has started `down_s` after its last entry. Its wall clock is ahead by `wrong_s`."""
    world = World(HandClock())
    world.log.append(entries.pack(Batch(KNOWN, int((world.clock.wall() - down_s) * 1000), (), ())))
    world.commit()
    world.clock.wall_ahead += wrong_s
    world.services.start()
    return world


def leading():
    world = restarted()
    world.lead()
    return world


def deliver(leader, follower):
    """Passes on what the leader has sent. Each of the two calls the other "b"."""
    for _, frame in leader.frames:
        follower.services.on_peer_message("b", frame)
    leader.frames.clear()


def connect(leader, follower):
    leader.frames.clear()
    leader.services.on_connection("b", True)
    follower.follow()
    deliver(leader, follower)


def wait(seconds, *worlds):
    for world in worlds:
        world.clock.advance(seconds)


def assert_suits(time_ms, leader):
    """An id with that date is not from the future, and has nearly its whole life left."""
    assert 0 <= leader.services.callers.proposer.leader_clock.now_ms() - time_ms <= CLIENT_ID_AGE_MS_MAX // 20


@pytest.mark.parametrize(("role", "leader"), [(Role.FOLLOWER, None), (Role.FOLLOWER, "b"), (Role.LEADER, "a")])
def test_a_command_that_a_gateway_dates_right_after_a_long_downtime_runs(role, leader):
    world, results = restarted(), []
    world.become(role, leader)
    gateway = ClusterTime(world.clock)
    gateway.note(0, "a", ReplicaStatus(world.services.now_ms, leader is not None, role is Role.LEADER, False))
    id, request = ClientId("id", gateway.now_ms([0])), PutTaskDefRequest(name="a").SerializeToString()
    world.services.callers.proposer.submit("PutTaskDef", "default", "anonymous", id, request, results.append)
    world.become(Role.FOLLOWER, None)
    world.lead()
    assert [(result.code, result.message) for result in results] == [(Code.OK, "")]


def test_a_new_replica_has_no_time_until_the_leader_sends_it():
    leader, follower = leading(), World(HandClock())
    assert follower.services.now_ms == 0
    connect(leader, follower)
    assert_suits(follower.services.now_ms, leader)


def test_after_a_short_downtime_the_wall_clock_is_not_needed():
    world = restarted(down_s=10, wrong_s=60)
    assert world.services.now_ms == world.services.machine.time_ms


@pytest.mark.parametrize("wrong_s", [0, HOUR_S, -HOUR_S])
def test_a_follower_that_restarts_in_an_idle_cluster_gets_the_leaders_time(wrong_s):
    leader, follower = leading(), restarted(wrong_s=wrong_s)
    connect(leader, follower)
    assert_suits(follower.services.now_ms, leader)


def test_a_new_leader_sends_its_time_at_once():
    leader, follower = leading(), restarted(wrong_s=HOUR_S)
    deliver(leader, follower)
    assert_suits(follower.services.now_ms, leader)


def test_a_follower_keeps_the_time_of_an_idle_leader_when_all_wall_clocks_jump():
    leader, follower = leading(), restarted()
    connect(leader, follower)
    leader.clock.wall_ahead += 2 * HOUR_S
    follower.clock.wall_ahead += 2 * HOUR_S
    wait(600, leader, follower)
    deliver(leader, follower)
    assert_suits(follower.services.now_ms, leader)


def test_the_time_advances_at_replicas_that_have_lost_their_leader():
    deposed, follower, elsewhere = leading(), restarted(), leading()
    connect(deposed, follower)
    for world in (deposed, follower):
        world.become(Role.FOLLOWER, None)
        world.clock.wall_ahead += HOUR_S
    wait(900, deposed, follower, elsewhere)
    assert_suits(deposed.services.now_ms, elsewhere)
    assert_suits(follower.services.now_ms, elsewhere)
    assert frames.LEADER_TIME not in [frame[0] for _, frame in deposed.frames]
