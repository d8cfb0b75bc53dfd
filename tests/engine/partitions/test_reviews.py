"""Exchanges between partitions after one side was recovered from a replica that lagged."""

from copy import deepcopy
from datetime import timedelta
from itertools import product

import pytest
from littlehorse.workflow import WorkflowThread

from konik.api.pb.event_requests_pb2 import DeleteCorrelatedEventRequest, PutCorrelatedEventRequest
from konik.api.pb.incidents_pb2 import IncidentList, ListIncidentsRequest, ResolveIncidentRequest
from konik.api.pb.schedules_pb2 import OVERLAP_SKIP, ScheduleOptions, ScheduleState
from konik.sdk import sleep, workflow
from konik.statemachine import limits, version
from konik.statemachine.partitions import outbox
from konik.statemachine.runs import deliveries
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import schedule_state_key
from tests.engine.partitions import routed
from tests.engine.partitions.event_readers import BROADCAST, KEYS, ONCE, QUEUE, RUNS, Desk, news, other
from tests.engine.partitions.recovering import Survivor, errors_of, finish_review
from tests.engine.partitions.schedules import SCHEDULE, scheduled
from tests.engine.partitions.splitting import Splitting
from tests.engine.reading import status_of
from tests.samples import sample

pytestmark = pytest.mark.slow

consumed = pytest.mark.parametrize("config", [ONCE, QUEUE], ids=["once", "queue"])
any_event = pytest.mark.parametrize("config", [ONCE, QUEUE, BROADCAST], ids=["once", "queue", "kept"])
both_engines = pytest.mark.parametrize("name", ["reader", "built"])
either_side = pytest.mark.parametrize("side", [RUNS, KEYS], ids=["run", "key"])


@workflow
def timed(key: str) -> int:
    return news.wait(key, timeout=timedelta(seconds=10))


def built_timed(thread: WorkflowThread) -> None:
    thread.wait_for_event("news", timeout=10, correlation_id=thread.declare_str("key"))


@workflow
def late(key: str) -> int:
    sleep(timedelta(seconds=10))
    return news.wait(key)


@workflow
def relay(key: str) -> None:
    news.send(key, other.wait(key))


class Site(Desk):
    def __init__(self, config=QUEUE):
        super().__init__(config)
        self.definer.put_workflow(built_timed, "built-timed")
        for each in (timed, late, relay):
            self.definer.call("PutWfSpec", each.compiled.request)
        self.cluster.deliver()

    def lag(self, partition):
        return Survivor(self.cluster.partitions[partition])

    def recover(self, *survivors):
        for each in survivors:
            each.recover()
        finish_review(self.cluster)

    def send(self, content, guid=""):
        event = {"external_event_def_id": {"name": "news"}, "content": {"int": content}, "guid": guid}
        routed.call(self.cluster, "PutCorrelatedEvent", PutCorrelatedEventRequest(key=self.key, **event))
        self.cluster.deliver()

    def control(self, method, id):
        super().control(method, id)
        self.cluster.deliver()

    def status(self, id):
        return status_of(self.cluster.home(id), id)

    def errors(self, id):
        return " ".join(errors_of(self.cluster.home(id).view, id))

    @property
    def incidents(self):
        found = (each.get("ListIncidents", ListIncidentsRequest(), IncidentList) for each in self.cluster.partitions)
        return [incident for each in found for incident in each.results]

    def resolve(self, action):
        (incident,) = self.incidents
        request = ResolveIncidentRequest(wf_spec_name=incident.wf_spec_name, id=incident.id, action=action)
        routed.call(self.cluster, "ResolveIncident", request)
        finish_review(self.cluster)


# -- the key has lost entries ----------------------------------------------------------------------------------------


@any_event
@both_engines
def test_a_wait_that_its_key_has_lost_gets_its_event(config, name):
    site = Site(config)
    survivor = site.lag(KEYS)
    id = site.start(name)
    survivor.recover()
    site.send(7)
    site.recover()
    assert (site.status(id), site.incidents) == ("COMPLETED", [])


