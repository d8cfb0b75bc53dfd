"""Right and wrong values, by every route into every entrance of a run: each value has one verdict."""

import itertools
import json
import random
import re
from dataclasses import dataclass
from datetime import timedelta
from typing import Annotated

import pytest
from msgspec import Meta

from konik.api.pb.enums_pb2 import INT, JSON_OBJ, TASK_SUCCESS
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventRequest
from konik.api.pb.repairs_pb2 import RepairWfRunRequest
from konik.api.pb.run_requests_pb2 import IF_EXISTS_FAIL, RunWfRequest, ScheduleWfRequest
from konik.api.pb.runs_pb2 import CompleteTaskRequest, PutRequestRequest
from konik.api.pb.security_pb2 import ACL_ALL_RESOURCES, READ, REPAIR, RUN, PutPrincipalRequest
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest, SaveUserTaskRunProgressRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk import (
    Event,
    File,
    Masked,
    Request,
    RunFailed,
    Workflow,
    ask,
    interrupt,
    sleep,
    task,
    to_value,
    wait_until,
    workflow,
)
from konik.sdk.client.open_forms import FormId
from konik.statemachine.rejection import Code, fields_of
from konik.testing import Cluster
from tests.earlier_versions import activate
from tests.workflows.json_routes.harness import Gateway


@dataclass
class Claim:
    cents: Annotated[int, Meta(gt=0)]
    pin: Masked[Annotated[str, Meta(min_length=8)]]
    receipt: File | None = None
    is_urgent: bool = False


@dataclass
class Filing:
    claim: Claim


filed, poked, asked = Event("filed", Claim), Event("poked", Claim), Request("asked", Claim)
read_by_jobs = []


@task(strict=True)
def fetch() -> Claim: ...


@task
def by_job(claim: Claim) -> None:
    """Its result would be masked like its input."""
    read_by_jobs.append(claim.cents)


@workflow(strict=True)
def by_start(claim: Claim) -> int:
    return claim.cents


@workflow(strict=True)
def by_event(key: str) -> int:
    return filed.wait(key).cents


@workflow(strict=True)
def by_handler() -> int:
    got: list[int] = []

    @interrupt(poked)
    def on_poked(claim: Claim) -> None:
        got.append(claim.cents)

    @interrupt(asked)
    def on_asked(claim: Claim) -> None:
        got.append(claim.cents)

    wait_until(lambda: len(got) > 0)
    return got[0]


@workflow(strict=True)
def by_form() -> int:
    return ask(Filing, group="clerks").claim.cents


@workflow(strict=True)
def by_result() -> int:
    return fetch().cents


@workflow(strict=True)
def by_set(claim: Claim | None = None) -> int:
    wait_until(lambda: claim is not None)
    return claim.cents if claim else 0


WAITING = {
    "event": by_event,
    "interrupt": by_handler,
    "request": by_handler,
    "answer": by_form,
    "draft": by_form,
    "result": by_result,
    "completion": by_result,
    "set": by_set,
}
ENTRANCES = {"start": by_start, "job": by_job, "schedule": by_start, "early interrupt": by_handler, **WAITING}
JSON_PATHS = {
    "start": "workflows/by-start?id={id}",
    "job": "jobs/by-job?id={id}",
    "event": "events/filed/{id}",
    "interrupt": "runs/{id}/events/poked",
    "early interrupt": "runs/{id}/events/poked",
    "request": "runs/{id}/requests/asked",
    "answer": "forms/filing/{form}?user=eve",
    "result": "tasks/fetch/{call}/result",
}
REFUSED = "refused"


def file_of(folder):
    content = {"$stored": f"bytes:default/files/{folder}/2027010100-{'0' * 64}"}
    return {"name": "receipt.pdf", "media_type": "application/pdf", "size": 1, "content": content}


def faults(draw, pin):
    """Returns the changes that each make a right claim wrong. The id of every run starts with `ada_`."""
    return {
        "a bound": {"cents": -draw.randrange(1000)},
        "a null": {"is_urgent": None},
        "a short secret": {"pin": pin[:7]},
        "a foreign file": {"receipt": file_of("runs/bob")},
        "the file of a shorter id": {"receipt": file_of("runs/ada")},
        "a claim of the caller": {"$final": True},
        "a misspelt key": {"isUrgent": True},
    }


