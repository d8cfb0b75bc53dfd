"""A merged answer is whole, or it is a refusal that names a partition. The same holds for a live view."""

import asyncio
from contextlib import aclosing

import pytest

from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.metrics_pb2 import ListWfMetricsRequest, MetricsList
from konik.api.pb.overview_pb2 import CountRecentRunsRequest, RecentRuns
from konik.api.pb.queries_pb2 import CountNodeRunRequest, SearchWfRunRequest, VariableMatch, WfRunIdList
from konik.cluster.callers.proposer import HOLD_SECONDS_MAX
from konik.cluster.replica.frontend import Call
from konik.statemachine.entry import Result, refused
from konik.statemachine.queries.merging.merges import MERGES
from konik.statemachine.queries.shared import pagination
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Code
from konik.statemachine.topology import routes
from konik.statemachine.topology.routing import Routing
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.merged import Gateway, answer, in_simulated_time
from tests.engine.partitions.splitting import Splitting
from tests.engine.workshop import value

EVERY_RUN = SearchWfRunRequest()
BOTH_VARIABLES = SearchWfRunRequest(
    wf_spec_name="wf", variable_filters=[VariableMatch(var_name=name, value=value(1)) for name in ("a", "b")]
)


def workflow(thread):
    for name in ("a", "b"):
        thread.declare_int(name).searchable()


@pytest.fixture
def cluster():
    cluster = Partitioned(3)
    cluster.partitions[0].put_workflow(workflow)
    cluster.deliver()
    return cluster


def start(cluster, partition, prefix="run", a=1, b=1):
    cluster.wait(0.001)
    id = cluster.run_id(partition, prefix)
    cluster.partitions[partition].start(id, a=a, b=b)
    return id


def ids(result: Result) -> list[str]:
    assert result.code is Code.OK, result.message
    return [id.id for id in WfRunIdList.FromString(result.body).results]


def now():
    return asyncio.get_running_loop().time()


async def no_leader():
    return refused(Code.UNAVAILABLE, "there is no leader")


async def silence():
    await asyncio.Event().wait()


def test_exactly_the_queries_that_are_routed_to_all_partitions_have_a_merge():
    queries = (method for method in METHODS.values() if method.kind is MethodKind.QUERY)
    routed = {each.name for each in queries if routes.route(each.name, "t", "p", None, each.request()) == routes.ALL}
    assert routed == set(MERGES)


@in_simulated_time
async def test_a_partition_that_cannot_answer_is_named_without_waiting_for_the_others(cluster):
    start(cluster, 0)
    result = await Gateway(cluster, {1: silence, 2: no_leader}).query("SearchWfRun", EVERY_RUN)
    message = "SearchWfRun needs every partition, but partition 2 cannot answer: there is no leader"
    assert (result, now()) == (refused(Code.UNAVAILABLE, message), 0)


@in_simulated_time
async def test_a_silent_partition_is_named_before_the_callers_deadline(cluster):
    result = await Gateway(cluster, {1: silence}).query("SearchWfRun", EVERY_RUN, deadline_s=2)
    assert result.code is Code.UNAVAILABLE and "partition 1 cannot answer" in result.message and now() < 2


@in_simulated_time
async def test_a_refusal_of_the_request_is_passed_on_unchanged(cluster):
    result = await Gateway(cluster).query("SearchWfRun", SearchWfRunRequest(limit=-1))
    assert result == refused(Code.INVALID_ARGUMENT, "limit must not be negative, but is -1")


@in_simulated_time
async def test_a_cancelled_query_cancels_its_calls(cluster):
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(Gateway(cluster, {1: silence}).query("SearchWfRun", EVERY_RUN), 1)


@in_simulated_time
async def test_a_limit_of_zero_gives_a_bookmark_only_if_there_are_results(cluster):
    gateway, request = Gateway(cluster), SearchWfRunRequest(limit=0)
    assert WfRunIdList.FromString((await gateway.query("SearchWfRun", request)).body) == WfRunIdList()
    run = start(cluster, 2)
    page = WfRunIdList.FromString((await gateway.query("SearchWfRun", request)).body)
    assert not page.results and page.bookmark
    assert ids(await gateway.query("SearchWfRun", SearchWfRunRequest(bookmark=page.bookmark))) == [run]


@in_simulated_time
async def test_a_page_ends_where_the_slowest_partition_has_ended_its_own(cluster, monkeypatch):
    runs = [start(cluster, partition, f"run-{place}") for place, partition in enumerate((0, 1, 0, 1, 0))]

    def scanning(size):
        async def limit():
            monkeypatch.setattr(pagination, "PAGE_BYTES_MAX", size)

        return limit

    gateway = Gateway(cluster, {0: scanning(1_000), 1: scanning(len(runs[1]) + 2)})
    first = await gateway.query("SearchWfRun", EVERY_RUN)
    rest = await gateway.query("SearchWfRun", SearchWfRunRequest(bookmark=WfRunIdList.FromString(first.body).bookmark))
    assert (ids(first), ids(rest)) == (runs[:3], runs[3:])


@in_simulated_time
async def test_a_gateway_that_does_not_know_of_a_split_waits_for_the_table(cluster):
    runs = [start(cluster, 1, f"run-{place}") for place in range(8)]
    gateway, splitting = Gateway(cluster), Splitting(cluster.partitions, 1)
    splitting.fork()
    result = await gateway.query("SearchWfRun", EVERY_RUN, deadline_s=1)
    assert result.code is Code.UNAVAILABLE and "partition 1 cannot answer: it is being split" in result.message
    asyncio.get_running_loop().call_later(3, setattr, gateway, "routing", Routing(splitting.plan.table))
    assert ids(await gateway.query("SearchWfRun", EVERY_RUN)) == runs


