"""Cases in which a run has once moved wrongly or stayed for no reason, or that the oracle has misjudged."""

from textwrap import indent

import pytest

from tests.migrations import scripts
from tests.migrations.cluster import KEY, MOVE
from tests.migrations.comparison import Case, Comparison, Version, replayed
from tests.migrations.edits import Edit
from tests.migrations.programs import DEFINITIONS, HEADER
from tests.migrations.written_cases import moved, version

pytestmark = pytest.mark.slow

FAILING_HANDLER = """\
@interrupt(nudged, pauses=False)
def on_nudged(content: str) -> None:
    raise ValueError(content)
try:
    try:
        pass
    finally:
        slow(1)
    note("never")
except ValueError as error:
    paid.wait(key)
    note(str(error))"""
LIMITED_BRANCHES = """\
@interrupt(poked)
def on_poked(content: str) -> None:
    paid.wait(key)
with timeout(timedelta(minutes=20)):
    with parallel():
        flaky(2)
        note(key)"""
SLOW_HANDLER = """\
@interrupt(poked)
def on_poked(content: str) -> None:
    slow(1)
with parallel():
    paid.wait(key)
    own.wait(key)"""
FAILURE_BEFORE_HANDLER = """\
label, seats = "", 0
@interrupt(nudged, pauses=False)
def on_nudged(content: str) -> None:
    nonlocal seats
    {}
label = paid.wait(key)
share = 12 // seats
note(str(share))"""
FLAKY_HANDLER = "@interrupt(poked)\ndef on_poked(content: str) -> None:\n    flaky(2)"
SURVIVING_BRANCH = """\
for each in parallel(range(1)):
    try:
        own.wait(key)
    except Aborted:
        pass
    paid.wait(key)
    note(key)"""
RECOMPUTED_CALL = "total = 2\ntotal += flaky(total)\npaid.wait(key)\nnote(str(total))"
STAGED = "announce_stage(key)\npaid.wait(key)"

