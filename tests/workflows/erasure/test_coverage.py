"""A new table, or a new field of a kept type, needs a decision about what an erasure does with it."""

from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message_factory import GetMessageClass

from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.commands.erasure import fields, parts
from konik.statemachine.storage import keys

TABLES = {
    "erased with the run's objects": "WF_RUN INDEX INCIDENT",
    "told by a message": "CORRELATED_EVENT EVENT_QUEUE KEY_GUARD CORRELATION_WAITER LIMIT_KEY PERMIT BULK_JOB",
    "kept for the time that the guide states": "FEED CLIENT_RESULT DELIVERY UNBUILT_EVENT",
    "emptied as soon as their work is done": """
        DEFERRED OUTBOX BACKLOG SESSION_RESULT TASK_QUEUE ASSIGNED BULK_REPAIR BULK_SELECTION LIMIT_BACKLOG
        COMPUTATION
    """,
    "have only ids, names and numbers": """
        META TIMER COUNT METRIC_COUNT METRIC_WINDOW SESSION ENDED_SESSION CLIENT_RESULT_BY_AGE IDEMPOTENCY_KEY DEFECT
        RESTING WATERMARK BULK_QUEUE TICKET TICKET_PLACE WORKER WORKER_ATTEMPT TASK_SET SERVED_QUEUE TASK_WORKER
        TASK_WORKER_GROUP
    """,
    "belong to no run": """
        TENANT PRINCIPAL QUOTA TASK_DEF EXTERNAL_EVENT_DEF WORKFLOW_EVENT_DEF USER_TASK_DEF STRUCT_DEF WF_SPEC
        DELETED_WF_SPEC MIGRATION_PLAN SWITCH_RULE SWITCH_PLAN RETENTION_RULES SERVED_VERSIONS PLAIN_TASK LIMIT_DEF
        SCHEDULED_WF_RUN SCHEDULE_STATE SUBSCRIPTIONS DEFINITION_UPDATE QUEUE_PAUSES WEBHOOK_DEF NAME_OWNER
    """,
}

TEXTS_IN_WHOLE_TYPES = {"id", "name", "guid", "task_guid", "user_task_guid", "caller"}


def test_every_table_is_classified():
    """The parts of a run need no row, because an erasure removes those that it does not know."""
    classified = [getattr(keys, name) for names in TABLES.values() for name in names.split()]
    assert sorted(classified) == sorted({*keys.HOMES, *keys.OF_EACH_LOG})


def reachable():
    """Yields each field that an erasure keeps, and whether it lies in a type that is kept whole."""
    roots = [WfRun, *(parts.PARTS[part].message for part in parts.STRIPPED)]
    pending, seen = [(root.DESCRIPTOR, False) for root in roots], set()
    for message, is_whole in pending:
        names = message.fields_by_name if is_whole else fields.KEPT.get(GetMessageClass(message), ())
        for field in (message.fields_by_name[name] for name in names):
            yield field, is_whole
            if (inner := field.message_type) is not None:
                place = inner, is_whole or inner.name in fields.WHOLE
                if place not in seen:
                    seen.add(place)
                    pending.append(place)


def test_no_kept_field_is_a_value_and_the_whole_types_have_only_ids():
    for field, is_whole in reachable():
        assert field.message_type != VariableValue.DESCRIPTOR, field.full_name
        assert field.type != FieldDescriptor.TYPE_BYTES, field.full_name
        if is_whole and field.type == FieldDescriptor.TYPE_STRING:
            assert field.name in TEXTS_IN_WHOLE_TYPES, field.full_name


def test_a_field_that_is_not_listed_is_cleared():
    run = WfRun(id={"id": "run"}, trace_parent="x", thread_runs=[{"number": 1, "error_message": "x"}])
    fields.strip(run)
    assert run == WfRun(id={"id": "run"}, thread_runs=[{"number": 1}])
