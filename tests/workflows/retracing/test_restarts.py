"""A restarted run moves without a consent only if the edit cannot affect what `restart` was given."""

from dataclasses import make_dataclass

import pytest

from konik.sdk import interrupt, parallel, restart, sleep, task, workflow
from konik.testing import Cluster
from tests.workflows.retracing.library import DAY, check, deploy, findings, moved, note, paid, started

pytestmark = pytest.mark.slow


@task(name="check")
def wider_check(text: str, is_strict: bool = False) -> int:
    return len(text)


def meter(factor=1, call=check, text="a", floor=0, item=1, bonus=1, digits="1", first=0, remark="", last=0):
    def priced(units):
        return units * factor

    def store(box):
        box.append(item)

    def flow(key: str, items: list[int], total: int = first) -> int:
        @interrupt(moved)
        def on_moved(address: str) -> None:
            nonlocal total
            total += bonus

        amount = priced(paid.wait(key)) + call(text)
        if remark:
            note(remark)
        if amount > floor:
            total += amount
        alias = items
        store(alias)
        try:
            int(key + digits)
        except ValueError:
            total += 1
        if key:
            restart(key, items, total)
        total += last
        return total

    return flow


def restarted(flow, *arguments, is_interrupted=False):
    cluster, run = started(flow, *arguments)
    if is_interrupted:
        cluster.interrupt(run, moved, "office")
    cluster.send(paid, "key", 1)
    return cluster, run


@pytest.mark.parametrize(
    "edit, found",
    [
        *(({name: 7}, ["value:total"]) for name in ("factor", "floor", "bonus", "first")),
        *(({name: "7"}, ["value:total"]) for name in ("text", "digits")),
        ({"item": 7}, ["value:items"]),
        ({"call": check.options(retries=9, timeout=DAY, queue="other")}, []),
        ({"call": wider_check}, []),
        ({"remark": "a new step"}, []),
        ({"last": 7}, []),
    ],
)
def test_an_edit_needs_a_consent_for_each_argument_that_it_can_affect(edit, found):
    cluster, run = restarted(meter(), "key", [], is_interrupted=True)
    deploy(cluster, meter(**edit))
    assert findings(report := run.migrate()) == found and report.moved == (not found)
    assert report.moved or run.migrate(accept=found).moved
    assert run.variables["total"] == 4


@pytest.mark.parametrize("edit, found", [({}, ["`total` changes"]), ({"factor": 7}, ["value:total"])])
def test_a_handler_that_has_run_only_since_the_restart_has_not_affected_it(edit, found):
    cluster, run = restarted(meter(), "key", [])
    cluster.interrupt(run, moved, "office")
    deploy(cluster, meter(bonus=7, **edit))
    assert findings(run.migrate())[:1] == found
    assert run.variables["total"] == (4 if edit else 10)


@pytest.mark.parametrize("is_sent", [False, True])
def test_a_new_handler_needs_a_consent_only_if_its_event_has_arrived(is_sent):
    def old(total: int) -> None:
        paid.wait("key")
        restart(total)

    def new(total: int) -> None:
        @interrupt(moved)
        def on_moved(address: str) -> None:
            nonlocal total
            total += 1

        paid.wait("key")
        restart(total)

    cluster = Cluster(flow := workflow(name="flow")(old), workflow(new))  # The second one declares the event.
    if is_sent:
        cluster.interrupt("run", moved, "office")
    run = cluster.start(flow.options(id="run"), 0)
    cluster.send(paid, "key", 1)
    deploy(cluster, new)
    assert findings(run.migrate()) == ["timing:moved"] * is_sent


def test_a_renamed_local_a_new_parameter_and_a_deadline_need_no_consent():
    def old(total: int) -> None:
        amount = paid.wait("key")
        restart(total + amount)

    def new(total: int, remark: str = "") -> None:
        cents = paid.wait("key")
        restart(total + cents, remark)

    cluster, run = restarted(old, 0)
    deploy(cluster, new, deadline=DAY)
    assert run.migrate().moved


@pytest.mark.parametrize("prints", [False, True])
def test_a_new_field_needs_a_consent_only_if_it_reaches_an_argument(prints):
    def with_fields(*fields):
        kind = make_dataclass("Line", [("units", int), *fields])

        def flow(total: int) -> None:
            line = kind(paid.wait("key"))
            restart(total + (len(str(line)) if prints else line.units))

        return flow

    cluster, run = restarted(with_fields(), 0)
    deploy(cluster, with_fields(("remark", str, "")))
    assert findings(run.migrate()) == ["value:total"] * prints


def test_an_argument_depends_on_those_of_the_previous_restart():
    def growing(step):
        def flow(total: int, rate: int) -> None:
            restart(total + rate * paid.wait("key"), rate + step)

        return flow

    cluster, run = restarted(growing(1), 0, 1)
    deploy(cluster, growing(2))
    assert findings(run.migrate()) == ["value:total", "value:rate"]


