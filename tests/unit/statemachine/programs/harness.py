"""Runs the same source in CPython and in the evaluator, and describes both outcomes in one form."""

import collections
import dataclasses
import datetime
import decimal
import enum
import functools
import inspect
import json
import pathlib
import sys
import uuid
import warnings
from contextlib import contextmanager

from konik.sdk.compiler.translation.zones import with_zones
from konik.sdk.resources.modules import LANGUAGE
from konik.statemachine.programs.errors import Error
from konik.statemachine.programs.meter import STACK_MAX, Meter
from konik.statemachine.programs.module import link_module
from konik.statemachine.programs.objects import HeapObject, loaded
from konik.statemachine.programs.storage.heap import UNBOUND, UNREAD, Heap
from konik.statemachine.programs.values import paths
from konik.statemachine.programs.values.classes import EnumMember, UserClass
from konik.statemachine.programs.values.kinds import BuiltInClass, Deque, Expired, List, Record, Sequence, Uuid
from konik.statemachine.programs.values.mappings import AnySet, Dict, DictView
from tests.earlier_versions import with_language
from tests.unit.statemachine.programs.lowering import lower
from tests.unit.statemachine.programs.memory import Run
from tests.unit.statemachine.programs.samples import CLASSES, NAMES, RECORDS

MODULE_TEXT = with_language(with_zones(json.dumps({"classes": CLASSES}), ["Europe/Berlin", "UTC"]), LANGUAGE)
MODULE = link_module(MODULE_TEXT)
OBSERVED = ("a", "b", "c", "r")


@dataclasses.dataclass
class Outcome:
    names: dict
    classes: tuple = ()
    text: str = ""


@functools.cache
def linked(source):
    return MODULE.statements(json.dumps(lower(source)))


class PythonRun(Run):
    """A run whose programs are given as Python source."""

    def __init__(self, module=MODULE):
        super().__init__(module)

    def step(self, *sources, **options):
        return self.session(*(linked(each) if self.module is MODULE else lower(each) for each in sources), **options)

    def __getitem__(self, name):
        meter = Meter(10**9)
        value = Heap(self.host, meter, self.module.definitions.codec).read_name(0, name)
        if value is UNBOUND or value is UNREAD:
            raise KeyError(name)
        return to_python(meter, value)


def to_python(meter, value):
    def of(item):
        return to_python(meter, loaded(item))

    if isinstance(value, Deque):
        return collections.deque(map(of, value.all()), value.maxlen)
    if isinstance(value, Sequence):
        return (list if type(value) is List else tuple)(map(of, value.all()))
    if isinstance(value, AnySet):
        return (set if value.python_name == "set" else frozenset)(map(of, value.keys(meter)))
    if isinstance(value, Dict):
        items = {of(key): of(item) for key, item in value.pairs(meter)}
        kinds = {"dict": dict, "frozendict": frozendict, "Counter": collections.Counter}
        return kinds.get(value.python_name, functools.partial(collections.defaultdict, None))(items)
    if isinstance(value, DictView):
        return getattr(of(value.table), value.part)()
    if isinstance(value, Record):
        fields = {name: of(item) for name, item in value.fields.items()}
        if value.cls.name not in NAMES:
            return tuple(fields.values())
        return getattr(NAMES[value.cls.name], "model_construct", NAMES[value.cls.name])(**fields)
    if isinstance(value, EnumMember):
        return NAMES[value.cls.name](value.value)
    if isinstance(value, Uuid):
        return uuid.UUID(int=value.number)
    if paths.is_path(value):
        return getattr(pathlib, value.name.removeprefix(paths.PREFIX))(json.loads(loaded(value.text)))
    if isinstance(value, Error):
        return type(value.classes[0], (Exception,), {})(*map(of, value.arguments))
    if isinstance(value, BuiltInClass | UserClass):
        return type(value.name, (), {})
    return iter(()) if isinstance(value, HeapObject | Expired) else value


def described(value):
    """Returns a form that is equal for two values exactly if they have the same classes and contents."""
    if isinstance(value, datetime.datetime | datetime.time):
        return repr(value), value.utcoffset()
    if type(value).__name__ == "Day":  # From Python 3.12 on, `monthrange` gives an IntEnum.
        return repr(int(value))
    if isinstance(value, enum.Enum | str | bytes | range | datetime.date | decimal.Decimal):
        return repr(value)
    if type(value).__name__ == "_PathParents":
        return described(tuple(value))
    if isinstance(value, collections.deque):
        return "deque", value.maxlen, [described(item) for item in value]
    if isinstance(value, type):
        return "class", value.__name__
    if hasattr(value, "__next__") or callable(value):
        return "iterator"
    name = type(value).__name__.replace("IsoCalendarDate", "tuple")
    if type(value) in RECORDS:
        return name, [described(getattr(value, field)) for field in RECORDS[type(value)][1]]
    if isinstance(value, set | frozenset):
        return name, sorted((described(item) for item in value), key=repr)
    if isinstance(value, Exception):
        return name, described(value.args)
    if hasattr(value, "__iter__"):
        items = value.items() if isinstance(value, dict | frozendict) else value
        return name, [described(item) for item in items]
    return repr(value)


def in_python(*sources):
    names, error = dict(NAMES), None
    with warnings.catch_warnings(), decimal.localcontext(decimal.DefaultContext):
        warnings.simplefilter("ignore")
        try:
            exec("\n".join(sources), names)
        except Exception as raised:
            error = raised
    observed = {name: described(names[name]) for name in OBSERVED if name in names}
    if error is None:
        return Outcome(observed)
    return Outcome(observed, tuple(each.__name__ for each in type(error).__mro__[:-1]), str(error))


def in_evaluator(*sources, stored):
    """With `stored`, each source runs in a session of its own, so its values come from the heap."""
    run, outcome = PythonRun(), 0
    for group in [[source] for source in sources] if stored else [sources]:
        if (outcome := run.step(*group)) != 0:
            break
    observed = {}
    for name in OBSERVED:
        try:
            observed[name] = described(run[name])
        except KeyError:
            continue
    return Outcome(observed) if outcome == 0 else Outcome(observed, tuple(outcome.classes), outcome.text)


@contextmanager
def only_the_promised_stack():
    before = sys.getrecursionlimit()
    sys.setrecursionlimit(len(inspect.stack(0)) + STACK_MAX + 50)
    try:
        yield
    finally:
        sys.setrecursionlimit(before)
