"""Who registers a standalone task, which version a start gets, and what an older cluster does."""

import asyncio
from dataclasses import make_dataclass
from datetime import timedelta
from enum import IntEnum
from typing import Annotated

import pytest

from konik.api.pb.ids_pb2 import ScheduledWfRunId, WfRunId
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.limits_pb2 import DeleteLimitRequest, LimitList, ListLimitsRequest
from konik.api.pb.metadata_requests_pb2 import DeleteTaskDefRequest
from konik.api.pb.run_requests_pb2 import RescueThreadRunRequest, RunWfRequest
from konik.api.pb.runs_pb2 import TerminateWfRunRequest
from konik.api.pb.schedule_control_pb2 import BackfillScheduleRequest
from konik.api.pb.standalone_pb2 import PutStandaloneTaskRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import (
    AlreadyExists,
    InvalidArgument,
    Limit,
    NotFound,
    PermissionDenied,
    StartsFailed,
    Var,
    Workflow,
    struct,
    task,
    workflow,
)
from konik.sdk.client.standalone import startable
from konik.sdk.language.attempts import run_blocking
from konik.statemachine.rejection import Code
from konik.testing.client import EngineClient
from tests.workflows.standalone.sites import Site, with_literal_defaults


@task
def send(to: str) -> None: ...


def old(seconds=10, **options):
    @task(timeout=timedelta(seconds=seconds), **options)
    def send(to: str) -> None:
        print(to)

    return send


def new(seconds=10):
    @task(timeout=timedelta(seconds=seconds))
    def send(to: str, copies: int = 1) -> None:
        print(to)

    return send


def test_a_worker_needs_only_its_permissions_for_tasks_and_a_caller_only_that_to_run():
    site = Site()
    with pytest.raises(NotFound, match="no worker has registered the task send"):
        site.start(send, "ada")
    site.serve(old())
    assert site.start(send, "ada") == site.start(old(99), "ada") == (1, 10, ["ada"])
    with pytest.raises(PermissionDenied):
        site.start(send, "ada", by="of-workflow")
    by_name = site.engine.call("RunWf", RunWfRequest(wf_spec_name="task:send", variables={"to": {"str": "bob"}}), WfRun)
    assert site.call_of(by_name.id.id) == (1, 10, ["bob"])


@pytest.mark.parametrize("principal", ["of-all-workflows", "of-another-task"])
def test_the_permission_to_run_workflows_makes_no_task_run(principal):
    site = Site()
    site.serve(old())
    site.start(send.options(id="job"), "ada")
    hourly = send.every("0 * * * *", id="hourly")
    asyncio.run(EngineClient(site.engine).start(hourly, "ada"))
    schedule, run = {"id": "hourly"}, {"id": "job"}
    requests = {
        "RunWf": RunWfRequest(wf_spec_name="task:send", variables={"to": {"str": "bob"}}, major_version=1),
        "ScheduleWf": startable(hourly).request("bob"),
        "TriggerSchedule": ScheduledWfRunId(**schedule),
        "ResumeSchedule": ScheduledWfRunId(**schedule),
        "BackfillSchedule": BackfillScheduleRequest(id=schedule, start={}),
        "RescueThreadRun": RescueThreadRunRequest(wf_run_id=run),
        "ResolveIncident": ResolveIncidentRequest(wf_spec_name="task:send", id="any", action="RESCUE"),
    }
    site.engine.principal = principal
    for method, request in requests.items():
        answer = site.engine.answer(method, request)
        assert answer.code is Code.PERMISSION_DENIED and "[ACL_TASK] for the task send" in answer.message, method
    with pytest.raises(StartsFailed, match="for the task send"):
        site._as(principal, lambda client: client.start_many(send, [("bob",)]))
    site.engine.principal = "caller"
    assert Code.PERMISSION_DENIED not in {site.engine.answer(*each).code for each in requests.items()}


