"""Deploys, replays and readers tell apart what looks alike: members of a union, forms, and runs with one id."""

from dataclasses import dataclass
from datetime import timedelta

import pytest

from konik.sdk import Stream, ask, parallel, sleep, task, workflow
from konik.sdk.client.recordings import record
from konik.sdk.language.attempts import run_blocking
from konik.testing import Cluster, replay
from konik.testing.client import EngineClient

pytestmark = pytest.mark.filterwarnings("ignore:.*the same JSON")

DAY = timedelta(days=1)


@dataclass
class Charge:
    cents: int
    note: str | None = ""


@dataclass
class Refund:
    cents: int
    note: str | None = ""


def recorded(cluster, run):
    return run_blocking(record(EngineClient(cluster.engine), run.id))


def booking(days):
    @task
    def book(entry: Charge | Refund) -> Charge | Refund:
        return entry

    @workflow
    def books(cents: int) -> Charge | Refund:
        entry = book(Refund(cents))
        sleep(days * DAY)
        return book(entry)

    return books


def test_an_unchanged_union_refuses_no_deploy():
    cluster = Cluster(flow := booking(1))
    run = cluster.start(flow, 1)
    cluster.deploy(booking(2), migrate=True)
    cluster.skip(2 * DAY)
    assert run.result == Refund(1)


def test_an_input_that_is_passed_to_a_replay_keeps_its_class():
    @dataclass
    class Entry:
        cents: int

    @dataclass
    class Rebate(Entry):
        pass

    @workflow
    def tells(entry: Entry) -> bool:
        return isinstance(entry, Rebate)

    cluster = Cluster(tells)
    run = cluster.start(tells, Rebate(1))
    assert replay(tells, recorded(cluster, run), entry=Rebate(1)) == []
    assert replay(tells, recorded(cluster, run), entry=Entry(1)) != []


@workflow
def asks() -> list[Refund]:
    return [ask(Refund, group="finance") for _ in parallel(range(2))]


@workflow
def delegates() -> list[list[Refund]]:
    return [asks() for _ in parallel(range(2))]


def test_a_replay_gives_each_answer_to_its_own_form():
    cluster = Cluster(delegates)
    run = cluster.start(delegates)
    for cents, form in enumerate(reversed(cluster.forms())):
        cluster.skip(DAY)
        cluster.answer(Refund(cents), id=form.id)
    assert replay(delegates, recorded(cluster, run)) == []


def test_the_cursor_of_a_replaced_run_skips_no_piece_of_the_new_one():
    letters = Stream("letters", str)

    @task
    def spell(word: str) -> None:
        for letter in word:
            letters.write(letter)

    @workflow
    def spells(word: str) -> None:
        spell(word)

    client, cursor = Cluster(spells).sync_client(), None
    for word in ("old", "newer"):
        reader = client.start(spells.options(id="a", if_exists="replace"), word).stream(letters, after=cursor)
        assert "".join(reader) == word
        cursor = reader.cursor
