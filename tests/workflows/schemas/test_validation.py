"""The step that applies validators and patterns, and the unions that a workflow cannot receive."""

from dataclasses import dataclass
from datetime import timedelta
from enum import Enum
from typing import Annotated, Literal
from unittest.mock import patch
from uuid import UUID

import pytest
from msgspec import Meta
from pydantic import AfterValidator, BaseModel, Field, PastDate, SecretStr, field_validator

from konik.api.pb.enums_pb2 import JSON_OBJ
from konik.api.pb.forms_pb2 import Form, GetFormRequest
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, NodeRunList
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import (
    Event,
    InvalidArgument,
    Masked,
    RunFailed,
    Stored,
    ValueConversionError,
    WorkflowSyntaxError,
    ask,
    interrupt,
    sleep,
    task,
    to_value,
    workflow,
)
from konik.sdk.builder import Workflow
from konik.sdk.client.deployment import jobs
from konik.sdk.client.open_forms import FormId
from konik.sdk.values import rules, sending
from konik.statemachine.context import Reader
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.earlier_versions import cluster_of_0_8, unchecked_values
from tests.workflows.schemas.validated_types import BAD, GOOD, Period, answer, booked, claimed, moved, start
from tests.workflows.secrets.reader import answers

pytestmark = pytest.mark.filterwarnings("ignore:.*have the same JSON")

DAY = timedelta(days=1)


def days(period: Period) -> int:
    sleep(DAY)
    return period.end - period.start


def validations(cluster, run):
    steps = cluster.engine.get("ListNodeRuns", ListNodeRunsRequest(wf_run_id=run.id), NodeRunList).results
    return sum(step.HasField("task") for step in steps)


def version_of(cluster, run):
    return cluster.engine.get("GetWfRun", run.id, WfRun).wf_spec_id


def test_only_a_value_that_a_deployer_or_a_worker_has_built_skips_the_step(caplog):
    cluster = Cluster()
    cluster.deploy(flow := workflow(days))
    assert "days needs a Python worker, which checks Period (__post_init__)" in caplog.text
    runs = [cluster.start(flow, Period(1, 3)), start(cluster, flow, period=GOOD)]
    with patch.object(Reader, "allows", lambda *_: False):
        runs.append(cluster.start(flow, Period(1, 3)))
    cluster.skip(DAY)
    assert [(run.result, validations(cluster, run)) for run in runs] == [(2, 0), (2, 0), (2, 1)]


def test_the_sdk_refuses_an_instance_that_was_changed():
    period = Period(1, 3)
    period.end = 0
    with pytest.raises(ValueConversionError, match="it ends before it starts"):
        Cluster(flow := workflow(days)).start(flow, period)


@pytest.mark.parametrize(
    ("kind", "wrong", "right"),
    [
        (list[Period], [GOOD, BAD], [GOOD]),
        (Period | None, BAD, GOOD),
        (dict[str, Annotated[str, Meta(pattern="^a")]], {"x": "b"}, {"x": "a"}),
        (list[Annotated[int, Meta(ge=0)] | str], [-1], [1, "x"]),
    ],
)
def test_a_rule_applies_at_any_depth(kind, wrong, right):
    @workflow
    def takes(value: kind) -> str:
        return "taken"

    cluster = Cluster(takes)
    assert start(cluster, takes, value=right).result == "taken"
    with pytest.raises(Refused, match="do not fit takes: value"):
        start(cluster, takes, value=wrong)
    with pytest.raises(RunFailed, match="ValueError"):
        _ = start(cluster, takes, value=claimed(wrong)).result


def test_the_cluster_refuses_a_broken_bound_and_the_sdk_a_missed_pattern():
    @workflow
    def coded(code: Annotated[str, Meta(pattern="^a", max_length=2)]) -> None:
        pass

    cluster = Cluster(coded)
    with pytest.raises(InvalidArgument, match="at most 2"):
        cluster.start(coded, "abc")
    with pytest.raises(ValueConversionError, match="does not match"):
        cluster.start(coded, "b")


def test_a_default_needs_no_step():
    @workflow
    def coded(code: Annotated[str, Meta(pattern="^a")] = "none") -> str:
        return code

    run = (cluster := Cluster(coded)).start(coded)
    assert (run.result, validations(cluster, run)) == ("none", 0)


