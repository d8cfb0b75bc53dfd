"""An example of each function, method and attribute of the language, in the groups of docs/reference/programs.md."""

import re
from pathlib import Path
from zoneinfo import ZoneInfo

PAGE = (Path(__file__).parents[3] / "docs" / "reference" / "programs.md").read_text()

MODULE = """
import base64, calendar, copy, dataclasses, enum, functools, hashlib, itertools, json, math, operator, os, random
import html, pathlib, textwrap, time as clock, typing
from collections import Counter, defaultdict, deque
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from urllib.parse import quote, quote_plus, urlencode
from uuid import UUID, uuid3, uuid4, uuid5
from zoneinfo import ZoneInfo

import attrs, msgspec, pydantic
from konik.sdk import Failure, run_id, workflow

class Color(enum.Enum):
    RED = 1

class Access(enum.Flag):
    READ = 1

@dataclasses.dataclass
class Item:
    count: int

@attrs.define
class Tag:
    count: int

class Pair(msgspec.Struct):
    count: int

class Order(pydantic.BaseModel):
    count: int
    note: str | None = None

class Point(typing.NamedTuple):
    count: int

class Declined(Failure): ...

def shuffled(items):
    random.shuffle(items)
    return items

@workflow
def listed(n: int, x: float, s: str) -> list[str]:
    xs, found = [n, 1, 2], []
{body}
    return found
"""
ARGUMENTS = 3, 2.5, "2026-03-01"
"""`n`, `x` and `s`. The compiler would compute with constants itself."""

