"""Classes of the user that are neither dataclasses nor models, and that a workflow builds."""

import textwrap
from datetime import timedelta

import pytest

from konik.sdk.errors import WorkflowSyntaxError
from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.programs.values.classes import link_classes
from konik.testing import Cluster
from tests.workflows.python import module_of, same_as_python

CLASSES = """
import abc, asyncio, copy, csv, io, json, logging
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from typing import Any

from konik.sdk import Masked, sleep, task, workflow

@task
def double(number: int) -> int:
    return 2 * number

@task
async def triple(number: int) -> int:
    return 3 * number

@task
def take(value: Any) -> None:
    pass

class Account:
    currency = "EUR"
    shared = []

    def __init__(self, balance, notes=None):
        self.balance = balance
        self.notes = notes or []

    @property
    def label(self):
        return f"{self.balance} {self.currency}"

    @classmethod
    def empty(cls):
        return cls(0)

    @staticmethod
    def fee(amount):
        return amount // 2

    @staticmethod
    def doubled(amount):
        return double(amount)

    def close(self):
        self.reason = "closed"

    def cached(self):
        if not hasattr(self, "_cache"):
            self._cache = double(self.balance)
        return self._cache

    def grow(self):
        self.balance = double(self.balance)

    def grow_twice(self):
        self.grow()
        self.grow()

    async def fetch(self):
        return await triple(self.balance)

class Savings(Account):
    currency = "CHF"

    def __init__(self, balance, rate):
        super().__init__(balance + 1)
        self.rate = rate

    def close(self):
        super(Savings, self).close()
        self.reason += "!"

    async def fetch(self):
        return await super().fetch() + 1

class Job(abc.ABC):
    def __init__(self):
        super().__init__()
        self.results = []

    def run(self, number):
        self.results.append(self.step(number))
        return self.results

    @abc.abstractmethod
    def step(self, number): ...

class Local(Job):
    def step(self, number):
        return -number

class Remote(Job):
    def step(self, number):
        return double(number)

class Bank:
    def __init__(self, number):
        self.account = Account(double(number))

    def __repr__(self):
        return f"Bank({self.account.balance})"

class Queue:
    def __init__(self):
        self.jobs: list[Job] = [Local(), Remote()]

    def drain(self, number):
        return [job.step(number) for job in self.jobs]

    @property
    def size(self):
        return double(1)

class Token:
    def __init__(self, text):
        self.text: Masked[str] = text

class Slotted:
    __slots__ = ("x", "y")

    def __init__(self, x):
        self.x = x

class Named:
    def __str__(self):
        return "named"

class Proxy:
    def __getattr__(self, name):
        return name

class Private:
    def __init__(self):
        self.__x = 1

class Rows(list):
    pass

@dataclass
class Point:
    x: int

    def visit(self):
        self.seen = True

class Bag:
    def __len__(self):
        return 0

    def __eq__(self, other):
        return True

    def itself(self):
        return self

def new_bag():
    return Bag()

def job_for(number):
    if number > 2:
        return Remote()
    return Local()

def grown(account):
    account.grow()
    return account.balance
"""


def flow_of(body, parameters="n: int"):
    header = f"{'async ' * ('await' in body)}def flow({parameters}) -> Any:"
    return module_of(f"{CLASSES}\n@workflow\n{header}\n{textwrap.indent(body, '    ')}").flow


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("a = Account(n); a.grow_twice(); return [a.label, a.notes, a.fee(n)]", ["12 EUR", [], 1]),
        ("a = Account(n); b = Account(n); a.currency = 'USD'; double(n); return a.label + b.label", "3 USD3 EUR"),
        ("a = Account(n); b = a; b.grow(); return [a == b, a == Account(6), a is b]", [True, False, True]),
        ("a = Account(n); seen = {a, Account(n)}; a.grow(); return [a in seen, len(seen)]", [True, 2]),
        ("a = Account(n); double(n); return a.reason", "AttributeError: 'Account' object has no attribute 'reason'"),
        ("a = Account(n); x = getattr(a, 'reason', 0); a.close(); double(n); return [x, a.reason]", [0, "closed"]),
        ("a = Account(n); return [a.cached(), a.cached()]", [6, 6]),
        ("a = Account(n); a.extra = 1; a.extra += double(n); return a.extra", 7),
        ("s = Savings(n, rate=2); s.close(); s.grow(); return [s.label, s.rate, s.reason]", ["8 CHF", 2, "closed!"]),
        ("return [each.label for each in (Account(n), Savings(n, 1), Account.empty())]", ["3 EUR", "4 CHF", "0 EUR"]),
        ("return [isinstance(each, Account) for each in (Savings(n, 1), Local(), n)]", [True, False, False]),
        ("s = Savings(n, 1); return [type(s) is Account, type(s).__name__]", [False, "Savings"]),
        ("return Local().run(n) + Remote().run(n)", [-3, 6]),
        ("b = Bank(n); b.account.grow(); return f'{b} {[b]} {Named()}'", "Bank(12) [Bank(12)] named"),
        ("return [bank.account.balance for bank in [Bank(i) for i in range(n)]]", [0, 2, 4]),
        ("jobs: list[Job] = [Local(), Remote()]; return [job.step(n) for job in jobs]", [-3, 6]),
        ("jobs: list[Job] = [Local(), Remote()]; return [job.run(n) for job in jobs]", [[-3], [6]]),
        ("given = {'num' + 'ber'[:n]: n}; return [Local().step(**given), Remote().step(*[n])]", [-3, 6]),
        ("return Account(n).doubled(n)", 6),
        ("a = Account(n)\nfor _ in range(2):\n    a.grow(); a = Savings(n, 1)\nreturn a.label", "4 CHF"),
        ("match Account(n):\n    case Account(reason=found) | Account(balance=found): return found", 3),
        ("return [job.step(n) for job in [Local(), Remote()]]", [-3, 6]),
        ("return job_for(n).run(n) + job_for(0).run(n)", [6, -3]),
        ("job = Remote() if n else Local(); return job.step(n)", 6),
        ("jobs = []\nfor i in (0, n):\n    jobs.append(job_for(i))\nreturn [job.step(n) for job in jobs]", [-3, 6]),
        ("jobs = {}; jobs[0] = Local(); jobs[n] = Remote(); return jobs[n].step(n)", 6),
        ("mixed = []; mixed.append(Bag()); mixed.append('ab'); return len(mixed[1])", 2),
        ("return Queue().drain(n)", [-3, 6]),
        ("return grown(Account(n))", 6),
        ("return Account(**{'balance': n}).balance + Account(*[n]).balance", 6),
        ("a = Account(n); b = copy.deepcopy(a); b.close(); return hasattr(copy.copy(a), 'reason')", False),
        ("s = Slotted(n); x = hasattr(s, 'y'); s.y = 1; return [x, s.x, s.y]", [False, 3, 1]),
        ("a = Account(n); logging.info('%s', a); return a.balance", 3),
        ("return await Savings(n, 1).fetch()", 13),
        ("a = Account(n); return await asyncio.gather(a.fetch(), Account(1).fetch())", [9, 3]),
    ],
)
def test_a_plain_class_gives_pythons_result(body, expected):
    assert same_as_python(flow_of(body), 3) == expected


