"""A result that a workflow only passes on, or reads a little of, is not decoded."""

import json
from dataclasses import asdict, dataclass, field, make_dataclass
from enum import Enum

import pytest

from konik.sdk import Event, interrupt, task, wait_until, workflow
from konik.statemachine.limits.budget import FuelBudget
from konik.testing import Cluster

pytestmark = pytest.mark.slow

go, poked = Event("go", int), Event("poked", int)


@dataclass
class Row:
    id: int
    name: str
    email: str
    cents: int


@task
def fetch(count: int) -> list[Row]:
    return [Row(number, f"name {number}", f"user{number}@example.com", 100 * number) for number in range(count)]


@task
def store(rows: list[Row]) -> int:
    return sum(row.cents for row in rows)


@workflow
def pass_on(count: int) -> int:
    rows = fetch(count)
    return store(rows)


@workflow
def read_one(count: int) -> int:
    rows = fetch(count)
    return rows[count // 2].id + store(rows)


def cost(flow, count, monkeypatch):
    """Returns the result, fuel, keys and bytes of a run."""
    cluster, fuel, charge = Cluster(flow), [], FuelBudget.charge
    before = set(cluster.engine.view.pairs)
    with monkeypatch.context() as patch:
        patch.setattr(
            FuelBudget, "charge", lambda self, tenant, units: (fuel.append(units), charge(self, tenant, units))
        )
        result = cluster.start(flow, count).result
    sizes = [len(key) + len(value) for key, value in cluster.engine.view.pairs.items() if key not in before]
    return result, sum(fuel), len(sizes), sum(sizes)


@pytest.mark.no_oracle
def test_passing_on_a_megabyte_of_records_costs_no_fuel_or_key_for_each(monkeypatch):
    size = len(json.dumps([asdict(row) for row in fetch.function(12_000)], separators=(",", ":")))
    _, base_fuel, base_keys, _ = cost(pass_on, 100, monkeypatch)
    result, fuel, keys, stored = cost(pass_on, 12_000, monkeypatch)
    assert size > 900_000  # The worker sends it with spaces, as 1.03 MB.
    assert result == 100 * sum(range(12_000))
    assert fuel - base_fuel < 3 * size / 1_000
    assert keys == base_keys
    assert stored < 2.2 * size


def test_reading_one_field_stores_no_other_record(monkeypatch):
    result, _, keys, _ = cost(read_one, 12_000, monkeypatch)
    assert result == 6_000 + 100 * sum(range(12_000))
    assert keys == cost(read_one, 100, monkeypatch)[2]


@dataclass
class Page:
    words: int
    text: str


@task
def download() -> Page:
    return Page(2, "x" * 500_000)


def test_one_step_reads_a_field_of_more_results_than_it_could_parse():
    @workflow
    def crawl() -> int:
        pages = []
        for _ in range(40):
            pages.append(download())
        return sum(page.words for page in pages)

    assert Cluster(crawl).start(crawl).result == 80


def test_a_result_outlives_the_task_that_keep_steps_drops():
    @workflow(keep_steps=10)
    def keeps() -> int:
        rows = fetch(100)
        for _ in range(30):
            fetch(1)
        return store(rows) + rows[-1].id

    assert Cluster(keeps).start(keeps).result == 100 * sum(range(100)) + 99


def test_a_condition_notices_a_change_deep_inside_a_result():
    @workflow
    def watches(count: int) -> int:
        rows: list[Row] = []

        @interrupt(poked)
        def on_poke(cents: int) -> None:
            rows[-1].cents = cents

        rows = fetch(count)
        wait_until(lambda: rows[-1].cents < 0)
        return rows[-1].cents

    for count in (2, 200):
        cluster = Cluster(watches)
        run = cluster.start(watches, count)
        cluster.interrupt(run, poked, 5)
        assert run.status == "RUNNING"
        cluster.interrupt(run, poked, -5)
        assert run.result == -5


@pytest.mark.parametrize("count", [2, 200])
def test_an_unchecked_migration_reads_a_result_with_the_new_classes(count):
    def release(grade, line):
        @task(name="lines")
        def lines(count: int) -> list[line]:
            return [line(number, grade.A) for number in range(count)]

        return lines

    Grade = Enum("Grade", {"A": "a", "B": "b"})
    Line = make_dataclass("Line", [("id", int), ("grade", Grade)])
    first = release(Grade, Line)

    @workflow(name="flow", keep_steps=10)
    def old(count: int) -> str:
        found = first(count)
        for _ in range(20):
            fetch(1)
        go.wait("key")
        return str(found[-1])

    cluster = Cluster(old)
    run = cluster.start(old, count)
    Grade = Enum("Grade", {"A": "a", "C": "c", "B": "b"})
    Line = make_dataclass("Line", [("id", int), ("grade", Grade), ("tags", list[str], field(default_factory=list))])
    first = release(Grade, Line)

    @workflow(name="flow", keep_steps=10)
    def new(count: int) -> str:
        found = first(count)
        for _ in range(20):
            fetch(1)
        go.wait("key")
        found[-1].tags.append("new")
        fetch(1)
        return f"{found[-1]} {found[0].grade is Grade.A}"

    cluster.deploy(new, force=True)
    assert run.migrate(accept="unchecked").moved == 1
    cluster.send(go, "key", 0)
    assert run.result == f"Line(id={count - 1}, grade=<Grade.A: 'a'>, tags=['new']) True"