@pytest.mark.parametrize("wrong", [{"start": -1, "end": 1}, {"start": None, "end": None}])
def test_the_sdk_refuses_wrong_fields_inside_a_stored_value(wrong):
    @dataclass
    class Plain:
        start: Annotated[int, Meta(ge=0)]
        end: int

    with pytest.raises(ValueConversionError, match="start"):
        sending.sent(Plain(**wrong), Annotated[Plain, Stored()], "the input")


def test_a_handler_starts_only_after_the_inputs_are_validated():
    @workflow
    def extends(period: Period) -> int:
        total = period.end

        @interrupt(moved)
        def on_moved(other: Period) -> None:
            nonlocal total
            total += other.end

        sleep(DAY)
        return total

    cluster = Cluster(extends)
    cluster.sync_client().wait_for(cluster.sync_client().client.put_external_event("early", "moved", GOOD))
    request = RunWfRequest(wf_spec_name="extends", id="early", variables={"period": claimed(GOOD)})
    cluster.engine.call("RunWf", request)
    cluster.skip(timedelta(seconds=1))
    cluster.skip(DAY)
    assert cluster.run(extends, "early").result == 6


def test_a_declared_result_is_validated():
    @task
    def propose() -> Period: ...

    @workflow
    def proposes() -> int:
        return propose().end

    cluster = Cluster(proposes, retries=False)
    cluster.replace(propose, lambda: BAD)
    with pytest.raises(RunFailed, match="it ends before it starts"):
        _ = cluster.start(proposes).result


def test_an_answer_that_the_step_refuses_returns_to_its_person_with_the_reason_and_the_values():
    @workflow
    def leave() -> tuple[str, int]:
        given = ask.answer(Period, group="staff", notes="Whole days.", deadline=2 * DAY)
        return given.user, given.value.end

    cluster = cluster_of_0_8(leave)
    run = cluster.start(leave)
    answer(cluster, BAD)
    (form,) = cluster.forms()
    initial = cluster.engine.get("GetUserTaskRun", FormId.parse(form.id).task, UserTaskRun).initial
    assert (form.user, form.group, {name: each.int for name, each in initial.items()}) == ("ada", "staff", BAD)
    assert "it ends before it starts" in form.notes and form.notes.endswith("Whole days.")
    answer(cluster, GOOD)
    assert run.result == ("ada", 3)

    late = cluster.start(leave)
    cluster.skip(DAY)
    answer(cluster, BAD)
    cluster.skip(DAY)
    with pytest.raises(RunFailed, match="not answered in time"):
        _ = late.result


def test_a_masked_value_is_validated_and_its_refusal_is_not_shown():
    @dataclass
    class Login:
        name: str
        pin: Masked[str]

        def __post_init__(self):
            int(self.pin)

    @workflow
    def logs_in(first: Login) -> str:
        return first.name + ask(Login, group="staff").name

    cluster = cluster_of_0_8(logs_in)
    run = start(cluster, logs_in, first={"name": "a", "pin": "1"})
    answer(cluster, {"name": "b", "pin": "hunter2"})
    assert [form.notes for form in cluster.forms()] == ["Your answer was not accepted. Its class refuses the value."]
    assert "hunter2" not in str(list(answers(cluster.engine, run.id)))
    answer(cluster, {"name": "c", "pin": "2"})
    assert run.result == "ac"


def assert_empty(text, message):
    if text:
        raise ValueError(message)


class Signup(BaseModel):
    name: str = Field(pattern="^[a-z]+$")
    password: SecretStr
    city: str = ""
    hint: str = ""

    @field_validator("city")
    @classmethod
    def is_known(cls, city):
        assert_empty(city, f"{city} is unknown")
        return city

    @field_validator("hint")
    @classmethod
    def hides_password(cls, hint, info):
        assert_empty(hint, f"{hint} gives {info.data.get('password', SecretStr('')).get_secret_value()} away")
        return hint

    @field_validator("password")
    @classmethod
    def is_strong(cls, password):
        if len(text := password.get_secret_value()) < 8:
            raise ValueError("it needs 8 characters")
        if text.isalpha():
            raise ValueError(f"{text.upper()} has no digit")
        return password


