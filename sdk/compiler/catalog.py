"""The operations that the cluster's evaluator supports, for the compiler to check calls against.

Functions and methods map to the keywords that they accept, or to None if they accept any.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from konik.api.programs import stages, tree, walker

DEPTH_MAX = 60
"""How deeply statements, expressions and targets may nest in one program or function, counted together."""

LENGTH_MAX = 1_000_000
"""The characters of one program's or module's JSON."""

INT_BITS_MAX = 256


def _table(text: str) -> dict[str, frozenset[str] | None]:
    """Parses entries of the forms `name`, `name(keyword,keyword)` and `name(*)`."""
    table: dict[str, frozenset[str] | None] = {}
    for entry in text.split():
        name, _, keywords = entry.removesuffix(")").partition("(")
        table[name] = None if keywords == "*" else frozenset(keywords.split(",") if keywords else ())
    return table


FUNCTIONS = _table("""
    abs all any ascii bin bool bytes chr dict(*) divmod enumerate(iterable,start) filter float format frozenset hex
    int(base) iter len list map max(default,key) min(default,key) next oct ord pow(base,exp,mod) range repr reversed
    round(ndigits,number) set sorted(key,reverse) str sum(start) tuple type zip(strict) bytes.fromhex dict.fromkeys
    calendar.isleap(year) calendar.monthrange(month,year) collections.deque(iterable,maxlen) zoneinfo.ZoneInfo(key)
    collections.Counter(*) collections.defaultdict copy.copy copy.deepcopy dataclasses.asdict dataclasses.astuple
    dataclasses.replace(*) attrs.evolve(*) msgspec.structs.replace(*) decimal.Decimal(value)
    datetime.date(day,month,year) datetime.date.fromisoformat datetime.date.fromordinal
    datetime.datetime(day,fold,hour,microsecond,minute,month,second,tzinfo,year)
    datetime.datetime.combine(date,time,tzinfo) datetime.datetime.fromisoformat datetime.datetime.fromtimestamp(tz)
    datetime.datetime.now(tz) datetime.datetime.strptime datetime.time(fold,hour,microsecond,minute,second,tzinfo)
    datetime.time.fromisoformat datetime.timedelta(days,hours,microseconds,milliseconds,minutes,seconds,weeks)
    datetime.timezone(name,offset) json.dumps(default,ensure_ascii,indent,separators,sort_keys) json.loads konik.run_id
    math.ceil math.comb math.copysign math.exp math.fabs math.factorial math.floor math.fmod math.fsum math.gcd
    math.isclose(abs_tol,rel_tol) math.isfinite math.isinf math.isnan math.isqrt math.lcm math.log math.log10 math.log2
    math.pow math.prod(start) math.sqrt math.trunc random.choice random.randint random.random random.randrange
    random.sample(k) random.shuffle random.uniform time.time uuid.UUID(hex,int) uuid.uuid4
    itertools.repeat(times) konik.answered konik.comments konik.has_own konik.started_by
""")

METHODS = _table("""
    capitalize casefold center count decode(encoding,errors) encode(encoding,errors) endswith find format(*) hex index
    isalnum isalpha isascii isdecimal isdigit islower isnumeric isspace istitle isupper join ljust lower lstrip
    partition removeprefix removesuffix replace(day,fold,hour,microsecond,minute,month,second,tzinfo,year) rfind rindex
    rjust rpartition rsplit(maxsplit,sep) rstrip split(maxsplit,sep) splitlines(keepends) startswith strip swapcase
    title upper zfill append clear copy extend insert pop remove reverse sort(key,reverse) get items keys popitem
    setdefault update(*) values add difference difference_update discard intersection intersection_update isdisjoint
    issubset issuperset symmetric_difference symmetric_difference_update union elements most_common(n) subtract(*) total
    bit_length is_integer quantize(exp,rounding) normalize to_integral_value(rounding) is_zero is_nan is_finite sqrt
    astimezone(tz) date isocalendar isoformat(sep,timespec) isoweekday strftime(format) time timestamp toordinal
    total_seconds utcoffset weekday model_copy(deep,update) model_dump(exclude,exclude_none,include,mode) _asdict
    _replace(*) model_dump_json(indent) appendleft extendleft popleft rotate tzname
