"""What a run keeps when it switches, and what happens if it cannot."""

from enum import Enum
from typing import Annotated
from uuid import uuid4

import pytest

from konik.sdk import (
    Event,
    Limit,
    Var,
    interrupt,
    restart,
    sleep,
    undo,
    workflow,
)
from konik.statemachine.moves.switch import origins as switch_origins
from konik.statemachine.storage import keys as storage_keys
from tests.workflows.retracing.library import (
    DAY,
    HOUR,
    charge,
    made,
    moved,
    note,
    paid,
    release,
)
from tests.workflows.switches.subscriptions import charged, costing, from_now_on, obstacles, variables_at

pytestmark = pytest.mark.slow

lock = Limit("lock", concurrent=1)


def test_a_variable_that_an_operator_has_set_is_never_recomputed(started):
    cluster, run = started(costing(10))
    run.set(price=7)
    for price in (12, 15):
        from_now_on(cluster, costing(price))
        assert charged(cluster) == [7]
    assert run.read().wf_spec_id.revision == 2


def test_a_failing_first_value_leaves_the_run_as_it_was(started):
    def shared(seats: int = 1):
        price = 5
        total = 0
        share = 12 // seats
        while True:
            total += charge(price + share)
            sleep(DAY)

    cluster, run = started(costing(10), 0)
    from_now_on(cluster, shared)
    assert charged(cluster, 2) == [0, 0]
    assert obstacles(run) == ["a first value of the new code fails with ZeroDivisionError"]
    assert run.variables == {"seats": 0, "price": 0, "total": 0}


def test_a_first_value_is_computed_from_the_input_as_it_was_passed(started):
    def old(left: int):
        while left:
            left -= charge(1)
            sleep(DAY)

    def new(left: int):
        whole = left
        while left:
            left -= charge(1)
            note(f"{left} of {whole}")
            sleep(DAY)

    cluster, _ = started(old, 5)
    from_now_on(cluster, new)
    cluster.skip(DAY)
    assert made(cluster)[-1] == "note 3 of 5"


def test_an_input_keeps_its_old_default_and_a_new_one_gets_its_own(started):
    def new(seats: int = 3, fee: int = 2):
        price = seats * 10
        total = 0
        while True:
            total += charge(price + fee)
            sleep(DAY)

    cluster, run = started(costing(10))
    from_now_on(cluster, new)
    assert charged(cluster) == [12]
    run.rewind(to=charge)
    assert run.variables == {"seats": 1, "fee": 2, "price": 10, "total": 22}


def test_a_rollback_restores_the_value_of_a_removed_parameter(started):
    def flat():
        total = 0
        while True:
            total += charge(5)
            sleep(DAY)

    cluster, run = started(costing(10), 4)
    from_now_on(cluster, flat)
    assert (charged(cluster), run.variables) == ([5], {"total": 45})
    cluster.rollback("flow", from_now_on=True, force=True)
    assert charged(cluster) == [40]


def test_a_parameter_that_was_never_passed_comes_back_with_its_new_default(started):
    def with_fee(default):
        def subscription(seats: int = 1, fee: int = default):
            total = 0
            while True:
                total += charge(seats * 10 + fee)
                sleep(DAY)

        return subscription

    cluster, _ = started(costing(10))
    for new, cents in ((with_fee(1), 11), (costing(10), 10), (with_fee(5), 15)):
        from_now_on(cluster, new)
        assert charged(cluster) == [cents]


def test_a_run_switches_directly_after_a_skipped_call(started):
    def in_arrears(cents):
        def subscription():
            while True:
                sleep(DAY)
                charge(cents)

        return subscription

    cluster, run = started(in_arrears(-1))
    cluster.skip(DAY)
    from_now_on(cluster, in_arrears(12))
    run.rescue(skip=True)
    assert charged(cluster) == [12]


