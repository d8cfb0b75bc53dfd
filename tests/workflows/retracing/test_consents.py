"""Which runs a migration moves, and which consent each difference needs."""

import pytest

from konik.sdk import KonikError, interrupt, parallel, restart, sleep, undo, workflow
from tests.samples import sample
from tests.workflows.retracing.library import (
    DAY,
    HOUR,
    charge,
    check,
    deploy,
    findings,
    made,
    moved,
    note,
    paid,
    release,
    started,
)


def base() -> int:
    note("a")
    sleep(HOUR)
    note("b")
    return paid.wait("key")


def inserted() -> int:
    check("x")
    note("a")
    sleep(HOUR)
    note("b")
    return paid.wait("key") + 1


def inserted_namesake() -> int:
    note("x")
    note("a")
    sleep(HOUR)
    note("b")
    return paid.wait("key") + 1


def removed() -> int:
    sleep(HOUR)
    note("b")
    return paid.wait("key") + 1


def reworded() -> int:
    note("c")
    sleep(HOUR)
    note("b")
    return paid.wait("key") + 1


def slower() -> int:
    note("a")
    sleep(2 * HOUR)
    note("b")
    return paid.wait("key") + 1


@pytest.mark.parametrize(
    ("new", "consent"),
    sample(
        [
            (inserted, "skip:check"),
            (inserted_namesake, "skip:note"),
            (removed, "extra:note"),
            (reworded, "arguments:note"),
            (slower, "timing:sleep"),
        ],
        every=2,
    ),
)
def test_a_different_past_needs_its_own_consent_once(new, consent):
    cluster, run = started(base)
    cluster.skip(DAY)
    made(cluster)
    deploy(cluster, new)
    report = run.migrate(accept=["skip:other"])
    assert (report.moved, findings(report)) == (0, [consent])
    assert run.migrate(accept=[consent]).moved == 1

    deploy(cluster, new, hold_failures=DAY)
    report = run.migrate()
    assert (report.moved, findings(report)) == (1, [])
    cluster.send(paid, "key", 5)
    assert (run.result, made(cluster)) == (6, [])


def test_no_consent_gives_a_result_that_the_run_never_got():
    def new() -> int:
        size = check("x")
        note("a")
        sleep(HOUR)
        return size

    cluster, run = started(base)
    deploy(cluster, new)
    report = run.migrate(accept=["skip:check"])
    assert (report.moved, findings(report)) == (0, ["it has not called check, whose result the new code needs"])


def test_a_wait_for_the_wrong_key_is_replaced():
    def wrong() -> int:
        return paid.wait("kye")

    def right() -> int:
        return paid.wait("key")

    cluster, run = started(wrong)
    cluster.send(paid, "key", 5)
    deploy(cluster, right)
    assert findings(run.migrate()) == ["the open step paid gets another key"]
    assert run.result == 5


def test_a_paused_run_starts_nothing_when_its_wait_is_removed():
    def old() -> int:
        paid.wait("key")
        return check("abc")

    def new() -> int:
        return check("abc")

    cluster, run = started(old)
    cluster.pause(run)
    deploy(cluster, new)
    assert run.migrate(accept=["extra:paid"]).moved == 1
    deploy(cluster, new, hold_failures=DAY)
    assert (run.migrate().moved, made(cluster)) == (1, [])
    cluster.resume(run)
    assert run.result == 3


def test_a_run_that_has_dropped_steps_moves_only_unchecked():
    def counting(step):
        def flow() -> int:
            count = 0
            while count < 40:
                sleep(HOUR)
                count += step
            return count

        return flow

    cluster, run = started(counting(1), keep_steps=10)
    cluster.skip(30.5 * HOUR)
    deploy(cluster, counting(7), keep_steps=10)
    assert findings(run.migrate()) == ["unchecked"]
    assert run.migrate(accept=["unchecked"]).moved == 1
    cluster.skip(DAY)
    assert run.result == 44


def test_a_restarted_run_is_retraced_from_its_restart():
    def rounds(factor):
        def flow(number: int) -> int:
            value = check("ab") * number * factor
            with parallel():
                paid.wait("key")
                note("round")
            if number < 3:
                restart(number + 1)
            return value

        return flow

    cluster, run = started(rounds(1), 1)
    run.set(value=99)
    cluster.send(paid, "key", 0)
    cluster.send(paid, "key", 0)
    deploy(cluster, rounds(10))
    assert findings(run.migrate()) == ["`value` changes"]
    with pytest.raises(KonikError, match="restarted since"):
        run.rewind(to=1)
    cluster.send(paid, "key", 0)
    assert run.result == 60


def test_a_run_does_not_count_as_unchanged_if_its_restart_may_carry_a_wrong_value():
    def meter(factor):
        def flow(total: int) -> None:
            restart(total + paid.wait("key") * factor)

        return flow

    cluster, run = started(meter(100), 0)
    cluster.send(paid, "key", 1)
    deploy(cluster, meter(1))
    assert findings(run.migrate(accept=["value:total"])) == ["value:total"]
    assert run.variables()["total"] == 100


def test_a_run_that_fails_at_its_end_keeps_no_result_of_its_old_code():
    def returning(text):
        def flow() -> str:
            @interrupt(moved, pauses=False)
            def change(to: str) -> None:
                paid.wait("late", timeout=HOUR)

            paid.wait("key")
            return text

        return flow

    cluster, run = started(returning("old"))
    cluster.interrupt(run, moved, "office")
    cluster.send(paid, "key", 1)
    deploy(cluster, returning("new"))
    assert run.migrate().moved == 1
    cluster.skip(DAY)
    assert (run.status, run.read().thread_runs[0].HasField("output")) == ("ERROR", False)


def test_a_rescued_child_is_a_difference_if_the_new_code_would_have_compensated():
    @workflow
    def child() -> int:
        charge(-1)
        return paid.wait("key")

    def old() -> int:
        return child()

    def new() -> int:
        undo(release, "a")
        return child()

    cluster, run = started(old)
    run.rescue(skip=True)
    deploy(cluster, new)
    assert findings(run.migrate())[0] == "rescued:child"
