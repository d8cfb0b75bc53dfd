"""The index of starters also has the runs from before it."""

from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.statemachine import version
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from tests.engine.reading import is_being_filled
from tests.engine.workshop import Cluster


def test_a_search_by_starter_waits_for_the_backfill_and_then_finds_earlier_runs():
    cluster, search = Cluster(), SearchWfRunRequest(started_by="ada", wf_spec_name="wf")
    cluster.view.put(version.KEY, keys.number(7))
    cluster.put_workflow(lambda thread: thread.sleep(1_000))
    cluster.principal = "ada"
    cluster.start("earlier", "wf")
    cluster.call("konik.RaiseVersion", RaiseVersion(version=8))
    assert cluster.refusal("SearchWfRun", search).code is Code.UNAVAILABLE
    while is_being_filled(cluster):
        cluster.wait(1)
    assert [id.id for id in cluster.get("SearchWfRun", search, WfRunIdList).results] == ["earlier"]
