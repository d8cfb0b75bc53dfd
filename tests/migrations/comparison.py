"""Moves a run to other code, and compares it with its twin: a run that began on that code and got the same script.

All versions are registered in one cluster, and each run starts from the same snapshot. The runs therefore have the same
id, start time and random values.
"""

import ast
import inspect
import re
import traceback
from collections import Counter
from difflib import unified_diff
from functools import cached_property
from itertools import zip_longest
from math import inf
from typing import NamedTuple

from konik.api.pb.enums_pb2 import ERROR, HALTED, TASK_PENDING, TASK_RUNNING, TASK_SCHEDULED
from konik.api.pb.repairs_pb2 import RepairAction, Verdict
from konik.api.pb.retracing_pb2 import Seeds
from konik.statemachine.version import KNOWN, PYTHON_WORKFLOWS, RETRACEABLE_HISTORY
from tests.migrations import laws, variables
from tests.migrations.cluster import MOVE, Cluster, arguments_of, compiled, has_failed, has_just_failed, is_live
from tests.migrations.lines import has_queued_again
from tests.migrations.parameters import CALLEES
from tests.migrations.records import Records, differences, is_seen, place

DETAILS_MAX = 6
_EDITS_OF_CALLS = {"change_task_argument"} | {
    f"{callee}({name})" for callee in ("task", "Task.options") for name in CALLEES["Task.options"].values
}
"""An open call is changed in place, so these edits reach a run only through its past."""
_EDITS_OF_COMPUTATIONS = {
    *("add_dead_code", "add_unused_variable", "wrap_without_effect", "extract_function", "inline_helper"),
    "change_task_argument",
}
"""Only running the code over a run's history shows that these edits change nothing for that run."""
_EDITS_OF_NO_PROGRAM = {"rename"} | {each for each in _EDITS_OF_CALLS if each.startswith("task(")}
"""The stored code shows that these change no mask and no argument of `restart`, even if it has no record of those."""
SAME_FROM_START = "state: same past from the very start"
"""The twin runs the old code before a restart and in finished children. In these cases, that has made no difference."""
MASKED = repr("*****")


class Version(NamedTuple):
    source: str
    edits: frozenset = frozenset()
    """How it was made from the first version. Without edits, nothing says that a run must move."""


class Case(NamedTuple):
    """A run starts on the first version, and is moved to the next one at each `MOVE` of the script."""

    versions: tuple[Version, ...]
    script: tuple

    def described(self):
        lines = [each.source.splitlines() for each in self.versions]
        changes = [
            "\n".join(list(unified_diff(old, new, lineterm="", n=1))[2:])
            for old, new in zip(lines, lines[1:], strict=False)
        ]
        source = self.versions[0].source.rpartition("import *\n")[2]
        return "\nmoves to\n".join([source, *changes]) + f"\nscript: {list(self.script)}"


class Violation(Exception):
    def __init__(self, rule, detail):
        super().__init__(rule, detail)
        self.rule, self.detail = rule, detail


class Moment:
    """A run at a `MOVE`."""

    def __init__(self, cluster):
        self.snapshot, self.calls, self.answers = cluster.snapshot(), cluster.calls, cluster.answers
        self.restarts = cluster.engine.restarts

    @cached_property
    def records(self):
        return Records(self.snapshot[0])

    @cached_property
    def past(self):
        """What cannot be changed any more: attempts, shown forms, events, finished steps and repairs."""
        forms = [
            (each.user_task_def_id.name, each.user_id, each.user_group, each.notes)
            for _, each in self.records.ordered("PART_USER_TASK_RUN")
        ]
        events = [(each.id.workflow_event_def_id, each.content) for each in self.records["PART_WORKFLOW_EVENT"]]
        steps = [
            (at[:2], kind, each.status, each.arrival_time, each.end_time, _subject(self.records, each))
            for at, each in self.records.steps.items()
            if each.HasField("end_time") and (kind := each.WhichOneof("node_type")) not in (None, "exit")
        ]
        repairs = [each for each, status in self.answers if each[1] in ("rescue", "rewind") and status == "OK"]
        sends = [each.send_event for each in self.records["PART_NODE_RUN"] if each.send_event.is_stored]
        return [each[:-1] for each in self.calls], forms, events, sends, steps, self.records.event_contents, repairs

    @property
    def holds(self):
        """The failures that are or were held, and the times at which holds have expired or met a deadline."""
        held = [
            (at[:2], each.hold, "DeadlineReached" in each.failures[-1].classes)
            for at, each in self.records.steps.items()
            if each.HasField("hold")
        ]
        return [(at, it.outcome, (is_due or it.outcome == it.EXPIRED) and it.until) for at, it, is_due in held]

    @property
    def grants(self):
        """What options have decided: the spent rates, the past and paused attempts, and the starts of branches."""
        rates = [(each.id, each.spent, each.spent_at_ms) for each in self.records["LIMIT_KEY"] if each.spent]
        attempts = [it for _, each in self.records.ordered("PART_TASK_RUN") for it in each.attempts]
        threads = [each.thread_run for each in self.records["PART_INACTIVE_THREAD_RUN"]]
        members = [(each.parent_thread_id, each.group_index, each.start_time) for each in threads if each.group_index]
        over = [(each.schedule_time, each.status, each.end_time) for each in attempts if each.HasField("end_time")]
        # A call's last failure stands even if a pause or a handler has kept its thread from raising it.
        retries = [len(each.attempts) for _, each in self.records.ordered("PART_TASK_RUN")]
        return rates, over, retries, [each.schedule_time for each in attempts if each.paused], members


