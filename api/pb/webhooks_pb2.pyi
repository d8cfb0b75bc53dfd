import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class WebhookRoute(_message.Message):
    __slots__ = ("event", "when", "key", "content", "is_masked")
    class Condition(_message.Message):
        __slots__ = ("path", "json")
        PATH_FIELD_NUMBER: _ClassVar[int]
        JSON_FIELD_NUMBER: _ClassVar[int]
        path: str
        json: str
        def __init__(self, path: _Optional[str] = ..., json: _Optional[str] = ...) -> None: ...
    EVENT_FIELD_NUMBER: _ClassVar[int]
    WHEN_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    IS_MASKED_FIELD_NUMBER: _ClassVar[int]
    event: str
    when: _containers.RepeatedCompositeFieldContainer[WebhookRoute.Condition]
    key: str
    content: str
    is_masked: bool
    def __init__(self, event: _Optional[str] = ..., when: _Optional[_Iterable[_Union[WebhookRoute.Condition, _Mapping]]] = ..., key: _Optional[str] = ..., content: _Optional[str] = ..., is_masked: _Optional[bool] = ...) -> None: ...

class WebhookDef(_message.Message):
    __slots__ = ("name", "signature", "routes", "tenant", "known", "url", "refusals", "selections")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    ROUTES_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    KNOWN_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    REFUSALS_FIELD_NUMBER: _ClassVar[int]
    SELECTIONS_FIELD_NUMBER: _ClassVar[int]
    name: str
    signature: str
    routes: _containers.RepeatedCompositeFieldContainer[WebhookRoute]
    tenant: str
    known: _containers.RepeatedScalarFieldContainer[bytes]
    url: str
    refusals: _containers.RepeatedCompositeFieldContainer[WebhookRefusal]
    selections: _containers.RepeatedCompositeFieldContainer[WebhookSelection]
    def __init__(self, name: _Optional[str] = ..., signature: _Optional[str] = ..., routes: _Optional[_Iterable[_Union[WebhookRoute, _Mapping]]] = ..., tenant: _Optional[str] = ..., known: _Optional[_Iterable[bytes]] = ..., url: _Optional[str] = ..., refusals: _Optional[_Iterable[_Union[WebhookRefusal, _Mapping]]] = ..., selections: _Optional[_Iterable[_Union[WebhookSelection, _Mapping]]] = ...) -> None: ...

class WebhookSelection(_message.Message):
    __slots__ = ("route", "shapes", "digest")
    class Shape(_message.Message):
        __slots__ = ("is_whole", "items", "members", "other_members")
        class MembersEntry(_message.Message):
            __slots__ = ("key", "value")
            KEY_FIELD_NUMBER: _ClassVar[int]
            VALUE_FIELD_NUMBER: _ClassVar[int]
            key: str
            value: int
            def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
        IS_WHOLE_FIELD_NUMBER: _ClassVar[int]
        ITEMS_FIELD_NUMBER: _ClassVar[int]
        MEMBERS_FIELD_NUMBER: _ClassVar[int]
        OTHER_MEMBERS_FIELD_NUMBER: _ClassVar[int]
        is_whole: bool
        items: _containers.RepeatedScalarFieldContainer[int]
        members: _containers.ScalarMap[str, int]
        other_members: int
        def __init__(self, is_whole: _Optional[bool] = ..., items: _Optional[_Iterable[int]] = ..., members: _Optional[_Mapping[str, int]] = ..., other_members: _Optional[int] = ...) -> None: ...
    ROUTE_FIELD_NUMBER: _ClassVar[int]
    SHAPES_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    route: WebhookRoute
    shapes: _containers.RepeatedCompositeFieldContainer[WebhookSelection.Shape]
    digest: bytes
    def __init__(self, route: _Optional[_Union[WebhookRoute, _Mapping]] = ..., shapes: _Optional[_Iterable[_Union[WebhookSelection.Shape, _Mapping]]] = ..., digest: _Optional[bytes] = ...) -> None: ...

class WebhookExcerpt(_message.Message):
    __slots__ = ("body_bytes", "selection", "lacks_content")
    BODY_BYTES_FIELD_NUMBER: _ClassVar[int]
    SELECTION_FIELD_NUMBER: _ClassVar[int]
    LACKS_CONTENT_FIELD_NUMBER: _ClassVar[int]
    body_bytes: int
    selection: bytes
    lacks_content: bool
    def __init__(self, body_bytes: _Optional[int] = ..., selection: _Optional[bytes] = ..., lacks_content: _Optional[bool] = ...) -> None: ...

