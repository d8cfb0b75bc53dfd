"""The unchecked handover, which moves a run without a migration plan."""

from dataclasses import replace
from datetime import timedelta
from functools import partial
from unittest.mock import patch

import pytest
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import WfRunId, WfSpecId
from konik.api.pb.run_requests_pb2 import StopWfRunRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import Event, ask, first, interrupt, parallel, sleep, timeout, undo, workflow
from konik.statemachine.moves.handover.unchecked import hand_over
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.registry import METHODS
from konik.statemachine.runs import wf_runs
from konik.statemachine.storage.tables import wf_spec_key
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.durations import HOUR
from tests.samples import sample
from tests.workflows.generated import library
from tests.workflows.generated.comparison import load
from tests.workflows.generated.writer import written
from tests.workflows.migrated_runs import Approval, Upgrade, note, outcome, paid, release, renamed, waiting

poked = Event("poked", int)


def move(cluster, id, version):
    """Returns the reason if the run stays. A dry run must agree, and change nothing."""

    def handler(context, request):
        run, plan = wf_runs.require(context, id), context.plan(wf_spec_key(context.tenant, version))
        try:
            hand_over(run, Plan(plan.spec), is_dry=True)
        finally:
            assert not context.sent and not context._changed
        hand_over(run, plan, is_dry=False)
        return Empty()

    with patch.dict(METHODS, {"StopWfRun": replace(METHODS["StopWfRun"], run=handler)}):
        try:
            cluster.engine.call("StopWfRun", StopWfRunRequest(wf_run_id=id))
        except Refused as refusal:
            return refusal.message
    return None


def moved(upgrade):
    reason = move(upgrade.cluster, upgrade.run.id, upgrade.version)
    assert (reason, upgrade.has_migrated) == (None, True)
    upgrade.cluster.skip(timedelta())
    return upgrade


def billing(price, period):
    def order() -> list[str]:
        bills = []
        while len(bills) < 2:
            sleep(period)
            bills.append(note(f"bill {price}"))
        return bills

    return order


@pytest.mark.parametrize(("period", "left"), [(2 * HOUR, HOUR), (3 * HOUR, 2 * HOUR), (HOUR / 2, timedelta())])
def test_a_timer_keeps_its_start_even_if_it_changes(period, left):
    upgrade = Upgrade(billing(1, 2 * HOUR), billing(2, period))
    upgrade.cluster.skip(3 * HOUR)
    moved(upgrade)
    if left:
        upgrade.cluster.skip(left - timedelta(seconds=1))
        assert upgrade.run.status == "RUNNING"
    upgrade.cluster.skip(timedelta(seconds=1))
    assert upgrade.run.result == ["bill 1", "bill 2"]


def test_a_task_in_flight_stands_although_its_arguments_have_changed():
    def old() -> str:
        sleep(HOUR)
        return note("old")

    def new() -> str:
        release("skipped")
        sleep(HOUR)
        return note("new").upper()

    upgrade = Upgrade(old, new)
    upgrade.cluster.replace(note, lambda text: move(upgrade.cluster, upgrade.run.id, upgrade.version) or text)
    upgrade.cluster.skip(HOUR)
    assert (upgrade.run.result, upgrade.cluster.calls) == ("OLD", [("note", "old")])


def test_a_race_of_waits_continues_in_the_new_version():
    def old() -> str:
        amount = first(lambda: paid.wait("key"), lambda: sleep(HOUR))
        return f"old {amount}"

    def new() -> str:
        with parallel():  # This renumbers the branches.
            note("a")
            note("b")
        amount = first(lambda: paid.wait("key"), lambda: sleep(HOUR))
        return f"new {amount}"

    moved(upgrade := Upgrade(old, new)).pay(5)
    assert upgrade.run.result == "new 5"
    (upgrade := Upgrade(old, new)).cluster.skip(HOUR / 2)
    moved(upgrade).cluster.skip(HOUR / 2)
    assert upgrade.run.result == "new None"


