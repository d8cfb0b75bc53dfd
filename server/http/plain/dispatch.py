"""Finds a request's route, authenticates its caller, checks its parameters and reads its body."""

import re
from collections.abc import Awaitable, Callable, Sequence
from contextlib import ExitStack, suppress
from http import HTTPStatus
from typing import Final, cast, override
from urllib.parse import parse_qsl, unquote

import structlog
from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.routing import BaseRoute, Match
from starlette.types import Receive, Scope, Send

from konik.api.programs import http_routes
from konik.api.programs.http_routes import IDEMPOTENCY_KEY, JSON, JsonRoute
from konik.api.programs.json_schema import Schema
from konik.cluster.gateway.router import Router
from konik.server.auth.callers import Listener, caller
from konik.server.http import bodies, calls, openapi
from konik.server.http.capacity import UNLIMITED, PortCapacity
from konik.server.http.json_messages import ENCODING
from konik.server.http.origins import Origins
from konik.server.http.plain import files, forms, run_lists, runs, tasks
from konik.server.http.plain.exchange import HttpExchange
from konik.server.http.plain.file_store import FileStore
from konik.server.http.plain.responses import Problem
from konik.server.responses import INTERNAL, RpcContext
from konik.statemachine.entry import Result, rejected
from konik.statemachine.rejection import Code, Rejection, invalid, not_found

Handler = Callable[[HttpExchange], Awaitable[Response]]

_DOCUMENT: Final = JsonRoute("GET", "/openapi.json", (200,), {"prefix": {"type": "string"}})
_NOT_UTF_8: Final = "the request's address or body is not valid UTF-8"

log = structlog.get_logger()


async def _document(exchange: HttpExchange) -> Response:
    document = await openapi.document(exchange.serving, exchange.by, exchange.query.get("prefix", ""))
    if isinstance(document, Result):
        raise Problem(document)
    return await document.response(exchange.request, calls.HEADERS)


_WITH_LARGE_VALUES: Final = (http_routes.START_WORKFLOW, http_routes.START_JOB, http_routes.REPORT_RESULT)

_HANDLERS: Final[tuple[tuple[JsonRoute, Handler], ...]] = (
    (http_routes.START_WORKFLOW, runs.start),
    (http_routes.START_JOB, runs.start),
    (http_routes.GET_WORKFLOW_RUN, runs.get_run),
    (http_routes.GET_JOB, runs.get_run),
    (http_routes.LIST_RUNS, run_lists.list_runs),
    (http_routes.GET_RUN, runs.get_run),
    (http_routes.ABORT_RUN, runs.abort),
    (http_routes.SEND_EVENT, runs.send_event),
    (http_routes.SEND_KEYED_EVENT, runs.send_keyed_event),
    (http_routes.SEND_REQUEST, runs.send_request),
    (http_routes.GET_REPLY, runs.get_reply),
    (http_routes.LIST_FORMS, forms.list_forms),
    (http_routes.GET_FORM, forms.get_form),
    (http_routes.ANSWER_FORM, forms.answer_form),
    (http_routes.CLAIM_CALL, tasks.claim),
    (http_routes.SEND_HEARTBEAT, tasks.heartbeat),
    (http_routes.REPORT_RESULT, tasks.report),
    (http_routes.REPORT_ERROR, tasks.report_error),
    (http_routes.REPORT_FAILURE, tasks.report),
    (http_routes.UPLOAD_FOR_START, files.upload_for_start),
    (http_routes.UPLOAD_FOR_FORM, files.upload_for_form),
    (http_routes.GET_RUN_FILE, files.get_of_run),
    (http_routes.GET_FORM_FILE, files.get_of_form),
    (http_routes.UPLOAD_FOR_CALL, files.upload_for_call),
    (http_routes.GET_CALL_FILE, files.get_of_call),
    (_DOCUMENT, _document),
)


class RouteTable[H]:
    """The routes of a listener, each with its handler."""

    def __init__(self, handlers: Sequence[tuple[JsonRoute, H]], advice: str, *, is_strict: bool = True) -> None:
        """`advice` is for a request that has no route. Only a strict table refuses an unknown parameter."""
        self._is_strict = is_strict
        self.handlers = handlers
        self._advice = advice
        paths = (route.path for route, _ in handlers)
        self._patterns = {path: re.compile(re.sub(r"{(\w+)}", r"(?P<\1>[^/]+)", path)) for path in paths}

    def find(self, request: Request) -> tuple[JsonRoute, H, dict[str, str], dict[str, str]]:
        """Returns the route, its handler, and the parameters of the path and of the query."""
        try:
            route, handler, path = self._match(request)
            return route, handler, path, _query(request, route, self._is_strict)
        except UnicodeDecodeError:
            raise invalid(_NOT_UTF_8) from None

    def _match(self, request: Request) -> tuple[JsonRoute, H, dict[str, str]]:
        path = request.scope["raw_path"].decode()
        others = list[str]()
        for route, handler in self.handlers:
            if found := self._patterns[route.path].fullmatch(path):
                if route.method == ("GET" if request.method == "HEAD" else request.method):
                    parameters = found.groupdict().items()
                    return route, handler, {name: unquote(value, errors="strict") for name, value in parameters}
                others.append(route.method)
        if not others:
            raise not_found(f"there is no such route; {self._advice}")
        message = f"this route takes {' or '.join(others)}"
        raise Problem.of(Code.UNIMPLEMENTED, message, HTTPStatus.METHOD_NOT_ALLOWED, allow=", ".join(others))


