"""Two versions of a purchase, and live runs of the first that a deploy migrates."""

from decimal import Decimal

from konik.sdk import Event, task, workflow
from konik.testing import Cluster

approved = Event("approved", str)
paid = Event("paid", str)


@task
def reserve(order: str) -> int:
    return 10


@task
def check_fraud(order: str) -> None:
    pass


@task
def charge(total: Decimal) -> str:
    return f"{total} EUR"


@workflow(name="buy")
def old_buy(order: str, is_large: bool = False, fee: Decimal = Decimal(0)) -> str:
    total = Decimal(reserve(order))
    approved.wait(order)
    total += fee
    paid.wait(order)
    return charge(total)


@workflow(name="buy")
def buy(order: str, is_large: bool = False, fee: Decimal = Decimal(0)) -> str:
    total = Decimal(reserve(order))
    if is_large:
        check_fraud(order)
    approved.wait(order)
    total += 2 * fee
    paid.wait(order)
    return charge(total)


def with_runs():
    """Four runs that do not change, two whose total changes, and one that has not been checked."""
    cluster = Cluster(old_buy)
    runs = {f"plain-{n}": {} for n in range(4)} | {f"fee-{n}": {"fee": Decimal(1)} for n in range(2)}
    for id, inputs in (runs | {"large": {"is_large": True}}).items():
        cluster.start(old_buy.options(id=id), id, **inputs)
        cluster.send(approved, id, "")
    return cluster


def revision(cluster, id):
    return cluster.run(buy, id).read().wf_spec_id.revision
