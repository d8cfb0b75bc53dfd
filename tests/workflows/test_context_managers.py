"""`with` on the user's own classes and `@contextmanager` functions."""

import textwrap
from datetime import timedelta

import pytest

from konik.sdk.errors import WorkflowSyntaxError
from konik.testing import Cluster
from tests.workflows.python import module_of, same_as_python

MANAGERS = """
from contextlib import asynccontextmanager, contextmanager
from datetime import timedelta
from typing import Any

from konik.sdk import Masked, parallel, sleep, task, timeout, workflow

@task
def note(text: str) -> str:
    return text

@task
async def announce(text: str) -> str:
    return text

@task(retries=0)
def fail() -> None:
    raise ValueError("down")

class Lease:
    def __init__(self, swallowed=False):
        self.swallowed = swallowed
        self.seen = None

    def __enter__(self):
        note("take")
        return self

    def __exit__(self, kind, error, traceback):
        self.seen = "fine" if kind is None else f"{kind.__name__}: {error}"
        note("release")
        return self.swallowed

    def renew(self):
        return note("renew")

    async def __aenter__(self):
        return await announce("take")

    async def __aexit__(self, *details):
        await announce("release")

class Depth:
    level = 0

    def __enter__(self):
        self.level += 1

    def __exit__(self, *details):
        self.level -= 1

class Tracer(Depth):
    def __exit__(self, kind, error, traceback):
        return traceback is None

@contextmanager
def lock(name):
    held = note(name)
    try:
        yield held
    finally:
        note("unlock " + held)

@contextmanager
def transaction():
    try:
        yield
    except ValueError:
        note("rollback")
    else:
        note("commit")

@contextmanager
def only_if(condition):
    if condition:
        yield

@contextmanager
def hurried():
    with timeout(timedelta(hours=1)), lock("inner"):
        yield

@contextmanager
def repeated():
    for _ in range(2):
        yield

@asynccontextmanager
async def session():
    try:
        yield await announce("open")
    finally:
        await announce("close")
"""


def flow_of(body, parameters="n: int"):
    header = f"{'async ' * ('async' in body)}def flow({parameters}) -> Any:"
    return module_of(f"{MANAGERS}\n@workflow\n{header}\n{textwrap.indent(body, '    ')}").flow


LOOP = """
seen = []
for i in range(n + 1):
    with {}:
        if i == 0: continue
        if i == 2: break
        seen.append(note(str(i)))
    seen.append("after")
return seen
"""


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("with Lease() as lease:\n    lease.renew()\nreturn lease.seen", "fine"),
        ("with Lease():\n    return note('x')", "x"),
        ("with Lease():\n    raise ValueError('no')", "ValueError: no"),
        ("lease = Lease(True)\nwith lease:\n    raise ValueError('no')\nreturn lease.seen", "ValueError: no"),
        ("d = Depth()\nwith d, d:\n    inside = d.level\nreturn [inside, d.level]", [2, 0]),
        (LOOP.format("Lease()"), ["1", "after"]),
        (LOOP.format("lock('a')"), ["1", "after"]),
        ("with lock('a') as a, lock('b') as b:\n    return note(a + b)", "ab"),
        ("held = n\nwith lock('a'):\n    held += 1\nreturn held", 4),
        ("with lock('a'):\n    raise KeyError('k')", "KeyError: 'k'"),
        ("with transaction():\n    note('x')\nwith transaction():\n    int('x')\nreturn n", 3),
        (
            "with transaction():\n    fail()\nwith Lease(True) as lease:\n    fail()\nreturn lease.seen",
            "ValueError: down",
        ),
        ("with only_if(n > 5):\n    note('x')", "RuntimeError: generator didn't yield"),
        ("def inner():\n    with lock('a'):\n        return n\n    return 0\nreturn inner() + 1", 4),
        ("async with session() as s, Lease() as t:\n    return s + t", "opentake"),
    ],
)
def test_a_context_manager_gives_pythons_result(body, expected):
    assert same_as_python(flow_of(body), 3) == expected


def test_each_branch_has_its_own_context_manager():
    body = "seen = []\nfor i in parallel('ab'):\n    with lock(i) as held, Lease():\n        seen.append(held)\n"
    assert same_as_python(flow_of(body + "return sorted(seen)"), 3, in_order=False) == ["a", "b"]


def test_the_deadline_of_a_generator_ends_the_block_and_its_clean_up_runs():
    flow = flow_of("with hurried(), Lease():\n    sleep(timedelta(days=1))")
    cluster = Cluster(flow)
    run = cluster.start(flow, 3)
    cluster.skip(timedelta(hours=2))
    assert run.status != "RUNNING"
    assert len(cluster.calls) == 4


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("with transaction():\n    return n", "cannot be left early"),
        ("with repeated():\n    pass", "must have one `yield`"),
        ("with Tracer():\n    pass", "no tracebacks"),
        ("async with Depth():\n    pass", "Define __aenter__ and __aexit__"),
        ("with lock(secret) as held:\n    return secret + held", "reveal"),
        ("with Lease(secret) as lease:\n    return lease.swallowed", "reveal"),
    ],
)
def test_what_cannot_give_pythons_result_is_refused(body, message):
    with pytest.raises(WorkflowSyntaxError, match=message):
        flow_of(body, "n: int, secret: Masked[str]").compile()
