"""The plain JSON routes of the HTTP listeners. The server dispatches by this table, and OpenAPI describes it."""

from collections.abc import Mapping
from typing import Final, NamedTuple

from konik.api.programs.json_schema import Schema

PREFIX: Final = "/v1/"
JSON: Final = "application/json"
PROBLEM_JSON: Final = "application/problem+json"

WAIT_SECONDS: Final = 12
"""How long a claim or another wait over HTTP lasts by default. Envoy ends a request after 15 s."""


def _text(description: str, **keywords: object) -> Schema:
    return {"type": "string", "description": description, **keywords}


def _object(required: str, **properties: Schema) -> Schema:
    return {"type": "object", "properties": properties, "required": required.split()}


IDEMPOTENCY_KEY: Final = "Idempotency-Key"
HEADERS: Final[Mapping[str, Schema]] = {
    IDEMPOTENCY_KEY: _text(
        "For 24 hours, a repetition of this request with the same key has no further effect.", pattern="^[ -~]{1,255}$"
    ),
    "Range": _text("One range, such as `bytes=1000-`. Several get the whole file."),
    "If-Range": _text("The `ETag` of an earlier response. Any other value gets the whole file."),
}
"""The request headers that only some routes take."""
_KEYED: Final = (IDEMPOTENCY_KEY,)

_WAITING: Final[Mapping[str, Schema]] = {
    "wait": {"type": "integer", "minimum": 0, "maximum": 60, "description": "Seconds to wait for the result."}
}
_STARTING: Final = {
    "id": _text(
        "A run id has ASCII letters, digits and - _ / . : @ + =, with at least one letter or digit. "
        "By default, one is generated.",
        maxLength=200,
        pattern="^[-_/.:@+=]*[A-Za-z0-9][-_/.:@+=A-Za-z0-9]*$",
    ),
    **_WAITING,
}
_CURSOR: Final = _text("The cursor of the previous page.", pattern="^([0-9a-f]{2})+$")
_LISTING: Final[Mapping[str, Schema]] = {
    "box": _text("By default, all open forms.", enum=["open", "mine", "groups", "answered"]),
    "name": _text("Only forms with this name."),
    "user": _text("The user whose forms are listed."),
    "group": _text("The group whose forms are listed."),
    "limit": {"type": "integer", "minimum": 1, "maximum": 1000, "description": "The most forms in one page."},
    "cursor": _CURSOR,
}
_SEARCHING: Final[Mapping[str, Schema]] = {
    "workflow": _text("Only runs of this workflow, or of a job as `task:NAME`.", minLength=1),
    "status": _text(
        "Only runs with this status. `running` and `paused` include held runs.",
        enum=["running", "paused", "held", "completed", "failed"],
    ),
    "stage": _text("Only runs of the named workflow that are at this stage.", minLength=1),
    "started_by": _text("Only runs that this user or service has started.", minLength=1),
    "since": _text("Only runs that started then or later.", format="date-time"),
    "until": _text("Only runs that started then or earlier.", format="date-time"),
    "id_prefix": _text("Only runs whose id starts with this. Without `stage`, they are ordered by id.", minLength=1),
    "children": {"type": "boolean", "description": "Includes child runs. Those of a named workflow always are."},
    "inputs": _text("The inputs to return, such as `order.total,region`. By default, all.", minLength=1),
    "limit": {"type": "integer", "minimum": 1, "maximum": 100, "description": "The most runs in one page."},
    "cursor": _CURSOR,
}
_ANSWERING: Final = {"user": _text("The user for whom a backend answers.")}
_SENDING: Final[Mapping[str, Schema]] = {
    "needs_receiver": {
        "type": "boolean",
        "description": "Refuses the event unless a run waits for its key, or its run is live and has code for it.",
    },
    "id": _text("A further event with the same id and recipient does nothing.", minLength=1, maxLength=1000),
}
_CLAIMING: Final[Mapping[str, Schema]] = {
    "wait": {
        "type": "integer",
        "minimum": 1,
        "maximum": 60,
        "description": f"Seconds to wait for a call; {WAIT_SECONDS} by default.",
    },
    "queue": _text("By default, the default queue."),
    "worker": _text("The name that the attempt shows for its worker, of at most 500 bytes.", maxLength=500),
}


