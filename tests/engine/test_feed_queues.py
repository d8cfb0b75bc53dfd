"""A subscription's queue: acknowledgements, its bound, waiting, and who may use it."""

import pytest

from konik.api.pb import changes_pb2 as pb
from konik.api.pb import security_pb2 as acl
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.statemachine import limits, meta
from konik.statemachine.entry import KeyChanged
from konik.statemachine.rejection import Code
from konik.testing.engine import Refused
from tests.engine.feed import Feed, line, stored


@pytest.fixture(autouse=True)
def workflow(cluster):
    cluster.put_workflow(lambda thread: None)


def start(cluster, *numbers):
    for number in numbers:
        cluster.start(f"run-{number}")


def completed(*numbers):
    return [f"run-{number} COMPLETED" for number in numbers]


def test_a_new_reader_continues_after_the_acknowledged_change_with_the_same_ids(cluster):
    feed = Feed(cluster)
    cluster.apply(*(cluster.command("RunWf", RunWfRequest(wf_spec_name="wf", id=f"run-{n}")) for n in range(3)))
    start(cluster, 3)
    first = feed.read()
    assert len({change.id for change in first}) == feed.summary.waiting == 4
    feed.ack(first[1].position)
    feed.ack(first[0].position)
    assert Feed(cluster).read() == first[2:]
    assert feed.summary.waiting == 2
    feed.ack()
    assert (feed.summary.waiting, feed.summary.size_bytes, len(stored(cluster))) == (0, 0, 1)


def test_a_slow_reader_gets_a_gap_and_then_the_latest_changes(cluster):
    slow, quick = Feed(cluster, "slow", max_bytes=1_024), Feed(cluster, "quick", max_bytes=1_024)
    for number in range(20):
        start(cluster, number)
        assert quick.lines() == completed(number)
        quick.ack()
        assert slow.summary.size_bytes <= 1_024
    gap, *rest = slow.read()
    assert line(gap) == "gap" and list(map(line, rest)) == completed(*range(20 - len(rest), 20))
    assert (slow.summary.has_gap, slow.summary.waiting, quick.summary.has_gap) == (True, len(rest), False)
    assert Feed(cluster, "slow", max_bytes=1_024).read()[0] == gap
    slow.ack(gap.position)
    assert not slow.summary.has_gap and Feed(cluster, "slow").read() == rest


def test_a_reader_that_has_read_the_dropped_changes_gets_no_gap(cluster):
    feed = Feed(cluster, max_bytes=1_024)
    for number in range(20):
        start(cluster, number)
        assert feed.lines() == completed(number)


def test_a_queue_shrinks_to_a_lower_bound(cluster):
    Feed(cluster)
    start(cluster, *range(20))
    feed = Feed(cluster, max_bytes=1_024)
    start(cluster, *range(20, 40))
    assert feed.summary.size_bytes <= 1_024 and feed.lines()[0] == "gap"


def test_a_backlog_is_read_and_deleted_in_portions(cluster, monkeypatch):
    for name in ("PAGE_RESULTS_MAX", "DELETED_PER_TRANSACTION_MAX", "FEED_ROW_BYTES_MAX"):
        monkeypatch.setattr(limits, name, 2)
    feed, unread = Feed(cluster), Feed(cluster, "unread")
    cluster.apply(*(cluster.command("RunWf", RunWfRequest(wf_spec_name="wf", id=f"run-{n}")) for n in range(7)))
    assert len(cluster.get("AwaitChanges", feed.request(), pb.ChangeBatch).changes) == 2
    assert feed.lines() == completed(*range(7))
    feed.ack()
    unread.delete()
    assert len(stored(cluster)) == 1


def test_a_reader_waits_for_the_key_that_the_next_change_signals(cluster):
    feed = Feed(cluster)
    for wake in (lambda: start(cluster, 1), feed.delete):
        feed.read()
        result = cluster.machine.query("AwaitChanges", "default", "anonymous", feed.request().SerializeToString())
        cluster.effects.clear()
        wake()
        assert result.code is Code.DEADLINE_EXCEEDED and KeyChanged(result.awaits) in cluster.effects


