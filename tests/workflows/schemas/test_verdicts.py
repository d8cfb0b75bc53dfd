"""Each kind of rule, by each route, for each receiver: the class's verdict."""

import json
from dataclasses import dataclass, field, make_dataclass
from datetime import timedelta
from decimal import Decimal
from itertools import product
from typing import Annotated
from uuid import UUID, uuid4

import msgspec
import pytest
from google.protobuf.empty_pb2 import Empty
from msgspec import Meta
from pydantic import (
    AfterValidator,
    AliasChoices,
    AliasPath,
    BaseModel,
    ConfigDict,
    Field,
    StringConstraints,
    TypeAdapter,
    create_model,
    field_validator,
    model_validator,
)
from pydantic.dataclasses import dataclass as pydantic_dataclass

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest, ScheduleWfRequest
from konik.api.pb.runs_pb2 import PutRequestRequest
from konik.api.pb.schemas_pb2 import CheckEventRequest
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk import Event, KonikError, Request, ask, interrupt, task, wait_until, workflow
from konik.sdk.cli.commands.start import request_of
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.inputs import event_content
from konik.sdk.client.deployment import jobs
from konik.sdk.client.open_forms import FormId
from konik.sdk.client.standalone import register
from konik.sdk.values.conversion import to_value
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.workflows.json_routes.harness import Gateway
from tests.workflows.schemas.validated_types import Booking, Bounded, Period

REFUSED = "refused"


@dataclass
class Plain:
    count: int
    share: float = 0.5


@dataclass
class Patterned:
    code: Annotated[str, Meta(pattern="^[A-Z]+$")]


@dataclass
class Drawn:
    count: int
    id: UUID = field(default_factory=uuid4)


class Model(BaseModel):
    count: int = Field(ge=0)


class Closed(BaseModel):
    model_config = ConfigDict(extra="forbid")
    is_dry_run: bool = False


class Aliased(BaseModel):
    model_config = ConfigDict(extra="forbid")
    is_trial: bool = Field(False, validation_alias="dryRun")
    limit: int = Field(1, ge=0, validation_alias=AliasChoices("max", AliasPath("limits", 0)))


class Camel(BaseModel):
    total_cents: Decimal = Field(alias="totalCents", gt=0)


class Either(Camel):
    model_config = ConfigDict(populate_by_name=True)


class Renamed(msgspec.Struct, rename="camel"):
    total_cents: int


class Trimmed(BaseModel):
    model_config = ConfigDict(str_strip_whitespace=True)
    name: str


RULES = {
    "fits": (Plain, {"count": 2, "share": 1.5}),
    "default": (Plain, {"count": 2}),
    "factory": (Drawn, {"count": 2}),
    "type": (Plain, {"count": "many"}),
    "none": (Plain, {"count": None}),
    "nan": (Plain, {"count": 2, "share": {"$float": "nan"}}),
    "2.0": (Model, {"count": 2.0}),
    "Meta": (Bounded, {"count": -1}),
    "pydantic bound": (Model, {"count": -1}),
    "tag": (Booking, {"movement": {"kind": "refund", "cents": 5}}),
    "no tag": (Booking, {"movement": {"cents": 5}}),
    "extra": (Closed, {"dry_run": True}),
    "validator": (Period, {"start": 2, "end": 1}),
    "alias": (Aliased, {"dryRun": True, "limits": [7]}),
    "bound of an alias": (Aliased, {"max": -1}),
    "key": (Camel, {"totalCents": "1.50"}),
    "name for an alias": (Camel, {"total_cents": "1.50"}),
    "name for a new name": (Renamed, {"total_cents": 5}),
    "populate_by_name": (Either, {"total_cents": "1.50"}),
    "bound of a name": (Either, {"total_cents": "-1"}),
    "unknown key": (Model, {"count": 2, "colour": "red"}),
    "setting": (Trimmed, {"name": " Ada "}),
    "pattern": (Patterned, {"code": "a"}),
}
ROUTES = {
    "workflow": ("sdk", "json", "command line", "console", "schedule", "backend"),
    "job": ("sdk", "json", "command line", "console", "backend"),
    "event": ("sdk", "json", "command line", "console", "backend"),
    "request": ("sdk", "json", "command line", "backend"),
    "form": ("sdk", "json", "command line", "console", "backend"),
}


def verdict(kind, document):
    try:
        return shown(kind.model_validate(document) if issubclass(kind, BaseModel) else msgspec.convert(document, kind))
    except ValueError:
        return REFUSED


