"""Builds the OpenAPI 3.1 document of the routes in `http_routes.py`, for a cluster or for a file.

If two classes have one name and different schemas, each gets that of its workflow in front, and so do the classes that
contain them. Of several such names for one class, all but the first are aliases. A name that is still taken gets a
number.
"""

import json
import re
from collections import defaultdict
from collections.abc import Iterable
from typing import Final, NamedTuple
from urllib.parse import quote

from konik.api.pb.schemas_pb2 import ListedSchema
from konik.api.programs import http_routes as routes
from konik.api.programs.components import Components, DistinctNames, identifier
from konik.api.programs.generator_hints import add_hints
from konik.api.programs.http_routes import JsonRoute
from konik.api.programs.json_schema import Schema
from konik.api.programs.tree import Json


class _RouteOperation(NamedTuple):
    """`{}` stands for the name of a workflow, a job, an event or a form."""

    route: JsonRoute
    id: str
    summary: str


class _ListedKind(NamedTuple):
    tag: str
    suffix: str
    """Tells the names of this kind from those of the others."""
    send: _RouteOperation
    read: _RouteOperation | None = None
    outcome: str = ""
    """The suffix of the component that has the result."""


_KINDS: Final = {
    ListedSchema.WORKFLOW: _ListedKind(
        "workflows",
        "",
        _RouteOperation(routes.START_WORKFLOW, "start{}", "Start the workflow {}"),
        _RouteOperation(routes.GET_WORKFLOW_RUN, "get{}Run", "Get the status and the result of a run of {}"),
        "Run",
    ),
    ListedSchema.JOB: _ListedKind(
        "jobs",
        "Job",
        _RouteOperation(routes.START_JOB, "start{}", "Start the job {}"),
        _RouteOperation(routes.GET_JOB, "get{}Run", "Get the status and the result of a job of {}"),
        "Run",
    ),
    ListedSchema.EVENT: _ListedKind(
        "events", "Event", _RouteOperation(routes.SEND_EVENT, "send{}", "Send the event {} to a run")
    ),
    ListedSchema.KEYED_EVENT: _ListedKind(
        "events", "EventByKey", _RouteOperation(routes.SEND_KEYED_EVENT, "send{}", "Send the event {} by its key")
    ),
    ListedSchema.REQUEST: _ListedKind(
        "requests",
        "Request",
        _RouteOperation(routes.SEND_REQUEST, "send{}", "Send the request {} to a run"),
        _RouteOperation(routes.GET_REPLY, "get{}Reply", "Get the reply to the request {}"),
        "Reply",
    ),
    ListedSchema.FORM: _ListedKind(
        "forms",
        "Form",
        _RouteOperation(routes.ANSWER_FORM, "answer{}", "Answer the form {}"),
        _RouteOperation(routes.GET_FORM, "get{}", "Get the form {}"),
    ),
}
_STARTED: Final = (ListedSchema.WORKFLOW, ListedSchema.JOB)

_GET_RUN: Final = _RouteOperation(routes.GET_RUN, "getRun", "Get the status and the result of any run")
_LIST_RUNS: Final = _RouteOperation(routes.LIST_RUNS, "listRuns", "List runs, the latest first")
_ABORT_RUN: Final = _RouteOperation(routes.ABORT_RUN, "abortRun", "Abort a run")
_LIST_FORMS: Final = _RouteOperation(routes.LIST_FORMS, "listForms", "List forms")

_CLAIM: Final = _RouteOperation(routes.CLAIM_CALL, "claim{}Call", "Wait for a call of the task {}")
_HEARTBEAT: Final = _RouteOperation(routes.SEND_HEARTBEAT, "send{}Heartbeat", "Keep a claimed call of {}")
_RESULT: Final = _RouteOperation(routes.REPORT_RESULT, "report{}Result", "Report the result of a call of {}")
_ERROR: Final = _RouteOperation(routes.REPORT_ERROR, "report{}Error", "Report an error of {}, which may be retried")

_FILES: Final = (
    _RouteOperation(routes.UPLOAD_FOR_START, "uploadForStart", "Upload a file for the run that will have this id"),
    _RouteOperation(routes.UPLOAD_FOR_FORM, "uploadForForm", "Upload a file for an answer"),
    _RouteOperation(routes.GET_RUN_FILE, "getRunFile", "Fetch a file of a run"),
    _RouteOperation(routes.GET_FORM_FILE, "getFormFile", "Fetch a file of a form"),
    _RouteOperation(routes.UPLOAD_FOR_CALL, "uploadForCall", "Upload a file for the report of a claimed call"),
    _RouteOperation(routes.GET_CALL_FILE, "getCallFile", "Fetch a file in the arguments of a claimed call"),
)
_BYTES: Final = {"type": "string", "format": "binary"}
_PATH_PARAMETERS: Final = {"file": {"description": "The part of the file's `content.$stored` after its last slash."}}