def _subject(records, step):
    if (call := records.call_of(step)) is not None:
        return call.task_def_id, arguments_of(call.input_variables)
    event, child = step.external_event, step.run_child_wf
    inputs = [value for _, value in sorted(child.inputs.items())]
    return (
        event.external_event_def_id,
        event.correlation_key,
        child.wf_spec_id.name,
        inputs,
        step.send_event,
        step.acquire,
    )


class Ending(NamedTuple):
    outcome: dict
    records: Records


class Course(NamedTuple):
    """A run that never moves."""

    moments: dict[int, Moment]
    """By the index of each `MOVE` in the script."""
    ending: Ending


class Comparison:
    """The cases of one workflow. `close` plays an epilogue on a cluster after each script."""

    def __init__(self, first, arguments, close=lambda cluster: None, active_version=KNOWN):
        self.cluster, self.first, self._close = Cluster(active_version), first, close
        self.counts, self.failures = Counter(), []
        """How many cases have had each verdict or feature; and each case that has failed, with its Violation."""
        self.shares = Counter()
        """The cases by an edit or a state, by whether the twin has the same past, and by whether the run has moved."""
        self._codes = {first: self.cluster.register(flow := compiled(first.source))}
        self._inputs = inspect.signature(flow.function).bind(*arguments).arguments
        self._registered = self._declared = self._script = None
        self._courses = {}

    def has_a_wait(self):
        """Whether a run of the first version is still there to be moved once it has started."""
        empty = self.cluster.snapshot()
        self.cluster.start(self._codes[self.first], self._inputs)
        run = self.cluster.run()
        self.cluster.restore(empty)
        return is_live(run)

    def add(self, version):
        """Registers a version before the first run. Returns whether its code is new. Raises WorkflowError."""
        code = self.cluster.register(compiled(version.source))
        is_new = all(code.specs != each.specs for each in self._codes.values())
        self._codes[version] = code
        return is_new

    def start(self, version):
        self._reset(version)
        self.cluster.start(self._codes[version], self._inputs)

    def _reset(self, current):
        """Empties the cluster. Each limit and event is as the earliest version has declared it."""
        cluster = self.cluster
        if self._registered is None:
            declared = {
                (method, it.name): (method, it)
                for each in reversed(self._codes.values())
                for method, it in each.declarations
            }
            self._declared = list(declared.values())
            cluster.declare(self._declared)
            self._registered = cluster.snapshot()
        cluster.restore(self._registered)
        cluster.make_current(self._codes[current].specs)

    def use(self, script):
        """Chooses the script of the next cases. Returns the indexes of its `MOVE`s."""
        self._script, self._courses = script, {}
        return [index for index, each in enumerate(script) if each[1] == MOVE]

    def check(self, *moves, is_thorough=True):
        """Checks one case. A move is the index of a `MOVE` and a version. Returns whether a further move can follow.

        `is_thorough` adds a dry run, and the variables at past steps.
        """
        try:
            return self._check(moves, is_thorough)
        except Violation as violation:
            self._fail(moves, violation)
        except Exception as error:
            self._fail(moves, Violation(type(error).__name__, "".join(traceback.format_exception(error, limit=-4))))
        return False

    def check_variables(self):
        """Checks the variables at the steps of a run that never moves."""
        try:
            with variables.Observer(self.cluster) as observer:
                self.start(self.first)
                self.cluster.play(self._script)
            self.counts["steps whose variables were checked"] += observer.check() + variables.check_shown(self.cluster)
        except Exception as error:
            self._fail((), Violation("variables at a step", f"{type(error).__name__}: {error}"))

    def _fail(self, moves, violation):
        script = []
        for index, stimulus in enumerate(self._script):
            script += [stimulus] * (stimulus[1] != MOVE or sum(index == each for each, _ in moves))
        self.failures.append((Case((self.first, *(version for _, version in moves)), tuple(script)), violation))

    def _course(self, version):
        if version not in self._courses:
            self.start(version)
            moments = {}
            for index, stimulus in enumerate(self._script):
                self.cluster.play([stimulus])
                if stimulus[1] == MOVE:
                    moments[index] = Moment(self.cluster)
            self._courses[version] = Course(moments, self._finish(len(self._script)))
        return self._courses[version]

    def _finish(self, index, moment=None):
        if moment is not None:
            self.cluster.restore(moment.snapshot)
        self.cluster.play(self._script[index + 1 :])
        self._close(self.cluster)
        return Ending(self.cluster.outcome(), self.cluster.records())

    def _check(self, moves, is_thorough):
        """Only the last move counts, because the earlier ones are cases of their own."""
        cluster, (_, old), (index, new) = self.cluster, *[(0, self.first), *moves][-2:]
        before, origin = self._reach(moves)
        runs = cluster.runs()
        if not (is_live(runs[0]) or has_failed(runs[0])) or not (migrations := self._migrations(runs, new)):
            return False
        twin, is_plain = self._twin(moves, before, origin)
        cluster.restore(before.snapshot)
        plain = self._course(new).moments[index]
        has_same_past = before.past == twin.past and not _hides_other_calls(before, plain)
        must_move, values = (
            self._must_move(runs, old, new, has_same_past),
            cluster.variables() if is_thorough else {},
        )
        has_waited = any(has_failed(each) and not has_just_failed(cluster, each) for each in runs)
        labels = [f"edit: {_edit_name(old, new)}", *self._states(before.records, must_move, len(moves))]
        if before.past == twin.past == plain.past and before.restarts == plain.restarts:
            labels.append(SAME_FROM_START)
        verdict = self._migrate(migrations, new, is_thorough)
        self.counts.update(["cases", Verdict.Kind.Name(verdict.kind), *["moved"] * verdict.moves])
        self.shares.update((label, before.past == twin.past, verdict.moves) for label in labels)
        if not verdict.moves:
            if before.past == twin.past:
                worst = max(verdict.findings, key=lambda each: each.kind)
                self.counts[f"stay although no past step has changed: {worst.text}"] += 1
            lacks_mask_table = cluster.has_done("upgrade") and "which records its masks" in _reasons(verdict)
            lacks_mask_table = lacks_mask_table and _edit_name(old, new) not in _EDITS_OF_NO_PROGRAM
            must_move = must_move and not _ignores_only_set_values(cluster, old, new, verdict)
            if must_move and not lacks_mask_table and not _doubts_only_its_restart(old, new, verdict):
                raise Violation("a run that the edit has not reached moves", _reasons(verdict))
            self._check_consents(migrations, before, index)
            return False
        cluster.work()
        after = Moment(cluster)
        broken = list(laws.at_the_move(cluster, before.records, after.records, ()))
        if verdict.kind == Verdict.SAME and is_thorough and not has_failed(runs[0]) and before.past == after.past:
            if changed := [
                name for name, value in cluster.variables().items() if value not in (values.get(name, value), MASKED)
            ]:
                broken.append(("a verdict lists each change", f"it is SAME, although {changed} change"))
        # A thread that gets past an old failure starts its next step now, even if no step has ended since.
        fixed = _fixed_failures(before.records, after.records, lifts=not _has_other_holds(old, new, verdict))
        is_late = any(_is_old(each, cluster) or _is_interrupted(each, before.records) for each in fixed)
        has_waited |= is_late or any(_is_overtaken(each, before.records) for each in fixed)
        has_other_past = is_late or (after.past, after.grants) != (twin.past, twin.grants)
        has_other_past |= bool(_retries_of_code(before) - _retries_of_code(twin))
        reason = has_other_past and _why_no_twin(before, twin, has_waited)
        # The rescue of a child workflow reopens the wait for it, which erases its hold.
        may_have_held = before.past != twin.past and len(runs) > 1 and cluster.has_done("rescue")
        if not reason and (before.holds != twin.holds or may_have_held) and _has_other_holds(old, new, verdict):
            reason = "a failure would have been held for another time"
            broken += laws.after_another_hold_time(cluster, verdict)
        if not reason and cluster.has_done("rewind") and _has_replaced_draws(old, new, after.records):
            reason = "a step before a rewind may have got a random value that the new code draws elsewhere"
        if not reason and has_queued_again(cluster.engine.tenant, before.records, after.records, twin.records):
            reason = "an open step would have asked for its new permit before another step"
        if reason:
            self.counts[f"have no twin: {reason}"] += 1
            if has_waited and verdict.kind == Verdict.SAME and (is_late or before.past != after.past):
                broken.append(("a verdict says that a failed run continues", _reasons(verdict)))
            _require_none([*broken, *laws.at_the_end(cluster, self._finish(index).records)])
            return False
        if _running_options(after) != _running_options(twin):
            if not any("from its next attempt" in each.text for each in verdict.findings):
                broken.append(("a verdict says that an attempt keeps its options", _reasons(verdict)))
            # An attempt keeps the options with which it has started, so the two are alike only from the next one on.
            after, twin, is_plain = self._after_crash(after), self._after_crash(twin), False
        expected = self._course(new).ending if is_plain else self._finish(index, twin)
        ending = self._finish(index, after)
        broken += _unlike_twin(before, (after, ending), (twin, expected), verdict)
        _require_none(
            [*broken, *self._changed_by_refactoring(moves, ending), *laws.at_the_end(cluster, ending.records)]
        )
        if is_thorough and not cluster.has_done("rewind"):
            self.counts["steps whose variables were checked"] += variables.check_shown(cluster)
        return is_plain

    def _changed_by_refactoring(self, moves, ending):
        """A twin would lose an operator's value in the same way, so this compares with the run that has not moved."""
        (index, new), *later = moves
        is_assigned_later = any(each[1] == "assign" for each in self._script[index:])
        if _first_changed_stage(self.first, new) == inf and not later and not is_assigned_later:
            for subject, detail in _unequal(ending.outcome, self._course(self.first).ending.outcome):
                if subject != "variables":
                    yield "a refactoring changes nothing", f"{subject}: {detail}"

    def _after_crash(self, moment):
        self.cluster.restore(moment.snapshot)
        self.cluster.crash()
        return Moment(self.cluster)

    def _new_declarations(self, version):
        return [each for each in self._codes[version].declarations if each not in self._declared]

    def _reach(self, moves):
        """Returns the run before its last move, and the version from which it has restarted, if it has."""
        cluster, moment = self.cluster, self._course(self.first).moments[moves[0][0]]
        cluster.restore(moment.snapshot)
        origin = self.first if cluster.run().restarts else None
        for (index, version), (later, _) in zip(moves, moves[1:], strict=False):
            self._migrate(self._migrations(cluster.runs(), version), version, is_thorough=False)
            cluster.work()
            cluster.play(self._script[index + 1 : later + 1])
            moment, origin = Moment(cluster), origin or (version if cluster.run().restarts else None)
        if declarations := self._new_declarations(moves[-1][1]):
            cluster.declare(declarations)
            cluster.work()
            moment = Moment(cluster)
        return moment, origin

    def _twin(self, moves, run, origin):
        """Returns the twin at the time of the move, and whether that is simply the new version's course.

        The twin is given what no move can change. It runs the old code up to a restart, and in the child workflows
        that have finished. It gets no request or rewind that the run has refused, no pause or abort that came after the
        run's end, and no answer to a field that the run's form has lacked. Its limits and events are declared again
        when the run's are.
        """
        cluster, (index, new) = self.cluster, moves[-1]
        code, plain = self._codes[new], self._course(new).moments[index]
        finished = [each.wf_spec_id for each in list(run.records["PART_WF_RUN"])[1:] if not is_live(each)]
        children = [(code.specs[each.name], each) for each in finished if code.specs.get(each.name, each) != each]
        refused = [
            it
            for it, status in run.answers
            if (status == "TOO_LATE" or (it[1] in ("request", "rewind") and status != "OK"))
            and (it, "OK") in plain.answers
        ]
        fields = {
            each.results["text"].str: each.results
            for each in run.records["PART_USER_TASK_RUN"]
            if "text" in each.results
        }
        script = [each for each in self._script[: index + 1] if each not in refused]
        if "percent" in new.source:
            script = [_as_answered(each, fields) for each in script]
        declarations = self._new_declarations(new)
        if not (origin or children or declarations) and script == list(self._script[: index + 1]):
            return plain, True
        self._reset(new)
        with cluster.substituted(children):
            cluster.start(self._codes[origin or new], self._inputs)
            for stimulus in script:
                cluster.advance(stimulus[0])
                cluster.code = code if cluster.run().restarts else cluster.code
                cluster.play([stimulus])
        cluster.declare(declarations)
        cluster.work()
        for id, migrate in self._migrations(cluster.runs(), new):
            cluster.migrate(id, migrate)
        cluster.work()
        return Moment(cluster), False

    def _must_move(self, runs, old, new, has_same_past):
        """A run may stay if the new code cannot take a value that an operator has set."""
        root, cluster = runs[0], self.cluster
        if cluster.has_done("assign") and {"rename", "extract_helper"} & {each.name for each in old.edits ^ new.edits}:
            return False
        if cluster.has_done("upgrade") and "add_task_parameter" in {each.name for each in old.edits ^ new.edits}:
            # For the twin, the new code too was registered before version 4, which stores the arguments that are
            # defaults. `test_earlier_releases.py` moves runs to code that is registered after the upgrade.
            return False
        if cluster.has_done("upgrade") and root.restarts and _edit_name(old, new) not in _EDITS_OF_NO_PROGRAM:
            return False  # Such code has no digests of the arguments of `restart` either.
        if {"add_task_parameter", "add_field"} & {each.name for each in old.edits - new.edits}:
            made = (each for each in cluster.records()["PART_TASK_RUN"] if is_seen(each) or each.cancelled)
            if any("optional" in str(each.input_variables) for each in made):
                return False  # A call has passed a value that the new code drops, so the edit has reached the run.
        stage = inf if cluster.has_done("rewind") else int(cluster.variables().get("stage", 0))
        is_unreached = stage < (changed := _first_changed_stage(old, new)) or changed == inf
        is_unreached |= has_same_past and _edit_name(old, new) in _EDITS_OF_CALLS
        is_healthy = is_live(root) and all(each.status != ERROR for each in runs) and not root.HasField("rewind")
        return is_unreached and is_healthy and not _may_lack_history(root)

    def _migrations(self, runs, new):
        """Returns the id of each run that has other code than `new`, with its request. Children come first."""
        specs = self._codes[new].specs
        return [
            (run.id, RepairAction.Migrate(wf_spec_id=target, failed=not is_live(run)))
            for run in reversed(runs)
            if (is_live(run) or run is runs[0])
            if (target := specs.get(run.wf_spec_id.name, run.wf_spec_id)) != run.wf_spec_id
        ]

    def _states(self, records, must_move, moves):
        root, *children = records["PART_WF_RUN"]
        attempts = [each.attempts[-1] for each in records["PART_TASK_RUN"] if not each.cancelled]
        kinds = {each.WhichOneof("node_type") for each in records.steps.values() if is_live(each)}
        states = {
            "any": True,
            "not failed": not has_failed(root),
            "must move": must_move,
            "call not granted": any(each.awaits_permit for each in attempts),
            "call queued": any(each.status == TASK_SCHEDULED for each in attempts),
            "call running": any(each.status == TASK_RUNNING for each in attempts),
            "call between retries": any(each.status == TASK_PENDING and each.HasField("due_time") for each in attempts),
            "block not granted": "acquire" in kinds,
            "open form": "user_task" in kinds,
            "branches or handlers": root.greatest_threadrun_number,
            "live child": any(map(is_live, children)),
            "restarted": root.restarts,
            "paused": root.status == HALTED,
            "failed": not is_live(root),
            "held": root.threads_held,
            **{f"after {name}": self.cluster.has_done(name) for name in ("assign", "rescue", "rewind", "abort")},
            f"from version {root.machine_version or PYTHON_WORKFLOWS.version}": root.machine_version < KNOWN,
            "second move": moves > 1,
        }
        return [f"state: {name}" for name, is_true in states.items() if is_true]

    def _migrate(self, migrations, new, is_thorough):
        """Moves all runs or none of them. Returns the worst verdict, with the findings of all."""
        cluster, state = self.cluster, self.cluster.state()
        cluster.code = self._codes[new]
        cluster.make_current(cluster.code.specs)
        planned, verdicts = [(*each, None) for each in migrations], []
        if is_thorough or len(migrations) > 1:
            self.counts["dry runs"] += 1
            planned = [(*each, cluster.preview(*each)) for each in migrations]
            planned = [each for each in planned if not each[-1].moves][:1] or planned
            if cluster.state() != state:
                raise Violation("a dry run changes nothing", "the state has changed")
        if len(planned) > 1 and self._advances_parent(migrations):
            planned.reverse()
        for id, migrate, expected in planned:
            verdicts.append(verdict := cluster.migrate(id, migrate))
            if expected not in (None, verdict):
                raise Violation("a dry run agrees with the move", f"{_reasons(expected)}, then {_reasons(verdict)}")
            if verdict.moves != (verdict.kind in (Verdict.SAME, Verdict.RECOMPUTED)):
                raise Violation("a difference needs consent", _reasons(verdict))
            if verdict.moves != (cluster.run(id).wf_spec_id == migrate.wf_spec_id):
                raise Violation("a run has the version that its verdict states", _reasons(verdict))
            if not verdict.moves and cluster.state() != state:
                raise Violation("a run that stays is untouched", "the state has changed")
        worst = max(verdicts, key=lambda each: each.kind)
        return Verdict(kind=worst.kind, moves=worst.moves, findings=[it for each in verdicts for it in each.findings])

    def _advances_parent(self, migrations):
        """Whether a child finishes by its move. Its parent must then move first, as in a deploy, to be judged here."""
        cluster, snapshot = self.cluster, self.cluster.snapshot()
        for each in migrations[:-1]:
            cluster.migrate(*each)
        has_finished = not all(is_live(cluster.run(id)) for id, _ in migrations[:-1])
        cluster.restore(snapshot)
        return has_finished

    def _check_consents(self, migrations, before, index):
        """No twin says how such a run ends. It must move, keep the laws, and continue without an internal error."""
        cluster, consents = self.cluster, []
        for id, migrate in migrations:
            if (verdict := cluster.migrate(id, migrate)).kind == Verdict.DIFFERS:
                listed = sorted({each.consent for each in verdict.findings if each.consent})
                for withheld in listed if len(listed) > 1 else ():
                    self.counts["subsets of consents"] += 1
                    migrate.accept[:] = [each for each in listed if each != withheld]
                    if cluster.migrate(id, migrate).moves:
                        raise Violation("no consent implies another", f"it moves without {withheld}")
                migrate.accept[:] = listed
                if not (accepted := cluster.migrate(id, migrate)).moves:
                    raise Violation("the listed consents suffice", f"{_reasons(verdict)}, then {_reasons(accepted)}")
                consents += migrate.accept
        if consents:
            self.counts["moved with consent"] += 1
            cluster.work()
            broken = list(laws.at_the_move(cluster, before.records, cluster.records(), consents))
            broken += laws.at_the_end(cluster, self._finish(index).records, consents)
            _require_none((rule, f"{detail}, with {consents}") for rule, detail in broken)