def shown(value):
    return repr(Drawn(value.count, None) if isinstance(value, Drawn) else value)


def receiving(receiver, kind):
    """Returns the workflow or the job, which gives back what it has got."""
    event, request, attempts = Event("given", kind), Request("given", kind), []
    form = make_dataclass("Given", [("value", kind)])

    @task(name="takes", retries=1)
    def job(value: kind) -> kind:
        attempts.append(value)
        if len(attempts) % 2:
            raise ConnectionError
        return value

    def by_input(value: kind) -> kind:
        return value

    def by_event() -> kind:
        return event.wait("key")

    def by_request() -> kind:
        got: list[kind] = []

        @interrupt(request)
        def on_given(value: kind) -> None:
            got.append(value)

        wait_until(lambda: len(got) > 0)
        return got[0]

    def by_form() -> kind:
        return ask(form, group="clerks").value

    bodies = {"workflow": by_input, "event": by_event, "request": by_request, "form": by_form}
    taker = job if receiver == "job" else workflow(name="takes")(bodies[receiver])
    return taker, {"event": event, "request": request, "form": form}.get(receiver), attempts


class Cell:
    """Sends a document to one receiver. A refusal by the worker or the run counts as a refusal."""

    def __init__(self, receiver, kind):
        self.receiver, self.kind, self.count = receiver, kind, 0
        self.taker, self.subject, self.attempts = receiving(receiver, kind)
        self.kit = Cluster(retries=True)
        self.client, self.http, self.call = self.kit.sync_client(), Gateway(self.kit.engine), self.kit.engine.call
        self.name = "task:takes" if receiver == "job" else "takes"
        if receiver == "job":
            self.client.wait_for(jobs.plan(self.client.client, [self.taker], ()))
            self.client.wait_for(register(self.client.client, self.taker))
            self.kit.replace(self.taker, self.taker.function)
        else:
            self.kit.deploy(self.taker)

    def outcome(self, route, document):
        self.count += 1
        self.id = f"run-{self.count}"
        self.attempts.clear()
        if self.subject is not None:
            self.kit.start(self.taker.options(id=self.id))
        try:
            getattr(self, route.replace(" ", "_"))(document)
            for _ in ("attempt", "retry"):
                self.kit.skip(timedelta(seconds=9))
            run = self.kit.runs(self.taker)[0] if route == "schedule" else self.kit.run(self.taker, self.id)
            return shown(run.result)
        except KonikError, Refused, UsageError, ValueError:
            if self.subject is not None:
                self.kit.terminate(self.kit.run(self.taker, self.id))
            return REFUSED

    def sdk(self, document):
        document = {key: float("nan") if each == {"$float": "nan"} else each for key, each in document.items()}
        value = document if self.kind in (Camel, Either, Renamed) else self.kind(**document)
        match self.receiver:
            case "workflow" | "job":
                self.kit.start(self.taker.options(id=self.id), value)
            case "event":
                self.kit.send(self.subject, "key", value)
            case "request":
                self.kit.request(self.kit.run(self.taker, self.id), self.subject, value)
            case "form":
                self.kit.answer(self.subject(value))

    def json(self, document):
        path, body = {
            "workflow": (f"workflows/takes?id={self.id}", {"value": document}),
            "job": (f"jobs/takes?id={self.id}", {"value": document}),
            "event": ("events/given/key", document),
            "request": (f"runs/{self.id}/requests/given", document),
            "form": (f"forms/given/{''.join(each.id for each in self.kit.forms())}?user=ada", {"value": document}),
        }[self.receiver]
        if (status := self.http.post(f"/v1/{path}", body).status) >= 300:
            assert status == 400
            raise ValueError

    def command_line(self, document):
        client, text = self.client.client, json.dumps(document)
        if self.receiver == "form":
            self.client.answer(self.id, {"value": document}, user="ada", id=self.kit.forms()[0].id)
        elif self.subject is None:
            self._send(self.client.wait_for(request_of(client, self.name, [f"value={text}"])).variables["value"])
        else:
            self._send(to_value(self.client.wait_for(event_content(client, "given", text))))

    def console(self, document):
        value = VariableValue(json_obj=json.dumps(document))
        if self.receiver == "event":
            self.call("CheckEvent", CheckEventRequest(external_event_def_id={"name": "given"}, content=value), Empty)
        self._send(value, is_checked=True)

    def schedule(self, document):
        variables = {"value": VariableValue(json_obj=json.dumps(document))}
        request = ScheduleWfRequest(id="s", wf_spec_name="takes", variables=variables, cron_expression="0 0 1 1 *")
        self.call("ScheduleWf", request)
        self.kit.schedule(self.taker, "s").trigger()

    def backend(self, document):
        self._send(VariableValue(json_obj=json.dumps(document)))

    def _send(self, value, is_checked=False):
        event = {"external_event_def_id": {"name": "given"}, "content": value}
        match self.receiver:
            case "workflow" | "job":
                self.call("RunWf", RunWfRequest(wf_spec_name=self.name, id=self.id, variables={"value": value}))
            case "event":
                self.call("PutCorrelatedEvent", PutCorrelatedEventRequest(key="key", **event))
            case "request":
                self.call("PutRequest", PutRequestRequest(wf_run_id={"id": self.id}, **event))
            case "form":
                id = FormId.parse(self.kit.forms()[0].id).task
                answer = {"results": {"value": value}, "user_id": "ada", "check_constraints": is_checked}
                self.call("CompleteUserTaskRun", CompleteUserTaskRunRequest(user_task_run_id=id, **answer))


