"""The masks and types that a stored version does not record."""

import json

import pytest

from konik.statemachine.moves.analysis.rounds.comparison import compare
from tests.migrations.cluster import compiled
from tests.unit.statemachine.moves.rounds.edits import Edit
from tests.unit.statemachine.moves.rounds.plans import plan_of, planned


def check(edit, expected, without):
    """The old version lacks one table of its module, as if an earlier release had compiled it."""
    old = compiled(edit.source(False)).compile()
    old.module = json.dumps({key: each for key, each in json.loads(old.module).items() if key != without})
    found = [each.text for each in compare(planned(old), plan_of(edit.source(True))).obstacles]
    assert [expected in each for each in found] == [True] * bool(expected), found


HELPER = """
def serve(given):
    total = given
    while True:
        {step}
        + total += "!"
        + tell("is " + total)
---
token: Secret = "secret " + who
serve({argument})
"""


@pytest.mark.parametrize(
    ("argument", "step", "without", "expected"),
    [
        ("who", "look()", "", ""),
        ("tell(who) + token[:0]", "tell(total)", "", ""),
        ("who", "tell('is ' + total)", "masks", ""),
        ("<<token|who>>", "look()", "", "`total` is masked"),
        ("<<[token][0].upper()|who>>", "look()", "", "`total` is masked"),
        ("<<token|who>>", "tell('is ' + total)", "masks", "`total` is masked"),
    ],
)
def test_a_helpers_variable_is_masked_only_if_a_secret_reaches_it(argument, step, without, expected):
    check(Edit(HELPER.format(argument=argument, step=step)), expected, without)


def test_a_secret_beside_it_does_not_hide_that_a_helpers_variable_has_lost_its_mask():
    helper = "def serve(who):\n    pin: <<Secret|str>> = str(datetime.now(UTC))\n"
    loop = "    while True:\n        tell('is ' + pin)\n"
    check(Edit(f"{helper}{loop}---\ntoken: Secret = who + '!'\nserve(who)\n"), "`pin` is masked", "")


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("price * 2", "price * 3", ""),
        ("price * 2", "Decimal(0)", ""),
        ("round(sum(prices) - prices[0], 2)", "price", ""),
        ("who.upper() * 2", "who", ""),
        ("len(who) / 2", "1.5", ""),
        ("price * 2", "who * 2", "has another type"),
        ("who * 2", "price * 2", "has another type"),
        ("len(who) / 2", "DAY", "has another type"),
        ("sorted(prices)[0]", "sorted(prices)[0]", ""),
        ("who.replace('a', 'b')", "price", "may have another type"),
        ("sorted(prices)[0]", "who", "may have another type"),
    ],
)
def test_the_type_of_a_computed_first_value_is_inferred_or_doubted(old, new, expected):
    text = f"owed = <<{old}|{new}>>\nwhile True:\n    tell(str(owed))\n    owed += owed\n"
    check(Edit(text, inputs="who: str, price: Decimal, prices: list[Decimal]"), expected, "locals")
