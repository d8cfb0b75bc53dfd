"""Reads single parts of a webhook's body before the log, without building its other parts.

It is less strict than the state machine, which decides about everything that it stores. Of a repeated key, for example,
it takes the last.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Final

import msgspec
from msgspec import Raw

from konik.api.pb.webhooks_pb2 import DeliverWebhookRequest, WebhookDef, WebhookRoute, WebhookSelection
from konik.api.programs import webhook_routes
from konik.api.programs.spellings import folded
from konik.api.programs.tree import Json

STORED_BYTES_MAX: Final = 1_047_000
"""Of a larger body, a delivery stores only an excerpt."""

_SCALAR_BYTES_MAX: Final = 32_000
"""No key and no value of a condition is longer, even if all its characters are escaped."""
_ESCAPE_BYTES: Final = len(rb"\u0041")
_UNREADABLE: Final = (ValueError, RecursionError, MemoryError)
_KEEPING_DIGITS: Final = msgspec.json.Decoder(float_hook=Raw)

_Path = tuple[str, ...]


class _Key(str):
    """A custom type makes msgspec pass each key to a hook, which can give all unwanted members one entry."""

    __slots__ = ()


class _UnwantedKey(_Key):
    __slots__ = ()
    __eq__ = object.__eq__
    __hash__ = object.__hash__


_UNWANTED: Final = _UnwantedKey()


class _TooLarge(Exception):
    """The content has more parts than could be stored."""


def is_wanted(routes: Sequence[WebhookRoute], body: bytes, github_event: str) -> bool:
    """A body that is no JSON is wanted, because nothing shows that it is not."""
    try:
        return _route_number(routes, Raw(body), github_event) is not None
    except _UNREADABLE:
        return bool(routes)


def string_at(body: bytes, path: str) -> str | None:
    with suppress(*_UNREADABLE):
        if isinstance(found := webhook_routes.at(_with_scalars(None, Raw(body), [path]), path), str):
            return found
    return None


def excerpt_of(webhook: WebhookDef, body: bytes, github_event: str) -> DeliverWebhookRequest | None:
    """Returns a request with only `body` and `excerpt`, or None if no route wants it. `webhook` has its selections.

    The excerpt is a document that has each selected part at its original path.
    """
    request = DeliverWebhookRequest(excerpt={"body_bytes": len(body), "selection": webhook.selections[0].digest})
    try:
        whole = msgspec.json.decode(body, type=Raw)
        if (number := _route_number(webhook.routes, whole, github_event)) is None:
            return None
        selection = webhook.selections[number]
        request.excerpt.selection = selection.digest
        paths = [selection.route.key, *(condition.path for condition in selection.route.when)]
        if webhook.signature == "stripe":
            paths += webhook_routes.STRIPE_MODE_PATHS
        with suppress(_TooLarge, MemoryError):
            request.body = _compact(_with_scalars(_content(whole, selection), whole, paths))
            return request
        request.body = msgspec.json.encode(_with_scalars(None, whole, paths))
        request.excerpt.lacks_content = True
    except _UNREADABLE:
        request.body = f"(the body of {len(body):,} bytes could not be read as JSON)".encode()
    return request


def _route_number(routes: Sequence[WebhookRoute], whole: Raw, github_event: str) -> int | None:
    paths = {condition.path for route in routes for condition in route.when} - {webhook_routes.GITHUB_EVENT}
    document = _with_scalars(None, whole, paths)
    wanting = (number for number, route in enumerate(routes) if webhook_routes.wants(route, document, github_event))
    return next(wanting, None)


def _with_scalars(document: Json, whole: Raw, paths: Iterable[str]) -> Json:
    """Adds the short scalars that the body has at these paths to the document."""
    for path, part in _parts_at(whole, {_names(path) for path in paths}):
        if len(part) <= _SCALAR_BYTES_MAX and not isinstance(scalar := msgspec.json.decode(part), list | dict):
            document = _with_part(document, path, scalar)
    return document


def _content(whole: Raw, selection: WebhookSelection) -> Json:
    """Returns a document that has only the known part of the content. Raises _TooLarge."""
    parts_left = STORED_BYTES_MAX // len("0,")

    def known_part(part: Raw, number: int) -> Json:
        nonlocal parts_left
        if (parts_left := parts_left - 1) < 0:
            raise _TooLarge
        shape = selection.shapes[number]
        if shape.is_whole:
            return part
        if (items := _items(part)) is not None:
            last = len(shape.items) - 1
            return [known_part(item, shape.items[min(index, last)]) for index, item in enumerate(items)]
        keeps_others = shape.HasField("other_members")
        spellings = set(map(folded, shape.members))
        if (members := _members(part, lambda key: keeps_others or folded(key) in spellings)) is None:
            return part
        # The state machine refuses another spelling of a missing field, and needs only its key for that.
        return {
            key: known_part(member, shape.members.get(key, shape.other_members))
            if keeps_others or key in shape.members
            else None
            for key, member in members.items()
        }

    if selection.shapes:
        for path, content in _parts_at(whole, {_names(selection.route.content)}):
            return _with_part(None, path, known_part(content, 0))
    return None


def _compact(document: Json) -> bytes:
    """Serialises a document without white space, and if necessary without needless escapes. Raises _TooLarge."""
    text = msgspec.json.format(msgspec.json.encode(document), indent=-1)
    if STORED_BYTES_MAX < len(text) <= _ESCAPE_BYTES * STORED_BYTES_MAX and rb"\u" in text:
        text = msgspec.json.encode(_KEEPING_DIGITS.decode(text))
    if len(text) > STORED_BYTES_MAX:
        raise _TooLarge
    return text


def _names(path: str) -> _Path:
    return tuple(path.split(".")) if path else ()


def _parts_at(part: Raw, paths: set[_Path]) -> Iterator[tuple[_Path, Raw]]:
    """Yields the parts that exist, like `webhook_routes.at`. Paths with the same start share one pass over it."""
    if () in paths:
        yield (), part
    rests = defaultdict[str, set[_Path]](set)
    for name, *rest in filter(None, paths):
        rests[name].add(tuple(rest))
    if not rests:
        return
    container = _members(part, rests.__contains__) or _items(part)
    for name in sorted(rests):
        if (inner := webhook_routes.part_of(container, name)) is not None:
            yield from (((name, *path), found) for path, found in _parts_at(inner, rests[name]))


def _with_part(document: Json, path: _Path, part: Json) -> Json:
    """An object with numbers as its keys stands for a list of which only some items are selected."""
    if isinstance(document, Raw):
        return document  # It is whole, so it has the part.
    if not path:
        return part
    container = {} if document is None else document
    name = int(path[0]) if isinstance(container, list) else path[0]
    container[name] = _with_part(webhook_routes.part_of(container, path[0]), path[1:], part)
    return container


def _items(part: Raw) -> list[Raw] | None:
    with suppress(msgspec.ValidationError):
        return msgspec.json.decode(part, type=list[Raw])
    return None


def _members(part: Raw, wants: Callable[[str], bool]) -> dict[str, Raw] | None:
    def key_of(_: type, key: str) -> _Key:
        return _Key(key) if wants(key) else _UNWANTED

    with suppress(msgspec.ValidationError):
        members = msgspec.json.decode(part, type=dict[_Key, Raw], dec_hook=key_of)
        return {str(key): member for key, member in members.items() if key is not _UNWANTED}
    return None
