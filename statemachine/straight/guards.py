"""What the straight path knows of each message. A message with any other field takes the general path."""

from itertools import count
from typing import Any, Final

from google.protobuf.descriptor_pb2 import DescriptorProto, FieldDescriptorProto, FileDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.internal_pb2 import OfferTickets
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.standalone_pb2 import TaskOptions
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import Node, WfSpec


class Declined(Exception):
    """The general path must do this. The argument is a constant, because it becomes the label of a metric."""


_POOL: Final = DescriptorPool()
_NUMBERS: Final = count()


class Shape:
    """A list of a message's fields.

    Asking a message for its fields would make an object of each. A shape instead parses the bytes as a message that has
    only the listed fields, and checks that nothing is left over.
    """

    def __init__(self, kind: type[Message], fields: str, **parts: str) -> None:
        """`parts` lists the fields of nested messages. A message that `fields` names may hold anything."""
        file = FileDescriptorProto(name=f"shape{next(_NUMBERS)}")
        whole = file.message_type.add(name=file.name)
        _copy_fields(kind.DESCRIPTOR, fields, whole)
        for name, known in parts.items():
            _copy_fields(kind.DESCRIPTOR, name, whole)
            part = whole.nested_type.add(name=name.upper())
            whole.field[-1].type, whole.field[-1].type_name = FieldDescriptorProto.TYPE_MESSAGE, part.name
            _copy_fields(kind.DESCRIPTOR.fields_by_name[name].message_type, known, part)
        _POOL.Add(file)
        self._parse = GetMessageClass(_POOL.FindMessageTypeByName(whole.name)).FromString

    def fits(self, raw: bytes) -> bool:
        """Returns whether the serialised message has only listed fields."""
        known = self._parse(raw)
        known.DiscardUnknownFields()
        return known.ByteSize() == len(raw)


def _copy_fields(source: Any, names: str, target: DescriptorProto) -> None:
    for name in names.split():
        field = source.fields_by_name[name]
        copy = target.field.add(name=name, number=field.number, type=field.type)
        copy.label = copy.LABEL_REPEATED if field.is_repeated else copy.LABEL_OPTIONAL
        if field.is_repeated or copy.type in (copy.TYPE_MESSAGE, copy.TYPE_STRING):  # Repeated numbers are packed.
            copy.type = copy.TYPE_BYTES
        elif copy.type == copy.TYPE_ENUM:
            copy.type = copy.TYPE_INT32


_POLICY: Final = "timeout_seconds exponential_backoff unlimited_retries non_retryable retry_on"

# Requests.

START: Final = Shape(
    RunWfRequest,
    "wf_spec_name major_version revision task_signature variables id if_exists trace_parent headers answer_with_id "
    "if_version",
)
OPTIONS: Final = Shape(TaskOptions, "fields masked defaulted", task=f"queue permits retries {_POLICY}")
REPORT: Final = Shape(ReportTaskRun, "task_run_id time status output log_output total_checkpoints")
TICKETS: Final = Shape(
    OfferTickets,
    "node nonce term delivered",
    tickets="""tenant task_def task_def_revision queue shared worker_id worker_version stream number is_leased
    reads_large_calls""",
)

# Definitions.

WORKFLOW: Final = Shape(
    WfSpec,
    """id created_at status frozen_variables thread_specs entrypoint_thread_name retention_policy declares_retention
    module json_path_dialect input_index sources fingerprint job""",
)
TASK_NODE: Final = Shape(
    Node,
    """outgoing_edges failure_edges failure_handlers places source defaults timeout deadline shielded shielded_if
    compensates blocks default_digests""",
    task=f"task_def_id task_def_revision variables queue permits retries {_POLICY}",
)
PROGRAM: Final = Shape(VariableAssignment, "program masked")

# Stored objects.

_RUN: Final = """id wf_spec_id status start_time start_arrival generation incarnation machine_version passed_inputs
    trace_parent headers delayed_until started_by"""
_HISTORY: Final = """greatest_threadrun_number threads_kept handlers_kept handlers_dropped published_bytes_kept
    compensations compensations_succeeded scheduled_by may_have_successor holds_event_keys"""
_THREAD: Final = "wf_spec_id thread_spec_name status start_time current_node_position child_thread_ids dropped_steps"

RUNNING_JOB: Final = Shape(WfRun, _RUN, thread_runs=_THREAD)
RUNNING_WORKFLOW: Final = Shape(
    WfRun,
    f"{_RUN} {_HISTORY} parent_trigger restarts first_position earlier_threads",
    thread_runs=_THREAD,
)
"""Its WfRun holds only thread 0, and nothing has paused, interrupted, aborted, repaired or migrated it."""
COMPLETED_RUN: Final = Shape(
    WfRun, f"{_RUN} {_HISTORY} end_time retention", thread_runs=f"{_THREAD} end_time output output_masked"
)
TASK_STEP: Final = Shape(NodeRun, "id wf_spec_id thread_spec_name node_name status arrival_time sequence logs task")
FIRST_ATTEMPT: Final = Shape(
    TaskRun,
    f"""id task_def_id task_def_revision input_variables masked queue status is_fresh scheduled_at total_attempts
    permits {_POLICY}""",
    source="task_node wf_spec_id trace_parent headers",
    attempts="status schedule_time start_time task_worker_id task_worker_version worker lease_end_ms",
)
"""A call whose first attempt is queued or running. It has no checkpoint, and its body no permits."""
