"""Runs of workflow functions that migrate to a new version."""

from contextlib import suppress
from dataclasses import field, make_dataclass
from datetime import date, timedelta
from decimal import Decimal
from enum import Enum
from typing import NamedTuple
from uuid import UUID

import pytest

from konik.api.pb.ids_pb2 import VariableId
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import (
    Failure,
    Workflow,
    ask,
    parallel,
    reminder,
    sleep,
    task,
    timeout,
    undo,
    wait_until,
    workflow,
)
from konik.testing.engine import Refused
from tests.durations import HOUR
from tests.samples import sample
from tests.workflows.migrated_runs import Approval, Upgrade, note, paid, release, waiting


class Declined(Failure):
    pass


@task
def refund(text: str) -> None: ...


def test_variables_the_iterator_and_compensations_carry_over():
    def old(items: list[str]) -> None:
        total = 0
        for item in items:
            undo(release, item)
            total += paid.wait("key")

    def new(items: list[str]) -> None:
        note("start")
        total = 0
        try:  # This renumbers the loop's iterator.
            for item in items:
                undo(release, item)
                total += paid.wait("key")
                note(item)
        finally:
            note(f"total {total}")
        raise Declined

    upgrade = Upgrade(old, new, ["a", "b", "c"])
    upgrade.pay(1)
    upgrade.migrate_all("paid")
    assert upgrade.has_migrated and not upgrade.wf_run.HasField("workflow_migration_plan_id")
    upgrade.pay(2, 4)
    notes, releases = ["b", "c", "total 7"], ["c", "b", "a"]
    assert upgrade.cluster.calls == [("note", each) for each in notes] + [("release", each) for each in releases]
    assert upgrade.run.status == "EXCEPTION"


def test_nested_loops_over_one_list_and_the_locals_of_a_helper_stay_apart():
    def collect(label: str) -> str:
        return f"{label}{paid.wait('key')}"

    def old(items: list[str]) -> list[str]:
        seen = []
        for a in items:
            for b in items:
                seen.append(collect(a + b))
        return seen

    def new(items: list[str]) -> list[str]:
        seen = []
        try:
            for a in items:
                for b in items:
                    seen.append(collect(a + b))
        finally:
            seen.append("end")
        return seen

    upgrade = Upgrade(old, new, ["x", "y"])
    upgrade.pay(1)
    upgrade.migrate("paid")
    upgrade.pay(2, 3, 4)
    assert upgrade.run.result == ["xx1", "xy2", "yx3", "yy4", "end"]


def test_an_unchanged_wait_keeps_its_timer():
    def new() -> str:
        note("skipped")
        sleep(HOUR)
        return "new"

    upgrade = Upgrade(waiting, new)
    upgrade.cluster.skip(HOUR / 2)
    upgrade.migrate("sleep")
    upgrade.cluster.skip(HOUR / 2)
    assert (upgrade.run.result, upgrade.cluster.calls) == ("new", [])


def test_a_changed_wait_starts_again():
    def new() -> str:
        sleep(2 * HOUR)
        return "new"

    upgrade = Upgrade(waiting, new)
    upgrade.cluster.skip(HOUR / 2)
    upgrade.migrate("sleep")
    upgrade.cluster.skip(1.9 * HOUR)
    assert upgrade.run.status == "RUNNING"
    upgrade.cluster.skip(0.1 * HOUR)
    assert upgrade.run.result == "new"


def test_a_form_that_was_answered_during_a_pause_keeps_its_answer():
    def old() -> str:
        return f"old {ask(Approval, group='finance').approved}"

    def new() -> str:
        return f"new {ask(Approval, group='finance').approved}"

    upgrade = Upgrade(old, new)
    upgrade.cluster.pause(upgrade.run)
    upgrade.cluster.answer(Approval(True))
    upgrade.migrate("approval")
    upgrade.cluster.resume(upgrade.run)
    assert upgrade.run.result == "new True"


def test_a_run_migrates_when_it_arrives_after_its_concurrent_branches():
    def old() -> str:
        with parallel():
            amount = paid.wait("key")
            sleep(HOUR)
        return note(note(f"{amount}"))

    def new() -> str:
        undo(release, "skipped")
        amount = 0
        note(f"new {amount}")
        undo(refund, "registered")
        raise Declined

    upgrade = Upgrade(old, new)
    upgrade.migrate("note")
    upgrade.pay(5)
    assert not upgrade.has_migrated
    upgrade.cluster.skip(HOUR)
    assert upgrade.cluster.calls == [("note", "new 5"), ("refund", "registered")]
    assert len(upgrade.wf_run.thread_runs) == 3