CASES = {
    "a failed run that the new code would have compensated": (
        "flaky(2)",
        "undo(note, key)\nflaky(2)",
        [(120, MOVE)],
    ),
    "a failed run that the new code would have cleaned up": (
        "flaky(2)",
        "try:\n    flaky(2)\nfinally:\n    note(key)",
        [(120, MOVE)],
    ),
    "a failed branch that the new code would have compensated": (
        "with parallel():\n    flaky(2)\n    paid.wait(key)",
        "undo(note, key)\nwith parallel():\n    flaky(2)\n    paid.wait(key)",
        [(120, MOVE)],
    ),
    "a failed run that was rescued after its hold, which the new code would have cleaned up": (
        "flaky(2)\npaid.wait(key)",
        "try:\n    flaky(2)\nfinally:\n    pass\npaid.wait(key)",
        [(7_200, "rescue"), (7_260, MOVE)],
    ),
    "a failed branch that was rescued, whose parent the new code would have compensated": (
        "with parallel():\n    flaky(2)\n    paid.wait(key)",
        "undo(note, key)\nwith parallel():\n    flaky(2)\n    paid.wait(key)",
        [(120, "rescue"), (180, MOVE)],
    ),
    "a wait that is replaced during a pause": ("paid.wait(key)", "own.wait(key)", [(60, "pause"), (120, MOVE)]),
    "the caught failure of a handler": (
        FAILING_HANDLER,
        f"{FAILING_HANDLER}\nnote(key)",
        [(60, "interrupt", "nudged", "wrong"), (60, "report"), (120, MOVE)],
    ),
    "an event that a rewind of version 3 has discarded": (
        "note(key)\npaid.wait(key)\nown.wait(key)",
        "note(key)\npaid.wait(key)\nown.wait(key)\nnote(key)",
        [(60, "send", "paid", "first"), (120, "rewind", "note"), (180, "upgrade", 3), (240, MOVE)],
    ),
    "a stage beside an indexed input": (STAGED, f"{STAGED}\nnote(key)", [(60, MOVE)]),
    "a variable without a known type that is set and then renamed": (
        "total = 1\npaid.wait(key)\nnote(str(total))\ntotal = key",
        "total_renamed = 1\npaid.wait(key)\nnote(str(total_renamed))\ntotal_renamed = key",
        [(60, "assign", "total", 6), (120, MOVE)],
    ),
    "another event for a wait that a rewind has abandoned": (
        "slow(1)\npaid.wait(key)",
        "slow(1)\nown.wait(key)",
        [(60, "report"), (120, "rewind", "slow"), (180, MOVE)],
    ),
    "a variable that is set and then renamed": (
        "total = 1\npaid.wait(key)\nnote(str(total))",
        "total_renamed = 1\npaid.wait(key)\nnote(str(total_renamed))",
        [(60, "assign", "total", 6), (120, MOVE)],
    ),
    **{
        f"a call that version {number} has computed again from a variable that is renamed": (
            RECOMPUTED_CALL,
            RECOMPUTED_CALL.replace("total", "total_renamed"),
            [(180, "assign", "total", 6), (180, "rescue"), *upgrade, (300, MOVE)],
        )
        for number, upgrade in {3: [(240, "upgrade", 3)], 4: []}.items()
    },
    "an abort that a branch has survived under version 2": (
        SURVIVING_BRANCH,
        f"{SURVIVING_BRANCH}\nnote(key)",
        [(30, "abort"), (30, "upgrade", 2), (60, MOVE), (90, "send", "paid", "first")],
    ),
    "an abort that version 2 has not passed on, because a handler is ending": (
        SLOW_HANDLER,
        f"{SLOW_HANDLER}\nnote(key)",
        [(60, "interrupt", "poked", "wait"), (120, "abort"), (120, "upgrade", 2), (180, MOVE)],
    ),
    **{
        f"a hold during which a handler runs {statement}": (
            FAILURE_BEFORE_HANDLER.format(statement),
            FAILURE_BEFORE_HANDLER.format(statement) + "\nnote(key)",
            [(0, "send", "paid", "first"), (60, "interrupt", "nudged", "read"), (120, MOVE), (180, "rescue")],
        )
        for statement in ("seats = compute(len(label))", "note(str(1 // len(label)))")
    },
    "a fix at the end of a hold": ("note(key[9])", "paid.wait(key)", [(3_600, MOVE)]),
    "another deadline for a rescued step that waits for its permit": (
        "with timeout(timedelta(minutes=10)), hourly():\n    flaky(2)",
        "with timeout(timedelta(minutes=20)), hourly():\n    flaky(2)",
        [(180, "rescue"), (240, MOVE)],
    ),
    "another deadline for the hold of a wait that has timed out during a pause": (
        "with timeout(timedelta(minutes=10)):\n    paid.wait(key, timeout=timedelta(minutes=2))",
        "with timeout(timedelta(minutes=20)):\n    paid.wait(key, timeout=timedelta(minutes=2))",
        [(60, "pause"), (180, MOVE)],
    ),
    "a failed step whose new deadline has passed while it waits for its permit": (
        "with timeout(timedelta(minutes=10)), hourly():\n    flaky(2)",
        "with timeout(timedelta(minutes=4)), hourly():\n    flaky(2)",
        [(180, "rescue"), (300, MOVE)],
    ),
    "a failed program that the new code would have compensated after its hold": (
        "letter = key[9]",
        "undo(note, key)\nletter = key[9]",
        [(3_600, MOVE)],
    ),
    "a fix of code that was rescued from its hold": (
        "seats = 0\nnote(key)\nshare = 12 // seats\npaid.wait(key)",
        "seats = 0\nnote(key)\nshare = 12 * seats\npaid.wait(key)",
        [(60, "assign", "seats", 2), (120, "rescue"), (180, MOVE)],
    ),
    "a hold of a failure that the new code catches": (
        "flaky(2)",
        "try:\n    flaky(2)\nexcept Exception:\n    note(key)",
        [(180, MOVE)],
    ),
    "a hold in a handler whose failure the new body catches": (
        f"{FLAKY_HANDLER}\npaid.wait(key)",
        f"{FLAKY_HANDLER}\ntry:\n    paid.wait(key)\nexcept Exception:\n    note(key)",
        [(0, "interrupt", "poked", "fail"), (120, MOVE)],
    ),
    "a failed run whose finally has received an event": (
        "try:\n    flaky(2)\nfinally:\n    paid.wait(key)",
        "try:\n    flaky(2)\nfinally:\n    paid.wait(key)\nnote(key)",
        [(180, "send", "paid", "first"), (180, MOVE)],
    ),
    "a rate for a call that a rewind has abandoned": (
        "slow(1)\nnote(key)\nsleep(timedelta(hours=1))",
        "slow(1)\nnote.options(limit=hourly)(key)\nsleep(timedelta(hours=1))",
        [(60, "report"), (120, "rewind", "slow"), (180, MOVE)],
    ),
    **{
        f"a failed call that the new code catches, after {end} its hold": (
            "undo(slow, 1)\nflaky(2)",
            "undo(slow, 1)\ntry:\n    flaky(2)\nexcept Exception:\n    note(key)",
            script,
        )
        for end, script in {
            "an abort of": [(180, "abort"), (240, MOVE)],
            "a paused rescue from": [(180, "pause"), (180, "rescue"), (240, MOVE)],
            "a pause beyond": [(180, "pause"), (7_200, MOVE)],
        }.items()
    },
    "a fix after a pause at the start of a hold": ("note(key[9])", "paid.wait(key)", [(0, "pause"), (0, MOVE)]),
    "a rewind that only the new time limit would have allowed": (
        "with timeout(timedelta(minutes=5)):\n    note(key)\npaid.wait(key)",
        "with timeout(timedelta(minutes=20)):\n    note(key)\npaid.wait(key)",
        [(600, "rewind", "note"), (660, MOVE)],
    ),
    "another assignee for a reminder that became due during a pause": (
        "ask(Review, group='sales', reminders=[reminder(timedelta(minutes=2), note, key)])",
        "ask(Review, group='legal', reminders=[reminder(timedelta(minutes=2), note, key)])",
        [(60, "pause"), (180, MOVE)],
    ),
    "another time for a reminder that version 2 has scheduled": (
        "ask(Review, group='sales', reminders=[reminder(timedelta(minutes=2), note, key)])",
        "ask(Review, group='sales', reminders=[reminder(timedelta(minutes=5), note, key)])",
        [(60, "upgrade", 2), (60, MOVE)],
    ),
    "a failed run that could be rescued without its finally": (
        "try:\n    flaky(2)\nfinally:\n    pass",
        "flaky(2)",
        [(120, MOVE)],
    ),
    "a failed branch that could be rescued without its finally": (
        "for each in parallel(range(1)):\n    try:\n        flaky(2)\n    finally:\n        pass",
        "for each in parallel(range(1)):\n    flaky(2)",
        [(120, MOVE)],
    ),
    "a condition that has been stuck since version 2": (
        "wait_until(lambda: key == '')",
        "wait_until(lambda: key == '')\nnote(key)",
        [(60, "upgrade", 2), (120, MOVE)],
    ),
    "a new key whose event has come during a pause": (
        "paid.wait('other')",
        "paid.wait(key)",
        [(60, "pause"), (120, "send", "paid", "first"), (180, MOVE)],
    ),
    "a failed run whose error has overtaken an abort": (
        "try:\n    pass\nfinally:\n    slow(1)\nletter = key[9]\nnote(key)",
        "try:\n    pass\nfinally:\n    slow(1)\nletter = key[0]\nnote(key)",
        [(60, "abort"), (120, "report"), (120, MOVE)],
    ),
    "more retries for a call that has failed during a pause": (
        "slow(1)",
        "slow.options(retries=2)(1)",
        [(60, "pause"), (120, "crash"), (120, MOVE)],
    ),
    "a wait that takes the place of a hold": ("note(key[9])", "paid.wait(key)", [(60, MOVE)]),
    **{
        f"a lower limit for {group}": (
            "for each in parallel(range(2)):\n    paid.wait(key)\nown.wait(key)",
            "for each in parallel(range(2), limit=1):\n    paid.wait(key)\nown.wait(key)",
            [*script, (180, MOVE)],
        )
        for group, script in {
            "an open group": [],
            "a finished group": [(60, "send", "paid", "first"), (120, "send", "paid", "second")],
        }.items()
    },
    **{
        f"{command} just after a failure that the new code catches": (
            "flaky(2)",
            "try:\n    flaky(2)\nexcept Exception:\n    paid.wait(key)",
            [(120, command), (120, MOVE)],
        )
        for command in ("abort", "pause")
    },
    **{
        f"a longer backoff for {attempt}": (
            "flaky.options(queue='gpu')(2)",
            "flaky.options(queue='gpu', backoff=timedelta(minutes=20))(2)",
            [(0, "serve"), *script, (300, MOVE)],
        )
        for attempt, script in {
            "a queued retry": [],
            "a retry that became due during a pause": [(60, "pause")],
            "a retry that a pause has taken out of its queue": [(180, "pause")],
        }.items()
    },
    **{
        f"a shorter backoff that is already over, {case}": (
            "flaky.options(queue='gpu', backoff=timedelta(minutes=20))(2)",
            "flaky.options(queue='gpu')(2)",
            [(0, "serve"), *script, (300, MOVE)],
        )
        for case, script in {"without a worker": [], "during a pause": [(60, "pause")]}.items()
    },
    "a failed branch that the new code gets past, after the time limit around its group": (
        LIMITED_BRANCHES,
        LIMITED_BRANCHES.replace("flaky(2)", "note('instead')"),
        [(1_260, MOVE)],
    ),
    "a step that has ended under version 2, during a handler that outlasts a time limit": (
        LIMITED_BRANCHES,
        f"{LIMITED_BRANCHES}\nnote(key)",
        [(60, "interrupt", "poked", "wait"), (120, "upgrade", 2), (1_230, MOVE)],
    ),
    **{
        f"another recipient for an abandoned {send}": (
            f"slow(1)\n{send}({recipient}, 'text')\nsleep(timedelta(hours=1))",
            f"slow(1)\n{send}('other', 'text')\nsleep(timedelta(hours=1))",
            [(60, "report"), (120, "rewind", "slow"), (180, MOVE)],
        )
        for send, recipient in (("own.interrupt", "run_id()"), ("paid.send", "key"))
    },
    "a clause for the failure of a branch whose hold has just expired": (
        "for each in parallel(range(1)):\n    slow(1)",
        "try:\n    for each in parallel(range(1)):\n        slow(1)\nexcept Exception:\n    note(key)",
        [(60, "crash"), (3_660, MOVE)],
    ),
    "another error for a cleanup that has followed a hold": (
        "try:\n    raise ValueError(key)\nfinally:\n    paid.wait(key)",
        "try:\n    raise KeyError(key)\nfinally:\n    paid.wait(key)",
        [(3_660, MOVE)],
    ),
    "another error in a branch whose hold an abort has ended": (
        "def one() -> None:\n    raise ValueError(key)\ntry:\n    first(one, one)\nfinally:\n    paid.wait(key)",
        "def one() -> None:\n    raise KeyError(key)\ntry:\n    first(one, one)\nfinally:\n    paid.wait(key)",
        [(60, "abort"), (120, MOVE)],
    ),
    "a business error that a failing clause no longer catches": (
        "try:\n    ask(Review, group='sales', deadline=timedelta(minutes=1))\nexcept Exception:\n    letter = key[9]",
        "try:\n    ask(Review, group='sales', deadline=timedelta(minutes=1))\nexcept KeyError:\n    letter = key[9]",
        [(60, MOVE)],
    ),
    "a clause for a failure that a cleanup raises again when its hold expires": (
        "try:\n    slow(1)\nfinally:\n    note(key)",
        "try:\n    try:\n        slow(1)\n    finally:\n        note(key)\nexcept Exception:\n    paid.wait(key)",
        [(60, "crash"), (3_660, MOVE)],
    ),
    "another error in a branch whose failure was caught": (
        "try:\n    for each in parallel(range(1)):\n        number = int(key)\nexcept Exception:\n    paid.wait(key)",
        "try:\n    for each in parallel(range(1)):\n        number = ord(key)\nexcept Exception:\n    paid.wait(key)",
        [(60, MOVE)],
    ),
}
STAYING = [name for name in CASES if name.startswith("a failed")]


