"""Counting values between bounds."""

from konik.cluster.histogram import Histogram


def test_a_value_counts_below_each_bound_that_it_does_not_exceed():
    spread = Histogram((1.0, 10.0))
    for value in (0.0, 1.0, 1.5, 10.0, 11.0):
        spread.add(value)
    assert list(spread.cumulative()) == [("1.0", 2), ("10.0", 4), ("+Inf", 5)]
    assert (spread.count, spread.total) == (5, 23.5)


def test_without_values_everything_is_zero():
    spread = Histogram((1.0,))
    assert list(spread.cumulative()) == [("1.0", 0), ("+Inf", 0)]
    assert (spread.count, spread.total) == (0, 0.0)
