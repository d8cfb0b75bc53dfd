"""`konik health`, and the problems in `konik status`."""

import json

import pytest

from konik.api.pb.cluster_pb2 import FOLLOWER, LEADER, HealthReport, Problem
from tests.unit.sdk.cli.scripted_nodes import answer, konik, members, serve

pytestmark = pytest.mark.asyncio

OLD_BACKUP = Problem(kind="backup-old", message="the last backup [red] is old", runbook="backup")
UNAVAILABLE = Problem(
    kind="partition-unavailable", severity=Problem.CRITICAL, message="down", partition=0, runbook="lost-partition"
)


@pytest.fixture
def pair(nodes):
    """A follower and its leader."""
    follower, leader, _ = nodes
    listed = members({"a": follower, "b": leader})
    serve(follower, answer("a", listed))
    serve(leader, answer("b", listed, LEADER))
    return follower, leader


async def test_the_leader_is_asked_and_each_problem_has_its_runbook(pair):
    serve(pair[1], HealthReport(node="b", problems=[UNAVAILABLE, OLD_BACKUP]), "Health")
    table = await konik("health", servers=pair[:1])
    assert table.exit_code == 1 and not pair[0].named("Health")
    assert all(each in table.stdout for each in ("2 problems, as b sees it", "lost-partition", OLD_BACKUP.message))
    found = json.loads((await konik("health", "-o", "json", "--ignore", "backup-old", servers=pair)).stdout)
    problem = {"kind": "partition-unavailable", "severity": "critical", "message": "down", "nodes": [], "partition": 0}
    problems = [problem | {"runbook": "lost-partition"}]
    assert found == {"healthy": False, "checked_by": "b", "problems": problems, "restarting": [], "transfers": []}


async def test_a_restart_fails_only_the_strict_check(pair):
    serve(pair[1], HealthReport(node="b", restarting=["a"]), "Health")
    result = await konik("health", servers=pair)
    assert result.exit_code == 0 and "No problems.\nRestarting: a." in result.stdout
    assert (await konik("health", "--strict", servers=pair)).exit_code == 1


@pytest.mark.parametrize(("problem", "code"), [(OLD_BACKUP, 0), (UNAVAILABLE, 1)])
async def test_status_shows_every_problem_and_fails_if_a_partition_is_unavailable(pair, problem, code):
    serve(pair[1], HealthReport(node="b", problems=[problem]), "Health")
    result = await konik("status", servers=pair)
    assert result.exit_code == code and problem.kind in result.stdout


@pytest.mark.parametrize(
    ("before", "after", "problems", "shown"), [(FOLLOWER, LEADER, [], "b"), (LEADER, FOLLOWER, [UNAVAILABLE], "")]
)
async def test_status_shows_the_leader_from_after_the_check(pair, before, after, problems, shown):
    listed = members(dict(zip("ab", pair, strict=True)))

    async def check(*_):
        serve(pair[1], answer("b", listed, after))
        return HealthReport(node="b", problems=problems).SerializeToString()

    serve(pair[1], answer("b", listed, before))
    for node in pair:
        node.answers["Health"] = check
    assert json.loads((await konik("status", "-o", "json", servers=pair)).stdout)["leader"] == shown


async def test_a_cluster_that_does_not_answer_is_a_problem_too(nodes):
    await nodes[0].stop()
    result = await konik("health", "-o", "json", servers=nodes[:1])
    [problem] = json.loads(result.stdout)["problems"]
    assert (result.exit_code, problem["kind"]) == (1, "cluster-unreachable") and "nothing listens" in problem["message"]


async def test_one_destination_is_not_forgotten_by_a_version_that_would_forget_all(pair):
    result = await konik("backups", "forget", "/a", servers=pair)
    assert result.exit_code == 1 and "needs Konik 0.8" in result.stderr
