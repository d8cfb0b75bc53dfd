"""A requester's runs over several partitions, through a split and a failover."""

from konik.api.pb.requesters_pb2 import ListOwnRunsRequest, OwnRunList
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_workflows
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code
from konik.statemachine.topology import routes
from konik.testing.client import EngineClient
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.merged import Gateway, in_simulated_time
from tests.engine.partitions.splitting import Splitting
from tests.requesters.purchases import ADA, BOB, answer, clarify, decide, grant, own, purchase, send, start
from tests.security.form_matrix import Calls


def routed(cluster):
    def call(caller, method, /, **fields):
        route = routes.route(method, "default", caller.pack(), None, METHODS[method].request(**fields))
        partition = cluster.owner(route.slot) if route.reach is routes.Reach.SLOT else cluster.partitions[0]
        result = Calls(partition)(caller, method, **fields)
        cluster.wait(0.001)
        return result

    return call


async def listed(cluster):
    request, ids = ListOwnRunsRequest(limit=3, bookmark=b""), []
    while request.HasField("bookmark"):
        result = await Gateway(cluster).query("ListOwnRuns", request, principal=ADA.pack())
        page = OwnRunList.FromString(result.body)
        ids += [run.id for run in page.results]
        request = ListOwnRunsRequest(limit=3, bookmark=page.bookmark or None)
    return ids


@in_simulated_time
async def test_she_keeps_her_runs_their_buttons_and_her_forms():
    cluster = Partitioned(2)
    run_blocking(
        register_workflows(EngineClient(cluster.partitions[0]), [clarify.compiled, purchase.compiled], is_deploy=True)
    )
    grant(call := routed(cluster))
    mine = [start(call, item=f"item {number}") for number in range(12)]
    start(call, BOB)
    for id in mine[::2]:
        decide(call, id, "clarify")

    splitting = Splitting(cluster.partitions)
    splitting.fork()
    cluster.fail_over()
    splitting.finish()

    assert {cluster.partitions.index(cluster.home(id.id)) for id in mine} == {0, 1, 2}
    assert await listed(cluster) == mine
    for id in mine[::2]:
        assert answer(call, own(call, id).forms[0].user_task_run, reason="travel")[0] is Code.OK
    for id in mine[1::2]:
        send(call, id, "withdraw")
        assert own(call, id).outcome.json == '"withdrawn"'
