"""A refactoring changes no run: without a consent, the run either stays or makes the calls that it would have made.

`oracle.py` cannot check that, because it hands the old values to the new code just as the engine does.
"""

from datetime import timedelta
from functools import cache
from itertools import permutations

import pytest

from konik.testing import Cluster
from tests.migrations.cluster import compiled
from tests.unit.statemachine.moves.rounds.edits import Edit

DAY = timedelta(days=1)
ROUNDS = "for _ in range(4):"
SPELLINGS = {
    "numbers": (
        "for n in range(4): charge(n + 1); sleep(DAY)",
        "for n in range(1, 5): charge(n); sleep(DAY)",
        "for n in range(4, 0, -1): charge(5 - n); sleep(DAY)",
        "n = 0\nwhile n < 4: n += 1; charge(n); sleep(DAY)",
        "n = 0\nwhile n < 4: charge(n + 1); n += 1; sleep(DAY)",
        "n = 1\nwhile n < 5: charge(n); n += 1; sleep(DAY)",
    ),
    "counts": (
        f"{ROUNDS} charge(1); sleep(DAY)",
        "for _ in range(2): charge(1); sleep(DAY)\nfor n in range(2): charge(1); sleep(DAY)",
        "for _ in range(3): charge(1); sleep(DAY)\ncharge(1); sleep(DAY)",
        "n = 0\nwhile n < 4: charge(1); n += 1; sleep(DAY)",
        "n = 1\nwhile n <= 4: charge(1); n += 1; sleep(DAY)",
        "n = 4\nwhile n: charge(1); n -= 1; sleep(DAY)",
    ),
    "filters": (
        "for n in [1, 0, 2, 0, 3]:\n    if n: charge(n); sleep(DAY)",
        "for n in [1, 2, 3]: charge(n); sleep(DAY)",
    ),
    "states": (
        f"state = 'new'\n{ROUNDS} charge(5 if state == 'on' else 0); state = 'on'; sleep(DAY)",
        f"state = 'new'\n{ROUNDS} charge(5 if state == 'active' else 0); state = 'active'; sleep(DAY)",
        f"state = False\n{ROUNDS} charge(5 if state else 0); state = True; sleep(DAY)",
        f"state = True\n{ROUNDS} charge(0 if state else 5); state = False; sleep(DAY)",
    ),
    "units": (
        f"owed = 0\n{ROUNDS} owed += look(); charge(owed * 100); sleep(DAY)",
        f"owed = 0\n{ROUNDS} owed += look() * 100; charge(owed); sleep(DAY)",
    ),
    "items": (
        f"seen = []\n{ROUNDS} seen.append((1, 5)); charge(sum(x[1] for x in seen)); sleep(DAY)",
        f"seen = []\n{ROUNDS} seen.append((5, 1)); charge(sum(x[0] for x in seen)); sleep(DAY)",
        f"seen = []\n{ROUNDS} seen.append({{'a': 5}}); charge(sum(x['a'] for x in seen)); sleep(DAY)",
        f"seen = []\n{ROUNDS} seen.append({{'b': 5}}); charge(sum(x['b'] for x in seen)); sleep(DAY)",
    ),
    "aliases": (
        f"a = [0]; b = a\n{ROUNDS} a.append(1); charge(len(b)); sleep(DAY)",
        f"a = [0]; b = [0]\n{ROUNDS} a.append(1); b.append(1); charge(len(b)); sleep(DAY)",
        f"a = [0]; b = [0]\n{ROUNDS} b.append(1); charge(len(b)); sleep(DAY)",
    ),
    "clean-up": (
        f"try:\n    {ROUNDS} undo(bill, 1); sleep(DAY)\n    raise ValueError\nfinally: bill(1)",
        f"undo(bill, 1)\n{ROUNDS} undo(bill, 1); sleep(DAY)\nraise ValueError",
        f"{ROUNDS} undo(bill, 1); sleep(DAY)\nundo(bill, 1)\nraise ValueError",
    ),
    "prices": (
        f"price = 10\n{ROUNDS} charge(price * 2); sleep(DAY)",
        f"price = 10; due = price * 2\n{ROUNDS} charge(due); sleep(DAY)",
        f"price = 10\n{ROUNDS} due = price * 2; charge(due); sleep(DAY)",
        f"price = 10; due = 2\n{ROUNDS} charge(due * price); sleep(DAY)",
    ),
}
"""The workflows of each group do the same."""


@cache
def flow(text):
    return compiled(Edit(text + "\n").source(True))


@cache
def calls(old, new=None, day=None):
    """Returns those of each day. An operator sets a `price` that the loop reads."""
    cluster, found = Cluster(flow(old)), []
    run = cluster.start(flow(old), "ada")
    if "price" in old.partition(ROUNDS)[2]:
        run.set(price=3)
    cluster.skip(DAY / 2)
    for today in range(7):
        if today == day:
            cluster.deploy(flow(new), from_now_on=True)
        cluster.skip(DAY)
        found.append(list(cluster.calls))
    return found


@pytest.mark.sampled(1)
@pytest.mark.parametrize(
    "group", [each if each == "filters" else pytest.param(each, marks=pytest.mark.slow) for each in SPELLINGS]
)
def test_a_refactoring_changes_no_run(group):
    pairs = permutations(SPELLINGS[group], 2)
    changed = [(old, new) for old, new in pairs if any(calls(old, new, day) != calls(old) for day in (0, 2))]
    assert not changed, "\n".join(map(str, changed))


INSTALMENTS = (
    "for _ in range({n}): charge(12 // {n}); sleep(DAY)",
    "count = {n}; part = 12 // count\nfor _ in range(count): charge(part); sleep(DAY)",
    "for part in [12 // {n}] * {n}: charge(part); sleep(DAY)",
    "n = 0\nwhile n < {n}: charge(12 // {n}); n += 1; sleep(DAY)",
    "n = {n}\nwhile n: part = 12 // {n}; charge(part); n -= 1; sleep(DAY)",
    "n = 0\nwhile True:\n    charge(12 // {n}); n += 1; sleep(DAY)\n    if n >= {n}: break",
    "n = 0; part = (look() + 5) // {n}\nwhile n < {n}: charge(part); n += 1; sleep(DAY)",
    "end = datetime.now(UTC) + {n} * DAY\nwhile datetime.now(UTC) < end: charge(12 // {n}); sleep(DAY)",
)


@pytest.mark.slow
@pytest.mark.sampled(3)
@pytest.mark.parametrize("old", INSTALMENTS)
def test_no_other_number_of_instalments_changes_their_sum(old):
    def total(new):
        return sum(call[1] for call in calls(old.format(n=6), new.format(n=3), 1)[-1] if call[0] == "charge")

    assert [new for new in INSTALMENTS if total(new) != 12] == []
