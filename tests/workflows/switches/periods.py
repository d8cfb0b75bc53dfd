"""Workflows whose period spans several runs: child workflows, and chains of restarts."""

from konik.sdk import restart, sleep, task, workflow
from konik.testing import Cluster
from tests.durations import DAY


@task
def charge(amount: int) -> None:
    pass


def in_arrears():
    sleep(DAY)
    charge(1)


def in_advance():
    charge(1)
    sleep(DAY)


def repriced():
    sleep(DAY)
    charge(2)


def once(body, name="period"):
    @workflow(name=name)
    def period() -> None:
        body()

    return period


def loop(body):
    @workflow
    def billing() -> None:
        while True:
            body()

    return billing


def chain(body):
    @workflow
    def billing() -> None:
        body()
        restart()

    return billing


@workflow(name="period")
def only_waits() -> None:
    sleep(DAY)


def after_the_child():
    only_waits()
    charge(1)


def started(flow):
    cluster = Cluster(flow, retries=False)
    cluster.start(flow)
    return cluster


CROSSINGS = {
    "in a child": (loop(once(in_arrears)), loop(once(in_advance)), "again:charge"),
    "in a grandchild": (loop(once(once(in_advance), "year")), loop(once(once(in_arrears), "year")), "skip:charge"),
    "into a new child": (loop(in_arrears), loop(once(in_advance)), "again:charge"),
    "into the child": (loop(after_the_child), loop(once(in_advance)), "again:charge"),
    "out of the child": (loop(once(in_advance)), loop(after_the_child), "skip:charge"),
    "in a chain": (chain(in_arrears), chain(in_advance), "again:charge"),
    "into the child of a chain": (chain(after_the_child), chain(once(in_advance)), "again:charge"),
}
chain_in_advance = chain(in_advance)
