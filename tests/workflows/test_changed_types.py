"""What a deploy does when a type has changed: its refusals, their reasons, and the changes that it handles.

`test_random_deploys.py` checks the same rule for random types. These are the cases that it does not generate.
"""

from datetime import timedelta

import pytest

from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.ids_pb2 import ExternalEventDefId, TaskDefId
from konik.api.pb.task_def_pb2 import TaskDef
from konik.sdk import AlreadyExists, DeployError, FailedPrecondition, WorkflowError
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.signatures import Signature
from konik.sdk.registration.workflows import register_served
from konik.testing import Cluster
from konik.testing.client import EngineClient
from tests.workflows.deploys.pairs import cluster_of_0_2
from tests.workflows.editable_sources import APPENDED, DAILY, INSERTED, TYPES
from tests.workflows.shop import edited, release

pytestmark = pytest.mark.slow


EXCHANGED = "KEEP = auto()\n    REFUND", "REFUND = auto()\n    KEEP"
WITH_TOTALS = "    region: str\n", "    region: str\n    with_totals: bool = False\n"

by_release = pytest.mark.parametrize("make_cluster", [Cluster, cluster_of_0_2], ids=["stored now", "stored by 0.2"])


@pytest.fixture
def load(tmp_path):
    return lambda text, *pairs: release(edited(TYPES + text, *pairs), tmp_path)


# Tasks

SETTLE = """
@task
def apply(action: Action, to: Place) -> str:
    return f"{action.name} {to.lat}"

@workflow
def settle() -> str:
    go.wait("o-1")
    return apply(Action.REFUND, Place(lat=52.0, lon=21.0))
"""


@by_release
@pytest.mark.parametrize(
    ("pair", "reason"),
    [
        (INSERTED, r"Action\.REFUND would arrive as Action\.DELETE"),
        (EXCHANGED, r"Action\.REFUND would arrive as Action\.KEEP"),
        (("lat: float\n    lon", "lon: float\n    lat"), r"Place\.lon has moved from position 2 to 1"),
    ],
)
def test_a_deploy_that_changes_what_an_argument_means_is_refused(load, make_cluster, pair, reason):
    old = load(SETTLE)
    cluster = make_cluster(old.settle)
    run = cluster.start(old.settle)
    with pytest.raises(DeployError, match=f"the task apply has changed incompatibly.*{reason}"):
        cluster.deploy(load(SETTLE, pair).settle)
    cluster.send(old.go, "o-1", "")
    assert run.result == "REFUND 52.0"


def revisions(cluster):
    return len(cluster.engine.get("GetTaskDef", TaskDefId(name="apply"), TaskDef).revisions)


def test_members_that_only_exchange_their_names_stop_a_worker_and_get_a_revision_by_force(load):
    old, new = load(SETTLE), load(SETTLE, EXCHANGED)
    cluster = Cluster(old.settle)
    client = EngineClient(cluster.engine)
    cluster.start(old.settle)
    with pytest.raises(AlreadyExists, match=r"Action\.REFUND would arrive as Action\.KEEP"):
        run_blocking(register_served(client, [new.apply]))
    cluster.deploy(new.settle, force=True)
    assert [run_blocking(register_served(client, [each.apply])) for each in (old, new)] == [[1], [2]]


def restart(cluster, workflow, as_worker):
    client = EngineClient(cluster.engine)
    run_blocking(register_served(client, workflow.tasks) if as_worker else workflow.register(client))


@by_release
@pytest.mark.parametrize("as_worker", [False, True], ids=["register", "worker"])
@pytest.mark.parametrize("pair", [INSERTED, ("lat: float\n    lon", "lon: float\n    lat")], ids=["enum", "tuple"])
def test_a_restart_with_another_meaning_raises_like_a_deploy(load, make_cluster, as_worker, pair):
    old, new = load(SETTLE), load(SETTLE, pair)
    cluster = make_cluster(old.settle)
    run = cluster.start(old.settle)
    with pytest.raises((AlreadyExists, DeployError), match="the task apply has changed incompatibly"):
        restart(cluster, new.settle, as_worker)
    cluster.terminate(run)
    with pytest.raises(AlreadyExists, match="the task apply has changed incompatibly"):
        restart(cluster, new.settle, as_worker)
    assert revisions(cluster) == 1


def test_a_schedule_keeps_a_worker_from_misreading_its_next_run(load):
    old, new = load(SETTLE), load(SETTLE, INSERTED)
    cluster = Cluster(old.settle)
    cluster.start(old.settle.every(DAILY))
    with pytest.raises(AlreadyExists, match=r"Action\.REFUND would arrive as Action\.DELETE"):
        restart(cluster, new.settle, as_worker=True)