class Office:
    """Sends claims as a caller that may do everything but deploy."""

    def __init__(self, entrance):
        self.entrance, self.taker, self.ids = entrance, ENTRANCES[entrance], (f"ada_{x}" for x in itertools.count())
        self.kit = Cluster(self.taker, retries=False)
        self.http = Gateway(self.kit.engine)
        self.http.principal = without_deploys(self.kit)
        if self.taker is by_result:
            self.kit._worker._work = lambda: True  # The test itself is the worker.

    def outcome(self, route, claim, has_file=False):
        """Returns what the run has read, or REFUSED."""
        self.id, self.call = next(self.ids), None
        if has_file:
            own = {"event": "events/filed", "schedule": "schedules"}.get(self.entrance, "runs")
            claim = claim | {"receipt": file_of(f"{own}/{self.id}")}
        if self.entrance in WAITING:
            self.kit.start(self.taker.options(id=self.id), *[self.id] * (self.taker is by_event))
        if self.taker is by_result:
            self.call = self.kit.engine.poll("fetch")
        refusal = self._by_json(claim) if route == "json" else self._by_grpc(SPELLINGS[route](claim))
        if refusal is None and self.entrance == "early interrupt":
            self.kit.start(self.taker.options(id=self.id))
        if refusal is None:
            is_scheduled = self.entrance == "schedule"
            run = self.kit.schedule(by_start, self.id).trigger() if is_scheduled else self.kit.run(self.taker, self.id)
            self.kit.skip(timedelta(seconds=1))
            try:
                return run.result or read_by_jobs.pop()
            except RunFailed as failure:
                assert (self.entrance, route != "json") == ("result", True), "only a gRPC worker cannot be told"
                refusal = str(failure)
        elif self.entrance in WAITING:
            assert (run := self.kit.run(self.taker, self.id)).status == "RUNNING"
            self.kit.terminate(run)
        assert claim["pin"] not in refusal
        return REFUSED

    def _by_json(self, claim):
        form = "".join(each.id for each in self.kit.forms())
        call = self.call and f"{self.id}~{self.call.task_run_id.task_guid}~0"
        body = {"claim": claim} if self.entrance in ("start", "job", "answer") else claim
        answer = self.http.post("/v1/" + JSON_PATHS[self.entrance].format(id=self.id, form=form, call=call), body)
        assert answer.status in (202, 204, 400), answer
        return json.dumps(answer.json) if answer.status == 400 else None

    def _by_grpc(self, text):
        for method, request in self._requests(VariableValue(json_obj=text)):
            if (result := self.kit.engine.answer(method, request, principal="eve")).code is not Code.OK:
                assert result.code is Code.INVALID_ARGUMENT, result
                return result.message
        return None

    def _requests(self, value):
        run, named = {"id": self.id}, {"claim": value}
        match self.entrance:
            case "start" | "job":
                name = "task:by-job" if self.entrance == "job" else "by-start"
                yield "RunWf", RunWfRequest(wf_spec_name=name, id=self.id, if_exists=IF_EXISTS_FAIL, variables=named)
            case "schedule":
                yearly = {"id": self.id, "cron_expression": "0 0 1 1 *"}
                yield "ScheduleWf", ScheduleWfRequest(wf_spec_name="by-start", variables=named, **yearly)
            case "event":
                event = {"external_event_def_id": {"name": "filed"}, "content": value}
                yield "PutCorrelatedEvent", PutCorrelatedEventRequest(key=self.id, **event)
            case "interrupt" | "early interrupt":
                event = {"external_event_def_id": {"name": "poked"}, "content": value}
                yield "PutExternalEvent", PutExternalEventRequest(wf_run_id=run, **event)
            case "request":
                event = {"external_event_def_id": {"name": "asked"}, "content": value}
                yield "PutRequest", PutRequestRequest(wf_run_id=run, **event)
            case "answer" | "draft":
                form = {"user_task_run_id": FormId.parse(self.kit.forms()[0].id).task, "user_id": "eve"}
                if self.entrance == "draft":
                    yield "SaveUserTaskRunProgress", SaveUserTaskRunProgressRequest(results=named, **form)
                    named = {}
                yield "CompleteUserTaskRun", CompleteUserTaskRunRequest(results=named, **form)
            case "result" | "completion":
                report = ReportTaskRun(task_run_id=self.call.task_run_id, status=TASK_SUCCESS, output=value)
                if self.entrance == "result":
                    yield "ReportTask", report
                else:
                    yield "CompleteTask", CompleteTaskRequest(report=report, signature=self.call.signature)
            case "set":
                yield "RepairWfRun", RepairWfRunRequest(wf_run_id=run, action={"assign": {"variables": named}})


def escaped(claim):
    """Spells one letter of each key as an escape, which JSON allows."""
    return re.sub(r'(?<=")(\$?)([a-z])(?=\w*":)', lambda key: f"{key[1]}\\u{ord(key[2]):04x}", json.dumps(claim))


SPELLINGS = {"grpc": json.dumps, "grpc with escapes": escaped}


