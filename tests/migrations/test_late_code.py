"""Fixed code runs at the move. It needs a consent if its order with other threads then changes a value."""

import pytest

from konik.api.pb.repairs_pb2 import RepairAction
from tests.migrations import scripts
from tests.migrations.cluster import KEY, MOVE, ROOT, Cluster, compiled
from tests.migrations.comparison import Case, replayed
from tests.migrations.written_cases import version

pytestmark = pytest.mark.slow

HANDLER = """\
seats, share, other, rows = 0, 0, 0, [1]
alias = rows
@interrupt(nudged, pauses={pauses})
def on_nudged(content: str) -> None:
    nonlocal seats, share, other
    {statement}
paid.wait(key)
share = 12 // seats + len(rows) + random.randint(0, 99)
own.wait(key)
note(str([share, other]))"""
BRANCHES = """\
rows = []
for each in parallel({}):
    sleep(timedelta(seconds=abs(each)))
    rows.append(12 // max(0, each) + each)
own.wait(key)"""
FAILURE, INTERRUPT = (60, "send", "paid", "first"), (60, "interrupt", "nudged", "second")


def consents(body, *script):
    """Returns those that the fix needs, after the oracle has checked the move."""
    versions = tuple(version(it, "hold_failures=timedelta(hours=1)") for it in (body, body.replace("12 //", "12 +")))
    comparison = replayed(Case(versions, (*script, (60, MOVE))), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    cluster = Cluster()
    old, new = (cluster.register(compiled(each.source)) for each in versions)
    cluster.start(old, {"key": KEY})
    cluster.play(script)
    verdict = cluster.migrate(ROOT, RepairAction.Migrate(wf_spec_id=new.specs["flow"]))
    found = [each.consent for each in verdict.findings if each.consent]
    assert verdict.moves == (not found)
    return found


@pytest.mark.parametrize("pauses", [False, True])
@pytest.mark.parametrize(
    ("statement", "expected"),
    [
        ("seats = 3", ["timing:seats"]),
        ("alias.append(2)", ["timing:rows"]),
        ("share = 5", ["timing:share"]),
        ("seats = 0", []),
        ("other = share", ["timing:share"]),
        ("other = random.randint(0, 99)", ["timing:random"]),
        ("other = seats + 1", []),
        ("note(key)", []),
        ("slow(1)", []),
        ("sleep(timedelta(minutes=5))", []),
    ],
)
def test_a_handler_during_the_hold_matters_only_if_the_order_changes_a_value(statement, expected, pauses):
    assert consents(HANDLER.format(statement=statement, pauses=pauses), FAILURE, INTERRUPT) == expected


def test_a_value_that_an_operator_has_set_is_meant_to_be_read():
    body = HANDLER.format(statement="seats = 3", pauses=False)
    assert consents(body, FAILURE, INTERRUPT, (60, "assign", "seats", 4)) == []
    assert consents(body, FAILURE, (60, "assign", "seats", 4), INTERRUPT) == ["timing:seats"]


@pytest.mark.parametrize(
    ("delays", "expected"),
    [([-1, 2], ["timing:rows"]), ([-2, 1], []), ([-1, -2], []), ([-2, -1], ["timing:rows"])],
)
def test_branches_need_a_consent_if_they_change_a_value_in_another_order(delays, expected):
    assert consents(BRANCHES.format(delays), (60, "wait")) == expected
