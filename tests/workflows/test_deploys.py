"""Code changes while runs are in flight: deploys, restarts of old processes, rollbacks and deletions."""

from datetime import timedelta
from functools import cache

import pytest

from konik.api.pb.event_requests_pb2 import DeleteExternalEventDefRequest
from konik.api.pb.ids_pb2 import ExternalEventDefId, StructDefId, TaskDefId, WfSpecId
from konik.api.pb.metadata_requests_pb2 import (
    DeleteStructDefRequest,
    DeleteTaskDefRequest,
    DeleteWfSpecRequest,
    GetLatestWfSpecRequest,
)
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import AlreadyExists, DeployError, Event, FailedPrecondition, Workflow, workflow
from konik.sdk.cli.differences import workflow_difference
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_served
from konik.statemachine import limits
from konik.testing import Cluster
from konik.testing.client import EngineClient
from tests.engine.invariants import check_indexes
from tests.samples import sample
from tests.workflows.shop import NEW, OLD, edited, release

STRUCTS = ("@dataclass", "@struct\n@dataclass"), ("Event, task", "Event, struct, task")


@pytest.fixture(scope="module")
def load(tmp_path_factory):
    """Imports an edited text. Tests share the module of each text, so that its workflows are compiled once."""
    folder = tmp_path_factory.mktemp("releases")
    return cache(lambda text, *pairs: release(edited(text, *pairs), folder))


@pytest.fixture
def old(load):
    return load(OLD)


@pytest.fixture
def new(load):
    return load(NEW)


def deployed(*releases):
    cluster = Cluster(retries=True)
    for each in releases:
        cluster.deploy(each.buy)
    return cluster


def current(cluster, name="shop-buy"):
    id = cluster.engine.get("GetLatestWfSpec", GetLatestWfSpecRequest(name=name), WfSpec).id
    return f"{id.major_version}.{id.revision}"


def restart(cluster, program):
    """Does what a worker's process does when it starts. Returns the version that it finds."""
    client = EngineClient(cluster.engine)
    run_blocking(register_served(client, program.buy.tasks))
    return run_blocking(program.buy.register(client)).id


def waiting(cluster, program, id="a"):
    return cluster.start(program.buy, program.Order(id, 100), wait=True)


# Deploys


@pytest.mark.parametrize("pairs", [(), STRUCTS], ids=["dataclass", "struct"])
def test_a_live_run_keeps_its_version_and_its_child_while_a_new_run_gets_the_new_ones(load, pairs):
    old, new = load(OLD, *pairs), load(NEW, *pairs)
    cluster = Cluster(old.buy)
    live = waiting(cluster, old)
    cluster.deploy(new.buy)
    cluster.send(old.paid, "a", "now")
    assert live.result == "a 70 USD none"
    assert cluster.start(new.buy, new.Order("b", 100, "spring")).result == "b 90.5 EUR spring"


def test_a_parent_keeps_its_child_until_it_is_deployed_itself(old, load):
    other = load(OLD, ("cents - discount", "cents - discount - 1"))
    cluster = deployed(old)
    cluster.deploy(other.price)
    assert cluster.start(other.price, 100).result == 99
    assert cluster.start(old.buy, old.Order("a", 100)).result == "a 70"
    cluster.deploy(other.buy)
    assert cluster.start(old.buy, old.Order("a", 100)).result == "a 69"


def test_a_spawned_child_and_its_own_child_are_those_of_the_parents_version(load):
    spawning = OLD + '\n@workflow\ndef outer() -> None:\n    paid.wait("k")\n    spawn(buy, Order("a", 100))\n'
    spawning = edited(spawning, ("Event, task", "Event, spawn, task"))
    old, new = load(spawning), load(spawning, ("cents - discount", "0"))
    cluster = Cluster(old.outer)
    cluster.start(old.outer)
    cluster.deploy(new.outer)
    cluster.send(old.paid, "k", "now")
    assert cluster.calls == [("shop-charge", new.Order("a", 100), 70)]