def replayed(case, arguments, close):
    """Returns the comparison that has checked one case."""
    active_version = next((each[2] for each in case.script if each[1] == "upgrade"), KNOWN)
    comparison = Comparison(case.versions[0], arguments, close, active_version)
    for version in case.versions[1:]:
        comparison.add(version)
    moves = list(zip(comparison.use(case.script), case.versions[1:], strict=True))
    if not moves:
        comparison.check_variables()
    for count in range(1, len(moves) + 1):
        if not comparison.check(*moves[:count]):
            break
    return comparison


def _doubts_only_its_restart(old, new, verdict):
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


def _ignores_only_set_values(cluster, old, new, verdict):
    """An edit of later code can remove the last read of a value that was set. Restructuring must not do that."""
    names = {stimulus[2] for stimulus, status in cluster.answers if (stimulus[1], status) == ("assign", "OK")}
    changes = unified_diff(old.source.splitlines(), new.source.splitlines(), n=0)
    edited = {f"overwrite:{it}" for it in re.findall(r"\w+", " ".join(changes)) if it.removesuffix("_renamed") in names}
    consents = {each.consent for each in verdict.findings if each.consent}
    removes_reader = any(each.name in ("add_logging", "add_unused_variable") for each in old.edits - new.edits)
    may_remove_read = removes_reader or _first_changed_stage(old, new) != inf
    is_expected = (consents <= edited and may_remove_read) or consents <= _cut_off_by_unwrapping(old, new, names)
    return verdict.kind == Verdict.DIFFERS and is_expected


