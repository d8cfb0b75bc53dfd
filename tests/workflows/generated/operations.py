"""Random uses of each operation and each kind of syntax, compared with a plain call.

An example's names `n`, `x`, `s` and `xs` are replaced by expressions that can have steps, raise or mutate. Each round
of `PROGRAMS` seeds has every example once.
"""

import functools
import random
import re
import textwrap

from konik.sdk.compiler import catalog
from konik.testing import Cluster, rehearse
from tests.workflows.generated import examples
from tests.workflows.generated.branches import listed
from tests.workflows.python import locally, module_of, outcome_of

PROGRAMS = 20

DEFINITIONS = """
import collections.abc, logging, types
from konik.sdk import task

@task
def echo(n: int) -> int:
    return n

class ApiError(Exception):
    def __init__(self, status: int) -> None:
        super().__init__(f"status {status}")
        self.status = status

    def __str__(self) -> str:
        return f"API {self.status}"

@task(retries=0)
def call_api(status: int) -> int:
    if status % 2:
        raise ApiError(status)
    return status

@pydantic.dataclasses.dataclass
class Checked:
    count: int

@attrs.define
class Converted:
    count: int = attrs.field(converter=lambda count: count + 1)

@dataclasses.dataclass
class Cached:
    count: int
    hits: int = dataclasses.field(default=0, init=False)

    def times(self, factor: int = 2) -> int:
        return self.count * factor

class Counts(pydantic.RootModel[list[int]]): ...

def ordered(value):
    return sorted(value) if isinstance(value, set | frozenset) else value

def twice(n):
    return 2 * n

GOLD, SILVER = Item(1), Item(1)
HANDLERS = {0: echo, 1: twice, 2: abs, 3: lambda n: -n}
BERLIN = ZoneInfo("Europe/Berlin")
"""

EXPRESSIONS = """
    Item(**{'count': n}); Item(**dict(count=n)); Order(**dict.fromkeys(['count'], n)); Tag(**{s: n})
    Point(**dict(count=n)); {n} & {1.0, 3.0}; Cached(n).times(n); [*xs, n]
    Pair(**dict(count=n)); Checked(n); Converted(1).count + n; dataclasses.replace(Cached(n), count=n)
    Counts(xs).model_dump(); (GOLD if n else SILVER) is GOLD; [GOLD, SILVER][n % 2] is not GOLD; HANDLERS[n](n)
    HANDLERS.get(n, twice)(n); [each(n) for each in HANDLERS.values()]; ApiError(n).status; str(ApiError(n))
    datetime(2026, 10, 25, 2, 30, tzinfo=BERLIN, fold=n % 2).astimezone(UTC); Color(n) is Color.RED; list(Color)[n]
    datetime(2026, 3, 29, 1, tzinfo=BERLIN) + timedelta(hours=n); deque(xs, 2) + deque(xs); deque(xs)[n]
    n + n - n * n; n / n; n // n % n; x ** 2; n << n >> n; n & n | n ^ n; (-n, +n, ~n, not n); n < n <= n; n > n >= n
    n == n != n; (n in xs, n not in xs); n and x or s; xs[n:n]; {**{n: s}, n: x}; f'{xs} {n:>{abs(n)}} {s!r}'
    {each: n for each in xs[:2]}; sorted({each % 2 for each in xs}); sorted(xs, key=lambda each: -each); (v := n) + v
    math.inf * n; Decimal('1.5') * n; logging.info('%s', n); ValueError(n).__class__.__name__; typing.cast(int, n)"""
