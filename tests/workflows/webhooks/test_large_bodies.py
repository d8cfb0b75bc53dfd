"""A body that is too large to store arrives as an excerpt, and an oddly shaped one costs little."""

import json
from dataclasses import dataclass, field, make_dataclass
from decimal import Decimal
from typing import Any, NamedTuple

import pytest
from pydantic import AliasPath, BaseModel, Field

from konik.api.pb.webhooks_pb2 import WebhookDelivery
from konik.api.programs import webhook_bodies
from konik.sdk import struct
from konik.sdk.language.attempts import run_blocking
from konik.sdk.resources.webhook_deliveries import deliver
from konik.statemachine.queries.plain_json import incoming, places
from konik.testing import Cluster
from tests.workflows.json_routes.harness import Gateway
from tests.workflows.webhooks.shop import deliveries, is_stored, waiting_for

UNREAD = ["marker"] * 500


@pytest.fixture
def small_limit(monkeypatch):
    monkeypatch.setattr(webhook_bodies, "STORED_BYTES_MAX", 1_000)


@dataclass
class Commit:
    id: str
    parents: list[Commit] = field(default_factory=list)
    line_count: int = 0


class Pair(NamedTuple):
    first: Commit
    second: int


class Aliased(BaseModel):
    head: Commit = Field(validation_alias="headCommit")
    owner: str = Field(validation_alias=AliasPath("repository", "owner"))


@struct
@dataclass
class Counts:
    counts: list[int]


COMMIT = {"id": "c", "added": UNREAD}


@pytest.mark.parametrize(
    ("kind", "content", "expected"),
    [
        (Commit, COMMIT | {"parents": [COMMIT]}, Commit("c", [Commit("c")])),
        (dict[str, Commit | None], {"a": COMMIT, "b": None}, {"a": Commit("c"), "b": None}),
        (Pair, [COMMIT, 2], Pair(Commit("c"), 2)),
        (
            Aliased,
            {"headCommit": COMMIT, "repository": {"owner": "o"}},
            Aliased(headCommit=Commit("c"), repository={"owner": "o"}),
        ),
        (dict[str, Any], {"text": "ä" * 300, "list": [1]}, {"text": "ä" * 300, "list": [1]}),
    ],
)
def test_a_large_body_arrives_if_the_declared_fields_fit(small_limit, kind, content, expected):
    read, feed = waiting_for(kind, key="ids.1")
    kit = Cluster(read)
    assert kit.deliver(feed, {"files": UNREAD, "ids": [UNREAD, "a"], "data": content}) == "waiting"
    assert not is_stored(kit.engine, "marker")
    assert kit.start(read).result == expected


def test_the_key_can_be_an_undeclared_field_of_the_whole_body(small_limit):
    read, feed = waiting_for(make_dataclass("Paid", [("amount", Decimal)]), key="order.id", path=None)
    kit = Cluster(read)
    body = f'{{"amount": 12345678901234567890.10, "order": {{"id": "a", "files": {json.dumps(UNREAD)}}}}}'
    run_blocking(deliver(kit.client(), feed.name, "1", body.encode(), ""))
    assert kit.start(read).result.amount == Decimal("12345678901234567890.10")


@pytest.mark.parametrize(
    ("body", "error"),
    [
        (json.dumps({"id": "a", "data": {"id": "c" * 2_000}}), "larger than an event's limit"),
        (json.dumps({"id": "a", "data": COMMIT | {"lineCount": 3}}), "the key line_count, not lineCount"),
        (json.dumps({"id": "a", "data": UNREAD[:9], "files": UNREAD}), "does not fit"),
        (json.dumps({"id": UNREAD, "data": COMMIT}), "the key is missing"),
        (json.dumps({"id": "a", "data": COMMIT})[:-1], "not valid JSON"),
        ("[" * 500_000, "not valid JSON"),
    ],
    ids=["large", "misspelt", "wrong", "keyless", "cut", "deep"],
)
def test_a_large_body_that_does_not_fit_is_an_incident(small_limit, body, error):
    read, feed = waiting_for(Commit)
    kit = Cluster(read)
    assert run_blocking(deliver(kit.client(), feed.name, "1", body.encode(), "")).state == WebhookDelivery.FAILED
    assert error in kit.incidents()[0].error


def test_a_corrected_declaration_needs_the_body_again(small_limit):
    old, feed = waiting_for(make_dataclass("Paid", [("note", int)]))
    new, _ = waiting_for(make_dataclass("Paid", [("note", str), ("cents", int, 0)]))
    kit = Cluster(old)
    payload = {"id": "a", "data": {"note": "n", "cents": 5, "files": UNREAD}}
    assert kit.deliver(feed, payload, id="1") == "failed"
    kit.deploy(new, force=True)
    (refusal,) = kit.rescue_incident(*kit.incidents()).refusals.values()
    assert "send the delivery again" in refusal
    assert [kit.deliver(feed, payload, id="1") for _ in range(2)] == ["waiting"] * 2
    assert (kit.start(new).result.cents, kit.incidents(), len(deliveries(kit.engine, "feed"))) == (5, [], 1)


@pytest.mark.parametrize("kind", [int, Commit, Counts, dict[str, int], list[int], list[Commit]])
def test_the_parts_of_a_wrong_body_are_not_converted_one_by_one(monkeypatch, kind):
    calls = []
    for owner, name in (incoming, "_as_meant"), (places.Place, "_add"):
        original = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *given, original=original: calls.append(1) or original(*given))
    read, feed = waiting_for(kind)
    kit = Cluster(read)
    wide = [[[]]] * 2_000
    for content in wide, {"id": wide, "counts": wide}, {"id": dict.fromkeys(map(str, range(2_000)), [0])}:
        assert kit.deliver(feed, {"id": "a", "data": content}) == "failed"
        assert Gateway(kit.engine).post("/v1/events/news/a", content).status == 400
    assert len(calls) < 1_000
