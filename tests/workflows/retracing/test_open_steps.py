"""A move gives each open step what the new code asks, and repeats nothing that may have happened."""

from dataclasses import make_dataclass
from datetime import timedelta

import pytest

from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import AssignUserTaskRunRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs.steps.fields import FIELDS
from konik.api.programs.steps.kinds import Kind
from konik.sdk import Limit, ask, interrupt, parallel, sleep, task, timeout, workflow
from konik.sdk.language.attempts import run_blocking
from konik.statemachine import limits
from konik.statemachine.engines.python.kernel import requests
from konik.statemachine.engines.python.live import transitions
from konik.statemachine.engines.python.live.sessions.evaluation import evaluator
from konik.statemachine.moves.retrace.steps import open_steps
from konik.statemachine.storage import keys as stored_keys
from konik.statemachine.storage.tables import USER_TASK_RUNS
from konik.testing import Cluster
from tests.workflows.retracing.library import (
    DAY,
    HOUR,
    charge,
    check,
    deploy,
    findings,
    keys,
    made,
    moved,
    note,
    paid,
    started,
)
from tests.workflows.retracing.unserved_runs import Unserved, charging, stored

pytestmark = pytest.mark.slow

bank, lock = Limit("bank", concurrent=5), Limit("lock", concurrent=1)


def test_a_queued_call_gets_the_corrected_amount_and_keeps_its_place():
    shop = Unserved(charging(100), "ab")
    assert findings(shop.move(charging(1))) == ["the open step charge gets other arguments"]
    assert [shop.engine.poll("charge").variables[0].value.int for _ in "ab"] == [1, 100]


def test_a_call_that_waits_for_a_permit_gets_the_corrected_amount():
    cluster, _ = started(charging(100, limit=bank))
    cluster.sync_client().set_limit(bank, concurrent=0)
    run = cluster.start(workflow(name="flow")(charging(100, limit=bank)))
    cluster.deploy(workflow(name="flow")(charging(1, limit=bank)), migrate=True)
    assert run.status == "RUNNING"
    cluster.sync_client().set_limit(bank, reset=True)
    assert run.result == 1


def test_a_paused_call_keeps_its_place_among_the_waiters_of_a_limit():
    cluster, _ = started(charging(100, limit=bank))
    cluster.sync_client().set_limit(bank, concurrent=0)
    runs = [cluster.start(workflow(name="flow")(charging(100, limit=bank))) for _ in "ab"]
    cluster.pause(runs[0])
    deploy(cluster, charging(1, limit=bank))
    runs[0].migrate()
    cluster.resume(runs[0])
    cluster.sync_client().set_limit(bank, concurrent=1)
    assert made(cluster)[1:] == ["charge 1", "charge 100"]


def test_an_unchecked_move_ends_an_endless_retry_too():
    def retrying(retries):
        configured = charge.options(retries=retries)

        def flow() -> int:
            for _ in range(20):
                note("a")
            return configured(-1)

        return flow

    cluster = Cluster(old := workflow(name="flow", keep_steps=10)(retrying("unlimited")), retries=True)
    run = cluster.start(old)
    deploy(cluster, retrying(0), keep_steps=10)
    assert findings(run.migrate(accept=["unchecked"])) == ["unchecked"]
    cluster.skip(timedelta(minutes=1))
    assert run.status == "ERROR"


def test_a_pending_retry_is_made_although_the_new_code_has_none():
    shop = Unserved(charging(1, retries=1, backoff=HOUR))
    shop.engine.fail(shop.engine.poll("charge"))
    assert "for its pending retry, which is still made" in findings(shop.move(charging(1, backoff=HOUR)))[0]
    shop.engine.wait(7_200)
    assert shop.engine.poll("charge").attempt_number == 1


@pytest.mark.parametrize(("waited_s", "left_s"), [(5_000, 2_200), (8_000, 0)])
def test_a_queued_retry_waits_for_the_rest_of_a_longer_backoff(waited_s, left_s):
    shop = Unserved(charging(1, retries=1, backoff=HOUR, jitter=0))
    shop.engine.fail(shop.engine.poll("charge"))
    shop.engine.wait(waited_s)
    shop.move(charging(1, retries=1, backoff=2 * HOUR, jitter=0))
    assert shop.call().attempts[-1].due_time.ToMilliseconds() == (left_s and shop.engine.now_ms + left_s * 1000)
    shop.engine.wait(left_s)
    assert shop.engine.poll("charge").attempt_number == 1


