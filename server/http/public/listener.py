"""The routes of the public listener."""

from collections.abc import Awaitable, Callable
from contextlib import ExitStack, suppress
from http import HTTPStatus
from typing import Final
from urllib.parse import urlsplit

from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.types import Receive, Scope, Send

from konik.api.programs.http_routes import JsonRoute
from konik.server.http import calls
from konik.server.http.plain import dispatch
from konik.server.http.public import guests, webhooks
from konik.server.http.public.requests import PublicRequest, PublicServices

PublicHandler = Callable[[PublicRequest], Awaitable[Response]]

_HANDLERS: Final[list[tuple[JsonRoute, PublicHandler]]] = [*guests.ROUTES, (webhooks.DELIVER, webhooks.deliver)]
_FOLDERS: Final = tuple({f"/{route.path.split('/')[1]}/".encode() for route, _ in _HANDLERS})


async def _get_root(request: PublicRequest) -> Response:
    """The default health check of many load balancers needs a 200 here. It reveals nothing about the cluster."""
    return Response(headers=calls.HEADERS)


ROUTES: Final = dispatch.RouteTable[PublicHandler](
    [*_HANDLERS, (JsonRoute("GET", "/", (200,)), _get_root)],
    "this address serves only guests' forms and webhooks",
    is_strict=False,  # Mail services add parameters to a link.
)


class PublicRoutes:
    """The ASGI application. It has no route but `ROUTES`."""

    def __init__(self, services: PublicServices) -> None:
        self._services = services
        self._prefix = urlsplit(services.settings.url).path.encode()

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        # A proxy may pass on the path of `public.url`, or remove it.
        if (path := scope["raw_path"].removeprefix(self._prefix)).startswith(_FOLDERS):
            scope = {**scope, "raw_path": path}
        with ExitStack() as held, suppress(ClientDisconnect):
            response = await self._response(Request(scope, receive), held)
            await response(scope, receive, send)

    async def _response(self, request: Request, held: ExitStack) -> Response:
        found = None
        try:
            route, handler, path, query = ROUTES.find(request)
            found = PublicRequest(self._services, request, route, path, query, held)
            response = await handler(found)
        except ClientDisconnect:
            raise
        except Exception as error:
            response = dispatch.problem_of(error).response()
        if found is None or not found.is_verified:
            budgets = self._services.budgets
            rate = budgets.pages if response.status_code < HTTPStatus.BAD_REQUEST else budgets.refusals
            if not await rate.turn():
                response.headers["connection"] = "close"  # The port limits the rate of new connections.
        return response
