"""A wait that begins while a key offers its event in batches gets the next event, whatever the size of a batch."""

import pytest

from konik.sdk import Event, parallel, spawn, workflow
from konik.statemachine import limits
from konik.testing import Cluster

news = Event("news", int)


@workflow
def both(key: str) -> list[int]:
    return [news.wait(key) for _ in parallel(range(2))]


@workflow
def reader(key: str) -> int:
    return news.wait(key)


@workflow
def starter(key: str) -> int:
    found = news.wait(key)
    spawn(reader.options(id="next"), key)
    return found


@pytest.fixture(params=[1, 2, 500], autouse=True)
def _batch(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "FORWARDED_PER_TRANSACTION_MAX", request.param)


def test_an_early_event_goes_to_the_first_wait_only() -> None:
    cluster = Cluster(both)
    cluster.send(news, "key", 1)
    run = cluster.start(both, "key")
    assert run.status == "RUNNING"
    cluster.send(news, "key", 2)
    assert run.result == [1, 2]


def test_a_run_that_an_event_has_started_does_not_get_that_event() -> None:
    cluster = Cluster(starter)
    first = cluster.start(starter.options(id="a"), "key")
    others = [cluster.start(reader.options(id=f"a-{number}"), "key") for number in range(10)]
    cluster.send(news, "key", 1)
    assert {each.result for each in (first, *others)} == {1}
    cluster.send(news, "key", 2)
    assert cluster.run(reader, "a_next").result == 2