_FIXED: Final = {
    "KonikStatus": routes.OUTCOME["properties"]["status"],
    "KonikFailure": routes.FAILURE,
    "KonikRun": routes.OUTCOME,
    "KonikRunSummary": routes.RUN_SUMMARY,
    "KonikRunPage": routes.RUN_PAGE,
    "KonikAbort": routes.ABORT,
    "KonikFormSummary": routes.FORM_SUMMARY,
    "KonikFormPage": routes.FORM_PAGE,
    "KonikForm": routes.FORM,
    "KonikWrongField": routes.WRONG_FIELD,
    "KonikProblem": routes.PROBLEM,
}
"""Each comes after those that it contains. The prefix leaves names such as `Status` to the user's classes."""

_STATUSES: Final = {
    200: "The answer.",
    202: "There is no result yet.",
    204: "The cluster has stored the change.",
    206: "The requested range.",
}
_RESPONSE_HEADERS: Final = {
    "Location": "Where to ask for the result.",
    "Content-Disposition": "The file's name, and whether a browser shows the file or saves it.",
    "ETag": "Identifies the file's content.",
    "Accept-Ranges": "`bytes`.",
    "Content-Range": "The range and the file's size. With the status 416, it has only the size.",
    "Retry-After": "The seconds to wait before a retry. Only an error that a retry can fix has it.",
    "WWW-Authenticate": "`Bearer`, if the status is 401.",
}
_TENANT: Final = {"type": "string", "description": "The tenant, if it is not `default`."}
_UNTYPED: Final = json.dumps(
    {"properties": {key: {"description": "Its type is too large to describe."} for key in ("input", "output")}}
)


def document(listed: Iterable[ListedSchema]) -> Schema:
    """The order of `listed` does not matter. Several workflows can list the same event or form."""
    groups = defaultdict[tuple[ListedSchema.Kind, str], list[ListedSchema]](list)
    for each in listed:
        groups[each.kind, each.name].append(each)
    builder = _DocumentBuilder()
    for (kind, name), group in sorted(groups.items()):
        if kind in _KINDS:  # A node of a later release may know more.
            builder.add(kind, name, group)
    builder.adopt_classes()  # The names so far do not depend on those that follow.
    for later, add in (ListedSchema.FAILURE, builder.add_failure), (ListedSchema.TASK, builder.add_task):
        for (kind, name), group in sorted(groups.items()):
            if kind == later:
                add(name, group)
    builder.adopt_classes()
    return builder.finished()


