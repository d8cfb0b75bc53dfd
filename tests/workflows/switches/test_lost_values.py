"""A switch loses neither a value that an operator has set, nor one that an earlier version has counted, unasked."""

from dataclasses import make_dataclass

import pytest

from konik.sdk import sleep
from tests.workflows.retracing.library import DAY, charge
from tests.workflows.switches.subscriptions import charged, from_now_on, obstacles


def inline():
    price = 10
    while True:
        charge(price * 2)
        sleep(DAY)


def hoisted():
    price = 10
    amount = price * 2
    while True:
        charge(amount)
        sleep(DAY)


def bill_daily(price: int):
    while True:
        charge(price * 2)
        sleep(DAY)


def extracted():
    price = 10
    bill_daily(price)


def test_a_new_helper_gets_the_value_that_was_set(started):
    cluster, run = started(inline)
    run.set(price=3)
    from_now_on(cluster, extracted)
    assert (charged(cluster), run.read().wf_spec_id.revision) == ([6], 1)


def test_a_first_value_does_not_bypass_a_variable_that_was_set(started):
    cluster, run = started(inline)
    run.set(price=3)
    from_now_on(cluster, hoisted)
    assert (charged(cluster), obstacles(run)) == ([6], ["overwrite:price"])
    from_now_on(cluster, hoisted, ["overwrite:price"])
    assert charged(cluster) == [20]


def test_a_variable_that_was_set_keeps_its_value_in_a_helper(started):
    def costing(cents):
        def helper():
            price = cents
            while True:
                charge(price * 2)
                sleep(DAY)

        def subscription():
            helper()

        return subscription

    cluster, run = started(inline)
    run.set(price=3)
    for cents in (10, 12):
        from_now_on(cluster, costing(cents))
        assert charged(cluster) == [6]
    assert run.read().wf_spec_id.revision == 2


def with_variable():
    free = 2
    while True:
        free -= 1
        charge(20 if free < 0 else 0)
        sleep(DAY)


def with_input(free: int = 2):
    while True:
        free -= 1
        charge(20 if free < 0 else 0)
        sleep(DAY)


Account = make_dataclass("Account", [("days", int, 0), ("free", int, 2)])
SmallerAccount = make_dataclass("Account", [("days", int, 0)])


def with_field():
    account = Account()
    while True:
        account.free -= 1
        charge(20 if account.free < 0 else 0)
        sleep(DAY)


def without_field():
    account = SmallerAccount()
    while True:
        account.days += 1
        charge(20)
        sleep(DAY)


@pytest.mark.parametrize(
    ("old", "new", "consent"),
    [
        (with_variable, inline, "reset:free"),
        (with_input, inline, "reset:free"),
        (with_field, without_field, "reset:Account.free"),
    ],
)
def test_a_rollback_asks_before_a_used_trial_starts_again(started, old, new, consent):
    cluster, run = started(old)
    from_now_on(cluster, new)
    assert charged(cluster) == [20]
    report = cluster.rollback("flow", from_now_on=True, force=True)
    assert (charged(cluster), obstacles(run)) == ([20], [consent])
    assert consent in str(report)
    cluster.migrate("flow", from_now_on=True, accept=[consent])
    assert charged(cluster) == [0]
