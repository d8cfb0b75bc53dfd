"""Digests, Base64, URL quoting and `copy.replace` give CPython's results and exception classes."""

import itertools
import random
import warnings

import pytest

from konik.sdk import WorkflowSyntaxError
from konik.testing import Cluster
from tests.workflows.python import module_of, same_as_python

PROGRAM = """
import binascii, copy, dataclasses, hashlib, typing, uuid
from base64 import *
from datetime import date
from urllib.parse import quote, quote_plus, urlencode

import attrs, msgspec, pydantic
from konik.sdk import Masked, task, workflow

@dataclasses.dataclass(frozen=True)
class Item:
    count: int

@attrs.define
class Tag:
    count: int

class Pair(msgspec.Struct):
    count: int

class Order(pydantic.BaseModel):
    count: int

class Point(typing.NamedTuple):
    count: int

@dataclasses.dataclass
class Odd:
    count: int

    def __replace__(self, **changes):
        return self

@task
def echo(value: str) -> str:
    return value

@workflow
def flow(values: list) -> list[str]:
    found = []
    for v in values:
        try:
            found.append(repr({}))
        except binascii.Error:
            found.append("binascii")
        except Exception as error:
            found.append(type(error).__name__)
    return found
"""

VALUES = ["", "a b/c+d~é&=", b"", b"\xff\xfe\x00 /", b"abcd", None, 3, ["a", 1], {"k y": ["é", b"/"], "n": None}]


def assert_same(expression, values):
    flow = module_of(PROGRAM.replace("{}", expression)).flow
    with warnings.catch_warnings(action="ignore"):
        expected = flow(values)
    found = Cluster(flow).start(flow, values).result
    assert [each for each in zip(values, found, expected, strict=True) if each[1] != each[2]] == []


@pytest.mark.parametrize(
    "expression",
    [
        "hashlib.sha256(v).hexdigest()",
        "hashlib.new('SHA1', v, usedforsecurity=False).digest()",
        "hashlib.blake2b(b'a', digest_size=len(v)).hexdigest()",
        "(uuid.uuid5(uuid.NAMESPACE_URL, v), uuid.uuid3(uuid.NAMESPACE_DNS, v))",
        "(b64encode(v), urlsafe_b64encode(v, padded=False), b32encode(v))",
        "b64decode(v)",
        "(quote(v), quote(v, safe=''), quote(v, '&é'))",
        "(quote_plus(v), quote_plus(v, b'/'))",
        "quote(v, encoding='ascii', errors='replace')",
        "urlencode(v)",
        "(urlencode({'a b': v}), urlencode([(v, v)], doseq=True))",
        "urlencode(v, True, safe='/', quote_via=quote)",
        "[copy.replace(each, count=v) for each in (Item(1), Tag(1), Pair(1), Order(count=1), Point(1))]",
        "copy.replace(Order(count=1), count=v)",
        "copy.replace(Point(1), other=v)",
        "copy.replace(date(2026, 1, 31), month=v)",
        "copy.replace(v)",
    ],
)
def test_it_has_the_outcome_of_python_for_values_of_any_type(expression):
    assert_same(expression, VALUES)


@pytest.mark.parametrize(
    "expression",
    [
        "b64decode(v)",
        "b64decode(v, validate=True)",
        "b64decode(v, validate=True, padded=False)",
        "urlsafe_b64decode(v)",
        "b32decode(v, casefold=True)",
        "b32decode(v, padded=False)",
    ],
)
def test_decoding_tolerates_what_python_tolerates(expression):
    draw = random.Random(1)
    short = ["".join(each) for size in range(5) for each in itertools.product("Q=-", repeat=size)]
    long = ["".join(draw.choices("QQQQQb7/_=\n", k=draw.randrange(9))) + "=" * draw.randrange(7) for _ in range(150)]
    assert_same(expression, short + long + ["Q" * size + "=" * (8 - size) for size in range(9)])


def test_a_hash_is_updated_and_copied_across_steps():
    source = PROGRAM.partition("    found = []")[0] + (
        "    state = hashlib.sha256()\n"
        "    first = state.copy()\n"
        "    for v in values:\n"
        "        state.update(echo(v).encode())\n"
        "    return [state.hexdigest(), first.hexdigest(), state.name]"
    )
    same_as_python(module_of(source).flow, ["a", "b"])


@pytest.mark.parametrize("expression", ["hashlib.md5(v).hexdigest()", "b64encode(v)", "urlencode({'key': v})"])
def test_an_encoded_secret_is_still_a_secret(expression):
    source = PROGRAM.partition("def flow")[0] + f"def flow(v: Masked[bytes]) -> str:\n    return str({expression})"
    with pytest.raises(WorkflowSyntaxError, match="reveal"):
        module_of(source).flow.compile()


def test_replacing_with_a_method_of_the_class_is_refused():
    with pytest.raises(WorkflowSyntaxError, match="its own __replace__"):
        module_of(PROGRAM.replace("{}", "copy.replace(Odd(1), count=v)")).flow.compile()


@pytest.mark.slow
def test_a_megabyte_fits_the_fuel():
    data = random.Random(1).randbytes(500_000)
    assert_same("hashlib.sha512(b64decode(b64encode(v + v)) + quote(v + v).encode()).digest()", [data])
