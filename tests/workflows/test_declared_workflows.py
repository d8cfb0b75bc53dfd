"""A workflow whose body is `...` stands for one that another codebase deploys."""

from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta
from typing import Annotated

import pytest

from konik.api.pb.metadata_requests_pb2 import GetLatestWfSpecRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import (
    AlreadyExists,
    DeployError,
    Failure,
    NotFound,
    RunFailed,
    Var,
    Workflow,
    WorkflowError,
    parallel,
    spawn,
    task,
    undo,
    workflow,
)
from konik.sdk.client.deployment import plans
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration import declarations
from konik.sdk.registration import workflows as registration
from konik.statemachine import version
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version
from tests.samples import sample
from tests.workflows.python import module_of

pytestmark = pytest.mark.slow

Masked = Annotated[str, Var(masked=True)]


@dataclass
class Parcel:
    address: str
    grams: int = 0


@dataclass
class Address:
    address: str


@dataclass
class Weight:
    grams: int


class Undeliverable(Failure):
    pass


@workflow(name="ship")
def owned(parcel: Parcel, carrier: str = "post") -> str:
    if not parcel.address:
        raise Undeliverable("no address")
    return f"{carrier} to {parcel.address}"


@workflow(name="ship")
def improved(parcel: Parcel, carrier: str = "drone") -> str:
    return f"{carrier} to {parcel.address}"


@workflow
def ship(parcel: Address, carrier: str = "stale") -> str: ...


@workflow
def buy(address: str) -> str:
    try:
        return ship(Address(address))
    except Undeliverable:
        return "refunded"


def current(cluster, name="ship"):
    return cluster.engine.get("GetLatestWfSpec", GetLatestWfSpecRequest(name=name), WfSpec)


def test_it_is_started_scheduled_and_looked_up():
    cluster = Cluster(owned)
    run = cluster.start(ship.options(id="one"), Address("Bonn"))
    assert run.result == cluster.sync_client().run(ship, "one").result() == "post to Bonn"
    cluster.start(ship.every("0 * * * *"), Address("Kiel"))
    cluster.skip(timedelta(hours=1))
    assert sorted(each.result() for each in cluster.sync_client().runs(ship)) == ["post to Bonn", "post to Kiel"]


WAYS = {
    "register": lambda cluster, each: cluster.sync_client().register(each),
    "deploy": lambda cluster, each: cluster.deploy(each),
    "forced deploy": lambda cluster, each: cluster.deploy(each, force=True, migrate=True),
}


@pytest.mark.parametrize("way", WAYS)
def test_it_is_never_registered_over_the_owners_code(way):
    cluster = Cluster(owned)
    before = current(cluster)
    WAYS[way](cluster, ship)
    WAYS[way](cluster, buy)
    assert current(cluster) == before
    assert cluster.start(buy, "Bonn").result == "post to Bonn"
    assert cluster.start(buy, "").result == "refunded"


def test_a_parent_starts_the_owners_current_code_with_its_defaults():
    cluster = Cluster(owned, buy)
    parent = current(cluster, "buy").id
    assert not run_blocking(plans.plan_deploy(cluster.client(), [buy])).changes[0].is_changed
    cluster.deploy(improved)
    assert cluster.start(buy, "Bonn").result == "drone to Bonn"
    assert run_blocking(buy.register(cluster.client())).id == parent


def test_the_parents_next_deploy_releases_the_owners_old_version():
    cluster = Cluster(owned, buy)
    cluster.deploy(improved)
    assert run_blocking(plans.plan_deploy(cluster.client(), [buy])).changes[0].is_changed
    cluster.deploy(buy)
    cluster.undeploy("ship", "0.0")
    assert cluster.start(buy, "Bonn").result == "drone to Bonn"


def test_a_workflow_of_its_name_stands_in_for_it_in_the_test_kit():
    assert Cluster(buy, improved).start(buy, "Bonn").result == "drone to Bonn"


def test_one_deploy_takes_the_code_and_its_declaration_in_any_order():
    cluster = Cluster()
    cluster.deploy(buy, ship, owned)
    assert cluster.start(buy, "Bonn").result == "post to Bonn"
    assert not any(each.is_changed for each in run_blocking(plans.plan_deploy(cluster.client(), [buy, owned])).changes)


@workflow
def careless(how: str) -> str:
    if how == "spawn":
        spawn(audit, "a")
    else:
        with suppress(Exception):
            audit("a")
    return "done"