def test_a_review_reaches_all_waits_in_small_batches(monkeypatch):
    monkeypatch.setattr(limits, "SWEPT_PER_TRANSACTION_MAX", 1)
    site = Site(ONCE)
    site.key = site.cluster.key(0, "news")
    survivor = site.lag(0)
    ids = [site.start(partition=partition) for partition in (RUNS, RUNS, RUNS, KEYS)]
    site.control("StopWfRun", ids[1])
    survivor.recover()
    site.send(7)
    site.recover()
    site.control("ResumeWfRun", ids[1])
    assert [site.result(id) for id in ids] == [7] * 4


@consumed
@both_engines
def test_an_event_that_a_deleted_run_has_taken_is_not_delivered_again(config, name):
    site = Site(config)
    site.send(7)
    survivor = site.lag(KEYS)
    site.runs.delete(site.start(name))
    survivor.recover()
    id = site.start(partition=KEYS)
    site.recover()
    site.send(8)
    assert (site.result(id), site.incidents, site.stored) == (8, [], [])


@consumed
@pytest.mark.parametrize("is_early", [True, False])
def test_a_lost_event_that_was_taken_can_be_sent_again_with_its_id(config, is_early):
    site = Site(config)
    id, survivor = site.start(), site.lag(KEYS)
    site.send(7, "first")
    survivor.recover() if is_early else site.recover(survivor)
    site.send(7, "first")
    site.recover()
    assert (site.result(id), site.read()) == (7, None)


@consumed
@pytest.mark.parametrize(("end", "left"), [("ResumeWfRun", None), ("TerminateWfRun", 7)])
@pytest.mark.parametrize("lost", ["offer", "answer"])
def test_the_offer_of_a_paused_run_is_decided_once(config, end, left, lost):
    site = Site(config)
    site.send(7)
    survivor, id = site.lag(KEYS), site.cluster.run_id(RUNS)
    site.runs.start(id, "reader", key=site.key)
    site.control("StopWfRun", id)
    if lost == "answer":
        survivor = site.lag(KEYS)
        site.control(end, id)
    site.recover(survivor)
    second = site.start(partition=0)
    if lost == "offer":
        assert site.result(second) is None
        site.control(end, id)
    assert (site.result(second), site.incidents, site.stored) == (left, [], [])


def test_a_waiter_that_a_lost_broadcast_has_passed_over_is_an_incident():
    site = Site(ONCE)
    near, far, survivor = site.start(partition=KEYS), site.start(), site.lag(KEYS)
    site.cluster.wait(1)
    site.send(7)
    site.recover(survivor)
    assert (site.result(far), site.errors(far)) == (7, "")
    assert "Send the event again" in site.errors(near)


# -- the run has lost entries ----------------------------------------------------------------------------------------


@any_event
@both_engines
def test_an_offer_that_its_run_has_lost_is_repeated(config, name):
    site = Site(config)
    id, survivor = site.start(name), site.lag(RUNS)
    site.put(7)
    site.cluster.carry(KEYS)
    site.recover(survivor)
    assert (site.status(id), site.incidents) == ("COMPLETED", [])
    assert site.read() == (7 if config is BROADCAST else None)


@consumed
def test_an_offer_to_a_lost_run_goes_to_the_next(config):
    site = Site(config)
    survivor = site.lag(RUNS)
    site.control("StopWfRun", site.start())
    site.send(7)
    site.recover(survivor)
    assert site.read() == 7


def lose_event(site, name="reader"):
    id, survivor = site.start(name), site.lag(RUNS)
    site.cluster.wait(10)
    site.send(7)
    site.recover(survivor)
    return id


@consumed
@pytest.mark.parametrize("name", ["reader", "built", "late"])
def test_a_run_that_has_lost_its_event_is_an_incident_until_it_is_rescued(config, name):
    site = Site(config)
    id = lose_event(site, name)
    assert "Send the event again" in site.errors(id)
    assert site.incidents[0].step.label == "event news"
    site.send(7)
    site.resolve("RESCUE")
    site.recover(site.lag(RUNS))
    assert (site.status(id), site.incidents) == ("COMPLETED", [])