def test_owed_compensations_stay_owed(started):
    def booking(text):
        def book():
            while True:
                undo(release, note(text))
                sleep(DAY)

        return book

    cluster, run = started(booking("old"))
    from_now_on(cluster, booking("new"))
    cluster.skip(DAY)
    cluster.abort(run)
    assert made(cluster) == ["note old", "note new", "release new", "release old"]


def handling(text):
    def subscription():
        @interrupt(moved, pauses=False)
        def on_moved(to: str) -> None:
            sleep(30 * HOUR)
            note(f"{text} {to}")

        while True:
            charge(len(text))
            sleep(DAY)

    return subscription


def test_a_running_handler_delays_the_switch_and_later_ones_have_the_new_code(started):
    cluster, run = started(handling("old"))
    cluster.interrupt(run, moved, "Rome")
    from_now_on(cluster, handling("newer"))
    assert (charged(cluster), obstacles(run)) == ([3], ["it has an unfinished handler"])
    cluster.skip(DAY)
    cluster.interrupt(run, moved, "Oslo")
    cluster.skip(30 * HOUR)
    assert made(cluster) == ["charge 3", "note old Rome", "charge 5", "charge 5", "note newer Oslo"]


def test_a_queued_interrupt_reaches_the_new_handler(started):
    cluster, run = started(handling("old"))
    cluster.pause(run)
    cluster.skip(25 * HOUR)
    cluster.interrupt(run, moved, "Rome")
    from_now_on(cluster, handling("newer"))
    cluster.resume(run)
    cluster.skip(30 * HOUR)
    assert made(cluster) == ["charge 3", "charge 5", "charge 5", "note newer Rome"]


def test_a_new_handler_gets_the_events_that_the_run_has_stored(started):
    def old():
        while charge(1):
            sleep(DAY)
        moved.wait("never")

    cluster, run = started(old)
    cluster.interrupt(run, moved, "Rome")
    from_now_on(cluster, handling("new"))
    cluster.skip(DAY + 30 * HOUR)
    assert "note new Rome" in made(cluster)


def test_a_lock_around_the_loop_keeps_its_holder_and_the_deadline_stays(started):
    def locked(cents):
        def subscription(seats: int):
            with lock("all"):
                while True:
                    charge(seats * cents)
                    sleep(DAY)

        return subscription

    cluster, run = started(locked(10), 1, deadline=60 * HOUR)
    cluster.skip(HOUR)
    cluster.run_wf("flow", {"seats": 2})
    from_now_on(cluster, locked(12), deadline=60 * HOUR)
    assert charged(cluster, 2) == [12, 12]
    assert charged(cluster, 11.5 / 24) == [24]
    assert run.status != "RUNNING"


def test_a_lock_that_the_new_code_lacks_is_released(started):
    def old():
        while True:
            with lock("all"):
                charge(10)
                sleep(DAY)

    def new():
        while True:
            charge(12)
            sleep(DAY)

    cluster, _ = started(old)
    cluster.run_wf("flow")
    from_now_on(cluster, new)
    assert sorted(charged(cluster)) == [10, 12]


def test_masks_stay_and_indexes_follow(started):
    def guarded(cents):
        def subscription(pin: Annotated[str, Var(masked=True)], user: str):
            code = f"{pin}-{cents}"
            price = cents
            while code:
                charge(price)
                sleep(DAY)

        return subscription

    cluster, run = started(guarded(10), "1234", "ada")
    from_now_on(cluster, guarded(12))
    cluster.skip(DAY)
    carried = variables_at(cluster, run, run.read().switch_position)
    assert carried == {"pin": "*****", "code": "*****", "user": "ada", "price": 12}
    flow = workflow(name="flow")(guarded(12))
    assert [each.id for each in cluster.runs(flow, where={"user": "ada"})] == [run.id]
    assert "1234" not in str(run.variables)