def test_a_body_that_waits_for_a_handler_shows_the_new_result():
    def returning(result):
        def flow() -> int:
            @interrupt(moved, pauses=False)
            def on_moved(address: str) -> None:
                sleep(DAY)

            sleep(HOUR)
            return result

        return flow

    cluster, run = started(returning(1))
    cluster.interrupt(run, moved, "away")
    cluster.skip(HOUR)
    deploy(cluster, returning(2))
    run.migrate()
    assert cluster.engine.get("GetWfRun", run.id, WfRun).thread_runs[0].output.int == 2


def test_a_queued_call_becomes_that_of_another_task():
    def new() -> int:
        return check("abc")

    shop = Unserved(charging(1))
    assert findings(shop.move(new)) == ["the open step charge is replaced by check"]
    assert shop.engine.poll("charge") is None and shop.engine.poll("check") is not None


def test_a_call_leaves_a_misspelt_queue():
    shop = Unserved(charging(1, queue="defualt"))
    assert shop.move(charging(1)).moved == 1
    assert shop.engine.poll("charge") is not None


def test_a_running_attempt_keeps_its_options_and_the_next_has_the_new_ones():
    shop = Unserved(charging(1, timeout=HOUR, limit=bank))
    running = shop.engine.poll("charge")
    report = shop.move(charging(1, timeout=DAY, retries=1, queue="slow"))
    assert findings(report) == ["the open step charge gets other options from its next attempt"]
    assert (shop.call().timeout_seconds, shop.call().queue) == (3_600, "")
    assert not shop.engine.get("GetTaskRun", running.task_run_id, TaskRun).HasField("next_attempt")
    shop.engine.fail(running)
    call = shop.call()
    assert (call.id, call.timeout_seconds, call.queue, len(call.permits)) == (running.task_run_id, 86_400, "slow", 0)
    assert not run_blocking(shop.client.limit(bank)).holders


def test_an_endless_retry_ends_under_the_new_policy():
    def new() -> int:
        try:
            return charge.options(retries="unlimited", non_retryable=[ConnectionError])(-1)
        except ConnectionError:
            return 0

    cluster = Cluster(old := workflow(name="flow")(charging(-1, retries="unlimited")), retries=True)
    run = cluster.start(old)
    cluster.deploy(workflow(name="flow")(new), migrate=True)
    cluster.skip(timedelta(minutes=1))
    assert run.result == 0


def test_a_rescue_after_a_move_has_the_new_timeout():
    cluster, run = started(charging(-1, timeout=HOUR), hold_failures=3 * DAY)
    cluster.replace(charge, lambda cents: cluster.engine.wait(7_200) or 1)
    cluster.sync_client().deploy(workflow(name="flow", hold_failures=3 * DAY)(charging(-1, timeout=DAY)), migrate=True)
    run.rescue()
    assert run.result == 1


@pytest.mark.parametrize("has_failed", [False, True])
def test_a_call_that_a_worker_has_got_starts_again_only_with_that_consent(has_failed):
    shop = Unserved(charging(100, retries=5))
    first = shop.engine.poll("charge")
    if has_failed:
        shop.engine.fail(first)
    report = shop.move(charging(1), "arguments:charge")
    assert (report.moved, findings(report)) == (0, ["again:charge"])
    shop.move(charging(1), "again:charge")
    second = shop.engine.poll("charge")
    assert second.task_run_id != first.task_run_id and second.variables[0].value.int == 1


def test_the_consent_for_past_months_does_not_repeat_the_month_in_progress():
    def billing(cents):
        def flow() -> None:
            for sign in (1, -1):
                charge(sign * cents)

        return flow

    cluster, run = started(billing(19), hold_failures=DAY)
    deploy(cluster, billing(11), hold_failures=DAY)
    report = run.migrate(accept=["arguments:charge"])
    assert (report.moved, findings(report)[:2], len(keys)) == (0, ["arguments:charge", "again:charge"], 2)


