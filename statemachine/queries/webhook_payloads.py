"""Reads the body of a webhook's delivery. Commands call it, so a change of its results needs a new version."""

from collections.abc import Iterator
from contextlib import suppress
from functools import cache, cached_property, partial, reduce
from hashlib import blake2b
from typing import Final

from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.webhooks_pb2 import WebhookDef, WebhookRoute, WebhookSelection
from konik.api.programs import surrogates, webhook_routes
from konik.api.programs.notes import UNBUILT, Asking, ClassCheck
from konik.api.programs.spellings import folded
from konik.api.programs.tree import Json
from konik.statemachine import limits, version
from konik.statemachine.context import Context, Reader
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.codec.containers import ArrayType, DictType, FixedTupleType, TypedDictType
from konik.statemachine.programs.codec.records import RecordType
from konik.statemachine.queries import conversions, schemas
from konik.statemachine.queries.plain_json import incoming
from konik.statemachine.queries.plain_json.places import Place
from konik.statemachine.rejection import Rejection, invalid
from konik.statemachine.runs import class_verdicts
from konik.statemachine.storage.tables import EXTERNAL_EVENT_DEFS, external_event_def_key
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.ingest import ingest
from konik.statemachine.values.text import json_text
from konik.statemachine.yielding import yield_point

_INVALID: Final = object()
"""Stands for the document of a body that is not strict JSON."""
_CONTAINERS: Final = frozenset({list, dict})


class Payload:
    """The body of a delivery. It is parsed at its first use, and only once."""

    def __init__(self, context: Context, body: bytes) -> None:
        self._context = context
        self._body = body

    def route(self, webhook: WebhookDef, github_event: str) -> WebhookRoute | None:
        """A body that is no JSON gets the first route, because nothing shows that it is unwanted."""
        first = webhook.routes[0]
        if webhook_routes.wants(first, None, github_event) or self._strict is _INVALID:
            return first
        return next(
            (route for route in webhook.routes if webhook_routes.wants(route, self._strict, github_event)), None
        )

    def is_unasked_test(self, webhook: WebhookDef, route: WebhookRoute) -> bool:
        """Whether it is a test event of Stripe that the route must not take."""
        if not version.STRIPE_TEST_EVENTS.is_active(self._context.txn):
            return False
        return webhook.signature == "stripe" and webhook_routes.is_unasked_test(route, self._strict)

    def key(self, route: WebhookRoute) -> str:
        """Raises INVALID_ARGUMENT."""
        key = self._at(route.key)
        if type(key) not in (str, int) or not 0 < len(str(key).encode()) <= limits.EVENT_RECIPIENT_BYTES_MAX:
            raise invalid(f"the key is missing: the body has no short string or integer at {route.key}")
        if self._has_halves and surrogates.MARK in str(key):
            raise invalid(f"the key at {route.key} cannot be used: {surrogates.PROBLEM}")
        return str(key)

    def content(self, route: WebhookRoute) -> VariableValue:
        """Raises Rejection. A field that no version of a workflow declares is dropped, because it may be a secret."""
        content = self._converted(route)
        if self._has_halves and content.claim == UNBUILT:  # Only its class knows which parts it reads.
            field = "json_arr" if content.json_arr else "json_obj"
            setattr(content, field, surrogates.unmarked(getattr(content, field)))
        elif self._has_halves and surrogates.MARK.encode() in content.SerializeToString():
            raise invalid(f"the content does not fit the event {route.event}: {surrogates.PROBLEM}")
        return content

    def _converted(self, route: WebhookRoute) -> VariableValue:
        context = self._context
        information = schemas.require_event_def(context, route.event).type_information
        if not information.HasField("return_type"):
            return VariableValue()

        document = self._at(route.content)
        readers = list(conversions.readers(context, schemas.receivers(context, route.event), route.event))
        check = _check_of(context, readers[0][0], route.event)
        if check is not None and (check.reads_other_keys or check.asking is Asking.ALWAYS):
            # A run gets only what the class keeps of it.
            return conversions.event_content(context, route.event, information.return_type, readers, lambda _: document)
        converted = partial(conversions.event_content, context, route.event, information.return_type, readers)

        def known_to_any() -> Json:
            return reduce(_union, (_known_part(document, Place.of_value(context, *reader)) for reader in readers))

        is_quick = version.QUICK_CONVERSIONS.is_active(context.txn)
        read = cache(known_to_any) if is_quick else known_to_any
        try:
            shared = converted(lambda _: read())
        except Rejection:
            if is_quick and len(readers) == 1:
                raise
        else:
            with suppress(Rejection, InvalidValue):
                ingest(shared, information.return_type, "content", context)
                return shared
        return converted(partial(_known_part, document))  # The type forbids the fields of other versions.

    def _at(self, path: str) -> Json:
        with suppress(UnicodeDecodeError):
            self._context.spend(incoming.work_of_parsing(self._body.decode()))
        if self._strict is _INVALID:
            raise invalid("the body is not valid JSON")  # The parsers' messages depend on Python's version.
        return webhook_routes.at(self._exact, path)

    @cached_property
    def _strict(self) -> Json:
        yield_point()
        try:
            return json_text.parse(self._text)
        except ValueError:
            return _INVALID

    @cached_property
    def _text(self) -> str:
        """Raises UnicodeDecodeError."""
        if not version.HALF_SURROGATES.is_active(self._context.txn):
            return self._body.decode()
        return surrogates.marked(self._body.decode())

    @property
    def _has_halves(self) -> bool:
        return surrogates.MARK in self._text and surrogates.MARK.encode() not in self._body

    @cached_property
    def _exact(self) -> Json:
        """Its numbers have all their digits."""
        return incoming.with_all_digits(self._strict, self._text)


