from konik.api.pb import export_rows_pb2 as _export_rows_pb2
from konik.api.pb import forms_pb2 as _forms_pb2
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ExportRequest(_message.Message):
    __slots__ = ("format", "answers", "runs")
    class Format(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        CSV: _ClassVar[ExportRequest.Format]
        XLSX: _ClassVar[ExportRequest.Format]
        JSON_LINES: _ClassVar[ExportRequest.Format]
    CSV: ExportRequest.Format
    XLSX: ExportRequest.Format
    JSON_LINES: ExportRequest.Format
    FORMAT_FIELD_NUMBER: _ClassVar[int]
    ANSWERS_FIELD_NUMBER: _ClassVar[int]
    RUNS_FIELD_NUMBER: _ClassVar[int]
    format: ExportRequest.Format
    answers: _forms_pb2.ListAnswersRequest
    runs: _export_rows_pb2.ListRunRowsRequest
    def __init__(self, format: _Optional[_Union[ExportRequest.Format, str]] = ..., answers: _Optional[_Union[_forms_pb2.ListAnswersRequest, _Mapping]] = ..., runs: _Optional[_Union[_export_rows_pb2.ListRunRowsRequest, _Mapping]] = ...) -> None: ...

class ExportPiece(_message.Message):
    __slots__ = ("rows", "content", "is_complete")
    ROWS_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    IS_COMPLETE_FIELD_NUMBER: _ClassVar[int]
    rows: int
    content: bytes
    is_complete: bool
    def __init__(self, rows: _Optional[int] = ..., content: _Optional[bytes] = ..., is_complete: _Optional[bool] = ...) -> None: ...
