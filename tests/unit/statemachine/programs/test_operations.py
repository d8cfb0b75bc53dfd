"""Every operation gives CPython's result or exception class, or fails as unsupported."""

import re

import pytest

from tests.samples import fuzzed
from tests.unit.statemachine.programs import cases
from tests.unit.statemachine.programs.harness import PythonRun, in_evaluator, in_python
from tests.unit.statemachine.programs.samples import ATTRIBUTES, FUNCTIONS, METHODS
from tests.unit.statemachine.programs.written_programs import EVERYDAY

LOUD = (("Unsupported", "BaseException"), ("LimitExceeded", "BaseException"))

# CPython's behaviour here depends on its version, on the C library, or on whether a string is copied.
VARIES = re.compile(r"is_integer|splitlines|log10|exclude_none")
# The compiler passes a lambda as the function. CPython notices another value only when it calls that.
TAKES_FUNCTION = re.compile(
    r"r = (map|filter|itertools.(accumulate|dropwhile|filterfalse|groupby|starmap|takewhile))\("
)
STRING_ENUM = re.compile(r"Size\.|Mode\.")
# Python does not define whether two equal tuple literals are one object.
EQUAL_LITERALS = re.compile(r"= \((\(.*\))\), \(\1\), .*\nr = a is ")


def check(setup, source, stored):
    """Returns whether the operation succeeded."""
    ours = in_evaluator(setup, source, stored=stored)
    if ours.classes in LOUD:
        return False
    theirs = in_python(setup, source)
    if ours.classes[:1] == ("TypeError",) and theirs.classes and ours.names == theirs.names:
        return False  # With an argument of a wrong type, CPython may meet another error first.
    is_sliced_counter = setup.startswith("a, b, c = (collections.Counter") and re.match(r"r = a\[.*:", source)
    is_new = "slice(" in repr(theirs.names) or is_sliced_counter or ("^" in source and setup.count("Counter") > 1)
    if is_new and ours.classes[:1] == ("TypeError",):
        return False  # As in Python 3.11, a slice is no key, and counters have no `^`.
    if TAKES_FUNCTION.search(source) and ours.classes[:1] == ("TypeError",):
        return False
    if EQUAL_LITERALS.search(f"{setup}\n{source}"):
        return False
    if not VARIES.search(source) and not (STRING_ENUM.search(setup) and re.search("split|partition|format|%", source)):
        assert (ours.names, ours.classes[:1]) == (theirs.names, theirs.classes[:1]), f"{setup}\n{source}"
    return not ours.classes


@pytest.mark.parametrize(
    ("seed", "count"),
    [(0, 800), pytest.param(5, 4_000, marks=pytest.mark.slow), *fuzzed(*((seed, 25_000) for seed in range(1, 5)))],
)
def test_random_operations_on_sample_values(seed, count):
    succeeded = sum(check(*case, stored=number % 2) for number, case in enumerate(cases.generate(seed, count)))
    assert succeeded > count / 6


@pytest.mark.parametrize("source", EVERYDAY.strip().splitlines())
def test_everyday_expressions_are_supported(source):
    theirs = in_python(f"r = {source}")
    assert not theirs.classes
    assert in_evaluator(f"r = {source}", stored=True) == theirs


@pytest.mark.parametrize(
    ("source", "kind", "text"),
    [
        ("{}['k']", "KeyError", "'k'"),
        ("[][0]", "IndexError", "list index out of range"),
        ("[].pop()", "IndexError", "pop from empty list"),
        ("1 / 0", "ZeroDivisionError", "division by zero"),
        ("1.0 / 0", "ZeroDivisionError", "float division by zero"),
        ("int('x')", "ValueError", "invalid literal for int() with base 10: 'x'"),
        ("float('x')", "ValueError", "could not convert string to float: 'x'"),
        ("max([])", "ValueError", "max() arg is an empty sequence"),
        ("a, b = [1]", "ValueError", "not enough values to unpack (expected 2, got 1)"),
        ("Color(7)", "ValueError", "7 is not a valid Color"),
        ("datetime.date(2026, 2, 30)", "ValueError", "day is out of range for month"),
        ("datetime.date.fromisoformat('soon')", "ValueError", "Invalid isoformat string: 'soon'"),
        ("1 + 'a'", "TypeError", "unsupported operand type(s) for +: 'int' and 'str'"),
        ("'a' + 1", "TypeError", 'can only concatenate str (not "int") to str'),
        ("None < 1", "TypeError", "'<' not supported between instances of 'NoneType' and 'int'"),
        ("len(None)", "TypeError", "object of type 'NoneType' has no len()"),
        ("{[]: 1}", "TypeError", "unhashable type: 'list'"),
        ("None.total", "AttributeError", "'NoneType' object has no attribute 'total'"),
        ("Version(1, 2).major = 3", "FrozenInstanceError", "cannot assign to field 'major'"),
        ("decimal.Decimal('x')", "InvalidOperation", "[<class 'decimal.ConversionSyntax'>]"),
        ("decimal.Decimal(1) / 0", "DivisionByZero", "[<class 'decimal.DivisionByZero'>]"),
    ],
)
def test_common_errors_have_the_classes_and_texts_of_python_3_11(source, kind, text):
    ours = in_evaluator(source, stored=False)
    assert (ours.classes[0], ours.text) == (kind, text)
    assert ours.classes == in_python(source).classes


@pytest.mark.parametrize(
    "source",
    [
        "'a'.translate({})",
        "(-1) ** 0.5",
        "datetime.datetime.now()",
        "datetime.date.fromisoformat('2026-W01-1')",
        "f'{1000:n}'",
        "float('nan') in [float('nan')]",
        "sorted([float('nan'), 1.0])",
        "sorted([{1}, {2}])",
        "'ab' * 2 is 'abab'",
        "b'a'.hex(':')",
        "uuid.UUID(int=5).time",
        "'\\u0264'.upper()",
    ],
)
def test_except_exception_does_not_hide_an_unsupported_operation(source):
    assert in_evaluator(f"try:\n  {source}\nexcept Exception:\n  pass", stored=False).classes == LOUD[0]


def test_sum_compensates_like_python_3_12():
    run = PythonRun()
    run.step("r = sum([0.1] * 10), sum([1e100, 1.0, -1e100]), sum([float('inf'), 1.0])")
    assert run["r"] == (1.0, 1.0, float("inf"))


def test_characters_that_unicode_14_lacks_have_no_properties():
    run = PythonRun()
    run.step("a = 'é\\U0001fa77\\U00010d50'", "r = a.lower(), a[2].isalpha(), repr(a)")
    assert run["r"] == ("é\U0001fa77\U00010d50", False, "'é\\U0001fa77\\U00010d50'")


@pytest.mark.parametrize("family", cases.FAMILIES)
def test_attribute_error_is_only_raised_where_python_raises_it(family):
    for value in {cases.FAMILIES[family][0], cases.FAMILIES[family][-1]}:
        theirs = in_python(f"r = ' '.join(dir({value}))").names["r"].strip("'").split()
        for name in sorted({*METHODS, *ATTRIBUTES}.intersection(theirs)):
            assert in_evaluator(f"({value}).{name}", stored=False).classes[:1] != ("AttributeError",), (value, name)


@pytest.mark.slow
def test_the_generator_reaches_every_operation():
    sources = " ".join(source for _, source in cases.generate(1, 25_000))
    assert [name for name in cases.FUNCTION_NAMES if f" {name}(" not in sources] == []
    assert [name for name in METHODS if f".{name}(" not in sources] == []
    assert len(FUNCTIONS) - len(cases.FUNCTION_NAMES) == 23
