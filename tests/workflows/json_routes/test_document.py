"""Each operation of the OpenAPI document agrees with its handler, in its parameters, headers, body and responses."""

import json
import re
from dataclasses import dataclass
from datetime import timedelta
from fnmatch import fnmatch
from itertools import count
from types import SimpleNamespace
from typing import Any
from urllib.parse import quote, urlencode

import pytest
from jsonschema import Draft202012Validator

from konik.api.pb.task_requests_pb2 import PollTaskResponse
from konik.api.programs import http_routes
from konik.sdk import Event, Failure, File, Request, ask, configure_values, interrupt, parallel, task, workflow
from konik.statemachine.runs import ids
from konik.testing import Cluster
from konik.testing.signatures import withdraw_tickets
from tests.security.principals import grant
from tests.workflows.json_routes.harness import Gateway

PNG = b"\x89PNG\r\n\x1a\n..."
paid = Event("paid", int)
noted = Event("noted", str | None)
doubled = Request("doubled", int, reply=int)


@dataclass
class Review:
    grade: int
    scan: File | None = None


@dataclass
class Remark:
    text: str = ""


class TooHeavy(Failure):
    content: int


class NoRoute(Failure):
    pass


@task(timeout=timedelta(hours=1))
def weigh(grams: int, label: File | None) -> int: ...


@task
def greet(name: str = "Ada") -> str:
    return name


@workflow
def case(key: str, photo: File | None = None) -> int:
    @interrupt(doubled)
    def on_doubled(number: int) -> int:
        return 2 * number

    with parallel():
        ask(Review, group="board", show=photo)
        ask(Remark, group="board")
    note = noted.wait(key)
    return paid.wait(key) if note else 0


@workflow
def ship(label: File | None = None) -> int:
    return weigh(1, label)


BODIES: dict[str, Any] = {
    "abortRun": {"reason": "a duplicate"},
    "answerRemarkForm": {"text": "fine"},
    "answerReviewForm": {"grade": 1},
    "claimWeighCall": None,
    "getCallFile": None,
    "getCaseRun": None,
    "getDoubledRequestReply": None,
    "getFormFile": None,
    "getGreetJobRun": None,
    "getRemarkForm": None,
    "getReviewForm": None,
    "getRun": None,
    "getRunFile": None,
    "getShipRun": None,
    "listForms": None,
    "listRuns": None,
    "reportWeighError": {"message": "no scale"},
    "reportWeighNoRoute": "closed",
    "reportWeighResult": 1,
    "reportWeighTooHeavy": 1,
    "sendDoubledRequest": 1,
    "sendNotedEvent": "a",
    "sendNotedEventByKey": "a",
    "sendPaidEvent": 1,
    "sendPaidEventByKey": 1,
    "sendWeighHeartbeat": None,
    "startCase": {"key": "a"},
    "startGreetJob": {"name": "Bob"},
    "startShip": {},
    "uploadForCall": PNG,
    "uploadForForm": PNG,
    "uploadForStart": PNG,
}
"""A fitting body for each operation. None means that it has no body."""


class Polls:
    """Stands in for a worker's stream. It has a call at once."""

    ended = False

    def __init__(self, engine, wake):
        self.engine = engine
        self.wake = wake

    def ask(self, poll):
        self.wake()

    def take(self):
        since = len(self.engine.deliveries)
        self.engine.offer("weigh", is_leased=True)
        response = PollTaskResponse(result=self.engine.delivered(since))
        return SimpleNamespace(response=response.SerializeToString, timeout_s=3600)

    def written(self, assigned):
        pass

    def close(self):
        pass


class Node(Gateway):
    """Sends each operation to a run, a form or a call of its own, and checks each response against the document."""

    def __init__(self, folder):
        self.kit = Cluster(case, ship, retries=True)
        super().__init__(self.kit.engine, files=folder)
        self.kit.sync_client().start(greet)
        self.kit._worker._work = lambda: True  # The test itself is the worker.
        withdraw_tickets(self.kit.engine, "weigh")
        self.tasks = SimpleNamespace(open=lambda tenant, wake: Polls(self.kit.engine, wake))
        self.numbers = count()
        self.has_keyed_command = False
        self.document = self.get("/openapi.json").json
        self.operations = {
            operation["operationId"]: operation | {"method": method.upper(), "path": path}
            for path, methods in self.document["paths"].items()
            for method, operation in methods.items()
        }

    admit = Gateway.admit_at_home

    async def command(self, call, raw, seconds):
        self.has_keyed_command |= call.client_id is not None and call.method != "RegisterTaskWorker"
        return await super().command(call, raw, seconds)

    def resolved(self, part):
        *_, section, name = part.get("$ref", "/").split("/")
        return self.document["components"][section][name] if name else part

    def parameters(self, id, place):
        every = map(self.resolved, self.operations[id]["parameters"])
        return {parameter["name"]: parameter for parameter in every if parameter["in"] == place}

    def target(self, id):
        path, run = self.operations[id]["path"], f"run-{next(self.numbers)}"
        values = {"id": run, "key": run, "name": "review" if "/forms/" in path else "case"}
        if re.search("/tasks/|/ship/", path):
            label = self.post(f"/v1/workflows/ship/{run}/files?filename=a.png", PNG, content_type="image/png").json
            self.post(f"/v1/workflows/ship?id={run}", {"label": label})
            values |= {"name": "weigh", "file": label["content"]["$stored"].rpartition("/")[2]}
            if "/tasks/" in path and "{id}" in path:
                values["id"] = self.post("/v1/tasks/weigh/claim").json["id"]
        elif "/greet/" in path:
            self.post(f"/v1/jobs/greet?id={run}")
        elif "{" in path:
            photo = self.post(f"/v1/workflows/case/{run}/files?filename=a.png", PNG, content_type="image/png").json
            self.post(f"/v1/workflows/case?id={run}", {"key": run, "photo": photo})
            values["file"] = photo["content"]["$stored"].rpartition("/")[2]
            values["request"] = self.post(f"/v1/runs/{run}/requests/doubled", 1).json["id"]
            if "/forms/" in path:
                forms = self.get(f"/v1/forms?limit=1000&name={'remark' if 'remark' in path else 'review'}").json
                values["id"] = next(form["id"] for form in forms["forms"] if form["run"] == run)
        return path.format_map({name: quote(value, safe="") for name, value in values.items()})

    def send(self, id, query=(), *, without=None, **headers):
        """Adds the body and the required parameters, except the one that `without` names."""
        operation, target = self.operations[id], self.target(id)
        required = [name for name, parameter in self.parameters(id, "query").items() if parameter["required"]]
        given = {name: "a" for name in required if name != without} | dict(query)
        body = b""
        if "requestBody" in operation and without != "body":
            headers["content_type"] = next(iter(operation["requestBody"]["content"]))
            body = BODIES[id] if isinstance(BODIES[id], bytes) else json.dumps(BODIES[id]).encode()
        self.has_keyed_command = False
        answer = self.request(operation["method"], f"{target}?{urlencode(given)}", body, headers)
        self.check(operation, answer)
        return answer

    def check(self, operation, answer):
        responses = operation["responses"]
        described = self.resolved(responses[str(answer.status) if answer.status < 400 else "default"])
        general = {"cache-control", "content-length", "content-security-policy", "content-type"}
        special = answer.headers.keys() - general - {"x-content-type-options"}
        assert special <= {name.lower() for name in described.get("headers", ())}
        assert ("content" in described) == ("content-type" in answer.headers)
        for media_type, content in described.get("content", {}).items():
            assert fnmatch(answer.headers["content-type"], media_type)
            if answer.json is not None:
                self.validator(content["schema"]).validate(answer.json)

    def validator(self, schema):
        return Draft202012Validator(schema | {"components": self.document["components"]})


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    configure_values(objects=(folder := tmp_path_factory.mktemp("objects")))
    yield folder
    configure_values()


