"""The routes that upload and fetch a `File`. A caller gets only a file that is in a value which it can read."""

import json
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping
from http import HTTPStatus
from typing import Final

from google.protobuf.message import Message
from starlette.responses import Response

from konik.api.inputs import media_types
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ListVariablesRequest, VariableList
from konik.api.pb.requesters_pb2 import CheckOwnUploadRequest, OwnRun
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.schemas_pb2 import CallFiles, ListCallFilesRequest
from konik.api.pb.user_task_pb2 import CANCELLED, DONE, CompleteUserTaskRunRequest, UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.programs.json_schema import has_keyword
from konik.objectstore import names as object_names
from konik.objectstore.errors import ValueConversionError
from konik.objectstore.names import ObjectName, Owner
from konik.server.http import bodies, calls
from konik.server.http.plain import downloads, forms, tasks
from konik.server.http.plain.exchange import HttpExchange
from konik.server.http.plain.responses import Problem, success
from konik.statemachine.queries.plain_json.files import names_by_path
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys

_MEDIA_TYPE_CHARACTERS_MAX: Final = 255


async def upload_for_start(exchange: HttpExchange) -> Response:
    run = exchange.path["id"]
    try:
        await exchange.require_permission("RunWf", RunWfRequest(wf_spec_name=exchange.path["name"], id=run))
    except Problem as problem:
        own = CheckOwnUploadRequest(wf_spec_name=exchange.path["name"], id=WfRunId(id=run))
        await _as_requester(exchange, problem, "CheckOwnUpload", own)
    return await upload(exchange, run)


async def _as_requester(exchange: HttpExchange, refusal: Problem, method: str, request: Message) -> bytes:
    """Asks a requester's query after the general call was refused. A caller who is no requester gets that refusal."""
    if refusal.status is not HTTPStatus.FORBIDDEN:
        raise refusal
    try:
        return await exchange.ask(method, request)
    except Problem as problem:
        raise (refusal if problem.result.code in (Code.PERMISSION_DENIED, Code.UNIMPLEMENTED) else problem) from None


async def upload_for_form(exchange: HttpExchange) -> Response:
    form = await forms.read(exchange, as_voter=True)
    task, schema = form.user_task_run, json.loads(form.schema)
    await exchange.require_permission("CompleteUserTaskRun", CompleteUserTaskRunRequest(user_task_run_id=task.id))
    if task.status in (DONE, CANCELLED) or not has_keyword(schema, schema, "x-file"):
        raise Problem.of(Code.FAILED_PRECONDITION, "the form has ended, or has no field for a file")
    return await upload(exchange, root_of(task.id.wf_run_id))


async def upload_for_call(exchange: HttpExchange) -> Response:
    return await upload(exchange, root_of((await _call_files(exchange)).wf_run_id))


def root_of(id: WfRunId) -> str:
    return root_of(id.parent_wf_run_id) if id.HasField("parent_wf_run_id") else id.id


