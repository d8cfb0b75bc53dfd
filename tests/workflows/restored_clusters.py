"""A cluster whose runs record their idempotency keys, and its copy after a restore."""

from konik.api.pb.internal_pb2 import SetRandomSecret
from konik.sdk import Event, parallel, sleep, spawn, task, task_context, workflow
from konik.statemachine.machine import Machine
from konik.statemachine.partitions.restores import LINEAGE_TERMS
from konik.testing import Cluster
from tests.durations import HOUR

charged = []
ordered = Event("ordered", str)


@task
def charge(what: str) -> None:
    charged.append((what, task_context().idempotency_key))


@workflow
def leaf(what: str) -> None:
    charge(what)


@workflow
def branch(what: str) -> None:
    leaf(what)


@workflow
def family() -> None:
    sleep(HOUR)
    charge("own")
    for _ in range(2):
        branch("grandchild")
    branch.options(id="chosen")("below a chosen id")
    leaf.options(id="named")("chosen id")
    for side in parallel(["left", "right"]):
        leaf(side)
    spawn(leaf, "detached")


@workflow
def cart() -> None:
    item = ordered.wait(key="ada")
    sleep(HOUR)
    charge(item)


def elect(cluster, term):
    cluster.engine.begin_term(term)
    cluster.engine.call("konik.SetRandomSecret", SetRandomSecret(secret=term.to_bytes(32)))


def new_cluster(term=2):
    cluster = Cluster(family, cart, branch, leaf, retries=False)
    elect(cluster, term)
    return cluster


def restored(cluster):
    """Returns a copy with another leader, random secret and log position, whose clock is a little later."""
    copy = new_cluster()
    old, new = cluster.engine, copy.engine
    new.view.restore(old.view.snapshot())
    new.machine = Machine(new.view, lambda index, command, error: new.unexpected.append(error))
    new.index, new.number, new.tickets, new.now_ms = old.index + 50, old.number, old.tickets, old.now_ms + 7
    elect(copy, 2 + LINEAGE_TERMS)
    return copy