class _DocumentBuilder:
    def __init__(self) -> None:
        self._paths = defaultdict[str, Schema](dict)
        self._components, self._owners, self._ids = Components(), DistinctNames(), DistinctNames()
        self._owned: list[tuple[str, Schema]] = []
        self._choices: list[tuple[Schema, list[Schema]]] = []
        self._contents: dict[str, tuple[Schema, bool]] = {}
        """The content of each business error, by its name, and whether a report must have it."""
        self._failures: dict[str, Schema] = {}
        """The reference to each business error with its content."""
        self._errors: list[tuple[Schema, set[str]]] = []
        """The `error` of each run, with the names of its business errors."""
        self._fixed: dict[int, Schema] = {}
        """The reference to each schema of `_FIXED`, by its `id`."""
        for name, schema in _FIXED.items():
            self._fixed[id(schema)] = self._components.add(name, self._linked(schema))

    def _linked(self, part: Json) -> Json:
        """Copies a schema of the routes, with references to the fixed components."""
        if not isinstance(part, dict):
            return part
        return self._fixed.get(id(part)) or {key: self._linked(each) for key, each in part.items()}

    def add(self, kind: ListedSchema.Kind, name: str, group: list[ListedSchema]) -> None:
        tag, suffix, send, read, outcome = _KINDS[kind]
        owner = self._owners.take(identifier(name) + suffix)
        calls = self._calls(owner, group)
        answer = self._linked(routes.OUTCOME if outcome else routes.FORM)
        if read is not None and any(each.may_read for each in group):
            if outcome:
                typed = self._linked(dict(routes.OUTCOME))
                typed["properties"]["result"] = self._any_of(calls, "output")
                typed["properties"]["error"] = error = dict(typed["properties"]["error"])
                self._errors.append((error, _failures_of(group)))
                answer = self._components.add(owner + outcome, typed)
            self._operation(read, tag, name, owner, answer=answer)
            if kind in _STARTED:
                self._operation(_GET_RUN, "runs", answer=self._linked(routes.OUTCOME))
                self._operation(_LIST_RUNS, "runs", answer=self._linked(routes.RUN_PAGE))
            elif kind == ListedSchema.FORM:
                self._operation(_LIST_FORMS, tag, answer=self._linked(routes.FORM_PAGE))
        else:
            query = {key: each for key, each in send.route.query.items() if key != "wait"}
            statuses = tuple(status for status in send.route.statuses if status != 200)  # Only a wait gives a result.
            send = send._replace(route=send.route._replace(query=query, statuses=statuses))
        if any(each.may_send for each in group):
            body = self._any_of(calls, "input")
            if kind in _STARTED:
                body |= {"additionalProperties": False} if group[0].schema else {}
                body = self._components.add(f"{owner}Inputs", body)
                self._operation(_ABORT_RUN, "runs", body=self._linked(routes.ABORT), needs_body=False)
            elif kind == ListedSchema.FORM:
                body = self._components.add(f"{owner}Answer", body)
            may_be_empty = _takes_no_fields if kind in (*_STARTED, ListedSchema.FORM) else _takes_null
            needs_body = not any(may_be_empty(call["properties"]["input"]) for call in calls)
            sent = body if _has_body(calls) else None
            self._operation(send, tag, name, owner, body=sent, needs_body=needs_body, answer=answer)

    def add_failure(self, name: str, group: list[ListedSchema]) -> None:
        """A run's `error` stays a KonikFailure, which released clients expect. They can convert it to this type."""
        owner, typed = self._owners.take(f"{identifier(name)}Failure"), self._linked(dict(routes.FAILURE))
        calls = self._calls(owner, group)
        typed["properties"]["content"] = content = self._any_of(calls, "output")
        self._contents[name] = content, not any(_takes_null(call["properties"]["output"]) for call in calls)
        typed["properties"]["name"] = {"const": name}
        self._failures[name] = self._components.add(owner, typed)

    def add_task(self, name: str, group: list[ListedSchema]) -> None:
        owner = identifier(name)
        calls = self._calls(self._owners.take(f"{owner}Task"), group)
        for fixed, schema in ("KonikHeartbeat", routes.HEARTBEAT), ("KonikTaskError", routes.TASK_ERROR):
            if id(schema) not in self._fixed:
                self._fixed[id(schema)] = self._components.add(fixed, self._linked(schema))
        call = self._linked(routes.CALL)
        call["properties"]["inputs"] = self._components.add(f"{owner}Arguments", self._any_of(calls, "output"))
        self._operation(_CLAIM, "tasks", name, owner, answer=self._components.add(f"{owner}Call", call))
        self._operation(_HEARTBEAT, "tasks", name, owner, answer=self._linked(routes.HEARTBEAT))
        result = self._any_of(calls, "input") if _has_body(calls) else None
        needs_result = not any(_takes_null(call["properties"]["input"]) for call in calls)
        self._operation(_RESULT, "tasks", name, owner, body=result, needs_body=needs_result)
        self._operation(_ERROR, "tasks", name, owner, body=self._linked(routes.TASK_ERROR))
        for failure in sorted(_failures_of(group) & self._contents.keys()):
            route = routes.REPORT_FAILURE._replace(path=routes.REPORT_FAILURE.path.replace("{failure}", quote(failure)))
            operation = _RouteOperation(
                route, f"report{{}}{identifier(failure)}", "End a call of {} with this business error"
            )
            content, needs_content = self._contents[failure]
            self._operation(operation, "tasks", name, owner, body=content, needs_body=needs_content)

    def _calls(self, owner: str, group: list[ListedSchema]) -> list[Schema]:
        texts = sorted({each.schema or _UNTYPED for each in group})
        calls = [json.loads(each, parse_constant=str) for each in texts]  # One NaN would make the document invalid.
        self._owned += [(owner, each) for each in calls]
        return calls

    def _any_of(self, calls: list[Schema], part: str) -> Schema:
        """Returns a schema that `finished` fills. Only then does it show which references mean the same type."""
        self._choices.append(({}, [each["properties"][part] for each in calls]))
        return self._choices[-1][0]

    def _operation(
        self,
        operation: _RouteOperation,
        tag: str,
        name: str = "",
        owner: str = "",
        *,
        body: Schema | None = None,
        needs_body: bool = True,
        answer: Schema | None = None,
    ) -> None:
        route = operation.route
        path, method = route.path.replace("{name}", quote(name, safe="") or "{name}"), route.method.lower()
        if method in self._paths[path]:
            return
        parameters = [_path_parameter(key) for key in re.findall(r"{(\w+)}", path)]
        parameters += [_parameter(key, "query", schema, key in route.required) for key, schema in route.query.items()]
        headers = [*map(identifier, route.headers), "Tenant"]
        responses = {str(status): _response(route, status, answer) for status in route.statuses}
        if route is routes.CLAIM_CALL:
            responses["204"]["description"] = "No call has come in time."
        self._paths[path][method] = {
            "operationId": self._ids.take(operation.id.format(owner)),
            "summary": operation.summary.format(name),
            "tags": [tag],
            "parameters": parameters + [{"$ref": f"#/components/parameters/{each}"} for each in headers],
            **({} if body is None else {"requestBody": {"required": needs_body, **_content(body)}}),
            "responses": responses | {"default": {"$ref": "#/components/responses/KonikError"}},
        }

    def adopt_classes(self) -> None:
        self._components.adopt(self._owned)
        self._owned = []

    def _add_files(self, file: Schema) -> None:
        for operation in _FILES:
            self._operation(operation, "files", answer=file)
            described = self._paths[operation.route.path][operation.route.method.lower()]
            if operation.route in routes.UPLOADS:
                described["requestBody"] = {"required": True, **_content(_BYTES, "application/octet-stream")}
            else:  # The file's first bytes decide its media type.
                headers = "Content-Disposition", "ETag", "Accept-Ranges"
                described["responses"]["200"] |= _content(_BYTES, "*/*") | _headers(*headers)
                described["responses"]["206"] |= _content(_BYTES, "*/*") | _headers(*headers, "Content-Range")

    def finished(self) -> Schema:
        for schema, choices in self._choices:
            distinct = list({json.dumps(each): each for each in choices}.values())
            schema.update({"anyOf": distinct} if distinct[1:] else distinct[0])
            schema.pop("title", None)
        for name, schema in self._components.schemas.items():
            if schema.get("properties", {}).get("content", {}).get("x-file"):
                self._add_files({"$ref": f"#/components/schemas/{name}"})
                break
        add_hints([*self._components.schemas.values(), *(each for each, _ in self._choices)], self._components)
        for error, names in self._errors:
            if known := {name: self._failures[name] for name in sorted(names & self._failures.keys())}:
                error["x-failures"] = known
        problem = _content(self._linked(routes.PROBLEM), routes.PROBLEM_JSON) | _headers(
            "Retry-After", "WWW-Authenticate", "Content-Range"
        )
        return {
            "openapi": "3.1.0",
            "info": {"title": "Konik", "version": "1"},
            "servers": [{"url": "/"}],
            "security": [{}, {"token": []}],
            "paths": dict(sorted(self._paths.items())),
            "components": {
                "schemas": dict(sorted(self._components.schemas.items())),
                "parameters": {
                    **{identifier(name): _parameter(name, "header", schema) for name, schema in routes.HEADERS.items()},
                    "Tenant": _parameter("tenantid", "header", _TENANT),
                },
                "responses": {"KonikError": {"description": "Problem details, as in RFC 9457.", **problem}},
                "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
            },
        }