@pytest.mark.parametrize(
    ("before", "after"),
    [("Decimal", "Any"), ("Annotated[str, Field()]", "Annotated[str, Field(pattern='.')]")],
    ids=["any", "constraint"],
)
def test_a_worker_refuses_a_type_that_may_not_take_the_values_of_live_runs(load, before, after):
    program = """
from decimal import Decimal
from typing import Any
from pydantic import BaseModel, Field

class Bill(BaseModel):
    total: TYPE

@task
def pay(bill: Bill) -> str:
    return str(bill.total)

@workflow
def buy(bill: Bill) -> None:
    go.wait("o-1")
    pay(bill)
"""
    old, new = (load(program, ("TYPE", each)) for each in (before, after))
    cluster = Cluster(old.buy)
    cluster.start(old.buy, old.Bill(total="5"))
    with pytest.raises(AlreadyExists, match="the task pay has changed incompatibly"):
        run_blocking(register_served(EngineClient(cluster.engine), [new.pay]))


def test_unchanged_code_keeps_the_revision_that_release_0_2_gave_it(load):
    program = load(SETTLE)
    assert Signature.of(program.apply).fingerprint == "67a9f3044906d9d50f0c7a2df303c3b3"
    cluster = cluster_of_0_2(program.settle)
    cluster.deploy(program.settle)
    assert revisions(cluster) == 1


def test_a_member_can_be_renamed_if_the_old_name_stays_as_an_alias(load):
    old, new = load(SETTLE), load(SETTLE, ("REFUND = auto()", "REPAY = auto()\n    REFUND = REPAY"))
    cluster = Cluster(old.settle)
    run = cluster.start(old.settle)
    cluster.deploy(new.settle)
    cluster.send(old.go, "o-1", "")
    assert run.result == "REPAY 52.0"


CHARGE = """
@task
def charge(order: str, cents: int) -> str:
    return f"{cents} cents"

@workflow
def buy() -> str:
    go.wait("o-1")
    return charge("o-1", 400)
"""


def test_a_parameter_cannot_be_inserted_while_the_next_is_renamed_but_each_can_follow_the_other(load):
    renamed = ("cents: int", "amount: int"), ("{cents}", "{amount}")
    old = load(CHARGE)
    cluster = Cluster(old.buy)
    run = cluster.start(old.buy)
    with pytest.raises(
        DeployError, match=r"'cents' was renamed or removed.* could arrive as 'discount'; if it was renamed, deploy"
    ):
        cluster.deploy(load(CHARGE, *renamed, ("amount: int", "discount: int = 0, amount: int = 0")).buy)
    cluster.deploy(load(CHARGE, *renamed).buy)
    cluster.deploy(load(CHARGE, *renamed, ("amount: int", "amount: int, discount: int = 0")).buy)
    cluster.send(old.go, "o-1", "")
    assert run.result == "400 cents"


SUBCLASS = """
@dataclass
class Urgent(Scope):
    action: Action

@task
def handle(scope: Scope) -> str:
    return scope.action.name

@workflow
def flow() -> str:
    go.wait("o-1")
    return handle(Urgent("north", Action.REFUND))
"""


@pytest.mark.parametrize(
    ("pair", "reason"),
    [(INSERTED, r"would arrive as Action\.DELETE"), (("Urgent", "Rush"), "subclass Urgent was removed")],
)
def test_a_subclass_that_a_live_run_may_send_keeps_its_name_and_its_fields(load, pair, reason):
    old = load(SUBCLASS)
    cluster = Cluster(old.flow)
    cluster.start(old.flow)
    with pytest.raises(DeployError, match=f"the task handle has changed incompatibly for live runs.*{reason}"):
        cluster.deploy(load(SUBCLASS, pair).flow)


# Failures

TAKE = """
class OutOfStock(Failure):
    content: Action

@task
def take() -> None:
    raise OutOfStock(Action.REFUND)

@workflow
def order() -> str:
    go.wait("o-1")
    try:
        take()
    except OutOfStock as shortage:
        return shortage.content.name
    return "taken"
"""
UNCAUGHT = "except OutOfStock as shortage:\n        return shortage.content.name", "finally:\n        pass"


