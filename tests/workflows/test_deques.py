"""`collections.deque` in a workflow. The evaluator's own tests compare each operation with Python."""

from collections import deque
from decimal import Decimal
from random import Random

import pytest

from tests.unit.statemachine.programs.harness import PythonRun
from tests.workflows.retracing.library import deploy, findings, note, paid, started
from tests.workflows.values import assert_same, flow_of, with_slow

PRELUDE = """
import dataclasses, json
from collections import deque

@dataclasses.dataclass
class Inbox:
    waiting: deque[int] = dataclasses.field(default_factory=deque)

@dataclasses.dataclass
class Key:
    key: int

    def rotate(self):
        return self.key + 1

@task
def total(numbers: deque[int], again: list[int]) -> int:
    return sum(numbers) + sum(again)

def shape(value):
    match value:
        case [first, *rest]:
            return f"{first} then {rest}"
    return "other"
"""
BODIES = {
    "queue": "q = deque([n])\nwhile q and len(q) < 4:\n  pause()\n  q.extend([q.popleft() + 1, 0])\nreturn repr(q)",
    "window": "q: deque[int] = deque(maxlen=n)\nfor i in range(4):\n  q.append(i)\n  pause()\nreturn f'{q} {q.maxlen}'",
    "changed in its loop": "q = deque(range(n))\nfor each in q:\n  pause()\n  q.pop()\nreturn repr(q)",
    "pattern": "return shape(deque(range(n))) + str(isinstance(deque(), (list, deque)))",
    "field": "inbox = Inbox()\ninbox.waiting.appendleft(n)\npause()\nreturn repr(inbox)",
    "json": "return json.dumps(deque([n]), default=list) + json.dumps(deque())",
}


@pytest.mark.parametrize("name", BODIES)
def test_a_deque_gives_pythons_result(name):
    assert_same(flow_of(PRELUDE, "n: int", BODIES[name]), [(0,), (1,), (3,)])


def test_a_deque_is_an_argument_of_a_task():
    flow = flow_of(PRELUDE, "n: int", "return str(total(deque([n, 1]), list(deque([n]))))")
    assert assert_same(flow, [(3,)]) == ["7"]


CHANGES = [
    *("a.append([{n}])", "a.appendleft([{n}])", "a.extend(range({n}))", "a.extendleft(range({n}))", "a.rotate({n})"),
    *("a.rotate(-{n})", "a and a.pop()", "a and a.popleft()", "[a.pop() for i in range(min({n}, len(a)))]"),
    *("[a.popleft() for i in range(min({n}, len(a)))]", "if len(a) > {n}: del a[{n}]", "if len(a) > {n}: a[{n}] = 'x'"),
]


@pytest.mark.sampled(10)
@pytest.mark.parametrize("seed", with_slow(range(40), 2))
def test_random_changes_of_a_stored_deque_are_pythons_and_leave_no_cells(seed):
    random, run, maxlen = Random(seed), PythonRun(), [None, 100][seed % 2]
    names = {"a": deque(maxlen=maxlen)}
    run.step(f"a = collections.deque(maxlen={maxlen})")
    cells = len(run.host.cells)
    for _ in range(60):
        changes = [
            random.choice(CHANGES).format(n=random.choice([1, 2, 31, 32, 70])) for _ in range(random.randint(1, 3))
        ]
        exec("\n".join(changes), names)
        assert (run.step(*changes), run["a"]) == (0, names["a"]), changes
    for source in ["a = collections.deque()"] * 4:
        run.step(source)
    assert len(run.host.cells) == cells


def test_both_ends_of_a_stored_deque_cost_the_same_for_any_size():
    def writes(size):
        run = PythonRun()
        run.step(f"a = collections.deque(range({size}))")
        run.step("a.appendleft(0)")
        before = dict(run.host.cells)
        run.step("a.appendleft(a.pop()); a.append(a.popleft()); a.rotate(1)")
        return sum(before.get(key) != cell for key, cell in run.host.cells.items())

    assert writes(100) == writes(10_020) <= 4


def test_a_deque_is_shown_set_and_migrated():
    def old() -> str:
        prices = deque([Decimal(1)], maxlen=2)
        note("made")
        paid.wait("key")
        return repr(prices)

    def new() -> str:
        prices = deque([Decimal(1)], maxlen=2)
        note("made")
        amount = paid.wait("key")
        prices.append(Decimal(amount))
        return repr(prices)

    cluster, run = started(old)
    assert list(run.variables()["prices"]) == list(run.variables(at=note)["prices"]) != []
    run.set(prices=deque([Decimal("2.5"), Decimal("3.5")]))
    deploy(cluster, new)
    assert findings(run.migrate()) == []
    cluster.send(paid, "key", 4)
    assert run.result == "deque([Decimal('3.5'), Decimal('4')], maxlen=2)"


def test_a_task_gets_a_deque_with_its_maxlen_also_in_a_plain_call():
    prelude = (
        PRELUDE
        + """
@task
def bounds(numbers: deque[int], inbox: Inbox) -> str:
    return f"{numbers} {inbox}"
"""
    )
    body = "last = deque([1, 2, 3], maxlen=2)\nreturn f'{bounds(last, Inbox(last))} {last.maxlen}'"
    assert assert_same(flow_of(prelude, "", body), [()]) == [
        "deque([2, 3], maxlen=2) Inbox(waiting=deque([2, 3], maxlen=2)) 2"
    ]
