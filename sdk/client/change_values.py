"""Reads the value of a change as the Python type that its workflow, task, event or form declares."""

from typing import Any, cast

from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, TASK_SUCCESS
from konik.api.pb.output_topic_pb2 import OutputTopicRecord
from konik.api.pb.user_task_pb2 import DONE
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.errors import RunFailed, WorkflowError, abridged
from konik.sdk.ids import wf_run_id_text
from konik.sdk.language.forms import form_name
from konik.sdk.language.primitives import Callee, Event, WorkflowEvent
from konik.sdk.language.tasks import Task
from konik.sdk.resources import masked_values
from konik.sdk.resources.failures import run_failed
from konik.sdk.resources.runs import TypedWorkflow, namespace_of
from konik.sdk.values.records import is_record


def declared(of: Any) -> tuple[tuple[str, ...], str, Any]:
    """Returns the kinds and the name of the changes that have a value of this declaration, and that value's type."""
    if isinstance(of, Event):
        return ("external_event", "correlated_event"), of.name, cast(Any, of).content
    if isinstance(of, WorkflowEvent):
        return ("workflow_event",), of.name, cast(Any, of).content
    if isinstance(of, Task):
        return ("task_run",), of.name, of.returns
    if is_record(of):
        return ("user_task_run",), form_name(of), of
    if isinstance(of, Callee):
        return ("wf_run",), of.name, cast(TypedWorkflow, of).returns
    raise WorkflowError(f"{abridged(repr(of))} is not a @workflow function, a task, an event or the class of a form")


def read(record: OutputTopicRecord, of: Any, type: Any, subject: str) -> Any:
    """Raises RunFailed, ValueConversionError, or WorkflowError if the object has no value yet."""
    value, is_masked = _stored(record, of)
    if value is None:
        raise WorkflowError(f"{subject} has no value; check the change's status first")
    return masked_values.read(value, type, f"the value of {subject}", "Use `record` for the rest", is_masked)


def _stored(record: OutputTopicRecord, of: Any) -> tuple[VariableValue | None, bool]:
    """Returns the object's value, and whether the cluster says that it is masked."""
    match record.WhichOneof("payload"):
        case "wf_run":
            run, id = record.wf_run, wf_run_id_text(record.wf_run.id)
            if run.HasField("failure") and run.status in (ERROR, EXCEPTION):
                raise run_failed(id, run, namespace_of(of))
            thread = run.thread_runs[0]
            if run.status in (ERROR, EXCEPTION):  # A run from before failures were recorded
                raise RunFailed(id, "ERROR" if run.status == ERROR else "EXCEPTION", thread.error_message)
            return thread.output if run.status == COMPLETED else None, thread.output_masked
        case "task_run":
            task = record.task_run
            if task.status != TASK_SUCCESS:
                return None, False
            return task.attempts[-1].output, task.masked or task.attempts[-1].masked_value
        case "user_task_run":
            answer = VariableValue()
            answer.struct.SetInParent()
            for name, value in record.user_task_run.results.items():
                field = answer.struct.struct.fields[name]
                field.value.CopyFrom(value)
                has_mask = masked_values.MASK.str in (value.str or value.json_obj or value.json_arr)
                field.masked = name in record.user_task_run.secret_fields and has_mask
            return answer if record.user_task_run.status == DONE else None, False
        case kind:  # An event is masked if its type is.
            return getattr(record, str(kind)).content, False