@pytest.mark.parametrize(
    ("values", "reason"),
    [
        ({"name": "ada", "password": "sesame"}, "password: it needs 8 characters"),
        ({"name": "ada", "password": "opensesame"}, "password: value error"),
        ({"name": "ADA", "password": "sesame"}, "name: String should match .*; password: it needs 8 characters"),
        ({"name": "ada", "password": "sesame-42", "city": "x"}, "city: Value error, x is unknown"),
        ({"name": "ada", "password": "sesame-42", "hint": "x"}, "hint: value error"),
    ],
)
def test_the_refusal_of_an_input_with_a_mask_has_a_reason_that_quotes_nothing(values, reason):
    @workflow
    def signs_up(signup: Signup) -> None: ...

    cluster = Cluster(signs_up)
    run = start(cluster, signs_up, signup=claimed(values))
    with pytest.raises(RunFailed, match=reason):
        _ = run.result
    assert "sesame" not in str(list(answers(cluster.engine, run.id))).lower()
    with pytest.raises(Refused, match="do not fit signs-up: signup/") as refused:
        start(cluster, signs_up, signup=values)
    assert "sesame" not in str(refused.value).lower()


def test_a_refused_answer_with_a_mask_keeps_its_values_and_shows_no_secret():
    @workflow
    def signs_up() -> str:
        return ask(Signup, group="staff").name

    cluster = cluster_of_0_8(signs_up)
    run = cluster.start(signs_up)
    first = FormId.parse(cluster.forms()[0].id).task
    answer(cluster, {"name": "ada", "password": "sesame"})
    form = cluster.engine.get("GetForm", GetFormRequest(user_task_run_id=first), Form)
    again = cluster.engine.get("GetUserTaskRun", form.asked_again.id, UserTaskRun)
    assert again.notes == form.asked_again.notes == "Your answer was not accepted. password: it needs 8 characters"
    assert (again.initial["name"].str, again.initial["password"].str) == ("ada", "*****")
    assert "sesame" not in str(list(answers(cluster.engine, run.id)))
    answer(cluster, {"name": "ada", "password": "sesame-42"})
    form = cluster.engine.get("GetForm", GetFormRequest(user_task_run_id=again.id), Form)
    assert run.result == "ada" and not form.is_being_validated and not form.HasField("asked_again")
    assert [FormId.parse(each.id).task for each in cluster.answers().forms] == [again.id]


def test_a_refused_vote_keeps_its_seat():
    @workflow
    def votes() -> list[str]:
        return [each.user for each in ask.several(Period, count=2, group="staff")]

    cluster = cluster_of_0_8(votes)
    run = cluster.start(votes)
    answer(cluster, BAD)
    for form in cluster.forms():
        cluster.sync_client().answer(form.run, GOOD, form.user or "bob", id=form.id)
    assert sorted(run.result) == ["ada", "bob"]


def by_input(period: Period) -> int:
    ask(Period, group="staff")
    sleep(DAY)
    return period.end - period.start


def by_event(period: Period) -> int:
    other = moved.wait("k")
    sleep(DAY)
    return other.end - other.start


@pytest.mark.parametrize("body", [by_input, by_event])
@pytest.mark.parametrize("is_added", [True, False])
def test_a_migration_needs_no_consent_for_the_step(body, is_added):
    with unchecked_values():
        (without := workflow(name="flow")(body)).compile()
        cluster = Cluster(without) if is_added else Cluster()
    if not is_added:
        cluster.deploy(workflow(name="flow")(body))
    run = start(cluster, without, period=GOOD)
    answer(cluster, GOOD) if body is by_input else cluster.send(Event("moved", dict), "k", GOOD)
    before = version_of(cluster, run)
    cluster.deploy(workflow(name="flow")(body) if is_added else without, migrate=True)
    assert version_of(cluster, run) != before
    cluster.skip(DAY)
    assert run.result == 2


def test_a_run_of_0_7_finishes_without_the_step():
    with unchecked_values():
        cluster = Cluster(flow := workflow(days))
    run = start(cluster, flow, period=BAD)
    cluster.deploy(workflow(days))
    cluster.skip(DAY)
    assert run.result == -2


@dataclass
class Approved:
    id: str


@dataclass
class Rejected:
    id: str


@dataclass
class Deferred:
    id: str
    note: str | None = None


@dataclass
class Tagged:
    id: str
    kind: Literal["tagged"]


Color, Mood = Enum("Color", {"BLUE": "blue"}), Enum("Mood", {"SAD": "blue"})