def _cut_off_by_unwrapping(old, new, names):
    """An exit or an assignment that loses its condition can end the only path to a read. Returns those consents."""
    if all(each.name != "wrap_without_effect" for each in old.edits - new.edits):
        return set()
    changes = "\n".join(unified_diff(old.source.splitlines(), new.source.splitlines(), n=0))
    return {f"overwrite:{it}" for it in names if re.search(rf"\n\+ +(restart\(|return\b|raise\b|{it} = )", changes)}


def _hides_other_calls(run, plain):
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


def _may_lack_history(run):
    return not RETRACEABLE_HISTORY.is_in(run.machine_version)


def _first_changed_stage(old, new):
    return min((each.stage for each in old.edits ^ new.edits), default=-inf)


def _reasons(verdict):
    findings = (f"{each.text} at {each.place} {each.consent}".strip() for each in verdict.findings)
    return f"{Verdict.Kind.Name(verdict.kind)} ({'; '.join(findings)})"


def _edit_name(old, new):
    """A move to a version without an edit reverts that edit, so it also inlines what was extracted."""
    names = [each.name + " reverted" * (each in old.edits and "(" not in each.name) for each in old.edits ^ new.edits]
    return names[0] if len(names) == 1 else "several"


def _as_answered(stimulus, fields):
    if stimulus[1] != "answer" or (known := fields.get(stimulus[2].get("text"))) is None:
        return stimulus
    return *stimulus[:2], {name: value for name, value in stimulus[2].items() if name in known}


