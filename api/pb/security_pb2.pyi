import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import credentials_pb2 as _credentials_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ACLResource(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ACL_WORKFLOW: _ClassVar[ACLResource]
    ACL_TASK: _ClassVar[ACLResource]
    ACL_EXTERNAL_EVENT: _ClassVar[ACLResource]
    ACL_USER_TASK: _ClassVar[ACLResource]
    ACL_PRINCIPAL: _ClassVar[ACLResource]
    ACL_TENANT: _ClassVar[ACLResource]
    ACL_ALL_RESOURCES: _ClassVar[ACLResource]
    ACL_TASK_WORKER_GROUP: _ClassVar[ACLResource]
    ACL_WORKFLOW_EVENT: _ClassVar[ACLResource]
    ACL_STRUCT: _ClassVar[ACLResource]
    ACL_QUOTA: _ClassVar[ACLResource]

class ACLAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    READ: _ClassVar[ACLAction]
    RUN: _ClassVar[ACLAction]
    WRITE_METADATA: _ClassVar[ACLAction]
    ALL_ACTIONS: _ClassVar[ACLAction]
    REPAIR: _ClassVar[ACLAction]
    ERASE: _ClassVar[ACLAction]
    ANSWER: _ClassVar[ACLAction]
    REASSIGN: _ClassVar[ACLAction]
    VIEW: _ClassVar[ACLAction]
    SUPERVISE: _ClassVar[ACLAction]
    REQUEST: _ClassVar[ACLAction]
ACL_WORKFLOW: ACLResource
ACL_TASK: ACLResource
ACL_EXTERNAL_EVENT: ACLResource
ACL_USER_TASK: ACLResource
ACL_PRINCIPAL: ACLResource
ACL_TENANT: ACLResource
ACL_ALL_RESOURCES: ACLResource
ACL_TASK_WORKER_GROUP: ACLResource
ACL_WORKFLOW_EVENT: ACLResource
ACL_STRUCT: ACLResource
ACL_QUOTA: ACLResource
READ: ACLAction
RUN: ACLAction
WRITE_METADATA: ACLAction
ALL_ACTIONS: ACLAction
REPAIR: ACLAction
ERASE: ACLAction
ANSWER: ACLAction
REASSIGN: ACLAction
VIEW: ACLAction
SUPERVISE: ACLAction
REQUEST: ACLAction

class Principal(_message.Message):
    __slots__ = ("id", "created_at", "per_tenant_acls", "global_acls", "credential")
    class PerTenantAclsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: ServerACLs
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[ServerACLs, _Mapping]] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    PER_TENANT_ACLS_FIELD_NUMBER: _ClassVar[int]
    GLOBAL_ACLS_FIELD_NUMBER: _ClassVar[int]
    CREDENTIAL_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.PrincipalId
    created_at: _timestamp_pb2.Timestamp
    per_tenant_acls: _containers.MessageMap[str, ServerACLs]
    global_acls: ServerACLs
    credential: _credentials_pb2.CredentialKind
    def __init__(self, id: _Optional[_Union[_ids_pb2.PrincipalId, _Mapping]] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., per_tenant_acls: _Optional[_Mapping[str, ServerACLs]] = ..., global_acls: _Optional[_Union[ServerACLs, _Mapping]] = ..., credential: _Optional[_Union[_credentials_pb2.CredentialKind, str]] = ...) -> None: ...

class Tenant(_message.Message):
    __slots__ = ("id", "created_at", "output_topic_config")
    ID_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_TOPIC_CONFIG_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.TenantId
    created_at: _timestamp_pb2.Timestamp
    output_topic_config: OutputTopicConfig
    def __init__(self, id: _Optional[_Union[_ids_pb2.TenantId, _Mapping]] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., output_topic_config: _Optional[_Union[OutputTopicConfig, _Mapping]] = ...) -> None: ...

class Quota(_message.Message):
    __slots__ = ("id", "created_at", "write_requests_per_second")
    ID_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    WRITE_REQUESTS_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.QuotaId
    created_at: _timestamp_pb2.Timestamp
    write_requests_per_second: int
    def __init__(self, id: _Optional[_Union[_ids_pb2.QuotaId, _Mapping]] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., write_requests_per_second: _Optional[int] = ...) -> None: ...

class ServerACLs(_message.Message):
    __slots__ = ("acls",)
    ACLS_FIELD_NUMBER: _ClassVar[int]
    acls: _containers.RepeatedCompositeFieldContainer[ServerACL]
    def __init__(self, acls: _Optional[_Iterable[_Union[ServerACL, _Mapping]]] = ...) -> None: ...

