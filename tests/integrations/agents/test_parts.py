"""The parts that the adapters share, without a framework."""

import json
import logging
import threading
from collections import Counter, defaultdict, deque
from dataclasses import dataclass, field
from datetime import datetime
from types import SimpleNamespace
from zoneinfo import ZoneInfo

import pytest
from pydantic import BaseModel, ConfigDict, RootModel, SecretStr

from konik.sdk import WorkerError
from konik.sdk.agents.context_changes import Watcher
from konik.sdk.agents.exact_values import Inexact, decode, encode
from tests.integrations.agents.differential.harness import API_KEY, VALUES, Account, Handle, Session


class Open(BaseModel):
    model_config = ConfigDict(extra="allow")
    size: int = 1


@dataclass(frozen=True, slots=True)
class Slotted:
    key: str = field(default=None, repr=False)


def local():
    @dataclass
    class Local:
        number: int

    return Local(1)


@pytest.mark.parametrize(
    "value",
    [
        *(each() for each in VALUES.values()),
        [Open(other=(1,)), RootModel[list[int]]([1]), Slotted(), local()],
        [b"\xff", deque([1], 3), Counter("aab"), defaultdict(list, a=[1]), float("inf")],
        datetime(2030, 10, 27, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin")),
    ],
)
def test_a_value_comes_back_with_its_classes(value):
    restored = decode(json.loads(json.dumps(encode(value))))
    assert (restored, repr(restored)) == (value, repr(value))


@pytest.mark.parametrize("value", [SecretStr(API_KEY), Account(name="a", key=API_KEY), Slotted(API_KEY), Handle()])
def test_what_a_class_hides_is_not_stored(value):
    with pytest.raises(Inexact):
        encode([value])


@pytest.mark.parametrize("path", ["subprocess:Popen", "os:system", "missing:Class"])
def test_a_checkpoint_creates_only_plain_objects(path):
    with pytest.raises(WorkerError, match="has not loaded"):
        decode({"$": path, "attributes": {}})


def context():
    return SimpleNamespace(session=Session(), settings={"key": API_KEY, "old": 1}, lock=threading.Lock())


def changed(keep):
    watcher = Watcher({"deps": (deps := context())}, keep)
    deps.session.cart.append((1, 2))
    deps.settings["new"] = deps.settings.pop("old")
    deps.lock.acquire()
    return deps, json.loads(json.dumps(watcher.total()))


def test_a_change_from_an_earlier_release_replaces_only_the_value_that_the_agent_had():
    change = {
        "path": ["deps", "session", "cart"],
        "hash": "",
        "value": [["book"]],
        "before": "98f877ac0f4348973e0ae4dd65ccf728",
    }
    Watcher({"deps": (deps := context())}, None).apply([change])
    assert deps.session.cart == ["book"]
    with pytest.raises(WorkerError, match="changed deps.session.cart"):
        Watcher({"deps": deps}, None).apply([change])


def test_only_the_changed_parts_of_a_context_are_kept():
    deps, changes = changed(keep=True)
    assert API_KEY not in str(changes)
    cart = (other := context()).session.cart
    Watcher({"deps": other}, True).apply(changes)
    assert (other.session, other.settings, cart) == (deps.session, deps.settings, [(1, 2)])


def test_neither_a_value_nor_a_key_is_stored_unasked(caplog):
    watcher = Watcher({"deps": (deps := context())}, None)
    deps.session.key = deps.settings["token"] = deps.settings[API_KEY] = API_KEY + "0"
    changes = watcher.total()
    assert sorted(each["path"] for each in changes) == [["deps", "session", "key"], ["deps", "settings"]]
    assert API_KEY not in str(changes) + caplog.text


def test_a_change_that_is_not_kept_warns_once_and_fails_a_replay_that_lacks_it(caplog):
    with caplog.at_level(logging.WARNING):
        deps, changes = changed(keep=None)
    assert len(caplog.records) == 1 and "deps.session.cart" in caplog.text
    assert all("value" not in each for each in changes)
    Watcher({"deps": deps}, None).apply(changes)
    Watcher({"deps": context()}, False).apply(changes)
    with pytest.raises(WorkerError, match="changed deps.session.cart .* keep_changes=True"):
        Watcher({"deps": context()}, None).apply(changes)


def with_accounts():
    accounts = [{"name": "a"}, {"name": "b"}]
    return SimpleNamespace(accounts=accounts, selected=accounts[0], recent=accounts[:1])


def test_choosing_another_object_of_the_context_is_a_change():
    watcher = Watcher({"deps": (deps := with_accounts())}, True)
    deps.selected = deps.recent[0] = deps.accounts[1]
    Watcher({"deps": (retried := with_accounts())}, True).apply(watcher.total())
    assert retried == deps


def test_replacing_a_shared_list_leaves_its_other_holder_alone():
    def shared():
        return SimpleNamespace(defaults=(items := [1]), chosen=items)

    watcher = Watcher({"deps": (deps := shared())}, True)
    deps.chosen = [2]
    Watcher({"deps": (retried := shared())}, True).apply(watcher.total())
    assert retried == deps
