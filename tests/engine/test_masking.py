"""What is declared masked is not shown on its way to its place, nor when definitions change meanwhile."""

import pytest
from littlehorse.workflow import WorkflowThread

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventDefRequest
from konik.api.pb.external_event_pb2 import CorrelatedEvent
from konik.api.pb.metadata_requests_pb2 import DeleteTaskDefRequest, PutTaskDefRequest
from konik.api.pb.run_requests_pb2 import ScheduleWfRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.values_pb2 import VariableValue
from tests.engine.invariants import check_indexes
from tests.engine.migration_plans import WAIT, apply, plan
from tests.engine.reading import node_run, task_run, variable
from tests.engine.struct_defs import ADDRESS, PERSON
from tests.engine.workshop import Cluster, struct, value

SECRET, MASK = "hunter2", value("*****")
ADA = struct("person", name="Ada", ssn=SECRET)


@pytest.fixture
def cluster(cluster: Cluster) -> Cluster:
    cluster.put_struct_def("address", ADDRESS)
    cluster.put_struct_def("person", PERSON)
    cluster.put_event_def("paid")
    return cluster


def careless(thread: WorkflowThread) -> None:
    thread.declare_str("given").searchable()
    thread.wait_for_event("paid")


def careful(thread: WorkflowThread) -> None:
    thread.declare_str("given").masked()
    thread.wait_for_event("paid")


def is_stored(cluster: Cluster) -> bool:
    return any(SECRET.encode() in raw for _, raw in cluster.view.items())


def schedule(cluster: Cluster, given: VariableValue) -> ScheduledWfRun:
    request = ScheduleWfRequest(wf_spec_name="wf", cron_expression="0 * * * *", variables={"given": given})
    made: ScheduledWfRun = cluster.call("ScheduleWf", request, ScheduledWfRun)
    return made


@pytest.mark.parametrize(
    ("given", "seen"), [(ADA, "Ada"), (struct("person", ssn=SECRET), "*****")], ids=["fits", "not"]
)
def test_a_schedule_hides_the_masked_fields_of_a_struct(cluster: Cluster, given: VariableValue, seen: str) -> None:
    cluster.put_workflow(lambda thread: thread.declare_struct("given", "person") and None)
    answer = schedule(cluster, given)
    for shown in (answer, cluster.get("GetScheduledWfRun", answer.id, ScheduledWfRun)):
        assert seen in str(shown) and SECRET not in str(shown)
    assert is_stored(cluster)


def test_a_schedule_hides_what_a_later_version_masks(cluster: Cluster) -> None:
    cluster.put_workflow(careless)
    id = schedule(cluster, value(SECRET)).id
    cluster.put_workflow(careful)
    assert cluster.get("GetScheduledWfRun", id, ScheduledWfRun).variables["given"] == MASK


def test_a_run_that_moves_to_a_version_which_masks_a_variable_neither_shows_it_nor_is_found_by_it(
    cluster: Cluster,
) -> None:
    cluster.put_workflow(careless)
    cluster.start(given=SECRET)
    cluster.put_workflow(careful)
    cluster.call("PutWorkflowMigrationPlan", plan(**{WAIT: WAIT}))
    apply(cluster)
    assert variable(cluster, "given") == MASK
    check_indexes(cluster.view)


def test_a_parent_does_not_show_what_its_child_masks(cluster: Cluster) -> None:
    cluster.put_workflow(careful, name="child")
    cluster.put_workflow(lambda thread: thread.run_wf("child", {"given": thread.declare_str("own").masked()}) and None)
    cluster.start(own=SECRET)
    assert node_run(cluster, 0, 1).run_child_wf.inputs["given"] == MASK
    assert any(b"given" in key and SECRET.encode() in raw for key, raw in cluster.view.items()), "the child has it"


def test_an_output_is_masked_if_no_task_def_is_left_that_would_say(cluster: Cluster) -> None:
    returned = {"return_type": {"primitive_type": "STR", "masked": True}}
    cluster.call("PutTaskDef", PutTaskDefRequest(name="whisper", return_type=returned))
    cluster.put_workflow(lambda thread: thread.execute("whisper") and None)
    cluster.start()
    task = cluster.poll("whisper")
    assert task is not None
    cluster.call("DeleteTaskDef", DeleteTaskDefRequest(id={"name": "whisper"}))
    cluster.report(task, output=value(SECRET))
    assert task_run(cluster, "0-1").attempts[0].output == MASK


def test_a_correlated_event_is_answered_without_its_masked_fields(cluster: Cluster) -> None:
    content = {"return_type": {"struct_def_id": {"name": "person"}}}
    defined = PutExternalEventDefRequest(name="born", content_type=content, correlated_event_config={})
    cluster.call("PutExternalEventDef", defined)
    event = PutCorrelatedEventRequest(key="ada", external_event_def_id={"name": "born"}, content=ADA)
    assert SECRET not in str(cluster.call("PutCorrelatedEvent", event, CorrelatedEvent))
    assert is_stored(cluster)