def test_an_input_that_names_a_child_workflow_starts_no_task():
    def dispatch(thread):
        thread.declare_str("child").required()
        thread.run_wf("any", {"to": "ada"})

    request = Workflow("dispatch", dispatch).compile()
    (node,) = (each for each in request.thread_specs["entrypoint"].nodes.values() if each.HasField("run_child_wf"))
    node.run_child_wf.wf_spec_var.variable_name = "child"
    site = Site()
    site.serve(old())
    site.engine.call("PutWfSpec", request)
    started = RunWfRequest(wf_spec_name="dispatch", id="parent", variables={"child": {"str": "task:send"}})
    site.engine.call("RunWf", started)
    (thread,) = site.engine.get("GetWfRun", WfRunId(id="parent"), WfRun).thread_runs
    assert "A task cannot be started as a child workflow" in thread.error_message


def test_a_start_before_any_worker_queues_and_the_worker_then_sets_the_options():
    site = Site()
    assert site.start(send, "ada", by="anonymous") == (1, 60, ["ada"])
    assert site.start(old(20), "ada", by="anonymous") == (1, 20, ["ada"])
    site.serve(old(10))
    assert site.start(old(30), "ada", by="anonymous") == site.start(send, "ada") == (1, 10, ["ada"])


def test_a_rollback_restores_the_options_without_a_new_version():
    site = Site()
    for seconds in (10, 10, 20, 10):
        site.serve(old(seconds))
        assert site.start(send, "ada")[1] == seconds
    assert site.listed(prefix="task:") == ["task:send 1.0", "task:send 1.1"]


def test_during_a_rolling_deploy_each_call_goes_to_workers_that_can_read_it():
    site = Site()
    site.serve(old())
    with pytest.raises(NotFound, match="with this caller's signature"):
        site.start(new(), "ada")
    assert site.start(new(), "ada", by="anonymous") == (2, 10, ["ada", 1])
    assert site.start(send, "ada") == (1, 10, ["ada"])  # No worker has the new signature yet.
    site.serve(new())
    assert site.start(old(), "ada") == (1, 10, ["ada"])
    assert site.start(send, "ada") == (2, 10, ["ada", 1])
    site.serve(old())  # An old worker restarts.
    assert site.start(new(), "ada", 2) == (2, 10, ["ada", 2])
    assert site.start(send, "ada") == (1, 10, ["ada"])
    site.serve(new(20))
    assert site.start(old(), "ada") == (1, 20, ["ada"])


def test_a_declaration_gets_the_latest_version_that_takes_its_arguments():
    @task(name="send")
    def with_copies(to: str, copies: int = ...) -> None: ...

    @task(name="send")
    def misspelt(too: str) -> None: ...

    site = Site()
    for served in (old(), new(), old()):
        site.serve(served)
    assert site.start(with_copies, "ada") == (1, 10, ["ada"])
    assert site.start(with_copies, "ada", copies=3) == (2, 10, ["ada", 3])
    with pytest.raises(InvalidArgument, match="there is no variable too"):
        site.start(misspelt, "ada")
    schedule = asyncio.run(EngineClient(site.engine).start(with_copies.every("0 * * * *"), "ada", 4))
    assert site.call_of(run_blocking(schedule.trigger()).id) == (2, 60, ["ada", 4])  # No worker serves this one.
    assert site.start(with_copies, "ada", by="anonymous") == (1, 10, ["ada"])


def test_a_declaration_can_leave_out_a_parameter_that_its_python_worker_has_a_default_for():
    site = Site()
    site.serve(new())
    assert site.start(send, "ada", by="anonymous") == (1, 10, ["ada", 1])


def test_an_old_worker_gets_a_struct_without_its_new_field():
    def served(*fields):
        kind = struct(name="mail")(make_dataclass("Mail", [("to", str), *fields], frozen=True))
        default = kind("ada")

        @task
        def send(mail: kind = default) -> None:
            print(mail)

        return with_literal_defaults(send)

    site, before, after = Site(), served(), served(("copies", int, 1))
    for each in (before, after, before):
        site.serve(each, by="anonymous")
    assert site.start(before) == (1, 60, [{"to": "ada"}])
    assert site.start(after) == (2, 60, [{"to": "ada", "copies": 1}])