FUNCTIONS = {
    "Constructors": """
        bool(n); int(x); float(n); str(n); bytes(xs); list(s); tuple(xs); dict([(n, x)]); set([n]); frozenset([n])
        frozendict(a=n); range(n); dict.fromkeys(s, n); bytes.fromhex(s[:4])""",
    "Iterables": """
        len(s); sum(xs); min(xs); max(xs); sorted(xs); any(xs); all(xs); list(enumerate(xs)); list(zip(xs, s))
        list(map(str, xs)); list(filter(None, xs)); list(reversed(xs)); next(iter(xs))
        list(itertools.repeat(s, times=n))""",
    "`itertools`": """
        list(itertools.accumulate(xs)); list(itertools.batched(xs, 2)); list(itertools.chain(xs, s))
        list(itertools.chain.from_iterable([xs, s])); list(itertools.combinations(xs, 2))
        list(itertools.combinations_with_replacement(xs, 2)); list(itertools.compress(s, xs))
        list(itertools.dropwhile(bool, xs)); list(itertools.filterfalse(None, xs)); list(itertools.islice(xs, 2))
        [(key, list(group)) for key, group in itertools.groupby(s)]; list(itertools.pairwise(xs))
        list(itertools.permutations(xs, 2)); list(itertools.product(xs, s)); list(itertools.takewhile(bool, xs))
        list(itertools.starmap(lambda a, b: [b, a], zip(xs, s))); list(map(list, itertools.tee(xs)))
        list(itertools.zip_longest(xs, s))""",
    "`operator`, `functools`": "operator.add(n, x); operator.sub(n, x); operator.mul(n, x); functools.reduce(max, xs)",
    "Other built-ins": """
        abs(-n); round(x); divmod(n, 2); pow(n, 2); bin(n); oct(n); hex(n); chr(n); ord(s[0]); repr(s); ascii(s)
        format(x, '>6'); callable(len); isinstance(n, int); type(n).__name__
        getattr(s, 'missing', n); hasattr(s, 'upper')""",
    "`math`": """
        math.ceil(x); math.floor(x); math.trunc(x); math.sqrt(x); math.isqrt(n); math.pow(x, n); math.exp(n - 3)
        math.log(n - 2); math.log2(n + 1); math.log10(n + 7); math.fabs(-x); math.fmod(n, x); math.copysign(n, -x)
        math.fsum(xs); math.prod(xs); math.gcd(n, 6); math.lcm(n, 4); math.factorial(n); math.comb(n, 2)
        math.isclose(x, n); math.isfinite(x); math.isinf(x); math.isnan(x)""",
    "`datetime`": """
        date(2026, n, 1); time(n); datetime(2026, n, 1); timedelta(n); timezone(timedelta(hours=n))
        date.fromisoformat(s); datetime.fromisoformat(s); time.fromisoformat(s[5:7]); date.fromordinal(n)
        datetime.now(UTC).tzinfo; datetime.fromtimestamp(x, UTC); datetime.combine(date(2026, n, 1), time(n))
        datetime.strptime(s, '%Y-%m-%d'); datetime.utcnow().tzinfo; datetime.utcfromtimestamp(x)""",
    "`zoneinfo`, `calendar`": """
        datetime(2026, n, 29, 3, tzinfo=ZoneInfo('Europe/Berlin')).isoformat(); calendar.monthrange(2026, n)[1]
        calendar.isleap(n)""",
    "`random`": """
        0 <= random.random() < 1; random.uniform(n, n); random.randint(n, n); random.randrange(n, n + 1)
        random.choice([n]); sorted(random.sample(xs, k=3)); sorted(shuffled([n, 1]))""",
    "`json`": """
        json.loads(str(xs)); json.dumps(xs, indent=1, separators=(';', ':'), sort_keys=True, ensure_ascii=False)
        json.dumps(Decimal(n), default=str)""",
    "Copies": """
        copy.copy(xs); copy.deepcopy([xs]); dataclasses.replace(Item(1), count=n); dataclasses.asdict(Item(n))
        dataclasses.astuple(Item(n)); attrs.evolve(Tag(1), count=n); msgspec.structs.replace(Pair(1), count=n)
        copy.replace(Item(1), count=n)""",
    "`hashlib`": """
        hashlib.md5(s.encode()).digest(); hashlib.sha1(s.encode()).digest(); hashlib.sha224(s.encode()).digest()
        hashlib.sha256(s.encode()).digest(); hashlib.sha384(s.encode()).digest(); hashlib.sha512(s.encode()).digest()
        hashlib.sha3_224().digest(); hashlib.sha3_256().digest(); hashlib.sha3_384().digest()
        hashlib.sha3_512().digest(); hashlib.new('md5').copy().hexdigest(); hashlib.md5().update(s.encode())
        hashlib.blake2b(s.encode(), digest_size=8).digest(); hashlib.blake2s(s.encode()).digest()""",
    "`base64`": """
        base64.b64encode(s.encode()); base64.b64decode('YQ==', validate=True); base64.standard_b64encode(s.encode())
        base64.standard_b64decode('YQ=='); base64.urlsafe_b64encode(s.encode(), padded=False)
        base64.urlsafe_b64decode('-_8'); base64.b32encode(s.encode()); base64.b32decode('me======', casefold=True)""",
    "`urllib.parse`": "quote(s); quote_plus(s); urlencode({s: n})",
    "`os.path`, `posixpath`": """
        os.path.join(s, s); os.path.split(s); os.path.dirname(s); os.path.basename(s); os.path.splitext(s)
        os.fspath(s)""",
    "`html`, `textwrap`": "html.escape(s); textwrap.dedent(s)",
    "`pathlib`": "pathlib.Path(s); pathlib.PosixPath(s, s); pathlib.PurePath(s) / s; pathlib.PurePosixPath(s)",
    "Others": """
        Decimal(n); UUID(int=n); uuid4().version; Counter(s); defaultdict(list)[n]; clock.time() >= 0
        bool(run_id()); deque(xs, maxlen=2); uuid3(UUID(int=1), s); uuid5(UUID(int=1), s)""",
}

