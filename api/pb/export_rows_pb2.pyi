from konik.api.pb import queries_pb2 as _queries_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ExportCell(_message.Message):
    __slots__ = ("column", "kind", "text")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        TEXT: _ClassVar[ExportCell.Kind]
        NUMBER: _ClassVar[ExportCell.Kind]
        FLOAT: _ClassVar[ExportCell.Kind]
        BOOLEAN: _ClassVar[ExportCell.Kind]
        DATE: _ClassVar[ExportCell.Kind]
        DATETIME: _ClassVar[ExportCell.Kind]
    TEXT: ExportCell.Kind
    NUMBER: ExportCell.Kind
    FLOAT: ExportCell.Kind
    BOOLEAN: ExportCell.Kind
    DATE: ExportCell.Kind
    DATETIME: ExportCell.Kind
    COLUMN_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    column: str
    kind: ExportCell.Kind
    text: str
    def __init__(self, column: _Optional[str] = ..., kind: _Optional[_Union[ExportCell.Kind, str]] = ..., text: _Optional[str] = ...) -> None: ...

class ExportRow(_message.Message):
    __slots__ = ("run", "cells", "line", "missing_inputs")
    RUN_FIELD_NUMBER: _ClassVar[int]
    CELLS_FIELD_NUMBER: _ClassVar[int]
    LINE_FIELD_NUMBER: _ClassVar[int]
    MISSING_INPUTS_FIELD_NUMBER: _ClassVar[int]
    run: str
    cells: _containers.RepeatedCompositeFieldContainer[ExportCell]
    line: str
    missing_inputs: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, run: _Optional[str] = ..., cells: _Optional[_Iterable[_Union[ExportCell, _Mapping]]] = ..., line: _Optional[str] = ..., missing_inputs: _Optional[_Iterable[str]] = ...) -> None: ...

class ListRunRowsRequest(_message.Message):
    __slots__ = ("bookmark", "limit", "search", "inputs", "as_cells")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    SEARCH_FIELD_NUMBER: _ClassVar[int]
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    AS_CELLS_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    search: _queries_pb2.SearchWfRunRequest
    inputs: _containers.RepeatedScalarFieldContainer[str]
    as_cells: bool
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., search: _Optional[_Union[_queries_pb2.SearchWfRunRequest, _Mapping]] = ..., inputs: _Optional[_Iterable[str]] = ..., as_cells: _Optional[bool] = ...) -> None: ...

class RunRowList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[ExportRow]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[ExportRow, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...