def test_a_call_that_is_taken_between_two_slices_is_not_changed(monkeypatch):
    def branching(cents):
        def flow() -> None:
            with parallel():
                charge(cents)
                sleep(DAY)

        return flow

    shop, taken = Unserved(branching(100)), []
    monkeypatch.setattr(limits, "FUEL_PER_RETRACED_SLICE", 1)
    monkeypatch.setattr(limits, "FUEL_PER_NODE", 1)
    answer, compare = shop.engine.answer, open_steps.compare
    monkeypatch.setattr(open_steps, "compare", lambda step, *both: taken.append(step.plan.kind) or compare(step, *both))

    def answer_and_poll(method, *arguments, **options):
        if method == "RepairWfRun" and taken[-1:] == ["task"]:
            taken.append(shop.engine.poll("charge"))
        return answer(method, *arguments, **options)

    monkeypatch.setattr(shop.engine, "answer", answer_and_poll)
    assert findings(shop.move(branching(1))) == ["again:charge"]


def test_a_call_that_has_moved_past_a_wait_is_not_repeated_as_an_extra_one():
    def old() -> None:
        charge(1)
        paid.wait("key")

    def new() -> None:
        paid.wait("key")
        charge(1)

    cluster, run = started(old)
    deploy(cluster, new)
    assert findings(run.migrate()) == ["extra:charge", "again:charge"]


def test_a_new_parameter_is_no_difference_while_it_has_its_default():
    @task(name="note")
    def styled(text: str, style: str = "plain") -> str:
        return text

    def old() -> None:
        note("a")
        sleep(DAY)

    def passed() -> None:
        styled("a", style="bold")
        sleep(DAY)

    def left_out() -> None:
        styled("a")
        sleep(DAY)

    cluster, run = started(old)
    deploy(cluster, passed)
    assert findings(run.migrate()) == ["arguments:note"]
    assert cluster.deploy(workflow(name="flow")(left_out), migrate=True, dry_run=True).moved == 1


@pytest.mark.parametrize(("gift", "moved"), [(False, 1), (True, 0)])
def test_a_new_field_is_no_difference_while_it_has_its_default(gift, moved):
    def shipping(*fields):
        order = make_dataclass("Order", [("id", str), *fields])
        value = order("a", *[gift] * len(fields))

        @task
        def ship(orders: list[order]) -> None: ...

        def flow() -> None:
            ship([value])
            sleep(DAY)

        return flow

    cluster, run = started(shipping())
    deploy(cluster, shipping(("gift", bool, False)))
    assert run.migrate().moved == moved


Approval = make_dataclass("Approval", [("ok", bool)])


def asking(group="finance", notes="5 EUR"):
    def flow() -> int:
        return int(ask(Approval, group=group, notes=notes).ok)

    return flow


def test_an_open_form_gets_a_new_field():
    detailed = make_dataclass("Approval", [("ok", bool), ("percent", int, 100)])

    def new() -> int:
        return ask(detailed, group="finance", notes="5 EUR").percent

    cluster, run = started(asking())
    cluster.deploy(workflow(name="flow")(new), migrate=True)
    cluster.answer(detailed(True, 20))
    assert run.result == 20


def test_a_form_follows_the_code_until_a_person_assigns_it():
    def form():
        (only,) = stored(shop.engine, "a", stored_keys.PART_USER_TASK_RUN, USER_TASK_RUNS)
        return only

    shop = Unserved(asking())
    for group in ("sales", "legal"):
        assert (shop.move(asking(group)).moved, form().user_group) == (1, group)
    shop.engine.call("AssignUserTaskRun", AssignUserTaskRunRequest(user_task_run_id=form().id, user_id="ada"))
    assert (shop.move(asking("support")).moved, form().user_id) == (1, "ada")


def test_the_notes_of_an_open_form_do_not_change_under_its_reader():
    assert findings(Unserved(asking()).move(asking(notes="5,000 EUR"))) == ["again:approval"]


@pytest.mark.parametrize(("hold", "hours_left"), [(None, 0), (3 * HOUR, 1), (2 * DAY, 46)])
def test_a_hold_keeps_its_start_and_gets_the_new_period(hold, hours_left):
    cluster, run = started(charging(-1), hold_failures=DAY)
    cluster.skip(2 * HOUR)
    deploy(cluster, charging(-1), hold_failures=hold)
    assert run.migrate().moved == 1
    for _ in range(hours_left):
        assert run.is_held
        cluster.skip(HOUR)
    assert run.status == "ERROR"


@workflow(hold_failures=2 * DAY)
def held_child(cents: int) -> int:
    return charge(cents)