def test_a_run_that_waits_for_a_child_workflow_migrates():
    child = workflow(name="child")(waiting)

    def old() -> str:
        return child()

    def new() -> str:
        note("skipped")
        return child().upper()

    upgrade = Upgrade(old, new)
    upgrade.migrate("WAIT")
    upgrade.cluster.skip(HOUR)
    assert upgrade.run.result == "OLD"


def test_new_variables_take_their_defaults_or_given_values():
    def new(greeting: str = "hello") -> str:
        name = note("skipped")
        sleep(HOUR)
        return f"{greeting} {name}"

    upgrade = Upgrade(waiting, new)
    for migrate in (upgrade.migrate_all, upgrade.migrate):
        with pytest.raises(Refused, match="needs a value for name"):
            migrate("sleep")
    upgrade.migrate("sleep", name="Ada")
    upgrade.cluster.skip(HOUR)
    assert upgrade.run.result == "hello Ada"


Plan = Enum("Plan", "BASIC GOLD")


@pytest.mark.parametrize(
    ("kind", "value"),
    sample(
        [
            (Decimal, Decimal("9.90")),
            (date, date(2030, 1, 2)),
            (timedelta, HOUR),
            (UUID, UUID(int=7)),
            (Plan, Plan.GOLD),
            (Approval, Approval(True)),
            (set[int], {3}),
            (dict[int, Decimal], {1: Decimal("0.10")}),
        ],
        every=4,
    ),
)
def test_a_given_value_gets_the_type_of_its_new_variable(kind, value):
    @task
    def fetch() -> kind: ...

    def new() -> str:
        given = fetch()
        sleep(HOUR)
        return repr(given)

    upgrade = Upgrade(waiting, new)
    upgrade.migrate("sleep", given=value)
    upgrade.cluster.skip(HOUR)
    assert upgrade.run.result == repr(value)


def test_a_given_value_without_a_known_type_gets_that_of_the_value_that_it_replaces():
    def pricing(label):
        def order() -> str:
            prices = {}
            prices[1] = [Decimal(5), None]
            sleep(HOUR)
            return f"{label} {prices}"

        return order

    upgrade = Upgrade(pricing("old"), pricing("new"))
    upgrade.migrate("sleep", prices={2: [Decimal("9.90")]})
    upgrade.cluster.skip(HOUR)
    assert upgrade.run.result == "new {2: [Decimal('9.90')]}"


def test_a_given_value_that_does_not_fit_its_variable_is_refused():
    def new() -> Decimal:
        price = Decimal(5)
        sleep(HOUR)
        return price

    with pytest.raises(Refused, match="the value for price does not fit"):
        Upgrade(waiting, new).migrate("sleep", price="cheap")


def timed(step, suffix, label):
    def order() -> str:
        text = "a"
        with suppress(TimeoutError):
            if step == "sleep":
                sleep(len(text) * HOUR)
            elif step == "paid":
                paid.wait(text + suffix, timeout=HOUR)
            elif step == "wait-until":
                wait_until(lambda: text == suffix, timeout=HOUR)
            else:
                ask(Approval, group=text + suffix, deadline=HOUR)
        return f"{label} {text}"

    return order


@pytest.mark.parametrize("step", sample(["sleep", "paid", "wait-until", "approval"], every=2))
@pytest.mark.parametrize(("suffix", "values"), [("!", {}), ("?", {"text": "b"})])
def test_a_wait_that_starts_again_keeps_an_unchanged_timer(step, suffix, values):
    upgrade = Upgrade(timed(step, "?", "old"), timed(step, suffix, "new"))
    upgrade.cluster.skip(HOUR / 2)
    upgrade.migrate(step, **values)
    upgrade.cluster.skip(0.4 * HOUR)
    assert upgrade.has_migrated and upgrade.run.status == "RUNNING"
    upgrade.cluster.skip(0.1 * HOUR)
    assert upgrade.run.result == "new " + values.get("text", "a")


def test_a_form_that_starts_again_sends_each_reminder_once_and_on_time():
    def asking(group):
        def order() -> None:
            ask(Approval, group=group, reminders=[reminder(HOUR, note, "first"), reminder(3 * HOUR, note, "second")])

        return order

    upgrade = Upgrade(asking("sales"), asking("finance"))
    upgrade.cluster.skip(2 * HOUR)
    upgrade.migrate("approval")
    upgrade.cluster.skip(HOUR)
    assert upgrade.cluster.calls == [("note", "first"), ("note", "second")]
    upgrade.cluster.skip(5 * HOUR)
    assert len(upgrade.cluster.calls) == 2


def test_a_wait_that_does_not_read_a_given_value_continues():
    def new() -> str:
        name = note("skipped")
        sleep(HOUR)
        return name

    upgrade = Upgrade(waiting, new)
    upgrade.migrate("sleep", name="Ada")
    assert upgrade.has_migrated and upgrade.wf_run.thread_runs[0].current_node_position == 1