@by_release
@pytest.mark.parametrize(
    ("pairs", "reason"),
    [
        ([("OutOfStock", "SoldOut")], "the failure OutOfStock seems to be renamed: live runs of order 0.0 catch"),
        ([UNCAUGHT, INSERTED], r"the failure OutOfStock has changed incompatibly .* Action\.DELETE"),
    ],
    ids=["renamed", "no longer caught"],
)
def test_a_failure_that_a_live_run_catches_keeps_its_name_and_its_content(load, make_cluster, pairs, reason):
    old = load(TAKE)
    cluster = make_cluster(old.order)
    cluster.start(old.order)
    with pytest.raises(DeployError, match=reason):
        cluster.deploy(load(TAKE, *pairs).order)


def test_a_live_run_catches_the_failure_of_a_later_release_in_the_test_kit(load):
    first = load(TAKE)
    cluster = Cluster(first.order)
    run = cluster.start(first.order)
    for _ in range(2):
        cluster.deploy(load(TAKE).order)
    cluster.send(first.go, "o-1", "")
    assert run.result == "REFUND"


# Events

DECIDE = """
decided = Event("decided", Action, queue=5)

@workflow
def decide() -> list[str]:
    return [decided.wait("k").name, decided.wait("k").name]

@workflow
def parent() -> list[str]:
    go.wait("o-1")
    return decide()
"""
AUDIT = """
decided = Event("decided", Action)

@workflow
def audit() -> str:
    return decided.wait("other").name
"""


def test_an_event_can_gain_a_member_once_no_run_could_get_it_unprepared(load):
    old, new = load(DECIDE), load(DECIDE, APPENDED)
    cluster = Cluster(old.parent)
    run = cluster.start(old.parent)
    with pytest.raises(DeployError, match=r"the event decided has changed incompatibly for child runs of decide 0\.0"):
        cluster.deploy(new.parent)
    cluster.terminate(run)
    cluster.deploy(new.parent)


def test_workflows_that_share_an_event_change_it_together(load):
    cluster = Cluster(load(DECIDE).decide, load(AUDIT).audit)
    with pytest.raises(DeployError, match=r"the event decided has changed incompatibly for new runs of audit 0\.0"):
        cluster.deploy(load(DECIDE, APPENDED).decide)
    cluster.deploy(load(DECIDE, APPENDED).decide, load(AUDIT, APPENDED).audit)


def test_a_new_workflow_cannot_read_a_shared_event_differently(load):
    with pytest.raises(DeployError, match=r"the event decided .* new runs of decide 0\.0: Action\.REFUND would arrive"):
        Cluster(load(DECIDE).decide).deploy(load(AUDIT, INSERTED).audit)


@pytest.mark.parametrize("pair", [INSERTED, APPENDED], ids=["misread", "unreadable"])
def test_register_refuses_a_changed_event_of_live_runs(load, pair):
    old = load(DECIDE)
    cluster = Cluster(old.decide)
    cluster.start(old.decide)
    with pytest.raises(DeployError, match=r"(?s)the event decided has changed incompatibly.*`konik deploy --force`"):
        run_blocking(load(DECIDE, pair).decide.register(EngineClient(cluster.engine)))


def test_register_says_how_workflows_change_a_shared_event(load):
    cluster = Cluster(load(DECIDE).decide, load(AUDIT).audit)
    with pytest.raises(DeployError, match="`konik deploy` changes several workflows together"):
        run_blocking(load(DECIDE, APPENDED).decide.register(EngineClient(cluster.engine)))


def test_a_rollback_does_not_misread_the_events_that_wait(load):
    new = load(DECIDE, APPENDED)
    cluster = Cluster(load(DECIDE).decide)
    cluster.deploy(new.decide)
    cluster.send(new.decided, "k", new.Action.DELETE)
    with pytest.raises(DeployError, match="the event decided has changed incompatibly for sent events that no run"):
        cluster.rollback(new.decide)


@pytest.mark.parametrize("sent_by", ["first", "second"])
def test_an_event_that_has_waited_through_two_deploys_keeps_its_meaning(load, sent_by):
    def with_field(line):
        return load(AUDIT, ('", Action)', '", Scope)'), (".name", ".region"), ("region: str\n", f"region: str\n{line}"))

    first, second, third = map(with_field, ["    days: int = 0\n", "", "    days: timedelta = timedelta(0)\n"])
    cluster = Cluster(first.audit)
    if sent_by == "first":
        cluster.send(first.decided, "other", first.Scope("north", 5))
    cluster.skip(timedelta(minutes=1))
    cluster.deploy(second.audit)
    cluster.skip(timedelta(minutes=1))
    if sent_by == "first":
        with pytest.raises(DeployError, match=r"no run has received yet: Scope\.days has changed from int to"):
            cluster.deploy(third.audit)
    else:
        cluster.send(second.decided, "other", second.Scope("north"))
        cluster.deploy(third.audit)
    assert cluster.start(second.audit).result == "north"


