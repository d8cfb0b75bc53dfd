"""Plays a script with deploys on the state machine, and compares what has happened with `oracle.py`."""

import json
from decimal import Decimal
from functools import lru_cache
from itertools import zip_longest
from typing import NamedTuple
from unittest.mock import patch

from konik.api.pb.bulk_migration_pb2 import MigrationPreview, PreviewMigrationRequest, SwitchRule
from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.repairs_pb2 import RepairAction
from konik.api.pb.task_run_pb2 import VarNameAndVal
from konik.sdk import from_value, to_value
from konik.statemachine import limits
from konik.statemachine.moves.analysis.rounds.budget import VisitBudget
from konik.statemachine.moves.analysis.rounds.loops import Version as CompiledVersion
from konik.statemachine.moves.switch import attempts
from konik.statemachine.moves.switch import plans as switch_plans
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.storage import keys, tables
from konik.statemachine.version import KNOWN
from tests.migrations.cluster import KEY, ROOT, Cluster, arguments_of, is_live
from tests.migrations.comparison import Violation
from tests.migrations.rounds import safety
from tests.migrations.rounds.oracle import ObservedSwitch, Release, Rule, Undecided, World
from tests.migrations.rounds.programs import LINES_MAX, ORDINARY, SETTABLE
from tests.migrations.rounds.versions import Version, original

INPUTS = {"key": KEY, "count": 1, "prices": [Decimal("2.50"), Decimal(4)], "currency": "dollar"}
CALLS_MAX = 200
FUEL_PER_SHARE = 2_000_000
"""A switch after a `set` can exceed the usual share. The tenant would then rest, which delays the next call."""
HARMLESS = ("add_logging", "change_result")
"""Retracing must move a run that has switched to a version with one of these edits."""

loaded = lru_cache(16)(Version)


class Told(NamedTuple):
    """What the operator and the runs have done."""

    releases: tuple = ()
    plans: tuple = ()
    """Each compiled WfSpec, after its name and numbers."""
    stimuli: tuple = ()
    moves: tuple = ()
    """For each move by retracing: its time, the run's number, and the new version."""
    switches: tuple = ()
    """The items of `World.observed`."""
    refusals: tuple = ()
    """The reasons for which single runs could not switch."""
    accepted: tuple = ()
    """For each rule: the workflow, and the consents with those of single runs."""


