"""The fields that an erasure keeps. Every other field is cleared, including one that a later release adds."""

from typing import Final

from google.protobuf.message import Message

from konik.api.pb import external_event_pb2 as events
from konik.api.pb import node_run_pb2 as steps
from konik.api.pb import run_actions_pb2 as actions
from konik.api.pb import task_run_pb2 as tasks
from konik.api.pb import user_task_pb2 as forms
from konik.api.pb import wf_run_pb2 as runs

_NAMES: Final[dict[type[Message], str]] = {
    runs.WfRun: """
        id wf_spec_id old_wf_spec_versions status greatest_threadrun_number start_time end_time thread_runs failure
        parent_trigger compensations compensations_succeeded compensations_failed masked handlers_kept handlers_dropped
        generation incarnation machine_version scheduled_by is_overdue_for_deletion repairs_made restarts first_position
        earlier_threads switch_position switched_from threads_before_switch delayed_until is_delayed expires_at
        retention erasure started_by
    """,
    runs.Compensation: "task_name succeeded failure thread_run_number node_run_position",
    runs.ThreadRun: """
        wf_spec_id number status thread_spec_name start_time end_time child_thread_ids parent_thread_id halt_reasons
        interrupt_trigger_id failure_being_handled current_node_position handled_failed_children type failure
        group_position group_index aborted aborted_by_parent failed_handler is_unraised dropped_steps
    """,
    runs.InactiveThreadRun: "id thread_run archived queued",
    runs.QueuedThreadRunInfo: "",
    steps.Failure: "failure_name classes place cause was_properly_handled failure_handler_threadrun_id",
    steps.NodeRun: """
        id wf_spec_id status arrival_time end_time thread_spec_name node_name failures failure_handler_ids timeout
        deadline cancellation sequence repairs abandoned continuation hold switch task external_event entrypoint exit
        start_thread wait_for_threads sleep user_task start_multiple_threads throw_event wait_for_condition run_child_wf
        wait_for_child_wf acquire send_event
    """,
    steps.Continuation: "replaces_from node_name failure awaits_permits repeats",
    steps.ExternalEventNodeRun: "external_event_def_id event_time external_event_id timed_out",
    steps.GroupRun: "count limit started completed failed deciding_thread",
    steps.RunChildWfNodeRun: "child_wf_run_id wf_spec_id",
    steps.SendEventRun: "is_stored",
    steps.StartMultipleThreadsRun: "thread_spec_name child_thread_ids group",
    steps.AcquireRun: "limits is_granted",
    steps.SleepNodeRun: "maturation_time matured shortened_ms",
    steps.StartThreadRun: "child_thread_id thread_spec_name",
    steps.ExitRun: "restarted_in",
    steps.TaskNodeRun: "task_run_id",
    steps.ThrowEventNodeRun: "workflow_event_id",
    steps.UserTaskNodeRun: "user_task_run_id first_asked_time",
    steps.WaitForChildWfNodeRun: "child_wf_run_id",
    steps.Repair: "kind time wf_spec_id variables position",
    steps.Abandonment: "resumes_at sequence time follows_failed_code",
    steps.FailureHold: "until outcome",
    steps.Switch: "old_wf_spec_id node_name source place kept recomputed added dropped",
    tasks.TaskRun: """
        id task_def_id task_def_revision attempts source scheduled_at status timeout_seconds total_attempts
        uncounted_attempts unlimited_retries cancelled
    """,
    tasks.TaskAttempt: """
        schedule_time start_time end_time task_worker_id task_worker_version status error exception is_lost
        is_completed_from_outside
    """,
    tasks.LHTaskError: "type classes",
    tasks.LHTaskException: "name classes",
    tasks.TaskRunSource: "task_node user_task_trigger wf_spec_id",
    forms.UserTaskTriggerReference: "node_run_id user_task_event_number",
    forms.UserTaskRun: """
        id user_task_def_id user_group user_id status events scheduled_time node_run_id due_time escalations
        wf_spec_name parent_wf_spec_names successor successor_run_id is_secret is_erased
    """,
    forms.UserTaskEscalation: "time user_id user_group is_done",
    forms.UserTaskEvent: """
        time caller is_guest task_executed assigned cancelled saved comment_added comment_edited comment_deleted
        completed
    """,
    forms.UserTaskEvent.UTEAssigned: "old_user_id old_user_group new_user_id new_user_group is_escalation",
    forms.UserTaskEvent.UTECommented: "user_comment_id user_id",
    forms.UserTaskEvent.UTECommentDeleted: "user_comment_id user_id",
    forms.UserTaskEvent.UTESaved: "user_id",
    forms.UserTaskEvent.UTETaskExecuted: "task_run is_notification",
    events.ExternalEvent: """
        id created_at thread_run_number node_run_position claimed handler_thread_number caller sending_run
    """,
    actions.RunAction: "wf_run_id time kind caller user via via_id form event",
}

KEPT: Final = {message: frozenset(names.split()) for message, names in _NAMES.items()}
"""By message type. A type that is neither here nor in WHOLE keeps no field."""

WHOLE: Final = frozenset(
    """
    Timestamp WfRunId WfSpecId NodeRunId TaskRunId TaskDefId UserTaskRunId UserTaskDefId ExternalEventId
    ExternalEventDefId WorkflowEventId InactiveThreadRunId ParentTriggerReference TaskNodeReference ScheduledBy
    Retention Erasure ThreadHaltReason FailureBeingHandled WaitForThreadsRun
    """.split()
)
"""The types that consist of ids, numbers and times."""


def strip(message: Message) -> None:
    """Clears all fields that are not kept, at any depth."""
    kept = KEPT.get(type(message), ())
    for field, value in message.ListFields():
        if field.name not in kept:
            message.ClearField(field.name)
        elif field.message_type is not None and field.message_type.name not in WHOLE:
            for part in value if field.is_repeated else [value]:
                strip(part)