""")

ATTRIBUTES = frozenset(
    """
    __cause__ __class__ __name__ args content day days fold hex hour int microsecond microseconds message minute month
    name second seconds start step stop tzinfo value version week weekday year key maxlen
    """.split()
)

TYPES = frozenset(
    """
    NoneType bool bytes collections.Counter collections.defaultdict datetime.date datetime.datetime datetime.time
    datetime.timedelta datetime.timezone decimal.Decimal dict enum.Enum float frozenset int list object range set str
    tuple uuid.UUID collections.abc.Mapping collections.abc.Sequence collections.deque zoneinfo.ZoneInfo
    """.split()
)

NAMESAKES = "an exception class that shares its name with another one"
_ATTRIBUTES = "an attribute of an exception"
_FORMS: dict[type[tree.Node], str] = {
    tree.Restore: "an object of a class with validators",
    tree.Validate: "building a pydantic dataclass",
    tree.SharedConstant: "the identity of an object of the module",
    tree.Keywords: "`**` in the call of a class",
    tree.TableEntry: "a table of functions",
    tree.OwnAttribute: _ATTRIBUTES,
    tree.InitializeException: _ATTRIBUTES,
}
EXTENSIONS = ("calendar.isleap", "calendar.monthrange", "collections.deque", "zoneinfo.ZoneInfo")
"""The functions and classes that need `Feature.EXTENSIONS`."""
_KEYS = {
    ("mro", "attributes"): _ATTRIBUTES,
    ("mro", "methods"): "an exception class with its own __str__",
    ("classes", "decimal"): "a decimal context other than the default",
    ("compare", "reset"): "replacing the fields of a class that has one with init=False",
    ("library", "revalidate"): "revalidate_instances",
    ("library", "validation_alias"): "a nested model with a validation alias",
}
"""Keys of the module, a field or a class, each after a key that every such object has."""

SINCE = {
    "bytes.fromhex()": 3,
    "dict.fromkeys()": 3,
    ".tzname()": 3,
    "konik.answered()": 6,
    "konik.comments()": 7,
    "stage()": 7,
    "itertools.repeat()": 7,
    "konik.has_own()": 6,
    "konik.started_by()": 6,
    **{f"{name}()": 3 for name in EXTENSIONS},
    NAMESAKES: 3,
    **dict.fromkeys(_FORMS.values(), 3),
    **dict.fromkeys(_KEYS.values(), 3),
}
"""The features that need more than the first language version, as `features_of` spells them."""

IMPLIED = frozenset({".appendleft()", ".extendleft()", ".popleft()", ".rotate()", ".maxlen", ".key"})
"""The members of classes whose constructors are in SINCE. A user's class may have the same, in any version."""


def features_of(code: walker.Code) -> Iterator[str]:
    """Names what the code uses: `function()`, `.method()`, `.attribute` and `function(keyword=)`."""
    for node in walker.walk(code):
        match node:
            case tree.WriteLog(stages.LEVEL):
                yield "stage()"
            case tree.BuiltInCall(name, _, keywords):
                yield from (f"{name}()", *(f"{name}({each}=)" for each in keywords))
            case tree.MethodCall(_, name, _, keywords):
                yield from (f".{name}()", *(f".{name}({each}=)" for each in keywords))
            case tree.Attribute(_, name):
                yield f".{name}"
            case tree.IsInstance(_, classes):
                yield from (f"{name}()" for name in EXTENSIONS if name in classes)
            case _:
                if type(node) in _FORMS:
                    yield _FORMS[type(node)]


def features_of_module(module: Mapping[str, Any]) -> Iterator[str]:
    """Names the options of a module, of its classes and of their fields."""
    entries = [entry for each in module["classes"].values() for entry in (each, *each.get("fields", ()))]
    return (feature for entry in (module, *entries) for keys, feature in _KEYS.items() if entry.keys() >= set(keys))