@pytest.mark.parametrize("has_finished", [False, True])
def test_the_incident_of_a_lost_event_can_be_aborted(has_finished):
    site = Site()
    id = lose_event(site)
    if has_finished:
        site.send(8)
    site.resolve("ABORT")
    assert (site.status(id), site.incidents) == ("COMPLETED" if has_finished else "EXCEPTION", [])


def test_a_lost_run_that_had_taken_an_event_is_an_incident_when_it_is_started_again():
    site = Site()
    survivor, id = site.lag(RUNS), site.start()
    site.send(7)
    site.recover(survivor)
    site.runs.start(id, "reader", key=site.key)
    assert "Send the event again" in site.errors(id)


@consumed
@pytest.mark.parametrize("is_early", [True, False])
def test_an_offer_that_was_declined_in_lost_entries_is_withdrawn_or_reported(config, is_early):
    site = Site(config)
    site.control("StopWfRun", id := site.start())
    site.send(7)
    survivor = site.lag(RUNS)
    site.control("TerminateWfRun", id)
    assert site.read() == 7
    survivor.recover() if is_early else site.recover(survivor)
    site.control("ResumeWfRun", id)
    site.recover()
    site.send(8)
    assert (site.result(id), "duplicate" in site.errors(id)) == ((7, True) if is_early else (8, False))


def test_a_lost_copy_of_an_event_that_was_deleted_since_is_an_incident():
    site = Site(BROADCAST)
    id, survivor = site.start(), site.lag(RUNS)
    site.send(7)
    event = {"key": site.key, "external_event_def_id": {"name": "news"}}
    site.keys.call("DeleteCorrelatedEvent", DeleteCorrelatedEventRequest(id=event))
    site.recover(survivor)
    assert "Send the event again" in site.errors(id)


def test_an_incident_that_a_second_recovery_has_lost_is_reported_again():
    site = Site(ONCE)
    id, _, survivor = site.start(), site.start(partition=KEYS), site.lag(RUNS)
    site.put(7)
    site.cluster.carry(KEYS)
    for _ in range(2):
        site.recover(survivor)
        assert "Send the event again" in site.errors(id)


# -- timeouts and races ----------------------------------------------------------------------------------------------


@either_side
@pytest.mark.parametrize("name", ["timed", "built-timed"])
def test_a_wait_times_out_although_its_closing_was_lost(side, name):
    site = Site()
    id = site.start(name)
    site.runs.wait(10)
    survivor = site.lag(side)
    site.cluster.carry(RUNS)
    if side == RUNS:
        site.cluster.carry(KEYS)
    site.recover(survivor)
    assert site.status(id) == "ERROR"


def test_a_wait_does_not_time_out_while_a_suspended_key_has_its_event():
    site = Site()
    survivor, id = site.lag(KEYS), site.start("timed")
    survivor.recover()
    site.send(7)
    site.cluster.wait(20, down=[0])
    site.recover()
    assert site.result(id) == 7


@consumed
@pytest.mark.parametrize("name", ["timed", "built-timed"])
@pytest.mark.parametrize(("has_event", "is_resuming"), [(True, False), (True, True), (False, False)])
def test_a_wait_beside_its_suspended_key_times_out_only_without_an_event(config, name, has_event, is_resuming):
    site = Site(config)
    id = site.start(name, KEYS)
    site.lag(KEYS).recover()
    if has_event:
        site.send(7)
    while is_resuming and site.keys.view.get(deliveries.SUSPENDED_KEY):
        site.cluster.wait(0.01)
    site.cluster.wait(20, down=[0])
    site.recover()
    assert site.status(id) == ("COMPLETED" if has_event else "ERROR")
    assert site.keys.view.get(deliveries.RESUMING_KEY) is None


@any_event
@pytest.mark.parametrize("waiters", [0, 3])
@pytest.mark.parametrize("is_wait_lost", [False, True])
def test_an_event_at_a_suspended_key_expires_only_after_its_waiters_have_had_it(config, waiters, is_wait_lost):
    expiring = deepcopy(config)
    expiring.ttl_seconds = 30
    site = Site(expiring)
    survivor, ids = site.lag(KEYS), [site.start() for _ in range(waiters)]
    (survivor if is_wait_lost else site.lag(KEYS)).recover()
    for _ in range(waiters + 1 if config is QUEUE else 1):
        site.put(7)
    site.keys.wait(40)
    for _ in range(3):
        site.cluster.wait(1, down=[0])
    site.recover()
    assert ([site.result(id) for id in ids], site.stored) == ([7] * waiters, [])


