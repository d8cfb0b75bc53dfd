"""By each route, generated classes and JSON get the verdict and the value that pydantic or msgspec gives them."""

import json
from datetime import timedelta

import pytest

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.repairs_pb2 import RepairWfRunRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest, ScheduleWfRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_worker
from konik.statemachine.rejection import Code, fields_of
from konik.testing import Cluster
from tests.unit.values.generated_classes import load
from tests.workflows.json_routes.harness import Gateway

WORKFLOWS = """
from konik.sdk import Event, Request, Webhook, interrupt, task, workflow

received = []
sent, poked, asked, woken = Event("sent", Subject), Event("poked", Subject), Request("asked", Subject), Event("woken")
hook = Webhook("hook", sent, signature="standard", key="key", content="data")


@task
def take(value: Subject) -> None:
    received.append(value)


@workflow
def by_input(value: Subject) -> None:
    take(value)


@workflow
def by_event(key: str) -> None:
    take(sent.wait(key))


@workflow
def by_handler() -> None:
    @interrupt(poked)
    def on_poked(value: Subject) -> None:
        take(value)

    @interrupt(asked)
    def on_asked(value: Subject) -> None:
        take(value)

    woken.wait("never")


@workflow
def by_variable(key: str, value: Subject | None = None) -> None:
    woken.wait(key)
    if value is not None:
        take(value)
"""


class Routes:
    """Each route sends a JSON text, and returns whether it was accepted."""

    def __init__(self, module):
        self.module = module
        self.kit = Cluster(module.by_input, module.by_event, module.by_handler, module.by_variable, retries=False)
        run_blocking(register_worker(self.kit.client(), [module.take]))
        self.http = Gateway(self.kit.engine)
        self.handlers = self.kit.start(module.by_handler).id.id
        self.keys = map(str, range(1_000_000))

    def posted(self, target, body):
        answer = self.http.post(target, body.encode())
        assert answer.status < 300 or answer.wrong
        return answer.status < 300

    def called(self, method, request):
        result = self.kit.engine.answer(method, request)
        assert result.code is Code.OK or fields_of(result.code, result.body), result.message
        return result.code is Code.OK

    def waiting(self, flow):
        return (key := next(self.keys)), self.kit.start(flow, key)

    def json_start(self, text):
        return self.posted("/v1/workflows/by-input", f'{{"value": {text}}}')

    def json_job(self, text):
        return self.posted("/v1/jobs/take", f'{{"value": {text}}}')

    def json_event(self, text):
        return self.posted(f"/v1/events/sent/{self.waiting(self.module.by_event)[0]}", text)

    def json_interrupt(self, text):
        return self.posted(f"/v1/runs/{self.handlers}/events/poked", text)

    def json_request(self, text):
        return self.posted(f"/v1/runs/{self.handlers}/requests/asked", text)

    def grpc_start(self, text):
        return self.called("RunWf", RunWfRequest(wf_spec_name="by-input", variables={"value": {"json_obj": text}}))

    def grpc_event(self, text):
        key, _ = self.waiting(self.module.by_event)
        event = PutCorrelatedEventRequest(key=key, external_event_def_id={"name": "sent"}, content={"json_obj": text})
        return self.called("PutCorrelatedEvent", event)

    def grpc_schedule(self, text):
        variables = {"value": VariableValue(json_obj=text)}
        schedule = ScheduleWfRequest(id="s", wf_spec_name="by-input", interval_seconds=3600, options={})
        schedule.MergeFrom(ScheduleWfRequest(variables=variables))
        if is_accepted := self.called("ScheduleWf", schedule):
            self.kit.skip(timedelta(hours=1))
            self.kit.schedule(self.module.by_input, "s").delete()
        return is_accepted

    def grpc_set(self, text):
        key, run = self.waiting(self.module.by_variable)
        action = {"assign": {"variables": {"value": {"json_obj": text}}}}
        is_accepted = self.called("RepairWfRun", RepairWfRunRequest(wf_run_id=run.id, action=action))
        self.kit.send(self.module.woken, key)
        return is_accepted

    def webhook(self, text):
        key, _ = self.waiting(self.module.by_event)
        return self.kit.deliver(self.module.hook, {"key": key, "data": json.loads(text)}) == "delivered"


ROUTES = [name for name in vars(Routes) if name.startswith(("json_", "grpc_", "webhook"))]


def differences(case):
    routes = Routes(case.module)
    for sample in case.samples:
        for name in ROUTES:
            if name == "webhook" and not sample.is_accepted and "forbid" in case.source:
                continue  # A webhook drops a provider's further keys before such a class can refuse them.
            case.module.received.clear()
            is_accepted = getattr(routes, name)(sample.text)
            routes.kit.skip(timedelta())
            found = is_accepted, case.module.received[:]
            if found != (sample.is_accepted, [sample.value] * sample.is_accepted):
                yield name, sample, found


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 13))])
def test_each_route_gives_the_librarys_verdict_and_value(seed, tmp_path):
    case = load(seed, tmp_path, WORKFLOWS)
    assert list(differences(case)) == [], case.source


@pytest.mark.fuzz
@pytest.mark.parametrize("seed", range(13, 300))
def test_many_more_classes(seed, tmp_path):
    test_each_route_gives_the_librarys_verdict_and_value(seed, tmp_path)
