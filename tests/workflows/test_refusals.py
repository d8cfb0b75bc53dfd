"""Code that the cluster cannot run is refused at its line, with what to write instead."""

import asyncio
import functools
import os
import pkgutil
import re
import time
from dataclasses import dataclass
from datetime import datetime, timedelta

import pydantic
import pytest

from konik.sdk import (
    Event,
    Failure,
    WorkflowError,
    WorkflowSyntaxError,
    ask,
    first,
    interrupt,
    parallel,
    reminder,
    sleep,
    task,
    timeout,
    undo,
    wait_until,
    workflow,
)
from konik.sdk.compiler.constructs.common.refusals import refusal_of
from tests.workflows.generated.comparison import load


@dataclass
class Order:
    customer: str
    notes: list[str]

    def save(self) -> None:
        open("orders.txt")  # noqa: SIM115


@dataclass(frozen=True)
class Frozen:
    n: int


class Checked(pydantic.BaseModel):
    n: int

    @pydantic.field_validator("n")
    @classmethod
    def is_even(cls, n: int) -> int:
        return n


class Counted(Failure):
    def __new__(cls, n: int) -> "Counted":
        return super().__new__(cls, n)


voted = Event("voted", int)
SEEN: list[str] = []


@task
def charge(order: Order) -> int:
    return 1


@task
def refund(amount: int) -> None: ...


@task
async def fetch(url: str) -> str:
    return url


@workflow
def reverse(amount: int) -> None:
    refund(amount)


def forever(n: int) -> int:
    return forever(n + 1)


@functools.cache
def cached(n: int) -> int:
    return n


def collect(into: list[int], n: int) -> None:
    into.append(n)


USED = (
    asyncio,
    os,
    re,
    time,
    datetime,
    timedelta,
    ask,
    first,
    interrupt,
    parallel,
    reminder,
    sleep,
    timeout,
    undo,
    wait_until,
)

# The body of `def flow(order: Order) -> int`, the part that is marked, and a part of the message.
REFUSED = [
    ("return sum(map(len, order.notes), charge(order))", "charge(order)", "Wrap it in list()"),
    ("return sum((len(note) for note in order.notes), charge(order))", "charge(order)", "Wrap it in list()"),
    ('os.getenv("REGION")', 'os.getenv("REGION")', "constant of the module, or in a @task"),
    ("print(order, sep=str(order))", "print(order, sep=str(order))", "Write an f-string"),
    ("datetime.now()", "datetime.now()", "Write datetime.now(UTC)"),
    ('re.match("a", order.customer)', 're.match("a", order.customer)', "regular expression"),
    ("order.save()", 'open("orders.txt")', "does I/O"),
    ("forever(1)", "forever(n + 1)", "Write a loop"),
    ("cached(1)", "cached(1)", "Move it into a @task"),
    ("Checked.model_validate({}, strict=True)", "Checked.model_validate({}, strict=True)", "Move it into a @task"),
    ("raise Counted(3)", "Counted(3)", "has its own __new__"),
    ("order.costumer", "order.costumer", "Order has no attribute 'costumer'"),
    ("order.customer.expandtabs()", "order.customer.expandtabs()", "does not support .expandtabs() of str"),
    ("Frozen(1).n = 2", "Frozen(1).n", "dataclasses.replace()"),
    ("SEEN.append(order.customer)", "SEEN.append(order.customer)", "runs share no state"),
    ("names = SEEN\nnames.append('a')", "names.append('a')", "runs share no state"),
    ("collect(SEEN, 1)", "collect(SEEN, 1)", "runs share no state"),
    (
        'refund("all of it")',
        'refund("all of it")',
        "'amount' of refund must have the type int, but this value has the type str",
    ),
    (
        "return order.customer",
        "return order.customer",
        "the workflow's result must have the type int, but this value has the type str",
    ),
    ("kind = Order if order.notes else Frozen", "Order", "choose between such objects with `if`"),
    ("lengths = (len(each) for each in order.notes)", "(len(each) for each in order.notes)", "list comprehension"),
    ("list(map(refund, [1]))", "refund", "Write a comprehension"),
    ("for n in map(len, order.notes):\n  refund(n)", "map(len, order.notes)", "write a list comprehension"),
    ("with open('a') as file:\n  pass", "open('a')", "Use try/finally, or do this in a @task"),
    ("import absent", "import absent", "No module named 'absent'. Install the module"),
    ("from time import sleep", "from time import sleep", "Import it under another name"),
    ("asyncio.Lock()", "asyncio.Lock()", "with lock(run_id()):"),
    ("with asyncio.Lock():\n  pass", "asyncio.Lock()", "with lock(run_id()):"),
    ("asyncio.Event()", "asyncio.Event()", "wait_until(lambda: is_done)"),
    ("asyncio.Queue()", "asyncio.Queue()", "wait_until(lambda: items)"),
    ("asyncio.get_running_loop()", "asyncio.get_running_loop()", "Use datetime.now(UTC)"),
    ('fetch("x")', 'fetch("x")', "Write `await fetch(…)`, and `async def` for the workflow"),
    ("undo(refund(1))", "undo(refund(1))", "without calling it"),
    ("undo(reverse, 1)", "undo(reverse, 1)", "a compensation must be a task"),
    ("wait_until(len(order.notes) > 1)", "len(order.notes) > 1", "Write `lambda:` before the condition"),
    ("first(voted.wait(1))", "first(voted.wait(1))", "first(lambda:"),
    ("wait_until(lambda: charge(order) > 1)", "lambda: charge(order) > 1", "write a loop with sleep()"),
    ("ask(Order, user='a', reminders=[reminder(timedelta(1))])", "reminder(timedelta(1))", "a datetime, a task"),
    ("charge(order)\n@interrupt(voted)\ndef count(n): ...", "voted", "before the first step"),
    ("try:\n  charge(order)\nexcept OSError as e:\n  refund(e.code)", "e.code", "Use str(error)"),
    # Unknown arguments
    ("wait_until(lambda: True, limit=1)", "wait_until(lambda: True, limit=1)", "unexpected keyword argument 'limit'"),
    ("sleep(timedelta(1), jitter=1)", "sleep(timedelta(1), jitter=1)", "unexpected keyword argument 'jitter'"),
    ("voted.wait(1, deadline=None)", "voted.wait(1, deadline=None)", "unexpected keyword argument 'deadline'"),
    ("ask(Order, timeout=None)", "ask(Order, timeout=None)", "form, user, group, guest, notes, reminders, deadline"),
    ("charge.options(pause=1)(order)", "charge.options(pause=1)", "unexpected keyword argument 'pause'"),
    ("charge.options(backoff=1)(order)", "charge.options(backoff=1)", "write a timedelta"),
    ("with timeout(seconds=1):\n  pass", "timeout(seconds=1)", "missing a required argument"),
    ("with parallel(limit=2):\n  pass", "parallel(limit=2)", "takes no arguments"),
    ("for n in parallel([1], workers=2):\n  pass", "parallel([1], workers=2)", "unexpected keyword argument 'workers'"),
    ("sorted(order.notes, cmp=None)", "sorted(order.notes, cmp=None)", "`cmp=`"),
    # Results that would depend on timing
    ("with parallel():\n  charge(order)\n  return 1", "return 1", "Return after the block"),
    ("with parallel():\n  n = charge(order)\n  refund(n)", "n", "another concurrent branch changes 'n'"),
    ("total = 0\nfor n in parallel([1]):\n  total += charge(order)", "total", "before its step"),
    ("for n in parallel([1]):\n  last = charge(order)\nreturn last", "last", "has its own 'last'"),
    ("for n in parallel([1]):\n  break", "break", "Raise an exception to stop the others"),
]


