from konik.api.pb import event_requests_pb2 as _event_requests_pb2
from konik.api.pb import limits_pb2 as _limits_pb2
from konik.api.pb import metadata_requests_pb2 as _metadata_requests_pb2
from konik.api.pb import name_owners_pb2 as _name_owners_pb2
from konik.api.pb import standalone_pb2 as _standalone_pb2
from konik.api.pb import user_task_requests_pb2 as _user_task_requests_pb2
from konik.api.pb import webhooks_pb2 as _webhooks_pb2
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Registration(_message.Message):
    __slots__ = ("wf_spec", "task_def", "standalone_task", "struct_def", "user_task_def", "external_event_def", "workflow_event_def", "limit", "webhook", "task_owners", "workflow_owners")
    WF_SPEC_FIELD_NUMBER: _ClassVar[int]
    TASK_DEF_FIELD_NUMBER: _ClassVar[int]
    STANDALONE_TASK_FIELD_NUMBER: _ClassVar[int]
    STRUCT_DEF_FIELD_NUMBER: _ClassVar[int]
    USER_TASK_DEF_FIELD_NUMBER: _ClassVar[int]
    EXTERNAL_EVENT_DEF_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_EVENT_DEF_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WEBHOOK_FIELD_NUMBER: _ClassVar[int]
    TASK_OWNERS_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_OWNERS_FIELD_NUMBER: _ClassVar[int]
    wf_spec: _metadata_requests_pb2.PutWfSpecRequest
    task_def: _metadata_requests_pb2.PutTaskDefRequest
    standalone_task: _standalone_pb2.PutStandaloneTaskRequest
    struct_def: _metadata_requests_pb2.PutStructDefRequest
    user_task_def: _user_task_requests_pb2.PutUserTaskDefRequest
    external_event_def: _event_requests_pb2.PutExternalEventDefRequest
    workflow_event_def: _event_requests_pb2.PutWorkflowEventDefRequest
    limit: _limits_pb2.PutLimitRequest
    webhook: _webhooks_pb2.PutWebhookRequest
    task_owners: _name_owners_pb2.PutTaskOwnersRequest
    workflow_owners: _name_owners_pb2.PutWorkflowOwnersRequest
    def __init__(self, wf_spec: _Optional[_Union[_metadata_requests_pb2.PutWfSpecRequest, _Mapping]] = ..., task_def: _Optional[_Union[_metadata_requests_pb2.PutTaskDefRequest, _Mapping]] = ..., standalone_task: _Optional[_Union[_standalone_pb2.PutStandaloneTaskRequest, _Mapping]] = ..., struct_def: _Optional[_Union[_metadata_requests_pb2.PutStructDefRequest, _Mapping]] = ..., user_task_def: _Optional[_Union[_user_task_requests_pb2.PutUserTaskDefRequest, _Mapping]] = ..., external_event_def: _Optional[_Union[_event_requests_pb2.PutExternalEventDefRequest, _Mapping]] = ..., workflow_event_def: _Optional[_Union[_event_requests_pb2.PutWorkflowEventDefRequest, _Mapping]] = ..., limit: _Optional[_Union[_limits_pb2.PutLimitRequest, _Mapping]] = ..., webhook: _Optional[_Union[_webhooks_pb2.PutWebhookRequest, _Mapping]] = ..., task_owners: _Optional[_Union[_name_owners_pb2.PutTaskOwnersRequest, _Mapping]] = ..., workflow_owners: _Optional[_Union[_name_owners_pb2.PutWorkflowOwnersRequest, _Mapping]] = ...) -> None: ...

class UnchangedDefinition(_message.Message):
    __slots__ = ("response",)
    RESPONSE_FIELD_NUMBER: _ClassVar[int]
    response: bytes
    def __init__(self, response: _Optional[bytes] = ...) -> None: ...
