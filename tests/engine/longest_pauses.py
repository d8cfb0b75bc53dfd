"""Measures the longest pause of a node in workflows that use all their fuel on the slowest operands of one operation.

`make benchmark` also runs this file with the last release's interpreter, so it may use only what that release has.
Add a case for each charge that you lower.
"""

import gc
import json
import sys
import time
from dataclasses import dataclass, make_dataclass
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum
from functools import partial
from importlib import import_module
from importlib.util import find_spec
from uuid import UUID

from konik.sdk import task, workflow
from konik.testing import Cluster

YIELDING = "konik.statemachine.yielding"

CASES = {}


def case(function):
    CASES[function.__name__.replace("_", " ")] = workflow(function)


def sorting(name, kind, make):
    @task
    def load() -> list[kind]:
        return [make(i * 7919 % 8009) for i in range(8000)]

    @workflow
    def flow() -> None:
        items = list(load())
        while True:
            sorted(items)

    CASES[f"sorting {name}"] = flow


def changing(name, kind, value):
    """The commit stores each field of a changed record. Four results are about as much as stays packed."""

    wide = make_dataclass("Wide", [("n", int), *((letter, kind) for letter in "abcdefghijklm")])

    @task
    def load() -> list[wide]:
        return [wide(0, *[value] * 13)] * min(3500, 70_000 // (len(str(value)) + 9))

    @workflow
    def flow() -> None:
        results = [load() for _ in range(4)]
        while True:
            for rows in results:
                for row in rows:
                    row.n = 1

    CASES[f"changing records of {name}"] = flow


def formatting(name, value):
    @workflow
    def flow() -> None:
        x = value
        while True:
            _ = f"{x:.9}{x:.9}{x:.9}{x:.9}{x:,}{x:,}{x:,}{x:,}"

    CASES[f"formatting {name}"] = flow


class Colour(Enum):
    RED = "r"


@dataclass
class Box:
    n: int


sorting("Decimals", Decimal, lambda i: Decimal(f"{'9' * 40}.{i:030}{'0' * (i % 10)}"))
sorting("dates", date, lambda i: date.fromordinal(1 + i))
changing("ints", int, 1)
changing("Decimals", Decimal, Decimal("1.5"))
changing("dates", date, date(2030, 1, 1))
changing("datetimes", datetime, datetime(2030, 1, 1, tzinfo=timezone(timedelta(hours=1))))
changing("UUIDs", UUID, UUID(int=2**127))
changing("enums", Colour, Colour.RED)
formatting("floats", 1.2345678901234567e-29)
formatting("Decimals", Decimal("1.5"))


@case
def formatting_ints() -> None:
    x = 1
    while True:
        _ = f"{x}{x}{x}{x}{x}{x}{x}{x}"


@case
def formatting_strings() -> None:
    x = ""
    while True:
        _ = f"{x}{x}{x}{x}{x}{x}{x}{x}"


@case
def reading_fields() -> None:
    x = Box(1)
    while True:
        _ = (x.n, x.n, x.n, x.n, x.n, x.n, x.n, x.n)[-1]


@case
def sorting_by_tuples() -> None:
    items = [i * 7919 % 3001 for i in range(3000)]
    while True:
        sorted(items, key=lambda i: (i,))


@case
def searching_an_unchanged_list() -> None:
    items, x = [UUID(int=2**127 + i) for i in range(999)], UUID(int=2**126)
    while True:
        _ = x in items or x in items or x in items or x in items


@case
def searching_a_changing_list() -> None:
    items = [UUID(int=2**127 + i) for i in range(999)]
    while True:
        items[0] = items[0]
        items.index(items[-1])


@case
def searching_for_a_tuple() -> None:
    u = UUID(int=2**127)
    items, x = [(i, u, u) for i in range(999)], (-1, u, u)
    while True:
        _ = x in items or x in items or x in items or x in items


@case
def searching_changing_tuples() -> None:
    u = UUID(int=2**127)
    items = [(i, u, u) for i in range(999)]
    while True:
        items[0] = items[0]
        items.index(items[-1])


@case
def counting_in_changing_tuples() -> None:
    items = [(UUID(int=2**127),) * 3] * 999
    while True:
        items[0] = items[0]
        items.count(items[0])


@case
def searching_changing_values() -> None:
    table = {i: UUID(int=2**127 + i) for i in range(999)}
    while True:
        table[0] = table[0]
        _ = table[998] in table.values()


@case
def removing_from_a_searched_list() -> None:
    while True:
        items = list(range(9999))
        items.count(0)
        for i in range(9999):
            items.remove(i)


@case
def reading_keys() -> None:
    x = {"n": 1}
    while True:
        _ = (x["n"], x["n"], x["n"], x["n"], x["n"], x["n"], x["n"], x["n"])[-1]


@task
def load_dicts() -> list[dict[str, int]]:
    return [{"n": 1}] * 50_000


@case
def opening_dicts() -> None:
    _ = [row for row in load_dicts() if not row["n"]]


@case
def grouping() -> None:
    x = {}
    while True:
        _ = x.setdefault(1, []) or x.setdefault(1, []) or x.setdefault(1, [])


@case
def appending_to_a_string() -> None:
    text = "€" * 300
    while True:
        text += ""


@case
def subtracting_a_large_set() -> None:
    small, large = {1, 2, 3}, set(range(999))
    while True:
        _ = small - large or large & small


def longest_ms(flow):
    """A pause ends with its log entry, or at a yield point in a release that has those."""
    cluster, longest, start = Cluster(flow, retries=False), 0.0, 0.0
    apply = cluster.engine.apply

    def end_pause():
        nonlocal longest, start
        longest = max(longest, time.thread_time() - start)
        start = time.thread_time()

    def timed(*commands, **options):
        nonlocal start
        start = time.thread_time()
        work = partial(apply, *commands, **options)
        results = work() if fiber is None else fiber.run(work, end_pause)
        end_pause()
        return results

    fiber = import_module(YIELDING).Fiber() if find_spec(YIELDING) else None
    cluster.engine.apply = timed
    gc.collect()
    run = cluster.start(flow)
    errors = [incident.error for incident in cluster.incidents()]
    assert run.status == "COMPLETED" or any("limit" in error for error in errors), errors
    return 1000 * longest


if __name__ == "__main__":
    gc.freeze()
    print(json.dumps({name: longest_ms(CASES[name]) for name in sys.argv[1:] or CASES}))
