"""Reads the body of a webhook's delivery. Commands call it, so a change of its results needs a new version."""

from contextlib import suppress
from functools import partial, reduce

from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.webhooks_pb2 import WebhookDef, WebhookRoute
from konik.api.programs import webhook_routes
from konik.api.programs.tree import Json
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.programs.codec.containers import DictType
from konik.statemachine.programs.codec.records import CLASS_KEY, RecordType
from konik.statemachine.programs.codec.untyped import AnyType
from konik.statemachine.programs.codec.verdicts import folded
from konik.statemachine.queries import conversions, schemas
from konik.statemachine.queries.plain_json import incoming
from konik.statemachine.queries.plain_json.places import Place
from konik.statemachine.rejection import Rejection, invalid
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.ingest import ingest
from konik.statemachine.values.text import json_text


def route_of(webhook: WebhookDef, body: bytes, github_event: str) -> WebhookRoute | None:
    """A body that is no JSON gets the first route, because nothing shows that it is unwanted."""
    try:
        document = json_text.parse(body.decode())
    except ValueError:
        return webhook.routes[0]
    return next((route for route in webhook.routes if webhook_routes.wants(route, document, github_event)), None)


def key_of(context: Context, route: WebhookRoute, body: bytes) -> str:
    """Raises INVALID_ARGUMENT."""
    key = webhook_routes.at(_parsed(context, body), route.key)
    if type(key) not in (str, int) or not 0 < len(str(key).encode()) <= limits.EVENT_RECIPIENT_BYTES_MAX:
        raise invalid(f"the key is missing: the body has no short string or integer at {route.key}")
    return str(key)


def content_of(context: Context, route: WebhookRoute, body: bytes) -> VariableValue:
    """Raises Rejection. A field that no version of a workflow declares is dropped, because it may be a secret."""
    information = schemas.require_event_def(context, route.event).type_information
    if not information.HasField("return_type"):
        return VariableValue()

    document = webhook_routes.at(_parsed(context, body), route.content)
    readers = list(conversions.readers(schemas.receivers(context, route.event), route.event))
    converted = partial(conversions.event_content, context, route.event, information.return_type, readers)

    def known_to_any(_: Place) -> Json:
        return reduce(_union, (_known_part(document, Place.of_value(context, *reader)) for reader in readers))

    with suppress(Rejection, InvalidValue):
        ingest(shared := converted(known_to_any), information.return_type, "content", context)
        return shared
    return converted(partial(_known_part, document))  # The type forbids the fields of other versions.


def _union(first: Json, second: Json) -> Json:
    """Merges two parts of one document."""
    if isinstance(first, dict) and isinstance(second, dict):
        return second | {key: _union(part, second.get(key)) for key, part in first.items()}
    if isinstance(first, list) and isinstance(second, list):
        return list(map(_union, first, second, strict=False))
    return first


def _parsed(context: Context, body: bytes) -> Json:
    with suppress(UnicodeDecodeError, Rejection):  # Their messages depend on Python's version.
        return incoming.parse(context, body.decode())
    raise invalid("the body is not valid JSON")


def _known_part(document: Json, place: Place) -> Json:
    """Keeps another spelling of a missing field, so that the conversion refuses it instead of using the default."""
    if isinstance(document, list):
        return [_known_part(item, place.inner(index)) for index, item in enumerate(document)]
    if not isinstance(document, dict):
        return document
    document = place.without_aliases(document)
    if place.fields and not place.has(DictType, AnyType):
        known = {*place.fields, *place.keys_by_name, CLASS_KEY}
        for record in (of.format for of in place.types if type(of) is RecordType):
            known.update(record.tag, (str(path[0]) for paths in record.aliases.values() for path in paths))
        missing = {folded(key) for key in place.fields if key not in document}
        document = {key: part for key, part in document.items() if key in known or folded(key) in missing}
    return {key: _known_part(part, place.inner(place.keys_by_name.get(key, key))) for key, part in document.items()}