@pytest.mark.parametrize("how", ["call", "spawn"])
@pytest.mark.parametrize("way", WAYS)
def test_a_missing_child_is_an_incident_that_is_rescued_after_its_deploy(way, how, caplog):
    cluster = Cluster()
    WAYS[way](cluster, careless)
    assert "audit is only declared, and cannot start" in caplog.text
    WAYS[way](cluster, audit)
    run = cluster.start(careless, how)
    (incident,) = cluster.incidents()
    assert "audit is only declared. Deploy its code" in incident.error
    cluster.deploy(real_audit)
    cluster.rescue_incident(incident)
    assert (run.result, cluster.calls) == ("done", [("record", "a")])


@workflow
def careful(is_concurrent: bool = False) -> str:
    undo(record, "undone")
    try:
        if is_concurrent:
            for name in parallel(["a"]):
                audit(name)
        else:
            audit("a")
    finally:
        record("cleaned")
    return "done"


@workflow
def above_careful() -> str:
    undo(record, "undone above")
    return careful()


@pytest.mark.parametrize("start", [(careful,), (careful, True), (above_careful,)])
def test_a_run_waits_for_its_missing_child_before_it_cleans_up(start):
    cluster = Cluster(start[0])
    run = cluster.start(*start)
    cluster.skip(timedelta(days=29))
    (incident,) = cluster.incidents()
    cluster.rescue_incident(incident)  # It is too early, so the run is held again.
    (incident,) = cluster.incidents()
    assert (incident.state, cluster.calls) == ("held", [])
    cluster.deploy(real_audit)
    cluster.rescue_incident(incident)
    assert (run.result, cluster.calls) == ("done", [("record", "a"), ("record", "cleaned")])


def test_a_run_that_waits_in_vain_fails_once_and_is_not_told_to_rescue():
    cluster = Cluster(above_careful)
    run = cluster.start(above_careful)
    cluster.skip(timedelta(days=31))
    with pytest.raises(RunFailed, match="audit is only declared") as failed:
        _ = run.result
    assert "rescue" not in str(failed.value)
    assert [text for _, text in cluster.calls] == ["cleaned", "undone", "undone above"]


def test_a_missing_child_does_not_hold_up_an_abort():
    @workflow
    def auditing_twice() -> None:
        try:
            audit("a")
        finally:
            audit("b")

    cluster = Cluster(auditing_twice)
    run = cluster.start(auditing_twice)
    run.abort()
    assert run.status == "ERROR"


@pytest.mark.parametrize("periods", [(None, None), (None, timedelta(2)), (timedelta(2), None)])
def test_a_run_that_waits_for_its_child_migrates(periods):
    @workflow(name="patient", hold_failures=periods[0])
    def old() -> str:
        undo(record, "undone")
        audit("a")
        return "old"

    @workflow(name="patient", hold_failures=periods[1])
    def new() -> str:
        undo(record, "undone")
        audit("a")
        return "new"

    cluster = Cluster(old)
    run = cluster.start(old)
    cluster.skip(timedelta(1))
    (before,) = cluster.incidents()
    cluster.deploy(new, migrate=True)
    (after,) = cluster.incidents()
    old_period, new_period = (each or timedelta(30) for each in periods)
    assert after.held_until - before.held_until == new_period - old_period
    cluster.deploy(real_audit)
    run.rescue()
    assert (run.result, cluster.calls) == ("new", [("record", "a")])


@pytest.mark.parametrize("way", WAYS)
def test_one_that_a_parent_calls_or_that_promises_a_result_does_not_start(way):
    cluster = Cluster(audit, audited)
    WAYS[way](cluster, ship)
    for start in ((ship, Address("Bonn")), (audit, "a"), (audit.every("0 8 * * *"), "a")):
        with pytest.raises(NotFound, match="is only declared"):
            cluster.start(*start)


def test_the_placeholder_of_an_earlier_release_does_nothing_until_the_parent_is_deployed_again():
    cluster = cluster_of_version(7)
    with sdk_of_any_version("-earlier"):
        cluster.deploy(audited)
    activate(cluster, version.KNOWN)
    assert cluster.start(audited, "a").result == "done"
    cluster.deploy(audited)
    assert cluster.start(audited, "a").is_held


def test_one_that_nothing_calls_does_not_hold_up_other_workflows(caplog):
    @workflow
    def other() -> int:
        return 1

    cluster = Cluster()
    cluster.deploy(ship, other)
    assert cluster.start(other).result == 1
    assert "ship is only declared" in caplog.text