def test_a_race_is_decided_although_a_confirmation_was_lost():
    site = Site()
    second, id = site.cluster.key(RUNS, "other"), site.cluster.run_id(RUNS)
    site.runs.correlate("other", second, 5)
    survivor = site.lag(KEYS)
    site.runs.start(id, "either", key=site.key, second=second)
    site.cluster.carry(RUNS)
    assert site.result(id) is None
    site.recover(survivor)
    assert site.result(id) == 5


# -- events that workflows send --------------------------------------------------------------------------------------


@either_side
@pytest.mark.parametrize("progress", ["stored", "answered", "taken"])
def test_a_sent_event_arrives_once(side, progress):
    site = Site()
    site.runs.event("other", 7, id := site.start("relay"))
    survivor = site.lag(side)
    site.cluster.carry(RUNS) if progress == "stored" else site.cluster.deliver()
    taken = site.read() if progress == "taken" else None
    site.recover(survivor)
    assert (site.status(id), taken or site.read(), site.read(), site.incidents) == ("COMPLETED", 7, None, [])


@pytest.mark.parametrize("again", [7, 8])
def test_a_lost_send_is_an_incident_unless_the_run_repeats_it_exactly(again):
    site = Site()
    id, survivor = site.start("relay"), site.lag(RUNS)
    site.runs.event("other", 7, id)
    site.cluster.deliver()
    site.recover(survivor)
    assert "Check its recipient" in site.errors(id)
    site.runs.event("other", again, id)
    assert (site.read(), site.read(), len(site.incidents)) == ((7, None, 0) if again == 7 else (7, 8, 1))


@consumed
def test_a_taken_event_whose_sender_was_lost_with_its_key_is_an_incident_when_it_is_sent_again(config):
    site = Site(config)
    id, survivor = site.start(), site.lag(KEYS)
    site.keys.event("other", 7, sender := site.start("relay", KEYS))
    site.cluster.deliver()
    site.recover(survivor)
    site.keys.start(sender, "relay", key=site.key)
    site.keys.event("other", 7, sender)
    assert (site.result(id), site.read()) == (7, 7)
    assert "Check for a duplicate" in site.errors(id)


def test_a_lost_event_that_its_key_now_refuses_is_an_incident_of_its_sender():
    site = Site(ONCE)
    id, survivor = site.start("relay"), site.lag(KEYS)
    site.runs.event("other", 7, id)
    site.cluster.deliver()
    survivor.recover()
    site.send(8)
    site.recover()
    assert "has now refused it" in site.errors(id)


# -- schedules -------------------------------------------------------------------------------------------------------


def state_of(home):
    return ScheduleState.FromString(home.view.pairs[schedule_state_key("default", SCHEDULE)])


def fire_elsewhere():
    """Returns a schedule's run in another partition, and a survivor of each partition from before its start."""
    cluster, home = scheduled(20, ScheduleOptions(overlap=OVERLAP_SKIP))
    while True:
        survivors = {each: Survivor(each) for each in cluster.partitions}
        cluster.wait(10)
        for firing in state_of(home).running:
            if cluster.home(firing.wf_run_id.id) is not home:
                return cluster, home, firing.wf_run_id.id, survivors


def test_a_schedule_hears_again_that_its_run_has_finished():
    cluster, home, _, _ = fire_elsewhere()
    survivor = Survivor(home)
    cluster.wait(25)
    survivor.recover()
    finish_review(cluster)
    assert not state_of(home).running


def test_a_lost_run_of_a_schedule_is_an_incident_and_blocks_no_later_one():
    cluster, home, id, survivors = fire_elsewhere()
    survivors[cluster.home(id)].recover()
    finish_review(cluster)
    assert not state_of(home).running
    assert "Backfill its time" in errors_of(cluster.home(id).view, id)[0]


