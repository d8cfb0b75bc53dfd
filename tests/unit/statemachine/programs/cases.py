"""Generates applications of every operation to sample values, fitting or not."""

from random import Random

from konik.statemachine.programs.operations.arithmetic import OPERATORS
from konik.statemachine.programs.operations.comparison import COMPARISONS
from tests.unit.statemachine.programs.samples import ATTRIBUTES, FUNCTIONS, METHODS

D, T = "decimal.Decimal", "datetime"
BERLIN = "zoneinfo.ZoneInfo('Europe/Berlin')"
FAMILIES = {
    "int": ["0", "1", "2", "3", "-1", "-7", "12", "40", "True", "False", "Level.HIGH", "Level.ZERO"],
    "float": ["0.0", "-0.0", "0.5", "2.0", "-2.25", "1234.5", "1e300", "float('inf')", "float('nan')"],
    "decimal": [f"{D}('{text}')" for text in ("0", "2", "-7.50", "0.125", "1E+3", "0.01", "NaN", "-Infinity")],
    "str": [
        *map(repr, ["", "a", " ", ",", "a,b,,c", "  Hello wORLD \n", "12", " -1_0.5 ", "l1\r\nl2", "it's", "aaa"]),
        *map(repr, ["Straße ΟΔΟΣ ǅ", "٣²", "\U0001fa77'é\x00", "x" * 70, "utf-8", "ascii", "ROUND_HALF_UP"]),
        *["Size.S", "Size.L", "Mode.ON"],
    ],
    "path": [f"pathlib.Path({text!r})" for text in ("", "a", "/a/b.tar.gz", "a/.b")] + ["pathlib.PurePath('a')"],
    "bytes": ["b''", "b'a'", "b' a,B '", "b'\\xff\\x00'", "b'12'", "b'ab' * 40"],
    "list": ["[]", "[3, 1, 2]", "['b', 'a', 'b']", "[1, 'a', None]", "[(1, 'x'), (0, 'y')]", "[[1], [0.5, 2]]"],
    "long list": ["list(range(70))", "[[i] for i in range(33)]"],
    "deque": [f"collections.deque({each})" for each in ("", "[3, 1, 2]", "'ab', 2", "range(70)", "[[1]], 3", "(), 0")],
    "tuple": ["()", "(1,)", "(1, 2)", "('a', 'x')", "(1, [2])", "Point(1, 2)"],
    "dict": ["{}", "{'a': 1, 'b': 2}", "{1: 'x', (1, 2): [], None: 0.5}", "{i: -i for i in range(40)}"],
    "frozendict": ["frozendict()", "frozendict({'a': 1, 2: [3]})", "frozendict(a=1)"],
    "counter": ["collections.Counter('abca')", "collections.Counter(a=-1, b=3)"],
    "defaultdict": ["collections.defaultdict(lambda: [], {'a': [1]})"],
    "set": ["set()", "{1}", "{1, 2, 3}", "{'a'}", "frozenset({2, 3})", "set(range(40))"],
    "view": ["{1: 2}.keys()", "{'a': 1}.items()", "{1: 2, 2: 3}.values()"],
    "range": ["range(0)", "range(3)", "range(10, 0, -3)"],
    "iterator": ["iter([1, 2])", "enumerate('ab')", "zip('ab', [1, 2])", "reversed((1, 2))", "iter({'a': 1})"],
    "date": [f"{T}.date(2024, 2, 29)", f"{T}.date(2026, 12, 31)"],
    "datetime": [
        f"{T}.datetime(2024, 2, 29, 23, 59, 58, 1200, {T}.UTC)",
        f"{T}.datetime(2024, 3, 1, 1, 0, tzinfo={T}.timezone({T}.timedelta(hours=-5.5), 'X'))",
        f"{T}.datetime(2026, 1, 4, 12)",
        f"{T}.datetime(2026, 3, 29, 2, 30, tzinfo={BERLIN})",
        f"{T}.datetime(2026, 10, 25, 2, 30, tzinfo={BERLIN})",
        f"{T}.datetime(2026, 10, 25, 2, 30, tzinfo={BERLIN}, fold=1)",
        f"{T}.datetime(2026, 10, 25, 0, 30, tzinfo={T}.UTC)",
    ],
    "time": [f"{T}.time(0)", f"{T}.time(13, 5, 9, 70, {T}.UTC)", f"{T}.time(9, tzinfo={BERLIN})"],
    "timedelta": [f"{T}.timedelta()", f"{T}.timedelta(1, 3661, 5)", f"{T}.timedelta(minutes=-90)"],
    "zone": [f"{T}.UTC", f"{T}.timezone({T}.timedelta(hours=2))", BERLIN, "zoneinfo.ZoneInfo('UTC')"],
    "record": ["Item('a', 1)", "Item('a', [2])", "Version(1, 2)", "Version(1, 10)", "Tag('t')", "Pair(1, 2)"],
    "model": ["Order(id='o', lines=[1])"],
    "enum": ["Color.RED", "Color.GREEN", "Access.READ", "Access.READ | Access.RUN", "Access(0)", "Bits.A", "Bits(3)"],
    "other": ["None", "uuid.UUID(int=5)", "ValueError('x')", "KeyError('k', 1)"],
}
VALUES = [value for family in FAMILIES.values() for value in family]