def test_a_comment_or_a_docstring_makes_no_version_but_updates_the_source(old, load):
    cluster = deployed(old)
    cluster.deploy(load(OLD, ("    if wait:", '    """Buys."""\n    # Later.\n    if wait:')).buy)
    spec = cluster.engine.get("GetLatestWfSpec", GetLatestWfSpecRequest(name="shop-buy"), WfSpec)
    assert current(cluster) == "0.0" and "# Later." in spec.sources[0].text


@pytest.mark.parametrize("parameter", ["cents: float, discount: int", "cents: int, discount: float"])
def test_a_parameter_changes_its_type_in_a_new_major_version(old, load, parameter):
    new = load(OLD, ("cents: int, discount: int", parameter), ("cents - discount", "int(cents - discount)"))
    cluster = deployed(old)
    live = waiting(cluster, old)
    cluster.deploy(new.buy)
    assert current(cluster, "shop-price") == "1.0"
    cluster.send(old.paid, "a", "now")
    assert live.result == "a 70"
    cluster.rollback(new.price)
    assert current(cluster, "shop-price") == "2.0"


def test_an_incompatible_task_is_refused_with_the_reason_and_nothing_changes(old, load):
    broken = load(NEW, ('currency: str = "USD"', "currency: str"))
    cluster = deployed(old)
    with pytest.raises(DeployError, match=r"'currency' has no default.*name='shop-charge-2'.*--force"):
        cluster.deploy(broken.buy)
    with pytest.raises(AlreadyExists, match="'currency' has no default"):
        restart(cluster, broken)
    assert current(cluster) == current(cluster, "shop-price") == "0.0"


@pytest.mark.parametrize("force", [False, True])
def test_a_workflow_event_with_a_new_type_is_refused_and_nothing_changes(load, force):
    text = edited(
        OLD, ("task, workflow", "WorkflowEvent, task, workflow"), ("    if wait:", "    sold.throw(1)\n    if wait:")
    )
    text += '\nsold = WorkflowEvent("sold", int)\n'
    cluster = deployed(load(text))
    new = load(text, ('"sold", int', '"sold", str'), ("throw(1)", 'throw("1")'), ("cents - discount", "0"))
    refusal = "the workflow event sold cannot change its type: the content is STR in the code, INT in the cluster"
    with pytest.raises(DeployError, match=refusal):
        cluster.deploy(new.buy, force=force)
    assert current(cluster) == current(cluster, "shop-price") == "0.0"


def test_a_struct_with_a_new_required_field_is_refused_and_nothing_changes(load):
    cluster = deployed(load(OLD, *STRUCTS))
    new = load(OLD, *STRUCTS, ("    cents: int\n", "    cents: int\n    shop: str\n"), ("cents - discount", "0"))
    with pytest.raises(DeployError, match="the struct order cannot change its required fields: shop"):
        cluster.deploy(new.buy, force=True)
    assert current(cluster) == current(cluster, "shop-price") == "0.0"


def test_unchanged_nested_structs_are_deployed_again(load):
    item = ("class Order:\n", "class Item:\n    name: str\n\n@struct\n@dataclass\nclass Order:\n")
    fields = ("    cents: int\n", "    cents: int\n    first: Item\n    all: list[Item]\n    named: dict[str, Item]\n")
    program = load(OLD, *STRUCTS, item, fields)
    assert current(deployed(program, program)) == "0.0"


def test_an_event_keeps_its_type_while_its_workflow_has_live_runs(old, load):
    cluster, new = deployed(old), load(OLD, ('paid", str', 'paid", int'))
    live = waiting(cluster, old)
    with pytest.raises(DeployError, match="live runs of shop-buy could no longer receive the event shop-paid"):
        cluster.deploy(new.buy)
    cluster.send(old.paid, "a", "now")
    assert live.result == "a 70"
    cluster.deploy(new.buy)
    assert current(cluster) == "0.1"


def test_a_task_is_compared_with_every_revision_since_the_last_forced_one(old, new, load):
    required = load(NEW, ('coupon: str = "none"', "coupon: str"))
    cluster = deployed(old, new)
    with pytest.raises(DeployError, match=r"Order\.coupon has no default"):
        cluster.deploy(required.buy)
    cluster.deploy(required.buy, force=True)
    cluster.deploy(load(NEW, ('coupon: str = "none"', "coupon: str | None")).buy)
    assert cluster.start(required.buy, required.Order("a", 100, "x")).result == "a 90.5 EUR x"