async def upload(exchange: HttpExchange, run: str, chunks: AsyncIterator[bytes] | None = None) -> Response:
    """Stores a file for the run. `chunks` replaces the request's body."""
    request, owner = exchange.request, Owner(exchange.by.tenant, "runs", (run,))
    name = exchange.query["filename"]
    try:
        _ = owner.folder
    except ValueConversionError as error:
        raise Problem.of(Code.INVALID_ARGUMENT, str(error)) from None
    if calls.content_type(request) == "multipart/form-data":
        advice = "send the file's bytes as the body, as `curl --data-binary @FILE` does, and not as a multipart form"
        raise Problem.of(Code.INVALID_ARGUMENT, advice, HTTPStatus.UNSUPPORTED_MEDIA_TYPE)
    exchange.files.admit(bodies.declared_size(request))
    media_type = media_types.UNKNOWN

    async def judged(chunks: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        """Lets the store refuse the upload before any of the body is read."""
        nonlocal media_type
        start = b""
        while len(start) < media_types.START_BYTES and (chunk := await anext(chunks, b"")):
            start += chunk
        media_type = _media_type(name, start, calls.content_type(request)[:_MEDIA_TYPE_CHARACTERS_MAX])
        yield start
        async for chunk in chunks:
            yield chunk

    path, size = await exchange.files.put(owner, judged(chunks or bodies.chunks(request)))
    return success({"name": name, "media_type": media_type, "size": size, "content": {"$stored": f"bytes:{path}"}})


def _media_type(name: str, start: bytes, claimed: str) -> str:
    try:
        return media_types.media_type_of(name, start, claimed)
    except ValueError as error:
        advice = f"{error}. Send the file's bytes. With openapi-fetch, pass `bodySerializer: () => blob`"
        raise Problem.of(Code.INVALID_ARGUMENT, advice, HTTPStatus.UNSUPPORTED_MEDIA_TYPE) from None


async def get_of_run(exchange: HttpExchange) -> Response:
    id = WfRunId(id=exchange.path["id"])
    try:
        values = [WfRun.FromString(await exchange.ask("GetWfRun", id)).thread_runs[0].output]
    except Problem as problem:
        own = OwnRun.FromString(await _as_requester(exchange, problem, "GetOwnRun", id))
        return await _download(exchange, _files_in(_values_of(own)))
    request = ListVariablesRequest(wf_run_id=id)
    while True:
        page = VariableList.FromString(await exchange.ask("ListVariables", request))
        values += (each.value for each in page.results)
        if not page.bookmark:
            return await _download(exchange, _files_in(values))
        request.bookmark = page.bookmark


def _values_of(run: OwnRun) -> Iterator[VariableValue]:
    for text in (run.inputs, run.outcome.json, *(offer.reply.json for offer in run.requests)):
        yield VariableValue(json_arr=f"[{text}]")
    for task in (form.user_task_run for form in run.forms):
        yield from (task.shown, *task.initial.values(), *task.results.values())


async def get_of_form(exchange: HttpExchange) -> Response:
    task = (await forms.read(exchange)).user_task_run
    return await download_of_form(exchange, task, task.id.wf_run_id)


async def download_of_form(exchange: HttpExchange, task: UserTaskRun, run: WfRunId) -> Response:
    """A draft of 0.7.0 was not checked, so of its files only those count that were uploaded for this run."""
    own = [Owner(exchange.by.tenant, "runs", (id,)) for id in (root_of(run), keys.wf_run_text(run))]
    uploaded = {file: name for file, name in _files_in(task.results.values()).items() if file.owner in own}
    return await _download(exchange, uploaded | _files_in([task.shown, *task.initial.values()]))


async def get_of_call(exchange: HttpExchange) -> Response:
    return await _download(exchange, _parsed((await _call_files(exchange)).names))


async def _call_files(exchange: HttpExchange) -> CallFiles:
    id, attempt = tasks.attempt_of(exchange)
    request = ListCallFilesRequest(task_run_id=id, name=exchange.path["name"], attempt_number=attempt)
    return CallFiles.FromString(await exchange.ask("ListCallFiles", request))


def _files_in(values: Iterable[VariableValue]) -> dict[ObjectName, str]:
    return _parsed(names_by_path(values))


def _parsed(names: Mapping[str, str]) -> dict[ObjectName, str]:
    return {file: name for path, name in names.items() if (file := object_names.parse(path))}


async def _download(exchange: HttpExchange, readable: Mapping[ObjectName, str]) -> Response:
    """`readable` has the name of each file that the caller may fetch."""
    wanted = exchange.by.tenant, exchange.path["file"]
    if (found := next((file for file in readable if (file.owner.tenant, file.file) == wanted), None)) is None:
        advice = "A file's id is the part of its `content.$stored` after the last slash"
        raise Problem.of(Code.NOT_FOUND, f"no value that you can read here has this file. {advice}")
    return await downloads.response(exchange, found, exchange.query.get("filename") or readable[found] or found.file)
