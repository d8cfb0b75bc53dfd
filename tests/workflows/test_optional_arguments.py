"""A helper can be called without an optional argument that only one of its branches uses."""

import pytest

from tests.workflows.branches import library
from tests.workflows.branches.library import same_as_python

HELPERS = """
def with_step(n, then=None):
    if then is not None:
        return then(double(n))
    return double(n)

def without_step(n, then=None):
    return n if then is None else then(n)

def guarded(n, then=None):
    return (then is not None and then(n)) or n

def pausing(n, pause=None):
    if pause is not None:
        sleep(pause)
    return n
"""


@pytest.mark.parametrize("helper", ["with_step", "without_step", "guarded"])
@pytest.mark.parametrize("more", ["", ", None", ", lambda n: n + 1", ", abs"])
def test_a_callback_can_be_left_out(helper, more, monkeypatch):
    monkeypatch.setattr(library, "HEAD", library.HEAD + HELPERS)
    assert isinstance(same_as_python(f"return {helper}(double(-1){more})"), int)


def test_the_argument_of_a_step_can_be_left_out(monkeypatch):
    monkeypatch.setattr(library, "HEAD", library.HEAD + HELPERS)
    assert same_as_python("return pausing(double(1))") == 2