def test_no_random_value_is_drawn_twice(started):
    def drawing(days):
        def draw():
            while True:
                note(str(uuid4()))
                sleep(days * DAY)

        return draw

    cluster, run = started(drawing(1))
    from_now_on(cluster, drawing(2))
    cluster.skip(3 * DAY)
    run.rewind(to="sleep")
    cluster.skip(2 * DAY)
    assert len(set(made(cluster))) == 4


def test_a_run_with_keep_steps_switches_and_drops_the_copy_of_its_heap(started):
    def has_copy():
        prefix = storage_keys.wf_run("default", run.read().id) + switch_origins.HEAP
        return any(cluster.engine.view.scan(prefix, storage_keys.after(prefix)))

    cluster, run = started(costing(10), keep_steps=10)
    cluster.skip(9 * DAY)
    from_now_on(cluster, costing(12), keep_steps=10)
    assert (charged(cluster), has_copy()) == ([12], True)
    cluster.skip(9 * DAY)
    assert (run.variables["total"], has_copy()) == (220, False)


def test_a_restart_forgets_the_switch(started):
    def yearly(cents):
        def subscription(total: int):
            for _ in range(2):
                total += charge(cents)
                sleep(DAY)
            restart(total)

        return subscription

    cluster, run = started(yearly(10), 0)
    from_now_on(cluster, yearly(12))
    assert charged(cluster, 2) == [12, 12]
    run.rewind(to=charge)
    assert (run.read().switch_position, run.variables["total"]) == (0, 34)


def test_a_queued_event_keeps_its_meaning(started):
    def grading(members):
        Tier = Enum("Tier", members)
        graded = Event("graded", Tier, queue=5)

        def grade():
            while True:
                sleep(DAY)
                note(graded.wait("key").name)

        return grade, graded, Tier.GOLD

    old, graded, gold = grading("FREE GOLD")
    cluster, run = started(old)
    cluster.send(graded, "key", gold)
    assert from_now_on(cluster, grading("FREE SILVER GOLD")[0]).stayed == 1
    cluster.skip(DAY)
    assert (made(cluster), obstacles(run)) == (["note GOLD"], ["value:Tier.GOLD"])


def test_a_child_does_not_switch_to_a_result_that_its_parent_would_misread(started):
    def grading(members):
        Tier = Enum("Tier", members)

        @workflow
        def grade() -> Tier:
            for _ in range(3):
                sleep(DAY)
            return Tier.GOLD

        return grade

    child = grading("FREE GOLD SILVER")

    def parent() -> str:
        return child().name

    cluster, run = started(parent)
    cluster.deploy(grading("FREE SILVER GOLD"), from_now_on=True, force=True)
    cluster.skip(DAY)
    assert "value:Tier.GOLD" in obstacles(cluster.runs(child)[0])
    cluster.skip(2 * DAY)
    assert run.result == "GOLD"


def test_a_stored_interrupt_goes_before_a_later_event_as_at_a_start(started):
    def old():
        while True:
            note(f"paid {paid.wait('key')}")
            sleep(DAY)

    def new():
        city = ""

        @interrupt(moved)
        def on_moved(to: str) -> None:
            nonlocal city
            city = to

        while True:
            note(f"paid {paid.wait('key')} {city}")
            sleep(DAY)

    cluster, run = started(old)
    cluster.send(paid, "key", 1)
    from_now_on(cluster, new)
    cluster.interrupt(run, moved, "Rome")
    cluster.interrupt(run, paid, 2)
    cluster.skip(DAY)
    assert made(cluster)[-1] == "note paid 2 Rome"


def test_a_variable_of_a_helper_that_only_the_outer_loop_assigns_is_kept(started):
    def with_trial(cents):
        def bill():
            price = cents
            while True:
                for _ in range(3):
                    charge(price)
                    sleep(DAY)
                price = 50

        def subscription():
            bill()

        return subscription

    cluster, run = started(with_trial(10))
    assert charged(cluster, 3) == [10, 10, 50]
    from_now_on(cluster, with_trial(12))
    assert (charged(cluster), obstacles(run), run.read().wf_spec_id.revision) == ([50], [], 1)