ROUTES: Final = RouteTable(_HANDLERS, f"{_DOCUMENT.path} lists them. Write a slash in an id as %2F")


class PlainRoutes(BaseRoute):
    """All plain routes of one listener. Starlette's own would decode a path first, but an id can contain a slash."""

    def __init__(
        self,
        serving: Router,
        listener: Listener,
        origins: Origins,
        files: FileStore,
        capacity: PortCapacity = UNLIMITED,
    ) -> None:
        self._serving, self._listener, self._origins = serving, listener, origins
        self._files = files
        self._capacity = capacity

    @override
    def matches(self, scope: Scope) -> tuple[Match, Scope]:
        is_own = scope["path"].startswith(http_routes.PREFIX) or scope["path"] == _DOCUMENT.path
        return Match.FULL if is_own else Match.NONE, {}

    @override
    async def handle(self, scope: Scope, receive: Receive, send: Send) -> None:
        with ExitStack() as held, suppress(ClientDisconnect):
            response = await self._response(Request(scope, receive), held)
            await response(scope, receive, send)

    async def _response(self, request: Request, held: ExitStack) -> Response:
        """`held` keeps the request's capacity until the end of its response, which can be a download."""
        try:
            held.enter_context(self._capacity.request())
            return await self._answer(request)
        except ClientDisconnect:
            raise
        except Exception as error:
            return problem_of(error).response()

    async def _answer(self, request: Request) -> Response:
        """The body is read last, so that an unauthenticated caller cannot fill the node's memory."""
        if refusal := self._origins.refusal(request.headers):
            raise Rejection(Code.PERMISSION_DENIED, refusal)
        by = await caller(cast(RpcContext, calls.HttpContext(request)), self._listener)
        route, handler, path, query = ROUTES.find(request)
        exchange = HttpExchange(self._serving, request, by, route, path, query, self._files, self._capacity)
        if IDEMPOTENCY_KEY in route.headers:
            exchange.idempotency_key = _idempotency_key(request)
        if route.method == "POST" and route not in http_routes.UPLOADS:
            bytes_max = bodies.LARGE_BODY_BYTES_MAX if route in _WITH_LARGE_VALUES else bodies.BODY_BYTES_MAX
            exchange.body = await json_body(request, bytes_max)
        return await handler(exchange)


def problem_of(error: Exception) -> Problem:
    """Converts what a handler has raised. An unexpected error is logged."""
    match error:
        case Problem():
            return error
        case Rejection():
            return Problem(rejected(error))
        case calls.CallRefused():
            return Problem.of_call(error)
    log.error("unexpected error in a JSON route", exc_info=error)
    return Problem.of(Code.INTERNAL, INTERNAL)


def _query(request: Request, route: JsonRoute, is_strict: bool) -> dict[str, str]:
    found: dict[str, str] = {}
    for name, value in parse_qsl(request.scope["query_string"].decode(), keep_blank_values=True, errors="strict"):
        if name not in route.query:
            if not is_strict:
                continue
            raise invalid(f"there is no parameter {name[:100]!r}; this route takes {', '.join(route.query) or 'none'}")
        if name in found:
            raise invalid(f"the parameter {name} is given twice")
        found[name] = _checked(f"the parameter {name}", value, route.query[name])
    if missing := [name for name in route.required if name not in found]:
        raise invalid(f"this route needs the parameter {' and '.join(missing)}")
    return found


def _idempotency_key(request: Request) -> str:
    if len(given := request.headers.getlist("idempotency-key")) > 1:
        raise invalid("the header Idempotency-Key is given twice")
    return _checked("the header Idempotency-Key", given[0], http_routes.HEADERS[IDEMPOTENCY_KEY]) if given else ""


def _checked(what: str, value: str, schema: Schema) -> str:
    match schema:
        case {"minimum": low, "maximum": high} if not (re.fullmatch("[0-9]{1,9}", value) and low <= int(value) <= high):
            raise invalid(f"{what} must be a whole number from {low} to {high}")
        case {"type": "boolean"} if value.lower() not in ("true", "false"):
            raise invalid(f"{what} must be true or false")
        case {"enum": choices} if value not in choices:
            raise invalid(f"{what} must be one of {', '.join(choices)}")
        case {"minLength": low} if len(value) < low:
            raise invalid(f"{what} must have {low} or more characters")
        case {"maxLength": high} if len(value) > high:
            raise invalid(f"{what} must have at most {high} characters")
        case {"pattern": pattern, "description": description} if not re.fullmatch(pattern, value):
            raise invalid(f"{what} must match {pattern}. {description}")
    return value


async def json_body(request: Request, bytes_max: int = bodies.BODY_BYTES_MAX) -> str:
    body = await bodies.read(request, bytes_max)
    if body and calls.content_type(request) != JSON:
        message = f"send the body with Content-Type: {JSON}"
        raise Problem.of(Code.INVALID_ARGUMENT, message, HTTPStatus.UNSUPPORTED_MEDIA_TYPE)
    try:
        return body.decode(ENCODING)
    except UnicodeDecodeError:
        raise invalid(_NOT_UTF_8) from None
