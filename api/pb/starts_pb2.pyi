from konik.api.pb import ids_pb2 as _ids_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class RunWfsRequest(_message.Message):
    __slots__ = ("starts",)
    class Start(_message.Message):
        __slots__ = ("number", "request")
        NUMBER_FIELD_NUMBER: _ClassVar[int]
        REQUEST_FIELD_NUMBER: _ClassVar[int]
        number: int
        request: bytes
        def __init__(self, number: _Optional[int] = ..., request: _Optional[bytes] = ...) -> None: ...
    STARTS_FIELD_NUMBER: _ClassVar[int]
    starts: _containers.RepeatedCompositeFieldContainer[RunWfsRequest.Start]
    def __init__(self, starts: _Optional[_Iterable[_Union[RunWfsRequest.Start, _Mapping]]] = ...) -> None: ...

class RunWfsResponse(_message.Message):
    __slots__ = ("outcomes",)
    class Outcome(_message.Message):
        __slots__ = ("code", "message", "retry_ms", "wf_run")
        CODE_FIELD_NUMBER: _ClassVar[int]
        MESSAGE_FIELD_NUMBER: _ClassVar[int]
        RETRY_MS_FIELD_NUMBER: _ClassVar[int]
        WF_RUN_FIELD_NUMBER: _ClassVar[int]
        code: int
        message: str
        retry_ms: int
        wf_run: bytes
        def __init__(self, code: _Optional[int] = ..., message: _Optional[str] = ..., retry_ms: _Optional[int] = ..., wf_run: _Optional[bytes] = ...) -> None: ...
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    outcomes: _containers.RepeatedCompositeFieldContainer[RunWfsResponse.Outcome]
    def __init__(self, outcomes: _Optional[_Iterable[_Union[RunWfsResponse.Outcome, _Mapping]]] = ...) -> None: ...

class AwaitWfRunsRequest(_message.Message):
    __slots__ = ("ids",)
    IDS_FIELD_NUMBER: _ClassVar[int]
    ids: _containers.RepeatedCompositeFieldContainer[_ids_pb2.WfRunId]
    def __init__(self, ids: _Optional[_Iterable[_Union[_ids_pb2.WfRunId, _Mapping]]] = ...) -> None: ...

class AwaitWfRunsResponse(_message.Message):
    __slots__ = ("outcomes",)
    class OutcomesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: int
        value: RunWfsResponse.Outcome
        def __init__(self, key: _Optional[int] = ..., value: _Optional[_Union[RunWfsResponse.Outcome, _Mapping]] = ...) -> None: ...
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    outcomes: _containers.MessageMap[int, RunWfsResponse.Outcome]
    def __init__(self, outcomes: _Optional[_Mapping[int, RunWfsResponse.Outcome]] = ...) -> None: ...