def test_a_start_is_refused_if_the_worker_lacks_a_mask_of_the_caller():
    secret = Annotated[str, Var(masked=True)]

    @task(name="send")
    def of_input(to: secret) -> None: ...

    @task(name="send")
    def of_result(to: str) -> secret: ...

    site = Site()
    site.serve(old())
    for declared, what in ((of_input, "input to"), (of_result, "result")):
        with pytest.raises(InvalidArgument, match=f"the caller masks the {what} of send"):
            site.start(declared, "ada")
    site.serve(of_input)
    assert site.start(of_input, "ada")[2] == site.start(send, "ada")[2] == ["*****"]


def test_an_incompatible_worker_is_refused_only_if_it_cannot_see_that_no_workflow_calls_its_task(caplog):
    def served(kind):
        @task
        def send(color: kind) -> None:
            print(color)

        return send

    def other(color: str, shade: int) -> None:
        print(color)

    before, after = IntEnum("Color", "RED GREEN"), IntEnum("Color", "GREEN RED")
    site = Site()
    site.serve(served(before))
    site.start(served(before), before.RED)
    with pytest.raises(AlreadyExists, match="changed incompatibly"):
        site.serve(task(name="send")(other))
    site.serve(served(after), by="anonymous")
    assert "Jobs with the earlier signature wait" in caplog.text


def test_a_limit_follows_the_workers_code_unless_a_workflow_has_it():
    def declared():
        (found,) = site.engine.get("ListLimits", ListLimitsRequest(name="smtp"), LimitList).results
        return found.limit.declared.concurrent

    site, limited = Site(), {count: old(limit=Limit("smtp", concurrent=count)) for count in (1, 2, 3)}
    site.serve(limited[1])
    with pytest.raises(NotFound, match="needs the limit smtp"):
        site.start(send, "ada")
    for count in (1, 2):
        site.serve(limited[count], by="anonymous")
        assert declared() == count
    step = limited[2]

    @workflow
    def flow() -> None:
        step("ada")

    run_blocking(flow.register(EngineClient(site.engine)))
    site.serve(limited[3], by="anonymous")
    assert declared() == 2


def test_a_worker_still_starts_if_its_task_cannot_be_started_by_itself(caplog):
    Site().serve(old(limit=[Limit(f"limit-{number}", concurrent=1) for number in range(9)]))
    assert "The task send cannot be started without a workflow" in caplog.text


def test_listings_of_workflows_leave_tasks_out():
    site = Site()
    site.serve(old())
    for name in ("tab", "task", "tasks"):

        @workflow(name=name)
        def flow() -> None:
            send("ada")

        run_blocking(flow.register(EngineClient(site.engine)))
    workflows = ["tab 0.0", "task 0.0", "tasks 0.0"]
    assert site.listed() == site.listed(prefix="ta") == site.listed(last_first=True)[::-1] == workflows
    assert sorted(site.listed(task_def_name="send")) == workflows
    assert site.listed(name="task:send") == site.listed(prefix="task:s") == ["task:send 1.0"]


def test_only_live_runs_keep_a_task_from_being_deleted():
    site = Site()
    site.serve(old(limit=Limit("smtp", concurrent=1)), by="anonymous")
    site.start(send.options(id="live"), "ada")
    deletions = {
        "DeleteLimit": DeleteLimitRequest(name="smtp", force=False),
        "DeleteTaskDef": DeleteTaskDefRequest(id={"name": "send"}, force=False),
    }
    assert {site.engine.answer(*each).code for each in deletions.items()} == {Code.FAILED_PRECONDITION}
    site.engine.call("TerminateWfRun", TerminateWfRunRequest(wf_run_id={"id": "live"}))
    assert {site.engine.answer(*each).code for each in deletions.items()} == {Code.OK}
    assert site.listed(prefix="task:") == []
    site.serve(new())
    assert site.listed(prefix="task:") == ["task:send 1.1"]


