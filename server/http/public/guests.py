"""A guest's page and its routes. The page sends its link's fragment as a bearer token, so no URL has it.

Values are `VariableValue`s in protobuf's JSON, as in the console, whose fields the page uses.
"""

import json
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import cache, partial
from importlib.resources import files as package_files
from typing import Final
from weakref import WeakKeyDictionary

from starlette.responses import Response

from konik.api.pb.forms_pb2 import GuestForm, GuestRequest
from konik.api.pb.user_task_pb2 import GuestGrant
from konik.api.programs import http_routes
from konik.api.programs.http_routes import JSON, JsonRoute
from konik.api.programs.json_schema import has_keyword
from konik.cluster.gateway.router import Router
from konik.cluster.partitions import link_keys
from konik.server.http import bodies, calls, console, json_messages
from konik.server.http.plain import dispatch, files
from konik.server.http.plain.exchange import HttpExchange, body_of
from konik.server.http.plain.responses import Problem, no_content
from konik.server.http.public.requests import BODY_BYTES_MAX, PublicRequest
from konik.server.http.resources import Resource
from konik.statemachine.meta import guest_links
from konik.statemachine.meta.guest_links import PAGE_PATH
from konik.statemachine.rejection import Code, failed_precondition, invalid
from konik.statemachine.runs import guests

_ASSETS: Final = {
    "guest.html": "text/html",
    "guest.js": "text/javascript",
    **{name: kind for name, kind in console.KINDS.items() if name.endswith((".css", ".woff2"))},
}

_KEYS: Final = WeakKeyDictionary[Router, bytes]()
"""The key of links, once a server has read it."""


async def _get_asset(request: PublicRequest) -> Response:
    name = request.route.path.removeprefix(PAGE_PATH) or "guest.html"
    return await _asset(name).response(request.request, console.HEADERS)


@cache
def _asset(name: str) -> Resource:
    return Resource((package_files("konik.server") / "assets" / name).read_bytes(), _ASSETS[name])


async def _get_form(request: PublicRequest) -> Response:
    exchange, grant = await _verified(request)
    found = await exchange.ask("GetGuestForm", GuestRequest(grant=grant))
    return Response(json_messages.to_json(found, GuestForm), headers=calls.HEADERS, media_type=JSON)


async def _send_results(method: str, request: PublicRequest) -> Response:
    """Only the `results` of the body count. The grant is always the link's."""
    exchange, grant = await _verified(request)
    body = await dispatch.json_body(request.request, BODY_BYTES_MAX)
    try:
        sent = GuestRequest.FromString(json_messages.from_json(body.encode(), GuestRequest))
    except json_messages.InvalidJson as error:
        raise invalid(str(error)) from None
    await exchange.run(method, GuestRequest(grant=grant, results=sent.results))
    return no_content()


async def _upload(request: PublicRequest) -> Response:
    exchange, grant = await _verified(request)
    found = await _open_form(exchange, grant)
    schema = json.loads(found.form.schema)
    if not has_keyword(schema, schema, "x-file"):
        raise failed_precondition("the form has no field for a file")
    guests.upload_charge(bodies.declared_size(request.request), found.upload_bytes_left)

    async def charged() -> AsyncIterator[bytes]:
        """The store writes the file after the last chunk, so a broken upload costs the guest nothing."""
        size = 0
        async for chunk in bodies.limited(request.request, found.upload_bytes_left):
            size += len(chunk)
            yield chunk
        await exchange.run("ChargeGuestUpload", GuestRequest(grant=grant, upload_bytes=size))

    return await files.upload(exchange, files.root_of(grant.user_task_run_id.wf_run_id), charged())


async def _download(request: PublicRequest) -> Response:
    exchange, grant = await _verified(request)
    found = await _open_form(exchange, grant)
    return await files.download_of_form(exchange, found.form.user_task_run, grant.user_task_run_id.wf_run_id)


async def _open_form(exchange: HttpExchange, grant: GuestGrant) -> GuestForm:
    found = GuestForm.FromString(await exchange.ask("GetGuestForm", GuestRequest(grant=grant)))
    if found.status != GuestForm.OPEN:
        raise guests.closed()
    return found


async def _verified(request: PublicRequest) -> tuple[HttpExchange, GuestGrant]:
    """Checks the link's signature and expiry. The state machine checks the rest in each call."""
    serving = request.services.serving
    if serving not in _KEYS:
        _KEYS[serving] = body_of(await serving.partitions.any().operate(link_keys.OPERATION, b""))
    token = request.request.headers.get("authorization", "").removeprefix("Bearer ")
    if (grant := guest_links.verified(_KEYS[serving], token)) is None:
        raise Problem.of(Code.UNAUTHENTICATED, "this link is not valid. Check that it is complete")
    guests.require_unexpired(grant, serving.now_ms)
    form = grant.user_task_run_id.SerializeToString().hex()
    return await request.verified(grant.tenant, guests.CALLER, form), grant


ROUTES: Final[tuple[tuple[JsonRoute, Callable[[PublicRequest], Awaitable[Response]]], ...]] = (
    *((JsonRoute("GET", PAGE_PATH + name.removesuffix("guest.html"), (200,)), _get_asset) for name in _ASSETS),
    (JsonRoute("GET", f"{PAGE_PATH}form", (200,)), _get_form),
    (JsonRoute("POST", f"{PAGE_PATH}draft", (204,)), partial(_send_results, "SaveGuestForm")),
    (JsonRoute("POST", f"{PAGE_PATH}answer", (204,)), partial(_send_results, "AnswerGuestForm")),
    (http_routes.UPLOAD_FOR_FORM._replace(path=f"{PAGE_PATH}files"), _upload),
    (http_routes.GET_FORM_FILE._replace(path=f"{PAGE_PATH}files/{{file}}"), _download),
)
