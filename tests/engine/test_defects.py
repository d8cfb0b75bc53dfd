"""A defect of the code costs the step in which it shows: that is rolled back, and everything else goes on."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest
from littlehorse.workflow import WorkflowThread

from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest, PutExternalEventRequest
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import ExternalEventDefId, WfRunId
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.statemachine import limits
from konik.statemachine.entry import Result
from konik.statemachine.meta import internal_errors
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code
from konik.statemachine.runs.node_type import NODE_TYPES, At
from konik.statemachine.runs.tasks import queue
from konik.statemachine.storage import keys
from konik.statemachine.version.release import THIS
from tests.engine.reading import status_of
from tests.engine.workshop import Cluster

BROKEN = "broken"


def defective(defect: Callable[[Any], None]) -> Cluster:
    """In its code PutExternalEventDef does its work, and then shows a defect if the definition is called like that."""
    method = METHODS["PutExternalEventDef"]

    def run(context: Any, request: Any) -> Any:
        done = method.run(context, request)
        if request.name == BROKEN:
            defect(context)
        return done

    methods = {**METHODS, method.name: replace(method, run=run)}
    return Cluster(THIS._replace(methods=methods))


def fail(error: BaseException) -> Callable[[Any], None]:
    def defect(_: Any) -> None:
        raise error

    return defect


def define(cluster: Cluster, *names: str) -> list[Result]:
    """By commands of one entry."""
    return cluster.apply(
        *(cluster.command("PutExternalEventDef", PutExternalEventDefRequest(name=name)) for name in names)
    )


def is_defined(cluster: Cluster, name: str) -> bool:
    id = ExternalEventDefId(name=name).SerializeToString()
    return cluster.machine.query("GetExternalEventDef", "default", "anonymous", id).code is Code.OK


def failed_steps(cluster: Cluster) -> bytes:
    """Of the latest entry."""
    return internal_errors.outcome(cluster.view, cluster.index)


def endless(_: Any) -> None:
    endless(_)


@pytest.mark.parametrize(
    "defect",
    [
        fail(AssertionError("an invariant is broken")),
        fail(KeyError("nothing there")),
        endless,
        lambda context: context.txn.put(b"e" * 600, b"a key that is too long"),
        lambda context: context.save(object(), b"e", object()),
    ],
    ids=["assertion", "error", "recursion", "key", "flush"],
)
def test_a_command_that_shows_a_defect_changes_nothing_and_the_next_one_runs(defect: Callable[[Any], None]) -> None:
    cluster = defective(defect)
    results = define(cluster, "before", BROKEN, "after")
    assert [result.code for result in results] == [Code.OK, Code.INTERNAL, Code.OK]
    assert [is_defined(cluster, name) for name in ("after", BROKEN)] == [True, False]
    assert failed_steps(cluster) == keys.number(2) and cluster.machine.internal_errors == len(cluster.unexpected) == 1


@pytest.mark.parametrize("error", [MemoryError(), OSError("the disk is gone")])
def test_what_is_the_processs_own_comes_out(error: Exception) -> None:
    with pytest.raises(type(error)):
        define(defective(fail(error)), BROKEN)


def test_what_goes_wrong_while_changes_are_written_comes_out(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """The state may be torn."""
    monkeypatch.setattr(cluster.view, "write", fail(AssertionError("this is no map any more")))
    with pytest.raises(AssertionError, match="no map"):
        define(cluster, "one")


def sleeps(thread: WorkflowThread) -> None:
    thread.sleep(1)


def failing_of(run: str, act: Callable[[At], Any]) -> Callable[[At], Any]:
    """It shows a defect in that WfRun."""

    def defective(at: At) -> Any:
        assert at.node_run.id.wf_run_id.id != run, "planted"
        return act(at)

    return defective


@pytest.mark.parametrize("when", ["arrive", "proceed"])
def test_a_defect_in_a_type_of_node_ends_the_wf_run_that_meets_it_and_no_other(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, when: str
) -> None:
    cluster.put_workflow(sleeps)
    sleep = NODE_TYPES["sleep"]
    monkeypatch.setitem(NODE_TYPES, "sleep", replace(sleep, **{when: failing_of("run", getattr(sleep, when))}))
    runs = [cluster.command("RunWf", RunWfRequest(wf_spec_name="wf", id=id)) for id in ("run", "well")]
    assert [result.code for result in cluster.apply(*runs)] == [Code.OK, Code.OK]
    cluster.unexpected.clear()
    cluster.wait(1)
    assert (status_of(cluster), status_of(cluster, "well")) == ("ERROR", "COMPLETED")


def test_a_defect_behind_a_timer_keeps_no_other_timer_from_firing(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.put_workflow(sleeps)
    for id in ("run", "well"):
        cluster.start(id)
    sleep = NODE_TYPES["sleep"]
    monkeypatch.setitem(NODE_TYPES, "sleep", replace(sleep, proceed=failing_of("run", sleep.proceed)))
    cluster.now_ms += 1000
    cluster.apply()
    assert len(cluster.unexpected) == 1 and failed_steps(cluster)
    assert (status_of(cluster), status_of(cluster, "well")) == ("ERROR", "COMPLETED")


def test_replicas_that_come_unequally_far_in_a_defect_have_the_same_state_behind_it() -> None:
    """As they do when the stack ends: how much of it is left differs."""

    def takes(ids: int) -> Callable[[Any], None]:
        def defect(context: Any) -> None:
            for _ in range(ids):
                context.new_id()
            raise RecursionError

        return defect

    states = []
    for ids in (1, 5):
        cluster = defective(takes(ids))
        cluster.put_event_def("tick")
        tick = PutExternalEventRequest(
            wf_run_id=WfRunId(id="run"), external_event_def_id=ExternalEventDefId(name="tick")
        )
        broken = cluster.command("PutExternalEventDef", PutExternalEventDefRequest(name=BROKEN))
        _, result = cluster.apply(broken, cluster.command("PutExternalEvent", tick))
        assert ExternalEvent.FromString(result.body).id.guid
        states.append(cluster.view.pairs)
    assert states[0] == states[1]


def test_of_very_many_defects_in_an_entry_it_is_still_known_whether_they_are_the_same(cluster: Cluster) -> None:
    many = limits.INTERNAL_ERRORS_LISTED_PER_ENTRY + 5
    for entry, left_out in ((1, None), (2, None), (3, many - 1)):
        for step in range(many):
            if step != left_out:
                internal_errors.note(cluster.view, entry, step)
    same, again, other = (internal_errors.outcome(cluster.view, entry) for entry in (1, 2, 3))
    assert same == again != other
    assert max(map(len, (same, other))) <= internal_errors.OUTCOME_BYTES_MAX


def test_defects_of_long_ago_are_forgotten(cluster: Cluster) -> None:
    for entry in (1, 2, limits.INTERNAL_ERRORS_KEPT_ENTRIES + 3, limits.INTERNAL_ERRORS_KEPT_ENTRIES + 4):
        internal_errors.note(cluster.view, entry, 1)
    assert [entry for entry in (1, 2) if internal_errors.outcome(cluster.view, entry)] == []


def test_a_defect_when_a_term_begins_keeps_nobody_from_leading(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(queue, "drop_all", fail(AssertionError("planted")))
    cluster.begin_term(2)
    assert cluster.machine.term == 2 and failed_steps(cluster)
    assert [result.code for result in define(cluster, "one")] == [Code.OK]
