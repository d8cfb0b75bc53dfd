"""A value keeps its meaning in a move, although enums travel by their values and fields by their names."""

from dataclasses import make_dataclass
from enum import Enum, Flag, IntEnum

import pytest

from konik.sdk import Event, sleep, task, workflow
from tests.workflows.retracing.library import DAY, check, deploy, findings, started


def grading(base, members, source):
    Tier = base("Tier", members)
    Card = make_dataclass("Card", [("tiers", dict[Tier, bool])])
    graded = Event("graded", Tier)

    @task
    def look_up() -> Card:
        return Card({Tier.GOLD: True})

    def flow() -> str:
        check("ab")
        tier = Tier.FREE
        if source == "task":
            tier = list(look_up().tiers)[0]
        elif source == "event":
            tier = graded.wait("key")
        sleep(DAY)
        return str(tier.name)

    return flow, Tier, graded


@pytest.mark.parametrize("base", [Enum, IntEnum, Flag])
@pytest.mark.parametrize("source", ["task", "event", "set", "code"])
@pytest.mark.parametrize("members", ["FREE SILVER GOLD", "FREE GOLD SILVER"])
def test_a_received_member_becomes_another_only_with_a_consent(base, source, members):
    old, Tier, graded = grading(base, "FREE GOLD", source)
    cluster, run = started(old)
    if source == "event":
        cluster.send(graded, "key", Tier.GOLD)
    elif source == "set":
        run.set(tier=Tier.GOLD)
    deploy(cluster, grading(base, members, source)[0])
    assert findings(run.migrate()) == (["value:Tier.GOLD"] if source != "code" and members.endswith("GOLD") else [])
    cluster.skip(DAY)
    assert run.result == ("FREE" if source == "code" else "GOLD")


def quoting(fields="cents", members="FREE GOLD"):
    Tier = Enum("Tier", members)
    Quote = make_dataclass("Quote", [("tier", Tier), *((name, int, 0) for name in fields.split())])

    @workflow
    def quote() -> Quote:
        sleep(DAY)
        return Quote(Tier.GOLD, 5)

    def flow() -> bool:
        return quote() == Quote(Tier.GOLD, 5)

    return flow, quote


@pytest.mark.parametrize("mover", ["parent", "child", "both"])
@pytest.mark.parametrize(
    ("edit", "is_safe"),
    [({"fields": "price"}, False), ({"members": "FREE SILVER GOLD"}, False), ({"fields": "cents tax"}, True)],
)
def test_a_parent_does_not_misread_the_result_of_a_child_in_another_version(mover, edit, is_safe):
    old, quote = quoting()
    cluster, run = started(old)
    (child,) = cluster.runs(quote)
    deploy(cluster, quoting(**edit)[0])
    if mover == "both":
        assert run.migrate(accept=["value:Quote.cents", "value:Tier.GOLD"]).moved == child.migrate().moved == 1
    else:
        assert (run if mover == "parent" else child).migrate().moved == is_safe
    cluster.skip(DAY)
    assert run.result is True
