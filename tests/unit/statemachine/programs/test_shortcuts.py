"""The codec's shortcuts for plain scalars give the results, errors and fuel of its general code, also at the limits."""

from functools import partial
from itertools import product

import pytest

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.programs.codec import Codec, WireType
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.language import LANGUAGES
from konik.statemachine.programs.meter import FUEL_MAX, SMALL, STACK_MAX, LimitExceeded, Meter

TYPES = ["bool", "int", "float", "str"]
VALUES = [None, False, True, 0, -(2**63), 2**63, -0.0, 1.5, float("inf"), "", "café au lait", "\ud800", "€" * 400_000]
MESSAGES = [
    VariableValue(),
    VariableValue(bool=False),
    VariableValue(int=0),
    VariableValue(int=7, tags="[]"),
    VariableValue(double=-0.0),
    VariableValue(str=""),
    VariableValue(str="café au lait"),
    VariableValue(str="x" * (SMALL.text + 1)),
]


def outcome(convert, value, language, fuel, stack=0):
    meter = Meter(fuel, language)
    meter.stack = stack
    try:
        result = convert(value, meter)
    except Raised as raised:
        result = raised.error.classes, raised.error.arguments
    except LimitExceeded as limit:
        result = limit.args
    return type(result), result, meter.used


@pytest.mark.parametrize("name", TYPES)
def test_encoding(name):
    declared = Codec({}).link(name)
    for case in product(VALUES, (LANGUAGES[0], LANGUAGES[-1]), (0, 10, 32, 33, FUEL_MAX)):
        assert outcome(declared.encode, *case) == outcome(partial(WireType.encode, declared), *case)


@pytest.mark.parametrize("name", TYPES)
def test_decoding(name):
    declared = Codec({}).link(name)

    def decode(message, meter):
        value = declared.link_field_reader(meter.language)(message, meter)
        return declared.decode(message, meter) if value is None else value

    for case in product(MESSAGES, LANGUAGES, (26, 27, 30, 31, FUEL_MAX), (STACK_MAX - 2, STACK_MAX - 1)):
        assert outcome(decode, *case) == outcome(declared.decode, *case)
