"""A replica with a wrong clock or a backlog does not lead while others can, and no single clock moves the time."""

import pytest

from konik.cluster.maintenance.apply_lag import LAG_ENTRIES_MAX
from konik.cluster.maintenance.fitness import GRACE_SECONDS
from tests.sim.faults import stop
from tests.sim.founders import FOREVER, HOURS, Cluster

REASONS = {
    "ahead": "the clock of A is 7,200.0 s ahead of the others",
    "behind": "the clock of A is 7,200.0 s behind the others",
    "backlog": "A has a backlog of entries to apply",
}
each_flaw = pytest.mark.parametrize("flaw", REASONS)


@pytest.fixture
def unstarted(tmp_path):
    cluster = Cluster(tmp_path)
    yield cluster
    for node in cluster.nodes:
        node.crash()


@pytest.fixture
def cluster(unstarted):
    """C leads."""
    for node in unstarted.nodes:
        node.start()
    unstarted.write()
    unstarted.make_leader(unstarted.c)
    unstarted.write()
    unstarted.elected.clear()
    return unstarted


@each_flaw
def test_an_unfit_replica_is_not_elected_and_does_not_delay_the_election(cluster, flaw):
    cluster.restart_a(flaw)
    cluster.c.crash()
    cluster.run(cluster.settings.min_timeout)
    assert cluster.elected == {"B"} and cluster.write() == 0


def test_a_fit_replica_campaigns_at_once_after_its_restart(cluster):
    cluster.restart_a(None)
    cluster.c.crash()
    cluster.run(cluster.settings.leader_gone_rank)
    assert cluster.elected == {"A"}


def test_a_long_backlog_counts_as_soon_as_it_arrives(cluster):
    cluster.a.services.applier.pause()
    for _ in range(LAG_ENTRIES_MAX + 1):
        cluster.c.services.callers.proposer._propose_entry([], [])
    cluster.run(0.2)
    cluster.c.crash()
    assert cluster.working_leader() is cluster.b and cluster.elected == {"B"}


@each_flaw
def test_a_stopping_leader_hands_over_to_a_fit_replica(cluster, flaw):
    cluster.restart_a(flaw)
    cluster.c.services.prepare_to_stop()
    cluster.run(cluster.settings.transfer)
    assert cluster.elected == {"B"}


@each_flaw
def test_an_unfit_replica_declines_the_lead_if_the_leader_has_misjudged_it(cluster, flaw):
    cluster.restart_a(flaw)
    cluster.c.services.driver.is_fit = lambda name: True
    stop(cluster, cluster.c, FOREVER)
    cluster.run(1.0)
    assert cluster.elected == {"B"}


@each_flaw
def test_a_requested_transfer_is_refused_with_the_reason(cluster, flaw):
    cluster.restart_a(flaw)
    objection = cluster.c.services.maintenance.fitness.transfer_objection
    assert [objection(to) for to in ("A", "B", None)] == [REASONS[flaw], None, None]
    cluster.b.crash()
    cluster.run(0.1)
    assert objection(None) == f"{REASONS[flaw]}; C has not heard from B recently"


def test_a_wrong_clock_does_not_lead_after_the_founding_or_a_restart_of_all(unstarted):
    for _ in range(3):
        unstarted.start(unstarted.a, "ahead")
        unstarted.run(0.25)  # Its election timeout ends first.
        unstarted.start(unstarted.b)
        unstarted.start(unstarted.c)
        assert unstarted.write() == 0
        for node in unstarted.nodes:
            node.crash()
    assert "A" not in unstarted.elected


@pytest.mark.parametrize("flaw", ["ahead", "behind"])
def test_a_wrong_clock_that_must_lead_uses_the_majoritys_time_and_hands_over(cluster, flaw):
    cluster.restart_a(flaw)
    cluster.leave_only_a_electable()
    assert cluster.working_leader() is cluster.a and cluster.write() == 0
    cluster.run(GRACE_SECONDS + 1)
    assert cluster.working_leader() is cluster.b and cluster.write() == 0


def test_a_replica_that_must_lead_with_a_backlog_hands_over_without_applying_it(cluster):
    cluster.restart_a("backlog")
    cluster.leave_only_a_electable()
    cluster.run(2.0)
    assert cluster.leads(cluster.b) and cluster.elected == {"A", "B"}


def test_if_all_are_unfit_one_leads_until_another_is_fit(cluster):
    for node in cluster.nodes:
        node.crash()
        cluster.start(node, "backlog")
    cluster.run(2.0)
    [leader] = cluster.leaders()
    cluster.let_time_pass()
    assert cluster.elected == {leader.name}
    fit = cluster.b if leader is cluster.c else cluster.c
    fit.services.applier.resume()
    assert cluster.working_leader() is fit


def test_a_leader_whose_clock_jumps_keeps_the_time_and_hands_over(cluster):
    cluster.c.time.step(HOURS)
    cluster.run(GRACE_SECONDS - 1)
    assert abs(cluster.c.services.maintenance.time.offset_ms) < 50
    cluster.run(2.0)
    assert cluster.elected == {"A"} and cluster.write() == 0


def test_a_working_leader_is_not_replaced_for_a_slow_entry(cluster):
    cluster.c.services.applier.pause()
    cluster.write()
    cluster.run(2 * GRACE_SECONDS)
    assert not cluster.elected


@pytest.mark.parametrize(("flaw", "error"), [("ahead", 0), ("behind", -HOURS)])
def test_of_two_clocks_the_earlier_counts_until_a_third_decides(unstarted, flaw, error):
    unstarted.start(unstarted.a, flaw)
    unstarted.start(unstarted.b)
    assert unstarted.write() == error
    unstarted.make_leader(unstarted.b)
    assert unstarted.write() == error
    unstarted.start(unstarted.c)
    assert unstarted.write() == 0


def test_when_all_clocks_are_set_back_the_leader_stays_and_the_offset_shrinks(cluster):
    for node in cluster.nodes:
        node.time.step(-HOURS)
    cluster.run(10.0)
    times = [node.services.maintenance.time for node in cluster.nodes]
    before = [each.offset_ms for each in times]
    assert before == pytest.approx([HOURS * 1000] * 3, abs=10_000)
    cluster.run(10.0)
    assert [each.offset_ms + 1_000 for each in times] == pytest.approx(before, abs=50)
    assert not cluster.elected
