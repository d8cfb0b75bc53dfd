"""An erasure removes what waits at a run's keys, and lists what it keeps for another run."""

from datetime import timedelta

import pytest

from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import Event, KeptKey, Webhook, restart, run_id, sleep, workflow
from konik.statemachine import limits
from konik.statemachine.version import KNOWN
from konik.testing import Cluster
from tests.earlier_versions import cluster_of_version, sdk_of_any_version
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.erasure.planted import DAY, MARKER, RESULTS_KEPT, erased, traces
from tests.workflows.webhooks import shop

MINUTE = timedelta(minutes=1)

signed = Event("signed", str)
notes = Event("notes", str, queue=10)
early = Event("early", str, before_run=True)
signatures = Webhook("signatures", signed, signature="standard", key="key", content="text")


@workflow
def sign(key: str, after_days: int = 0) -> str:
    sleep(after_days * DAY)
    try:
        return signed.wait(key, timeout=DAY)
    except TimeoutError:
        return ""


@workflow
def take_note(key: str) -> str:
    return notes.wait(key)


@workflow
def by_id(is_waiting: bool) -> None:
    if is_waiting:
        signed.wait(run_id())
        notes.wait(run_id())
        early.wait(run_id())


@workflow
def rounds(key: str) -> None:
    if key:
        signed.wait(key)
        restart("")


def paid_twice(cluster):
    run = cluster.start(shop.buy, "order")
    assert [cluster.deliver(shop.bank, shop.payment("order", payer=MARKER)) for _ in "ab"] == ["delivered", "failed"]
    return run


def test_the_failed_deliveries_of_a_key_go_in_batches_and_those_of_other_keys_stay(monkeypatch):
    monkeypatch.setattr(limits, "DROPPED_PER_TRANSACTION_MAX", 2)
    cluster = Cluster(shop.buy)
    run = paid_twice(cluster)
    for _ in range(4):
        assert cluster.deliver(shop.bank, shop.payment("order", amount=MARKER)) == "failed"
    cluster.deliver(shop.bank, shop.payment("other", amount="much"))
    assert erased(cluster, run) == []
    assert sorted(shop.states(cluster.engine)) == ["DELIVERED", *["DISMISSED"] * 5, "FAILED"]


def test_a_delivery_that_has_failed_before_the_upgrade_goes():
    cluster = cluster_of_version(8)
    with sdk_of_any_version("-old"):
        cluster.deploy(shop.buy)
        run = paid_twice(cluster)
    cluster.engine.call("konik.RaiseVersion", RaiseVersion(version=KNOWN))
    cluster.skip(MINUTE)
    assert erased(cluster, run) == []


def test_a_failed_delivery_stays_only_for_a_run_that_has_started_before_it():
    cluster = Cluster(shop.buy)
    first = paid_twice(cluster)
    cluster.skip(MINUTE)
    second = cluster.start(shop.buy, "order")
    cluster.deliver(shop.bank, shop.payment("order", amount="much"))

    [kept] = first.erase()
    cluster.skip(RESULTS_KEPT)
    assert traces(cluster.engine) == []
    [incident] = cluster.incidents()
    assert kept == KeptKey("paid", "order", False, tuple(cluster.sync_client().incident_runs(incident)))
    second.terminate()
    assert second.erase() == []
    assert cluster.incidents() == []


def test_a_key_forgets_a_delivery_that_is_deleted():
    cluster = Cluster(shop.buy)
    cluster.deliver(shop.bank, shop.payment(MARKER, amount="much"))
    [delivery] = shop.deliveries(cluster.engine)
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=delivery.id))
    assert traces(cluster.engine) == []


@pytest.mark.parametrize("is_delivered", [False, True])
def test_late_events_go_whether_they_still_wait_or_are_in_an_incident(is_delivered):
    cluster = Cluster(sign)
    run = cluster.start(sign, MARKER)
    for _ in range(3):
        cluster.skip(3 * DAY)
        if is_delivered:
            cluster.deliver(signatures, {"key": MARKER, "text": MARKER})
        else:
            cluster.send(signed, MARKER, MARKER)
    assert cluster.incidents()
    assert erased(cluster, run) == []
    assert cluster.incidents() == []


def test_the_late_event_of_an_earlier_round_goes():
    cluster = Cluster(rounds)
    run = cluster.start(rounds, "key")
    cluster.send(signed, "key", "in time")
    cluster.skip(2 * DAY)
    cluster.send(signed, "key", MARKER)
    assert erased(cluster, run) == []


def test_a_late_event_stays_for_an_earlier_run_that_is_on_its_way_to_the_wait():
    cluster = Cluster(sign)
    slow = cluster.start(sign, "key", 5)
    run = cluster.start(sign, "key")
    cluster.skip(3 * DAY)
    cluster.send(signed, "key", "for the slow one")
    assert run.erase() == [KeptKey("signed", "key", True, ())]
    cluster.skip(3 * DAY)
    assert slow.result == "for the slow one"


def test_a_late_event_goes_although_a_later_run_waits_for_its_key():
    cluster = Cluster(sign)
    run = cluster.start(sign, "key")
    cluster.skip(3 * DAY)
    cluster.send(signed, "key", MARKER)
    cluster.skip(MINUTE)
    later = cluster.start(sign, "key")
    assert erased(cluster, run) == []
    assert (cluster.incidents(), later.status) == ([], "RUNNING")


def test_the_events_of_a_runs_code_that_are_keyed_by_its_id_go():
    cluster = Cluster(by_id, shop.refund)
    for event in (signed, notes, notes, early):
        cluster.send(event, "case-17", MARKER)
    cluster.send(shop.refunded, "case-17", 5)
    assert erased(cluster, cluster.start(by_id.options(id="case-17"), False)) == []
    assert cluster.start(shop.refund, "case-17").result == 5


def test_the_command_lists_a_queue_that_stays_for_the_next_run_and_says_how_to_remove_it(monkeypatch):
    cluster = connect(monkeypatch, Cluster(take_note))
    for _ in range(2):
        cluster.send(notes, "ada", MARKER)
    cluster.start(take_note.options(id="run"), "ada")
    listed, remedy = konik("erase", "run", "--yes").stdout.splitlines()
    assert listed == "kept for another run: the events notes at the key ada"

    konik(*remedy.partition("konik ")[2].split(), "--yes")
    cluster.skip(RESULTS_KEPT)
    assert traces(cluster.engine) == []
