"""Each option of a record library gives Python's result, or the compiler refuses the operations that it changes."""
# ruff: noqa: E501  A row of a table is easier to read on one line.

import dataclasses
import decimal
import inspect
import json
import operator
import re
import textwrap
from typing import Annotated

import annotated_types
import attr
import attrs
import msgspec
import pydantic
import pytest

from konik.sdk import WorkflowSyntaxError
from konik.sdk.compiler.checks import class_options
from konik.sdk.compiler.checks.class_options import OPTIONS, options_in
from konik.sdk.values.annotations import PORTABLE, unportable_constraints
from konik.testing import Cluster
from tests.workflows.python import both_outcomes, module_of, outcomes_for_each

pytestmark = pytest.mark.slow

PRELUDE = """
import copy, dataclasses, enum, functools, re
from dataclasses import InitVar, dataclass, field
from datetime import date, timedelta
from decimal import Decimal
from typing import *
from uuid import UUID, uuid4
import annotated_types, attr, attrs, msgspec, pydantic
from pydantic import BaseModel, ConfigDict, Field
from typing_extensions import TypedDict
from konik.sdk import task, workflow
"""

# What a workflow does with `x` and `y`, two instances of a class `K` that has the fields `a: str` and `b: int`.
OPERATIONS = {
    "read": ["return [x.a, x.b]"],
    "print": ["return repr(x)", "return f'{x} {[y]}'", "return '%s' % [x] + '{}'.format(y)", "raise ValueError(x)"],
    "equal": ["return [x == y, x != y, x == z]", "return x in [y]", "return [y, z].count(x)", "return (x,) == (y,)"],
    "order": ["return [x < y, y <= x, z > x]", "return [each.a for each in sorted([y, z, x])]", "return max(x, y).a"],
    "hash": ["return len({x, y, z})", "return {x: 1}.get(y)", "return y in set([x])", "return {x: 1}[y]"],
    "build": ["made = K(a=x.a, b=x.b + 1)\nreturn [made.a, made.b]", "made = K(a=x.a)\nreturn [made.a, made.b]"],
    "replace": [
        "made = REPLACE(x, a='New')\nreturn [made.a, made.b]",
        "made = REPLACE(x, b=7)\nreturn [made.a, made.b]",
    ],
    "assign": ["x.a = 'New'\nreturn [x.a, x.b]"],
    "copy": ["made = copy.copy(x)\nreturn [made.a, made.b]", "made = copy.deepcopy([x])[0]\nreturn [made.a, made.b]"],
    "dump": ["return repr(Holder(it=x).model_dump())", "return Holder(it=x).model_dump_json()"],
}
COMPARE = "equal order hash"
FIELDS = "\n  a: str\n  b: int = 0"


def data(options="", a="", b="= 0", body="", base="", decorator="dataclass"):
    return f"@{decorator}({options})\nclass K{base}:\n  a: str {a}\n  b: int {b}\n" + textwrap.indent(body, "  ")


def attrs_class(options="", a="", b="= 0", body="", base=""):
    return data(options, a, b, body, base, "attrs.define")


def model(options="", a="str", b="int = 0", body=""):
    return f"class K(BaseModel):\n  model_config = ConfigDict({options})\n  a: {a}\n  b: {b}\n" + textwrap.indent(
        body, "  "
    )


BASE = "@dataclass(order=True, frozen=True)\nclass Base:\n  a: str\n"
ATTRS_BASE = "@attrs.frozen(order=True)\nclass Base:\n  a: str\n"
DOUBLES = "def __post_init__(self):\n  self.b += len(self.a)"
UPPER = (
    "class Upper:\n  def __set__(self, it, value): it._a = value.upper()\n  def __get__(self, it, kind): return it._a\n"
)
LOWERS = "@pydantic.field_serializer('a')\ndef lower(self, a): return a.lower()"
SIZE = "@pydantic.computed_field\n@property\ndef size(self) -> int: return "

