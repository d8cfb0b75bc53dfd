import math
from fractions import Fraction

import pytest
from hypothesis import given
from hypothesis import strategies as st

from konik.statemachine.values.expressions.operate import power

INFINITE = math.inf


@given(st.floats(0.01, 100), st.integers(-40, 40))
def test_a_whole_power_is_the_double_nearest_to_the_exact_one(base: float, exponent: int) -> None:
    assert power(base, exponent) == float(Fraction(base) ** exponent)
    assert power(-base, exponent) == float(Fraction(-base) ** exponent)


@pytest.mark.parametrize(("base", "exponent"), [(2.821, 4), (1.302, 28), (2.183, 34)])
def test_a_power_does_not_depend_on_the_machines_mathematical_library(base: float, exponent: int) -> None:
    """For these glibc gives the double beside the nearest one, where it uses fused multiplication at least."""
    assert power(base, float(exponent)) == float(Fraction(base) ** exponent)


@pytest.mark.parametrize(
    ("base", "exponent", "expected"),
    [
        (81.0, 0.5, 9.0),
        (2.0, -1074.0, 5e-324),
        (5e-324, 0.5, 2.2227587494850775e-162),
        (1.0000000000000002, 3e18, 1.98719262165461e289),
        (math.nan, 0.0, 1.0),
        (-0.0, 3.0, -0.0),
        (INFINITE, -1.0, 0.0),
        (0.5, INFINITE, 0.0),
    ],
)
def test_powers_at_the_edges(base: float, exponent: float, expected: float) -> None:
    found = power(base, exponent)
    assert (found, math.copysign(1, found)) == (expected, math.copysign(1, expected))


@pytest.mark.parametrize(
    ("base", "exponent"),
    [(-8.0, 1 / 3), (0.0, -1.0), (1e200, 2.0), (1.0, INFINITE), (-1.0, -INFINITE), (1.0, math.nan), (math.nan, 2.0)],
)
def test_some_numbers_have_no_power(base: float, exponent: float) -> None:
    assert not math.isfinite(power(base, exponent))
