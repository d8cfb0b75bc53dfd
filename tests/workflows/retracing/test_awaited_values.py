"""A move checks the values that other code writes: a child, a worker, or a client."""

from dataclasses import make_dataclass
from enum import Enum

import pytest

from konik.sdk import CompleteLater, Event, sleep, task, workflow
from tests.samples import sample
from tests.workflows.retracing.library import DAY, deploy, findings, started


@pytest.mark.parametrize("mover", ["parent", "child"])
@pytest.mark.parametrize(
    "name, members, moves",
    sample(
        [("cents", "FREE GOLD", True), ("price", "FREE GOLD", False), ("cents", "FREE SILVER GOLD", False)], every=3
    ),
)
def test_renamed_classes_hide_no_change_in_the_result_of_a_child(mover, name, members, moves):
    def quoting(prefix, name, members):
        Tier = Enum(f"{prefix}Tier", members)
        Quote = make_dataclass(f"{prefix}Quote", [("tier", Tier), (name, int, 0)])

        @workflow
        def quote() -> Quote:
            sleep(DAY)
            return Quote(Tier.GOLD, 5)

        def flow() -> bool:
            return quote() == Quote(Tier.GOLD, 5)

        return flow, quote

    old, quote = quoting("Old", "cents", "FREE GOLD")
    cluster, run = started(old)
    (child,) = cluster.runs(quote)
    deploy(cluster, quoting("New", name, members)[0])
    assert (run if mover == "parent" else child).migrate().moved == moves
    cluster.skip(DAY)
    assert run.result is True


@pytest.mark.parametrize("source", ["event", "task"])
@pytest.mark.parametrize(
    "edit, found",
    sample(
        [
            ({"name": "price"}, ["value:Card.cents"]),
            ({"members": "FREE SILVER GOLD"}, ["value:Tier.GOLD"]),
            ({"default": 1}, []),
        ],
        every=3,
    ),
)
def test_a_queued_event_or_a_result_in_flight_keeps_its_meaning(source, edit, found):
    def receiving(name="cents", members="FREE GOLD", default=0):
        Tier = Enum("Tier", members)
        Card = make_dataclass("Card", [("tier", Tier), (name, int, default)])
        graded = Event("graded", Card, queue=5)

        @task
        def look_up() -> Card:
            raise CompleteLater(DAY)

        def flow() -> Card:
            if source == "task":
                return look_up()
            sleep(DAY)
            return graded.wait("key")

        return flow, graded, Card(Tier.GOLD, 5)

    old, graded, card = receiving()
    cluster, run = started(old)
    if source == "event":
        cluster.send(graded, "key", card)
    deploy(cluster, receiving(**edit)[0])
    assert findings(run.migrate(dry_run=True)) == found
    assert run.migrate(accept=found).moved