@pytest.fixture(scope="module")
def node(folder):
    return Node(folder)


def test_every_route_has_an_operation_here(node):
    assert node.operations.keys() == BODIES.keys()
    for route in vars(http_routes).values():
        if isinstance(route, http_routes.JsonRoute):
            path = re.sub(r"{\w+}", "[^/]+", route.path)
            assert any(x["method"] == route.method and re.fullmatch(path, x["path"]) for x in node.operations.values())


@pytest.mark.parametrize("id", BODIES)
def test_an_operation_needs_exactly_what_the_document_requires(node, id):
    assert node.send(id).status < 300
    for name, parameter in node.parameters(id, "query").items():
        if parameter["required"]:
            assert node.send(id, without=name).status == 400
    assert ((body := node.operations[id].get("requestBody")) is None) == (BODIES[id] is None)
    if body is not None and http_routes.JSON in body["content"]:
        node.validator(body["content"][http_routes.JSON]["schema"]).validate(BODIES[id])
        assert (node.send(id, without="body").status == 400) == body["required"]


@pytest.mark.parametrize("id", BODIES)
def test_an_operation_has_an_idempotency_key_only_if_its_command_gets_it(node, id):
    is_offered = http_routes.IDEMPOTENCY_KEY in node.parameters(id, "header")
    assert node.send(id, idempotency_key=id).status < 300
    assert node.has_keyed_command == is_offered


@pytest.mark.parametrize("id", ["getRunFile", "getFormFile", "getCallFile"])
def test_a_download_takes_the_headers_of_a_range(node, id):
    assert node.parameters(id, "header").keys() >= {"Range", "If-Range"}
    assert [node.send(id, range=header).status for header in ("bytes=1-", "bytes=99-")] == [206, 416]


def limits_of(schema):
    """Returns values on both sides of each limit."""
    values = [*schema.get("enum", ())]
    for keyword, step in ("minimum", -1), ("maximum", 1):
        values += [schema[keyword], schema[keyword] + step] if keyword in schema else []
    for keyword, step in ("minLength", -1), ("maxLength", 1):
        values += ["x" * schema[keyword], "x" * (schema[keyword] + step)] if keyword in schema else []
    return values + ([True, "yes"] if schema["type"] == "boolean" else ["a b"])


@pytest.mark.parametrize("id", ["startShip", "getRun", "listForms", "sendPaidEvent", "claimWeighCall", "uploadForForm"])
def test_a_parameter_is_refused_only_if_it_does_not_fit_its_schema(node, id):
    for name, parameter in node.parameters(id, "query").items():
        for value in limits_of(parameter["schema"]):
            is_refused = node.send(id, {name: value}).status == 400
            assert is_refused != Draft202012Validator(parameter["schema"]).is_valid(value), (name, value)


def test_the_schema_of_a_run_id_is_the_rule_of_the_start():
    validator = Draft202012Validator(http_routes.START_WORKFLOW.query["id"])
    for id in ("", "..", "a" * 200, "a" * 201, *(f"{chr(code)}a" for code in range(256))):
        assert validator.is_valid(id) == ids.is_valid(id)


def test_a_result_has_its_location(node):
    assert node.send("sendDoubledRequest", {"wait": 1}).status == 200


def test_a_caller_that_cannot_wait_is_promised_no_result(kit, http):
    kit.deploy(ship)
    grant(kit, "ann", "RUN", "ACL_WORKFLOW")
    http.principal = "ann"
    assert list(http.get("/openapi.json").json["paths"]["/v1/workflows/ship"]["post"]["responses"]) == [
        "202",
        "default",
    ]