SPECIFICATIONS = ["", *">8 *^9 05 +,.2f .0f .3 #x 08b _d e .1% g s d =+7 z.1f c 10.2s ,x .f %Y-%m".split()]
TEXTS = [
    *"%s|%r|%5s|%-6.2s %a %d %05.1f %+i %x %#o %e %g %(a)s %% %s%s % %z".split(),
    *"{} {0}{0} {!r:>9} {:{}} {0[0]} {0.name} {{}} { } {1} {k} {}{0} {!x}".split(),
    *"%a,%A,%b,%B,%d,%D,%e,%f,%F,%G,%H,%I,%j,%m,%M,%p,%R,%S,%T,%u,%U,%V,%w,%W,%y,%Y,%z,%Z,%-d,%% %Y-%m-%d".split(),
    *"2024-02-29 20240229 2023-02-29 2024-13-01 2024-02-29T01:02:03 2024-02-29T01:02:03.1234567Z 2024-02-29x".split(),
    *"2024-02-29T01:02+05:30 2024-02-29T25:00 01:02 T0102 01:02:03,5-0100 1:2 yesterday 0x1f 1e3 nan ff00".split(),
    *'[1,2.5,"x",null,{"a":true}] {"a":1,} NaN "\\u00e9" {12345678-1234-5678-1234-567812345678}'.split(),
]
KEYWORD_VALUES = {
    "key": ["lambda v: str(v)", "lambda v: (len(str(v)), v)", "lambda v: 0", "None"],
    "default": ["None", "lambda v: str(v)"],
    "separators": ["(',', ':')"],
    "indent": ["2", "'\\t'", "0"],
    "rounding": ["'ROUND_HALF_UP'", "'ROUND_FLOOR'", "'up'"],
    "timespec": ["'minutes'", "'milliseconds'", "'x'"],
    "mode": ["'python'"],
    "include": ["{'id'}"],
    "exclude": ["{'id'}"],
    "update": ["{'id': 'n'}"],
    **dict.fromkeys(["tz", "tzinfo"], [*FAMILIES["zone"], "None"]),
    **dict.fromkeys(["reverse", "strict", "keepends", "deep", "sort_keys"], ["True", "False"]),
}
# The module has the rules of only two zones, so `ZoneInfo` cannot take any key.
NOT_REPEATABLE = ("random.", "uuid.uuid4", "time.time", "konik.", "zoneinfo.", "datetime.datetime.now")
FUNCTION_NAMES = [name for name in sorted(FUNCTIONS) if not name.startswith(NOT_REPEATABLE)]
FAMILIES_OF_CLASSES = {
    "bool": "int",
    "Decimal": "decimal",
    "Counter": "counter",
    "DefaultDict": "defaultdict",
    "FrozenSet": "set",
    "DictView": "view",
    "Record": "model",
    "Opaque": "path",
    "timezone": "zone",
    "EnumMember": "enum",
}
STATEMENTS = [
    *["r = a[b]", "r = a[b:c]", "r = a[::b]", "a[b] = c", "a[b:] = c", "a[::2] = b", "del a[b]", "del a[b:c]"],
    *["r = -a", "r = +a", "r = ~a", "r = not a", "r = a or b", "r = a and b", "r = b if a else c", "b, c = a"],
    *["b, *c = a", "r = [*a, b]", "r = {**a, 1: b}", "r = {a: b}", "r = len({a, b, c})", "r = [x for x in a]"],
    *["r = f'{a} {b!r} {c!a}'", "r = list(map(lambda v: v * 2, a))", "r = list(filter(None, a))", "r = Color(a)"],
    *["r = Size(a)", "r = Level[a]", "r = isinstance(a, (int, tuple))", "r = isinstance(a, (str, dict, Item))"],
    *["r = isinstance(a, (datetime.date, LookupError))", "r = type(a) == type(b)", "r = sorted([a, b, c])"],
    *["r = list(zip(a, b, strict=True))", "r = list(reversed(a))", "a.count = b", "a.major = b", "r = [a] < [b]"],
]


