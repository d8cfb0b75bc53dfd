"""What the commands say and ask before they lower the number of replicas, and how many failures are survived."""

from types import SimpleNamespace

import pytest

from konik.api.pb.cluster_pb2 import ChangeOfMembers, Member, NodeLoad, NodeStatus, PartitionStatus, RebalancePlan
from konik.sdk.admin.status import ClusterStatus, MemberStatus
from konik.sdk.admin.tolerance import failures_survived
from konik.sdk.cli.commands import member, partition
from tests.unit.sdk.cli.scripted_nodes import NO_ROUTE, always, answer_as, konik_at

WARNING = "the number of replicas falls from 3 to 2, and the cluster survives no failure"


def cluster_of(node, size, plan):
    """Returns the list of the removals that the leader gets."""
    removals = []

    async def remove(request, context):
        removals.append(request)
        return ChangeOfMembers(done=True).SerializeToString()

    answer_as(node, "n0", leader="n0", addresses=[node.address, *[NO_ROUTE] * (size - 1)])
    node.answers["RemoveMember"] = remove
    node.answers["Rebalance"] = always(plan)
    return removals


@pytest.mark.asyncio
@pytest.mark.parametrize(
    ("size", "plan", "said"),
    [
        (3, RebalancePlan(replicas=3), WARNING),
        (4, RebalancePlan(replicas=3), ""),
        (4, RebalancePlan(replicas=3, nodes=[NodeLoad(node="n3", draining=True)]), WARNING),
        (1, RebalancePlan(replicas=3, nodes=[NodeLoad(node=f"n{n}", replicas=1) for n in range(3)]), WARNING),
        (5, RebalancePlan(replicas=5), "falls from 5 to 4, and the cluster survives one failure"),
    ],
    ids=["three nodes", "a spare node", "another removal", "left behind by a recovery", "five replicas"],
)
async def test_a_script_is_warned_but_not_asked(nodes, size, plan, said):
    removals = cluster_of(nodes[0], size, plan)
    result = await konik_at(nodes[0], "member", "remove", "n1")
    assert result.exit_code == 0 and removals
    assert said in result.stderr and ("warning" in result.stderr) == bool(said)


@pytest.mark.asyncio
@pytest.mark.parametrize(("flags", "answer", "code"), [((), False, 1), ((), True, 0), (("--yes",), False, 0)])
async def test_a_terminal_is_asked(nodes, monkeypatch, flags, answer, code):
    terminal = SimpleNamespace(isatty=lambda: True)
    monkeypatch.setattr(member, "sys", SimpleNamespace(stdin=terminal, stdout=terminal))
    monkeypatch.setattr(member, "confirmed", lambda question: answer)
    removals = cluster_of(nodes[0], 3, RebalancePlan(replicas=3))
    result = await konik_at(nodes[0], "member", "remove", "n1", *flags)
    assert (result.exit_code, bool(removals)) == (code, not code) and WARNING in result.stderr


@pytest.mark.asyncio
@pytest.mark.parametrize(("count", "current", "said"), [("4", 3, "3, 5 or 7"), ("3", 5, "add --yes")])
async def test_a_number_that_cannot_be_set_is_refused_with_the_reason(nodes, count, current, said):
    cluster_of(nodes[0], 3, RebalancePlan(replicas=current))
    result = await konik_at(nodes[0], "partition", "replicas", count)
    assert result.exit_code != 0 and said in result.stderr


def status(nodes, placed, down="", empty=""):
    """Partition 1 is on `placed`. The replicas on `empty` have lost their directories."""

    def members(names, without_vote=""):
        return [Member(node=name, votes=name != without_vote, connected=name not in down) for name in names]

    def answer(name):
        own = NodeStatus(node=name, term=int(name not in empty), members=members(placed, name if name in empty else ""))
        second = PartitionStatus(partition=1, nodes=placed, replica=own if name in placed else None)
        return NodeStatus(node=name, members=members(nodes), partitions=[PartitionStatus(), second])

    return ClusterStatus(tuple(MemberStatus(name, "", True, None if name in down else answer(name)) for name in nodes))


def test_a_number_that_the_nodes_cannot_hold_is_not_reported_as_reached():
    plan = RebalancePlan(replicas=5, nodes=[NodeLoad(node=name) for name in "abcde"])
    assert partition._describe_replicas(plan, status("abcde", "abcde")) == "5 replicas for each partition"
    assert "these have fewer: 1." in partition._describe_replicas(plan, status("abcde", "abcd"))


@pytest.mark.parametrize(
    ("found", "survived"),
    [
        (status("abcde", "abc"), 1),
        (status("abcde", "abcde"), 2),
        (status("abcde", "abc", down="e"), 1),
        (status("abcde", "abc", down="a"), 0),
        (status("abcde", "abc", down="de"), 0),
        (status("abcde", "abc", empty="a"), 0),
        (status("abcde", "abc", down="ab"), -1),
        (status("abcdefg", "abc", down="abc"), -2),
    ],
)
def test_the_weakest_partition_decides_how_many_failures_are_survived(found, survived):
    assert failures_survived(found) == survived


def test_a_node_that_answers_does_not_count_if_the_leader_refuses_it():
    found = status("abc", "abc")
    leader = found.members[0].answer
    leader.leader = "a"
    assert failures_survived(found) == 1
    leader.members[2].connected = False
    assert failures_survived(found) == 0