def test_the_cursor_of_a_deleted_subscription_is_refused_by_its_namesake(cluster):
    old = Feed(cluster)
    start(cluster, 1)
    old.read()
    old.delete()
    new = Feed(cluster)
    start(cluster, 2)
    for use in (old.read, old.ack):
        with pytest.raises(Refused, match="the subscription feed was deleted"):
            use()
    assert new.lines() == completed(2)


def test_a_cursor_from_before_a_restore_hides_no_later_change(cluster):
    feed = Feed(cluster)
    start(cluster, 0)
    backup = cluster.view.snapshot()
    start(cluster, 1, 2, 3)
    lost = feed.read()
    cluster.view.restore(backup)
    cluster.machine.replaced()
    cluster.begin_term(meta.term(cluster.view) + 1_000_000)
    start(cluster, 4)
    feed.ack()
    (change,) = feed.read()
    assert [line(change)] == completed(4) and change.id not in [each.id for each in lost]


def test_an_acknowledgement_beyond_the_end_covers_no_later_change(cluster):
    feed = Feed(cluster)
    feed.ack(2**64 - 1)
    start(cluster, 1)
    assert feed.lines() == completed(1)


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"name": "no spaces"}, "SubscriptionName must be"),
        ({"kinds": [77]}, "77 is not a kind of change"),
        ({"max_bytes": 5}, "max_bytes is 5, and must be from 1,024"),
    ],
)
def test_wrong_settings_are_refused(cluster, settings, message):
    with pytest.raises(Refused, match=message):
        Feed(cluster, **settings)


def test_the_subscriptions_of_a_tenant_are_limited(cluster):
    for number in (*range(limits.SUBSCRIPTIONS_MAX), 0):
        Feed(cluster, f"feed-{number}")
    with pytest.raises(Refused, match="at most 10 subscriptions"):
        Feed(cluster)


def act_as(cluster, *acls):
    cluster.principal = "anonymous"
    cluster.call("PutPrincipal", acl.PutPrincipalRequest(id="reader", global_acls={"acls": acls}, overwrite=True))
    cluster.principal = "reader"


READS = acl.ServerACL(resources=[acl.ACL_WORKFLOW], allowed_actions=[acl.READ])
OWNS = acl.ServerACL(resources=[acl.ACL_WORKFLOW], allowed_actions=[acl.READ, acl.WRITE_METADATA], name="feed")


def test_a_caller_needs_to_read_all_objects_of_the_kinds(cluster):
    everything, runs = Feed(cluster, "everything"), Feed(cluster, kinds=[pb.CHANGE_WF_RUN])
    start(cluster, 1)
    act_as(cluster, OWNS)
    with pytest.raises(Refused, match="Missing permissions"):
        runs.read()
    act_as(cluster, OWNS, READS)
    assert Feed(cluster, kinds=[pb.CHANGE_WF_RUN]).lines() == completed(1)
    for use in (everything.read, lambda: Feed(cluster)):
        with pytest.raises(Refused, match="Missing permissions"):
            use()


def test_narrowing_a_subscription_does_not_reveal_what_it_has_stored(cluster):
    Feed(cluster)
    cluster.put_task_def("secret")
    act_as(cluster, OWNS, READS)
    with pytest.raises(Refused, match="Missing permissions"):
        Feed(cluster, kinds=[pb.CHANGE_WF_RUN]).read()


def test_a_caller_who_may_only_read_cannot_take_changes_from_others(cluster):
    feed = Feed(cluster, kinds=[pb.CHANGE_WF_RUN])
    start(cluster, 1)
    act_as(cluster, READS)
    assert feed.lines() == completed(1)
    for use in (feed.ack, feed.delete):
        with pytest.raises(Refused, match="WRITE_METADATA"):
            use()
