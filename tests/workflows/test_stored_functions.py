"""A run keeps tasks and functions in variables, lists, parameters and the attributes of plain classes."""

import pytest

from konik.sdk import WorkflowSyntaxError
from tests.workflows.values import assert_refused, assert_same, flow_of, with_slow

PRELUDE = """
import asyncio
from collections.abc import Callable
from typing import Any

@task
def ship(n: int) -> int:
    return n + 1

@task
def refund(n: int) -> int:
    return -n

@task
def take(value: Any) -> None: ...

@task
async def fetch(n: int) -> int:
    return 7 * n

async def fetch_again(n):
    return await fetch(await fetch(n))

def half(n):
    return n // 2

def apply(function: Callable[[int], int], n: int) -> int:
    return function(n)

def apply_unless_small(n, function=ship):
    if n < 2:
        function = half
    return function(n)

def pick(n) -> Callable[[int], int] | None:
    if n > 2:
        return ship
    return half if n else None

def adder(n):
    return lambda x: x + n

def report_to(job, n):
    job.on_progress = lambda x: x + n

class Router:
    def __init__(self, offset):
        self.offset = offset
        self.handlers = {0: self._ship, 1: self._count}
        self.fallback = self._count

    def _ship(self, n):
        return ship(n + self.offset)

    def _count(self, n):
        self.offset += 1
        return n + self.offset

    def route(self, n):
        handler = self.handlers.get(n)
        return handler(n) if handler else self.fallback(n)

    def route_twice(self, n):
        return self.handlers[n % 2](n) + self.route(n)

class Job:
    def __init__(self, on_progress: Callable[[int], Any] | None = None):
        self.on_progress = on_progress
        self.hooks: list[Callable] = []
        self.total = 0

    def subscribe(self, hook):
        self.hooks.append(hook)

    def notify(self, n):
        return [hook(n) for hook in self.hooks]

    def run(self, n):
        if self.on_progress:
            return self.on_progress(n)
        return -1

    async def push(self, n):
        if self.on_progress is not None:
            return await self.on_progress(n)

    def each(self, n, visit=None):
        return visit(n) if visit else 0

    def add(self, n):
        self.total += n

    def send(self, n):
        self.total += ship(n)

    async def load(self, n):
        return await fetch(n + self.total)

    def run_all(self, n):
        for step in (self.add, self.send):
            step(n)
        {0: self.add}.get(n, self.send)(n)
        return self.total

class Urgent(Job):
    def __init__(self):
        super().__init__(refund)

    def add(self, n):
        self.total += 10 * n
"""
NUMBERS = [(0,), (1,), (4,)]

BODIES = {
    "conditional expression": "send = ship if n else refund\npause()\nreturn str([send(n), send.__name__])",
    "pairs": "out = []\nfor x, send in ((n, ship), (n + 1, refund)):\n  out.append(send(x))\nreturn str(out)",
    "attribute": "return str([Job().run(n), Job(half).run(n), Job(ship).run(n), Urgent().run(n)])",
    "branches": "if n > 1:\n  f = ship\nelif n:\n  f = half\nelse:\n  f = None\nreturn str(f(n))",
    "default and override": "f: Callable = ship\nif n:\n  f = refund\nreturn str([f(n), f is ship, f == refund])",
    "reset": "f = ship\nif n:\n  f = None\nreturn str(f(n) if callable(f) else 0)",
    "or": "f = (ship if n else None) or half\nreturn str(f(n))",
    "nested definitions": "if n:\n  def f(x): return x + n\nelse:\n  def f(x): return ship(x)\nreturn str(f(2))",
    "unpacking": "if n:\n  f, g = ship, half\nelse:\n  f, g = half, refund\nreturn str([f(n), g(n)])",
    "dict of pairs": "f, x = {0: (ship, n), 1: (half, [n][0])}.get(n, (refund, 3))\nreturn str(f(x))",
    "parameter": "return str([apply(ship if n else half, n), apply_unless_small(n)])",
    "result": "return str(pick(n)(n))",
    "growing list": "steps = [ship]\nif n:\n  steps.append(refund)\nreturn str([step(n) for step in steps])",
    "empty list": "fs: list = []\nfor i in range(n):\n  fs.append((i, lambda: i))\nreturn str([f() for _, f in fs])",
    "joined lists": "fs = [ship, half] if n else [refund]\nfs += [abs]\nreturn str([f(n) for f in fs + [half, ship]])",
    "registry": "fs = {0: ship}\nfs[1] = refund\nfs.update({2: abs})\nreturn str(fs.get(n, half)(n))",
    "method's parameter": "return str([Job().each(n), Job().each(n, ship), Job().each(n, lambda x: x + n)])",
    "closure in an attribute": "seen = []\njob = Job(lambda x: seen.append(x))\njob.run(n)\nreturn str(seen)",
    "omitted callback": "job = Job()\nreturn str(job.run(n) if n else job.on_progress(n))",
    "later callback": "job = Job()\nx = job.run(n)\njob.on_progress = ship\nreturn str([x, job.run(n)])",
    "hooks": "job = Job()\njob.subscribe(ship)\nif n:\n  job.subscribe(half)\nreturn str(job.notify(n))",
    "bound methods": "return str([Job().run_all(n) + Urgent().run_all(n) for _ in range(2)])",
    "bound callback": "first = Job()\nJob(first.send).run(n)\napply(first.add, 5)\nreturn str(first.total)",
    "await": "async\nf = fetch if n else fetch_again\nreturn str([await f(n), *await asyncio.gather(f(1))])",
    "async attribute": "async\nreturn str([await Job().push(n), await Job(fetch).push(n)])",
    "async method": "async\njob = Job()\nf = job.load if n else fetch\nreturn str([await f(n), await Job(f).push(n)])",
    "parallel": "return str([f(x) for f, x in parallel([(ship, n), (refund, n)], limit=1)])",
}


@pytest.mark.parametrize("name", with_slow(BODIES, 3))
def test_a_stored_function_gives_pythons_result(name):
    assert_same(flow_of(PRELUDE, "n: int", BODIES[name]), NUMBERS)


def test_each_instance_calls_the_bound_methods_that_its_init_has_stored():
    body = "a = Router(5)\nb = Router(50)\npause()\nreturn str([a.route_twice(n), b.route(n), a.offset, b.offset])"
    assert_same(flow_of(PRELUDE, "n: int", body), NUMBERS)


def test_a_comprehension_cannot_build_instances_that_store_bound_methods():
    with pytest.raises(WorkflowSyntaxError, match="a helper that can run several times"):
        flow_of(PRELUDE, "n: int", "routers = [Router(x) for x in range(n)]").compile()


@pytest.mark.parametrize(
    ("body", "marked", "message"),
    [
        ("f = ship\nfor _ in range(n):\n  f(n)\n  f = half", "f", "cannot add another one"),
        ("j = Job(ship)\nwhile j.run(n):\n  j.on_progress = half", "j.on_progress", "cannot add another one"),
        ("adder(n)(1)", "adder(n)", "has returned"),
        ("j = Job()\nfor i in range(n):\n  report_to(j, i)", "job.on_progress", "can run several times"),
        ("fs = [(i, lambda: i) for i in range(n)]", "(i, lambda: i)", "cannot store a lambda"),
        ("take([n, ship])", "take([n, ship])", "cannot send a function"),
        ("kind = int\nif n:\n  kind = str", "kind", "must not depend on the run"),
    ],
)
def test_a_function_that_a_call_could_miss_is_refused(body, marked, message):
    assert_refused(flow_of(PRELUDE, "n: int", body), marked, message)
