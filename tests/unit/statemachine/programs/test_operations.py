"""Every operation gives CPython's result or exception class, or fails as unsupported."""

import re

import pytest

from tests.samples import fuzzed
from tests.unit.statemachine.programs import cases
from tests.unit.statemachine.programs.harness import PythonRun, in_evaluator, in_python
from tests.unit.statemachine.programs.samples import ATTRIBUTES, FUNCTIONS, METHODS

LOUD = (("Unsupported", "BaseException"), ("LimitExceeded", "BaseException"))

# CPython's behaviour here depends on its version, on the C library, or on whether a string is copied.
VARIES = re.compile(r"is_integer|splitlines|log10|exclude_none|r = (map|filter)\(")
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
    is_new = "slice(" in repr(theirs.names) or ("^" in source and setup.count("Counter") > 1)
    if is_new and ours.classes[:1] == ("TypeError",):
        return False  # As in Python 3.11, a slice is no key, and counters have no `^`.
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


NOON = "datetime.datetime(2026, 3, 1, 12, tzinfo=datetime.UTC)"
EVERYDAY = f"""
sum(x * 2 for x in range(10) if x % 3)
sum([0.5, 1, 0.25], 2), sum([[1], [2]], []), sum([decimal.Decimal('1.10'), 2])
min([], default=5), max('abc', 'abd', key=lambda s: s[-1]), min(Version(1, 2), Version(1, 1))
sorted([Item('b', 1), Item('a', 1), Item('c', 0)], key=lambda i: (-i.count, i.name))
sorted([('b', {{}}), ('a', {{1: 2}})]), sorted([Level.HIGH, 1, 0.5], reverse=True), sorted('aBAb', key=lambda c: 0)
sorted([Version(1, 0), Version(0, 1), Version(0, 0), Version(2, 0), Version(0, 5)], reverse=True)
dict(zip('abc', range(3))), list(enumerate('ab', start=1)), list(map(lambda x, y: x + y, 'ab', 'cde'))
round(2.5), round(2.675, 2), round(1250, -2), round(decimal.Decimal('2.665'), 2), divmod(-7, 2), divmod(7.5, -2)
1.05**12, 2**0.5, 2**-2, 1.5**2.5, (-8.0)**3, 10.0**-5, 1.001**365, pow(3, 200, 7), math.log(8, 2), math.exp(1)
math.floor(-0.5), math.ceil(decimal.Decimal('1.1')), math.sqrt(2), math.isclose(0.1 + 0.2, 0.3), math.log10(1000)
-0.0, 0.0 == -0.0, float('nan') == float('nan'), float('inf') - float('inf'), 1e308 * 10, max(float('nan'), 1)
decimal.Decimal('19.995').quantize(decimal.Decimal('0.01'), rounding='ROUND_HALF_UP'), decimal.Decimal(1) / 3
f"{{1234.5:,.2f}} {{'x':^7}} {{255:#06x}} {{0.256:.1%}} {{decimal.Decimal('1234.5'):>12,.2f}} {{[1, 'a']}} {{'é'!a}}"
'%s: %3d at %.2f (%r)' % ('x', 2, 0.5, 'y'), '%(a)s' % {{'a': 1}}, '{{0.name:>{{w}}}}'.format(Item('n', 1), w=4)
'a,b'.split(','), ' a b '.split(), '-'.join(str(x) for x in (1, 2)), 'ΟΔΟΣ'.lower(), 'ß'.upper(), 'é'.encode().hex()
{{1: 'a', 1.0: 'b', True: 'c', decimal.Decimal(1): 'd', 0.5: 'e', decimal.Decimal('0.50'): 'f'}}
{{Point(1, 2): 2, (1, 2): 3, Version(1, 2): 4, frozenset({{1, 2}}): 5, frozenset({{2, 1}}): 6, None: 7}}
{{Size.S: 1, 's': 2, Level.HIGH: 3, 2: 4, Color.RED: 5, 1: 6, '\\x7fn1': 7, b'a': 8, 'a': 9, 'x' * 99: 10}}
len({{{NOON}, {NOON}.astimezone(datetime.timezone(datetime.timedelta(hours=2))), {NOON}.date()}})
{NOON} + datetime.timedelta(days=1.5), ({NOON} - {NOON}.replace(year=2024)).days, {NOON}.timestamp()
{NOON}.isoformat(), f"{{{NOON}:%a %-d %B %Y, %I:%M %p %Z}}", {NOON}.isocalendar().week
datetime.datetime.fromisoformat('2026-03-01T12:00:00.5Z'), datetime.datetime.fromtimestamp(1.7e9 + 0.25, datetime.UTC)
datetime.datetime.strptime('1 mar 2026 1:05 PM +0100', '%d %b %Y %I:%M %p %z')
datetime.datetime.strptime('2026111', '%Y%d%m')
str(uuid.UUID('{{12345678-1234-4678-9234-567812345678}}')), uuid.UUID(int=7).hex, uuid.UUID(int=7) < uuid.UUID(int=8)
repr([Color.RED, Size.S, Access.READ | Access.RUN, Access(0)]), f'{{Color.RED}} {{Size.S}} {{Mode.ON}}'
f'{{Level.HIGH:03}}'
list(Color), Color('g').name, Color['CRIMSON'], Access.READ in ~Access.RUN, list(Access(5)), Level.HIGH + 1
repr([Item('a', 1), Point(1, 2), Order(id='o', lines=[]), Tag('t'), Pair(1, 2)]), str(Order(id='o', lines=[1]))
dataclasses.replace(Version(1, 2), minor=3), dataclasses.asdict(Item('a', [Version(1, 2)])), Point(1, 2)._replace(x=0)
Order(id='o', lines=['1']).model_copy(update={{'id': 'p'}}), Order(id='o', lines=[1]).model_dump(exclude={{'id'}})
Order(id='o', lines=[1]).model_dump(mode='json'), attrs.evolve(Tag('a'), label='b'), Point(1, 2)._asdict()
json.dumps({{'b': [1, 2.5, None, True, 'é'], 'a': {{}}, 'c': 0}}, indent=2, sort_keys=True), json.dumps({{1: (2,)}})
Size.S == 's', json.dumps([Size.S, Level.HIGH])
json.loads('{{"a": [1, 2.0, "x", null]}}'), json.dumps([decimal.Decimal(1)], default=lambda v: str(v))
{{1, 2}} & {{1.0}}, {{1}} & {{1.0, 2}}, {{1}}.intersection([True, 2]), {{'a': 1}}.items() & [[2], ('a', 1)]
collections.Counter('abracadabra').most_common(2), repr(collections.Counter('abb') - collections.Counter('a'))
type(1).__name__, type(Item('a', 1)).__name__, type(ValueError()) == ValueError, type(decimal.Decimal(1)).__name__
"""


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
    assert len(FUNCTIONS) - len(cases.FUNCTION_NAMES) == 19