@pytest.mark.slow
def test_finished_running_and_waiting_branches_keep_their_results_and_compensations():
    def collecting(label):
        def collect(key: str) -> int:
            undo(release, key)
            return paid.wait(key)

        def order() -> None:
            if label == "new":
                first(lambda: note("x"), lambda: note("y"))
            amounts = [collect(key) for key in parallel(["a", "b", "c"], limit=1)]
            note(f"{label} {amounts}")
            raise ValueError

        return order

    upgrade = Upgrade(collecting("old"), collecting("new"))
    upgrade.cluster.send(paid, "a", 1)
    moved(upgrade).cluster.send(paid, "b", 2)
    upgrade.cluster.send(paid, "c", 3)
    assert upgrade.cluster.calls == [("note", "new [1, 2, 3]"), *(("release", key) for key in "cba")]


def test_a_paused_run_keeps_the_answer_to_a_form_that_has_changed():
    def asking(group):
        def order() -> str:
            return f"{group} {ask(Approval, group=group).approved}"

        return order

    upgrade = Upgrade(asking("sales"), asking("finance"))
    upgrade.cluster.pause(upgrade.run)
    upgrade.cluster.answer(Approval(True))
    assert moved(upgrade).run.status == "HALTED"
    upgrade.cluster.resume(upgrade.run)
    assert upgrade.run.result == "finance True"


def test_a_run_that_waits_for_a_child_moves():
    child = workflow(name="child")(waiting)

    def old() -> str:
        return child()

    def new() -> str:
        return child().upper()

    moved(upgrade := Upgrade(old, new)).cluster.skip(HOUR)
    assert upgrade.run.result == "OLD"


def twice() -> str:
    sleep(HOUR)
    sleep(HOUR)
    return "twice"


def never() -> str:
    return note("never")


def needing() -> str:
    name = note("a")
    sleep(HOUR)
    return name


def limited() -> str:
    with timeout(2 * HOUR):
        note("a")
        sleep(HOUR)
    return "limited"


def racing(period):
    def order() -> None:
        first(lambda: paid.wait("key"), lambda: sleep(period))

    return order


def handling(label):
    def order() -> str:
        @interrupt(poked)
        def on_poked(number: int) -> None:
            sleep(HOUR)

        paid.wait("key")
        return label

    return order


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    sample(
        [
            (waiting, twice, "the current step, sleep, cannot be told from another one of that name"),
            (waiting, never, "the new code no longer has the current step, sleep"),
            (waiting, needing, "it has no value for the new variable `name`"),
            (waiting, limited, "a loop, time limit, `except` clause or expression around the current step is new or"),
            (racing(HOUR), racing(2 * HOUR), "the concurrent branches of the current step have changed"),
            (never, waiting, "it has ended"),
            (handling("old"), handling("new"), "it has an unfinished interrupt handler"),
        ],
        every=3,
    ),
)
def test_a_run_stays_with_a_reason_in_the_terms_of_its_source(old, new, reason):
    upgrade = Upgrade(old, new)
    if "handler" in reason:
        upgrade.cluster.interrupt(upgrade.run, poked, 1)
    assert move(upgrade.cluster, upgrade.run.id, upgrade.version).startswith(reason)
    assert not upgrade.has_migrated


def handovers(seed):
    """Moves a random workflow to a renamed copy during each of its first tasks. Returns how many runs have moved."""
    flow = load(written(seed), f"handed_over_workflow_{seed}").flow
    cluster, library.on_task[0] = Cluster(flow, retries=False), lambda: None
    old = cluster.engine.get("GetWfSpec", WfSpecId(name=flow.name), WfSpec)
    new = cluster.engine.call("PutWfSpec", renamed(old), WfSpec).id
    (expected, _), count = outcome(cluster, flow, "plain"), 0
    for number in range(min(len(cluster.calls), 8)):
        id = f"run-{number}"
        actions = iter([*[lambda: None] * number, partial(move, cluster, WfRunId(id=id), new)])
        library.on_task[0] = lambda actions=actions: next(actions, lambda: None)()
        ending, versions = outcome(cluster, flow, id)
        assert ending == expected, f"seed {seed}, task {number}\n{written(seed)}"
        count += versions
    library.on_task[0] = lambda: None
    return count


@pytest.mark.slow
def test_a_handover_during_any_task_changes_nothing():
    assert sum(map(handovers, range(160, 170))), "no run has moved"


@pytest.mark.slow
@pytest.mark.sampled(1)
@pytest.mark.parametrize("start", range(200, 300, 20))
def test_the_same_holds_for_many_more(start):
    assert sum(map(handovers, range(start, start + 20))), "no run has moved"