def _attempt_options(call):
    return call.timeout_seconds, call.queue, list(call.permits)


def _running_options(moment):
    return [
        _attempt_options(each) for _, each in moment.records.ordered("PART_TASK_RUN") if each.status == TASK_RUNNING
    ]


def _terms(records, step):
    """Returns what decides when a step ends and how, apart from its arguments and its timers."""
    if (call := records.call_of(step)) is None:
        event, limit = step.external_event, step.start_multiple_threads.group.limit
        return (event.external_event_def_id, event.correlation_key, limit, list(step.acquire.limits))
    retries = call.total_attempts - call.uncounted_attempts, call.exponential_backoff, list(call.non_retryable)
    return *_attempt_options(call), *retries


def _until(moment, time_ms):
    """Returns the attempts up to a rewind, and the steps that are abandoned, which a move does not judge."""
    records = moment.records
    steps = [each for each in records["PART_NODE_RUN"] if place(each.id) in records.abandoned]
    attempts = [each for each in moment.calls if each.time_ms <= time_ms]
    return attempts, [(each.end_time, _subject(records, each), _terms(records, each)) for each in steps]


def _has_replaced_draws(old, new, records):
    """The manual's exception to law 11, by which no random value is used twice. A refactoring must not need it."""
    has_new_seed = any(Seeds.FromString(raw).generation for _, raw in records["PART_SEEDS"])
    return has_new_seed and _first_changed_stage(old, new) != inf


