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
