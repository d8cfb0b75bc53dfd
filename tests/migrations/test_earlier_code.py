"""Runs and code of earlier releases lack some records, so a move proves what it can from the stored programs."""

from textwrap import indent

import pytest

from tests.migrations import scripts
from tests.migrations.cluster import KEY, MOVE
from tests.migrations.comparison import Case, Version, replayed
from tests.migrations.programs import HEADER

pytestmark = pytest.mark.slow

HANDLER = "@interrupt(poked)\ndef on_poked(content: str) -> None:\n    nonlocal total\n    total += 1"
GROUP = "with parallel():\n    note(key)\n    paid.wait(key)"
RESTART = "if key == 'next':\n    own.wait(key)\n    return\n{}\nrestart('next', rows, total)"
SEND = "send", "paid", "text"


def moves(bodies, *script):
    head = f"{HEADER}@workflow\ndef flow(key: str, rows: list[int], total: int = 0) -> None:\n"
    versions = tuple(Version(f"{head}{indent(each, '    ')}\n") for each in bodies)
    comparison = replayed(Case(versions, script), [KEY, [1, 2, 3]], scripts.close)
    assert [violation for _, violation in comparison.failures] == [] and comparison.counts["cases"] == 1
    return bool(comparison.counts["moved"])


@pytest.mark.parametrize(
    ("old", "new", "is_same"),
    [
        ("", "unused = [rows[0] + len(key)]", True),
        ("", "logging.info('at %s', total)", True),
        ("", "if key == '':\n    note(f'{total}')", True),
        ("note('a')", "note('b')", True),
        ("", "unused = rows.pop()", False),
        ("alias = []\nalias.append(1)", "alias = rows\nalias.append(1)", False),
        ("alias = []\nalias += [1]", "alias = rows\nalias += [1]", False),
        ("total = compute(1)", "total = compute(2)", False),
        ("total = random.randint(0, 99)", "unused = uuid4()\ntotal = random.randint(0, 99)", False),
        ("total = datetime.now(UTC).second", "note(key)\ntotal = datetime.now(UTC).second", False),
        ("", "if total == 0:\n    return", False),
        ("", "if total == 0:\n    raise ValueError", False),
        ("", "if total == 0:\n    sleep(timedelta(seconds=5))", False),
        (*(f"try:\n    unused = rows[{it}]\nexcept IndexError:\n    total = 2" for it in (0, 9)), False),
        (*(f"try:\n    check({it})\nexcept Declined:\n    total = 2" for it in (1, 3)), False),
    ],
)
def test_only_code_that_can_affect_a_past_restart_needs_a_consent(old, new, is_same):
    assert moves(map(RESTART.format, (old, new)), (30, "upgrade", 3), (60, MOVE)) == is_same


@pytest.mark.parametrize("event", ["poked", "nudged"])
def test_only_a_handler_that_has_run_before_the_restart_counts(event):
    rest = f"{HANDLER.replace('poked', 'nudged')}\n{RESTART.format(GROUP)}"
    script = (10, "interrupt", event, "text"), (20, *SEND), (30, "upgrade", 3), (60, MOVE)
    assert moves((f"{HANDLER} * {it}\n{rest}" for it in (1, 2)), *script) == (event == "nudged")


@pytest.mark.parametrize(
    ("body", "is_known"),
    [
        ("paid.wait(key)\npaid.wait(key + '2')\ntotal += 1", True),
        ("rows.append(4)\nif key == '':\n    rows = []", True),
        ("for each in ['', '2']:\n    paid.wait(key + each)\n    if each:\n        rows = rows[1:]", True),
        ("paid.wait(key)\ntotal = 1", False),
        ("paid.wait(key)\nrows = [5]", False),
        ("paid.wait(key)\ntotal = 1\npaid.wait(key + '2')\ntotal = 2", False),
        ("for each in ['', '2']:\n    paid.wait(key + each)\n    total = 1", False),
    ],
)
def test_a_run_of_version_2_is_retraced_if_its_first_inputs_are_known(body, is_known):
    bodies = (f"{body}\nown.wait(key)\nnote(f'{it} {{rows}} {{total}}')" for it in "ab")
    assert moves(bodies, (10, *SEND), (30, "upgrade", 2), (40, *SEND, f"{KEY}2"), (60, MOVE)) == is_known


def test_a_move_does_not_test_a_condition_that_version_2_has_put_off():
    body = f"seen = 0\n{HANDLER.replace('total', 'seen')}\n    paid.wait(key)\nwait_until(lambda: seen > 1)"
    assert moves((body, f"{body}\nnote(key)"), (10, "interrupt", "poked", "text"), (30, "upgrade", 2), (60, MOVE))


def test_the_functions_of_the_compiler_hide_no_mask():
    """Two handlers may change one object, so the masked code calls the function that guards their writes."""
    handlers = "".join(
        f"@interrupt({each}, pauses=False)\ndef on_{each}(content: str) -> None:\n"
        "    nonlocal total\n    total += compute(1)\n"
        for each in ("poked", "nudged")
    )
    body = f"token: Annotated[str, Var(masked=True)] = key + '!'\n{handlers}total = 1\ntotal += len(paid.wait(key))"
    assert moves((body, f"{body}\nfor each in rows:\n    note(str(each))"), (30, "upgrade", 3), (60, MOVE))
