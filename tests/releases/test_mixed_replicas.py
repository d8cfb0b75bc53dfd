"""While a release's version of the state machine is active, this code must write exactly that release's bytes.

Replicas of both releases apply the same log during a rolling upgrade. The logs here come from the release's own tests.
"""

from itertools import islice, product

import pytest

from tests.releases import histories
from tests.releases.differences import assert_same_bytes
from tests.releases.history import FORMAT_1, LAST_RELEASE, SINCE_0_2
from tests.samples import fuzzed

PARTS = {
    "start": (lambda commit: islice(histories.sample(commit), 10), 30),
    "sixteenth": (lambda commit: islice(histories.sample(commit), 0, None, 16), 1_000 // 16),
    "sample": (histories.sample, 1_000),
    "all": (histories.of_release, 10_000),
}
"""The histories of a release, and the fewest steps that they have. "all" first runs that release's tests."""


@pytest.mark.parametrize(
    ("commit", "part"),
    [
        (LAST_RELEASE, "start"),
        *(pytest.param(commit, "sixteenth", marks=pytest.mark.slow) for commit in SINCE_0_2),
        *fuzzed(*product(SINCE_0_2, ["sample"])),
        *(pytest.param(commit, "all", marks=pytest.mark.fuzz(minutes=10)) for commit in (FORMAT_1, *SINCE_0_2)),
    ],
)
def test_entries_change_the_same_bytes_as_in_the_release(commit, part):
    read, steps_min = PARTS[part]
    assert_same_bytes(read(commit), steps_min)
