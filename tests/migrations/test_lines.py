"""A move that gives open steps another limit puts them in line."""

import pytest

from tests.migrations import scripts
from tests.migrations.cluster import KEY, MOVE
from tests.migrations.comparison import Case, Version, replayed
from tests.migrations.written_cases import version
from tests.samples import sample

LIMITS = 'gate, barrier = Limit("gate", concurrent=0), Limit("barrier", concurrent=0)\n'
LIMITS += 'wide, lock = Limit("wide", concurrent=9), Limit("lock", concurrent=1)\n'
LIMITS += 'ample = Limit("ample", concurrent=9)\n'
LIMITS += 'exact = Limit("exact", rate=Rate(3, per=timedelta(minutes=10), strict=True))\n'
BRANCHES = """\
def late() -> None:
    {}
def early() -> None:
    sleep(timedelta(minutes=1))
    {}
with parallel():
    late()
    early()"""
CALL, BLOCK = "slow.options(limit={})({})", "with {}(): slow({})"
SLEEP = "sleep(timedelta(minutes=2))\n    "


def compared(old, new, *script):
    sources = (version(BRANCHES.format(*each), "").source for each in (old, new))
    versions = tuple(Version(each.replace("@workflow", f"{LIMITS}@workflow")) for each in sources)
    return replayed(Case(versions, (*script, (300, MOVE))), [KEY], scripts.close)


def has_twin(old, new, *script):
    comparison = compared(old, new, *script)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved"] == 1
    return not any(each.startswith("have no twin") for each in comparison.counts)


@pytest.mark.parametrize("late", [CALL, BLOCK])
@pytest.mark.parametrize("early", [CALL, BLOCK])
def test_steps_queue_for_a_new_limit_in_the_order_of_their_starts(late, early):
    assert has_twin(*((SLEEP + late.format(each, 2), early.format(each, 1)) for each in ("barrier", "gate")))


@pytest.mark.parametrize("step", [CALL, BLOCK])
def test_a_step_queues_for_a_new_limit_after_those_that_already_wait(step):
    assert not has_twin(*((SLEEP + step.format("gate", 2), step.format(each, 1)) for each in ("barrier", "gate")))


def test_a_retry_queues_for_a_new_limit_by_the_end_of_its_backoff():
    calls = "flaky.options(queue='gpu', limit={})(2)", "slow.options(queue='gpu', limit={})(1)"
    assert has_twin(*([each.format(limit) for each in calls] for limit in ("wide", "lock")), (0, "serve"))


@pytest.mark.parametrize("limit", sample(["barrier(share=key)", "barrier(priority=2)", "gate()"], every=3))
@pytest.mark.parametrize("turn", [[], [(180, "open", "barrier")]])
def test_a_paused_block_is_in_line_on_its_new_terms_unless_its_turn_has_come(limit, turn):
    assert has_twin(*(("pass", f"with {each}: slow(1)") for each in ("barrier()", limit)), (120, "pause"), *turn)


SEVERAL = ["slow.options(limit=[{}])(1)", "with {}: slow(1)"]
UPGRADES = [[], [(240, "upgrade", 3)]]


@pytest.mark.slow
@pytest.mark.parametrize("step", SEVERAL)
@pytest.mark.parametrize("upgrade", UPGRADES)
@pytest.mark.parametrize("old", ["gate()", "ample(), barrier()"])
def test_a_moved_step_keeps_no_permit_while_it_waits_for_another(step, upgrade, old):
    assert has_twin(*(("pass", step.format(each)) for each in (old, "ample(), gate()")), *upgrade)


@pytest.mark.slow
@pytest.mark.parametrize("step", SEVERAL)
@pytest.mark.parametrize("script", [*UPGRADES, [(240, "pause")]])
def test_a_waiting_step_that_gains_a_later_limit_keeps_its_place_in_a_joint_request(step, script):
    late = SLEEP + CALL.format("gate", 2)
    assert has_twin(*((late, step.format(each)) for each in ("gate()", "gate(), wide()")), *script)


@pytest.mark.slow
@pytest.mark.parametrize("step", SEVERAL)
@pytest.mark.parametrize("old", ["gate(), wide()", "ample(), gate()"])
def test_a_step_queues_again_if_another_of_its_limits_changes(step, old):
    assert not has_twin(*((SLEEP + CALL.format("gate", 2), step.format(each)) for each in (old, "gate()")))


@pytest.mark.slow
@pytest.mark.parametrize("step", SEVERAL)
def test_a_step_has_lost_no_turn_at_a_limit_that_it_gains(step):
    bodies = (("pass", step.format(each)) for each in ("gate()", "barrier(), gate()"))
    assert not has_twin(*bodies, (180, "open", "barrier"))


@pytest.mark.slow
@pytest.mark.parametrize(("queue", "is_unstarted"), [("", False), (", queue='gpu'", True)])
def test_a_strict_rate_keeps_the_cost_with_which_a_call_has_started(queue, is_unstarted):
    assert has_twin(*(("pass", CALL.format(f"exact(cost={each}){queue}", 1)) for each in (1, 2))) == is_unstarted


@pytest.mark.slow
@pytest.mark.parametrize("step", SEVERAL)
@pytest.mark.parametrize("other", ["gate()", "wide()"], ids=["waiting", "started"])
@pytest.mark.parametrize("costs", ["exact(cost=9)", "exact(cost=2), exact(cost=2)"])
def test_a_run_stays_if_its_open_step_would_cost_more_than_a_strict_rate(step, other, costs):
    """The comparison also checks that the dry run says so."""
    comparison = compared(*(("pass", step.format(f"{each}, {other}")) for each in ("exact(cost=1)", costs)))
    assert (comparison.failures, comparison.counts["STAYS"]) == ([], 1)


@pytest.mark.slow
@pytest.mark.parametrize("step", SEVERAL)
@pytest.mark.parametrize("terms", ["priority=2", "share=key"])
def test_a_step_queues_again_after_those_ahead_of_it_have_got_their_permits(step, terms):
    """The gate admits two of three waiters. The twin's queue has the tag of that grant, and the run's starts anew."""
    early = "with parallel(): " + "; ".join(CALL.format("{0}, queue='gpu'", number) for number in (2, 3))
    bodies = ((SLEEP + step.format(each), early.format(each)) for each in ("gate()", f"gate({terms})"))
    assert has_twin(*bodies, (180, "open", "gate"))