# Each class, and the operations that the compiler refuses for it. All others give Python's result.
CLASSES = {
    "dataclass": (data("order=True, slots=True, kw_only=True, match_args=False"), ""),
    "frozen dataclass": (data("order=True, frozen=True"), "assign"),
    "hidden fields": (data("frozen=True", b="= field(default=0, repr=False, compare=False)"), "assign"),
    "field outside the hash": (data("frozen=True", a="= field(hash=False)"), "assign"),
    "field only in the hash": (data("frozen=True", a="= field(hash=True, compare=False)"), "hash assign"),
    "hash of the object": (data("frozen=True", body="__hash__ = object.__hash__"), "hash assign"),
    "no hash": (data("eq=False", body="__hash__ = None"), "hash"),
    "borrowed eq": (data(body="__eq__ = object.__eq__"), COMPARE),
    "borrowed str": (data(body="__str__ = object.__str__"), "print"),
    "nested class": ("class Outer:\n" + textwrap.indent(data(), "  ") + "\nK = Outer.K", ""),
    "local class": ("def make():\n" + textwrap.indent(data(), "  ") + "\n  return K\nK = make()", ""),
    "inherited eq": (BASE + data("eq=False, frozen=True", base="(Base)"), f"{COMPARE} assign"),
    "inherited order": (BASE + data("frozen=True", base="(Base)"), "order assign"),
    "subclass without decorator": (BASE.replace("a: str", FIELDS[3:]) + "class K(Base): ...", "assign"),
    "hook that is never called": (f"@dataclass\nclass Base:{FIELDS}\nclass K(Base):\n  " + DOUBLES.replace("\n", "\n  "), "build replace"),
    "post init": (data(body=DOUBLES), ""),
    "own init beside the hook": (data(body=f"def __init__(self, a, b=0): self.a, self.b = a, b\n{DOUBLES}"), "replace"),
    "init var": (data(body="by: InitVar[int] = 2\ndef __post_init__(self, by): self.b *= by"), "build replace"),
    "own setattr": (data(body="def __setattr__(self, name, value): self.__dict__[name] = value * 1"), "build replace assign"),
    "descriptor": (UPPER + data() + "\nK.a = Upper()", "build replace assign"),
    "metaclass": (
        "class Meta(type):\n  def __call__(cls, a, b=0): return super().__call__(a.upper(), b)\n" + data(base="(metaclass=Meta)"),
        "build replace",
    ),
    "own state": (data(body="def __getstate__(self): return {'a': '', 'b': 0}"), "copy"),
    "serializer in a dataclass": (data().replace("a: str", "a: Annotated[str, pydantic.PlainSerializer(str.lower)]"), "dump"),
    "attrs": (attrs_class("order=True, kw_only=True, str=True"), ""),
    "frozen attrs": (attrs_class("order=True, frozen=True, cache_hash=True"), "assign"),
    "repr function": (attrs_class(a="= attrs.field(repr=lambda a: '*' * len(a))", b="= attrs.field(default=0, repr=hex)"), ""),
    "repr function with a pattern": (attrs_class(a="= attrs.field(repr=lambda a: re.sub('.', '*', a))"), "print"),
    "no repr": (attrs_class("repr=False"), "print"),
    "inherited repr": (ATTRS_BASE + attrs_class("repr=False, order=True", base="(Base)"), "assign"),
    "local attrs": ("def make():\n  class In:\n" + textwrap.indent(attrs_class(), "    ") + "\n  return In.K\nK = make()", ""),
    "eq key": (attrs_class("frozen=True, order=True", a="= attrs.field(eq=str.lower)"), f"{COMPARE} assign"),
    "order key": (attrs_class("order=True", a="= attrs.field(order=str.lower)"), "order"),
    "field outside the order": (attrs_class("order=True", a="= attrs.field(order=False)"), "order"),
    "field outside eq": (attrs_class("order=True, frozen=True", a="= attrs.field(eq=False)"), "assign"),
    "inherited attrs eq": (ATTRS_BASE + attrs_class("eq=False", base="(Base)"), f"{COMPARE} assign"),
    "frozen without hash": (attrs_class("frozen=True, unsafe_hash=False"), "hash assign"),
    "converter beside the hook": (
        attrs_class(a="= attrs.field(converter=str.upper)", body="def __attrs_post_init__(self): pass"),
        "build replace assign",
    ),
    "struct": (f"class K(msgspec.Struct, frozen=True, order=True, tag=True, omit_defaults=True):{FIELDS}", "assign"),
    "struct without defaults in its repr": (f"class K(msgspec.Struct, frozen=True, order=True, repr_omit_defaults=True):{FIELDS}", "print assign"),
    "named tuple": (f"class K(NamedTuple):{FIELDS}", "assign"),
    "model": (model("strict=True, from_attributes=True, extra='forbid', title='k'"), ""),
    "frozen model": (model("frozen=True", b="int = Field(0, repr=False)"), "assign"),
    "default of another class": (model(b="float = 0"), ""),
    "default outside its constraint": (model(b="int = Field(default_factory=lambda: len(''), gt=0)"), ""),
    "validated default": (model(b="int = Field('3', validate_default=True)"), ""),
    "computed field": (model(body=SIZE + "len(self.a)"), "dump"),
    "computed field with a pattern": (model(body=SIZE + "len(re.findall('a', self.a))"), "print dump"),
    "private attribute": (model(body="_id: int = pydantic.PrivateAttr(default_factory=lambda: len(str(uuid4())))"), f"{COMPARE} build"),
    "own repr arguments": (model(body="def __repr_args__(self): return [('b', self.b)]"), "print"),
    "revalidation": (model("revalidate_instances='always'"), ""),
    "pydantic dataclass": (data(b="= Field(0, repr=False)", decorator="pydantic.dataclasses.dataclass"), "replace"),
    "serializer of a pydantic dataclass": (data(body=LOWERS, decorator="pydantic.dataclasses.dataclass"), "dump replace"),
    "excluded from a pydantic dataclass": (data(b="= Field(0, exclude=True)", decorator="pydantic.dataclasses.dataclass"), "dump replace"),
    "hook of a pydantic dataclass": (data(body=DOUBLES, decorator="pydantic.dataclasses.dataclass"), "build replace"),
}  # fmt: skip