class ServerACL(_message.Message):
    __slots__ = ("resources", "allowed_actions", "name", "prefix", "user_groups")
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    ALLOWED_ACTIONS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    USER_GROUPS_FIELD_NUMBER: _ClassVar[int]
    resources: _containers.RepeatedScalarFieldContainer[ACLResource]
    allowed_actions: _containers.RepeatedScalarFieldContainer[ACLAction]
    name: str
    prefix: str
    user_groups: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, resources: _Optional[_Iterable[_Union[ACLResource, str]]] = ..., allowed_actions: _Optional[_Iterable[_Union[ACLAction, str]]] = ..., name: _Optional[str] = ..., prefix: _Optional[str] = ..., user_groups: _Optional[_Iterable[str]] = ...) -> None: ...

class PutPrincipalRequest(_message.Message):
    __slots__ = ("id", "per_tenant_acls", "global_acls", "overwrite", "credential")
    class PerTenantAclsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: ServerACLs
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[ServerACLs, _Mapping]] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    PER_TENANT_ACLS_FIELD_NUMBER: _ClassVar[int]
    GLOBAL_ACLS_FIELD_NUMBER: _ClassVar[int]
    OVERWRITE_FIELD_NUMBER: _ClassVar[int]
    CREDENTIAL_FIELD_NUMBER: _ClassVar[int]
    id: str
    per_tenant_acls: _containers.MessageMap[str, ServerACLs]
    global_acls: ServerACLs
    overwrite: bool
    credential: _credentials_pb2.CredentialKind
    def __init__(self, id: _Optional[str] = ..., per_tenant_acls: _Optional[_Mapping[str, ServerACLs]] = ..., global_acls: _Optional[_Union[ServerACLs, _Mapping]] = ..., overwrite: _Optional[bool] = ..., credential: _Optional[_Union[_credentials_pb2.CredentialKind, str]] = ...) -> None: ...

class DeletePrincipalRequest(_message.Message):
    __slots__ = ("id",)
    ID_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.PrincipalId
    def __init__(self, id: _Optional[_Union[_ids_pb2.PrincipalId, _Mapping]] = ...) -> None: ...

class OutputTopicConfig(_message.Message):
    __slots__ = ("default_recording_level",)
    class OutputTopicRecordingLevel(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        ALL_ENTITY_EVENTS: _ClassVar[OutputTopicConfig.OutputTopicRecordingLevel]
        NO_ENTITY_EVENTS: _ClassVar[OutputTopicConfig.OutputTopicRecordingLevel]
    ALL_ENTITY_EVENTS: OutputTopicConfig.OutputTopicRecordingLevel
    NO_ENTITY_EVENTS: OutputTopicConfig.OutputTopicRecordingLevel
    DEFAULT_RECORDING_LEVEL_FIELD_NUMBER: _ClassVar[int]
    default_recording_level: OutputTopicConfig.OutputTopicRecordingLevel
    def __init__(self, default_recording_level: _Optional[_Union[OutputTopicConfig.OutputTopicRecordingLevel, str]] = ...) -> None: ...

class PutTenantRequest(_message.Message):
    __slots__ = ("id", "output_topic_config", "must_be_new")
    ID_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_TOPIC_CONFIG_FIELD_NUMBER: _ClassVar[int]
    MUST_BE_NEW_FIELD_NUMBER: _ClassVar[int]
    id: str
    output_topic_config: OutputTopicConfig
    must_be_new: bool
    def __init__(self, id: _Optional[str] = ..., output_topic_config: _Optional[_Union[OutputTopicConfig, _Mapping]] = ..., must_be_new: _Optional[bool] = ...) -> None: ...

class PutQuotaRequest(_message.Message):
    __slots__ = ("tenant", "principal", "write_requests_per_second", "must_be_new")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    WRITE_REQUESTS_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    MUST_BE_NEW_FIELD_NUMBER: _ClassVar[int]
    tenant: _ids_pb2.TenantId
    principal: _ids_pb2.PrincipalId
    write_requests_per_second: int
    must_be_new: bool
    def __init__(self, tenant: _Optional[_Union[_ids_pb2.TenantId, _Mapping]] = ..., principal: _Optional[_Union[_ids_pb2.PrincipalId, _Mapping]] = ..., write_requests_per_second: _Optional[int] = ..., must_be_new: _Optional[bool] = ...) -> None: ...

class DeleteQuotaRequest(_message.Message):
    __slots__ = ("id",)
    ID_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.QuotaId
    def __init__(self, id: _Optional[_Union[_ids_pb2.QuotaId, _Mapping]] = ...) -> None: ...
