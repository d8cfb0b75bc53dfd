"""The operations that the cluster's evaluator supports, for the compiler to check calls against.

Functions and methods map to the keywords that they accept, or to None if they accept any.
"""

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
    itertools.repeat(times) konik.answered konik.comments konik.has_own konik.is_validated konik.keep_answers
    itertools.accumulate(func,initial,iterable) itertools.batched(iterable,n,strict) itertools.chain
    itertools.chain.from_iterable itertools.combinations(iterable,r) itertools.combinations_with_replacement(iterable,r)
    itertools.compress(data,selectors) itertools.dropwhile itertools.filterfalse itertools.groupby(iterable,key)
    itertools.islice itertools.pairwise itertools.permutations(iterable,r) itertools.product(repeat) itertools.starmap
    itertools.takewhile itertools.tee itertools.zip_longest(fillvalue)
    copy.replace(*) frozendict(*) konik.digest konik.from_base konik.percent_encode konik.to_base
    konik.is_guest_answer
    konik.started_by pathlib.Path pathlib.PosixPath pathlib.PurePath pathlib.PurePosixPath
""")

RUNNING_CODE = frozenset(
    """
    filter map itertools.accumulate itertools.compress itertools.dropwhile itertools.filterfalse itertools.groupby
    itertools.starmap itertools.takewhile
    """.split()
)
"""The functions whose iterators run code of the workflow, so that a run cannot store them."""

WRAPPING = frozenset(
    """
    enumerate iter zip itertools.batched itertools.chain itertools.chain.from_iterable itertools.islice
    itertools.pairwise itertools.tee itertools.zip_longest
    """.split()
)
"""The functions whose iterators a run can store if it can store their arguments, which they read on demand."""

PATH_METHODS = _table("""
    as_posix is_absolute is_relative_to(other) joinpath relative_to(other) with_name(name) with_stem(stem)
    with_suffix(suffix)
""")

METHODS = PATH_METHODS | _table("""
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

PATH_ATTRIBUTES = frozenset("name parent parents parts stem suffix suffixes".split())

ATTRIBUTES = PATH_ATTRIBUTES | frozenset(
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
    frozendict os.PathLike pathlib.Path pathlib.PurePath
    """.split()
)
