"""The routes that upload and fetch a `File`. A caller gets only a file that is in a value which it can read."""

import json
from collections.abc import Iterable
from http import HTTPStatus
from typing import Final
from urllib.parse import quote

from starlette.responses import Response, StreamingResponse

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ListVariablesRequest, VariableList
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.user_task_pb2 import CANCELLED, DONE, CompleteUserTaskRunRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.programs.json_schema import has_keyword
from konik.objectstore.errors import ValueConversionError
from konik.objectstore.names import ObjectName, Owner, objects_in
from konik.server.http import bodies, calls
from konik.server.http.plain import forms
from konik.server.http.plain.exchange import HttpExchange
from konik.server.http.plain.responses import Problem, success
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys

_INLINE: Final = {
    b"\x89PNG\r\n\x1a\n": "image/png",
    b"\xff\xd8\xff": "image/jpeg",
    b"GIF87a": "image/gif",
    b"GIF89a": "image/gif",
    b"%PDF-": "application/pdf",
}
"""By their first bytes. What a sender has claimed never counts, because SVG and HTML can run scripts."""
_DOWNLOAD: Final = "application/octet-stream"
_NAME_CHARACTERS_MAX: Final = 255


async def upload_for_start(exchange: HttpExchange) -> Response:
    run = exchange.path["id"]
    await exchange.require_permission("RunWf", RunWfRequest(wf_spec_name=exchange.path["name"], id=run))
    return await _upload(exchange, run)


async def upload_for_form(exchange: HttpExchange) -> Response:
    form = await forms.read(exchange)
    task, schema = form.user_task_run, json.loads(form.schema)
    await exchange.require_permission("CompleteUserTaskRun", CompleteUserTaskRunRequest(user_task_run_id=task.id))
    if task.status in (DONE, CANCELLED) or not has_keyword(schema, schema, "x-file"):
        raise Problem.of(Code.FAILED_PRECONDITION, "the form has ended, or has no field for a file")
    return await _upload(exchange, _root(task.id.wf_run_id))


def _root(id: WfRunId) -> str:
    return _root(id.parent_wf_run_id) if id.HasField("parent_wf_run_id") else id.id


async def _upload(exchange: HttpExchange, run: str) -> Response:
    request, owner = exchange.request, Owner(exchange.by.tenant, "runs", (run,))
    if not 0 < len(name := exchange.query.get("filename", "")) <= _NAME_CHARACTERS_MAX:
        raise Problem.of(Code.INVALID_ARGUMENT, f"give a filename of 1 to {_NAME_CHARACTERS_MAX} characters")
    try:
        _ = owner.folder
    except ValueConversionError as error:
        raise Problem.of(Code.INVALID_ARGUMENT, str(error)) from None
    if calls.content_type(request) == "multipart/form-data":
        advice = "send the file's bytes as the body, as `curl --data-binary @FILE` does, and not as a multipart form"
        raise Problem.of(Code.INVALID_ARGUMENT, advice, HTTPStatus.UNSUPPORTED_MEDIA_TYPE)
    exchange.files.admit(bodies.declared_size(request))
    path, size = await exchange.files.put(owner, bodies.chunks(request))
    media_type = calls.content_type(request)[:_NAME_CHARACTERS_MAX] or _DOWNLOAD
    return success({"name": name, "media_type": media_type, "size": size, "content": {"$stored": f"bytes:{path}"}})


async def get_of_run(exchange: HttpExchange) -> Response:
    id = WfRunId(id=exchange.path["id"])
    values = [WfRun.FromString(await exchange.ask("GetWfRun", id)).thread_runs[0].output]
    request = ListVariablesRequest(wf_run_id=id)
    while True:
        page = VariableList.FromString(await exchange.ask("ListVariables", request))
        values += (each.value for each in page.results)
        if not page.bookmark:
            return await _download(exchange, _files_in(values))
        request.bookmark = page.bookmark


async def get_of_form(exchange: HttpExchange) -> Response:
    """A draft of 0.7.0 was not checked, so of its files only those count that were uploaded for this run."""
    task = (await forms.read(exchange)).user_task_run
    run = task.id.wf_run_id
    own = [Owner(exchange.by.tenant, "runs", (id,)) for id in (_root(run), keys.wf_run_text(run))]
    uploaded = [each for each in _files_in(task.results.values()) if each.owner in own]
    return await _download(exchange, [*_files_in([task.shown, *task.initial.values()]), *uploaded])


def _files_in(values: Iterable[VariableValue]) -> list[ObjectName]:
    return [name for value in values for name in objects_in(value) if name.is_file]


async def _download(exchange: HttpExchange, readable: Iterable[ObjectName]) -> Response:
    wanted = exchange.by.tenant, exchange.path["file"]
    if (found := next((each for each in readable if (each.owner.tenant, each.file) == wanted), None)) is None:
        raise Problem.of(Code.NOT_FOUND, "no value that you can read here has this file")
    first, size = await exchange.files.peek(found.path)
    chunks = await exchange.files.read(found.path, 0, size)
    kind = _inline_type(first)
    name = quote(exchange.query.get("filename", found.file)[:_NAME_CHARACTERS_MAX], safe="")
    headers = {
        **calls.HEADERS,
        "content-length": str(size),
        "content-disposition": f"{'inline' if kind else 'attachment'}; filename*=UTF-8''{name}",
        "content-security-policy": "default-src 'none'; sandbox",
    }
    return StreamingResponse(chunks, headers=headers, media_type=kind or _DOWNLOAD)


def _inline_type(start: bytes) -> str | None:
    if start[:4] + start[8:12] == b"RIFFWEBP":
        return "image/webp"
    return next((kind for magic, kind in _INLINE.items() if start.startswith(magic)), None)