class JsonRoute(NamedTuple):
    method: str
    path: str
    statuses: tuple[int, ...]
    """Those of success. 202 says that there is no result yet, and has a `Location` at which to ask again."""
    query: Mapping[str, Schema] = {}
    headers: tuple[str, ...] = ()
    """The names in `HEADERS` that it takes. It ignores the others."""
    required: tuple[str, ...] = ()
    """The names in `query` that a request must have."""


START_WORKFLOW: Final = JsonRoute("POST", "/v1/workflows/{name}", (200, 202), _STARTING, _KEYED)
START_JOB: Final = JsonRoute("POST", "/v1/jobs/{name}", (200, 202), _STARTING, _KEYED)
GET_WORKFLOW_RUN: Final = JsonRoute("GET", "/v1/workflows/{name}/{id}", (200, 202), _WAITING)
GET_JOB: Final = JsonRoute("GET", "/v1/jobs/{name}/{id}", (200, 202), _WAITING)
LIST_RUNS: Final = JsonRoute("GET", "/v1/runs", (200,), _SEARCHING)
GET_RUN: Final = JsonRoute("GET", "/v1/runs/{id}", (200, 202), _WAITING)
ABORT_RUN: Final = JsonRoute("POST", "/v1/runs/{id}/abort", (204,), headers=_KEYED)
SEND_EVENT: Final = JsonRoute("POST", "/v1/runs/{id}/events/{name}", (204,), _SENDING, _KEYED)
SEND_KEYED_EVENT: Final = JsonRoute("POST", "/v1/events/{name}/{key}", (204,), _SENDING, _KEYED)
SEND_REQUEST: Final = JsonRoute("POST", "/v1/runs/{id}/requests/{name}", (200, 202), _WAITING, _KEYED)
GET_REPLY: Final = JsonRoute("GET", "/v1/runs/{id}/requests/{name}/{request}", (200, 202), _WAITING)
LIST_FORMS: Final = JsonRoute("GET", "/v1/forms", (200,), _LISTING)
GET_FORM: Final = JsonRoute("GET", "/v1/forms/{name}/{id}", (200,))
ANSWER_FORM: Final = JsonRoute("POST", "/v1/forms/{name}/{id}", (204,), _ANSWERING, _KEYED)
CLAIM_CALL: Final = JsonRoute("POST", "/v1/tasks/{name}/claim", (200, 204), _CLAIMING)
SEND_HEARTBEAT: Final = JsonRoute("POST", "/v1/tasks/{name}/{id}/heartbeat", (200,))
REPORT_RESULT: Final = JsonRoute("POST", "/v1/tasks/{name}/{id}/result", (204,), headers=_KEYED)
REPORT_ERROR: Final = JsonRoute("POST", "/v1/tasks/{name}/{id}/error", (204,), headers=_KEYED)
REPORT_FAILURE: Final = JsonRoute("POST", "/v1/tasks/{name}/{id}/failures/{failure}", (204,), headers=_KEYED)

_NAMING: Final = {"filename": _text("The file's name.", minLength=1, maxLength=255)}
UPLOAD_FOR_START: Final = JsonRoute("POST", "/v1/workflows/{name}/{id}/files", (200,), _NAMING, required=("filename",))
UPLOAD_FOR_FORM: Final = JsonRoute("POST", "/v1/forms/{name}/{id}/files", (200,), _NAMING, required=("filename",))
UPLOAD_FOR_CALL: Final = JsonRoute("POST", "/v1/tasks/{name}/{id}/files", (200,), _NAMING, required=("filename",))
UPLOADS: Final = (UPLOAD_FOR_START, UPLOAD_FOR_FORM, UPLOAD_FOR_CALL)
"""Their body is the file's content."""
_RENAMING: Final = {"filename": _text("Replaces the file's name in the response.")}
_RANGED: Final = ("Range", "If-Range")
GET_RUN_FILE: Final = JsonRoute("GET", "/v1/runs/{id}/files/{file}", (200, 206), _RENAMING, _RANGED)
GET_FORM_FILE: Final = JsonRoute("GET", "/v1/forms/{name}/{id}/files/{file}", (200, 206), _RENAMING, _RANGED)
GET_CALL_FILE: Final = JsonRoute("GET", "/v1/tasks/{name}/{id}/files/{file}", (200, 206), _RENAMING, _RANGED)

HEARTBEAT_SECONDS: Final = 10

