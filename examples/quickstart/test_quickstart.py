"""The test kit runs the cluster's engine in this process, with a simulated clock."""

from datetime import timedelta

from quickstart import order, paid

from konik.testing import Cluster


def test_a_paid_order_is_shipped() -> None:
    cluster = Cluster(order)
    run = cluster.start(order, "Ada", "saddle", 120)
    cluster.send(paid, "Ada", "Visa")
    assert run.result == "Ada paid 120 EUR by Visa, and gets a parcel with a saddle"


def test_an_unpaid_order_is_released_after_three_days() -> None:
    cluster = Cluster(order)
    cluster.start(order, "Ada", "saddle", 120)
    cluster.skip(timedelta(days=3))
    assert cluster.calls == [("reserve", "saddle"), ("release", "parcel with a saddle")]