@pytest.mark.parametrize("kind", [Approved | Rejected, list[Approved | Deferred], Color | Mood, list[str | UUID]])
def test_a_union_of_twins_is_refused_where_another_language_can_send_it(kind):
    event = Event("decided", kind)

    @task
    def decide() -> kind: ...

    @task
    def record(value: kind) -> None:
        pass

    def takes(value: kind) -> None:
        pass

    def waits() -> None:
        event.wait("k")

    def calls() -> None:
        decide()

    for body in (takes, waits, calls):
        with pytest.raises(WorkflowSyntaxError, match="have the same JSON"):
            workflow(body).compile()
    client = Cluster().sync_client()
    (change,) = client.wait_for(jobs.plan(client.client, [record], ()))
    assert "have the same JSON" in change.refusals[0]


def test_twins_can_pass_between_python_tasks_and_a_tag_tells_records_apart():
    @task
    def decide() -> Approved | Rejected:
        return Rejected("a")

    @workflow
    def loan(value: Approved | Tagged) -> bool:
        return isinstance(decide(), Rejected)

    assert Cluster(loan).start(loan, Approved("a")).result


def test_a_builder_workflow_does_not_pass_a_claim_on_to_its_child():
    def build(thread):
        child = thread.run_wf("days", {"period": thread.add_variable("period", JSON_OBJ)})
        thread.complete(thread.wait_for_child_wf(child))

    cluster, claimed = Cluster(workflow(days), Workflow("parent", build)), to_value(BAD)
    claimed.claim = rules.VALIDATED
    run = cluster.run_wf("parent", {"period": claimed})
    cluster.skip(2 * DAY)
    with pytest.raises(RunFailed, match="it ends before it starts"):
        _ = run.result


@pytest.mark.parametrize(("contents", "result"), [([BAD, BAD, GOOD], 3), ([BAD], None)])
def test_a_wait_drops_a_refused_event_and_keeps_its_timeout(contents, result):
    @workflow
    def waits() -> int | None:
        try:
            return booked.wait("k", timeout=3 * DAY).end
        except TimeoutError:
            return None

    cluster = Cluster(waits)
    run = cluster.start(waits)
    for content in contents:
        cluster.skip(0.9 * DAY)
        cluster.send(Event("booked", dict), "k", claimed(content))
    cluster.skip(2.2 * DAY)
    assert run.result == result
    assert str(run.logs).count("An event booked was dropped") == contents.count(BAD)


def even(number):
    if number % 2:
        raise ValueError("it is odd")
    return number


@dataclass
class Pairs:
    counts: list[Annotated[int, AfterValidator(even)]]


@pytest.mark.parametrize(
    "wrong", [{"count": 3}, {"pairs": {"counts": [2, 3]}}, {"day": "2999-01-01"}], ids=lambda wrong: str(*wrong)
)
def test_pydantics_validators_apply_outside_its_models(wrong):
    @workflow
    def counted(count: Annotated[int, AfterValidator(even)], pairs: Pairs, day: PastDate) -> int:
        return count

    cluster, right = Cluster(counted), {"count": 2, "pairs": {"counts": [2]}, "day": "2001-01-01"}
    assert start(cluster, counted, **right).result == 2
    with pytest.raises(Refused, match=r"it is odd|in the past"):
        start(cluster, counted, **right | wrong)
    with pytest.raises(RunFailed, match="its validator"):
        _ = start(cluster, counted, **right | {name: claimed(value) for name, value in wrong.items()}).result
    with pytest.raises(ValueConversionError, match="its validator"):
        cluster.start(counted, **right | wrong)


class Account(BaseModel):
    name: str = Field(pattern="^[a-z]+$")
    token: SecretStr


def test_the_step_leaves_the_unmasked_fields_of_an_input_readable():
    @workflow
    def opens(account: Account) -> None:
        ask(Period, group="staff", title=account.name)

    cluster = Cluster(opens)
    run = start(cluster, opens, account=claimed({"name": "ada", "token": "open-sesame"}))
    assert validations(cluster, run) == 1 and cluster.forms()[0].title == "ada"
    assert [each.id for each in cluster.runs(opens, where={"account.name": "ada"})] == [run.id]
    assert "open-sesame" not in str(list(answers(cluster.engine, run.id)))
