"""With `except_overridden`, the pause of a limit leaves out the keys that have their own override."""

import pytest

from konik.sdk import InvalidArgument, Rate
from tests.durations import SECOND
from tests.workflows.limited_workflows import Desk, guarded, lock


@pytest.fixture
def desk():
    return Desk(guarded)


@pytest.mark.parametrize(
    ("pause", "own"), [({"concurrent": 0}, {"concurrent": 2}), ({"rate": Rate(0, SECOND)}, {"rate": Rate(5, SECOND)})]
)
def test_only_the_overridden_key_continues(desk, pause, own, caplog):
    desk.api.set_limit(lock, **pause, except_overridden=True)
    desk.api.set_limit(lock, "canary", **own)
    for key in ("other", "canary"):
        desk.begin(guarded, key, key=key)
    assert desk.texts == ["canary"] and not caplog.text


def test_an_override_that_a_pause_defeats_warns_and_names_the_option(desk, caplog):
    desk.api.set_limit(lock, concurrent=0)
    desk.api.set_limit(lock, "canary", concurrent=2)
    desk.begin(guarded, "a", key="canary")
    assert not desk.texts and "except_overridden=True" in caplog.text
    desk.api.set_limit(lock, concurrent=0, except_overridden=True)
    assert desk.texts == ["a"]


def test_the_exception_lasts_until_the_next_pause(desk):
    desk.api.set_limit(lock, "canary", concurrent=2)
    desk.api.set_limit(lock, concurrent=0, except_overridden=True)
    desk.api.set_limit(lock, rate=Rate(5, SECOND))
    assert desk.api.limit(lock, "canary").concurrent == 2
    desk.api.set_limit(lock, concurrent=0)
    assert desk.api.limit(lock, "canary").concurrent == 0


@pytest.mark.parametrize(("key", "concurrent"), [("canary", 0), (None, 1)])
def test_the_option_needs_a_pause_of_the_whole_limit(desk, key, concurrent):
    with pytest.raises(InvalidArgument, match="pause of the whole limit"):
        desk.api.set_limit(lock, key, concurrent=concurrent, except_overridden=True)