def test_a_wait_does_not_keep_a_time_limit_that_was_removed():
    def old() -> int:
        with timeout(3 * HOUR), timeout(HOUR):
            return paid.wait("key")

    def new() -> int:
        with timeout(3 * HOUR):
            return paid.wait("key")

    upgrade = Upgrade(old, new)
    upgrade.migrate("paid")
    upgrade.cluster.skip(2 * HOUR)
    upgrade.pay(5)
    assert upgrade.has_migrated and upgrade.run.result == 5


def test_a_run_whose_wait_has_continued_in_the_new_version_can_be_deleted():
    def new() -> str:
        sleep(HOUR)
        return "new"

    upgrade = Upgrade(waiting, new)
    upgrade.migrate("sleep")
    upgrade.cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=upgrade.run.id))
    with pytest.raises(Refused, match="NOT_FOUND"):
        assert upgrade.wf_run


def holding(kind):
    def order() -> str:
        line = kind("a", 1)
        lines = [line]
        sleep(HOUR)
        return f"{lines} {lines[0] is line}"

    return order


def line(*fields, frozen=False):
    return make_dataclass("Line", [("sku", str), *fields], frozen=frozen)


@pytest.mark.parametrize("frozen", [False, True])
def test_a_stored_record_gains_and_loses_fields(frozen):
    before = line(("dropped", int), frozen=frozen)
    after = line(("count", int, 7), ("tags", list[str], field(default_factory=list)), frozen=frozen)
    upgrade = Upgrade(holding(before), holding(after))
    upgrade.migrate_all("sleep")
    id = VariableId(wf_run_id=upgrade.run.id, name="line")
    assert '"count":7' in upgrade.cluster.engine.get("GetVariable", id, Variable).value.json_obj
    upgrade.cluster.skip(HOUR)
    assert upgrade.run.result == "[Line(sku='a', count=7, tags=[])] True"


def test_a_new_field_that_a_worker_had_already_sent_keeps_its_value():
    def fetching(kind):
        @task
        def fetch() -> kind:
            return {"sku": "a", "count": 3}

        def order() -> str:
            fetched = fetch()
            sleep(HOUR)
            return repr(fetched)

        return order

    upgrade = Upgrade(fetching(line()), fetching(line(("count", int, 7))))
    upgrade.migrate("sleep")
    upgrade.cluster.skip(HOUR)
    assert upgrade.run.result == "Line(sku='a', count=3)"


def keyed(kind):
    def order() -> bool:
        seen = {kind("a")}
        sleep(HOUR)
        return kind("a") in seen

    return order


def coloured(kind):
    def order() -> str:
        colour = kind.RED
        sleep(HOUR)
        return colour.name

    return order


def in_a_loop() -> None:
    for _ in range(3):
        sleep(HOUR)


def in_another_loop() -> None:
    for _ in range(5):
        sleep(HOUR)


def in_a_time_limit() -> None:
    with timeout(2 * HOUR):
        note("a")
        sleep(HOUR)


def consuming() -> None:
    delays = [1, 2]
    sleep(delays.pop() * HOUR)


def compensating() -> None:
    undo(release, "a")
    sleep(HOUR)


def cleaning_up() -> None:
    try:
        note("a")
    finally:
        sleep(HOUR)


def in_an_expression() -> str:
    return note("a") + str(sleep(HOUR))


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    sample(
        [
            (waiting, in_a_loop, "inside a loop"),
            (in_a_loop, in_another_loop, "inside a loop"),
            (waiting, in_a_time_limit, "time limit"),
            (in_a_loop, in_an_expression, "expression"),
            (consuming, waiting, "may have changed a value"),
            (compensating, waiting, "compensate with release"),
            (cleaning_up, waiting, "inside `finally`"),
            (holding(line(("n", int))), holding(line(("count", int))), "Line.count has no default"),
            (holding(line(("n", int))), holding(line(("n", bool | bytes))), "type of Line.n"),
            (keyed(line(frozen=True)), keyed(line(("n", int, 0), frozen=True)), "records as keys"),
            (coloured(Enum("Colour", "RED BLUE")), coloured(Enum("Colour", "BLUE RED")), "Colour.RED"),
        ],
        every=3,
    ),
)
def test_a_migration_that_would_misread_a_value_is_refused(old, new, reason):
    upgrade = Upgrade(old, new)
    with pytest.raises(Refused, match=reason):
        upgrade.migrate("sleep")
    upgrade.cluster.skip(5 * HOUR)
    assert upgrade.run.status == "COMPLETED" and not upgrade.has_migrated