def _has_other_holds(old, new, verdict):
    periods = [re.findall(r"hold_failures=.*?\)", each.source) for each in (old, new)]
    return periods[0] != periods[1] or any(re.search("deadline.* hold", each.text) for each in verdict.findings)


def _fixed_failures(before, after, lifts):
    """Returns the failed steps that the move has given up or caught. With `lifts`, a hold that is gone was caught."""
    given_up = after.abandoned - before.abandoned
    caught = {(run, thread, position - 1) for run, thread, position in given_up - before.steps.keys()}
    had, has = ({at for at, step in each.steps.items() if step.HasField("hold")} for each in (before, after))
    places = given_up | caught | (had - has if lifts else set())
    fixed = [step for at, step in before.steps.items() if step.failures and at in places]
    return fixed + [step for step in before.steps.values() if any(_has_delayed(step, each) for each in fixed)]


def _has_delayed(held, failed):
    """Whether a step has held the failure until its time was over, before a parent or `finally` raised it again."""
    is_earlier = held.hold.outcome == held.hold.EXPIRED and held.hold.until.seconds <= failed.end_time.seconds
    return is_earlier and held.failures[0].failure_name == failed.failures[0].failure_name


def _is_old(failed, cluster):
    """Whether time has passed since the failure, or an operator has paused the run or set a variable."""
    # A deadline that ends a hold is a second failure, and replaces the end time of the first.
    if (failed.arrival_time if failed.failures[1:] else failed.end_time).ToMilliseconds() < cluster.engine.now_ms:
        return True
    commands = {name for (time_s, name, *_), status in cluster.answers if (time_s, status) == (cluster.now_s, "OK")}
    return not commands.isdisjoint(("pause", "assign"))


