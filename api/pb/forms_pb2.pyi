import datetime

from google.protobuf import empty_pb2 as _empty_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import export_rows_pb2 as _export_rows_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import user_task_pb2 as _user_task_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class GuestRequest(_message.Message):
    __slots__ = ("grant", "results", "upload_bytes")
    class ResultsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _values_pb2.VariableValue
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
    GRANT_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    UPLOAD_BYTES_FIELD_NUMBER: _ClassVar[int]
    grant: _user_task_pb2.GuestGrant
    results: _containers.MessageMap[str, _values_pb2.VariableValue]
    upload_bytes: int
    def __init__(self, grant: _Optional[_Union[_user_task_pb2.GuestGrant, _Mapping]] = ..., results: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ..., upload_bytes: _Optional[int] = ...) -> None: ...

class GuestForm(_message.Message):
    __slots__ = ("status", "form", "upload_bytes_left")
    class Status(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        OPEN: _ClassVar[GuestForm.Status]
        ANSWERED: _ClassVar[GuestForm.Status]
        VALIDATING: _ClassVar[GuestForm.Status]
        ASKED_AGAIN: _ClassVar[GuestForm.Status]
    OPEN: GuestForm.Status
    ANSWERED: GuestForm.Status
    VALIDATING: GuestForm.Status
    ASKED_AGAIN: GuestForm.Status
    STATUS_FIELD_NUMBER: _ClassVar[int]
    FORM_FIELD_NUMBER: _ClassVar[int]
    UPLOAD_BYTES_LEFT_FIELD_NUMBER: _ClassVar[int]
    status: GuestForm.Status
    form: Form
    upload_bytes_left: int
    def __init__(self, status: _Optional[_Union[GuestForm.Status, str]] = ..., form: _Optional[_Union[Form, _Mapping]] = ..., upload_bytes_left: _Optional[int] = ...) -> None: ...

class ListFormsRequest(_message.Message):
    __slots__ = ("box", "user_id", "user_groups", "name", "title", "due_before", "limit", "bookmark", "assignee", "with_seats")
    class Box(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        OPEN: _ClassVar[ListFormsRequest.Box]
        MINE: _ClassVar[ListFormsRequest.Box]
        GROUPS: _ClassVar[ListFormsRequest.Box]
        ANSWERED: _ClassVar[ListFormsRequest.Box]
    OPEN: ListFormsRequest.Box
    MINE: ListFormsRequest.Box
    GROUPS: ListFormsRequest.Box
    ANSWERED: ListFormsRequest.Box
    BOX_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    USER_GROUPS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TITLE_FIELD_NUMBER: _ClassVar[int]
    DUE_BEFORE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    ASSIGNEE_FIELD_NUMBER: _ClassVar[int]
    WITH_SEATS_FIELD_NUMBER: _ClassVar[int]
    box: ListFormsRequest.Box
    user_id: str
    user_groups: _containers.RepeatedScalarFieldContainer[str]
    name: str
    title: str
    due_before: _timestamp_pb2.Timestamp
    limit: int
    bookmark: bytes
    assignee: str
    with_seats: bool
    def __init__(self, box: _Optional[_Union[ListFormsRequest.Box, str]] = ..., user_id: _Optional[str] = ..., user_groups: _Optional[_Iterable[str]] = ..., name: _Optional[str] = ..., title: _Optional[str] = ..., due_before: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., limit: _Optional[int] = ..., bookmark: _Optional[bytes] = ..., assignee: _Optional[str] = ..., with_seats: _Optional[bool] = ...) -> None: ...

class FormList(_message.Message):
    __slots__ = ("results", "bookmark", "count", "is_count_capped")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    IS_COUNT_CAPPED_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[_user_task_pb2.UserTaskRun]
    bookmark: bytes
    count: int
    is_count_capped: bool
    def __init__(self, results: _Optional[_Iterable[_Union[_user_task_pb2.UserTaskRun, _Mapping]]] = ..., bookmark: _Optional[bytes] = ..., count: _Optional[int] = ..., is_count_capped: _Optional[bool] = ...) -> None: ...

class GetFormRequest(_message.Message):
    __slots__ = ("user_task_run_id", "scheduled_time", "user_id", "with_json", "as_voter")
    USER_TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_TIME_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    WITH_JSON_FIELD_NUMBER: _ClassVar[int]
    AS_VOTER_FIELD_NUMBER: _ClassVar[int]
    user_task_run_id: _ids_pb2.UserTaskRunId
    scheduled_time: _timestamp_pb2.Timestamp
    user_id: str
    with_json: bool
    as_voter: bool
    def __init__(self, user_task_run_id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., scheduled_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., user_id: _Optional[str] = ..., with_json: _Optional[bool] = ..., as_voter: _Optional[bool] = ...) -> None: ...

class Form(_message.Message):
    __slots__ = ("user_task_run", "fields", "schema", "shown_schema", "refusal", "json", "is_seat", "failed_events", "is_being_validated", "asked_again", "vote")
    USER_TASK_RUN_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    SCHEMA_FIELD_NUMBER: _ClassVar[int]
    SHOWN_SCHEMA_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    JSON_FIELD_NUMBER: _ClassVar[int]
    IS_SEAT_FIELD_NUMBER: _ClassVar[int]
    FAILED_EVENTS_FIELD_NUMBER: _ClassVar[int]
    IS_BEING_VALIDATED_FIELD_NUMBER: _ClassVar[int]
    ASKED_AGAIN_FIELD_NUMBER: _ClassVar[int]
    VOTE_FIELD_NUMBER: _ClassVar[int]
    user_task_run: _user_task_pb2.UserTaskRun
    fields: _containers.RepeatedCompositeFieldContainer[_user_task_pb2.UserTaskField]
    schema: str
    shown_schema: str
    refusal: str
    json: str
    is_seat: bool
    failed_events: _containers.RepeatedScalarFieldContainer[int]
    is_being_validated: bool
    asked_again: _user_task_pb2.UserTaskRun
    vote: FormVote
    def __init__(self, user_task_run: _Optional[_Union[_user_task_pb2.UserTaskRun, _Mapping]] = ..., fields: _Optional[_Iterable[_Union[_user_task_pb2.UserTaskField, _Mapping]]] = ..., schema: _Optional[str] = ..., shown_schema: _Optional[str] = ..., refusal: _Optional[str] = ..., json: _Optional[str] = ..., is_seat: _Optional[bool] = ..., failed_events: _Optional[_Iterable[int]] = ..., is_being_validated: _Optional[bool] = ..., asked_again: _Optional[_Union[_user_task_pb2.UserTaskRun, _Mapping]] = ..., vote: _Optional[_Union[FormVote, _Mapping]] = ...) -> None: ...

class FormVote(_message.Message):
    __slots__ = ("id", "scheduled_time", "status", "answers", "claimants", "history")
    class Status(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        OPEN: _ClassVar[FormVote.Status]
        DECIDED: _ClassVar[FormVote.Status]
        TIMED_OUT: _ClassVar[FormVote.Status]
        CANCELLED: _ClassVar[FormVote.Status]
    OPEN: FormVote.Status
    DECIDED: FormVote.Status
    TIMED_OUT: FormVote.Status
    CANCELLED: FormVote.Status
    ID_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_TIME_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    ANSWERS_FIELD_NUMBER: _ClassVar[int]
    CLAIMANTS_FIELD_NUMBER: _ClassVar[int]
    HISTORY_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.UserTaskRunId
    scheduled_time: _timestamp_pb2.Timestamp
    status: FormVote.Status
    answers: _containers.RepeatedCompositeFieldContainer[_user_task_pb2.UserTaskRun]
    claimants: _containers.RepeatedScalarFieldContainer[str]
    history: _containers.RepeatedCompositeFieldContainer[_user_task_pb2.UserTaskEvent]
    def __init__(self, id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., scheduled_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., status: _Optional[_Union[FormVote.Status, str]] = ..., answers: _Optional[_Iterable[_Union[_user_task_pb2.UserTaskRun, _Mapping]]] = ..., claimants: _Optional[_Iterable[str]] = ..., history: _Optional[_Iterable[_Union[_user_task_pb2.UserTaskEvent, _Mapping]]] = ...) -> None: ...

class ListAnswersRequest(_message.Message):
    __slots__ = ("since", "until", "user_id", "wf_spec_name", "format", "limit", "bookmark")
    class Format(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        FIELDS: _ClassVar[ListAnswersRequest.Format]
        JSON_LINES: _ClassVar[ListAnswersRequest.Format]
        CELLS: _ClassVar[ListAnswersRequest.Format]
    FIELDS: ListAnswersRequest.Format
    JSON_LINES: ListAnswersRequest.Format
    CELLS: ListAnswersRequest.Format
    SINCE_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    FORMAT_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    since: _timestamp_pb2.Timestamp
    until: _timestamp_pb2.Timestamp
    user_id: str
    wf_spec_name: str
    format: ListAnswersRequest.Format
    limit: int
    bookmark: bytes
    def __init__(self, since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., user_id: _Optional[str] = ..., wf_spec_name: _Optional[str] = ..., format: _Optional[_Union[ListAnswersRequest.Format, str]] = ..., limit: _Optional[int] = ..., bookmark: _Optional[bytes] = ...) -> None: ...

class AnswerList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[AnsweredForm]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[AnsweredForm, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...

class AnsweredForm(_message.Message):
    __slots__ = ("id", "scheduled_time", "answered_time", "wf_spec_name", "name", "title", "notes", "user_id", "user_group", "caller", "json", "line", "row")
    ID_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_TIME_FIELD_NUMBER: _ClassVar[int]
    ANSWERED_TIME_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TITLE_FIELD_NUMBER: _ClassVar[int]
    NOTES_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    USER_GROUP_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    JSON_FIELD_NUMBER: _ClassVar[int]
    LINE_FIELD_NUMBER: _ClassVar[int]
    ROW_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.UserTaskRunId
    scheduled_time: _timestamp_pb2.Timestamp
    answered_time: _timestamp_pb2.Timestamp
    wf_spec_name: str
    name: str
    title: str
    notes: str
    user_id: str
    user_group: str
    caller: str
    json: str
    line: str
    row: _export_rows_pb2.ExportRow
    def __init__(self, id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., scheduled_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., answered_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., wf_spec_name: _Optional[str] = ..., name: _Optional[str] = ..., title: _Optional[str] = ..., notes: _Optional[str] = ..., user_id: _Optional[str] = ..., user_group: _Optional[str] = ..., caller: _Optional[str] = ..., json: _Optional[str] = ..., line: _Optional[str] = ..., row: _Optional[_Union[_export_rows_pb2.ExportRow, _Mapping]] = ...) -> None: ...