def _check_of(reader: Reader, plan: Plan | None, event: str) -> ClassCheck | None:
    to = None if plan is None else class_verdicts.receiver(reader, plan, ("event", event))
    return None if to is None else to.check


def _place_of(reader: Reader, plan: Plan | None, described: Json, event: str) -> Place:
    is_whole = (check := _check_of(reader, plan, event)) is not None and check.reads_other_keys
    return Place.of_value(reader, None if is_whole else plan, described)


def selection_of(reader: Reader, route: WebhookRoute) -> WebhookSelection:
    """Describes the parts of a body that `Payload` reads for the route."""
    selection = WebhookSelection(route=WebhookRoute(when=route.when, key=route.key, content=route.content))
    event_def = reader.definition(EXTERNAL_EVENT_DEFS, external_event_def_key(reader.tenant, route.event))
    if event_def is not None and event_def.type_information.HasField("return_type"):
        readers = conversions.readers(reader, schemas.receivers(reader, route.event), route.event)
        places = [_place_of(reader, plan, described, route.event) for plan, described in readers]
        selection.shapes.extend(_shapes(Place.of_all(reader, places)))
    selection.digest = blake2b(selection.SerializeToString(deterministic=True), digest_size=16).digest()
    return selection


def _shapes(content: Place) -> Iterator[WebhookSelection.Shape]:
    """Places with the same types share a shape, so a recursive type has a finite number of them."""
    places = [content]
    numbers = {frozenset(content.types): 0}

    def number_of(place: Place) -> int:
        number = numbers.setdefault(frozenset(place.types), len(places))
        if number == len(places):
            places.append(place)
        return number

    for place in places:
        shape = WebhookSelection.Shape(
            is_whole=not place.has(ArrayType, DictType, FixedTupleType, RecordType, TypedDictType)
        )
        if not shape.is_whole:
            shape.items.extend(number_of(place.inner(index)) for index in range(place.positions + 1))
            shape.members.update({key: number_of(place.as_sent(key)) for key in sorted(place.sent_keys)})
            if not place.drops_other_keys:
                shape.other_members = number_of(place.other_members)
        yield shape


def _union(first: Json, second: Json) -> Json:
    """Merges two parts of one document."""
    if first is second:
        return first
    yield_point()
    if isinstance(first, dict) and isinstance(second, dict):
        return second | {key: _union(part, second.get(key)) for key, part in first.items()}
    if isinstance(first, list) and isinstance(second, list):
        return list(map(_union, first, second, strict=False))
    return first


def _known_part(document: Json, place: Place) -> Json:
    """Keeps another spelling of a missing field, so that the conversion refuses it instead of using the default."""
    if type(document) not in _CONTAINERS or document == []:
        return document
    yield_point()
    if (shared := place.of_all_parts(document)) is not None:
        parts = document if isinstance(document, list) else document.values()
        if shared.is_open or _CONTAINERS.intersection(map(type, parts)) <= shared.open_containers:
            return document
    if isinstance(document, list):
        return [_known_part(item, shared or place.inner(index)) for index, item in enumerate(document)]
    document = place.without_aliases(document)
    if place.drops_other_keys and not document.keys() <= (known := place.sent_keys):
        missing = {folded(key) for key in place.fields if key not in document}
        document = {key: part for key, part in document.items() if key in known or (missing and folded(key) in missing)}
    return {key: _known_part(part, place.inner(place.keys_by_name.get(key, key))) for key, part in document.items()}
