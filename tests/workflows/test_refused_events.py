"""An event that no run can take goes back to its sender, and so does a doubled one."""

from datetime import timedelta
from uuid import UUID

import pytest

from konik.api.pb.event_requests_pb2 import DeleteCorrelatedEventRequest
from konik.api.pb.ids_pb2 import CorrelatedEventId
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import Event, FailedPrecondition, TaskFailed, first, interrupt, sleep, task, workflow
from konik.statemachine import version
from konik.statemachine.storage import keys
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version
from tests.workflows.run_records import dropped

HOUR, DAY = timedelta(hours=1), timedelta(days=1)
KEY = "6F9619FF-8B86-D011-B42D-00C04FC964FF"
cancelled, withdrawn = Event("cancelled", int), Event("withdrawn", int)


@workflow
def once(key: str) -> int:
    return cancelled.wait(key)


@workflow
def then_sleeps(key: str) -> int:
    found = cancelled.wait(key)
    sleep(HOUR)
    return found


@workflow
def until_zero(key: str) -> None:
    while cancelled.wait(key):
        sleep(HOUR)
    sleep(HOUR)


@workflow
def races(key: str) -> None:
    first(lambda: cancelled.wait(key), lambda: sleep(365 * DAY))


@workflow
def calls_twice(key: str) -> int:
    found = once(key)
    sleep(HOUR)
    return found + once(key)


@workflow
def sends(key: str) -> str:
    try:
        cancelled.send(key, 1)
    except TaskFailed:
        return "refused"
    return "sent"


@task
def fails() -> None:
    raise ConnectionError


@workflow
def handles(is_failing: bool = False) -> None:
    @interrupt(withdrawn)
    def on_withdrawn(value: int) -> None:
        pass

    if is_failing:
        fails()
    sleep(HOUR)


def started(flow, key="ada"):
    cluster = Cluster(flow, once, sends)
    run = cluster.start(flow, key)
    return cluster, run


def of_last_release(*flows):
    cluster = cluster_of_version(7)
    with sdk_of_any_version("-old"):
        cluster.deploy(*flows)
    return cluster


# Doubled events


@pytest.mark.parametrize("flow", [once, then_sleeps, races])
def test_a_doubled_event_is_refused_for_a_day(flow):
    cluster, run = started(flow)
    cluster.send(cancelled, "ada", 1)
    with pytest.raises(FailedPrecondition, match="before_run=True, or with a queue"):
        cluster.send(cancelled, "ada", 1)
    assert cluster.start(sends, "ada").result == "refused"
    cluster.skip(DAY)
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))
    assert not any(key.startswith(keys.KEY_GUARD) for key in cluster.engine.view.pairs)
    cluster.send(cancelled, "ada", 2)
    assert cluster.start(once, "ada").result == 2


def test_a_waiting_run_takes_a_further_event_and_the_day_starts_again():
    cluster, _ = started(once)
    cluster.send(cancelled, "ada", 1)
    cluster.skip(20 * HOUR)
    run = cluster.start(once, "ada")
    cluster.send(cancelled, "ada", 2)
    cluster.skip(20 * HOUR)
    with pytest.raises(FailedPrecondition):
        cluster.send(cancelled, "ada", 2)
    assert run.result == 2


@pytest.mark.parametrize("flow", [until_zero, calls_twice])
def test_a_busy_run_that_waits_again_gets_a_further_event(flow):
    cluster, run = started(flow)
    cluster.send(cancelled, "ada", 1)
    cluster.send(cancelled, "ada", 0)
    cluster.skip(2 * HOUR)
    assert run.status == "COMPLETED"
    with pytest.raises(FailedPrecondition):
        cluster.send(cancelled, "ada", 0)


@pytest.mark.parametrize("delay", [None, HOUR])
def test_a_new_run_on_its_way_to_the_wait_gets_a_further_event(delay):
    @workflow
    def late(key: str) -> int:
        sleep(HOUR)
        return cancelled.wait(key)

    cluster, _ = started(once)
    cluster.deploy(late)
    cluster.send(cancelled, "ada", 1)
    cluster.start(once, "bob")
    cluster.start(late, "cyd")
    with pytest.raises(FailedPrecondition):
        cluster.send(cancelled, "ada", 1)
    run = cluster.start(late.options(delay=delay), "ada")
    cluster.send(cancelled, "ada", 2)
    cluster.skip(2 * HOUR)
    assert run.result == 2


def test_an_event_that_was_sent_to_the_run_guards_the_key_too():
    cluster, run = started(once)
    cluster.interrupt(run, cancelled, 1)
    with pytest.raises(FailedPrecondition, match="before_run=True"):
        cluster.send(cancelled, "ada", 1)


def test_a_doubled_event_that_was_accepted_does_not_block_a_later_early_one():
    cluster, run = started(until_zero)
    for content in (0, 7):
        cluster.send(cancelled, "ada", content)
    cluster.skip(2 * HOUR)
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))
    cluster.skip(365 * DAY)
    cluster.send(cancelled, "ada", 3)
    assert cluster.start(once, "ada").result == 3