def retention(cluster):
    stored = cluster.engine.get("GetExternalEventDef", ExternalEventDefId(name="decided"), ExternalEventDef)
    return stored.correlated_event_config.queue_limit, stored.correlated_event_config.ttl_seconds


@by_release
@pytest.mark.parametrize("way", ["deploy", "register", "together"])
def test_another_workflow_does_not_take_away_an_events_queue(load, make_cluster, way, caplog):
    queued, other = load(DECIDE), load(AUDIT, ('", Action)', '", Action, expires=timedelta(seconds=5))'))
    cluster = make_cluster(queued.decide)
    flows = [other.audit, *[queued.decide] * (way == "together")]
    with pytest.raises(DeployError, match="audit and decide wait for the event decided"):
        run_blocking(other.audit.register(EngineClient(cluster.engine))) if way == "register" else cluster.deploy(
            *flows
        )
    cluster.deploy(*flows, force=True)
    for action in queued.Action:
        cluster.send(queued.decided, "k", action)
    cluster.skip(timedelta(minutes=1))
    assert cluster.start(queued.decide).result == ["KEEP", "REFUND"]
    assert "the event decided gets queue=5 and expires=None, because another workflow" in caplog.text


def test_a_workflow_gives_up_its_own_queue_when_its_runs_have_finished(load):
    old, new = load(DECIDE), load(DECIDE, (", queue=5", ", expires=timedelta(seconds=5)"))
    cluster = Cluster(old.decide)
    run = cluster.start(old.decide)
    cluster.deploy(new.decide)
    assert retention(cluster) == (5, 5)
    cluster.terminate(run)
    cluster.deploy(new.decide)
    assert retention(cluster) == (0, 5)


# Forms

REFUND = """
@dataclass
class Approval:
    approved: bool
    limit: int | None = 5

@workflow
def refund() -> str:
    answer = ask(Approval, group="finance")
    return f"{answer.approved} {answer.limit}"
"""


@by_release
@pytest.mark.parametrize(
    ("pair", "answer", "result"),
    [
        (("= 5\n", '= 5\n    note: str = ""\n'), (True, 1), "True 1"),
        (("= 5\n", "= None\n"), (True,), "True None"),
    ],
    ids=["a new field", "another default"],
)
def test_the_new_class_answers_a_form_that_was_open_before(load, make_cluster, pair, answer, result):
    old, new = load(REFUND), load(REFUND, pair)
    cluster = make_cluster(old.refund)
    run = cluster.start(old.refund)
    cluster.deploy(new.refund)
    cluster.answer(new.Approval(*answer))
    assert run.result == result


def test_an_int_answers_a_field_of_floats(load):
    program = load(REFUND, ("int | None", "float"))
    cluster = Cluster(program.refund)
    run = cluster.start(program.refund)
    cluster.answer(program.Approval(True, 2))
    assert run.result == "True 2.0"


def test_a_struct_answers_a_field_of_a_form(load):
    program = load(REFUND, STRUCT, ("int | None = 5", "Scope"), ("answer.limit", "answer.limit.region"))
    cluster = Cluster(program.refund)
    run = cluster.start(program.refund)
    cluster.answer(program.Approval(True, program.Scope("north")))
    assert run.result == "True north"


def test_the_class_of_an_open_form_keeps_its_name(load):
    old = load(REFUND)
    cluster = Cluster(old.refund)
    cluster.start(old.refund)
    with pytest.raises(DeployError, match="the form approval seems to be renamed"):
        cluster.deploy(load(REFUND, ("Approval", "Decision")).refund)


def test_unrelated_forms_may_have_one_name(load):
    other = ("def refund", "def hire"), ("approved", "salary")
    cluster = Cluster(load(REFUND).refund, load(REFUND, *other).hire)
    cluster.deploy(load(REFUND, *other, ("salary: bool", "salary: int")).hire)


# Schedules

REPORT = """
from konik.sdk import reveal
@workflow
def report(scope: Scope, token: str = "") -> str:
    return reveal(scope.region)
"""
MASKED_TOKEN = "token: str", "token: Annotated[str, Var(masked=True)]"
MASKED_SCOPE = "scope: Scope", "scope: Annotated[Scope, Var(masked=True)]"
STRUCT = "@dataclass\nclass Scope", "@struct\n@dataclass\nclass Scope"


