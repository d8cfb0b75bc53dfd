"""An event that comes after its wait has ended is refused for a day, and is late for as long as that run is kept."""

from datetime import timedelta

import pytest

from konik.api.pb.event_requests_pb2 import DeleteCorrelatedEventRequest
from konik.api.pb.external_event_pb2 import CorrelatedEvent
from konik.api.pb.ids_pb2 import CorrelatedEventId
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import Event, FailedPrecondition, Masked, Webhook, first, restart, sleep, workflow
from konik.statemachine import limits, version
from konik.statemachine.storage import keys
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version
from tests.workflows.webhooks.shop import states

HOUR, DAY = timedelta(hours=1), timedelta(days=1)
paid = Event("paid", int)
bank = Webhook("bank", paid, signature="standard", key="order", content="cents")
ID = CorrelatedEventId(key="o-1", external_event_def_id={"name": "paid"})


@workflow
def buy(order: str) -> int:
    try:
        return paid.wait(order, timeout=HOUR)
    except TimeoutError:
        return 0


@workflow
def continues(order: str) -> None:
    try:
        paid.wait(order, timeout=HOUR)
    except TimeoutError:
        sleep(100 * DAY)


@workflow
def races(order: str) -> None:
    first(lambda: paid.wait(order), lambda: sleep(HOUR))


@workflow
def fails(order: str) -> int:
    return paid.wait(order, timeout=HOUR)


@workflow
def waits(order: str, days: int = 0) -> int:
    sleep(days * DAY)
    return paid.wait(order)


def expired(flow=buy):
    """Returns a cluster in which the day after the timeout of the order o-1 is over, and that order's run."""
    cluster = Cluster(flow, waits)
    run = cluster.start(flow, "o-1")
    cluster.skip(HOUR + DAY)
    return cluster, run


def delete(cluster, run):
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))


def traces(cluster):
    return [key for key, raw in cluster.engine.view.pairs.items() if key[:1] in keys.HOMES and b"o-1" in key + raw]


# The first day


@pytest.mark.parametrize("flow", [buy, continues, races])
def test_an_event_is_refused_after_its_wait_has_run_out_of_time(flow):
    cluster = Cluster(flow)
    cluster.start(flow, "o-1")
    cluster.skip(DAY)
    with pytest.raises(FailedPrecondition, match="stopped waiting for the event paid"):
        cluster.send(paid, "o-1", 5)


@pytest.mark.parametrize("end", [lambda _, run: run.abort(), lambda _, run: run.terminate(), delete])
def test_an_event_is_refused_after_its_run_was_stopped(end):
    cluster = Cluster(waits)
    end(cluster, cluster.start(waits, "o-1"))
    with pytest.raises(FailedPrecondition, match="stopped waiting"):
        cluster.send(paid, "o-1", 5)


def test_a_run_that_waits_again_after_a_timeout_gets_the_event():
    @workflow
    def reminds(order: str) -> int:
        while True:
            try:
                return paid.wait(order, timeout=HOUR)
            except TimeoutError:
                sleep(HOUR)

    cluster = Cluster(reminds)
    run = cluster.start(reminds, "o-1")
    cluster.skip(1.5 * HOUR)
    cluster.send(paid, "o-1", 5)
    cluster.skip(2 * DAY)
    assert (run.result, cluster.incidents()) == (5, [])


def test_a_run_that_has_failed_at_its_wait_gets_the_event_after_a_rescue():
    cluster = Cluster(fails)
    run = cluster.start(fails, "o-1")
    cluster.skip(HOUR)
    cluster.send(paid, "o-1", 5)
    run.rescue()
    assert run.result == 5
    delete(cluster, run)
    cluster.skip(DAY)
    assert traces(cluster) == []


def test_a_run_that_started_before_the_timeout_and_is_on_its_way_gets_the_event():
    cluster = Cluster(buy, waits)
    run = cluster.start(waits, "o-1", 1)
    cluster.start(buy, "o-1")
    cluster.skip(HOUR)
    cluster.send(paid, "o-1", 5)
    cluster.skip(DAY)
    assert run.result == 5


def test_an_event_that_came_in_time_stays_for_the_next_run():
    cluster = Cluster(waits)
    run = cluster.start(waits, "o-1")
    run.pause()
    cluster.send(paid, "o-1", 5)
    cluster.skip(HOUR)
    run.terminate()
    assert cluster.start(waits, "o-1").result == 5


# Later


@pytest.mark.parametrize("flow", [buy, continues, races])
def test_a_late_event_is_an_incident_after_a_day(flow):
    cluster, run = expired(flow)
    cluster.send(paid, "o-1", 5)
    cluster.skip(DAY - HOUR)
    assert cluster.incidents() == []
    cluster.skip(HOUR)
    (incident,) = cluster.incidents()
    assert (incident.workflow, incident.runs) == ("event:paid", 1)
    assert f"{run.id.id} had stopped waiting for the key o-1" in incident.error
    assert cluster.engine.get("GetCorrelatedEvent", ID, CorrelatedEvent).content.int == 5


def test_an_event_after_the_timeout_of_a_paused_run_is_late():
    cluster = Cluster(buy)
    run = cluster.start(buy, "o-1")
    run.pause()
    cluster.skip(2 * HOUR)
    cluster.send(paid, "o-1", 5)
    cluster.skip(2 * DAY)
    run.resume()
    cluster.skip(HOUR)
    assert (run.result, len(cluster.incidents())) == (0, 1)


@pytest.mark.parametrize("days", [1, 5])
def test_only_a_run_that_started_before_a_late_event_takes_it(days):
    cluster, _ = expired()
    earlier = cluster.start(waits, "o-1", days)
    cluster.skip(HOUR)
    cluster.send(paid, "o-1", 5)
    later = cluster.start(waits, "o-1")
    cluster.skip(days * DAY)
    assert (earlier.result, later.status, cluster.incidents()) == (5, "RUNNING", [])


