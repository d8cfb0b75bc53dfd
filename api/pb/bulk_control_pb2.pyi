from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import incidents_pb2 as _incidents_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ControlWfRunsRequest(_message.Message):
    __slots__ = ("action", "selections", "reason")
    ACTION_FIELD_NUMBER: _ClassVar[int]
    SELECTIONS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    action: BulkControl.Action
    selections: _containers.RepeatedCompositeFieldContainer[RunSelection]
    reason: str
    def __init__(self, action: _Optional[_Union[BulkControl.Action, str]] = ..., selections: _Optional[_Iterable[_Union[RunSelection, _Mapping]]] = ..., reason: _Optional[str] = ...) -> None: ...

class RunSelection(_message.Message):
    __slots__ = ("wf_spec_name", "runs")
    class Run(_message.Message):
        __slots__ = ("id", "instance")
        ID_FIELD_NUMBER: _ClassVar[int]
        INSTANCE_FIELD_NUMBER: _ClassVar[int]
        id: _ids_pb2.WfRunId
        instance: str
        def __init__(self, id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., instance: _Optional[str] = ...) -> None: ...
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    RUNS_FIELD_NUMBER: _ClassVar[int]
    wf_spec_name: str
    runs: _containers.RepeatedCompositeFieldContainer[RunSelection.Run]
    def __init__(self, wf_spec_name: _Optional[str] = ..., runs: _Optional[_Iterable[_Union[RunSelection.Run, _Mapping]]] = ...) -> None: ...

class BulkControl(_message.Message):
    __slots__ = ("action", "wf_spec_name", "total", "reached", "succeeded", "refused", "skipped", "refusals", "skips", "failed_again")
    class Action(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        UNSPECIFIED: _ClassVar[BulkControl.Action]
        PAUSE: _ClassVar[BulkControl.Action]
        RESUME: _ClassVar[BulkControl.Action]
        RESCUE: _ClassVar[BulkControl.Action]
        ABORT: _ClassVar[BulkControl.Action]
        TERMINATE: _ClassVar[BulkControl.Action]
        DELETE: _ClassVar[BulkControl.Action]
    UNSPECIFIED: BulkControl.Action
    PAUSE: BulkControl.Action
    RESUME: BulkControl.Action
    RESCUE: BulkControl.Action
    ABORT: BulkControl.Action
    TERMINATE: BulkControl.Action
    DELETE: BulkControl.Action
    ACTION_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    REACHED_FIELD_NUMBER: _ClassVar[int]
    SUCCEEDED_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    REFUSALS_FIELD_NUMBER: _ClassVar[int]
    SKIPS_FIELD_NUMBER: _ClassVar[int]
    FAILED_AGAIN_FIELD_NUMBER: _ClassVar[int]
    action: BulkControl.Action
    wf_spec_name: str
    total: int
    reached: int
    succeeded: int
    refused: int
    skipped: int
    refusals: _containers.RepeatedCompositeFieldContainer[_incidents_pb2.IncidentResolution.Refusal]
    skips: _containers.RepeatedCompositeFieldContainer[_incidents_pb2.IncidentResolution.Refusal]
    failed_again: int
    def __init__(self, action: _Optional[_Union[BulkControl.Action, str]] = ..., wf_spec_name: _Optional[str] = ..., total: _Optional[int] = ..., reached: _Optional[int] = ..., succeeded: _Optional[int] = ..., refused: _Optional[int] = ..., skipped: _Optional[int] = ..., refusals: _Optional[_Iterable[_Union[_incidents_pb2.IncidentResolution.Refusal, _Mapping]]] = ..., skips: _Optional[_Iterable[_Union[_incidents_pb2.IncidentResolution.Refusal, _Mapping]]] = ..., failed_again: _Optional[int] = ...) -> None: ...
