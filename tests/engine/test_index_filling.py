"""An index that a later release brings is filled from what is there, while the cluster goes on."""

from typing import Any

import pytest
from littlehorse.workflow import WorkflowThread

from konik.api.pb.ids_pb2 import PrincipalId
from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.security_pb2 import DeletePrincipalRequest, PutPrincipalRequest, PutTenantRequest
from konik.statemachine import limits
from konik.statemachine.indexing import index_keys, indexes
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys, tables
from konik.statemachine.version import KNOWN, Change
from konik.statemachine.version.release import THIS, NewIndex
from konik.testing.engine import Refused
from tests.engine.reading import is_being_filled
from tests.engine.workshop import Cluster

LATER = KNOWN + 1
TENANTS = ("default", "other")

INDEXES = {
    "WfRuns of a tenant": (indexes.all_wf_runs("default"), tables.WF_RUNS, keys.WF_RUN),
    "Variables": (indexes.variables("default", "", "", ""), tables.VARIABLES, keys.WF_RUN),
    "WfSpecs by name": (indexes.wf_specs("default"), tables.WF_SPECS, keys.WF_SPEC),
    "Principals": (indexes.principals(are_admins=False), tables.PRINCIPALS, keys.PRINCIPAL),
}


def upgraded(prefix: bytes, table: Any, stored: bytes) -> Cluster:
    """A cluster of a release in which that index is new."""
    letter = index_keys.letter(prefix)
    return Cluster(THIS._replace(known=LATER, indexes={letter: NewIndex(Change(LATER), table, stored)}))


def waits(wf: WorkflowThread) -> None:
    wf.declare_int("number").searchable()
    wf.wait_for_event("go")


def fill_up(cluster: Cluster) -> None:
    cluster.call("PutTenant", PutTenantRequest(id="other"))
    for cluster.tenant in TENANTS:
        cluster.put_event_def("go")
        cluster.put_workflow(waits)
        for number in range(12):
            cluster.start(f"run-{number:02}", number=number)
            cluster.call("PutPrincipal", PutPrincipalRequest(id=f"{cluster.tenant}-{number:02}"))
            cluster.now_ms += 1


def go_on(cluster: Cluster, moment: int) -> None:
    """Of the first ones some end and some are deleted, and so it is with later ones; others begin."""
    cluster.tenant = TENANTS[moment % 2]
    if moment < 10:
        cluster.event("go", id=f"run-{moment:02}")
        cluster.delete(f"run-{11 - moment // 2:02}")
        cluster.start(f"a-{moment}", number=moment)
        cluster.start(f"z-{moment}", number=moment)
        cluster.call("DeletePrincipal", DeletePrincipalRequest(id=PrincipalId(id=f"{cluster.tenant}-{moment:02}")))
        cluster.call("PutPrincipal", PutPrincipalRequest(id=f"z-{moment}"))


def index(cluster: Cluster) -> dict[bytes, bytes]:
    return dict(cluster.view.scan(keys.INDEX, keys.after(keys.INDEX)))


@pytest.mark.parametrize("name", INDEXES)
def test_in_the_end_it_is_as_if_it_had_always_been_there(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "INDEXED_PER_BATCH", 20)
    always, later = Cluster(), upgraded(*INDEXES[name])
    for cluster in (always, later):
        fill_up(cluster)
    missing = index(always).keys() - index(later).keys()
    assert {index_keys.letter(key) for key in missing} == {index_keys.letter(INDEXES[name][0])}
    later.call("konik.RaiseVersion", RaiseVersion(version=LATER))
    always.apply()
    moments = 0
    while is_being_filled(later):
        for cluster in (always, later):
            go_on(cluster, moments)
            cluster.wait(limits.BACKGROUND_PAUSE_MS / 1000)
            if moments == 1:
                cluster.begin_term(9)
        moments += 1
    assert moments >= len(TENANTS)
    assert index(later) == index(always)


def test_a_search_is_refused_until_the_index_is_whole(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "INDEXED_PER_BATCH", 20)
    cluster = upgraded(*INDEXES["WfRuns of a tenant"])
    fill_up(cluster)
    by_name = SearchWfRunRequest(wf_spec_name="wf")
    refused = 0
    cluster.tenant = "default"
    while True:
        assert len(cluster.get("SearchWfRun", by_name, WfRunIdList).results) == 12
        try:
            found = cluster.get("SearchWfRun", SearchWfRunRequest(), WfRunIdList)
            break
        except Refused as refusal:
            assert refusal.code is Code.UNAVAILABLE and "being built" in refusal.message
        if refused == 0:
            cluster.call("konik.RaiseVersion", RaiseVersion(version=LATER))
        cluster.wait(limits.BACKGROUND_PAUSE_MS / 1000)
        refused += 1
    assert refused > 2
    assert [id.id for id in found.results] == [f"run-{number:02}" for number in range(12)]


def test_nothing_is_filled_for_a_version_that_brings_no_index() -> None:
    cluster = Cluster(THIS._replace(known=LATER))
    cluster.call("konik.RaiseVersion", RaiseVersion(version=LATER))
    assert not is_being_filled(cluster)
    assert cluster.machine.next_due_ms() is None
