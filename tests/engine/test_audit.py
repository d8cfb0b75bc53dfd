"""Which commands are told of later, and that nothing is told which a user has entrusted to the cluster."""

from collections.abc import Iterator
from typing import Any

import pytest
from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass
from littlehorse.workflow import WorkflowThread

from konik.api.pb import changes_pb2, forms_pb2, limits_pb2, runs_pb2, schedule_control_pb2, service_pb2
from konik.api.pb.bulk_job_pb2 import CreateBulkJobRequest
from konik.api.pb.bulk_migration_pb2 import MigrateWfRunsRequest
from konik.api.pb.cluster_pb2 import AuditRecord
from konik.api.pb.event_requests_pb2 import PutExternalEventRequest
from konik.api.pb.ids_pb2 import ExternalEventDefId
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest, StopWfRunRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.entry import Accepted, ClientId, Command, CommandId
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code
from konik.statemachine.security import audit
from tests.engine.workshop import Cluster, value

CANARY = "hunter2"
CONTRACT = {
    **service_pb2.DESCRIPTOR.services_by_name["LittleHorse"].methods_by_name,
    **runs_pb2.DESCRIPTOR.services_by_name["Runs"].methods_by_name,
    **schedule_control_pb2.DESCRIPTOR.services_by_name["Schedules"].methods_by_name,
    **forms_pb2.DESCRIPTOR.services_by_name["Forms"].methods_by_name,
    **limits_pb2.DESCRIPTOR.services_by_name["Limits"].methods_by_name,
    **changes_pb2.DESCRIPTOR.services_by_name["Changes"].methods_by_name,
}
DEPTH_MAX = 5


def told(cluster: Cluster) -> list[AuditRecord]:
    return [audit.record(effect) for effect in cluster.effects if isinstance(effect, Accepted)]


def telling(cluster: Cluster) -> list[tuple[str, str]]:
    return [(record.method, record.about) for record in told(cluster)]


def waits(thread: WorkflowThread) -> None:
    thread.declare_str("secret").masked()
    thread.sleep(1_000)


@pytest.fixture
def cluster(cluster: Cluster) -> Cluster:
    cluster.put_workflow(waits)
    cluster.put_task_def("work")
    cluster.effects.clear()
    return cluster


def test_a_run_is_told_by_the_id_that_the_cluster_gave_it(cluster: Cluster) -> None:
    run = cluster.call("RunWf", RunWfRequest(wf_spec_name="wf", variables={"secret": value(CANARY)}), WfRun)
    cluster.call("StopWfRun", StopWfRunRequest(wf_run_id=run.id))
    started, stopped = told(cluster)
    assert (started.method, started.about, started.wf_run_id) == ("RunWf", run.id.id, run.id.id)
    assert (stopped.method, stopped.about, stopped.wf_run_id) == ("StopWfRun", run.id.id, run.id.id)
    assert (started.index, started.time_ms) == (cluster.index - 1, cluster.now_ms)
    assert (started.tenant, started.principal) == ("default", "anonymous")
    assert RunWfRequest.FromString(started.request) == RunWfRequest(wf_spec_name="wf")


def test_what_was_refused_is_not_told(cluster: Cluster) -> None:
    assert cluster.refusal("RunWf", RunWfRequest(wf_spec_name="none")).code is Code.NOT_FOUND
    assert telling(cluster) == []


def test_what_is_sent_again_is_told_once(cluster: Cluster) -> None:
    request = RunWfRequest(wf_spec_name="wf", id="run")
    command = cluster.command("RunWf", request)
    cluster.apply(command)
    cluster.apply(command)
    client_id = ClientId("by-the-client", cluster.now_ms)
    cluster.answer("RunWf", RunWfRequest(wf_spec_name="wf", id="other"), client_id)
    cluster.answer("RunWf", RunWfRequest(wf_spec_name="wf", id="other"), client_id)
    assert telling(cluster) == [("RunWf", "run"), ("RunWf", "other")]


def test_workers_and_nodes_are_not_told_of(cluster: Cluster) -> None:
    cluster.put_workflow(lambda thread: thread.execute("work") and None, "works")
    assert telling(cluster) == [("PutWfSpec", "works/0/0")]
    cluster.effects.clear()
    cluster.call("RunWf", RunWfRequest(wf_spec_name="works", id="run"))
    task = cluster.poll("work")
    assert task is not None
    cluster.report(task)
    assert telling(cluster) == [("RunWf", "run")]


def everything(kind: type[Message], depth: int = 0) -> Message:
    """A message with a canary in every text, and in fields that this release does not know."""
    message = kind()
    message.MergeFromString(b"\xfa\xff\x07" + bytes([len(CANARY)]) + CANARY.encode())
    for field in message.DESCRIPTOR.fields:
        if field.message_type is None:
            if content := content_of(field):
                fill(message, field, content)
        elif depth < DEPTH_MAX:
            fill_message(message, field, depth + 1)
    return message