@pytest.mark.parametrize("step", [charge, held_child], ids=["task", "child"])
def test_a_hold_outlasts_a_deadline_that_was_postponed(step):
    def limited(time):
        def flow() -> int:
            with timeout(time):
                return step(-1)

        return flow

    cluster, run = started(limited(HOUR), hold_failures=2 * DAY)
    deploy(cluster, limited(DAY), hold_failures=2 * DAY)
    assert run.migrate().moved == 1
    cluster.skip(2 * HOUR)
    cluster.replace(charge, abs)
    (incident,) = cluster.incidents()
    cluster.rescue_incident(incident)
    assert run.result == 1


def test_a_run_stays_that_would_stand_in_a_block_that_it_has_left():
    def old() -> None:
        with lock:
            note("a")
        paid.wait("key")

    def new() -> None:
        with lock:
            note("a")
            paid.wait("key")

    cluster, run = started(old)
    deploy(cluster, new)
    report = run.migrate(accept=["skip:lock"])
    assert report.moved == 0 and "it has no permit of lock" in findings(report)[0]


def notifying(count, limit):
    def flow() -> None:
        for number in parallel(range(count), limit=limit):
            note(str(number))
            sleep(DAY)

    return flow


def test_a_group_gets_its_new_limit():
    cluster, run = started(notifying(3, 1))
    deploy(cluster, notifying(3, 2))
    assert (run.migrate().moved, made(cluster)) == (1, ["note 0", "note 1"])


def test_the_report_says_how_a_group_differs():
    cluster, run = started(notifying(3, 1))
    deploy(cluster, notifying(4, 1))
    assert "the new code has more or fewer of them. Let it finish" in findings(run.migrate())[0]


def test_an_option_that_no_rule_knows_keeps_the_run_where_it_is(monkeypatch):
    rows = [row._replace(is_reconciled=row.path != "queue") for row in FIELDS[Kind.TASK]]
    monkeypatch.setitem(FIELDS, Kind.TASK, rows)
    report = Unserved(charging(1)).move(charging(1, queue="other"))
    assert report.moved == 0 and "with another `queue`" in findings(report)[0]


def test_the_reconciled_fields_exist():
    cases = Node.DESCRIPTOR.oneofs_by_name["node"].fields
    names = {(case.name, name) for case in cases for name in case.message_type.fields_by_name}
    assert {(kind, row.path.partition(".")[0]) for kind, rows in FIELDS.items() for row in rows} == names


def test_a_step_starts_from_its_whole_request_as_it_does_from_the_plan(monkeypatch):
    def flow(cents: int = 2, name: str = "ada") -> int:
        with timeout(DAY), lock(name):
            with parallel():
                charge.options(retries=cents, queue=name, timeout=cents * HOUR, limit=bank(name, cost=cents))(cents)
                paid.wait(name, timeout=cents * HOUR)
                sleep(cents * HOUR)
                ask(Approval, group=name, notes=name)
                held_child(cents)
        return cents

    def enter_with_request(run, thread, node):
        at = enter(run, thread, node)
        with evaluator(run, thread.number) as programs:
            at.plan = requests.as_step(node, requests.whole(node, programs))
        return at

    usual, enter = Unserved(flow).engine.view.pairs, transitions.enter
    monkeypatch.setattr(transitions, "enter", enter_with_request)
    assert Unserved(flow).engine.view.pairs == usual


@pytest.mark.parametrize(("key", "hours", "is_missed"), [("a", 0, True), ("c", 0, False), ("a", 2, False)])
def test_a_wait_needs_a_consent_for_a_key_whose_event_a_sibling_has_taken_meanwhile(key, hours, is_missed):
    def waiting(key):
        def later() -> None:
            sleep(hours * HOUR)
            paid.wait(key)

        def flow() -> None:
            with parallel():
                paid.wait("a")
                later()

        return flow

    cluster, run = started(waiting("b"))
    cluster.skip(HOUR)
    cluster.send(paid, "a", 1)
    cluster.skip(DAY)
    deploy(cluster, waiting(key))
    assert ("timing:paid" in findings(run.migrate(dry_run=True))) == is_missed
    assert run.migrate(accept=["timing:paid"]).moved == 1
    cluster.send(paid, key, 2)
    assert run.status == "COMPLETED"