@pytest.mark.parametrize("is_paused", [False, True])
def test_a_doubled_event_that_was_accepted_is_dropped_by_the_next_run(is_paused):
    cluster, run = started(once if is_paused else until_zero)
    if is_paused:
        run.pause()
    cluster.send(cancelled, "ada", 0)
    cluster.send(cancelled, "ada", 7)
    run.resume()
    cluster.skip(2 * HOUR)
    later = cluster.start(once, "ada")
    assert (run.status, later.status, len(dropped(cluster, later))) == ("COMPLETED", "RUNNING", 1)
    cluster.send(cancelled, "ada", 3)
    assert later.result == 3


def test_a_deleted_run_takes_no_further_event_and_its_id_is_still_known():
    cluster, run = started(until_zero)
    cluster.send(cancelled, "ada", 1, id="click")
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))
    cluster.send(cancelled, "ada", 1, id="click")
    with pytest.raises(FailedPrecondition):
        cluster.send(cancelled, "ada", 1, id="other")
    assert cluster.start(once, "ada").status == "RUNNING"


@pytest.mark.parametrize("options", [{"before_run": True}, {"queue": 5}])
def test_an_option_keeps_a_further_event_for_a_later_run(options):
    event = Event("kept", int, **options)

    @workflow
    def takes() -> int:
        return event.wait("ada")

    cluster = Cluster(takes)
    cluster.start(takes)
    cluster.send(event, "ada", 1)
    cluster.send(event, "ada", 2)
    assert cluster.start(takes).result == 2


def test_workflows_of_the_last_release_keep_their_rules():
    cluster = of_last_release(once, sends)
    cluster.start(once, "ada")
    activate(cluster, version.KNOWN)
    cluster.send(cancelled, "ada", 1)
    cluster.send(cancelled, "ada", 2)
    assert cluster.start(once, "ada").result == 2
    cluster.deploy(then_sleeps)
    cluster.start(then_sleeps, "ada")
    assert [cluster.start(sends, "ada").result for _ in range(2)] == ["sent", "sent"]


# Handlers and finished runs


def test_an_event_for_a_handler_cannot_be_sent_by_key_until_a_workflow_waits_for_it():
    @workflow
    def waits() -> int:
        return withdrawn.wait("ada")

    cluster = Cluster(handles)
    with pytest.raises(FailedPrecondition, match="only an @interrupt handler"):
        cluster.send(withdrawn, "ada", 1)
    cluster.deploy(waits)
    cluster.send(withdrawn, "ada", 1)
    assert cluster.start(waits).result == 1


def test_an_earlier_version_that_waits_counts_while_it_has_a_live_run():
    @workflow(name="handles")
    def earlier(is_failing: bool = False) -> None:
        sleep(HOUR)
        withdrawn.wait("ada")

    cluster = Cluster(earlier)
    run = cluster.start(earlier)
    cluster.deploy(handles)
    cluster.send(withdrawn, "ada", 1)
    cluster.skip(HOUR)
    assert run.status == "COMPLETED"
    with pytest.raises(FailedPrecondition, match="only an @interrupt handler"):
        cluster.send(withdrawn, "bob", 1)


def test_a_finished_run_refuses_an_event_unless_it_can_be_rescued():
    cluster = Cluster(handles)
    completed, failed, aborted = cluster.start(handles), cluster.start(handles, True), cluster.start(handles)
    aborted.abort()
    cluster.skip(HOUR)
    for run in (completed, aborted):
        with pytest.raises(FailedPrecondition, match="has finished"):
            cluster.interrupt(run, withdrawn, 1)
    assert failed.status == "ERROR"
    cluster.interrupt(failed, withdrawn, 1)


# UUIDs


@pytest.mark.parametrize("is_early", [False, True])
@pytest.mark.parametrize(("awaited", "sent"), [(KEY, KEY), (KEY, UUID(KEY)), (KEY.lower(), KEY)])
def test_a_uuid_has_no_letter_case(awaited, sent, is_early):
    cluster = Cluster(once)
    run = None if is_early else cluster.start(once, awaited)
    cluster.send(cancelled, sent, 1)
    assert (run or cluster.start(once, awaited)).result == 1


def test_a_workflow_and_a_deletion_can_write_a_uuid_in_capitals():
    cluster, run = started(once, KEY.lower())
    assert (cluster.start(sends, KEY).result, run.result) == ("sent", 1)
    cluster.skip(DAY)
    cluster.send(cancelled, KEY, 2)
    id = CorrelatedEventId(key=KEY, external_event_def_id={"name": "cancelled"})
    cluster.engine.call("DeleteCorrelatedEvent", DeleteCorrelatedEventRequest(id=id))
    assert cluster.start(once, KEY).status == "RUNNING"


def test_other_keys_and_the_ids_of_runs_keep_their_letter_case():
    cluster = Cluster(once)
    run = cluster.start(once.options(id=KEY.lower()), "ada")
    cluster.send(cancelled, "ADA", 1)
    with pytest.raises(FailedPrecondition, match="lower case"):
        cluster.sync_client().interrupt(KEY, cancelled, 1)
    assert run.status == "RUNNING"


def test_a_wait_and_an_event_of_the_last_release_keep_their_capitals():
    cluster, other = of_last_release(once), KEY.replace("6F", "7F")
    waiting = cluster.start(once, KEY)
    cluster.send(cancelled, other, 2)
    activate(cluster, version.KNOWN)
    cluster.deploy(once)
    cluster.send(cancelled, KEY, 1)
    assert (waiting.result, cluster.start(once, other).result) == (1, 2)