def _is_interrupted(failed, records):
    """Whether a handler is pausing the thread that holds an error of its code. Its next step then starts later."""
    if not failed.HasField("hold") or failed.failures[0].failure_name != "VAR_ERROR":
        return False
    (run,) = (each for each in records["PART_WF_RUN"] if each.id == failed.id.wf_run_id)
    threads = (each.thread_run for each in records["PART_INACTIVE_THREAD_RUN"] if each.id.wf_run_id == run.id)
    handlers = {each.number for each in threads if each.HasField("interrupt_trigger_id") and is_live(each)}
    firsts = (records.steps.get((run.id.id, each, 1)) for each in handlers.difference(run.concurrent_handlers))
    return any(each is not None and each.sequence > failed.sequence for each in firsts)


def _is_overtaken(failed, records):
    """Whether other threads have taken steps during its hold, which in the twin come after the code that has failed."""
    return failed.HasField("hold") and any(each.sequence > failed.sequence for each in records.steps.values())


def _retries_of_code(moment):
    """Returns the threads whose failed code has run again at a later time, each with that time."""
    return {
        (place(each.id)[:2], each.abandoned.time.seconds)
        for each in moment.records["PART_NODE_RUN"]
        if each.failures[:1] and each.failures[0].failure_name == "VAR_ERROR"
        if each.abandoned.time.seconds > each.end_time.seconds
    }


