"""Moves a run to other code, and compares it with its oracle: a run that began on that code and got the same script.

All versions are registered in one cluster, and each run starts from the same snapshot. The runs therefore have the same
id, start time and random values.
"""

import traceback
from collections import Counter
from difflib import unified_diff
from itertools import zip_longest
from math import inf
from typing import NamedTuple

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.repairs_pb2 import RepairAction, Verdict
from konik.statemachine.version import KNOWN, PYTHON_WORKFLOWS, RETRACEABLE_HISTORY
from tests.migrations import variables
from tests.migrations.cluster import MOVE, Cluster, compiled, has_failed, has_just_failed, is_live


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


_ACCEPTED_REQUEST = ("PutRequest", "OK")


class Violation(Exception):
    def __init__(self, rule, detail):
        super().__init__(rule, detail)
        self.rule, self.detail = rule, detail


class Oracle(NamedTuple):
    snapshots: dict
    variables: dict
    """This and `snapshots` are by the index of a `MOVE` in the script. It has those that were needed so far."""
    outcome: dict
    requests: dict
    """By the same index: how many requests the run has accepted."""


class Comparison:
    """The cases of one workflow. `close` plays an epilogue on a cluster after each script."""

    def __init__(self, first, arguments, close=lambda cluster: None, active_version=KNOWN):
        self.cluster, self.first, self._close = Cluster(active_version), first, close
        self.counts, self.failures = Counter(), []
        """How many cases have had each verdict or feature; and each case that has failed, with its Violation."""
        flow = compiled(first.source)
        self._request, self._specs = flow.request(*arguments), {first: self.cluster.register(flow)}
        self._registered = self._script = None
        self._oracles = {}

    def add(self, version):
        """Registers a version before the first run. Returns whether its code is new. Raises WorkflowSyntaxError."""
        specs = self.cluster.register(compiled(version.source))
        is_new = specs not in self._specs.values()
        self._specs[version] = specs
        return is_new

    def start(self, version):
        self._registered = self._registered or self.cluster.snapshot()
        self.cluster.restore(self._registered)
        self.cluster.start(self._request, self._specs[version]["flow"])

    def use(self, script):
        """Chooses the script of the next cases. Returns the indexes of its `MOVE`s."""
        self._script, self._oracles = script, {}
        return [index for index, each in enumerate(script) if each[1] == MOVE]

    def check(self, *moves, is_thorough=True):
        """Checks one case. A move is the index of a `MOVE` and a version. Returns whether the run has made them all.

        Unless `is_thorough`, it checks only how a moved run ends, and that a run which stays has the same state.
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

    def _oracle(self, version):
        if version not in self._oracles:
            cluster, snapshots, requests = self.cluster, {}, {}
            self.start(version)
            for index, stimulus in enumerate(self._script):
                cluster.play([stimulus])
                if stimulus[1] == MOVE:
                    snapshots[index], requests[index] = cluster.snapshot(), cluster.answers.count(_ACCEPTED_REQUEST)
            self._oracles[version] = Oracle(snapshots, {}, self._finish(len(self._script)), requests)
        return self._oracles[version]

    def _variables(self, version, index):
        """Returns the variables of an oracle at a `MOVE`. It may replace the cluster's state."""
        oracle = self._oracle(version)
        if index not in oracle.variables:
            self.cluster.restore(oracle.snapshots[index])
            oracle.variables[index] = self.cluster.variables()
        return oracle.variables[index]

    def _finish(self, index):
        self.cluster.play(self._script[index + 1 :])
        self._close(self.cluster)
        return self.cluster.outcome()

    def _check(self, moves, is_thorough):
        """Only the last move counts, because the earlier ones are cases of their own."""
        cluster, (_, old), (index, new) = self.cluster, *[(0, self.first), *moves][-2:]
        before, after = self._variables(old, index), self._variables(new, index) if is_thorough else None
        expected = self._oracle(new).outcome
        self._reach(moves)
        runs = cluster.runs()
        is_unreached = int(before.get("stage", 0)) < _first_changed_stage(old, new)
        is_healthy = is_live(runs[0]) and not has_failed(runs[0])
        must_move = is_unreached and is_healthy and not _may_lack_history(runs[0])
        if not self._is_comparable(runs, new, must_move, moves) or not (migrations := self._migrations(runs, new)):
            return False
        features = self._features(runs, must_move, len(moves))
        verdict = self._migrate(migrations, is_thorough)
        self.counts.update(["cases", Verdict.Kind.Name(verdict.kind), *features])
        if not verdict.moves:
            if must_move:
                raise Violation("a run that the edit has not reached moves", _reasons(verdict))
            if is_thorough:
                _require_equal("a run that stays is untouched", self._finish(index), self._oracle(old).outcome)
            return False
        self.counts.update(["moved", *(f"moved {each}" for each in features)])
        cluster.work()
        now = cluster.variables() if is_thorough else None
        _require_equal("a moved run ends like its oracle", self._finish(index), expected)
        if is_thorough:
            _require_same_variables(now, after, before if verdict.kind == Verdict.SAME and is_healthy else {})
            self.counts["steps whose variables were checked"] += variables.check_shown(cluster)
        return True

    def _reach(self, moves):
        """Makes all moves but the last, and plays the script up to that one."""
        cluster = self.cluster
        cluster.restore(self._oracle(self.first).snapshots[moves[0][0]])
        for (index, version), (later, _) in zip(moves, moves[1:], strict=False):
            for id, migrate in self._migrations(cluster.runs(), version):
                cluster.migrate(id, migrate)
            cluster.work()
            cluster.play(self._script[index + 1 : later + 1])

    def _is_comparable(self, runs, new, must_move, moves):
        """The oracle never waits for a fix. What a finished child has done stands, and so does all before a restart.

        A request that the old code has refused has never reached the run, so its oracle has had other stimuli.
        """
        if self.cluster.answers.count(_ACCEPTED_REQUEST) < self._oracle(new).requests[moves[-1][0]]:
            if ("PutRequest", "FAILED_PRECONDITION") in self.cluster.answers:
                self.counts["left out because of a refused request"] += 1
                return False
        if runs[0].restarts and any(each.stage == 0 for _, version in moves for each in version.edits):
            return False
        root, specs = runs[0], self._specs[new]
        if (has_failed(root) or not is_live(root)) and not has_just_failed(self.cluster, root):
            return False
        finished = [each.wf_spec_id for each in runs[1:] if not is_live(each)]
        return must_move or all(each == specs.get(each.name, each) for each in finished)

    def _migrations(self, runs, new):
        """Returns the id of each run that has other code than `new`, with its request. Children come first."""
        specs = self._specs[new]
        return [
            (run.id, RepairAction.Migrate(wf_spec_id=target, failed=not is_live(run)))
            for run in reversed(runs)
            if (is_live(run) or run is runs[0])
            if (target := specs.get(run.wf_spec_id.name, run.wf_spec_id)) != run.wf_spec_id
        ]

    def _features(self, runs, must_move, moves):
        cluster, root = self.cluster, runs[0]
        features = {
            "that must move": must_move,
            "with a task in flight": cluster.in_flight,
            "with branches or handlers": root.greatest_threadrun_number,
            "with a live child": any(map(is_live, runs[1:])),
            "restarted": root.restarts,
            "with an assigned variable": ("RepairWfRun", "OK") in cluster.answers,
            "paused": root.status == HALTED,
            "rescued": ("RescueThreadRun", "OK") in cluster.answers,
            "aborted": ("AbortWfRun", "OK") in cluster.answers,
            "after a failure": not is_live(root),
            "held": root.threads_held,
            f"from version {root.machine_version or PYTHON_WORKFLOWS.version}": root.machine_version < KNOWN,
            "for the second time": moves > 1,
        }
        return [name for name, is_true in features.items() if is_true]

    def _migrate(self, migrations, is_thorough):
        """Moves all runs or none of them. Returns the worst verdict."""
        cluster, state = self.cluster, self.cluster.state()
        planned, verdicts = [(*each, None) for each in migrations], []
        if is_thorough or len(migrations) > 1:
            self.counts["dry runs"] += 1
            planned = [(*each, cluster.preview(*each)) for each in migrations]
            planned = [each for each in planned if not each[-1].moves][:1] or planned
            if cluster.state() != state:
                raise Violation("a dry run changes nothing", "the state has changed")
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
            if is_thorough and verdict.kind == Verdict.DIFFERS:
                self._check_consent(id, migrate, verdict)
        return max(verdicts, key=lambda each: each.kind)

    def _check_consent(self, id, migrate, verdict):
        """No oracle says how such a run ends. It must move, and continue without an internal error."""
        cluster, snapshot = self.cluster, self.cluster.snapshot()
        migrate.accept.extend(sorted({each.consent for each in verdict.findings if each.consent}))
        if not (accepted := cluster.migrate(id, migrate)).moves:
            raise Violation("the listed consents suffice", f"{_reasons(verdict)}, then {_reasons(accepted)}")
        cluster.work()
        self._close(cluster)
        self.counts["moved with consent"] += 1
        cluster.restore(snapshot)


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


def _may_lack_history(run):
    return not RETRACEABLE_HISTORY.is_in(run.machine_version)


def _first_changed_stage(old, new):
    return min((each.stage for each in old.edits ^ new.edits), default=-inf)


def _reasons(verdict):
    findings = (f"{each.text} at {each.place} {each.consent}".strip() for each in verdict.findings)
    return f"{Verdict.Kind.Name(verdict.kind)} ({'; '.join(findings)})"


def _require_same_variables(moved, oracle, unchanged):
    for name in sorted(moved.keys() | oracle.keys()):
        if moved.get(name) != oracle.get(name):
            raise Violation(
                "a moved run has its oracle's variables", f"{name} is {moved.get(name)}, not {oracle.get(name)}"
            )
        if name in moved and unchanged.get(name, moved[name]) != moved[name]:
            raise Violation("a verdict lists each change", f"it is SAME, although {name} changes")


def _require_equal(rule, found, expected):
    for (subject, one), other in zip(found.items(), expected.values(), strict=True):
        for index, (got, wanted) in enumerate(zip_longest(one, other)):
            if got != wanted:
                raise Violation(rule, f"{subject}[{index}] is {got}, and should be {wanted}")