def test_a_stub_of_another_programs_task_adds_no_revision(old, load):
    caller = load(OLD, ('return f"{order.id} {amount}"', "..."), ("order: Order, amount", "order: dict, amount"))
    cluster = deployed(old, caller)
    assert len(cluster.engine.get("GetTaskDef", TaskDefId(name="shop-charge"), TaskDef).revisions) == 1


def test_a_replaced_task_stays_replaced_unless_it_is_defined_again(old, new):
    cluster = Cluster(old.buy)
    cluster.replace(old.charge, lambda order, amount: "mock")
    cluster.deploy(old.buy)
    assert cluster.start(old.buy, old.Order("a", 100)).result == "mock"
    cluster.deploy(new.buy)
    assert cluster.start(new.buy, new.Order("a", 100)).result == "a 90.5 EUR none"


# Restarts and rollbacks


@pytest.mark.parametrize("pairs", [(), STRUCTS], ids=["dataclass", "struct"])
def test_an_old_process_that_restarts_changes_nothing(load, pairs, caplog):
    old, new = load(OLD, *pairs), load(NEW, *pairs)
    cluster = deployed(old, new)
    definitions = [pair for pair in cluster.engine.view.items() if pair[0][:1] in b"dDes"]
    assert restart(cluster, old) == WfSpecId(name="shop-buy")
    assert [pair for pair in cluster.engine.view.items() if pair[0][:1] in b"dDes"] == definitions
    assert "has the code of shop-buy 0.0, and the current version stays" in caplog.text


def test_a_process_with_new_code_registers_it_once(old, new):
    cluster = deployed(old)
    assert restart(cluster, new) == restart(cluster, new) == WfSpecId(name="shop-buy", revision=1)


def test_a_rollback_restores_the_code_and_the_child_and_survives_a_restart_of_a_new_process(old, new):
    cluster = deployed(old, new)
    live = waiting(cluster, new)
    cluster.rollback("shop-buy")
    restart(cluster, new)
    assert current(cluster) == "0.2" and restart(cluster, old).revision == 2
    assert cluster.start(old.buy, old.Order("b", 100)).result == "b 70 USD none"
    cluster.send(new.paid, "a", "now")
    assert live.result == "a 90.5 EUR none"


@pytest.mark.parametrize("declared", ["int", "str, queue=10"])
def test_a_rollback_that_would_keep_a_changed_event_is_refused_unless_forced(old, load, declared):
    cluster = deployed(old, load(OLD, ('paid", str', f'paid", {declared}'), ("= 30", "= 10")))
    with pytest.raises(
        DeployError, match=rf"needs Event\('shop-paid', str\), .* keep Event\('shop-paid', {declared}\)"
    ):
        cluster.rollback(old.buy)
    assert current(cluster) == "0.1"
    cluster.rollback(old.buy, force=True)
    assert current(cluster) == "0.2"


def test_a_rollback_can_name_its_version_and_older_code_can_be_deployed(old, new):
    cluster = deployed(old, new)
    cluster.rollback(new.buy, "0.0")
    cluster.rollback(new.buy, "0.0")
    assert current(cluster) == "0.2"
    cluster.deploy(new.buy)
    assert cluster.start(new.buy, new.Order("a", 100)).result == "a 90.5 EUR none"


@pytest.mark.parametrize(
    ("name", "to", "message"),
    [
        ("shop-buy", None, "has only the version 0.0"),
        ("shop-buy", "7", "has no version '7'; it has 0.0"),
        ("nobody", None, "there is no workflow 'nobody'"),
    ],
)
def test_a_rollback_without_a_target_says_so(old, name, to, message):
    with pytest.raises(DeployError, match=message):
        deployed(old).rollback(name, to)


# Schedules