def _why_no_twin(run, twin, has_waited):
    """Returns why the twin may have had another past than a run that moves, or None. Only the laws apply then."""
    if has_waited:
        return "the failure has waited for its fix"
    if _retries_of_code(run) - _retries_of_code(twin):
        return "code that the twin gets past has waited for its rescue"
    if rewinds := [time_s * 1000 for (time_s, name, *_), status in run.answers if (name, status) == ("rewind", "OK")]:
        if _until(run, rewinds[-1]) != _until(twin, rewinds[-1]):
            return "the steps before a rewind differ"
    for thread in sorted({at[:2] for at in run.records.steps}):
        ours, theirs = ([step for at, step in it.records.steps.items() if at[:2] == thread] for it in (run, twin))
        for one, other in zip(ours, theirs, strict=False):
            calls = run.records.call_of(one), twin.records.call_of(other)
            if _terms(run.records, one) != _terms(twin.records, other):
                if is_live(one) and one.WhichOneof("node_type") == other.WhichOneof("node_type"):
                    return "an open step would have advanced at other times"
                if all(calls) and arguments_of(calls[0].input_variables) == arguments_of(calls[1].input_variables):
                    return "a finished call would have had other options"
                if one.start_multiple_threads.group.count == other.start_multiple_threads.group.count > 0:
                    return "a finished group would have started its members at other times"
    return None


def _has_repeated_cancelled_step(before, after, twin):
    """Whether the end of a failed run has cancelled a step that is open in the twin, and the move has started it again.

    That cancellation is a past outcome which the twin has not had, so only what the outside sees can be equal.
    """
    root, *_ = before["PART_WF_RUN"]
    threads = [each.thread_run for each in before["PART_INACTIVE_THREAD_RUN"]]
    of_handlers = [each.failure for each in threads if each.HasField("interrupt_trigger_id")]
    return root.status == ERROR and any(
        "Aborted" in step.failures[-1].classes or (at[1] == 0 and step.failures[-1] in of_handlers)
        for at, step in after.steps.items()
        if step.failures and at in before.steps and at in twin.steps and is_live(twin.steps[at])
        if any(each.kind == each.RESCUE for each in step.repairs[len(before.steps[at].repairs) :])
    )


def _unlike_twin(before, run, twin, verdict):
    """`run` and `twin` are a Moment after the move, and an Ending. The rule is named after the first difference."""
    stored = [
        it
        for one, other in zip(run, twin, strict=True)
        for it in differences(one.records, other.records, before.records)
    ]
    if _has_repeated_cancelled_step(before.records, run[0].records, twin[0].records):
        stored = []
    seen = list(_unequal(run[1].outcome, twin[1].outcome, len(before.calls)))
    if seen or stored:
        details = [f"{name}: {detail}" for name, detail in seen + list(dict.fromkeys(stored))[:DETAILS_MAX]]
        rule = f"law 11, {'seen' if seen else 'stored'}: {(stored or seen)[0][0]}"
        yield rule, "\n".join([*details, _reasons(verdict)])


def _unequal(found, expected, past_calls=0):
    """Yields the first difference of each subject. An attempt from before the move may have had another queue."""
    for subject, items in found.items():
        for index, (got, wanted) in enumerate(zip_longest(items, expected[subject])):
            if subject == "calls" and index < past_calls and wanted:
                wanted = wanted._replace(queue=got.queue)
            if got != wanted:
                yield subject, f"number {index} is {got}, and should be {wanted}"
                break


def _require_none(broken):
    for rule, detail in broken:
        raise Violation(rule, detail)