def test_a_run_that_no_longer_fits_its_plan_stays_and_says_why():
    def keyed_later(kind):
        def order() -> bool:
            paid.wait("key")
            seen = {kind("a")}
            sleep(HOUR)
            return kind("a") in seen

        return order

    upgrade = Upgrade(keyed_later(line(frozen=True)), keyed_later(line(("n", int, 0), frozen=True)))
    upgrade.migrate("sleep")
    upgrade.pay(1)
    upgrade.cluster.skip(HOUR)
    assert upgrade.run.result is True and not upgrade.has_migrated
    ((level, text),) = upgrade.run.logs
    assert level == "WARNING" and text.startswith("The run stays in version 0.0 and does not migrate to 0.1")
    assert "uses records as keys" in text


def receiving(kind):
    def order(given: kind) -> str:
        sleep(HOUR)
        return repr(given)

    return order


def place(*names, name="Place"):
    return NamedTuple(name, [(each, float) for each in names])


@pytest.mark.parametrize(
    ("old", "new", "value", "problem"),
    sample(
        [
            (place("lat", "lon"), place("lon", "lat"), lambda kind: kind(52.0, 21.0), "would arrive as another value"),
            (
                Enum("Old", "KEEP REFUND"),
                Enum("New", "KEEP DELETE REFUND"),
                lambda kind: kind.REFUND,
                "would arrive as",
            ),
            (list[timedelta], list[float], lambda kind: [HOUR], "would arrive as another value"),
            (list[str], list[int], lambda kind: ["many"], "does not fit its new type"),
            (int | None, int, lambda kind: None, "does not fit its new type"),
            (list[int | None], list[int], lambda kind: [None], "does not fit its new type"),
            (int | None, float | None, lambda kind: None, None),
            (place("lat", "lon"), place("lat", "lon", name="Spot"), lambda kind: kind(52.0, 21.0), None),
            (Enum("Old", "KEEP REFUND"), Enum("New", "KEEP REFUND DELETE"), lambda kind: kind.REFUND, None),
            (list[int], list[float], lambda kind: [1], None),
        ],
        every=3,
    ),
)
def test_a_run_stays_if_the_new_version_would_misread_an_input_that_it_has_not_read(old, new, value, problem):
    upgrade = Upgrade(receiving(old), receiving(new), value(old))
    upgrade.migrate_all("sleep")
    upgrade.cluster.skip(HOUR)
    assert upgrade.run.status == "COMPLETED" and upgrade.has_migrated == (problem is None)
    if problem is not None:
        assert upgrade.run.result == repr(value(old)) and f"the input given {problem}" in upgrade.run.logs[0][1]


@pytest.mark.parametrize(("new", "migrates"), [(list[int], False), (list[str | None], True)])
def test_a_run_stays_if_an_input_that_it_has_read_does_not_fit_its_new_type(new, migrates):
    def reading(kind):
        def order(given: kind) -> str:
            note(str(len(given)))
            sleep(HOUR)
            return repr(given)

        return order

    upgrade = Upgrade(reading(list[str]), reading(new), ["many"])
    upgrade.migrate_all("sleep")
    upgrade.cluster.skip(HOUR)
    assert upgrade.run.result == "['many']" and upgrade.has_migrated == migrates
    assert migrates or "the input given does not fit its new type" in upgrade.run.logs[0][1]


def test_a_named_tuple_that_was_read_keeps_its_fields_in_another_order():
    def reading(kind):
        def order(given: kind) -> str:
            note(str(given.lat))
            sleep(HOUR)
            return repr(given)

        return order

    upgrade = Upgrade(reading(old := place("lat", "lon")), reading(place("lon", "lat")), old(52.0, 21.0))
    upgrade.migrate_all("sleep")
    upgrade.cluster.skip(HOUR)
    assert upgrade.has_migrated and upgrade.run.result == "Place(lon=21.0, lat=52.0)"


def test_a_step_that_uses_the_previous_result_needs_that_step():
    def new() -> int:
        return paid.wait(note("key"))

    with pytest.raises(Refused, match="Cannot migrate from node"):
        Upgrade(waiting, new).migrate("sleep", "paid")


def test_a_concurrent_branch_cannot_migrate():
    def branching(count):
        def order() -> None:
            for _ in parallel(range(count)):
                sleep(HOUR)

        return order

    upgrade = Upgrade(branching(1), branching(2))
    name, thread = next(each for each in upgrade.old.compiled.request.thread_specs.items() if each[0] != "entrypoint")
    node = next(each for each in thread.nodes if each.endswith("SLEEP"))
    with pytest.raises(Refused, match="finish in the old version"):
        upgrade.plan(node, node, name)


def test_a_version_without_a_module_is_refused():
    upgrade = Upgrade(waiting, in_a_loop)
    built = Workflow("order", lambda thread: thread.sleep(1))
    upgrade.version = upgrade.cluster.engine.call("PutWfSpec", built.compile(), WfSpec).id
    with pytest.raises(Refused, match="with a module and one without"):
        upgrade.migrate("sleep")
