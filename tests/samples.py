"""Divides the cases of a slow test between `make test` and `make thorough`."""

from collections.abc import Iterable

import pytest


def sample(cases: Iterable[object], every: int) -> list[object]:
    """Marks all but every n-th case as `thorough`, for `parametrize`. A plain tuple is the arguments of one case."""
    return [
        pytest.param(*(case if type(case) is tuple else [case]), marks=pytest.mark.thorough if number % every else ())
        for number, case in enumerate(cases)
    ]