@pytest.mark.parametrize("name", CASES)
def test_a_run_moves_rightly_or_stays(name):
    *bodies, script = CASES[name]
    options = "hold_failures=timedelta(hours=1)" if "hold" in name else ""
    comparison = replayed(Case(tuple(version(each, options) for each in bodies), tuple(script)), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert (comparison.counts["cases"], comparison.counts["moved"]) == (1, name not in STAYING)


@pytest.mark.parametrize("repairs", [[], [(180, "rescue")]])
def test_a_new_deadline_that_has_passed_needs_a_consent_and_ends_a_pause(repairs):
    options = "hold_failures=timedelta(hours=1)"
    versions = version("flaky(2)", options), version("flaky(2)", f"{options}, deadline=timedelta(minutes=5)")
    script = (180, "pause"), *repairs, (600, MOVE), (601, "wait")
    comparison = replayed(Case(versions, script), [KEY], lambda cluster: None)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved with consent"] == 1
    assert comparison.cluster.run().failure.failure_name == "TIMEOUT"


def test_another_deadline_for_a_pause_in_cleanup_needs_a_consent():
    body = "try:\n    pass\nfinally:\n    flaky(1)\n    paid.wait(key)"
    versions = tuple(version(body, f"deadline=timedelta(minutes={minutes})") for minutes in (10, 5))
    comparison = replayed(Case(versions, ((60, "pause"), (660, MOVE))), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved with consent"] == 1


def test_an_answer_keeps_a_field_that_the_new_code_lacks():
    source = version("note(ask(Approval, group='sales').text)\npaid.wait(key)", "").source
    forms = (f"{DEFINITIONS['Approval']}\n{field}" for field in ("    percent: int = 100\n", ""))
    versions = tuple(Version(source.replace(HEADER, HEADER + each)) for each in forms)
    script = (60, "answer", {"text": "yes", "percent": 20}), (120, MOVE)
    comparison = replayed(Case(versions, script), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved"] == 1


def test_an_exit_at_which_a_handler_has_failed_has_the_result_of_the_new_code():
    handler = "@interrupt(nudged, pauses=False)\ndef on_nudged(content: str) -> None:\n"
    body = f"{handler}    slow.options(retries=0, timeout=timedelta(minutes=10))(1)\nsleep(timedelta(minutes=5))\n"
    sources = (version(f"{body}return key + '{suffix}'", "").source for suffix in "ab")
    versions = tuple(Version(each.replace("flow(key: str) -> None", "flow(key: str) -> str")) for each in sources)
    script = (0, "interrupt", "nudged", "first"), (120, "interrupt", "nudged", "second"), (660, MOVE)
    comparison = replayed(Case(versions, script), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved"] == 1


@pytest.mark.parametrize("holds", ["", "hold_failures=timedelta(hours=1)"])
@pytest.mark.parametrize("later", [[], [(360, "rewind", "note")]])
def test_fixed_code_before_the_first_step_keeps_the_deadline_of_its_run(holds, later):
    bodies = (f"letter = key[{index}]\nnote(letter)\npaid.wait(key)" for index in (9, 0))
    versions = (version(each, f"deadline=timedelta(minutes=10), {holds}") for each in bodies)
    cluster = moved(versions, (300, MOVE), *later, (1_200, "wait"))
    assert len(cluster.calls) == 1 + len(later)
    assert cluster.run().end_time.ToMilliseconds() == cluster.started_ms + 600_000


def test_a_stage_that_has_ended_leaves_no_record_in_a_run_without_indexed_inputs():
    body = 'announce_stage("Waiting")\nnote("")\nannounce_stage("")\npaid.wait("ada")'
    sources = (version(each, "").source for each in (body, f"{body}\nslow(1)"))
    masked = "flow(key: Annotated[str, Var(masked=True)])"
    moved((Version(each.replace("flow(key: str)", masked)) for each in sources), (60, MOVE))


def test_a_form_with_a_distinct_key_moves_after_it_has_opened_under_version_6():
    body = 'ask(Approval, group="sales", distinct=key)'
    sources = (version(each, "").source for each in (body, f"{body}\nnote(key)"))
    versions = (Version(each.replace("@workflow", f"{DEFINITIONS['Approval']}\n@workflow")) for each in sources)
    moved(versions, (60, "upgrade", 6), (60, MOVE))


def test_a_rescue_before_the_first_step_keeps_the_deadline_of_its_run():
    options = "deadline=timedelta(minutes=10), hold_failures=timedelta(hours=1)"
    versions = (version(f"letter = key[4]\npaid.wait(key)\nnote('{text}')", options) for text in "ab")
    cluster = moved(versions, (300, "assign", "key", "grace"), (300, "rescue"), (360, MOVE), (1_200, "wait"))
    assert cluster.run().end_time.ToMilliseconds() == cluster.started_ms + 600_000


HOLDING_CHILDREN = """\
@workflow(hold_failures=timedelta(hours=1))
def child(key: str) -> None:
    slow.options(retries=0)(1)
@workflow
def middle(key: str) -> None:
    with parallel():
        child(key)
        paid.wait(key)
"""


@pytest.mark.parametrize("call", ["child(key)", "middle(key)", "for each in parallel(range(1)): child(key)"])
@pytest.mark.parametrize(("caught", "time_s"), [("Exception", 60), ("Exception", 300), ("IndexError", 300)])
def test_a_new_clause_ends_the_hold_of_a_child_whose_failure_it_catches(call, caught, time_s):
    sources = (version(f"try:\n    {call}\nexcept {each}:\n    note(key)", "").source for each in ("KeyError", caught))
    versions = (Version(each.replace("@workflow", f"{HOLDING_CHILDREN}@workflow")) for each in sources)
    cluster = moved(versions, (60, "crash"), (time_s, MOVE))
    assert [each.task for each in cluster.calls] == ["slow", *["note"] * (caught == "Exception")]


@pytest.mark.parametrize("call", ["child(key)", "middle(key)", "for each in parallel(range(1)): child(key)"])
@pytest.mark.parametrize("minutes", [(10, 20), (20, 10)])
def test_the_hold_of_a_child_gets_the_new_deadline_of_its_parent(call, minutes):
    sources = (version(call, f"deadline=timedelta(minutes={each})").source for each in minutes)
    versions = (Version(each.replace("@workflow", f"{HOLDING_CHILDREN}@workflow")) for each in sources)
    cluster = moved(versions, (60, "crash"), (120, MOVE))
    (hold,) = (each.hold for each in cluster.records().steps.values() if each.HasField("hold"))
    assert hold.until.ToMilliseconds() == cluster.started_ms + minutes[1] * 60_000


@pytest.mark.parametrize("body", ["paid.wait(key)", "pass"])
@pytest.mark.parametrize("order", [list, reversed])
def test_holds_are_turned_on_or_off_in_cleanup_after_two_aborts(body, order):
    options = order(["", "hold_failures=timedelta(hours=1)"])
    versions = (version(f"try:\n    {body}\nfinally:\n    slow(1)", each) for each in options)
    cluster = moved(versions, (60, "abort"), (120, "abort"), (180, MOVE), (240, "crash"))
    assert cluster.run().HasField("end_time")


@pytest.mark.parametrize(
    ("start", "script", "held"),
    [
        ("try:\n    paid.wait(key)\nexcept BaseException:\n    pass", [(120, MOVE), (180, "crash")], 1),
        ("", [(120, "crash"), (120, MOVE)], 0),
    ],
)
def test_holds_are_turned_on_in_a_cleanup_that_no_abort_has_started(start, script, held):
    body = f"{start}\ntry:\n    note(key)\nfinally:\n    slow(1)"
    versions = (version(body, each) for each in ("", "hold_failures=timedelta(hours=1)"))
    assert moved(versions, (60, "abort"), *script).run().threads_held == held


CLEANUP = "try:\n    slow(1)\nfinally:\n    paid.wait(key)"
CLEANUP_OF_CODE = CLEANUP.replace("slow(1)", "letter = key[9]")


@pytest.mark.parametrize(
    ("body", "classes"),
    [
        (CLEANUP, ("KeyError", "Exception")),
        (CLEANUP, ("Exception", "KeyError")),
        (f"for each in parallel(range(1)):\n{indent(CLEANUP, '    ')}", ("KeyError", "Exception")),
        (f"for each in parallel(range(1)):\n{indent(CLEANUP, '    ')}", ("Exception", "KeyError")),
        (CLEANUP_OF_CODE, ("Exception", "KeyError")),
        (f"for each in parallel(range(1)):\n{indent(CLEANUP_OF_CODE, '    ')}", ("KeyError", "Exception")),
        (f"for each in parallel(range(1)):\n{indent(CLEANUP_OF_CODE, '    ')}", ("Exception", "KeyError")),
    ],
)
def test_a_clause_that_decides_on_a_hold_before_the_present_cleanup_needs_a_consent(body, classes):
    bodies = (f"try:\n{indent(body, '    ')}\nexcept {each}:\n    note(key)" for each in classes)
    versions = tuple(version(each, "hold_failures=timedelta(minutes=5)") for each in bodies)
    comparison = replayed(Case(versions, ((60, "crash"), (420, MOVE))), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved with consent"] == 1


@pytest.mark.parametrize(("minutes", "outcome"), [(10, "moved with consent"), (30, "moved")])
def test_a_fix_after_the_deadline_needs_a_consent_or_a_later_deadline(minutes, outcome):
    old = version("letter = key[9]\nnote(letter)", "deadline=timedelta(minutes=10)")
    new = version("letter = key[0]\nnote(letter)", f"deadline=timedelta(minutes={minutes})")
    comparison = replayed(Case((old, new), ((900, MOVE),)), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts[outcome] == 1


def test_a_parent_moves_with_a_child_that_finishes_by_its_move():
    children = (f"@workflow\ndef child(key: str) -> None:\n    paid.wait({each})\n" for each in ("'other'", "key"))
    versions = (Version(version("child(key)", "").source.replace("@workflow", f"{each}@workflow")) for each in children)
    assert moved(versions, (60, "send", "paid", "first"), (120, MOVE)).run().HasField("end_time")


@pytest.mark.parametrize(("start", "has_twin"), [("note(key)\nid = uuid4()", True), ("id = uuid4()\nnote(key)", False)])
def test_only_a_draw_from_before_a_rewind_is_replaced_when_another_draw_is_removed(start, has_twin):
    versions = tuple(version(f"{start}\npaid.wait(key)\n{each}\nnote(str(id))", "") for each in ("id = uuid4()", ""))
    comparison = replayed(Case(versions, ((60, "rewind", "note"), (120, MOVE))), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved"] == 1
    assert any(each.startswith("have no twin") for each in comparison.counts) != has_twin


def with_clauses(call, child, classes):
    children = HOLDING_CHILDREN.replace("    slow.options(retries=0)(1)", indent(child, "    "))
    bodies = (f"try:\n{indent(call, '    ')}\nexcept {each}:\n    note(key)" for each in classes)
    return tuple(Version(version(each, "").source.replace("@workflow", f"{children}@workflow")) for each in bodies)


PAUSED, EXPIRED = ((60, "crash"), (90, "pause"), (3_900, MOVE)), ((60, "crash"), (3_900, MOVE))
GAINED, LOST = ("KeyError", "Exception"), ("Exception", "KeyError")


@pytest.mark.parametrize(
    ("call", "child", "script", "classes"),
    [
        ("child(key)", "slow(1)", PAUSED, GAINED),
        (CLEANUP.replace("slow(1)", "child(key)"), "slow(1)", PAUSED, LOST),
        ("child(key)", "letter = key[9]", PAUSED, GAINED),
        ("middle(key)", "slow(1)", PAUSED, GAINED),
        ("for each in parallel(range(1)): child(key)", "for each in parallel(range(1)): slow(1)", PAUSED, GAINED),
        (CLEANUP.replace("slow(1)", "child(key)"), "slow(1)", EXPIRED, GAINED),
        ("child(key)", CLEANUP, EXPIRED, GAINED),
        ("child(key)", CLEANUP, EXPIRED, LOST),
        ("child(key)", CLEANUP_OF_CODE, EXPIRED, LOST),
    ],
)
def test_a_clause_that_decides_on_a_past_hold_of_a_child_needs_a_consent(call, child, script, classes):
    comparison = replayed(Case(with_clauses(call, child, classes), script), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved with consent"] == 1


@pytest.mark.parametrize(
    ("child", "classes"),
    [("slow(1)", ("KeyError", "IndexError")), ("try:\n    slow(1)\nexcept Exception:\n    paid.wait(key)", LOST)],
)
def test_a_clause_that_the_error_of_a_child_would_not_reach_needs_no_consent(child, classes):
    moved(with_clauses("child(key)", child, classes), *PAUSED)


def test_other_arguments_for_a_running_call_need_a_consent_in_the_second_run_of_a_child():
    children = (f"@workflow\ndef child(key: str) -> None:\n    slow({each})\n@workflow" for each in (1, 2))
    old, new = (version("child(key)\nchild(key)", "").source.replace("@workflow", each) for each in children)
    versions = Version(old), Version(new, frozenset([Edit(1, "change_task_argument", stage=0)]))
    comparison = replayed(Case(versions, ((60, "report"), (120, MOVE))), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved with consent"] == 1


def test_a_move_does_not_repeat_the_abort_that_version_2_has_passed_to_a_child():
    child = f"@workflow\ndef child(key: str) -> None:\n{indent(SURVIVING_BRANCH, '    ')}\n@workflow"
    sources = (version(each, "").source.replace("@workflow", child) for each in ("child(key)", "child(key)\nnote(key)"))
    cluster = moved(map(Version, sources), (30, "abort"), (30, "upgrade", 2), (60, MOVE), (90, "send", "paid", "first"))
    assert len(cluster.calls) == 1


def test_a_new_timeout_does_not_change_the_branches_that_a_rewind_has_abandoned():
    body = "note(key)\nfor each in parallel(range(2)):\n    paid.wait(key{})"
    bodies = (body.format(each) for each in ("", ", timeout=timedelta(minutes=5)"))
    versions = (version(each, "hold_failures=timedelta(hours=1)") for each in bodies)
    cluster = moved(versions, (420, "rewind", "note"), (420, MOVE), (720, "wait"))
    assert cluster.run().threads_held == 2


def test_a_variable_that_a_skipped_step_has_assigned_is_shown_as_none():
    body = "total, items, order = 1, [1], Order(key, Decimal(1), [])"
    body += "\nlabel = paid.wait(key, timeout=timedelta(minutes=1))"
    case = Case((version(f"{body}\nshow(total, label, items, order)", ""),), ((120, "rescue", True),))
    comparison = replayed(case, [KEY], scripts.close)
    assert not comparison.failures and len(comparison.cluster.calls) == 1


def test_a_run_moves_while_it_compensates_after_an_abort_at_its_exit():
    handler = "@interrupt(poked, pauses=False)\ndef on_poked(content: str) -> None:\n    own.wait(key)"
    sources = (version(f"{handler}\npaid.wait(key)\nundo(slow, 1)\nreturn {each}", "").source for each in (1, 2))
    versions = (Version(each.replace("(key: str) -> None:\n    @", "(key: str) -> int:\n    @")) for each in sources)
    moved(versions, (10, "interrupt", "poked", "text"), (20, "send", "paid", "text"), (30, "abort"), (60, MOVE))


def test_a_twin_from_before_an_upgrade_starts_the_new_child_although_a_replaced_parent_has_its_source():
    """The SDK took the third version for the first, which starts the old child, so the twin ran old code."""

    def with_child(child_body, body):
        child = f"@workflow\ndef child(key: str) -> None:\n    {child_body}\n@workflow"
        return Version(version(body, "").source.replace("@workflow", child))

    first = with_child("slow(1)", "child(key)")
    comparison = Comparison(first, [KEY], scripts.close, 6)
    comparison.add(with_child("slow(1)", "child(key)\nnote(key)"))
    comparison.add(new_child := with_child("slow(1)\n    note(key)", "child(key)"))
    (index,) = comparison.use(((30, "upgrade", 6), (60, MOVE)))
    comparison.check((index, new_child))
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved"] == 1