def generate(seed, count):
    """Yields pairs of sources: one that assigns the operands `a`, `b` and `c`, and the operation."""
    random = Random(seed)
    for _ in range(count):
        yield _case(random)


def _case(random):
    def pick(choices):
        return choices[int(random.random() * len(choices))]

    def operands(first):
        related = next((family for family in FAMILIES.values() if first in family), VALUES)
        texts = [repr(text) for text in TEXTS]
        return [first, *(pick(pick([related, related, FAMILIES["int"], VALUES, VALUES, texts])) for _ in "bc")]

    def arguments(operation, names):
        listed = list(names[: pick([0, 1, 1, 1, 2, 2, 3])])
        keywords = sorted(operation.keywords if operation.keywords is not None else ["count", "x"])
        if keywords and random.random() < 0.5:
            keyword = pick(keywords)
            listed.append(f"{keyword}={pick(KEYWORD_VALUES.get(keyword, ['c', '1', '2']))}")
        return ", ".join(listed)

    first, kind = pick(pick(list(FAMILIES.values()))), random.random()
    if kind < 0.15:
        symbol = pick(list(OPERATORS))
        source = pick([f"r = a {symbol} b", f"r = a {symbol} b", f"a {symbol}= b"])
    elif kind < 0.25:
        source = f"r = a {pick(list(COMPARISONS))} b"
    elif kind < 0.37:
        source = pick(STATEMENTS)
    elif kind < 0.43:
        text, specification = pick(TEXTS), pick(SPECIFICATIONS)
        source = pick([f"r = format(a, {specification!r})", f"r = {text!r} % a", f"r = {text!r}.format(a, b)"])
    elif kind < 0.45:
        source = f"r = a.{pick(sorted(ATTRIBUTES))}"
    elif kind < 0.7:
        name = pick(FUNCTION_NAMES)
        first = pick([first, first, repr(pick(TEXTS)), pick(FAMILIES["int"])])
        source = f"r = {name}({arguments(FUNCTIONS[name], 'abc')})"
    else:
        name = pick(sorted(METHODS))
        cls, operation = pick(list(METHODS[name].items()))
        family = FAMILIES.get(FAMILIES_OF_CLASSES.get(cls.__name__, cls.__name__.lower()), VALUES)
        first = pick(pick([family, family, family, family, VALUES]))
        source = f"r = a.{name}({arguments(operation, 'bc')})"
    return "a, b, c = " + ", ".join(f"({each})" for each in operands(first)), source