@pytest.mark.parametrize(
    "pairs", [[], [MASKED_TOKEN], [MASKED_SCOPE], [STRUCT]], ids=["plain", "token", "scope", "struct"]
)
def test_the_same_call_finds_its_schedule_after_the_class_has_gained_or_lost_a_field(load, pairs):
    old, new = load(REPORT, *pairs), load(REPORT, *pairs, WITH_TOTALS)
    cluster, ids = Cluster(), set()
    for program in (old, old, new, new, old):
        cluster.deploy(program.report)
        ids.add(cluster.start(program.report.every(DAILY), program.Scope("north"), "secret").id)
    assert len(ids) == len(cluster.schedules()) == 1


def test_other_inputs_need_another_schedule_which_an_old_process_leaves_alone(load):
    old, new = load(REPORT), load(REPORT, WITH_TOTALS, ("scope.region", "str(scope.with_totals)"))
    cluster = Cluster(old.report)
    first = cluster.start(old.report.every(DAILY), old.Scope("north"))
    cluster.deploy(new.report)
    with pytest.raises(WorkflowError, match="with other times or inputs"):
        cluster.start(new.report.every(DAILY), new.Scope("north", True))
    second = cluster.start(new.report.every(DAILY, id="totals"), new.Scope("north", True))
    assert cluster.start(old.report.every(DAILY), old.Scope("north")).id == first.id != second.id
    assert [each.trigger().result for each in (first, second)] == ["False", "True"]


def test_a_masked_input_with_another_value_is_still_refused(load):
    old, new = load(REPORT, MASKED_SCOPE), load(REPORT, MASKED_SCOPE, WITH_TOTALS)
    cluster = Cluster(old.report)
    cluster.start(old.report.every(DAILY), old.Scope("north"))
    cluster.deploy(new.report)
    with pytest.raises(AlreadyExists, match="differs from this one in its masked inputs"):
        cluster.start(new.report.every(DAILY), new.Scope("north", True))


def test_an_input_keeps_the_required_keys_of_its_typed_dict(load):
    as_dict = ("@dataclass\nclass Scope", "class Scope(TypedDict)"), ("scope.region", "str(scope.get('region'))")
    cluster = Cluster(load(REPORT, *as_dict).report)
    with pytest.raises(DeployError, match=r"the input scope of report .* dict\.region was replaced by the dict\.area"):
        cluster.deploy(load(REPORT, *as_dict, ("region", "area")).report)


def test_a_masked_input_must_fit_by_its_type(load):
    old = load(REPORT, MASKED_SCOPE)
    cluster = Cluster(old.report)
    cluster.start(old.report.every(DAILY, id="daily"), old.Scope("north"))
    with pytest.raises(DeployError, match=r"the schedule daily could no longer start report: .*Scope\.shop has no"):
        cluster.deploy(load(REPORT, MASKED_SCOPE, ("region: str\n", "region: str\n    shop: str\n")).report)


@pytest.mark.parametrize("member", ["REFUND", "DELETE"])
def test_a_rollback_looks_at_the_members_that_a_schedule_uses(load, member):
    typed = 'token: str = ""', "action: Action"
    new = load(REPORT, typed, APPENDED)
    cluster = Cluster(load(REPORT, typed).report)
    cluster.deploy(new.report)
    schedule = cluster.start(new.report.every(DAILY, id="daily"), new.Scope("north"), new.Action[member])
    if member == "DELETE":
        with pytest.raises(DeployError, match="the schedule daily could no longer start report"):
            cluster.rollback(new.report)
    else:
        cluster.rollback(new.report)
    assert schedule.trigger().result == "north"


def test_a_workflow_is_not_deleted_while_a_schedule_needs_it(load):
    old, new = load(REPORT, (', token: str = ""', "")), load(REPORT)
    cluster = Cluster(old.report)
    cluster.deploy(new.report)
    schedule = cluster.start(new.report.every(DAILY, id="daily"), new.Scope("north"), "secret")
    with pytest.raises(FailedPrecondition, match=r"the schedule daily needs report 0\.1: it would have no version"):
        cluster.undeploy(new.report)
    with pytest.raises(FailedPrecondition, match=r"the schedule daily needs report 0\.1: it gives 'token'"):
        cluster.undeploy(new.report, "0.1")
    cluster.undeploy(new.report, "0.0")
    assert schedule.trigger().result == "north"
    cluster.undeploy(new.report, force=True)