def workflow_of(classes, body, parameters):
    return f"{PRELUDE}\n{classes}\n@workflow\ndef flow({parameters}) -> Any:\n{textwrap.indent(body, '  ')}\n"


def spelled(body, source):
    """The statements in the words of the class's library. None if a model cannot store the class."""
    library = next((each for each in REPLACE if each in source), "")
    if "Holder" in body and library in ("attrs.", "msgspec"):
        return None
    return re.sub(r"REPLACE\(x, (.*)\)", REPLACE[library], body)


REPLACE = {
    "attrs.": r"attrs.evolve(x, \1)",
    "msgspec": r"msgspec.structs.replace(x, \1)",
    "NamedTuple": r"x._replace(\1)",
    "BaseModel": r"x.model_copy(update=dict(\1))",
    "": r"dataclasses.replace(x, \1)",
}
PARAMETERS, ARGUMENTS = "x: K, y: K, z: K, number: int", "K(a='B', b=1), K(a='b', b=1), K(a='B', b=2), {}"


def with_holder(source, bodies):
    return source + ("\nclass Holder(BaseModel):\n  it: K" if any("Holder" in each for each in bodies) else "")


def check(name, spellings):
    source, refused = CLASSES[name]
    accepted = []
    for operation, bodies in OPERATIONS.items():
        for body in filter(None, (spelled(each, source) for each in bodies[spellings])):
            if operation not in refused.split():
                accepted.append(body)
                continue
            with pytest.raises(WorkflowSyntaxError) as refusal:
                module_of(workflow_of(with_holder(source, [body]), body, PARAMETERS)).flow.compile()
            assert refusal.value.text.strip() in body or operation == "build", body
    chosen = "".join(f"if number == {index}:\n{textwrap.indent(each, '  ')}\n" for index, each in enumerate(accepted))
    text = workflow_of(with_holder(source, accepted), chosen, PARAMETERS)
    outcomes = outcomes_for_each(text, map(ARGUMENTS.format, range(len(accepted))))
    different = {
        body: (found, expected) for body, (found, expected) in zip(accepted, outcomes, strict=True) if found != expected
    }
    assert different == {}


