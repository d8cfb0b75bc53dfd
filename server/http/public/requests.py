"""A request to the public listener, before and after its verification."""

from collections.abc import AsyncIterator, Mapping
from contextlib import ExitStack
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final

from starlette.requests import Request

from konik.api.programs.http_routes import JsonRoute
from konik.cluster.config import PublicConfig
from konik.cluster.gateway.router import Router
from konik.server.auth.callers import Caller
from konik.server.http import bodies
from konik.server.http.capacity import PortCapacity
from konik.server.http.plain.exchange import HttpExchange
from konik.server.http.plain.file_store import FileStore
from konik.server.http.plain.responses import Problem
from konik.server.http.public.budgets import Budgets
from konik.statemachine.rejection import Code
from konik.statemachine.security.identity import CallerIdentity

BODY_BYTES_MAX: Final = 1 << 20


@dataclass
class PublicServices:
    """What the requests of the listener share."""

    serving: Router
    settings: PublicConfig
    files: FileStore
    capacity: PortCapacity
    budgets: Budgets


@dataclass
class PublicRequest:
    """Until `verified` is called, a handler must log nothing, and read only this node's own state."""

    services: PublicServices
    request: Request
    route: JsonRoute
    path: Mapping[str, str]
    query: Mapping[str, str]
    held: ExitStack
    """It is closed at the end of the response."""
    is_verified: bool = False

    def unverified_body(self, bytes_max: int) -> AsyncIterator[bytes]:
        """Yields the body as it was sent, for checking its signature. Only the `budgets` may keep it."""
        if bodies.is_gzip(self.request):  # A few bytes would cost as much as a large body.
            raise Problem.of(Code.INVALID_ARGUMENT, "send the body uncompressed", HTTPStatus.UNSUPPORTED_MEDIA_TYPE)
        return bodies.limited(self.request, bytes_max)

    async def verified(self, tenant: str, caller: CallerIdentity, form: str = "") -> HttpExchange:
        """Moves the request to the budget of its caller, or of a guest's `form`. The exchange has no body yet."""
        assert caller.is_public
        services = self.services
        principal = caller.pack()
        rate = services.budgets.guests if caller.is_guest else services.budgets.webhooks
        # A request that is refused here counts as unverified, because anybody can repeat a signed one.
        if not await rate.turn(f"{tenant}/{principal}/{form}"):
            raise Problem.of(Code.UNAVAILABLE, "this sender has too many requests. Try again")
        self.held.enter_context(services.capacity.request())
        self.is_verified = True
        by = Caller(tenant, principal, None, stale=False, last_first=False)
        return HttpExchange(
            services.serving, self.request, by, self.route, self.path, self.query, services.files, services.capacity
        )
