"""The routes that list, read and answer forms."""

import json
import re
from typing import Final

from google.protobuf.timestamp_pb2 import Timestamp
from starlette.responses import Response

from konik.api.pb.forms_pb2 import Form, FormList, FormVote, GetFormRequest, ListFormsRequest
from konik.api.pb.ids_pb2 import UserTaskRunId
from konik.api.pb.schemas_pb2 import ConvertAnswerRequest
from konik.api.pb.user_task_pb2 import CANCELLED, DONE, CompleteUserTaskRunRequest, UserTaskRun
from konik.server.http.plain.exchange import HttpExchange
from konik.server.http.plain.responses import Problem, no_content, success
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys

_ID: Final = re.compile(r"([ -}]+)~([ -}]+)~([0-9]{1,14})")
"""As `OpenForm.id` in the SDK: the run, the form's guid, and its creation time in milliseconds."""


async def list_forms(exchange: HttpExchange) -> Response:
    given = exchange.query
    request = ListFormsRequest(
        box=given.get("box", "open").upper(),
        name=given.get("name"),
        user_id=given.get("user"),
        user_groups=[given["group"]] if "group" in given else [],
        limit=int(given["limit"]) if "limit" in given else None,
        bookmark=bytes.fromhex(given["cursor"]) if "cursor" in given else None,
    )
    page = FormList.FromString(await exchange.ask("ListForms", request))
    cursor = {"cursor": page.bookmark.hex()} if page.bookmark else {}
    return success({"forms": [_summary(each) for each in page.results], **cursor})


async def read(exchange: HttpExchange, *, with_json: bool = False, as_voter: bool = False) -> Form:
    request = _with_id(exchange, GetFormRequest(with_json=with_json, as_voter=as_voter))
    form = Form.FromString(await exchange.ask("GetForm", request))
    if (name := form.user_task_run.user_task_def_id.name) != exchange.path["name"]:
        raise Problem.of(Code.NOT_FOUND, f"this id is that of a form {name}")
    return form


async def get_form(exchange: HttpExchange) -> Response:
    form = await read(exchange, with_json=True, as_voter=True)
    described = {**_summary(form.user_task_run), "schema": json.loads(form.schema), **json.loads(form.json)}
    if form.HasField("asked_again"):
        described["asked_again"] = _summary(form.asked_again)["id"]
    if form.HasField("vote"):
        described["id"] = _id(form.vote.id, form.vote.scheduled_time)
        described["vote"] = FormVote.Status.Name(form.vote.status).lower()
        if form.vote.status == FormVote.DECIDED:
            described["status"] = "answered"
    return success(described)


async def answer_form(exchange: HttpExchange) -> Response:
    request = _with_id(exchange, CompleteUserTaskRunRequest(user_id=exchange.query.get("user")))

    async def convert() -> None:
        answer = _with_id(exchange, ConvertAnswerRequest(name=exchange.path["name"], json=exchange.body))
        answer.user_id = request.user_id
        request.MergeFromString(await exchange.ask("ConvertAnswer", answer))

    await exchange.run("CompleteUserTaskRun", request, convert())
    return no_content()


def _with_id[R: (GetFormRequest, ConvertAnswerRequest, CompleteUserTaskRunRequest)](
    exchange: HttpExchange, request: R
) -> R:
    if (parts := _ID.fullmatch(exchange.path["id"])) is None:
        raise Problem.of(Code.NOT_FOUND, "this is not the id of a form; pass one from the list of forms unchanged")
    request.user_task_run_id.wf_run_id.id, request.user_task_run_id.user_task_guid = parts[1], parts[2]
    request.scheduled_time.FromMilliseconds(int(parts[3]))
    return request


def _id(id: UserTaskRunId, scheduled_time: Timestamp) -> str:
    return f"{keys.wf_run_text(id.wf_run_id)}~{id.user_task_guid}~{scheduled_time.ToMilliseconds()}"


def _summary(form: UserTaskRun) -> dict[str, object]:
    run, due = keys.wf_run_text(form.id.wf_run_id), form.due_time.ToJsonString() if form.HasField("due_time") else ""
    optional = {"user": form.user_id, "group": form.user_group, "guest": form.guest, "due": due}
    return {
        "id": _id(form.id, form.scheduled_time),
        "name": form.user_task_def_id.name,
        "run": run,
        "status": {DONE: "answered", CANCELLED: "cancelled"}.get(form.status, "open"),
        "title": form.title,
        "notes": form.notes,
        "created": form.scheduled_time.ToJsonString(),
        **{key: value for key, value in optional.items() if value},
        **({"seats": form.seats, "answered_seats": form.answered_seats} if form.seats else {}),
    }
