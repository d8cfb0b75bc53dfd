"""Replays recorded histories, and describes the first step whose bytes differ from the release's."""

import pytest

from tests.releases.recording import replay

SHOWN_MAX = 20
CONTEXT_BYTES = 200

RENAMED_LIMITS = {
    "CLIENT_IDS_EXPIRED_PER_PORTION": "CLIENT_IDS_EXPIRED_PER_BATCH",
    "DELETED_PER_STEP_MAX": "DELETED_PER_TRANSACTION_MAX",
    "FORWARDED_PER_STEP_MAX": "FORWARDED_PER_TRANSACTION_MAX",
    "INDEXED_PER_PORTION": "INDEXED_PER_BATCH",
    "MIGRATED_PER_PORTION": "MIGRATED_PER_BATCH",
}
"""Today's name of each limit that a release's tests lower under another name."""


def first_difference(steps):
    for step in steps:
        if step[0] == "limits":
            step[1] = {RENAMED_LIMITS.get(name, name): value for name, value in step[1].items()}
    outcomes = replay.outcomes(steps)
    for kind, argument, expected in steps:
        try:
            actual = next(outcomes)
        except Exception as error:
            return f"{_named(kind, argument)} raises {error!r}"
        if actual != expected:
            outcomes.close()
            return f"{_named(kind, argument)}, {_contrasted(expected, actual)}"
    outcomes.close()
    return None


def _named(kind, argument):
    return f"entry {argument[0]} {[command[0] for command in argument[-1]][:3]}" if kind == "entry" else kind


def _contrasted(expected, actual):
    for was, now in zip(expected[:2], actual[:2], strict=True):
        for key in sorted(was.keys() | now.keys()):
            values = [each.get(key, b"(unchanged)") for each in (was, now)]
            if values[0] != values[1]:
                old, new = (b"(deleted)" if each is None else each for each in values)
                common = next((at for at, pair in enumerate(zip(old, new, strict=False)) if pair[0] != pair[1]), 0)
                part = slice(max(0, common - CONTEXT_BYTES // 2), common + CONTEXT_BYTES)
                return f"key {key}:\n  release: {old[part]}\n  now:     {new[part]}"
    return f"fuel: {expected[2]} in the release, {actual[2]} now"


def assert_same_bytes(recorded, steps_min):
    differences, count = [], 0
    for test, steps in recorded:
        count += len(steps)
        if difference := first_difference(steps):
            differences.append(f"{test}: {difference}")
    if differences:
        pytest.fail("\n".join([f"{len(differences)} histories differ:", *differences[:SHOWN_MAX]]), pytrace=False)
    assert count > steps_min, f"the histories have only {count} steps"