def test_a_time_that_a_schedule_fires_again_finds_its_run():
    cluster, home, id, survivors = fire_elsewhere()
    survivors[home].recover()
    finish_review(cluster)
    assert not errors_of(cluster.home(id).view, id)
    assert state_of(home).recent[-1].wf_run_id.id == id
    cluster.wait(25)
    assert not state_of(home).running and not state_of(home).failed_to_start


def test_a_time_whose_run_has_a_random_id_and_that_fires_again_is_an_incident(monkeypatch):
    monkeypatch.setattr(version, "RESTORABLE_IDS", version.Change(version.KNOWN + 1))
    cluster, home, id, survivors = fire_elsewhere()
    survivors[home].recover()
    finish_review(cluster)
    assert "second run" in errors_of(cluster.home(id).view, id)[0]


# -- the review itself -----------------------------------------------------------------------------------------------


def lose_take_and_wait(site):
    site.send(7)
    survivor = site.lag(KEYS)
    site.start()
    return survivor, site.start()


@pytest.mark.parametrize(("trouble", "second"), sample(product(["recovery", "split"], [0, RUNS, KEYS]), every=2))
def test_a_review_finishes_in_spite_of_further_trouble(trouble, second):
    site = Site()
    survivor, id = lose_take_and_wait(site)
    survivor.recover()
    unaware = site.lag(second)
    for _ in range(3):
        site.cluster.wait(0.25, down=[RUNS if second == 0 else 0])
    if trouble == "recovery":
        unaware.recover()
    else:
        split = Splitting(site.cluster.partitions, second)
        split.fork()
        split.finish()
    site.send(8)
    site.recover()
    assert (site.result(id), site.incidents) == (8, [])


def test_a_review_does_not_fill_the_outbox(monkeypatch):
    site = Site(ONCE)
    survivor, ids = site.lag(KEYS), [site.start() for _ in range(8)]
    monkeypatch.setattr(limits, "SWEPT_PER_TRANSACTION_MAX", 2)
    monkeypatch.setattr(limits, "SPOOL_RECORDS_MAX", 8)
    survivor.recover()
    site.cluster.deliver()
    for _ in range(20):
        site.runs.wait(0.25)
    assert not outbox.SPOOL.is_full(site.runs.view)
    site.send(7)
    site.recover()
    assert [site.result(id) for id in ids] == [7] * 8


def test_all_partitions_can_be_recovered_at_once_after_a_long_outage():
    site = Site()
    survivor, id = lose_take_and_wait(site)
    for each in site.cluster.partitions:
        each.now_ms += 3 * limits.DELIVERY_RETENTION_MS
    site.recover(site.lag(0), site.lag(RUNS), survivor)
    site.send(8)
    assert (site.result(id), site.incidents) == (8, [])


@pytest.mark.parametrize(("side", "error"), [(RUNS, "went back too far"), (KEYS, "Check for a duplicate")])
def test_what_a_survivor_has_from_before_the_oldest_record_is_an_incident(side, error):
    site = Site()
    site.send(7)
    site.runs.start(id := site.cluster.run_id(RUNS), "reader", key=site.key)
    survivor = site.lag(side)
    site.cluster.wait(1)
    site.cluster.wait(limits.DELIVERY_RETENTION_MS / 1000 + 1)
    site.recover(survivor)
    assert error in site.errors(id if side == RUNS else site.start())


@either_side
def test_records_expire_and_their_absence_is_no_loss(side):
    site = Site()
    site.runs.event("other", 7, site.start("relay"))
    site.runs.delete(id := site.start())
    site.cluster.partitions[side].wait(limits.DELIVERY_RETENTION_MS / 1000 + 1)
    site.recover(site.lag(KEYS))
    site.runs.start(id, "reader", key=site.key)
    site.cluster.wait(limits.DELIVERY_RETENTION_MS / 1000 + 1)
    assert (site.result(id), site.incidents) == (None, [])
    assert not [key for each in site.cluster.partitions for key in each.view.pairs if key.startswith(keys.DELIVERY)]