@pytest.mark.parametrize(
    ("pair", "reason"),
    sample(
        [
            (("order: Order, wait", "order: Order, shop: str, wait"), "does not give the required input 'shop'"),
            (
                ("wait: bool = False) -> str:", "late: bool = False) -> str:\n    wait = late"),
                "gives 'wait', which is no",
            ),
            (("wait: bool = False", 'wait: str = ""'), "value for 'wait' does not fit"),
            (("    cents: int\n", "    cents: int\n    shop: str\n"), "value for 'order' does not fit: .*'shop'"),
        ],
        every=2,
    ),
)
def test_a_deploy_that_strands_a_schedule_is_refused_unless_forced(old, load, pair, reason):
    cluster, new = deployed(old), load(OLD, pair)
    cluster.start(old.buy.every("0 8 * * *", id="daily"), old.Order("a", 100), wait=False)
    with pytest.raises(DeployError, match=f"the schedule daily could no longer start shop-buy: .*{reason}"):
        cluster.deploy(new.buy)
    assert current(cluster) == "0.0"
    cluster.deploy(new.buy, force=True)
    assert current(cluster) != "0.0"


def test_a_schedule_follows_a_deploy_and_stops_a_rollback_that_it_does_not_fit(old, load):
    cluster, new = deployed(old), load(NEW, ("wait: bool = False", 'wait: bool = False, note: str = ""'))
    cluster.start(old.buy.every("0 8 * * *", id="daily"), old.Order("a", 100))
    cluster.deploy(new.buy)
    cluster.skip(timedelta(days=1))
    assert [run.result for run in cluster.runs(new.buy)] == ["a 90.5 EUR none"]
    cluster.start(new.buy.every("0 8 * * *", id="daily"), new.Order("a", 100), note="x")
    with pytest.raises(DeployError, match="it gives 'note'"):
        cluster.rollback(new.buy)


# Deletions

NEEDED = {
    "DeleteWfSpec": DeleteWfSpecRequest(id=WfSpecId(name="shop-price")),
    "DeleteTaskDef": DeleteTaskDefRequest(id=TaskDefId(name="shop-charge")),
    "DeleteStructDef": DeleteStructDefRequest(id=StructDefId(name="order")),
    "DeleteExternalEventDef": DeleteExternalEventDefRequest(id=ExternalEventDefId(name="shop-paid")),
}


@pytest.mark.parametrize("method", sample(NEEDED, every=2))
@pytest.mark.parametrize("is_paused", [False, True])
def test_no_client_deletes_what_a_live_run_needs(load, method, is_paused):
    old = load(OLD, *STRUCTS)
    cluster = deployed(old)
    live = waiting(cluster, old)
    if is_paused:
        cluster.pause(live)
    message = cluster.engine.refusal(method, NEEDED[method]).message
    assert message.startswith(f"live runs of shop-buy 0.0, such as {live.id.id}, need {method.removeprefix('Delete')}")
    cluster.terminate(live)
    cluster.engine.call(method, NEEDED[method])


def test_a_version_is_deleted_once_nothing_needs_it_or_by_force(old, new):
    cluster = deployed(old)
    live = waiting(cluster, old)
    cluster.deploy(new.buy)
    with pytest.raises(FailedPrecondition, match=r"live runs of shop-buy 0\.0"):
        cluster.undeploy(new.buy, "0.0")
    cluster.undeploy(new.buy, "0.0", force=True)
    with pytest.raises(FailedPrecondition, match=r"live runs of shop-buy 0\.0.* need WfSpec shop-price 0\.0"):
        cluster.undeploy(new.price)
    cluster.send(old.paid, "a", "now")
    assert live.result == "a 70 USD none"
    with pytest.raises(FailedPrecondition, match=r"the current version of shop-buy needs WfSpec shop-price 1\.0"):
        cluster.undeploy(new.price)
    cluster.undeploy(new.buy)
    cluster.undeploy(new.price)


def test_the_runs_of_a_built_workflow_count_only_if_the_request_asks():
    cluster = Cluster(Workflow("naps", lambda thread: thread.sleep(60)))
    cluster.run_wf("naps")
    with pytest.raises(FailedPrecondition, match="live runs of naps"):
        cluster.undeploy("naps")
    cluster.engine.call("DeleteWfSpec", DeleteWfSpecRequest(id=WfSpecId(name="naps")))


