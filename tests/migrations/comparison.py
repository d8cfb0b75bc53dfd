"""Moves a run to other code, and compares it with its twin: a run that began on that code and got the same script.

All versions are registered in one cluster, and each run starts from the same snapshot. The runs therefore have the same
id, start time and random values.
"""

import inspect
import traceback
from collections import Counter
from difflib import unified_diff
from itertools import zip_longest
from math import inf
from typing import NamedTuple

from konik.api.pb.enums_pb2 import ERROR, HALTED, TASK_PENDING, TASK_RUNNING, TASK_SCHEDULED
from konik.api.pb.repairs_pb2 import RepairAction, Verdict
from konik.statemachine.version import KNOWN, PYTHON_WORKFLOWS
from tests.migrations import laws, variables
from tests.migrations.allowed_stays import (
    doubts_only_its_restart,
    first_changed_stage,
    hides_other_calls,
    ignores_only_set_values,
    may_lack_history,
)
from tests.migrations.cluster import MOVE, Cluster, compiled, has_failed, has_just_failed, is_live
from tests.migrations.lines import has_missed_turns, has_queued_again, join_like_the_run, lacks_joint_requests
from tests.migrations.moments import Moment, running_options
from tests.migrations.other_pasts import (
    fixed_failures,
    has_other_holds,
    has_repeated_cancelled_step,
    has_replaced_draws,
    is_interrupted,
    is_old,
    is_overtaken,
    retries_of_code,
    why_no_twin,
)
from tests.migrations.parameters import CALLEES
from tests.migrations.records import Records, differences, is_seen

DETAILS_MAX = 6
_EDITS_OF_CALLS = {"change_task_argument"} | {
    f"{callee}({name})" for callee in ("task", "Task.options") for name in CALLEES["Task.options"].values
}
"""An open call is changed in place, so these edits reach a run only through its past."""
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
        has_same_past = before.past == twin.past and not hides_other_calls(before, plain)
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
            must_move = must_move and not ignores_only_set_values(cluster, old, new, verdict)
            if must_move and not lacks_mask_table and not doubts_only_its_restart(old, new, verdict):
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
        if cluster.has_done("upgrade") and lacks_joint_requests(before.records, after.records, twin.records):
            twin, is_plain = self._with_joint_requests(before, after, twin), False
        # A thread that gets past an old failure starts its next step now, even if no step has ended since.
        fixed = fixed_failures(before.records, after.records, lifts=not has_other_holds(old, new, verdict))
        is_late = any(is_old(each, cluster) or is_interrupted(each, before.records) for each in fixed)
        has_waited |= is_late or any(is_overtaken(each, before.records) for each in fixed)
        has_other_past = is_late or (after.past, after.grants) != (twin.past, twin.grants)
        has_other_past |= bool(retries_of_code(before) - retries_of_code(twin))
        # With a shorter backoff, the twin can have ended before a command that has still reached the run.
        has_other_past |= any(
            status != "OK" and before.answers.count((it, "OK")) > twin.answers.count((it, "OK"))
            for it, status in twin.answers
        )
        reason = has_other_past and why_no_twin(before, twin, has_waited)
        # The rescue of a child workflow reopens the wait for it, which erases its hold.
        may_have_held = before.past != twin.past and len(runs) > 1 and cluster.has_done("rescue")
        if not reason and (before.holds != twin.holds or may_have_held) and has_other_holds(old, new, verdict):
            reason = "a failure would have been held for another time"
            broken += laws.after_another_hold_time(cluster, verdict)
        if not reason and cluster.has_done("rewind") and has_replaced_draws(old, new, after.records):
            reason = "a step before a rewind may have got a random value that the new code draws elsewhere"
        if not reason and has_queued_again(cluster.engine.tenant, before.records, after.records, twin.records):
            reason = "an open step would have asked for its new permit before another step"
        if not reason and has_missed_turns(before.records, after.records, twin.records):
            reason = "an open step would have had a turn at one of its new limits"
        if reason:
            self.counts[f"have no twin: {reason}"] += 1
            if has_waited and verdict.kind == Verdict.SAME and (is_late or before.past != after.past):
                broken.append(("a verdict says that a failed run continues", _reasons(verdict)))
            _require_none([*broken, *laws.at_the_end(cluster, self._finish(index).records)])
            return False
        if running_options(after) != running_options(twin):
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
        if first_changed_stage(self.first, new) == inf and not later and not is_assigned_later:
            for subject, detail in _unequal(ending.outcome, self._course(self.first).ending.outcome):
                if subject != "variables":
                    yield "a refactoring changes nothing", f"{subject}: {detail}"

    def _after_crash(self, moment):
        self.cluster.restore(moment.snapshot)
        self.cluster.crash()
        return Moment(self.cluster)

    def _with_joint_requests(self, before, after, twin):
        self.cluster.restore(twin.snapshot)
        join_like_the_run(self.cluster, before.records, after.records, twin.records)
        joined = Moment(self.cluster)
        self.cluster.restore(after.snapshot)
        return joined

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
        fields = {
            each.results["text"].str: each.results
            for each in run.records["PART_USER_TASK_RUN"]
            if "text" in each.results
        }
        script = list(_without_refused(self._script[: index + 1], run, plain))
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
                # A restart that passes a renamed parameter stays in the old version.
                cluster.code = code if cluster.run().wf_spec_id == code.specs["flow"] else cluster.code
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
        is_unreached = stage < (changed := first_changed_stage(old, new)) or changed == inf
        is_unreached |= has_same_past and _edit_name(old, new) in _EDITS_OF_CALLS
        is_healthy = is_live(root) and all(each.status != ERROR for each in runs) and not root.HasField("rewind")
        return is_unreached and is_healthy and not may_lack_history(root)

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


def _reasons(verdict):
    findings = (f"{each.text} at {each.place} {each.consent}".strip() for each in verdict.findings)
    return f"{Verdict.Kind.Name(verdict.kind)} ({'; '.join(findings)})"


def _edit_name(old, new):
    """A move to a version without an edit reverts that edit, so it also inlines what was extracted."""
    names = [each.name + " reverted" * (each in old.edits and "(" not in each.name) for each in old.edits ^ new.edits]
    return names[0] if len(names) == 1 else "several"


def _without_refused(script, run, plain):
    """Leaves out the commands that only the twin would accept. Equal commands can have different answers."""
    for index, stimulus in enumerate(script):
        earlier = script[:index].count(stimulus)
        ours, theirs = (
            [status for it, status in each.answers if it == stimulus][earlier : earlier + 1] for each in (run, plain)
        )
        is_refused = ours == ["TOO_LATE"] or (stimulus[1] in ("request", "rewind") and ours != ["OK"])
        if not (is_refused and theirs == ["OK"]):
            yield stimulus


def _as_answered(stimulus, fields):
    if stimulus[1] != "answer" or (known := fields.get(stimulus[2].get("text"))) is None:
        return stimulus
    return *stimulus[:2], {name: value for name, value in stimulus[2].items() if name in known}


def _unlike_twin(before, run, twin, verdict):
    """`run` and `twin` are a Moment after the move, and an Ending. The rule is named after the first difference."""
    stored = [
        it
        for one, other in zip(run, twin, strict=True)
        for it in differences(one.records, other.records, before.records)
    ]
    if has_repeated_cancelled_step(before.records, run[0].records, twin[0].records):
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
