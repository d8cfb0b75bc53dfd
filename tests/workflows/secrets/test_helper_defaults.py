"""A definition holds the default of a helper's or a method's parameter only if a run can read it."""

import textwrap

import pytest

from tests.workflows.python import both_outcomes, load

SECRET = "hunter2-of-production"

MODULE = """
import contextlib, functools
from dataclasses import dataclass
from typing import Any
from konik.sdk import task, workflow

KEY = {secret!r}
KEYS = {{KEY: "admin"}}

@dataclass(frozen=True)
class Settings:
    password: str = KEY

@task
def echo(value: Any) -> Any:
    return value

def fee(n, key=KEY, *, raw=KEY.encode(), settings=Settings()):
    return n + 1

def discarding(n, key=KEY):
    del key
    return n

def with_step(n, keys=KEYS):
    return echo(n)

def signed(n, key=KEY):
    return f"{{n}} {{key}}"

def extended(key=KEY):
    key += "!"

def nested(key=KEY):
    return list(map(lambda n: key, [1]))

def doubled(function):
    @functools.wraps(function)
    def wrapper(n, keys=KEYS):
        return 2 * function(n)
    return wrapper

doubled_fee = doubled(fee)

@contextlib.contextmanager
def session(n, keys=KEYS):
    yield n

@dataclass
class Order:
    euros: int

    def fee(self, key=KEY):
        return self.euros + 1

    def signed(self, key=KEY):
        return f"{{self.euros}} {{key}}"

    def opened(self, settings=Settings()):
        return settings is None

    @staticmethod
    def tag(n, key=KEY):
        return f"{{n}} {{key}}"

    @classmethod
    def label(cls, key=KEY):
        return key

@dataclass
class Badge:
    def __str__(self, key=KEY):
        return key

@dataclass
class Token:
    @property
    def text(self, key=KEY):
        return key

class Client:
    def __init__(self, n, key=KEY):
        self.n = n

    def signed(self, key=KEY):
        return f"{{self.n}} {{key}}"

ORDER = Order(3)

@workflow
def flow(n: int) -> Any:
{body}
"""


def source_of(body, secret=SECRET):
    return MODULE.format(secret=secret, body=textwrap.indent(body, "    "))


def definition_of(body, secret):
    return load(source_of(body, secret), "with_defaults").flow.compile()


@pytest.mark.parametrize(
    "body",
    [
        "return [fee(n), discarding(n), with_step(n), doubled_fee(n)]",
        "return [fee(*[n][:n]), fee(**echo({'n': n}))]",
        "with session(*[n][:n]) as opened:\n  return opened",
        "return [Order(n).fee(), ORDER.fee(), Client(n).n]",
        "return [signed(n, 'a'), Order(n).signed('a'), Order(n).signed(key='b'), Client(n).signed('c')]",
        "return [Order(n).tag(n, 'a'), Order.tag(n, 'b'), Order(n).label('c'), Order(n).opened(None)]",
    ],
)
def test_a_default_that_no_run_reads_is_not_stored(body):
    found, expected = both_outcomes(source_of(body), "[2]")
    assert found == expected and "Error" not in str(expected[0])
    assert definition_of(body, SECRET) == definition_of(body, "another")


@pytest.mark.parametrize(
    "body",
    [
        "extended()\nreturn signed(n)",
        "return nested()",
        "return [Order(n).signed('a'), Order(n).signed()]",
        "return [Order(n).signed('a'), Order(n).signed(*[n][n:])]",
        "return [Order(n).tag(n, 'a'), Order(n).tag(n)]",
        "return [Order(n).label('a'), Order(n).label()]",
        "return [Order(n).signed('a'), list(map(lambda signer: signer.signed(), [Order(n), Client(n)]))]",
        "return str(Badge())",
        "return Token().text",
    ],
)
def test_a_default_that_a_run_reads_is_kept(body):
    found, expected = both_outcomes(source_of(body), "[2]")
    assert found == expected and SECRET in str(found[0])
