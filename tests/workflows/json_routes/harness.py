"""The real JSON routes in front of state machines in memory."""

import asyncio
import json
from typing import Any, NamedTuple
from urllib.parse import unquote

from starlette.applications import Starlette

from konik.server.auth.callers import Listener
from konik.server.http.capacity import UNLIMITED
from konik.server.http.origins import SAME_ORIGIN
from konik.server.http.plain.dispatch import PlainRoutes
from konik.server.http.plain.file_store import FileStore
from konik.server.http.plain.spool import UploadSpool
from konik.server.http.plain.store_requests import StoreRequests
from konik.server.http.plain.transfers import Transfers
from konik.statemachine.entry import rejected
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Rejection
from konik.statemachine.topology import routes


class Answer(NamedTuple):
    status: int
    headers: dict[str, str]
    json: Any
    content: bytes

    @property
    def wrong(self):
        assert (self.status, self.headers["content-type"]) == (400, "application/problem+json"), self
        return {each["pointer"]: each["detail"] for each in self.json["errors"]}


class Gateway:
    """Stands in for the router. A query never waits, and `stale` answers the stale ones if it is set."""

    def __init__(self, *engines, origins=SAME_ORIGIN, files=None, capacity=UNLIMITED):
        self.engines, self.stale, self.principal, self.logged = engines, None, "anonymous", []
        store = FileStore(files and str(files), 2_000_000, UploadSpool(files, lambda: 0), StoreRequests(), Transfers())
        routes = PlainRoutes(self, Listener(self._identify), origins, store, capacity)
        self._application = Starlette(routes=origins.shared([routes]))

    @property
    def now_ms(self):
        return self.engines[0].now_ms

    async def _identify(self, context):
        return self.principal

    def _engine(self, call, raw):
        if len(self.engines) == 1:
            return self.engines[0]
        request = METHODS[call.method].request.FromString(raw)
        route = routes.route(call.method, call.tenant, call.principal, call.client_id, request)
        return self.engines[self.engines[0].machine.routing.owner(route.slot)]

    async def admit_at_home(self, call, raw):
        try:
            self._engine(call, raw).machine.authorise(call.method, call.tenant, call.principal, raw)
        except Rejection as rejection:
            return rejected(rejection)

    admit = admit_at_home

    async def query(self, call, raw, seconds):
        engine = (call.stale and self.stale) or self._engine(call, raw)
        return engine.machine.query(call.method, call.tenant, call.principal, raw, last_first=call.last_first)

    async def command(self, call, raw, seconds):
        self.logged.append(raw)
        engine, request = self._engine(call, raw), METHODS[call.method].request.FromString(raw)
        return engine.answer(call.method, request, call.client_id, tenant=call.tenant, principal=call.principal)

    def get(self, target, **headers):
        return self.request("GET", target, b"", headers)

    def post(self, target, body=b"", key=None, **headers):
        """Bytes are sent as they are."""
        headers = {"content_type": "application/json"} | headers | ({} if key is None else {"idempotency_key": key})
        return self.request("POST", target, body if isinstance(body, bytes) else json.dumps(body).encode(), headers)

    def request(self, method, target, body, headers):
        path, _, query = target.partition("?")
        scope = {"type": "http", "method": method, "path": unquote(path), "raw_path": path.encode()}
        scope["query_string"] = query.encode()
        scope["headers"] = [(name.replace("_", "-").encode(), each.encode()) for name, each in headers.items()]
        incoming, outgoing = asyncio.Queue(), asyncio.Queue()
        chunks = body if isinstance(body, list) else [body]
        for number, chunk in enumerate(chunks, 1):
            incoming.put_nowait({"type": "http.request", "body": chunk, "more_body": number < len(chunks)})
        asyncio.run(self._application(scope, incoming.get, outgoing.put))
        head, *parts = (outgoing.get_nowait() for _ in range(outgoing.qsize()))
        content = b"".join(part["body"] for part in parts)
        shown = {name.decode(): each.decode() for name, each in head["headers"]}
        assert head["status"] != 500
        is_json = "json" in shown.get("content-type", "")
        return Answer(head["status"], shown, json.loads(content) if is_json else None, content)
