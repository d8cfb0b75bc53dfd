"""Operators and built-in functions call the special methods of the user's classes."""

import pytest

from konik.sdk import WorkflowSyntaxError
from konik.testing import Cluster
from tests.workflows.python import outcome_of
from tests.workflows.values import assert_refused, assert_same, flow_of, with_slow

PRELUDE = """
import asyncio
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

@task
def double(n: int) -> int:
    return 2 * n

@task
async def fetch(n: int) -> int:
    return 7 * n

@dataclass(frozen=True)
class Money:
    cents: int

    def __add__(self, other):
        if not isinstance(other, Money):
            return NotImplemented
        return Money(self.cents + other.cents)

    def __radd__(self, other):
        return self if other == 0 else NotImplemented

    def __mul__(self, factor: int) -> "Money":
        return Money(self.cents * factor)

    __rmul__ = __mul__

    def __neg__(self):
        return Money(-self.cents)

    def __bool__(self):
        return self.cents != 0

ZERO = Money(0)

@task
def price(n: int) -> Money:
    return Money(n)

class Counts(NamedTuple):
    new: int
    old: int

    def __add__(self, other):
        return Counts(self.new + other.new, self.old + other.old)

class Queue:
    def __init__(self, items=()):
        self.items = list(items)

    def __len__(self):
        return len(self.items)

    def __iter__(self) -> Iterator[int]:
        return iter(self.items)

    def __contains__(self, item):
        return self.items.count(item)

    def __getitem__(self, index):
        return self.items[index]

    def __setitem__(self, index, item):
        self.items[index] = item + 100

    def __delitem__(self, index):
        del self.items[index]

    def __iadd__(self, item):
        self.items.append(item)
        return self

    def __call__(self, index, offset=0):
        return self.items[index] + offset

    def __str__(self):
        return f"{len(self)} waiting"

class OpenQueue(Queue):
    def __bool__(self):
        return True

class Stack:
    def __init__(self, size):
        self.size = size

    def __len__(self):
        return self.size

    def __bool__(self):
        return self.size if self.size > 2 else self.size == 1

class Remote:
    def __len__(self):
        return double(1)

@dataclass
class Shelf:
    rows: list[list[str]] = field(default_factory=lambda: [[]])

    def __getitem__(self, index):
        return self.rows[index]

    def __setitem__(self, index, text):
        self.rows[index] = [text]

    def __len__(self):
        return len(self.rows[0])

SHELF = Shelf()

def size_of(shelf: Shelf | None):
    return len(shelf) if shelf else -1

def plus(left, right):
    return left + right

"""


@pytest.mark.parametrize(
    "body",
    with_slow(
        [
            "queue = Queue(range(n)); return str([len(queue), 1 in queue, 2 not in queue, str(queue), f'{queue}'])",
            "shelf = Shelf([['a'] * n]); return str([size_of(shelf), size_of(None), not shelf, bool(shelf)])",
            "shelf = Shelf([['a'] * n]); return str([(shelf or SHELF).rows, shelf and n, 1 if n < 2 and shelf else 0])",
            "shelf = Shelf([['a'] * n]); return str([shelf and double(n), n or shelf or double(1)])",
            "return str([n for stack in (Stack(n), Stack(0)) if stack] if n < 3 else 0)",
            "return str([bool(Stack(n % 3)), len(Stack(n - 1))])",
            "return str(len(Stack('a')))",
            "queue = Queue([1, 2, 3]); queue[n % 3] = 1; queue[0] += n; del queue[1]; return str(queue.items)",
            "queue = Queue(range(n)); alias = queue; queue += double(n); return str([alias.items, queue(0, n)])",
            "queue = Queue(range(n)); return str([[double(x) for x in queue], sorted(queue), sum(queue), [*queue]])",
            "total = 0\nfor x in Queue(range(n)):\n  total += double(x)\nreturn str(total)",
            "first, second = Queue([1, n]); return str(second)",
            "return str((price(n) + Money(1) + ZERO + -Money(5) + 2 * price(n) * 3).cents)",
            "total = 0\nfor x in range(n + 1):\n  total += price(x)\nreturn str(total.cents)",
            "return str(sum([price(x) for x in range(n + 1)]))",
            "return str(sum((Counts(x, 1) for x in range(n)), Counts(0, 0)))",
            "total = Money(n) + ZERO; return str([x + x for x in (n, 'a', [1])] + [sum([0.1] * 10)])",
            "shelf = Shelf(); shelf[0].append('a' * n); return str(shelf.rows)",
            "shelves = {n: Shelf([['a'] * n])}; return str([len(shelf) for shelf in shelves.values() if shelf])",
            "return str(plus(price(n), ZERO).cents + plus(n, 1))",
            "async\nreturn str(await asyncio.gather(*(fetch(x) for x in Queue(range(n)) if Stack(1))))",
        ],
        4,
    ),
)
def test_an_operation_calls_the_special_method(body):
    assert_same(flow_of(PRELUDE, "n: int", body), [(0,), (1,), (3,)])


def test_a_special_method_with_a_step_is_refused():
    assert_refused(flow_of(PRELUDE, "n: int", "return len(Remote())"), "len(Remote())", "Remote.__len__ calls a task")


@pytest.mark.parametrize(
    "body",
    [
        "return len(Stack(secret))",
        "return (Money(secret) + ZERO).cents",
        "return sum([ZERO, Money(secret)]).cents",
        "queue = Queue([0]); queue[0] = secret; return queue.items",
        "queue = Queue(); alias = queue; queue += secret; return alias.items",
        "shelf = Shelf(); shelf[0].append(str(secret)); return str(shelf.rows)",
        "return [x for x in Queue([secret])]",
    ],
)
def test_a_mask_follows_a_special_method(body):
    with pytest.raises(WorkflowSyntaxError, match="reveal"):
        flow_of(PRELUDE, "secret: Masked[int]", body).compile()


def test_a_lost_update_through_a_special_method_is_refused():
    body = "queue = Queue([0])\nfor x in parallel(range(3)):\n  queue[0] = queue[0] + double(x)"
    with pytest.raises(WorkflowSyntaxError, match="other branches change 'queue' meanwhile"):
        flow_of(PRELUDE, "", body).compile()


@pytest.mark.parametrize("body", ["SHELF[0].append('a')", "shelf = SHELF; shelf[0] = 'a'"])
def test_a_special_method_cannot_change_a_constant(body):
    with pytest.raises(WorkflowSyntaxError, match="global object"):
        flow_of(PRELUDE, "", body).compile()


@pytest.mark.parametrize(
    ("body", "error"),
    [
        ("return str(bool(Stack(n)))", "TypeError: __bool__() must return a bool, not int"),
        ("return str(Money(n) + n)", "Unsupported: Money."),
        ("shelves = {}; shelves[n] = Shelf(); return str(bool(shelves[n]))", "Unsupported: Shelf.__len__"),
    ],
)
def test_a_run_fails_where_no_method_gives_a_result(body, error):
    flow = flow_of(PRELUDE, "n: int", body)
    assert outcome_of(Cluster(flow).start(flow, 3)).startswith(error)
