"""One authenticated request, and the calls that it makes to the cluster."""

import asyncio
import json
import math
from collections.abc import Awaitable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from hashlib import blake2b
from http import HTTPStatus
from typing import Final
from weakref import WeakKeyDictionary

from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import Message
from starlette.requests import Request

from konik.api.inputs.documents import parse_json
from konik.api.pb.overview_pb2 import MachineVersion
from konik.api.programs.http_routes import JsonRoute
from konik.cluster.gateway.router import Router
from konik.cluster.replica.frontend import Call
from konik.server.auth.callers import Caller
from konik.server.http.capacity import PortCapacity
from konik.server.http.plain.file_store import FileStore
from konik.server.http.plain.responses import Problem
from konik.server.responses import observed
from konik.statemachine import dedup, version
from konik.statemachine.entry import IdempotencyKey, Result, rejected
from konik.statemachine.limits import admission
from konik.statemachine.rejection import Code, RefusalTag, Rejection

_INLINE_CHARACTERS_MAX: Final = 100_000
"""The digest of a longer body is computed in a thread, so that the event loop keeps running."""

_NO_KEYS: Final = (
    f"Idempotency-Key needs version {version.IDEMPOTENCY_KEYS.version} of the state machine, so nothing was run. "
    "Finish the cluster's upgrade"
)

_ACTIVE: Final = WeakKeyDictionary[Router, int]()
"""The version that each server has last seen. It never decreases."""


@dataclass
class HttpExchange:
    """Each method raises Problem for a refusal."""

    serving: Router
    request: Request
    by: Caller
    route: JsonRoute
    path: Mapping[str, str]
    """The parameters in the path."""
    query: Mapping[str, str]
    """The given parameters of the query string, which fit their schemas."""
    files: FileStore
    capacity: PortCapacity
    body: str = ""
    idempotency_key: str = ""

    @property
    def wait_seconds(self) -> int:
        return int(self.query.get("wait", 0))

    async def require_version(self, change: version.Change, feature: str) -> None:
        """Until then, the cluster would ignore the feature's fields."""
        if _ACTIVE.get(self.serving, 0) < change.version:
            _ACTIVE[self.serving] = MachineVersion.FromString(await self.ask("GetMachineVersion", Empty())).active
        if _ACTIVE[self.serving] < change.version:
            message = f"{feature} needs version {change.version} of the state machine. Finish the cluster's upgrade"
            raise Problem.of(Code.UNIMPLEMENTED, message)

    async def ask(
        self,
        method: str,
        request: Message,
        seconds: float | None = None,
        *,
        stale: bool = False,
        last_first: bool = False,
    ) -> bytes:
        call = Call(method, self.by.tenant, self.by.principal, stale=stale, last_first=last_first)
        return body_of(await observed(method, self.serving.query(call, _admitted(request), seconds)))

    async def require_permission(self, method: str, request: Message) -> None:
        call = Call(method, self.by.tenant, self.by.principal)
        if (refusal := await self.serving.admit_at_home(call, _admitted(request))) is not None:
            raise Problem(refusal)

    async def run(self, method: str, request: Message, conversion: Awaitable[None] | None = None) -> bytes:
        """Runs a command, once `conversion` has put the body's values into its request.

        A repetition gets its first result even if a deploy or a deletion keeps its body from being converted again.
        """
        if self.idempotency_key and len(self.body) > _INLINE_CHARACTERS_MAX:
            await asyncio.to_thread(lambda: self._key)
        try:
            if conversion is not None:
                await conversion
        except Problem as problem:
            if self._key is None or problem.is_transient or problem.status is HTTPStatus.FORBIDDEN:
                raise
            first = await self._command(method, request, self._key._replace(only_recalls=True))
            if first.body == RefusalTag.UNUSED_KEY:
                raise
            return body_of(first)
        return body_of(await self._command(method, request, self._key))

    async def _command(self, method: str, request: Message, key: IdempotencyKey | None) -> Result:
        call = Call(method, self.by.tenant, self.by.principal, None if key is None else key.client_id)
        result = await observed(method, self.serving.command(call, _admitted(request), None))
        if key is not None and result == dedup.TOO_OLD:
            raise Problem.of(Code.UNIMPLEMENTED, _NO_KEYS)
        return result

    @cached_property
    def _key(self) -> IdempotencyKey | None:
        """Requests with different targets can reach different partitions, so each target has its own keys.

        The order of an object's members does not count, because some clients write them in a random one. Every release
        must compute the same digests.
        """
        if not self.idempotency_key:
            return None
        target = [self.route.path, list(self.path.values()), self.query.get("id")]
        body = self.body
        with suppress(ValueError, RecursionError):  # The conversion refuses it.
            # An amount keeps its digits. No other JSON equals this, because the parser refuses NaN.
            body = json.dumps(parse_json(body, lambda digits: [math.nan, digits]), sort_keys=True)
        return IdempotencyKey(self._digest(target), self._digest([self.query.get("user"), body]))

    def _digest(self, parts: object) -> str:
        return blake2b(json.dumps([self.idempotency_key, parts]).encode(), digest_size=16).hexdigest()


def body_of(result: Result) -> bytes:
    if result.code is not Code.OK:
        raise Problem(result)
    return result.body


def _admitted(request: Message) -> bytes:
    try:
        return admission.canonical(type(request), request.SerializeToString())
    except Rejection as rejection:
        is_too_large = rejection.code is Code.RESOURCE_EXHAUSTED
        raise Problem(rejected(rejection), HTTPStatus.REQUEST_ENTITY_TOO_LARGE if is_too_large else None) from None
