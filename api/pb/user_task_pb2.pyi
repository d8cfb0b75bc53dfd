import datetime

from google.protobuf import empty_pb2 as _empty_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import enums_pb2 as _enums_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class UserTaskRunStatus(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    UNASSIGNED: _ClassVar[UserTaskRunStatus]
    ASSIGNED: _ClassVar[UserTaskRunStatus]
    DONE: _ClassVar[UserTaskRunStatus]
    CANCELLED: _ClassVar[UserTaskRunStatus]
UNASSIGNED: UserTaskRunStatus
ASSIGNED: UserTaskRunStatus
DONE: UserTaskRunStatus
CANCELLED: UserTaskRunStatus

class UserTaskDef(_message.Message):
    __slots__ = ("name", "version", "description", "fields", "created_at")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: int
    description: str
    fields: _containers.RepeatedCompositeFieldContainer[UserTaskField]
    created_at: _timestamp_pb2.Timestamp
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., description: _Optional[str] = ..., fields: _Optional[_Iterable[_Union[UserTaskField, _Mapping]]] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class UserTaskField(_message.Message):
    __slots__ = ("name", "type", "description", "display_name", "required")
    NAME_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    DISPLAY_NAME_FIELD_NUMBER: _ClassVar[int]
    REQUIRED_FIELD_NUMBER: _ClassVar[int]
    name: str
    type: _enums_pb2.VariableType
    description: str
    display_name: str
    required: bool
    def __init__(self, name: _Optional[str] = ..., type: _Optional[_Union[_enums_pb2.VariableType, str]] = ..., description: _Optional[str] = ..., display_name: _Optional[str] = ..., required: _Optional[bool] = ...) -> None: ...

class UserTaskRun(_message.Message):
    __slots__ = ("id", "user_task_def_id", "user_group", "user_id", "results", "status", "events", "notes", "scheduled_time", "node_run_id", "epoch", "title", "shown", "initial", "excluded", "distinct", "due_time", "escalations", "wf_spec_name", "given_due_time", "secret_fields", "changed_variables", "successor", "parent_wf_spec_names", "first", "successor_run_id", "is_secret", "is_erased", "vote_comments", "guest", "guest_upload_bytes", "readable_parts", "seats", "answered_seats", "has_draft")
    class ResultsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _values_pb2.VariableValue
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
    class InitialEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _values_pb2.VariableValue
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    USER_TASK_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    USER_GROUP_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    NOTES_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_TIME_FIELD_NUMBER: _ClassVar[int]
    NODE_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    TITLE_FIELD_NUMBER: _ClassVar[int]
    SHOWN_FIELD_NUMBER: _ClassVar[int]
    INITIAL_FIELD_NUMBER: _ClassVar[int]
    EXCLUDED_FIELD_NUMBER: _ClassVar[int]
    DISTINCT_FIELD_NUMBER: _ClassVar[int]
    DUE_TIME_FIELD_NUMBER: _ClassVar[int]
    ESCALATIONS_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    GIVEN_DUE_TIME_FIELD_NUMBER: _ClassVar[int]
    SECRET_FIELDS_FIELD_NUMBER: _ClassVar[int]
    CHANGED_VARIABLES_FIELD_NUMBER: _ClassVar[int]
    SUCCESSOR_FIELD_NUMBER: _ClassVar[int]
    PARENT_WF_SPEC_NAMES_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    SUCCESSOR_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    IS_SECRET_FIELD_NUMBER: _ClassVar[int]
    IS_ERASED_FIELD_NUMBER: _ClassVar[int]
    VOTE_COMMENTS_FIELD_NUMBER: _ClassVar[int]
    GUEST_FIELD_NUMBER: _ClassVar[int]
    GUEST_UPLOAD_BYTES_FIELD_NUMBER: _ClassVar[int]
    READABLE_PARTS_FIELD_NUMBER: _ClassVar[int]
    SEATS_FIELD_NUMBER: _ClassVar[int]
    ANSWERED_SEATS_FIELD_NUMBER: _ClassVar[int]
    HAS_DRAFT_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.UserTaskRunId
    user_task_def_id: _ids_pb2.UserTaskDefId
    user_group: str
    user_id: str
    results: _containers.MessageMap[str, _values_pb2.VariableValue]
    status: UserTaskRunStatus
    events: _containers.RepeatedCompositeFieldContainer[UserTaskEvent]
    notes: str
    scheduled_time: _timestamp_pb2.Timestamp
    node_run_id: _ids_pb2.NodeRunId
    epoch: int
    title: str
    shown: _values_pb2.VariableValue
    initial: _containers.MessageMap[str, _values_pb2.VariableValue]
    excluded: _containers.RepeatedScalarFieldContainer[str]
    distinct: str
    due_time: _timestamp_pb2.Timestamp
    escalations: _containers.RepeatedCompositeFieldContainer[UserTaskEscalation]
    wf_spec_name: str
    given_due_time: _timestamp_pb2.Timestamp
    secret_fields: _containers.RepeatedScalarFieldContainer[str]
    changed_variables: _containers.RepeatedScalarFieldContainer[str]
    successor: str
    parent_wf_spec_names: _containers.RepeatedScalarFieldContainer[str]
    first: FirstForm
    successor_run_id: _ids_pb2.WfRunId
    is_secret: bool
    is_erased: bool
    vote_comments: _containers.RepeatedCompositeFieldContainer[UserTaskEvent]
    guest: str
    guest_upload_bytes: int
    readable_parts: _containers.RepeatedScalarFieldContainer[str]
    seats: int
    answered_seats: int
    has_draft: bool
    def __init__(self, id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., user_task_def_id: _Optional[_Union[_ids_pb2.UserTaskDefId, _Mapping]] = ..., user_group: _Optional[str] = ..., user_id: _Optional[str] = ..., results: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ..., status: _Optional[_Union[UserTaskRunStatus, str]] = ..., events: _Optional[_Iterable[_Union[UserTaskEvent, _Mapping]]] = ..., notes: _Optional[str] = ..., scheduled_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., node_run_id: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., epoch: _Optional[int] = ..., title: _Optional[str] = ..., shown: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., initial: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ..., excluded: _Optional[_Iterable[str]] = ..., distinct: _Optional[str] = ..., due_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., escalations: _Optional[_Iterable[_Union[UserTaskEscalation, _Mapping]]] = ..., wf_spec_name: _Optional[str] = ..., given_due_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., secret_fields: _Optional[_Iterable[str]] = ..., changed_variables: _Optional[_Iterable[str]] = ..., successor: _Optional[str] = ..., parent_wf_spec_names: _Optional[_Iterable[str]] = ..., first: _Optional[_Union[FirstForm, _Mapping]] = ..., successor_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., is_secret: _Optional[bool] = ..., is_erased: _Optional[bool] = ..., vote_comments: _Optional[_Iterable[_Union[UserTaskEvent, _Mapping]]] = ..., guest: _Optional[str] = ..., guest_upload_bytes: _Optional[int] = ..., readable_parts: _Optional[_Iterable[str]] = ..., seats: _Optional[int] = ..., answered_seats: _Optional[int] = ..., has_draft: _Optional[bool] = ...) -> None: ...

class FirstForm(_message.Message):
    __slots__ = ("id", "scheduled_time", "distinct")
    ID_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_TIME_FIELD_NUMBER: _ClassVar[int]
    DISTINCT_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.UserTaskRunId
    scheduled_time: _timestamp_pb2.Timestamp
    distinct: str
    def __init__(self, id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., scheduled_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., distinct: _Optional[str] = ...) -> None: ...

class UserTaskEscalation(_message.Message):
    __slots__ = ("time", "user_id", "user_group", "is_done")
    TIME_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    USER_GROUP_FIELD_NUMBER: _ClassVar[int]
    IS_DONE_FIELD_NUMBER: _ClassVar[int]
    time: _timestamp_pb2.Timestamp
    user_id: str
    user_group: str
    is_done: bool
    def __init__(self, time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., user_id: _Optional[str] = ..., user_group: _Optional[str] = ..., is_done: _Optional[bool] = ...) -> None: ...

class AssignUserTaskRunRequest(_message.Message):
    __slots__ = ("user_task_run_id", "override_claim", "user_group", "user_id", "reason", "guest")
    USER_TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    OVERRIDE_CLAIM_FIELD_NUMBER: _ClassVar[int]
    USER_GROUP_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    GUEST_FIELD_NUMBER: _ClassVar[int]
    user_task_run_id: _ids_pb2.UserTaskRunId
    override_claim: bool
    user_group: str
    user_id: str
    reason: str
    guest: str
    def __init__(self, user_task_run_id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., override_claim: _Optional[bool] = ..., user_group: _Optional[str] = ..., user_id: _Optional[str] = ..., reason: _Optional[str] = ..., guest: _Optional[str] = ...) -> None: ...

class CompleteUserTaskRunRequest(_message.Message):
    __slots__ = ("user_task_run_id", "results", "user_id", "scheduled_time", "check_constraints")
    class ResultsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _values_pb2.VariableValue
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
    USER_TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_TIME_FIELD_NUMBER: _ClassVar[int]
    CHECK_CONSTRAINTS_FIELD_NUMBER: _ClassVar[int]
    user_task_run_id: _ids_pb2.UserTaskRunId
    results: _containers.MessageMap[str, _values_pb2.VariableValue]
    user_id: str
    scheduled_time: _timestamp_pb2.Timestamp
    check_constraints: bool
    def __init__(self, user_task_run_id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., results: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ..., user_id: _Optional[str] = ..., scheduled_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., check_constraints: _Optional[bool] = ...) -> None: ...

class SaveUserTaskRunProgressRequest(_message.Message):
    __slots__ = ("user_task_run_id", "results", "user_id", "policy")
    class SaveUserTaskRunAssignmentPolicy(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        FAIL_IF_CLAIMED_BY_OTHER: _ClassVar[SaveUserTaskRunProgressRequest.SaveUserTaskRunAssignmentPolicy]
        IGNORE_CLAIM: _ClassVar[SaveUserTaskRunProgressRequest.SaveUserTaskRunAssignmentPolicy]
    FAIL_IF_CLAIMED_BY_OTHER: SaveUserTaskRunProgressRequest.SaveUserTaskRunAssignmentPolicy
    IGNORE_CLAIM: SaveUserTaskRunProgressRequest.SaveUserTaskRunAssignmentPolicy
    class ResultsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _values_pb2.VariableValue
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
    USER_TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    POLICY_FIELD_NUMBER: _ClassVar[int]
    user_task_run_id: _ids_pb2.UserTaskRunId
    results: _containers.MessageMap[str, _values_pb2.VariableValue]
    user_id: str
    policy: SaveUserTaskRunProgressRequest.SaveUserTaskRunAssignmentPolicy
    def __init__(self, user_task_run_id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., results: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ..., user_id: _Optional[str] = ..., policy: _Optional[_Union[SaveUserTaskRunProgressRequest.SaveUserTaskRunAssignmentPolicy, str]] = ...) -> None: ...

class CancelUserTaskRunRequest(_message.Message):
    __slots__ = ("user_task_run_id", "reason")
    USER_TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    user_task_run_id: _ids_pb2.UserTaskRunId
    reason: str
    def __init__(self, user_task_run_id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., reason: _Optional[str] = ...) -> None: ...

class PutUserTaskRunCommentRequest(_message.Message):
    __slots__ = ("user_task_run_id", "user_id", "comment")
    USER_TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    COMMENT_FIELD_NUMBER: _ClassVar[int]
    user_task_run_id: _ids_pb2.UserTaskRunId
    user_id: str
    comment: str
    def __init__(self, user_task_run_id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., user_id: _Optional[str] = ..., comment: _Optional[str] = ...) -> None: ...

class EditUserTaskRunCommentRequest(_message.Message):
    __slots__ = ("user_comment_id", "user_task_run_id", "user_id", "comment")
    USER_COMMENT_ID_FIELD_NUMBER: _ClassVar[int]
    USER_TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    COMMENT_FIELD_NUMBER: _ClassVar[int]
    user_comment_id: int
    user_task_run_id: _ids_pb2.UserTaskRunId
    user_id: str
    comment: str
    def __init__(self, user_comment_id: _Optional[int] = ..., user_task_run_id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., user_id: _Optional[str] = ..., comment: _Optional[str] = ...) -> None: ...

class DeleteUserTaskRunCommentRequest(_message.Message):
    __slots__ = ("user_task_run_id", "user_comment_id", "user_id")
    USER_TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    USER_COMMENT_ID_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    user_task_run_id: _ids_pb2.UserTaskRunId
    user_comment_id: int
    user_id: str
    def __init__(self, user_task_run_id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., user_comment_id: _Optional[int] = ..., user_id: _Optional[str] = ...) -> None: ...

class UserTaskTriggerReference(_message.Message):
    __slots__ = ("node_run_id", "user_task_event_number", "user_id", "user_group", "guest_grant")
    NODE_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    USER_TASK_EVENT_NUMBER_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    USER_GROUP_FIELD_NUMBER: _ClassVar[int]
    GUEST_GRANT_FIELD_NUMBER: _ClassVar[int]
    node_run_id: _ids_pb2.NodeRunId
    user_task_event_number: int
    user_id: str
    user_group: str
    guest_grant: GuestGrant
    def __init__(self, node_run_id: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., user_task_event_number: _Optional[int] = ..., user_id: _Optional[str] = ..., user_group: _Optional[str] = ..., guest_grant: _Optional[_Union[GuestGrant, _Mapping]] = ...) -> None: ...

class GuestGrant(_message.Message):
    __slots__ = ("tenant", "user_task_run_id", "scheduled_ms", "epoch", "address_digest", "expiry_ms")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    USER_TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_MS_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_DIGEST_FIELD_NUMBER: _ClassVar[int]
    EXPIRY_MS_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    user_task_run_id: _ids_pb2.UserTaskRunId
    scheduled_ms: int
    epoch: int
    address_digest: bytes
    expiry_ms: int
    def __init__(self, tenant: _Optional[str] = ..., user_task_run_id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., scheduled_ms: _Optional[int] = ..., epoch: _Optional[int] = ..., address_digest: _Optional[bytes] = ..., expiry_ms: _Optional[int] = ...) -> None: ...

class UserTaskEvent(_message.Message):
    __slots__ = ("time", "task_executed", "assigned", "cancelled", "saved", "comment_added", "comment_edited", "comment_deleted", "completed", "decided", "caller", "is_guest", "reason")
    class UTECancelled(_message.Message):
        __slots__ = ("message",)
        MESSAGE_FIELD_NUMBER: _ClassVar[int]
        message: str
        def __init__(self, message: _Optional[str] = ...) -> None: ...
    class UTETaskExecuted(_message.Message):
        __slots__ = ("task_run", "is_notification")
        TASK_RUN_FIELD_NUMBER: _ClassVar[int]
        IS_NOTIFICATION_FIELD_NUMBER: _ClassVar[int]
        task_run: _ids_pb2.TaskRunId
        is_notification: bool
        def __init__(self, task_run: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., is_notification: _Optional[bool] = ...) -> None: ...
    class UTESaved(_message.Message):
        __slots__ = ("user_id", "results", "guest")
        class ResultsEntry(_message.Message):
            __slots__ = ("key", "value")
            KEY_FIELD_NUMBER: _ClassVar[int]
            VALUE_FIELD_NUMBER: _ClassVar[int]
            key: str
            value: _values_pb2.VariableValue
            def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
        USER_ID_FIELD_NUMBER: _ClassVar[int]
        RESULTS_FIELD_NUMBER: _ClassVar[int]
        GUEST_FIELD_NUMBER: _ClassVar[int]
        user_id: str
        results: _containers.MessageMap[str, _values_pb2.VariableValue]
        guest: str
        def __init__(self, user_id: _Optional[str] = ..., results: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ..., guest: _Optional[str] = ...) -> None: ...
    class UTEAssigned(_message.Message):
        __slots__ = ("old_user_id", "old_user_group", "new_user_id", "new_user_group", "is_escalation", "new_guest")
        OLD_USER_ID_FIELD_NUMBER: _ClassVar[int]
        OLD_USER_GROUP_FIELD_NUMBER: _ClassVar[int]
        NEW_USER_ID_FIELD_NUMBER: _ClassVar[int]
        NEW_USER_GROUP_FIELD_NUMBER: _ClassVar[int]
        IS_ESCALATION_FIELD_NUMBER: _ClassVar[int]
        NEW_GUEST_FIELD_NUMBER: _ClassVar[int]
        old_user_id: str
        old_user_group: str
        new_user_id: str
        new_user_group: str
        is_escalation: bool
        new_guest: str
        def __init__(self, old_user_id: _Optional[str] = ..., old_user_group: _Optional[str] = ..., new_user_id: _Optional[str] = ..., new_user_group: _Optional[str] = ..., is_escalation: _Optional[bool] = ..., new_guest: _Optional[str] = ...) -> None: ...
    class UTECommented(_message.Message):
        __slots__ = ("user_comment_id", "user_id", "comment")
        USER_COMMENT_ID_FIELD_NUMBER: _ClassVar[int]
        USER_ID_FIELD_NUMBER: _ClassVar[int]
        COMMENT_FIELD_NUMBER: _ClassVar[int]
        user_comment_id: int
        user_id: str
        comment: str
        def __init__(self, user_comment_id: _Optional[int] = ..., user_id: _Optional[str] = ..., comment: _Optional[str] = ...) -> None: ...
    class UTECommentDeleted(_message.Message):
        __slots__ = ("user_comment_id", "user_id")
        USER_COMMENT_ID_FIELD_NUMBER: _ClassVar[int]
        USER_ID_FIELD_NUMBER: _ClassVar[int]
        user_comment_id: int
        user_id: str
        def __init__(self, user_comment_id: _Optional[int] = ..., user_id: _Optional[str] = ...) -> None: ...
    class UTECompleted(_message.Message):
        __slots__ = ("user_id",)
        USER_ID_FIELD_NUMBER: _ClassVar[int]
        user_id: str
        def __init__(self, user_id: _Optional[str] = ...) -> None: ...
    TIME_FIELD_NUMBER: _ClassVar[int]
    TASK_EXECUTED_FIELD_NUMBER: _ClassVar[int]
    ASSIGNED_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_FIELD_NUMBER: _ClassVar[int]
    SAVED_FIELD_NUMBER: _ClassVar[int]
    COMMENT_ADDED_FIELD_NUMBER: _ClassVar[int]
    COMMENT_EDITED_FIELD_NUMBER: _ClassVar[int]
    COMMENT_DELETED_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    DECIDED_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    IS_GUEST_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    time: _timestamp_pb2.Timestamp
    task_executed: UserTaskEvent.UTETaskExecuted
    assigned: UserTaskEvent.UTEAssigned
    cancelled: UserTaskEvent.UTECancelled
    saved: UserTaskEvent.UTESaved
    comment_added: UserTaskEvent.UTECommented
    comment_edited: UserTaskEvent.UTECommented
    comment_deleted: UserTaskEvent.UTECommentDeleted
    completed: UserTaskEvent.UTECompleted
    decided: _empty_pb2.Empty
    caller: str
    is_guest: bool
    reason: str
    def __init__(self, time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., task_executed: _Optional[_Union[UserTaskEvent.UTETaskExecuted, _Mapping]] = ..., assigned: _Optional[_Union[UserTaskEvent.UTEAssigned, _Mapping]] = ..., cancelled: _Optional[_Union[UserTaskEvent.UTECancelled, _Mapping]] = ..., saved: _Optional[_Union[UserTaskEvent.UTESaved, _Mapping]] = ..., comment_added: _Optional[_Union[UserTaskEvent.UTECommented, _Mapping]] = ..., comment_edited: _Optional[_Union[UserTaskEvent.UTECommented, _Mapping]] = ..., comment_deleted: _Optional[_Union[UserTaskEvent.UTECommentDeleted, _Mapping]] = ..., completed: _Optional[_Union[UserTaskEvent.UTECompleted, _Mapping]] = ..., decided: _Optional[_Union[_empty_pb2.Empty, _Mapping]] = ..., caller: _Optional[str] = ..., is_guest: _Optional[bool] = ..., reason: _Optional[str] = ...) -> None: ...