STATEMENTS = [
    "try:\n    v = call_api(n)\nexcept ApiError as error:\n    v = error.status, str(error)\nfinally:\n    echo(n)",
    "try:\n    raise ApiError(n) from KeyError(s)\nexcept ApiError as error:\n    v = error.status, error.__cause__",
    "v = [1, 2, 3]\ndel v[n]\nv[n] += n\nv[0], *_ = xs",
    "v = list(xs)\nrandom.shuffle(v)\nv.sort()",
    "v = Item(n)\nv.count -= n\nassert n, s",
    "count: int = n\nv = 0\nwhile v < 3:\n    v += 1\n    if v == count:\n        break\n    continue\nelse:\n    pass",
    "v = 0\nfor each in xs[:3]:\n    v += each\nfor each in xs[:2]:\n    v += echo(each)",
    "match n or None:\n    case None:\n        v = 0\n    case 1 | 2 as v if n: pass\n    case v: pass",
    "match [{1: Item(n)}, *xs]:\n    case [{1: Item(3)}, *v]:\n        pass\n    case _:\n        v = 0",
    "def add(more):\n    nonlocal v\n    added = echo(more)\n    v += added\n    return v\nv = 1\nv = v + add(n) + v",
    "import math as maths\nfrom math import gcd as divisor\nv = maths.floor(x) + divisor(n, 6)",
]
OPERANDS = {
    "n": listed("n; n; n; echo(n); (n - 1); len(xs); xs.pop(); (6 // n); call_api(n)"),
    "x": listed("x; x; (-x); (x * echo(n)); (n / 4)"),
    "s": listed("s; s; s[n:]; (s + str(echo(n)))"),
    "xs": listed("xs; xs; xs[n:]; [*xs, echo(n)]"),
}
CLASSES = {
    "NoneType": "types.NoneType",
    "decimal.Decimal": "Decimal",
    "uuid.UUID": "UUID",
    "zoneinfo.ZoneInfo": "ZoneInfo",
}
PARTIAL = re.compile(r"Access\(")
"""This may raise Unsupported, for bits that a flag does not define."""


def _module(body):
    return examples.MODULE.format(body=body).replace("\n@workflow", f"{DEFINITIONS}\n@workflow")


@functools.cache
def _examples():
    """Each one assigns `v`. A step stands between making a receiver and using it, so that the run stores it."""
    scope = vars(module_of(_module(""))) | dict(zip("nxs", examples.ARGUMENTS, strict=True))
    expressions = [each for text in (*examples.FUNCTIONS.values(), EXPRESSIONS) for each in listed(text)]
    receivers = list(dict.fromkeys(each for group in examples.RECEIVERS.values() for each in group))
    for kind in (CLASSES.get(each, each.removeprefix("datetime.")) for each in sorted(catalog.TYPES)):
        some = [each for each in receivers if isinstance(eval(each, scope), eval(kind, scope))][:1]
        expressions.append(f"[isinstance(each, {kind}) for each in [{', '.join([*some, 'n or None', 'xs'])}]]")
    found = [*STATEMENTS, *(f"v = {each}" for each in expressions)]
    for title, names in examples.table("Class").items():
        for source in examples.RECEIVERS[title]:
            value = eval(source, scope)
            uses = (examples.use_of(value, each) for each in names if hasattr(value, each))
            found += (f"v = {source}\necho(0)\nv = ordered(({each})), ordered(v)" for each in uses)
    return found


def written(seed):
    """Returns the text of a module, and its examples."""
    chance, chosen = random.Random(seed), []
    for each in _examples()[seed % PROGRAMS :: PROGRAMS]:
        # The result of a draw is known only if all its operands are equal.
        operands = "$^" if "random." in each else r"(?<![%\w])(xs|n|x|s)\b"
        chosen.append(re.sub(operands, lambda name: chance.choice(OPERANDS[name[0]]), each))
    lines = []
    for each in chosen:
        lines += ["xs = [n, 1, 2]", "try:", textwrap.indent(each, "    "), "    found.append(repr((v, xs)))"]
        lines += ["except BaseException as raised:", "    found.append(f'{type(raised).__name__} {xs}')"]
    return _module(textwrap.indent("\n".join(lines), "    ")), chosen


def difference(seed):
    (text, chosen), chance = written(seed), random.Random(seed)
    flow = module_of(text).listed
    cluster = Cluster(flow, retries=False)
    drawn = (
        chance.randint(0, 6),
        chance.choice([0.0, -1.5, 0.25, 1e3]),
        chance.choice(["", "12", " Ada é", "2024-02-29"]),
    )
    for arguments in (examples.ARGUMENTS, drawn):
        cluster.calls.clear()
        found = outcome_of(cluster.start(flow, *arguments))
        with rehearse(retries=False) as local:
            expected = locally(flow, *arguments)
        if isinstance(found, str):
            return f"seed {seed}, {arguments}: {found}"
        wrong = [each for each in zip(chosen, found, expected, strict=True) if each[1] != each[2]]
        is_reported = all(got.startswith("Unsupported") and PARTIAL.search(example) for example, got, _ in wrong)
        if not is_reported or (not wrong and cluster.calls != local.calls):
            return f"seed {seed}, {arguments}: {wrong or (cluster.calls, local.calls)}"
    return None