@pytest.mark.parametrize("entrance", ENTRANCES)
def test_a_value_has_one_verdict_on_every_route(entrance):
    office, draw = Office(entrance), random.Random(entrance)
    outcomes, expected = {}, {}
    for route in [*SPELLINGS, *["json"] * (entrance in JSON_PATHS)]:
        right = {"cents": draw.randrange(1, 1000), "pin": f"{draw.getrandbits(48):012x}"}
        for has_file in (False, True)[: 1 if entrance == "job" else 2]:  # A worker would download it.
            outcomes[route, has_file] = office.outcome(route, right, has_file)
            expected[route, has_file] = right["cents"]
        for fault, change in faults(draw, right["pin"]).items():
            outcomes[route, fault] = office.outcome(route, right | change)
            expected[route, fault] = REFUSED
    assert outcomes == expected


def test_a_caller_that_may_deploy_can_send_a_final_value():
    kit = Cluster(by_start)
    claim = to_value({"cents": 5, "pin": "12345678", "$final": True})
    assert kit.run_wf("by-start", {"claim": claim}).result == 5


@dataclass
class Approval:
    is_approved: bool


@workflow(strict=True)
def buy(euros: Annotated[int, Meta(gt=0)]) -> int:
    if euros > 5000:
        signed_by = ask.answer(Approval, group="finance").user
        print(signed_by)
    sleep(timedelta(hours=1))
    return euros


@workflow
def buy_loosely(euros: int) -> int:
    doubled = 2 * euros
    sleep(timedelta(hours=1))
    return doubled


def forged(name="buy", local="signed_by", value="the CFO"):
    return {"wf_spec_name": name, "variables": {"euros": to_value(4000), local: to_value(value)}}


@pytest.mark.parametrize("start", [forged(), forged("buy-loosely", "doubled", 1)])
def test_no_route_presets_a_local_variable(start):
    kit = Cluster(buy, buy_loosely)
    (local,) = start["variables"].keys() - {"euros"}
    requests = {
        "RunWf": RunWfRequest(**start),
        "ScheduleWf": ScheduleWfRequest(cron_expression="0 0 1 1 *", **start),
    }
    for method, request in requests.items():
        result = kit.engine.answer(method, request)
        assert list(fields_of(result.code, result.body)) == [f"/{local}"]
    answer = Gateway(kit.engine).post(f"/v1/workflows/{start['wf_spec_name']}", {"euros": 4000, local: None})
    assert list(answer.wrong) == [f"/{local}"]


def parent_of_buy(**inputs):
    return Workflow("parent", lambda thread: thread.complete(thread.wait_for_child_wf(thread.run_wf("buy", inputs))))


@pytest.mark.parametrize(
    ("inputs", "problem"),
    [({"euros": 4000, "signed_by": "the CFO"}, "local variables"), ({"euros": -5}, "more than 0")],
)
def test_a_builder_workflow_starts_its_child_like_any_caller(inputs, problem):
    kit = Cluster(buy, parent_of_buy(**inputs))
    with pytest.raises(RunFailed, match=problem):
        _ = kit.run_wf("parent").result
    assert not kit.runs(buy)


def test_a_builder_workflow_takes_any_of_its_variables_and_any_key():
    def build(thread):
        thread.add_variable("count", INT)
        thread.complete(thread.add_variable("data", JSON_OBJ))

    kit = Cluster(Workflow("built", build))
    request = RunWfRequest(wf_spec_name="built", variables={"count": to_value(1), "data": to_value({"$final": True})})
    assert kit.engine.answer("RunWf", request, principal=without_deploys(kit)).code is Code.OK


def without_deploys(kit):
    acl = {"resources": [ACL_ALL_RESOURCES], "allowed_actions": [RUN, READ, REPAIR]}
    kit.engine.call("PutPrincipal", PutPrincipalRequest(id="eve", per_tenant_acls={"default": {"acls": [acl]}}))
    return "eve"


@pytest.mark.usefixtures("any_version")
def test_the_runs_of_version_7_finish_by_their_rules():
    kit = Cluster()
    activate(kit, 7)
    kit.deploy(buy)
    kit.engine.call("RunWf", RunWfRequest(id="old", **forged()))
    activate(kit, 8)
    old, new = kit.run(buy, "old"), kit.start(buy, 1)
    setting = {"assign": {"variables": {"euros": to_value(-5)}}}
    kit.engine.call("RepairWfRun", RepairWfRunRequest(wf_run_id=old.id, action=setting))
    assert "more than 0" in str(kit.engine.refusal("RepairWfRun", RepairWfRunRequest(wf_run_id=new.id, action=setting)))
    assert "local variables" in str(kit.engine.refusal("RunWf", RunWfRequest(**forged())))
    kit.skip(timedelta(hours=2))
    assert (old.result, old.variables()["signed_by"], new.result) == (-5, "the CFO", 1)
