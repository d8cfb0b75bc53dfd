"""The reasons for which a run may stay although an edit has not reached it."""

import ast
import re
from difflib import unified_diff
from math import inf

from konik.api.pb.repairs_pb2 import Verdict
from konik.statemachine.version import RETRACEABLE_HISTORY
from tests.migrations.cluster import arguments_of, is_live
from tests.migrations.records import is_seen

_EDITS_OF_COMPUTATIONS = {
    *("add_dead_code", "add_unused_variable", "wrap_without_effect", "extract_function", "inline_helper"),
    "change_task_argument",
}
"""Only running the code over a run's history shows that these edits change nothing for that run."""


def first_changed_stage(old, new):
    return min((each.stage for each in old.edits ^ new.edits), default=-inf)


def doubts_only_its_restart(old, new, verdict):
    """A restart discards the history, so other computations before it cannot be shown equal, and need a consent."""
    is_edited = old.source.partition("stage = 1")[0] != new.source.partition("stage = 1")[0]
    computes = not _EDITS_OF_COMPUTATIONS.isdisjoint(each.name for each in old.edits ^ new.edits)
    if not is_edited or not (computes or _guarded_logs(old) != _guarded_logs(new)):
        return False
    doubts = [each.text for each in verdict.findings if each.consent]
    return verdict.kind == Verdict.DIFFERS and all(each.startswith("it has restarted") for each in doubts)


def _guarded_logs(version):
    """Counts the log lines inside a `try`. Their arguments can raise, and so decide whether an `except` clause runs."""
    tries = (each for each in ast.walk(ast.parse(version.source)) if isinstance(each, ast.Try) and each.handlers)
    return sum(ast.unparse(line).count("logging.info(") for each in tries for line in each.body)


def ignores_only_set_values(cluster, old, new, verdict):
    """An edit of later code can remove the last read of a value that was set. Restructuring must not do that."""
    names = {stimulus[2] for stimulus, status in cluster.answers if (stimulus[1], status) == ("assign", "OK")}
    changes = unified_diff(old.source.splitlines(), new.source.splitlines(), n=0)
    edited = {f"overwrite:{it}" for it in re.findall(r"\w+", " ".join(changes)) if it.removesuffix("_renamed") in names}
    consents = {each.consent for each in verdict.findings if each.consent}
    removes_reader = any(each.name in ("add_logging", "add_unused_variable") for each in old.edits - new.edits)
    may_remove_read = removes_reader or first_changed_stage(old, new) != inf
    is_expected = (consents <= edited and may_remove_read) or consents <= _cut_off_by_unwrapping(old, new, names)
    return verdict.kind == Verdict.DIFFERS and is_expected


def _cut_off_by_unwrapping(old, new, names):
    """An exit or an assignment that loses its condition can end the only path to a read. Returns those consents."""
    if all(each.name != "wrap_without_effect" for each in old.edits - new.edits):
        return set()
    changes = "\n".join(unified_diff(old.source.splitlines(), new.source.splitlines(), n=0))
    return {f"overwrite:{it}" for it in names if re.search(rf"\n\+ +(restart\(|return\b|raise\b|{it} = )", changes)}


def hides_other_calls(run, plain):
    """Once a child has finished, the twin starts all runs of its version on the old code, so their pasts say nothing.

    `plain` has run only the new code, and shows whether the live ones among them would have made other calls.
    """
    _, *children = run.records["PART_WF_RUN"]
    finished = [each.wf_spec_id for each in children if not is_live(each)]
    ids = [each.id for each in children if is_live(each) and each.wf_spec_id in finished]

    def made(moment):
        calls = (each for _, each in moment.records.ordered("PART_TASK_RUN") if each.id.wf_run_id in ids)
        return [arguments_of(each.input_variables) for each in calls if is_seen(each) or each.cancelled]

    return bool(ids) and made(run) != made(plain)


def may_lack_history(run):
    return not RETRACEABLE_HISTORY.is_in(run.machine_version)