@pytest.mark.parametrize(
    "body",
    [
        "return len(new_bag())",
        "return len(Bag().itself())",
        "bags = []; bags.append(Bag()); return [len(bag) for bag in bags]",
        "bags = {}; bags[n] = Bag(); return bool(bags[n])",
    ],
)
def test_a_special_method_follows_an_instance_through_helpers_and_collections(body):
    same_as_python(flow_of(body), 3)


def test_a_plain_class_needs_language_9():
    table = {"Job": {"name": "Job", "kind": "record", "library": "plain", "fields": []}}
    assert list(link_classes(table, 9)) == ["Job"]
    with pytest.raises(InvalidProgram, match=r"must be one of dataclass, pydantic, attrs, msgspec, namedtuple$"):
        link_classes(table, 8)


def test_a_run_that_holds_an_instance_can_be_read_while_it_waits():
    flow = flow_of("a = Account(n); sleep(timedelta(days=1)); a.close(); return [a.label, a.reason]")
    cluster = Cluster(flow)
    run = cluster.start(flow, 3)
    assert run.variables["n"] == 3
    cluster.skip(timedelta(days=1))
    assert run.result == ["3 EUR", "closed"]


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("return str(Account(n))", "default __repr__.* define __repr__"),
        ("a = Account(n); a.grow(); take(a)", "Account cannot leave the workflow"),
        ("take([Named()])", "Named cannot leave the workflow"),
        ("return Account(n)", "Account cannot leave the workflow"),
        ("return Account(n).balanse", "Account has no attribute 'balanse'"),
        ("Account(n).label = ''", "property setters"),
        ("return Queue().size", "which a property cannot. Make it a method"),
        ("Token(str(n))", "mask on Token.text has no effect"),
        ("take(lambda: n)", "cannot store a lambda, which is a function. Pass it as an argument"),
        ("return repr(Named())", "define __repr__"),
        ("return f'{Named()!r}'", "define __repr__"),
        ("return str([Named()])", "define __repr__"),
        ("return Bag() in [Bag()]", "cannot call the __eq__"),
        ("Named(n)", "takes no arguments"),
        ("Job()", "abstract methods"),
        ("Proxy()", "has __getattr__"),
        ("Private()", "one underscore"),
        ("Point(n).visit()", "'seen'.* Declare it in the class"),
    ],
)
def test_what_cannot_give_pythons_result_is_refused(body, message):
    with pytest.raises(WorkflowSyntaxError, match=message):
        flow_of(body).compile()


@pytest.mark.parametrize("call", ["io.StringIO()", "csv.DictReader([])", "Rows()"])
def test_the_class_of_a_library_is_not_told_to_become_a_dataclass(call):
    with pytest.raises(WorkflowSyntaxError, match="into a @task") as refusal:
        flow_of(call).compile()
    assert "dataclass" not in str(refusal.value)


@pytest.mark.parametrize(
    "body",
    [
        "return str([n, Account(n)][n - 2])",
        "return json.dumps([n, Account(n)][n - 2])",
        "a = Account(n); a.shared.append(n); return Account(n).shared",
    ],
)
def test_the_run_fails_where_the_deploy_cannot_tell(body):
    flow = flow_of(body)
    assert Cluster(flow).start(flow, 3).status == "ERROR"


@pytest.mark.parametrize("body", ["return [n, Account(n)][n - 2]", "take([n, Account(n)][n - 2])"])
def test_the_run_is_held_where_the_deploy_cannot_tell_that_it_sends_an_instance(body):
    flow = flow_of(body)
    assert Cluster(flow).start(flow, 3).is_held


@pytest.mark.parametrize(
    "body",
    [
        "return Account(secret).label",
        "a = Account(0); a.notes.append(secret); double(1); return a.notes",
        "return Savings(0, secret).rate",
        "return Bank(1).account.fee(secret)",
    ],
)
def test_an_attribute_keeps_a_mask(body):
    with pytest.raises(WorkflowSyntaxError, match="reveal"):
        flow_of(body, "secret: Masked[int]").compile()