@pytest.mark.parametrize(
    "edit, moves",
    [
        ({}, True),
        ({"call": check.options(retries=9, timeout=DAY, queue="other")}, True),
        ({"call": wider_check}, True),
        *(({name: 7}, False) for name in ("factor", "floor", "bonus", "first", "item")),
        ({"text": "7"}, False),
    ],
)
def test_a_version_of_an_earlier_release_must_have_the_same_programs(monkeypatch, edit, moves):
    with monkeypatch.context() as patch:
        patch.setattr("konik.sdk.resources.machine_version.LANGUAGE", 3)
        cluster, run = restarted(meter(), "key", [], is_interrupted=True)
    deploy(cluster, meter(**edit), hold_failures=DAY)
    assert run.migrate().moved == moves


@pytest.mark.parametrize("edit", [{"rate": 2}, {"base": KeyError}, {"eq": False}, {"pauses": False}])
def test_an_argument_depends_on_the_declarations_that_its_code_uses(edit):
    def declaring(rate=1, base=Exception, eq=True, pauses=True):
        error, kind = type("Missing", (base,), {}), make_dataclass("Line", [("units", int)], eq=eq)

        @task(name="price")
        def single(units: int, rate: int = 1) -> int:
            return units * rate

        @task(name="price")
        def double(units: int, rate: int = 2) -> int:
            return units * rate

        price = single if rate == 1 else double

        def flow(total: int) -> None:
            @interrupt(moved, pauses=pauses)
            def on_moved(address: str) -> None:
                nonlocal total
                total *= check(address)

            try:
                raise error
            except KeyError:
                total += 1
            except Exception:
                total += kind(total) == kind(total)
            restart(price(paid.wait("key")) + total)

        return flow

    cluster, run = restarted(declaring(), 0, is_interrupted=True)
    deploy(cluster, declaring(**edit))
    assert findings(report := run.migrate())[0] == "value:total" and not report.moved


def test_an_argument_depends_on_the_waits_that_order_its_branches():
    def ordered(peak):
        def flow(days: list[int]) -> None:
            paid.wait("key")
            for day in parallel([1, 2]):
                sleep(abs(peak - day) * DAY)
                days.append(day)
            restart(days)

        return flow

    cluster, run = restarted(ordered(0), [])
    cluster.skip(2 * DAY)
    deploy(cluster, ordered(3))
    assert findings(run.migrate()) == ["value:days"]


def test_an_omitted_argument_depends_on_whether_the_code_restarts():
    def resetting(floor):
        def flow(credit: int = 0) -> None:
            if paid.wait("key") >= floor:
                restart()
            note(str(credit))

        return flow

    cluster, run = restarted(resetting(1), 50)
    deploy(cluster, resetting(2))
    assert findings(run.migrate()) == ["value:credit"]


@pytest.mark.parametrize("language", [3, 4])
@pytest.mark.parametrize("edit", [{}, {"pause": 2 * DAY}, {"rounds": 3}])
def test_other_waits_or_loops_before_a_past_restart_need_a_consent(monkeypatch, edit, language):
    def polling(pause=DAY, rounds=2):
        def flow() -> None:
            paid.wait("key")
            for _ in range(rounds):
                note("poll")
            sleep(pause)
            restart()

        return flow

    with monkeypatch.context() as patch:
        patch.setattr("konik.sdk.resources.machine_version.LANGUAGE", language)
        cluster, run = restarted(polling())
    cluster.skip(DAY)
    deploy(cluster, polling(**edit), hold_failures=DAY)
    assert findings(run.migrate(dry_run=True)) == ["timing:restart"] * len(edit)
    assert run.migrate(accept=["timing:restart"] * len(edit)).moved


@pytest.mark.parametrize("language", [3, 4])
def test_new_names_and_edits_after_the_restart_need_no_consent(monkeypatch, language):
    def old(total: int) -> None:
        if amount := paid.wait("key"):
            restart(total + amount)
        note("old")

    def renamed(balance: int) -> None:
        if cents := paid.wait("key"):
            restart(balance + cents)
        note("old")

    def edited(total: int) -> None:
        if cents := paid.wait("key"):
            restart(total + cents)
        note("new")

    for new, name in ((renamed, "balance"), (edited, "total")):
        with monkeypatch.context() as patch:
            patch.setattr("konik.sdk.resources.machine_version.LANGUAGE", language)
            cluster, run = restarted(old, 4)
        deploy(cluster, new)
        assert run.migrate().moved and run.variables[name] == 5


def test_a_computed_option_inside_try_needs_no_consent():
    def retrying(more):
        def flow(total: int) -> None:
            paid.wait("key")
            try:
                total += check.options(retries=total + more)("a")
            except Exception:
                total = 0
            restart(total)

        return flow

    cluster, run = restarted(retrying(1), 0)
    deploy(cluster, retrying(2))
    assert run.migrate().moved


@pytest.mark.parametrize("collects", [False, True])
def test_an_argument_depends_on_the_limit_of_the_branches_that_change_it(collects):
    def limited(limit):
        def flow(sizes: list[int]) -> None:
            paid.wait("key")
            for text in parallel(["a", "bb"], limit=limit):
                size = check(text)
                if collects:
                    sizes.append(size)
            restart(sizes)

        return flow

    cluster, run = restarted(limited(1), [])
    deploy(cluster, limited(2))
    assert findings(run.migrate()) == ["value:sizes"] * collects