def compile_body(body):
    lines = "".join(f"    {line}\n" for line in body.splitlines())
    text = f"from {__name__} import *\n@workflow\ndef flow(order: Order) -> int:\n{lines}"
    return load(text, "refused_workflow").flow.compile()


@pytest.mark.parametrize(("body", "marked", "message"), REFUSED, ids=[body for body, _, _ in REFUSED])
def test_a_refusal_marks_the_code_and_names_the_replacement(body, marked, message):
    with pytest.raises(WorkflowSyntaxError) as refusal:
        compile_body(body)
    error = refusal.value
    assert error.text[error.offset - 1 : error.end_offset - 1] == marked
    assert message in error.msg


@pytest.mark.parametrize("terms", [80, 900])
def test_deeply_nested_source_is_refused_with_its_line(terms):
    with pytest.raises(WorkflowSyntaxError, match="nested too deeply") as refusal:
        compile_body(f"n = charge(order)\nreturn {' + '.join(['n'] * terms)}")
    assert refusal.value.lineno == 5


def test_a_function_without_source_is_refused():
    with pytest.raises(WorkflowError, match="is not a function"):
        workflow(lambda: None)
    typed = {}
    exec("def typed() -> None: ...", typed)
    with pytest.raises(WorkflowError, match="has no source that can be read"):
        workflow(typed["typed"]).compile()


PURE = """
urllib.parse.quote urllib.parse.urlparse urllib.request.pathname2url os.fspath os.fsencode os.strerror os.path.join
pathlib.PureWindowsPath io.BytesIO http.cookies.SimpleCookie socket.htons subprocess.list2cmdline
smtplib.quoteaddr sqlite3.complete_statement shutil.ignore_patterns re.escape asyncio.iscoroutine
"""


def reason_for(path):
    return refusal_of(pkgutil.resolve_name(path), "f").removeprefix("f() ")


@pytest.mark.parametrize("path", PURE.split())
def test_a_pure_function_of_the_standard_library_is_not_said_to_do_anything_else(path):
    assert reason_for(path).startswith(("is not supported in a workflow", "builds an object that a workflow cannot"))


@pytest.mark.parametrize(
    ("path", "reason"),
    [
        ("gettext.gettext", "active language"),
        ("django.utils.translation.gettext_lazy", "active language"),
        ("datetime.date.today", "add .date() for a date"),
        ("csv.writer", "the rows into the text"),
        ("csv.DictReader", "the text into a list of rows"),
        ("io.StringIO", "Collect strings in a list"),
    ],
)
def test_a_common_function_that_stays_refused_has_its_own_reason(path, reason):
    assert reason in reason_for(path)


@pytest.mark.parametrize(
    "path",
    "urllib.request.urlopen os.listdir os.path.getsize pathlib.Path.read_text subprocess.run sqlite3.connect".split(),
)
def test_a_function_that_does_io_is_said_to(path):
    assert reason_for(path).startswith("does I/O")
