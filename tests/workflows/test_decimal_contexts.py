"""A workflow computes in the decimal context that its module has set."""

import decimal
import json
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import pytest

from konik.sdk import WorkflowSyntaxError, task, workflow
from konik.sdk.compiler.codegen import decimals
from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.programs.module import link_module
from konik.statemachine.programs.values.decimals import RANGES
from konik.testing import Cluster
from tests.earlier_versions import with_language
from tests.samples import sample
from tests.workflows.python import same_as_python

CENT = Decimal("0.01")
COUNT = 22


@task
def echo(price: Decimal) -> Decimal:
    return price


def computed(number: int, a: Decimal, b: Decimal) -> object:
    match number:
        case 0:
            return a + b, a - b, a * b
        case 1:
            return a / b
        case 2:
            return a // b, a % b, divmod(a, b)
        case 3:
            return a**2
        case 4:
            return -a, +a, abs(a)
        case 5:
            return a.quantize(CENT)
        case 6:
            return a.quantize(CENT, rounding=decimal.ROUND_DOWN)
        case 7:
            return round(a, 2)
        case 8:
            return round(a), int(a), float(a), str(a)
        case 9:
            return a.to_integral_value()
        case 10:
            return a.normalize()
        case 11:
            return a.sqrt()
        case 12:
            return f"{a:.2f} {a:.1e} {a:.0%}"
        case 13:
            return sum([a, b, a])
        case 14:
            return a < 2.5
        case 15:
            return a == 2.5
        case 16:
            return Decimal(float(b))
        case 17:
            return Decimal(f"{a}x")
        case 18:
            return Decimal(f"{a}")
        case 19:
            return Decimal("NaN") < a
        case 20:
            return Decimal("2.665").quantize(CENT)
        case _:
            return 2.5**1.5  # It uses Decimal internally.


def computes(a: Decimal, b: Decimal) -> list[str]:
    a, found = echo(a), []
    for number in range(COUNT):
        try:
            found.append(repr(computed(number, a, b)))
        except ArithmeticError as error:
            found.append(type(error).__name__)
    return found


CONTEXTS = {
    "rounding": decimal.Context(rounding=decimal.ROUND_HALF_UP),
    "few digits": decimal.Context(prec=3, rounding=decimal.ROUND_CEILING),
    "many digits": decimal.Context(prec=60),
    "basic": decimal.BasicContext,
    "no traps": decimal.ExtendedContext,
    "exponents": decimal.Context(prec=4, Emin=-2, Emax=3, clamp=1),
    "inexact": decimal.Context(prec=4, traps=[decimal.Inexact, decimal.FloatOperation, decimal.InvalidOperation]),
}


@pytest.mark.parametrize("name", sample(CONTEXTS, every=3))
def test_each_operation_follows_the_context(name):
    with decimal.localcontext(CONTEXTS[name]):
        flow = workflow(computes)
        for a, b in [("2.665", "3"), ("-1234.5", "0"), ("0.000125", "7E+2")]:
            assert len(same_as_python(flow, Decimal(a), Decimal(b))) == COUNT


def rounds(price: Decimal) -> Decimal:
    return price.quantize(CENT)


def counts(number: int) -> int:
    return number + 1


def test_another_thread_compiles_with_the_context_of_the_module():
    with decimal.localcontext() as context:
        flow = workflow(rounds)
        context.rounding = decimal.ROUND_HALF_UP
    with ThreadPoolExecutor() as threads:
        threads.submit(flow.compile).result()
    assert Cluster(flow).start(flow, Decimal("2.665")).result == Decimal("2.67")


def test_only_a_workflow_with_decimals_and_another_context_states_it():
    def is_stated(function):
        return "decimal" in json.loads(workflow(function).compile().module)

    assert not is_stated(rounds)
    with decimal.localcontext(prec=5):
        assert (is_stated(counts), is_stated(rounds)) == (False, True)


def test_more_digits_than_a_decimal_may_have_are_a_limit_and_never_cut():
    def divides(a: Decimal, b: Decimal) -> Decimal:
        return a / b

    with decimal.localcontext(prec=500):
        cluster = Cluster(flow := workflow(divides))
        assert cluster.start(flow, Decimal(1), Decimal(8)).result == Decimal("0.125")
        assert cluster.start(flow, Decimal(1), Decimal(3)).is_held
        assert cluster.incidents()[0].error.startswith("LimitExceeded")
    assert RANGES["prec"][-1] == decimals.PRECISION_MAX


def test_small_letters_in_exponents_are_refused():
    with decimal.localcontext(capitals=0), pytest.raises(WorkflowSyntaxError, match="capitals"):
        workflow(rounds).compile()


@pytest.mark.parametrize(
    "wrong", [{"prec": 0}, {"prec": 102}, {"prec": "9"}, {"Emax": 10**9}, {"rounding": []}, {"traps": ["getcontext"]}]
)
def test_a_malformed_context_is_refused_and_language_version_2_ignores_it(wrong):
    module = json.dumps({"decimal": decimals.described(decimal.BasicContext) | wrong})
    assert link_module(module).definitions.decimal_context is None
    with pytest.raises(InvalidProgram, match="decimal context"):
        link_module(with_language(module, 3))