def test_a_late_event_does_not_block_one_for_a_new_run():
    cluster, _ = expired()
    cluster.send(paid, "o-1", 5)
    run = cluster.start(waits, "o-1", 1)
    cluster.send(paid, "o-1", 7)
    cluster.skip(DAY)
    assert (run.result, [incident.runs for incident in cluster.incidents()]) == (7, [1])


@pytest.mark.parametrize("is_waiting", [False, True])
def test_a_rescue_gives_a_late_event_to_any_run(is_waiting):
    cluster, _ = expired()
    cluster.send(paid, "o-1", 5, id="payment")
    cluster.skip(400 * DAY)
    cluster.send(paid, "o-1", 5, id="payment")
    run = cluster.start(waits, "o-1") if is_waiting else None
    assert cluster.rescue_incident(*cluster.incidents()).succeeded == 1
    assert (run or cluster.start(waits, "o-1")).result == 5
    cluster.skip(2 * DAY)
    assert cluster.incidents() == []


def test_a_rescued_event_that_no_run_takes_is_an_incident_again():
    cluster, _ = expired()
    cluster.send(paid, "o-1", 5)
    cluster.skip(DAY)
    cluster.rescue_incident(*cluster.incidents())
    assert cluster.incidents() == []
    cluster.skip(DAY)
    assert (len(cluster.incidents()), cluster.start(waits, "o-1").status) == (1, "RUNNING")


@pytest.mark.parametrize("is_dismissed", [False, True])
def test_a_dismissed_or_deleted_event_leaves_nothing(is_dismissed):
    cluster, run = expired()
    cluster.send(paid, "o-1", 5, id="payment")
    cluster.skip(DAY)
    delete(cluster, run)
    if is_dismissed:
        cluster.abort_incident(*cluster.incidents())
    else:
        cluster.engine.call("DeleteCorrelatedEvent", DeleteCorrelatedEventRequest(id=ID))
    assert (cluster.incidents(), traces(cluster)) == ([], [])


@pytest.mark.parametrize("is_rescued", [False, True])
def test_a_late_delivery_is_in_the_incident_of_its_webhook(is_rescued):
    cluster, _ = expired()
    assert cluster.deliver(bank, {"order": "o-1", "cents": 5}) == "waiting"
    cluster.skip(60 * DAY)
    (incident,) = cluster.incidents()
    run = cluster.start(waits, "o-1")
    assert (incident.workflow, run.status) == ("webhook:bank", "RUNNING")
    (cluster.rescue_incident if is_rescued else cluster.abort_incident)(incident)
    assert (run.status, cluster.incidents()) == ("COMPLETED" if is_rescued else "RUNNING", [])
    assert states(cluster.engine) == (["DELIVERED"] if is_rescued else [])


def test_an_incident_does_not_show_a_masked_key():
    @workflow
    def hides(order: Masked[str]) -> None:
        first(lambda: paid.wait(order), lambda: sleep(HOUR))

    cluster, _ = expired(hides)
    cluster.send(paid, "o-1", 5)
    cluster.skip(DAY)
    assert cluster.incidents()[0].error.endswith("waiting for its key")


def test_a_key_is_free_once_all_its_runs_are_deleted():
    cluster, older = expired()
    newer = cluster.start(buy, "o-1")
    cluster.skip(HOUR + DAY)
    delete(cluster, newer)
    assert any(key.startswith(keys.KEY_GUARD) for key in traces(cluster))
    delete(cluster, older)
    assert traces(cluster) == []
    cluster.send(paid, "o-1", 5)
    cluster.skip(2 * DAY)
    assert (cluster.incidents(), cluster.start(waits, "o-1").result) == ([], 5)


def test_a_run_that_drops_its_steps_keeps_its_latest_guards(monkeypatch):
    @workflow
    def rounds(number: int) -> None:
        try:
            paid.wait(number, timeout=HOUR)
        except TimeoutError:
            if number < 5:
                restart(number + 1)

    def guards():
        return sum(key.startswith(keys.KEY_GUARD) for key in cluster.engine.view.pairs)

    monkeypatch.setattr(limits, "EVENT_RECORDS_KEPT", 2)
    monkeypatch.setattr(limits, "EARLIER_STEPS_KEPT", 0)
    cluster = Cluster(rounds)
    run = cluster.start(rounds, 0)
    cluster.skip(2 * DAY)
    assert guards() == 3
    delete(cluster, run)
    assert guards() == 0


@pytest.mark.parametrize("options", [{"before_run": True}, {"queue": 5}])
def test_an_option_keeps_an_event_for_a_later_run(options):
    event = Event("kept", int, **options)

    @workflow
    def takes() -> int | None:
        return first(lambda: event.wait("o-1"), lambda: sleep(HOUR))

    cluster = Cluster(takes)
    cluster.start(takes)
    cluster.skip(HOUR)
    cluster.send(event, "o-1", 5)
    cluster.skip(2 * DAY)
    assert (cluster.incidents(), cluster.start(takes).result) == ([], 5)


def test_a_run_of_the_last_release_keeps_its_rules():
    cluster = cluster_of_version(8)
    with sdk_of_any_version("-old"):
        cluster.deploy(buy)
    cluster.start(buy, "o-1")
    activate(cluster, version.KNOWN)
    cluster.skip(HOUR)
    cluster.send(paid, "o-1", 5)
    cluster.skip(2 * DAY)
    assert (cluster.incidents(), cluster.start(buy, "o-1").result) == ([], 5)
