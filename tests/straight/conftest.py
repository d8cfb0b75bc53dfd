import pytest

from tests.straight import oracle


@pytest.fixture(autouse=True)
def under_the_oracle():
    with oracle.enabled():
        yield
    found, oracle.differences[:] = oracle.differences[:], []
    assert not found, "the paths have differed in this test"