def test_live_runs_are_found_among_more_built_versions_than_a_deletion_checks(old, monkeypatch):
    monkeypatch.setattr(limits, "CHECKED_WF_SPECS_MAX", 2)
    cluster = Cluster(*(Workflow(name, lambda thread: thread.sleep(60)) for name in "abcdef"))
    cluster.deploy(old.buy)
    waiting(cluster, old)
    for is_undeployed in (False, True):
        if is_undeployed:
            cluster.undeploy(old.buy, force=True)
        assert "live runs of shop-buy" in cluster.engine.refusal("DeleteTaskDef", NEEDED["DeleteTaskDef"]).message
        check_indexes(cluster.engine.view)
    cluster.deploy(old.buy)  # It takes the number of the deleted version.
    check_indexes(cluster.engine.view)


def test_built_versions_never_make_a_deletion_without_the_force_field_fail(monkeypatch):
    monkeypatch.setattr(limits, "CHECKED_WF_SPECS_MAX", 2)
    cluster = Cluster(*(Workflow(name, lambda thread: thread.sleep(60)) for name in "abcdef"))
    for name in "abcdef":
        cluster.engine.call("DeleteWfSpec", DeleteWfSpecRequest(id=WfSpecId(name=name)))


@pytest.mark.parametrize("force", [None, False])
def test_a_deletion_is_refused_if_it_cannot_check_every_version(old, new, monkeypatch, force):
    monkeypatch.setattr(limits, "CHECKED_WF_SPECS_MAX", 3)
    cluster = deployed(old, new)
    request = DeleteTaskDefRequest(id=TaskDefId(name="shop-charge"), force=force)
    assert "too many to check whether runs need TaskDef" in cluster.engine.refusal("DeleteTaskDef", request).message
    request.force = True
    cluster.engine.call("DeleteTaskDef", request)


# Sources


def test_the_difference_shows_source_constants_and_classes(old, new):
    changed = [line for line in workflow_difference(old.buy.compile(), new.buy.compile()) if line[:1] in ("+", "-")]
    assert [line.partition("  # ")[0] for line in changed] == [
        "-    amount = price(order.cents, discount=DISCOUNT)",
        "-    return charge(order, amount)",
        "+    amount = price(order.cents, rebate=DISCOUNT)",
        '+    return charge(order, amount + 0.5, "EUR")',
        "+    coupon: str = 'none'",
        "-DISCOUNT = 30",
        "+DISCOUNT = 10",
    ]


def test_the_difference_shows_events(old, load):
    new = load(OLD, ('paid", str', 'paid", int, queue=5'))
    lines = workflow_difference(old.buy.compile(), new.buy.compile())
    assert lines == ["-Event('shop-paid', str)", "+Event('shop-paid', int, queue=5)"]


def test_the_difference_shows_helpers_and_task_options(load):
    helped = OLD + "\n\ndef rounded(cents: int) -> int:\n    return cents // 10\n"
    helped = edited(helped, ("price(order.cents", "price(rounded(order.cents)"))
    new = load(helped, ("// 10", "// 20"), ('charge")', 'charge", retries=9)'))
    lines = workflow_difference(load(helped).buy.compile(), new.buy.compile())
    assert "+    return cents // 20" in lines
    assert any(line.startswith("+# shop-charge: retries 9") for line in lines)


def test_the_sources_disclose_no_constant_that_the_programs_lack(load):
    settings = 'class Settings:\n    discount = 30\n    password = "hunter2"\n\nDISCOUNT = Settings()'
    program = load(OLD, ("DISCOUNT = 30", settings), ("=DISCOUNT", "=DISCOUNT.discount"))
    assert b"hunter2" not in program.buy.compile().SerializeToString()


def test_each_step_has_its_statement(old):
    nodes = old.buy.compile().thread_specs["entrypoint"].nodes.values()
    assert [node.source for node in nodes if node.HasField("task")] == ["return charge(order, amount)"]


def test_a_first_deploy_names_the_conflict_over_an_event():
    counted = Event("basket-added", int)
    named = Event("basket-added", list[str])

    @workflow
    def counting() -> int:
        return counted.wait("key")

    @workflow
    def naming() -> list[str]:
        return named.wait("key")

    cluster = Cluster()
    cluster.deploy(counting)
    with pytest.raises(DeployError, match="basket-added"):
        cluster.deploy(naming)