def _failures_of(group: list[ListedSchema]) -> set[str]:
    return {name for each in group for name in each.failures}


def _has_body(calls: list[Schema]) -> bool:
    return any(each["properties"]["input"] != {"type": "null"} for each in calls)


def _takes_null(schema: Schema) -> bool:
    """Generated clients send no body for null, and refuse to do that if the body is required."""
    return not schema or "null" in schema.get("type", ()) or any(map(_takes_null, schema.get("anyOf", ())))


def _takes_no_fields(schema: Schema) -> bool:
    """An empty body of a start or an answer is an empty object."""
    return "properties" in schema and not schema.get("required")


def _path_parameter(name: str) -> Schema:
    return _parameter(name, "path", {"type": "string", "minLength": 1, **_PATH_PARAMETERS.get(name, {})}, True)


def _parameter(name: str, place: str, schema: Schema, is_required: bool = False) -> Schema:
    rest = dict(schema)
    described = {"description": rest.pop("description")} if "description" in rest else {}
    return {"name": name, "in": place, "required": is_required, **described, "schema": rest}


def _content(schema: Schema, media_type: str = routes.JSON) -> Schema:
    return {"content": {media_type: {"schema": schema}}}


def _headers(*names: str) -> Schema:
    return {"headers": {name: {"description": _RESPONSE_HEADERS[name], "schema": {"type": "string"}} for name in names}}


def _response(route: JsonRoute, status: int, answer: Schema | None) -> Schema:
    content = {} if status == 204 or answer is None else _content(answer)
    return {"description": _STATUSES[status], **(_headers("Location") if 202 in route.statuses else {}), **content}
