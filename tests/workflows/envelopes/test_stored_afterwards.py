"""A task's result or parameter can be declared `Stored` after runs have started to call the task."""

from typing import Annotated

import pytest

from konik.sdk import DeployError, Event, Sealed, Stored, task, workflow
from konik.testing import Cluster

go = Event("go", None)


def release(text_type):
    @task
    def fetch(count: int) -> text_type:
        return "x" * count

    @task
    def measure(text: text_type) -> int:
        return len(text)

    @workflow
    def export(count: int) -> int:
        go.wait("key")
        return measure(fetch(count))

    return export


plain, stored = release(str), release(Annotated[str, Stored()])


def test_the_advice_for_a_large_result_rescues_the_run():
    cluster = Cluster(plain)
    run = cluster.start(plain, 9_000_000)
    cluster.send(go, "key")
    assert run.is_held

    cluster.deploy(stored)
    run.migrate()
    run.rescue()

    assert run.result == 9_000_000


def test_a_run_of_the_earlier_code_gets_and_sends_plain_values():
    cluster = Cluster(plain)
    earlier = cluster.start(plain, 3)
    cluster.deploy(stored)
    cluster.send(go, "key")

    assert earlier.result == 3


def test_a_sealed_value_is_never_plain():
    with pytest.raises(DeployError, match="has changed incompatibly"):
        Cluster(plain).deploy(release(Annotated[str, Stored(), Sealed()]))