def misfits():
    @workflow(name="ship")
    def renamed(box: Parcel) -> str: ...

    yield renamed, "'parcel' is missing from the declaration; the parameter 'box' exists only in the declaration"

    @workflow(name="ship")
    def lacks_field(parcel: Weight) -> str: ...

    yield lacks_field, r"Parcel\.address has no default in the workflow, and is missing from the declaration"

    @workflow(name="ship")
    def other_input(parcel: Parcel, carrier: int = 0) -> str: ...

    yield other_input, "'carrier' is int in the declaration and str in the workflow"

    @workflow(name="ship")
    def other_result(parcel: Parcel) -> int: ...

    yield other_result, "the result is int in the declaration and str in the workflow"

    @workflow(name="ship")
    def optional(parcel: Parcel | None = None) -> str: ...

    yield optional, "'parcel' has a default only in the declaration"

    @workflow(name="ship")
    def masked(parcel: Parcel, carrier: Masked) -> str:
        raise NotImplementedError

    yield masked, "'carrier' is masked only in the declaration"


@pytest.mark.parametrize(("declaration", "reason"), sample(misfits(), every=6))
def test_a_deploy_refuses_one_that_does_not_fit(declaration, reason):
    with pytest.raises(DeployError, match=f"does not fit ship 0.0: .*{reason}"):
        Cluster(owned).deploy(declaration)
    with pytest.raises(DeployError, match=reason):
        Cluster().deploy(declaration, owned)


def test_a_masked_result_must_be_declared():
    @workflow(name="ship")
    def secretive(parcel: Parcel, carrier: str = "") -> Masked:
        return "token"

    with pytest.raises(DeployError, match="the result is masked in the workflow, but not in the declaration"):
        Cluster(secretive).sync_client().register(buy)


def test_the_text_of_its_failure_is_masked_in_the_parent():
    @task
    def tell(text: str) -> None:
        pass

    @workflow
    def careful() -> None:
        try:
            ship(Address(""))
        except Undeliverable as error:
            tell(str(error))

    nodes = careful.compile().thread_specs["entrypoint"].nodes.values()
    assert [each.masked for node in nodes for each in node.task.variables] == [True]


def test_one_for_a_workflow_of_the_builder_is_checked_by_its_variables():
    @workflow(name="count")
    def fitting(number: int) -> None: ...

    @workflow(name="count")
    def unfit(number: str) -> None: ...

    cluster = Cluster(Workflow("count", lambda wf: wf.declare_int("number").required()))
    cluster.deploy(fitting)
    assert not current(cluster, "count").module
    with pytest.raises(DeployError, match="'number' is STR in the declaration and INT in the workflow"):
        cluster.deploy(unfit)


def breaking():
    @workflow(name="ship")
    def needs_more(parcel: Parcel, carrier: str) -> str:
        return carrier

    @workflow(name="ship")
    def other_input(parcel: Weight) -> str:
        return "sent"

    @workflow(name="ship")
    def other_result(parcel: Parcel, carrier: str = "") -> int:
        return 1

    return other_input, needs_more, other_result


@pytest.mark.parametrize("changed", sample(breaking(), every=3))
def test_the_owners_deploy_refuses_to_break_a_parent(changed, caplog):
    cluster = Cluster(owned, buy)
    with pytest.raises(DeployError, match=r"new runs of buy 0\.0"):
        cluster.deploy(changed)
    cluster.deploy(changed, force=True)
    cluster.sync_client().register(buy)  # Its worker can still start.
    assert "the declaration does not fit ship" in caplog.text
    with pytest.raises(DeployError, match="the declaration does not fit ship"):
        cluster.deploy(buy)


@workflow
def audit(order: str) -> None: ...


@workflow
def audited(order: str) -> str:
    audit(order)
    return "done"


@task
def record(order: str) -> None:
    pass


@workflow(name="audit")
def real_audit(order: str) -> None:
    record(order)


def test_an_empty_body_that_nothing_calls_does_nothing(caplog):
    assert Cluster(audit).start(audit, "a").result is None
    assert "audit has an empty body, so its runs do nothing" in caplog.text


def test_an_empty_body_can_change_its_signature():
    @workflow(name="audit")
    def longer(order: str, reason: str) -> None: ...

    cluster = Cluster(audit)
    cluster.deploy(longer)
    assert cluster.start(longer, "a", "b").result is None