@pytest.mark.parametrize(
    "name", ["eq key", "repr function", "nested class", "inherited eq", "computed field", "own state"]
)
def test_an_option_is_followed_or_only_its_operations_are_refused(name):
    check(name, slice(1))


@pytest.mark.sampled(8)
@pytest.mark.parametrize("name", CLASSES)
def test_every_spelling_of_every_operation_gives_pythons_result_or_is_refused(name):
    check(name, slice(None))


JOB = "@dataclass(frozen=True)\nclass Job:\n  n: int\n  log: list[int] = field(init=False, default_factory=list)\n  tries: int = field(init=False, default=0)"
TOTAL = "@dataclass\nclass Sum:\n  n: int\n  twice: int = field(init=False)\n  def __post_init__(self): self.twice = 2 * self.n"
UNSET = "@dataclass\nclass Job:\n  n: int\n  log: int = field(init=False)"
ALIASED = "class In(BaseModel):\n  n: int = Field(1, validation_alias=pydantic.AliasChoices('count', 'size'))\nclass Out(BaseModel):\n  it: In"
AGAIN = "class In(BaseModel, revalidate_instances='{}'):\n  n: int\nclass Sub(In):\n  m: int = 0\nclass Out(BaseModel):\n  it: In"
COLOUR = "class Colour(str, enum.Enum):\n  RED = 'red'\n"
META = "class Meta(enum.EnumType):\n  {}\nclass Colour(enum.Enum, metaclass=Meta):\n  RED = 'red'"
FEE = """
@pydantic.dataclasses.dataclass(frozen=True)
class Fee:
  cents: int
  note: str = 'none'
  @pydantic.field_validator('cents')
  @classmethod
  def raised(cls, cents):
    assert cents >= 0
    return cents + 1
  @pydantic.field_validator('note')
  @classmethod
  def shouted(cls, note): return note.upper()
  @pydantic.model_validator(mode='after')
  def limited(self):
    if self.cents > 100: raise ValueError('too much')
    return self
@task
def collect(fee: Fee) -> str: return repr(fee)
"""

