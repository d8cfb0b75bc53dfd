"""Refuses an argument that lacks its `$stored` or `$sealed` marker, before the cluster gets it."""

import json
from collections.abc import Iterable
from contextlib import suppress

from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.queries_pb2 import SearchWfSpecRequest, WfSpecIdList
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.exchanges import Key
from konik.sdk.cli.errors import UsageError
from konik.sdk.client.async_client import Client
from konik.sdk.client.marked_places import MarkedPlaces
from konik.sdk.errors import PermissionDenied
from konik.sdk.registration.contracts import Contract
from konik.sdk.registration.specs import latest_version, readable
from konik.sdk.resources.searches import every_page
from konik.sdk.values.codec.messages import document_of


def places_in(spec: WfSpec | None, key: Key) -> list[MarkedPlaces]:
    """Returns the version's type for an input, an event or a form, if it has one."""
    if spec is None:
        return []
    types = Contract.of(spec).types
    return [MarkedPlaces(types[key])] if key in types else []


async def places_of_event(client: Client, event: str) -> list[MarkedPlaces]:
    """Returns the event's types in the current versions that the caller may read, or else in an earlier version."""
    ids: list[WfSpecId] = []
    with suppress(PermissionDenied):
        ids = await every_page(client, "SearchWfSpec", SearchWfSpecRequest(), WfSpecIdList)
    found = list[MarkedPlaces]()
    for name in sorted({each.name for each in ids}):
        with suppress(PermissionDenied):
            found += places_in(await latest_version(client, name), ("event", event))
    while ids and not found:
        found = places_in(await readable(client, ids.pop()), ("event", event))
    return found


def require_markers(types: Iterable[MarkedPlaces], name: str, given: str | VariableValue) -> None:
    """Raises UsageError if a marked place of one of these types has plain data.

    Checking the text gives a better message than parsing it would. Only checking the value is complete.
    """
    try:
        document = json.loads(given) if isinstance(given, str) else document_of(given)
    except ValueError, RecursionError:
        if str(given).lstrip().startswith(("{", "[")):  # The parser names the mistake.
            return
        document = given
    for problem in filter(None, (each.problem(name, document) for each in types)):
        raise UsageError(problem)
