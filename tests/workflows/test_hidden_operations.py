"""An operation that a run lacks is refused also if a variable or a helper hides its operand. Its neighbours run."""

import pytest

from konik.sdk import WorkflowSyntaxError
from konik.testing import Cluster
from tests.workflows.python import module_of, outcome_of, same_as_python

SOURCE = """
import json, operator
from datetime import datetime
from functools import reduce
from typing import Any, NamedTuple
from pydantic import BaseModel
from konik.sdk import parallel, task, workflow

FORMATS = ["%Y", "%Y %C"]

class Flags(BaseModel):
    linked: bool = False
    def __setattr__(self, name, value): super().__setattr__(name.lower(), value)

class Member(BaseModel):
    flags: Flags
    name: str = ""

class Counts(NamedTuple):
    new: int
    old: int
    def __add__(self, other): return Counts(self.new + other.new, self.old + other.old)
    def __radd__(self, other): return self
    def __lt__(self, other): return self.old < other.old
    def __bool__(self): return False

class Short(NamedTuple):
    new: int
    def __add__(self, other): return self
    def __len__(self): return 0

def parse(text, format): return datetime.strptime(text, format)

def parse_ordinal(text):
    format = "%Y %C"
    return datetime.strptime(text, format)

def encode(text, encoding):
    return text.encode(encoding) if encoding else b""

def link(member): member.flags.linked = True

def link_all(members):
    for member in members:
        flags = member.flags
        flags.linked = True

def total(table):
    for name, row in table.items():
        row += row

def hide(value) -> Any: return value

@task
def member() -> Member: return Member(flags=Flags())
@task
def members() -> list[Member]: return [Member(flags=Flags())]
@task
def counts() -> Counts: return Counts(1, 2)
@task
def table() -> dict[str, Counts]: return {"a": Counts(1, 2)}

@workflow
def flow(text: str) -> Any:
    """


def flow_of(body):
    return module_of(SOURCE + body.replace("\n", "\n    ")).flow


@pytest.mark.parametrize(
    ("body", "problem"),
    [
        ("format = '%Y %C'\ncounts()\ndatetime.strptime(text, format)", "directive %C"),
        ("format = '%Y %C'\nfor _ in parallel([1]):\n    counts()\n    datetime.strptime(text, format)", "%C"),
        ("format = '%Y'\nformat = '%Y %C'\ndatetime.strptime(text, format)", "directive %C"),
        ("for format in ('%Y', '%Y %C'):\n    datetime.strptime(text, format)", "directive %C"),
        ("[datetime.strptime(text, format) for format in FORMATS]", "directive %C"),
        ("parse(text, '%Y %C')", "directive %C"),
        ("parse_ordinal(text)", "directive %C"),
        ("format = '%-y'\nparse(text, '%Y').strftime(format)", "directive %-y"),
        ("spec = 'n'\nreturn f'{len(text):{spec}}'", "no locale"),
        ("template = '%c'\nreturn template % text", "no format %c"),
        ("encoding = 'utf-16'\nreturn text.encode(encoding=encoding)", "utf-16"),
        ("it = member()\nit.flags.linked = True", "__setattr__ of Flags"),
        ("link(member())", "__setattr__ of Flags"),
        ("link_all(members())", "__setattr__ of Flags"),
        ("it = [1]\nit = table()\nreturn it[text] < it[text]", "__lt__ of Counts"),
        ("it = 1\nit = table()\nreturn sum(it.values())", "__add__ .*of Counts"),
    ],
)
def test_it_is_refused(body, problem):
    with pytest.raises(WorkflowSyntaxError, match=problem):
        flow_of(body).compile()


@pytest.mark.parametrize(
    "body",
    [
        "format = '%C'\nif text:\n    format = '%Y'\nreturn str(datetime.strptime(text, format))",
        "format = '%C'\nformat = '%Y'\nreturn str(datetime.strptime(text, format))",
        "return encode(text, '')",
        "it = member()\nit.name = text\nreturn it.flags.linked",
        "it = counts()\nit = it.new\nreturn it + it",
        "it = [counts()]\nit = [len(text)]\nreturn [it[0] + 1, sum(it), max(it, key=lambda n: -n), [-n for n in it]]",
        "it = counts()\nfor it in [1]:\n    pass\nreturn it + it",
        "it = [1]\nit = table()\nreturn [any(n is None for n in row) for _, row in it.items()]",
        "it = counts()\nnew, old = it\nreturn [new, old, *it, len(it), it[0], 2 in it, sum(it), '%d %d' % it]",
        "return [json.dumps(hide(counts())), list(reversed(hide(counts())))]",
    ],
)
def test_its_neighbour_gives_the_result_of_python(body):
    same_as_python(flow_of(body), "2027")


@pytest.mark.parametrize(
    "body",
    [
        "it = [counts()]\nit = {'a': sum(it, Counts(0, 0))}\nreturn str(it)",
        "it = [counts()]\nit = sum(it)\nreturn str(it)",
        "it = [1]\nit = table()\nreturn str(it['a'] + it['a'])",
        "it = 1\nit = counts()\nreturn str(it + it)",
        "it = [counts()]\nit = [text]\nreturn str(counts() + counts())",
        "it = [counts()]\nit = [sum(it, Counts(0, 0)).new]\nreturn str(it)",
        "return str(total(table()))",
        "return str(operator.add(counts(), counts()))",
        "return str(reduce(operator.add, table().values()))",
        "return str(reduce(lambda a, b: a + b, [counts(), counts()]))",
        "return str(sum(hide([]), start=counts()))",
        "return str(len(Short(len(text))))",
    ],
)
def test_the_operator_of_a_class_runs_wherever_the_deploy_can_trace_the_class(body):
    same_as_python(flow_of(body), "2027")


@pytest.mark.parametrize(
    "body",
    ["it + it", "(1,) + it", "sum([it])", "rows = []\nrows += it", "it < it", "sorted([it, it])", "bool(it)"],
)
def test_a_run_never_takes_the_operator_of_tuple_for_that_of_the_class(body):
    flow = flow_of(f"it = hide(counts())\n{body}")
    assert outcome_of(Cluster(flow).start(flow, "")).startswith("Unsupported")


@pytest.mark.parametrize("format", ["%F %X%z", "%x %T", "%D %R", "%c", "%Y %r", "%e.%m.%Y %%X"])
def test_the_shorthands_of_time_formats_give_the_result_of_python(format):
    body = f"it = datetime.fromisoformat(text).strftime({format!r})\nreturn [it, str(parse(it, {format!r}))]"
    for text in ("2027-01-08T09:05:03+01:00", "1999-12-31T23:59:59"):
        same_as_python(flow_of(body), text)
