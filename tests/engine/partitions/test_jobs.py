"""Standalone tasks whose runs are in different partitions."""

from datetime import timedelta

from konik.api.pb.queries_pb2 import WfRunIdList
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import task
from konik.sdk.client import standalone
from konik.sdk.resources.searches import search_request
from konik.testing.client import EngineClient
from tests.engine.partitions import routed
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.merged import Gateway, in_simulated_time


@task
def reindex(shelf: str, parity: float) -> None:
    pass


@in_simulated_time
async def test_twins_meet_in_one_partition_and_a_search_pages_through_all():
    cluster = Partitioned(3)
    await standalone.prepare(EngineClient(cluster.partitions[0]), reindex)
    cluster.deliver()

    def start(number):
        started = standalone.startable(reindex.options(unless_waiting=str(number), expires=timedelta(seconds=5)))
        return routed.call(cluster, "RunWf", started.request("ab"[number % 2], number % 2), WfRun).id.id

    ids = list(map(start, range(10)))
    assert list(map(start, range(10))) == ids and len(set(map(cluster.home, ids))) > 1
    cluster.wait(5)
    for where in ({"shelf": "b"}, {"parity": 1}):
        request, page, found = (
            search_request("task:reindex", status="failed", where=where),
            WfRunIdList(bookmark=b""),
            [],
        )
        while page.HasField("bookmark"):
            request.limit, request.bookmark = 2, page.bookmark
            page = WfRunIdList.FromString((await Gateway(cluster).query("SearchWfRun", request)).body)
            found += [each.id for each in page.results]
        assert sorted(found) == sorted(ids[1::2])
