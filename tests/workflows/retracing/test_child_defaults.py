"""The default of a child workflow belongs to the child, and a passed input to its parent."""

import pytest

from konik.sdk import workflow
from konik.testing import Cluster
from tests.workflows.retracing.library import findings, paid


def family(default, passes=None):
    @workflow
    def child(order: str, fee: int = default) -> int:
        paid.wait(order)
        return fee

    @workflow
    def parent() -> int:
        return child("key", passes) if passes else child("key")

    return parent, child


def test_a_changed_default_moves_the_parent_and_its_child():
    cluster = Cluster(parent := family(50)[0])
    run = cluster.start(parent)
    assert cluster.deploy(family(5)[0], migrate=True).moved == 2
    cluster.send(paid, "key", 1)
    assert run.result == 5


@pytest.mark.parametrize("old, new", [((50,), (5, 50)), ((5, 50), (50,)), ((50, 50), (5,))])
def test_a_passed_input_differs_from_a_default(old, new):
    cluster = Cluster(parent := family(*old)[0])
    run = cluster.start(parent)
    cluster.deploy(family(*new)[0])
    assert findings(run.migrate()) == ["arguments:child"]


@pytest.mark.parametrize("way", ["deploy", "register"])
def test_passing_the_default_is_another_version(way):
    cluster = Cluster(old := family(50)[0])
    client = cluster.sync_client()
    getattr(client, way)(family(50, 50)[0])
    client.register(old)  # A restart of an old process reverts nothing.
    run = client.start(old)
    cluster.deploy(family(5)[1], migrate=True)
    cluster.send(paid, "key", 1)
    assert run.result() == 50