# Classes, and a workflow over `n = 3` and `text = "Red"` that gives Python's result.
FOLLOWED = [
    (JOB, "one = Job(n)\none.log.append(1)\nreturn repr([one, dataclasses.replace(one, n=2)])"),
    ("@attrs.define\nclass Job:\n  n: int\n  log: list = attrs.field(init=False, factory=list)", "one = Job(n)\none.log.append(1)\nreturn repr(attrs.evolve(one))"),
    (CLASSES["eq key"][0] + "\n@dataclass\nclass Cart:\n  items: list[K]\n  def add(self, item): self.items.append(item)", "cart, table = Cart([]), {}\ncart.add(K(text))\ntable.update((each.a, each) for each in cart.items)\nreturn list(table)"),
    (attrs_class("repr=False", body="def __str__(self): return self.a"), "return f'{K(text)}'"),
    (CLASSES["repr function with a pattern"][0] + "\nimport logging", "logging.info('%s', K(text))\nreturn n"),
    (TOTAL, "return repr(dataclasses.replace(Sum(n), n=5))"),
    (UNSET, "job = Job(n)\njob.log = 2\nreturn repr(job)"),
    (ALIASED, "return [In(count=n).n, In(size=n).n, Out(it=In(size=n)).it.n]"),
    (AGAIN.format("always"), "one = In(n=n)\nout = Out(it=one)\none.n = 9\nreturn repr([out, Out(it=Sub(n=n))])"),
    (AGAIN.format("subclass-instances"), "one = In(n=n)\nreturn repr([Out(it=one).it is one, Out(it=Sub(n=n))])"),
    (AGAIN.format("always"), "one = In(n=n)\none.n = text\nreturn repr(Out(it=one))"),
    ("class M(BaseModel):\n  n: int\n  id: str = Field(default_factory=uuid4)", "return type(M(n=n).id).__name__"),
    ("class M(BaseModel):\n  n: int\n  pair: Any = (1, Decimal(2))\n  day: date = '2026-01-01'\n  tags: list[str] = ()", "return repr(M(n=n))"),
    (COLOUR + "class M(BaseModel, use_enum_values=True):\n  n: int\n  colour: Colour = Colour.RED", "return repr([M(n=n), M(n=n, colour=Colour.RED)])"),
    ("class M(BaseModel):\n  price: float = 0\nFREE = M()", "return repr([FREE, n])"),
    ("class M(BaseModel):\n  one: list\n  two: dict\n  three: list[Any]\n  four: set", "a, b, c = [n], {}, {n}\nm = M(one=a, two=b, three=a, four=c)\nreturn [m.one is a, m.two is b, m.three is a, m.four is c]"),
    ("class M(BaseModel):\n  it: Any", "pair = M(it=[(n,), {n}, {'a': M(it=None)}])\nreturn repr([pair.model_dump(), pair.model_dump(exclude_none=True)])"),
    (COLOUR + "  __str__ = str.__str__", "colour = Colour(text.lower())\nreturn f'{colour} {colour!r} {colour:>6} {[colour]}'"),
    ("class Level(enum.IntEnum):\n  HIGH = 3\n  __str__ = enum.Enum.__str__", "return f'{Level(n)!s} {Level(n)} {Level(n):03}'"),
    (META.format("def __contains__(cls, item): return item.lower() == cls.RED.value"), "return [text in Colour, 'x' not in Colour]"),
    (FEE, "fee = Fee(n, text)\nreturn [fee.cents, collect(fee), repr(Fee(n))]"),
    (FEE, "fee = Fee(-n)\nreturn collect(fee)"),
    (FEE, "try:\n  fee = Fee(n * 99)\nexcept ValueError:\n  return 'invalid'\nreturn fee.cents"),
]  # fmt: skip