@pytest.mark.parametrize(
    ("fields", "text"),
    [
        ({"task": {"task_def_id": {"name": "none"}}}, "Couldn't find TaskDef none"),
        ({"task": {"task_def_id": {"name": "send"}, "task_def_revision": 2}}, "has no revision 2"),
        ({"inputs": []}, "one distinct name for each input"),
        ({"inputs": [{"name": "%options", "type_def": {}}]}, "one distinct name for each input"),
        ({"task": {"task_def_id": {"name": "send"}, "queue": {"variable_name": "to"}}}, "must be a literal value"),
    ],
)
def test_an_invalid_registration_is_refused(fields, text):
    site = Site()
    site.serve(old())
    valid = {"task": {"task_def_id": {"name": "send"}}, "inputs": [{"name": "to", "type_def": {}}]}
    assert text in site.engine.answer("PutStandaloneTask", PutStandaloneTaskRequest(**valid | fields)).message


def test_a_caller_with_a_parameters_earlier_name_gets_the_latest_options():
    secret = Annotated[str, Var(masked=True)]

    @task(name="send")
    def before(recipient: secret, copies: int = 2, subject: str = "old") -> None:
        print(recipient)

    @task(name="send")
    def declared(recipient: secret) -> None: ...

    @task(name="send", timeout=timedelta(seconds=20))
    def after(to: secret, count: int, title: str = "new") -> None:
        print(to)

    site, client = Site(), lambda: EngineClient(site.engine)
    site.serve(before)
    schedule = asyncio.run(client().start(before.every(timedelta(hours=1), id="hourly"), "ada"))
    site.serve(after, is_released=True)
    latest = (2, 20, ["*****", 2, "new"])
    assert site.start(before, "ada") == site.start(declared, "ada") == latest
    assert site.call_of(run_blocking(schedule.trigger()).id) == latest
    assert site.start(before.options(retries=1), "ada", subject="own") == (2, 20, ["*****", 2, "own"])


def test_a_released_worker_gets_its_changed_default_for_an_old_caller():
    @task(timeout=timedelta(seconds=10))
    def send(to: str, copies: int = 5, subject: str = "") -> None:
        print(to)

    site = Site()
    site.serve(new())
    site.serve(send, is_released=True)
    assert site.start(new(), "ada") == (2, 10, ["ada", 5, ""])
    assert site.start(new(), "ada", 3) == (1, 10, ["ada", 3])


def test_a_limit_that_only_a_start_names_is_not_deleted_while_jobs_wait_for_it():
    site, deletion = Site(), DeleteLimitRequest(name="smtp", force=False)
    site.serve(old())
    for id in ("holds", "waits"):
        site.start(send.options(id=id, limit=Limit("smtp", concurrent=1)), "ada", by="anonymous")
    assert "runs wait for the limit smtp" in site.engine.answer("DeleteLimit", deletion).message
    site.engine.call("TerminateWfRun", TerminateWfRunRequest(wf_run_id={"id": "waits"}))
    assert site.engine.answer("DeleteLimit", deletion).code is Code.OK


def test_a_schedule_reaches_only_workers_that_can_read_its_arguments():
    def served(*fields):
        kind = make_dataclass("Mail", [("to", str), *fields])

        @task
        def send(mail: kind) -> None:
            print(mail)

        return send, kind

    site, (before, _), (after, kind) = Site(), served(), served(("is_draft", bool, False))
    for each in (before, after, before):
        site.serve(each)
    schedule = asyncio.run(EngineClient(site.engine).start(after.every(timedelta(hours=1)), kind("ada", True)))
    assert site.call_of(run_blocking(schedule.trigger()).id) == (2, 60, [{"to": "ada", "is_draft": True}])
    site.engine.wait_until(3_600_000)
    (fired,) = (each for each in run_blocking(schedule.status()).recent if each.cause == "cron")
    assert site.call_of(fired.run_id)[0] == 2


def test_a_worker_writes_a_known_task_again_only_if_it_adds_a_mask():
    @task(name="send")
    def plain(address: str) -> None:
        pass

    @task(name="send")
    def masked(address: Annotated[str, Var(masked=True)]) -> None:
        pass

    site, written = Site(), []
    site.serve(plain)
    site.engine.adapt = lambda request: written.append(request.DESCRIPTOR.name) or request
    site.serve(plain)
    assert "PutTaskDefRequest" not in written
    site.serve(masked)
    assert "PutTaskDefRequest" in written