@in_simulated_time
async def test_a_replica_that_has_not_applied_a_split_is_not_counted_with_the_new_partition(cluster):
    for place in range(8):
        start(cluster, 1, f"run-{place}")
    before = await Gateway(cluster).query("CountNodeRun", CountNodeRunRequest())
    call = Call("CountNodeRun", "default", "anonymous", stale=True, share=True)
    outdated = answer(cluster.partitions[1], call, b"")
    splitting = Splitting(cluster.partitions, 1)
    splitting.fork()
    splitting.coordinate()

    async def lagging():
        return outdated if now() < 1 else None

    assert await Gateway(cluster, {1: lagging}).query("CountNodeRun", CountNodeRunRequest()) == before


@in_simulated_time
async def test_a_live_view_continues_through_a_split(cluster):
    runs, gateway = [start(cluster, 1, f"run-{place}") for place in range(8)], Gateway(cluster)
    async with aclosing(gateway.follow("SearchWfRun", EVERY_RUN)) as view:
        assert ids(await anext(view)) == runs
        splitting = Splitting(cluster.partitions, 1)
        splitting.fork()
        splitting.coordinate()
        asyncio.get_running_loop().call_later(3, setattr, gateway, "routing", cluster.routing)
        assert ids(await anext(view)) == runs
        splitting.child.now_ms += 1  # Runs of the same millisecond are ordered by their ids.
        splitting.child.start(new := cluster.run_id(3, "new"))
        assert ids(await anext(view)) == [*runs, new]


def start_with_different_rare_values(cluster):
    """`b` = 1 is rare in partition 0, and `a` = 1 in partition 1."""
    for place in range(8):
        start(cluster, 0, f"a-{place}", b=0)
        start(cluster, 1, f"b-{place}", a=0)
    return [start(cluster, partition, f"both-{place}") for place, partition in enumerate((1, 0, 1, 0))]


@pytest.mark.parametrize("last_first", (False, True))
@in_simulated_time
async def test_partitions_that_choose_different_indexes_are_made_to_use_one(cluster, last_first):
    runs = start_with_different_rare_values(cluster)
    for place in range(8 * last_first):
        start(cluster, 0, f"later-a-{place}", b=0)
        start(cluster, 1, f"later-b-{place}", a=0)
    gateway = Gateway(cluster)
    assert ids(await gateway.query("SearchWfRun", BOTH_VARIABLES, last_first=last_first)) == (
        runs[::-1] if last_first else runs
    )
    assert gateway.asked == [0, 1, 2] * 2


@in_simulated_time
async def test_a_minute_is_listed_once_every_partition_has_published_it(cluster):
    for partition in (0, 1):
        start(cluster, partition)
    cluster.wait(60, down={1})
    gateway, request = Gateway(cluster), ListWfMetricsRequest(wf_spec=WfSpecId(name="wf"))
    early = await gateway.query("ListWfMetrics", request, deadline_s=1)
    assert early.code is Code.UNAVAILABLE and "partition 1" in early.message
    asyncio.get_running_loop().call_later(1, cluster.wait, 0)
    (window,) = MetricsList.FromString((await gateway.query("ListWfMetrics", request)).body).windows
    assert window.workflow.started.count == 2


@in_simulated_time
async def test_the_last_hour_is_not_that_of_an_idle_partition(cluster):
    start(cluster, 1)
    cluster.wait(60)
    cluster.partitions[0].wait(2 * 3600)
    gateway = Gateway(cluster)
    assert not RecentRuns.FromString((await gateway.query("CountRecentRuns", CountRecentRunsRequest())).body).minutes
    assert not MetricsList.FromString((await gateway.query("ListWfMetrics", ListWfMetricsRequest())).body).windows


@in_simulated_time
async def test_a_live_view_asks_only_the_partition_that_has_changed(cluster):
    first, gateway = start(cluster, 0), Gateway(cluster)
    async with aclosing(gateway.follow("SearchWfRun", EVERY_RUN)) as view:
        assert ids(await anext(view)) == [first]
        cluster.partitions[2].now_ms += 1
        cluster.partitions[2].start(second := cluster.run_id(2))
        assert ids(await anext(view)) == [first, second]
    assert gateway.asked == [0, 1, 2, 2]


@in_simulated_time
async def test_a_live_view_keeps_one_index(cluster):
    runs = start_with_different_rare_values(cluster)
    async with aclosing(Gateway(cluster).follow("SearchWfRun", BOTH_VARIABLES)) as view:
        assert ids(await anext(view)) == runs
        runs.append(start(cluster, 2))
        assert ids(await anext(view)) == runs


@in_simulated_time
async def test_a_live_view_ends_when_a_partition_fails(cluster):
    gateway = Gateway(cluster)
    view = gateway.follow("SearchWfRun", EVERY_RUN)
    assert ids(await anext(view)) == []
    gateway.faults[1] = no_leader
    cluster.partitions[1].wait(0)
    (last,) = [result async for result in view]
    assert last.code is Code.UNAVAILABLE and "partition 1" in last.message


@in_simulated_time
async def test_a_live_view_shows_nothing_until_every_partition_has_answered(cluster):
    start(cluster, 0)
    (only,) = [result async for result in Gateway(cluster, {2: silence}).follow("SearchWfRun", EVERY_RUN)]
    assert only.code is Code.UNAVAILABLE and "partition 2" in only.message and now() >= HOLD_SECONDS_MAX