# Classes, a workflow, and a part of its refusal.
REFUSED = [
    (JOB, "return dataclasses.replace(Job(n), tries=n).n", "`init` of Job.tries"),
    ("@attrs.define\nclass Job:\n  _n: int", "return attrs.evolve(Job(n), n=2)._n", "`alias` of Job._n"),
    ("import abc\n@dataclass\nclass Base(abc.ABC):\n  n: int\n  @abc.abstractmethod\n  def run(self): ...", "return Base(n).n", "the abstract methods of Base"),
    ("class Level(enum.IntEnum):\n  HIGH = 3", "return isinstance(Level(n), enum.IntEnum)", "cannot test for IntEnum"),
    ("class S(msgspec.Struct):\n  n: int", "return isinstance(S(n), msgspec.Struct)", "cannot test for Struct"),
    ("class M(BaseModel):\n  n: int", "return isinstance(M(n=n), BaseModel)", "cannot test for BaseModel"),
    ("class Ids(pydantic.RootModel[list[int]]): ...", "return isinstance(Ids([n]), pydantic.RootModel)", "cannot test for RootModel"),
    (UNSET, "return Job(n).log", "nothing assigns Job.log"),
    (ALIASED, "return In(n=n).n", "no argument 'n'. It takes count, size"),
    (ALIASED, "return In(count=n, size=n).n", "under two of its names"),
    ("@dataclass\nclass Row:\n  n: int\nclass In(BaseModel, from_attributes=True):\n  n: int\nclass Out(BaseModel):\n  it: In", "return Out(it=Row(n)).it.n", "from the attributes of a Row"),
    ("T = TypeVar('T')\nclass Page(BaseModel, Generic[T]):\n  it: T", "return Page[int](it=n) == Page(it=n)", "ignoring the type arguments"),
    ("class In(NamedTuple):\n  n: Annotated[int, Field(gt=5)]\nclass Out(BaseModel):\n  it: In", "return Out(it=In(n)).it.n", "constraint gt inside Out.it"),
    ("class In(TypedDict):\n  n: Annotated[int, Field(multiple_of=2)]\nclass Out(BaseModel):\n  it: In", "return Out(it={'n': n}).it", "constraint multiple_of inside"),
    ("Even = NewType('Even', Annotated[int, Field(multiple_of=2)])\nclass M(BaseModel):\n  n: Even", "return M(n=n).n", "constraint multiple_of inside"),
    ("class M(BaseModel, ser_json_timedelta='float'):\n  it: Any", "return M(it=timedelta(n)).model_dump_json()", "`ser_json_timedelta` of M"),
    ("@dataclass\nclass Row:\n  n: int\n  label = ''\n  def __post_init__(self): self.label = re.escape('a')\n@task\ndef load() -> Row: return Row(1)", "return load().label", "Row.label is not a field"),
    (META.format("def __getitem__(cls, name): return super().__getitem__(name.upper())"), "return Colour[text].value", "Meta has its own __getitem__"),
    (META.format("def __call__(cls, value='red'): return cls.RED"), "return Colour(text).value", "Meta has its own __call__"),
    (FEE.replace("note.upper()", "re.escape(note)"), "fee = Fee(n, text)\nreturn collect(fee)", "directly as the argument of a @task"),
]  # fmt: skip


@pytest.mark.parametrize(("classes", "body"), FOLLOWED, ids=[body for _, body in FOLLOWED])
def test_an_option_is_followed(classes, body):
    found, expected = both_outcomes(workflow_of(classes, body, "n: int, text: str"), "3, 'Red'")
    assert found == expected and expected[0] not in ("NameError", "TypeError")


@pytest.mark.parametrize(("classes", "body", "reason"), REFUSED, ids=[reason for *_, reason in REFUSED])
def test_an_option_is_refused_at_the_line_that_it_would_change(classes, body, reason):
    with pytest.raises(WorkflowSyntaxError) as refusal:
        module_of(workflow_of(classes, body, "n: int, text: str")).flow.compile()
    assert reason in refusal.value.msg and refusal.value.text.strip() in body


@pytest.mark.parametrize(
    ("classes", "body"),
    [
        (
            CLASSES["eq key"][0] + "\ndef same(one, other): return one == other",
            "return same(*[K(text), K('red'), 0][:2])",
        ),
        (data(body="def __floor__(self): return self.b") + "\nimport math", "return math.floor(K(text, n))"),
        (ALIASED.replace("pydantic.AliasChoices('count', 'size')", "'count'"), "return Out(it={'n': n}).it.n"),
    ],
)
def test_a_run_refuses_what_the_annotations_leave_open(classes, body):
    assert both_outcomes(workflow_of(classes, body, "n: int, text: str"), "3, 'Red'")[0][0] == "Unsupported"


def test_a_workflow_returns_an_object_that_its_validators_have_changed_once():
    module = module_of(workflow_of(FEE, "return Fee(n)", "n: int").replace("-> Any", "-> Fee"))
    assert Cluster(module.flow).start(module.flow, 3).result.cents == 4