class SwitchingCluster(Cluster):
    """Its versions are those of a `Case`. Each is registered when the script says so."""

    def __init__(self, versions, active_version):
        super().__init__(active_version)
        self.versions, self.told, self.on_change = versions, Told(), self._limit_work
        self._plans, self._is_upgraded = {}, active_version < KNOWN
        self.deploy(0)
        self.start(self.code, INPUTS)

    def play(self, script):
        def refusal(reason, verdict_of=attempts.refusal):
            self._record("refusals", reason.text)
            return verdict_of(reason)

        def apply(run, prepared, switch=attempts.apply):
            """`keep_steps` drops the row, so it is read here."""
            loop, row = self._loop_at(run.plan, prepared.origin.head), switch(run, prepared)
            added = frozenset(each.lstrip("%") for each in row.added)
            seen = ObservedSwitch(run.now_ms, prepared.origin.time_ms < run.now_ms, *loop, added)
            self._record("switches", ((_number(run.wf_run.id), _numbers(run.plan.spec.id)), seen))
            return row

        with (
            patch.object(limits, "FUEL_PER_SHARE", FUEL_PER_SHARE),
            patch.multiple(attempts, refusal=refusal, apply=apply),
        ):
            super().play(script)

    def _loop_at(self, plan, head):
        """Returns `loop` and `call` of an ObservedSwitch."""
        places = _places_of_loops(plan)
        version, id = self._version_at(places[head]), self._id(places[head])
        heads = [each for each in places if places[each] == places[head]]
        paths = [it for it in version.paths(version.functions[plan.name.replace("-", "_")].body) if it[-1].id == id]
        return id, heads.index(head) if len(heads) == len(paths) else None

    def snapshot(self):
        return super().snapshot(), self.told, dict(self._tasks)

    def restore(self, snapshot):
        before, (inherited, self.told, tasks) = dict(self.engine.view.pairs), snapshot
        super().restore(inherited)
        self.engine.evict(key for key, value in before.items() if self.engine.view.pairs.get(key) != value)
        self._tasks = dict(tasks)

    def _limit_work(self):
        """A `continue` can make a loop endless."""
        if len(self.calls) > CALLS_MAX or self.engine.view.get(keys.RESTING + keys.text(self.engine.tenant)):
            raise Undecided("a very long run")

    def _record(self, field, item):
        self.told = self.told._replace(**{field: (*getattr(self.told, field), item)})

    def _tell(self, *stimulus):
        self._record("stimuli", (self.engine.now_ms, *stimulus))

    def _edits(self, release):
        return next(each.edits for each in self.versions if each.source == release.version.source)

    # Stimuli

    def deploy(self, index):
        """A plain deploy. That of the first version is a rollback, which ends the rules."""
        version = loaded(self.versions[index].source)
        self.code = self.register(version.flow, is_deploy=True)
        for name, id in self.code.specs.items():
            self._record("plans", ((name, _numbers(id)), self._plan(id)))
        release = Release(version, {name: _numbers(id) for name, id in self.code.specs.items()})
        for last in self.told.releases[-1:] if index == 0 else ():
            self._tell("set_rules", {name: None for name, _ in release.numbers.items() - last.numbers.items()})
        self._record("releases", release)

    def from_now_on(self, accepts):
        """Sets the rules of the workflow and its children, with all consents, or with none if the server allows it."""
        *earlier, release = self.told.releases
        for name, id in self.code.specs.items():
            plans = {numbers: plan for (its_name, numbers), plan in self.told.plans if its_name == name}
            plan, olds = plans[_numbers(id)], {it.numbers[name]: it for it in earlier if name in it.numbers}
            olds = {
                numbers: it for numbers, it in olds.items() if plans[numbers].spec.fingerprint != plan.spec.fingerprint
            }
            # A dry run omits the versions without runs, but an old parent can still start such a child.
            loops = {numbers: _announced(plans[numbers], plan) for numbers in olds}
            carries = [each.carry for found in loops.values() for each in found if each.carry]
            required = {each.consent for it in self._dry_run(id, ()) for each in it.refusals}
            accepts_all = accepts or bool(required)
            accept = sorted(required | {each.consent for carry in carries for each in carry.consents if accepts_all})
            rule = Rule(release, dict.fromkeys(olds), accept)
            for numbers, old in olds.items():
                edits = {each.name for each in self._edits(release)}
                if edits and edits <= {*ORDINARY} and not self._edits(old):
                    workflow = name.replace("-", "_")
                    rule.required[numbers] = safety.required_switch(old.version, release.version, workflow, accepts_all)
                    self._check_ordinary(workflow, loops[numbers], old, release)
                self._check_counter(loops[numbers], old, release)
                for loop in loops[numbers]:
                    self._check_match(loop, release)
            if olds:
                self._check_dry_run(id, accept, loops)
                accept = accept + _consents_of_single_runs(carries)
                self.engine.call("PutSwitchRule", SwitchRule(wf_spec_id=id, accept=accept))
                self._record("accepted", (name, accept))
                self._tell("set_rules", {name: rule})

    def job(self):
        """Does at once what the bulk job of a deploy does with each run."""
        rules = {name: it for each in self.told.stimuli if each[1] == "set_rules" for name, it in each[2].items()}
        for run in filter(is_live, self.runs()):
            name = run.wf_spec_id.name
            if rules.get(name) and self.code.specs.get(name, run.wf_spec_id) != run.wf_spec_id:
                self._migrate(run, from_now_on=True, accept=dict(self.told.accepted)[name])
        self._tell("switch_waiting_runs")
        self.work()

    def retrace(self):
        """Migrates the run, if it has switched."""
        if is_live(run := self.run()) and run.switch_position:
            verdict, (*_, old, new) = self._migrate(run), self.told.releases
            is_harmless = all(each.name in HARMLESS for each in self._edits(new) - self._edits(old))
            # A run that has switched in an inner loop could not have switched there to another outer round.
            added = new.version.logs_beside_inner_loops - old.version.logs_beside_inner_loops
            splits_round = added and any("first finishes its round" in each.text for each in verdict.findings)
            if is_harmless and not (verdict.moves or self.prunes or splits_round):
                raise Violation("retracing begins at the switch", str(verdict))
            self.work()

    def _migrate(self, run, **options):
        verdict = self.migrate(run.id, RepairAction.Migrate(wf_spec_id=self.code.specs[run.wf_spec_id.name], **options))
        after, release = self.run(run.id), self.told.releases[-1]
        if after.wf_spec_id != run.wf_spec_id and after.switch_position == run.switch_position:
            self._record("moves", (self.engine.now_ms, _number(run.id), release.version))
            self._tell("move", _number(run.id), release)
        return verdict

    # What a deploy promises

    def _plan(self, id):
        """Gives the machine one Plan for all registrations of a version, because comparisons are cached with it."""
        key = tables.wf_spec_key(self.engine.tenant, id)
        spec = tables.WF_SPECS.parse(self.engine.view.get(key))
        spec.ClearField("created_at")
        if (content := spec.SerializeToString(deterministic=True)) not in self._plans:
            self._plans[content] = Plan(spec)
        self.engine.evict([key])
        return self.engine.machine._transactions.plans.put(key, self._plans[content])

    def _version_at(self, place):
        return loaded(self.versions[int(place.rpartition(":")[2]) // LINES_MAX].source)

    def _id(self, place):
        return self._version_at(place).id_at(int(place.rpartition(":")[2]))

    def _check_promise(self, met):
        """A run takes exactly those opportunities that its deploy has announced."""
        old, new = (dict(self.told.plans)[met.workflow, it] for it in (met.old, met.rule.release.numbers[met.workflow]))
        loops = (each for each in _announced(old, new) if self._id(each.place) == met.loop)
        promises = [_switches(it, met.rule.consents) and bool(it.carry.waits or not met.is_at_wait) for it in loops]
        if met.is_taken != (promises[met.call] if len(set(promises)) > 1 else any(promises)):
            raise Violation("a run switches where its deploy has said", str(met._replace(rule=None)))

    def _check_match(self, loop, new):
        id = self._id(loop.place)
        if loop.carry and self._id(loop.carry.place) != id:
            if any(each.id == id for each in new.version.statements):
                raise Violation("a loop is matched with itself", f"{loop.place} with {loop.carry.place}")
            raise Undecided("another loop has replaced one")

    def _check_ordinary(self, workflow, loops, old, new):
        """A run may first have to finish the round of an outer loop."""
        version, found = old.version, {self._id(each.place): each for each in loops}
        for path in version.paths(version.functions[workflow].body):
            if (id := path[-1].id) == version.periodic_loop:
                around = [found[each.id] for each in path if each.id in found]
                allowed = () if safety.is_single_edit(version, new.version) else ("reset:", "value:")
                asked = [each.carry.consents for each in around if each.carry]
                if not any(all(it.consent.startswith(allowed) for it in each) for each in asked):
                    remarks = [each.obstacles or each.carry.consents for each in around]
                    raise Violation("an ordinary edit is not refused", str(remarks))
                begins_with_wait = all(each.version.begins_with_wait(id) for each in (old, new))
                if begins_with_wait and found[id].carry and not found[id].carry.waits:
                    raise Violation("a round that begins with a wait need not be finished", found[id].place)

    def _check_counter(self, loops, old, new):
        """The oracle would agree with a run that charges for one round's number twice."""
        if not self._edits(old) and [each.name for each in self._edits(new)] == ["move_counter"]:
            for loop in loops:
                if self._id(loop.place) == old.version.periodic_loop and _switches(loop, ()):
                    raise Violation("each round's number is charged once", loop.place)

    def _dry_run(self, id, accept):
        request = PreviewMigrationRequest(migrate={"wf_spec_id": id, "accept": accept, "from_now_on": True})
        return self.engine.get("PreviewMigration", request, MigrationPreview).switches

    def _check_dry_run(self, id, accept, loops):
        report = self._dry_run(id, accept)
        shown = {_numbers(each.wf_spec_id): [loop.verdict.moves for loop in each.loops] for each in report}
        live = {_numbers(each.wf_spec_id) for each in self.runs() if is_live(each) and each.wf_spec_id.name == id.name}
        expected = {it: [_switches(each, accept) for each in loops[it]] for it in live & loops.keys()}
        if shown != expected:
            raise Violation("the dry run shows each loop", f"{shown} instead of {expected}")

    # The comparison

    @property
    def prunes(self):
        return "keep_steps" in self.versions[0].source

    def check(self):
        """Returns the oracle's World. Raises Violation and Undecided."""
        if self._is_upgraded and any("has not kept the first value" in each for each in self.told.refusals):
            raise Undecided("a first value needs an input that an earlier release has overwritten")
        world, ending = self._expected()
        calls = [(at - self.started_ms, task.name, _encoded(task, values)) for at, task, values in world.calls]
        _require_equal("calls", [(each.time_ms, each.task, _parsed(each.arguments)) for each in self.calls], calls)
        root = self.run()
        _require_equal("endings", [_ending(root)], [ending])
        _require_equal("versions", [_numbers(root.wf_spec_id)], [world.runs[0].release.numbers["flow"]])
        switches, published = self._history()
        for subject, actual, expected in (
            ("switches", switches, world.switches),
            ("events", published, world.published),
        ):
            if not self.prunes or not set(actual) <= set(expected):
                _require_equal(subject, sorted(actual), sorted(expected))
        if len({each.SerializeToString() for each in self.task_runs}) < len(self.task_runs):
            raise Violation("no two calls share an idempotency key", "")
        for each in world.opportunities:
            self._check_promise(each)
        return world

    def _expected(self):
        """A move by retracing replaces the code since the run's latest switch, so the oracle starts again for each."""
        moves = {}
        for at_ms, number, version in self.told.moves:
            past, _ = self._oracle(at_ms, moves)
            moves[number, past.runs[number].switches] = version
            if self._oracle(at_ms, moves)[0].waits != past.waits:
                raise Undecided("retracing has replaced a wait or a handler")
        return self._oracle(self.engine.now_ms + 0.5, moves)

    def _oracle(self, until_ms, moves):
        answered = [each for each, status in self.answers if status == "OK" and each[1] != "upgrade"]
        stimuli = [(self.started_ms + round(1000 * at_s), *rest) for at_s, *rest in answered]
        world = World(
            self.started_ms, [(until_ms, "stop"), *stimuli, *self.told.stimuli], moves, dict(self.told.switches)
        )
        return world, world.ending(self.told.releases[0], INPUTS)

    def _history(self):
        switches, published = [], []
        for key, raw in self.engine.view.scan(keys.WF_RUN, keys.after(keys.WF_RUN)):
            part = key[keys.end_of_wf_run(key) :][:1]
            if part == keys.PART_NODE_RUN and (row := tables.NODE_RUNS.parse(raw)).HasField("switch"):
                switches.append(
                    (_number(row.id.wf_run_id), row.arrival_time.ToMilliseconds(), _numbers(row.wf_spec_id))
                )
            elif part == keys.PART_WORKFLOW_EVENT:
                row = tables.WORKFLOW_EVENTS.parse(raw)
                published.append((_number(row.id.wf_run_id), row.created_at.ToMilliseconds(), from_value(row.content)))
        return switches, published


@lru_cache(16)
def _places_of_loops(plan):
    return {each.head.node.name: each.place for each in CompiledVersion(plan, frozenset(), VisitBudget()).loops}


def _announced(old, new):
    """Returns the engine's claims, which are under test. The oracle does not get them."""
    return switch_plans.compare(
        *(switch_plans.copy_from(switch_plans.serialized(x)) for x in (old, new))
    ).loops.values()


def _consents_of_single_runs(carries):
    """A `set` or an earlier switch can make a run need these. The oracle models what happens with them."""
    names = {each.name for carry in carries for each in carry.variables if original(each.name) in SETTABLE}
    found = {f"{kind}:{name}" for kind in ("overwrite", "value") for name in (*names, *SETTABLE)}
    found |= {f"reset:{name}" for carry in carries for name in carry.starting}
    return sorted(found - {each.consent for carry in carries for each in carry.consents})


def _switches(loop, accept):
    return loop.carry is not None and all(each.consent in accept for each in loop.carry.consents)


def _numbers(id):
    return id.major_version, id.revision


def _number(id):
    """Children are numbered in the order of their starts."""
    return 0 if id == ROOT else int(id.id)


def _encoded(task, values):
    pairs = zip(task.parameters, values, strict=True)
    return _parsed(arguments_of(VarNameAndVal(value=to_value(value, each.annotation)) for each, value in pairs))


def _parsed(arguments):
    return [json.loads(each) if each[0] in "[{" else each for each in arguments]


def _ending(run):
    if is_live(run):
        return None
    outcome = from_value(run.thread_runs[0].output) if run.status == COMPLETED else run.failure.classes[0]
    return outcome, run.end_time.ToMilliseconds()


def _require_equal(subject, actual, expected):
    for index, (one, other) in enumerate(zip_longest(actual, expected)):
        if one != other:
            raise Violation(f"the {subject} are CPython's", f"at index {index}\nKonik:   {one}\nCPython: {other}")
