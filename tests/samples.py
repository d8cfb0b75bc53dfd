"""Divides the cases of a test between `make test`, `make test-all` and `make fuzz`."""

import re
from collections import defaultdict
from random import Random

import pytest

from tests.fuzzing import FIRST_SEED

ParameterSet = type(pytest.param())

QUICK = "not slow and not fuzz"
ALL_SLOW = re.compile(r"^pytestmark = (\[[^\]]*)?pytest\.mark\.slow\b", re.MULTILINE)


def sample(cases, every):
    """Marks all but every n-th case as `slow`, for `parametrize`.

    A plain tuple is the arguments of one case. A `pytest.param` keeps its id and its marks.
    """
    return [_marked(case, [pytest.mark.slow] if number % every else []) for number, case in enumerate(cases)]


def fuzzed(*cases):
    """Returns these cases, marked for `make fuzz`."""
    return [_marked(case, [pytest.mark.fuzz]) for case in cases]


def batches(first, end, size=20):
    """Cuts a range of seeds into cases. `make test-all` runs the first, and `make fuzz` the others with fresh seeds."""
    fresh = [range(start, start + size) for start in range(FIRST_SEED + first + size, FIRST_SEED + end, size)]
    return [pytest.param(range(first, first + size), marks=pytest.mark.slow), *fuzzed(*fresh)]


def pytest_ignore_collect(collection_path, config):
    """A run of the quick tests imports no module that has only slow ones."""
    is_candidate = config.option.markexpr == QUICK and collection_path.match("test_*.py")
    return True if is_candidate and ALL_SLOW.search(collection_path.read_text()) else None


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    """Implements the marker `sampled(n)`: a test keeps its first slow case and n - 1 others, always the same ones."""
    tests = defaultdict(list)
    for item in items:
        marks = {each.name: each for each in item.iter_markers()}
        if "sampled" in marks and "slow" in marks and "fuzz" not in marks:
            tests[item.function, *marks["sampled"].args].append(item)
    for (_, kept), (_, *others) in tests.items():
        Random(0).shuffle(others)
        for item in others[kept - 1 :]:
            item.add_marker(pytest.mark.fuzz)


def _marked(case, marks):
    if isinstance(case, ParameterSet):
        return pytest.param(*case.values, id=case.id, marks=[*case.marks, *marks])
    return pytest.param(*(case if type(case) is tuple else [case]), marks=marks)
