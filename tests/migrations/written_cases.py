"""Builds a migration's case from the written bodies of its versions, and compares the run with its twin."""

from textwrap import indent

from tests.migrations import scripts
from tests.migrations.cluster import KEY, MOVE
from tests.migrations.comparison import Case, Version, replayed
from tests.migrations.programs import DEFINITIONS, HEADER

HANDLER = "@interrupt(poked, pauses=False)\ndef on_poked(content: str) -> None:"


def version(body, options):
    tasks = f"{DEFINITIONS['flaky']}\n{DEFINITIONS['slow']}\n"
    tasks += 'hourly = Limit("hourly", concurrent=2, rate=Rate(1, per=timedelta(hours=1), burst=1))\n'
    return Version(f"{HEADER}{tasks}@workflow({options})\ndef flow(key: str) -> None:\n{indent(body, '    ')}\n")


def moved(versions, *script):
    """Returns the cluster at the end of a script in which the run has moved rightly."""
    comparison = replayed(Case(tuple(versions), script), [KEY], lambda cluster: None)
    assert not comparison.failures, [violation for _, violation in comparison.failures]
    assert comparison.counts["moved"] == 1, comparison.counts
    return comparison.cluster


DEFINED = """\
@dataclass
class Approval:
    text: str
@workflow
def child(key: str) -> None:
    sleep(timedelta(minutes=10))
@workflow"""


def guarded(body, clause):
    return f"try:\n{indent(body, '    ')}\n{clause}" if clause else body


def counts(old, new, *script):
    script = *[(60, "interrupt", "poked", "first")] * (HANDLER in old), *script, (300, MOVE)
    versions = tuple(Version(version(each, "").source.replace("@workflow", DEFINED)) for each in (old, new))
    comparison = replayed(Case(versions, script), [KEY], scripts.close)
    assert not comparison.failures, [violation for _, violation in comparison.failures]
    assert comparison.counts["cases"] == 1, comparison.counts
    return comparison.counts
