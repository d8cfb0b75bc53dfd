"""A helper or a method has a decorator that the user has written."""

import pytest

from tests.workflows.values import assert_refused, assert_same, flow_of, with_slow

PRELUDE = """
import contextlib, functools, logging

@task
def note(text: str) -> None: ...

@task
def invert(n: int) -> int:
    return 12 // n

@task
async def fetch(n: int) -> int:
    return 7 * n

def noted(function):
    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        note(f"{function.__name__} {len(args)} {sorted(kwargs)}")
        return function(*args, **kwargs)
    return wrapper

def otherwise(default):
    def decorate(function):
        @functools.wraps(function)
        def wrapper(*args, **kwargs):
            try:
                return function(*args, **kwargs)
            except ZeroDivisionError:
                logging.exception("%s has failed", function.__name__)
                return default
        return wrapper
    return decorate

def doubled(function):
    @functools.wraps(function)
    async def wrapper(self, *args, **kwargs):
        return 2 * await function(self, *args, **kwargs)
    return wrapper

def tripled(function):
    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        kwargs.setdefault("by", 3)
        return function(*args, **kwargs)
    return wrapper

@tripled
def times(n, by):
    return n * by

@noted
def scale(n, by=2):
    return invert(n + 1) * by

@noted
@otherwise("none")
def share(n: int) -> int:
    return 10 // n + scale(n)

@noted
def forever(n):
    return forever(n)

@functools.singledispatch
def generic(n):
    return n

class Job:
    @noted
    def __init__(self, n):
        self.n = n

    def step(self):
        return invert(self.n + 1)

    @noted
    def run(self, by=1):
        return self.step() * by

    @doubled
    async def load(self, extra):
        return await fetch(self.n + extra)
"""

BODIES = {
    "arguments": "return str([scale(n), scale(n, by=3), scale(n=n)])",
    "two decorators": "return str(share(n))",
    "method": "job = Job(n)\nreturn str([job.run(), job.run(by=2)])",
    "async method": "async\nreturn str(await Job(n).load(1))",
    "changed keywords": "return str([times(n), times(n, by=5)])",
    "in a table": "return str({0: scale, 2: share}[n](n))",
}


@pytest.mark.parametrize("name", with_slow(BODIES, 2))
def test_a_decorated_helper_gives_pythons_result(name):
    assert_same(flow_of(PRELUDE, "n: int", BODIES[name]), [(0,), (2,)])


@pytest.mark.parametrize(
    ("body", "marked", "message"),
    [("forever(n)", "forever(n)", "calls itself"), ("generic(n)", "generic(n)", "has a decorator")],
)
def test_recursion_and_the_decorator_of_a_library_are_refused(body, marked, message):
    assert_refused(flow_of(PRELUDE, "n: int", body), marked, message)