@workflow(name="audit")
def retired_audit(order: str) -> None:
    """Orders are no longer audited."""


@pytest.mark.parametrize("case", ["deploy", "force", "migrate", "register", "with other code", "another file"])
def test_a_docstring_never_empties_a_deployed_workflow(case, caplog):
    cluster = Cluster(real_audit, retries=True)
    if case in ("deploy", "force", "migrate"):
        cluster.sync_client().deploy(retired_audit, force=case == "force", migrate=case == "migrate")
    elif case == "register":
        cluster.sync_client().register(retired_audit)
    elif case == "with other code":
        cluster.deploy(retired_audit, owned)
    else:
        text = "from konik.sdk import workflow\n@workflow\ndef audit(order: str) -> None: 'Theirs.'\n"
        cluster.deploy(module_of(text).audit)
    assert current(cluster, "audit").id.revision == 0
    assert "audit is only declared, so 0.0 stays current" in caplog.text


def test_emptying_a_deployed_workflow_causes_a_warning(caplog):
    cluster = Cluster(real_audit)

    def real_audit_emptied():
        @workflow(name="audit")
        def real_audit(order: str) -> None: ...

        return real_audit

    cluster.deploy(real_audit_emptied())
    assert "audit is only declared, so 0.0 stays current" in caplog.text


@pytest.mark.parametrize("earlier", [[], [audit]])
@pytest.mark.parametrize("way", WAYS)
def test_code_that_its_owner_deploys_meanwhile_is_not_replaced(way, earlier, monkeypatch):
    cluster, look_up = Cluster(*earlier), declarations.look_up

    async def before_the_owners_deploy(client, workflows):
        monkeypatch.undo()
        found = await look_up(client, workflows)
        await cluster.client().deploy(real_audit)
        return found

    monkeypatch.setattr(declarations, "look_up", before_the_owners_deploy)
    with suppress(DeployError):
        WAYS[way](cluster, audit)
    cluster.start(audit, "a")
    assert cluster.calls == [("record", "a")]


@workflow(name="audit")
def earlier_audit(order: str, reason: str = "") -> None: ...


@pytest.mark.parametrize("earlier", [[], [audit], [earlier_audit]])
@pytest.mark.parametrize("way", WAYS)
def test_code_that_its_owner_deploys_after_the_last_look_is_not_replaced(way, earlier, monkeypatch):
    cluster, children = Cluster(*earlier), registration._children

    async def after_the_owners_deploy(*arguments):
        monkeypatch.undo()
        await cluster.client().deploy(real_audit)
        return await children(*arguments)

    monkeypatch.setattr(registration, "_children", after_the_owners_deploy)
    with suppress(AlreadyExists):
        WAYS[way](cluster, audit)
    cluster.start(audit, "a")
    assert cluster.calls == [("record", "a")]


def test_a_body_that_raises_another_error_is_code():
    class NotImplementedErrorInRegion(Failure):
        pass

    @workflow(name="audit")
    def closed(order: str) -> None:
        raise NotImplementedErrorInRegion(order)

    cluster = Cluster(real_audit)
    cluster.deploy(closed)
    assert cluster.start(closed, "a").status == "EXCEPTION"


def test_a_body_that_calls_a_task_for_its_error_is_code():
    @workflow
    def unfinished(order: str) -> None:
        raise NotImplementedError(record(order))

    cluster = Cluster(unfinished, retries=False)
    assert cluster.start(unfinished, "a").status == "ERROR"
    assert cluster.calls == [("record", "a")]


def test_such_a_body_replaces_the_code_before_it():
    @workflow(name="audit")
    def unfinished(order: str) -> None:
        raise NotImplementedError(record(order))

    cluster = Cluster(real_audit, retries=False)
    cluster.deploy(unfinished)
    assert cluster.start(unfinished, "a").status == "ERROR"


def test_a_parent_gets_a_new_version_when_its_empty_child_becomes_a_declaration():
    def parent_of(child):
        @workflow
        def parent() -> None:
            child()

        return parent

    @workflow(name="child")
    def empty() -> None:
        pass

    @workflow(name="child")
    def declared() -> None: ...

    cluster = Cluster(parent_of(empty), retries=True)
    before = current(cluster, "parent").id
    cluster.sync_client().register(parent_of(declared))
    assert current(cluster, "parent").id != before


def test_a_local_run_raises_because_it_has_no_result():
    with pytest.raises(WorkflowError, match="ship is only declared, so a local run cannot get its result"):
        buy("Oslo")