@pytest.mark.parametrize(
    "receiver", [pytest.param(each, marks=[pytest.mark.slow] * (each != "workflow")) for each in ROUTES]
)
@pytest.mark.parametrize("rule", RULES)
def test_every_route_has_the_verdict_of_the_class(rule, receiver):
    kind, document = RULES[rule]
    cell = Cell(receiver, kind)
    expected = verdict(kind, document)
    outcomes = {route: cell.outcome(route, document) for route in ROUTES[receiver]}
    different = {route: each for route, each in outcomes.items() if each != expected}
    if rule == "unknown key" and receiver in ("workflow", "job"):  # A person has probably mistyped it.
        assert different.pop("command line") == REFUSED
    assert not different, f"{expected} is expected"
    if receiver == "job" and rule == "factory":
        assert cell.attempts[0].id == cell.attempts[1].id


Code = Annotated[str, StringConstraints(strip_whitespace=True, min_length=2, max_length=3)]
Short = Annotated[str, Field(min_length=2, max_length=3)]
STRIPPING = ConfigDict(str_strip_whitespace=True)


def model(annotation, config=None, **validators):
    return create_model("Named", __config__=config, __validators__=validators, name=(annotation, ...))


def stripped(document):
    return {"name": document["name"].strip()} if isinstance(document, dict) else document


@pydantic_dataclass(config=STRIPPING)
class Stripping:
    name: Short


CHANGING = {
    "constraint": model(Code),
    "setting": model(Short, STRIPPING),
    "settings": model(str, ConfigDict(str_strip_whitespace=True, str_min_length=2, str_max_length=3)),
    "setting of a dataclass": Stripping,
    "earlier validator": model(Annotated[str, AfterValidator(str.strip), Field(min_length=2, max_length=3)]),
    "field validator": model(Short, strip=field_validator("name", mode="before")(lambda text: text.strip())),
    "model validator": model(Short, strip=model_validator(mode="before")(staticmethod(stripped))),
    "dataclass": make_dataclass("Named", [("name", Code)]),
}
TEXTS = ("   ", " a ", "  abc  ", "abcd", "AB", "ab")


def is_valid(annotation, value):
    try:
        TypeAdapter(annotation).validate_python(value)
    except ValueError:
        return False
    return True


@pytest.mark.parametrize("rule", CHANGING)
def test_a_constraint_of_a_field_judges_the_changed_string(rule):
    cell = Cell("workflow", CHANGING[rule])
    for text, route in product(TEXTS, ("sdk", "json")):
        assert (cell.outcome(route, {"name": text}) != REFUSED) == is_valid(cell.kind, {"name": text}), (text, route)


@pytest.mark.parametrize(
    "annotation",
    [
        Code,
        Annotated[str, Field(max_length=3), StringConstraints(strip_whitespace=True, pattern="^[a-z]+$")],
        Annotated[str, StringConstraints(to_lower=True, pattern="^[a-z]+$")],
        Annotated[str, AfterValidator(str.strip), Field(min_length=2)],
    ],
)
def test_a_constraint_outside_a_class_judges_the_changed_string(annotation):
    cell = Cell("workflow", annotation)
    for text in TEXTS:
        expected = repr(text) if is_valid(annotation, text) else REFUSED
        assert cell.outcome("json", text) == expected
        if expected == REFUSED:
            with pytest.raises(KonikError):
                cell.kit.start(cell.taker, text)
        else:
            assert cell.kit.start(cell.taker, text).result == text