FAILURE: Final = _object(
    "name message",
    name=_text("The name of a business error, `aborted`, `terminated`, or a type of error such as `TASK_FAILURE`."),
    message={"type": "string"},
    content={"description": "The content of a business error."},
)
OUTCOME: Final = _object(
    "id status",
    id={"type": "string"},
    status=_text(
        "`accepted` answers a POST that has not read the status. A `held` run has a failure that waits for a fix.",
        enum=["accepted", "running", "paused", "held", "completed", "failed"],
    ),
    result={"description": "Present once it has completed, unless it is masked."},
    error=FAILURE,
)
"""A run, or the reply to a request."""

_ANY_OBJECT: Final[Schema] = {"type": "object", "additionalProperties": True}
RUN_SUMMARY: Final = _object(
    "id workflow version status stage started inputs",
    id={"type": "string"},
    workflow={"type": "string"},
    version={"type": "string"},
    status=OUTCOME["properties"]["status"],
    stage=_text("Empty if it has none."),
    started={"type": "string", "format": "date-time"},
    finished={"type": "string", "format": "date-time"},
    inputs=_ANY_OBJECT | {"description": "By name. A masked value is `*****`."},
    result={"description": "Present once it has completed. A masked one is `*****`."},
    error=FAILURE,
)
RUN_PAGE: Final = _object(
    "runs",
    runs={"type": "array", "items": RUN_SUMMARY},
    cursor=_text("Present if more runs may follow, even after a short page."),
)

ABORT: Final = _object("", reason={"type": "string"}) | {"additionalProperties": False}

FORM_SUMMARY: Final = _object(
    "id name run status title notes created",
    id={"type": "string"},
    name={"type": "string"},
    run={"type": "string"},
    status={"type": "string", "enum": ["open", "answered", "cancelled"]},
    title={"type": "string"},
    notes={"type": "string"},
    user={"type": "string"},
    group={"type": "string"},
    guest={"type": "string"},
    created={"type": "string", "format": "date-time"},
    due=_text("When it should be answered.", format="date-time"),
    seats={"type": "integer", "description": "For a vote, the number of answers that it asks for."},
    answered_seats={"type": "integer", "description": "For a vote, the number of answers so far."},
)
FORM_PAGE: Final = _object(
    "forms",
    forms={"type": "array", "items": FORM_SUMMARY},
    cursor=_text("Present if more forms may follow, even after a short page."),
)
FORM: Final = _object(
    " ".join([*FORM_SUMMARY["required"], "schema", "shown", "initial", "values"]),
    **FORM_SUMMARY["properties"],
    schema=_ANY_OBJECT | {"description": "The JSON Schema of the answer."},
    shown={"description": "What the person reads before answering."},
    initial=_ANY_OBJECT | {"description": "The proposed fields."},
    values=_ANY_OBJECT | {"description": "The fields of the saved draft, or of the answer."},
    asked_again=_text("If a validator has refused the answer: the id of the form that asks again."),
    vote=_text("How the vote stands.", enum=["open", "decided", "timed_out", "cancelled"]),
)

CALL: Final = _object(
    "id inputs idempotency_key attempt timeout_seconds heartbeat_seconds",
    id=_text("Names this attempt in its heartbeats and its report."),
    inputs=_ANY_OBJECT | {"description": "The arguments by name."},
    idempotency_key=_text("The same in every attempt of the call."),
    attempt={"type": "integer", "description": "Counts from 0."},
    timeout_seconds={"type": "integer", "description": "The attempt's time limit. Heartbeats do not extend it."},
    heartbeat_seconds={"type": "integer", "description": "The interval of heartbeats."},
)
HEARTBEAT: Final = _object(
    "is_cancelled", is_cancelled={"type": "boolean", "description": "Stop the work, and report an error."}
)
TASK_ERROR: Final = _object("message", message={"type": "string"}) | {"additionalProperties": False}

WRONG_FIELD: Final = _object(
    "pointer detail", pointer=_text("A JSON Pointer into the request's body."), detail=_text("What is expected there.")
)
PROBLEM: Final = _object(
    "title status detail code",
    title={"type": "string"},
    status={"type": "integer"},
    detail={"type": "string"},
    code=_text("The name of the gRPC status, such as `not_found`."),
    errors={"type": "array", "items": WRONG_FIELD},
)
"""RFC 9457. It is the body of every error."""
