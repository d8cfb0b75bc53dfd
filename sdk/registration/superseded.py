"""Recognises code that a deploy has replaced, where its fingerprint cannot tell.

A later SDK gives the same source another fingerprint, and no fingerprint covers descriptions and constraints.
"""

import json
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from typing import Final

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.notes import NOTES
from konik.sdk.errors import PermissionDenied
from konik.sdk.registration import specs
from konik.sdk.resources.modules import LANGUAGE, language_of
from konik.sdk.transport.interfaces import ApiClient

COMPARED_VERSIONS_MAX: Final = 20


async def version_of(
    client: ApiClient, request: PutWfSpecRequest, current: WfSpec, family: Mapping[str, PutWfSpecRequest]
) -> WfSpec | None:
    """Returns the version that an earlier SDK has compiled from this source, unless the current one has it too.

    `family` has the workflows whose code is registered with it, by name.
    """

    async def is_of_earlier_sdk(spec: WfSpec) -> bool:
        return language_of(spec.module) < LANGUAGE and await _has_source(client, spec, request, family)

    if await _has_source(client, current, request, family):
        return None
    return await _earlier(client, request.name, is_of_earlier_sdk)


async def _has_source(
    client: ApiClient, spec: WfSpec, request: PutWfSpecRequest, family: Mapping[str, PutWfSpecRequest]
) -> bool:
    """Like a fingerprint, it covers the children. A version starts fixed ones, so it would never run their new code."""
    if _texts(spec) != _texts(request):
        return False
    descendants = {name: other for name, other in family.items() if name != request.name}
    for id in specs.pinned_children(spec):
        child = await specs.readable(client, id) if id.name in descendants else None
        if child is not None and not await _has_source(client, child, descendants[id.name], descendants):
            return False
    return True


async def version_with_notes(client: ApiClient, request: PutWfSpecRequest, current: WfSpec) -> WfSpec | None:
    """Returns the version that has the current fingerprint, and the request's descriptions and constraints."""

    async def is_same(spec: WfSpec) -> bool:
        return spec.fingerprint == current.fingerprint and has_same_notes(spec, request)

    return current if await is_same(current) else await _earlier(client, request.name, is_same)


def has_same_notes(one: specs.Spec, other: specs.Spec) -> bool:
    return bool(json.loads(one.module or "{}").get(NOTES) == json.loads(other.module or "{}").get(NOTES))


async def _earlier(client: ApiClient, name: str, is_wanted: Callable[[WfSpec], Awaitable[bool]]) -> WfSpec | None:
    with suppress(PermissionDenied):
        for id in reversed((await specs.versions(client, name))[-COMPARED_VERSIONS_MAX - 1 : -1]):
            if (spec := await specs.readable(client, id)) is not None and await is_wanted(spec):
                return spec
    return None


def _texts(spec: specs.Spec) -> list[str]:
    return [each.text for each in spec.sources]