STR, BYTES = "' a,B ' + s", "b' a,B ' + s.encode()"
SETS = "{1, n}", "frozenset({1, n})"
MOMENT = "datetime(2026, n, 1, 12, 30, 5, 7, UTC)"
RECEIVERS = {
    "`str`, `bytes`": [STR, BYTES],
    "`str` only": [STR],
    "`bytes` only": [BYTES],
    "`list`": ["[n, 1, 2]"],
    "`deque`": ["deque([n, 1, 2], 4)"],
    "`ZoneInfo`": ["ZoneInfo('Asia/Tokyo')"],
    "`tuple`, `range`": ["(n, 1)", "range(n)"],
    "`dict`": ["{1: n}"],
    "`frozendict`": ["frozendict({1: n})"],
    "`Counter`": ["Counter([1, n, n])"],
    "`set`, `frozenset`": SETS,
    "`set` only": ["{n - 2}"],
    "`int`, `float`": ["n", "x"],
    "`Decimal`": ["Decimal(n) / 4"],
    "`date`, `time`, `datetime`": [f"{MOMENT}.date()", "time(n, 30, 5, 7, UTC)", MOMENT],
    "`timedelta`": ["timedelta(n, n, n)"],
    "`UUID`": ["UUID(int=n)"],
    "`Path`, `PurePath`": ["pathlib.Path('a', f'{n}.txt')"],
    "Enums and flags": ["Color(n - 2)", "Access(n - 2)"],
    "Dataclasses and models": [],
    "pydantic models": ["Order(count=n)"],
    "Named tuples": ["Point(n)"],
    "Exceptions": ["ValueError(n)", "Declined(s)"],
    "Any value": ["n", "Item(n)", "Color(n - 2)"],
}

USES = {
    **dict.fromkeys("removeprefix removesuffix partition rpartition find rfind rindex".split(), "v.{}(v[2:3])"),
    **dict.fromkeys("startswith endswith".split(), "v.{}(v[:1])"),
    **dict.fromkeys("center ljust rjust zfill".split(), "v.{}(20)"),
    **dict.fromkeys("append remove get setdefault add discard".split(), "v.{}(1)"),
    **dict.fromkeys("extend subtract issubset issuperset isdisjoint union intersection".split(), "v.{}([1])"),
    **dict.fromkeys("difference symmetric_difference intersection_update difference_update".split(), "v.{}([1])"),
    **dict.fromkeys(["index", "count"], "v.{}(v[1])"),
    **dict.fromkeys("joinpath with_name with_stem relative_to is_relative_to".split(), "v.{}('a')"),
    "with_suffix": "v.{}('.a')",
    "parents": "list(v.{})",
    "symmetric_difference_update": "v.{}([1])",
    "update": "v.{}({{1: 2}})",
    "elements": "list(v.{}())",
    "appendleft": "v.{}(1)",
    "extendleft": "v.{}([1, 2])",
    "insert": "v.{}(0, 1)",
    "join": "v.{}([v, v])",
    "%": "(v + '%s') % n",
    "quantize": "v.{}(Decimal('0.1'))",
    "strftime": "v.{}('%Y %H')",
    "astimezone": "v.{}(timezone(timedelta(hours=n)))",
    "isocalendar": "v.{0}().year, v.{0}().week, v.{0}().weekday",
    "model_dump": "v.{0}(mode='json'), v.{0}(include={{'note'}}, exclude={{'count'}}, exclude_none=True)",
    "model_dump_json": "v.{}(indent=1)",
    "__class__": "v.{}.__name__",
    "replace": {str: "v.replace('a', 'b')", bytes: "v.replace(b'a', b'b')"},
    "utcoffset": {ZoneInfo: "v.utcoffset(datetime(2026, n, 1))"},
    "pop": {dict: "v.pop(1)"},
}
"""How to use a member of `v` that needs arguments, if necessary by the class of `v`."""


def table(heading):
    rows = re.search(rf"^\| {heading} \|.*\n\|---\|---\|\n((?:\|.*\n)+)", PAGE, re.MULTILINE)[1]
    cells = (row.strip("| ").split(" | ") for row in rows.splitlines())
    return {title: re.findall(r"`([^`]+)`", listed) for title, listed in cells}


def use_of(value, name):
    use = USES.get(name, {})
    if isinstance(use, dict):
        use = use.get(type(value), "v.{}()" if callable(getattr(value, name)) else "v.{}")
    return use.format(name)