def content_of(field: FieldDescriptor) -> Any:
    if field.cpp_type == FieldDescriptor.CPPTYPE_STRING:
        return CANARY.encode() if field.type == FieldDescriptor.TYPE_BYTES else CANARY
    return None


def fill(message: Message, field: FieldDescriptor, content: Any) -> None:
    if field.is_repeated:
        getattr(message, field.name).append(content)
    else:
        setattr(message, field.name, content)


def fill_message(message: Message, field: FieldDescriptor, depth: int) -> None:
    at = getattr(message, field.name)
    if field.message_type.GetOptions().map_entry:
        element = field.message_type.fields_by_name["value"]
        if element.message_type is not None:
            at[CANARY].CopyFrom(everything(GetMessageClass(element.message_type), depth))
    else:
        kind = GetMessageClass(field.message_type)
        (at.add() if field.is_repeated else at).CopyFrom(everything(kind, depth))


def texts(message: Message) -> Iterator[str]:
    """The texts in a message by the names of their fields, and the messages in it by their types."""
    for field, _ in message.ListFields():
        if field.message_type is not None:
            yield field.message_type.name
        elif field.cpp_type == FieldDescriptor.CPPTYPE_STRING:
            yield field.name


KEPT = {
    *("id", "name", "guid", "wf_spec_name", "cron_expression", "user_id", "user_group"),
    *("WfRunId", "WfSpecId", "TaskDefId", "StructDefId", "UserTaskDefId", "ExternalEventDefId", "WorkflowEventDefId"),
    *("TaskRunId", "UserTaskRunId", "ScheduledWfRunId", "WorkflowMigrationPlanId", "OutputTopicConfig"),
    *("BulkJobId", "BulkDeleteWfRun", "RepairAction", "Migrate", "Timestamp", "LimitSettings"),
    *("QuotaId", "TenantId", "PrincipalId", "ServerACLs", "PerTenantAclsEntry", "QueueSelection", "to_queue"),
}
"""What texts of requests may be told. Whoever adds one has thought of whose text that is."""


def record_of(method: str, request: Message | None = None) -> AuditRecord:
    request = request or everything(GetMessageClass(CONTRACT[method].input_type))
    answer = everything(GetMessageClass(CONTRACT[method].output_type))
    command = Command(method, "default", "ada", CommandId("n", b"", 1), None, request.SerializeToString())
    return audit.record(Accepted(7, 1, 1_000, command, answer.SerializeToString()))


@pytest.mark.parametrize("method", sorted(audit.audited(METHODS)))
def test_no_text_is_kept_but_names_and_ids(method: str) -> None:
    record = record_of(method)
    request = GetMessageClass(CONTRACT[method].input_type).FromString(record.request)
    assert set(texts(request)) <= KEPT
    known = GetMessageClass(CONTRACT[method].input_type).FromString(record.request)
    known.DiscardUnknownFields()
    assert known.SerializeToString() == request.SerializeToString(), "a field that this release does not know is kept"


def test_it_is_told_which_runs_a_bulk_job_deletes() -> None:
    request = CreateBulkJobRequest(bulk_delete_wf_run={"wf_spec_name": CANARY})
    kept = CreateBulkJobRequest.FromString(record_of("CreateBulkJob", request).request)
    assert kept.bulk_delete_wf_run.wf_spec_name == CANARY


def test_the_record_of_a_bulk_migration_has_its_version_and_its_consents() -> None:
    kept = MigrateWfRunsRequest.FromString(record_of("MigrateWfRuns").request).migrate
    assert (kept.wf_spec_id.name, kept.accept) == (CANARY, [CANARY])


def test_the_key_of_a_correlated_event_is_not_told() -> None:
    """It may come from a masked variable."""
    for method in ("PutCorrelatedEvent", "DeleteCorrelatedEvent"):
        record = record_of(method)
        assert record.about == CANARY, "only the ExternalEventDef"
        assert record.request.count(CANARY.encode()) == (2 if method == "PutCorrelatedEvent" else 0), "name and guid"


def test_an_event_is_told_with_its_run_and_without_its_content(cluster: Cluster) -> None:
    cluster.put_event_def("heard", "STR")
    run = cluster.call("RunWf", RunWfRequest(wf_spec_name="wf", id="run"), WfRun)
    event = PutExternalEventRequest(wf_run_id=run.id, external_event_def_id=ExternalEventDefId(name="heard"), guid="g")
    event.content.str = CANARY
    cluster.call("PutExternalEvent", event)
    record = told(cluster)[-1]
    assert (record.about, record.wf_run_id) == ("run/heard/g", "run")
    assert CANARY.encode() not in record.SerializeToString()


def test_a_request_that_is_too_long_is_left_out_and_its_object_told() -> None:
    long = PutTaskDefRequest(name="n" * audit.REQUEST_BYTES_MAX)
    command = Command("PutTaskDef", "default", "ada", CommandId("n", b"", 1), None, long.SerializeToString())
    record = audit.record(Accepted(7, 1, 1_000, command, b""))
    assert record.request == b"" and len(record.SerializeToString()) < 2 * audit.ABOUT_CHARACTERS_MAX