@pytest.mark.parametrize("name", ["eq key", "repr function", "nested class", "computed field", "revalidation"])
def test_an_option_that_the_workflow_does_not_meet_leaves_no_trace_in_its_module(name):
    flow = module_of(
        workflow_of(CLASSES[name][0], "return f'{x.a}' if x.b == y.b else sorted([x.a, z.a])", PARAMETERS)
    ).flow
    (entry,) = json.loads(flow.compile().module)["classes"].values()
    assert not entry.keys() & {"methods", "unsupported", "revalidate"}


# The tables are complete


@attrs.define
class Sample:
    n: int


class SampleStruct(msgspec.Struct): ...


class SampleModel(pydantic.BaseModel): ...


def parameters(*functions):
    return {name for each in functions for name in inspect.signature(each).parameters} - {"cls", "maybe_cls"}


LIBRARY_OPTIONS = {
    "dataclass": parameters(dataclasses.dataclass),
    "dataclass field": parameters(dataclasses.field) | options_in(dataclasses.field()).keys(),
    "attrs": parameters(attr.s, attrs.define),
    "attrs field": parameters(attr.ib, attrs.field) - {"factory", "cmp"} | options_in(attrs.fields(Sample).n).keys(),
    "msgspec": options_in(SampleStruct.__struct_config__).keys(),
    "pydantic": pydantic.ConfigDict.__annotations__.keys(),
    "pydantic field": options_in(pydantic.Field()).keys(),
    "pydantic decorator": options_in(SampleModel.__pydantic_decorators__).keys(),
}
"""attrs turns `factory` and `cmp` into other options."""


@pytest.mark.parametrize("table", OPTIONS)
def test_every_option_of_a_library_is_classified(table):
    assert len(LIBRARY_OPTIONS[table]) > 5
    assert LIBRARY_OPTIONS[table] - OPTIONS[table].keys() == set(), "Add them to OPTIONS in class_options.py"


def test_an_option_that_is_not_classified_is_refused_for_every_operation(monkeypatch):
    monkeypatch.delitem(OPTIONS["pydantic"], "title")
    with pytest.raises(WorkflowSyntaxError, match="do not support the option `title` of K"):
        module_of(workflow_of(model("title='k'"), "return x == y", PARAMETERS)).flow.compile()


def test_every_constraint_of_a_pydantic_field_is_checked_by_runs_or_counts_as_a_validator():
    samples = {"pattern": "a", "union_mode": "left_to_right"}
    constraints = parameters(pydantic.Field) - OPTIONS["pydantic field"].keys() - {"extra", *PORTABLE}
    assert len(constraints) > 5
    for name in constraints:
        assert list(unportable_constraints(Annotated[int, pydantic.Field(**{name: samples.get(name, 1)})])), name


class Grouped(annotated_types.GroupedMetadata):
    def __iter__(self):
        yield annotated_types.MultipleOf(2)


@pytest.mark.parametrize(
    "note",
    [
        annotated_types.Timezone(None),
        annotated_types.Predicate(bool),
        Grouped(),
        pydantic.FailFast(),
        pydantic.SkipValidation(),
    ],
    ids=lambda note: type(note).__name__,
)
def test_other_metadata_that_pydantic_reads_counts_as_a_validator(note):
    assert list(unportable_constraints(Annotated[int, note]))


def test_every_special_method_of_pythons_own_classes_and_of_models_is_classified():
    owners = [int, float, bytes, list, dict, set, decimal.Decimal, type(iter([])), pydantic.BaseModel]
    methods = {
        name
        for owner in owners
        for name in dir(owner)
        if name[:2] == "__" and inspect.isroutine(getattr(owner, name, None))
    }
    methods |= {name for name in dir(operator) if name[:2] == "__" and callable(getattr(operator, name))}
    known = {*class_options.OPERATORS, *class_options.FURTHER_OPERATORS, *class_options.SPECIAL_METHODS}
    assert methods - known - {"__concat__", "__iconcat__", "__inv__", "__not__"} == set()  # Only `operator` has these.
