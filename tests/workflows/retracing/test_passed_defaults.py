"""A new optional parameter is no difference while it has its default, also if the code passes that value."""

from dataclasses import dataclass
from datetime import timedelta
from inspect import formatannotation

import pytest

from konik.sdk import DeployError, ask, reminder, sleep, task, workflow
from konik.testing import Cluster
from tests.samples import sample
from tests.workflows.python import module_of
from tests.workflows.retracing.library import DAY, HOUR, findings


@dataclass(frozen=True)
class Box:
    width: int
    label: str = "größe"


@task
def ship(order: str) -> None:
    pass


def wider(kind, default):
    return module_of(f"""
        from typing import Annotated
        from konik.sdk import Var, task

        @task
        def ship(order: str, is_gift: bool = False, how: {kind} = {default!r}, tries: int = 1) -> None:
            pass
    """).ship


def consents(old, new):
    cluster = Cluster(flow := workflow(name="flow")(old))
    cluster.start(flow)
    cluster.skip(2 * HOUR)
    return [each for each in findings(cluster.deploy(workflow(name="flow")(new), migrate=True)) if ":" in each]


VALUES = [
    (str, "post", "air"),
    (int | None, None, 0),
    (float, 1, 1.5),
    (tuple[int, ...], (1, 2), ()),
    (bool, True, False),
]


@pytest.mark.parametrize("kind, default, other", sample(VALUES, every=5))
@pytest.mark.parametrize("differs", [False, True])
def test_only_another_value_than_the_default_is_a_difference(kind, default, other, differs):
    call = wider(formatannotation(kind), default)

    def old() -> None:
        ship("o-1")
        sleep(DAY)

    def new(how: kind = other if differs else default) -> None:
        call("o-1", how=how)
        sleep(DAY)

    assert consents(old, new) == ["arguments:ship"] * differs


@task(name="ship")
def ship_soon(order: str, within: timedelta = DAY) -> None:
    pass


def test_a_default_that_the_worker_fills_in_is_no_difference_while_it_is_omitted():
    def old() -> None:
        ship("o-1")
        sleep(DAY)

    def new() -> None:
        ship_soon("o-1")
        sleep(DAY)

    assert consents(old, new) == []


def test_such_a_default_cannot_be_removed():
    @task(name="ship")
    def ship_within(order: str, within: timedelta) -> None:
        pass

    def old() -> None:
        sleep(DAY)
        ship_soon("o-1")

    def new() -> None:
        ship_within("o-1", DAY)

    with pytest.raises(DeployError, match="'within' has no default, and older runs do not pass it"):
        consents(old, new)


def test_a_sent_reminder_can_pass_the_default():
    call = wider("str", "post")

    def old() -> None:
        ask(Box, group="packers", reminders=[reminder(HOUR, ship, "o-1")])

    def new() -> None:
        ask(Box, group="packers", reminders=[reminder(HOUR, call, "o-1", False, "post")])

    assert consents(old, new) == []


def test_a_reader_cannot_test_guesses_of_a_masked_default():
    def compiled(secret):
        call = wider("Annotated[str, Var(masked=True)]", secret)

        @workflow
        def flow() -> None:
            call("o-1", how="")

        return flow.compile()

    assert compiled("a") == compiled("b")