class WebhookRefusal(_message.Message):
    __slots__ = ("node", "status", "reason", "count", "latest_time")
    NODE_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    LATEST_TIME_FIELD_NUMBER: _ClassVar[int]
    node: str
    status: int
    reason: str
    count: int
    latest_time: _timestamp_pb2.Timestamp
    def __init__(self, node: _Optional[str] = ..., status: _Optional[int] = ..., reason: _Optional[str] = ..., count: _Optional[int] = ..., latest_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class PutWebhookRequest(_message.Message):
    __slots__ = ("name", "signature", "routes", "unless_known")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    ROUTES_FIELD_NUMBER: _ClassVar[int]
    UNLESS_KNOWN_FIELD_NUMBER: _ClassVar[int]
    name: str
    signature: str
    routes: _containers.RepeatedCompositeFieldContainer[WebhookRoute]
    unless_known: bool
    def __init__(self, name: _Optional[str] = ..., signature: _Optional[str] = ..., routes: _Optional[_Iterable[_Union[WebhookRoute, _Mapping]]] = ..., unless_known: _Optional[bool] = ...) -> None: ...

class DeleteWebhookRequest(_message.Message):
    __slots__ = ("name", "event", "force")
    NAME_FIELD_NUMBER: _ClassVar[int]
    EVENT_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    name: str
    event: str
    force: bool
    def __init__(self, name: _Optional[str] = ..., event: _Optional[str] = ..., force: _Optional[bool] = ...) -> None: ...

class ListWebhooksRequest(_message.Message):
    __slots__ = ("bookmark", "limit", "name", "with_selections", "failed_at")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    WITH_SELECTIONS_FIELD_NUMBER: _ClassVar[int]
    FAILED_AT_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    name: str
    with_selections: bool
    failed_at: _ids_pb2.CorrelatedEventId
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., name: _Optional[str] = ..., with_selections: _Optional[bool] = ..., failed_at: _Optional[_Union[_ids_pb2.CorrelatedEventId, _Mapping]] = ...) -> None: ...

class WebhookList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[WebhookDef]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[WebhookDef, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...

class DeliverWebhookRequest(_message.Message):
    __slots__ = ("name", "id", "body", "github_event", "is_signed", "excerpt")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    GITHUB_EVENT_FIELD_NUMBER: _ClassVar[int]
    IS_SIGNED_FIELD_NUMBER: _ClassVar[int]
    EXCERPT_FIELD_NUMBER: _ClassVar[int]
    name: str
    id: str
    body: bytes
    github_event: str
    is_signed: bool
    excerpt: WebhookExcerpt
    def __init__(self, name: _Optional[str] = ..., id: _Optional[str] = ..., body: _Optional[bytes] = ..., github_event: _Optional[str] = ..., is_signed: _Optional[bool] = ..., excerpt: _Optional[_Union[WebhookExcerpt, _Mapping]] = ...) -> None: ...

class WebhookDelivery(_message.Message):
    __slots__ = ("id", "webhook", "event", "state", "received_at", "remembered_until", "error", "caller", "github_event", "lost_events", "is_masked", "body", "is_repeated", "excerpt")
    class State(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        IGNORED: _ClassVar[WebhookDelivery.State]
        WAITING: _ClassVar[WebhookDelivery.State]
        DELIVERED: _ClassVar[WebhookDelivery.State]
        FAILED: _ClassVar[WebhookDelivery.State]
        DISMISSED: _ClassVar[WebhookDelivery.State]
    IGNORED: WebhookDelivery.State
    WAITING: WebhookDelivery.State
    DELIVERED: WebhookDelivery.State
    FAILED: WebhookDelivery.State
    DISMISSED: WebhookDelivery.State
    ID_FIELD_NUMBER: _ClassVar[int]
    WEBHOOK_FIELD_NUMBER: _ClassVar[int]
    EVENT_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    RECEIVED_AT_FIELD_NUMBER: _ClassVar[int]
    REMEMBERED_UNTIL_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    GITHUB_EVENT_FIELD_NUMBER: _ClassVar[int]
    LOST_EVENTS_FIELD_NUMBER: _ClassVar[int]
    IS_MASKED_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    IS_REPEATED_FIELD_NUMBER: _ClassVar[int]
    EXCERPT_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.WfRunId
    webhook: str
    event: str
    state: WebhookDelivery.State
    received_at: _timestamp_pb2.Timestamp
    remembered_until: _timestamp_pb2.Timestamp
    error: str
    caller: str
    github_event: str
    lost_events: int
    is_masked: bool
    body: str
    is_repeated: bool
    excerpt: WebhookExcerpt
    def __init__(self, id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., webhook: _Optional[str] = ..., event: _Optional[str] = ..., state: _Optional[_Union[WebhookDelivery.State, str]] = ..., received_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., remembered_until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., error: _Optional[str] = ..., caller: _Optional[str] = ..., github_event: _Optional[str] = ..., lost_events: _Optional[int] = ..., is_masked: _Optional[bool] = ..., body: _Optional[str] = ..., is_repeated: _Optional[bool] = ..., excerpt: _Optional[_Union[WebhookExcerpt, _Mapping]] = ...) -> None: ...

class WebhookDeliveryList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[WebhookDelivery]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[WebhookDelivery, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...
