"""Checks that another version gives each value from outside to the parameter or field for which it was meant."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import chain

from konik.api.pb.enums_pb2 import TASK_RUNNING
from konik.api.pb.repairs_pb2 import Finding, Verdict
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import CHILD
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.sessions import inputs, masks
from konik.statemachine.engines.python.live.steps import child_wf, task
from konik.statemachine.moves import adoption
from konik.statemachine.moves.analysis import misreadings, reachability, restart_arguments
from konik.statemachine.moves.retrace.tracing import findings, history, outcomes
from konik.statemachine.moves.retrace.tracing.history import Incomplete
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.node_code import code_of
from konik.statemachine.plan.value_flows import Source
from konik.statemachine.programs import class_changes
from konik.statemachine.programs.codec.messages import document_of
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import LimitExceeded, Meter
from konik.statemachine.programs.values.classes import ExceptionClass
from konik.statemachine.runs.wf_runs import Run


def judge_inputs(run: Run, plan: Plan, verdict: Verdict) -> None:
    """Adds to the verdict. It needs no history, so it also holds for the unchecked handover."""
    if verdict.kind == Verdict.STAYS:
        return
    is_retraced = all(each.consent != findings.UNCHECKED for each in verdict.findings)
    renamed = outcomes.renamed_inputs(run, plan) if is_retraced else {}
    for finding in chain(
        _of_inputs(run, plan, renamed), _of_awaited_results(run, plan), _of_values_in_flight(run, plan)
    ):
        if finding.kind == Verdict.STAYS:
            verdict.CopyFrom(findings.staying(finding.text))
            return
        if finding not in verdict.findings:
            verdict.findings.append(finding)
            verdict.kind = Verdict.DIFFERS


def _of_inputs(run: Run, plan: Plan, renamed: dict[str, str]) -> Iterator[Finding]:
    first = run.plan
    with suppress(Incomplete):
        first = outcomes.first_version(run)
    old, new, fields = outcomes.parameters(run.plan), outcomes.parameters(plan), FieldChanges(run, plan)
    started_with, new_names = outcomes.parameters(first), {name: new_name for new_name, name in renamed.items()}
    carried = sorted(set(run.wf_run.passed_inputs) - set(started_with))
    for name in (each for each in (*started_with, *carried) if each not in renamed):
        if (given := outcomes.stored_input(run, name)) is None or run.wf_run.passed_inputs.get(name) is False:
            continue
        # The run still stores an input from an earlier rename, and the new parameter might read it by accident.
        if carried and name in new and name not in old:
            text = f"it has a value for `{name}` from an earlier version"
            yield Finding(kind=Verdict.STAYS, text=f"{text}; use another name, or deploy the rename by itself")
        elif (new_name := new_names.get(name, name)) in new:
            before, after = Source("input", name), Source("input", new_name)
            if reason := masks.disclosure(run, before, plan, after, is_masked=given.masked):
                yield Finding(kind=Verdict.STAYS, text=reason)
            if name not in old and (problem := inputs.misreading(run.context, first, plan, name, given.value)):
                yield Finding(kind=Verdict.STAYS, text=f"the input `{name}` {problem}")
            yield from fields.findings(first, partial(getattr, given, "value"))
            first_names = [each for each in started_with if each not in old] if name in carried else [name]
            unrecorded = (each for each in first_names if each not in run.wf_run.passed_inputs)
            # Older runs did not record which inputs were passed, so a value equal to the default is ambiguous.
            is_unknown = any(given.value == _default(first, each) for each in unrecorded)
            if is_unknown and _default(plan, new_name) not in (None, given.value, _default(run.plan, name)):
                yield _finding(
                    name, f"it has the old default of `{name}`, and has not recorded whether that was passed"
                )
            elif name in old and name in new and (other := _displaced(name, run.plan, plan)):
                yield _finding(name, f"it has passed `{name}`, which may be the new name of `{other}`")
        elif name in old and (added := [each for each in new if each not in old]):
            text = f"it has a value for `{name}`, which the new parameter `{added[0]}` would not get"
            yield Finding(kind=Verdict.STAYS, text=f"{text}; keep the old name, or deploy the rename by itself")
        elif name in old:
            yield _finding(name, f"it has a value for the parameter `{name}`, which the new code lacks")
    if reason := masks.lost_declaration(run, plan):
        yield Finding(kind=Verdict.STAYS, text=reason)


def _of_awaited_results(run: Run, plan: Plan) -> Iterator[Finding]:
    """A parent and its child move separately, and either can stay."""
    yield from adoption.misread_by_parent(run, plan)
    if run.plan.programs.document.get("classes") == plan.programs.document.get("classes"):
        return
    lasts = history.last_records(run, is_complete=True)
    waits = (each for each in lasts if each.node_run.wait_for_child_wf.HasField("child_wf_run_id"))
    children = filter(None, map(child_wf.child_of, waits))
    for writer in {each.plan.spec.id.SerializeToString(): each.plan for each in children}.values():
        for name in sorted(misreadings.of_result(writer, plan) - misreadings.of_result(writer, run.plan)):
            yield _finding(name, f"it would misread `{name}` in the result of a child, unless that moves too")


def _of_values_in_flight(run: Run, plan: Plan) -> Iterator[Finding]:
    """A worker with the old code may have a call. An event may wait at its key, which a run cannot look at."""
    own = run.plan
    if own.programs.document.get("classes") == plan.programs.document.get("classes"):
        return
    starts, awaited = reachability.entrypoints(own, own.entrypoint.interrupts.values()), set()
    if run.wf_run.HasField("rewind"):
        starts += reachability.entrypoints(own, [own.entrypoint.name])
    for last in history.last_records(run, is_complete=True):
        position = last.thread.thread_spec_name, last.plan.name
        # A failed or cancelled wait can start again, and has not taken the events that have come since.
        starts += [position] if last.node_run.failures else reachability.successors(own, *position)
        if last.node_run.task.HasField("task_run_id") and task.task_of(last).task_run.status == TASK_RUNNING:
            awaited.add(position)
    ahead = reachability.reachable(own, starts)
    run.context.fuel += limits.FUEL_PER_PROGRAM * len(ahead)
    awaited.update((spec, name) for spec, name in ahead if own.threads[spec].nodes[name].kind == Kind.EXTERNAL_EVENT)
    types = misreadings.output_types(own, awaited)
    for name in sorted(misreadings.of_types(own, types, plan, lambda step: step.traits.has_output_in_flight)):
        yield _finding(name, f"it would misread `{name}` in a queued event or a result that the old code has written")


def of_restart(run: Run, plan: Plan) -> Iterator[Finding]:
    """The old code has computed the inputs of a restarted run, in steps that can no longer be retraced."""
    if not run.wf_run.restarts:
        return
    if not version.VALUE_IDENTITY.is_active(run.context.txn):
        yield from [findings.restarted()] if outcomes.parameters(plan) else ()
        return
    handled = _handled_before_restart(run)
    has_digests = all("restarts" in each.programs.document for each in (run.plan, plan))
    is_sliced = not (has_digests and version.DIGESTED_RESTARTS.is_active(run.context.txn))
    old, new = (restart_arguments.of(each, handled, is_sliced) for each in (run.plan, plan))
    doubtful = [name for name in outcomes.parameters(plan) if old.may_differ(new, name)]
    for name in doubtful:
        yield _finding(name, f"it has restarted with a `{name}` that the new code may have computed differently")
    if not doubtful and old.may_differ_in_time(new):
        text = "it has restarted, and the new code may have waited or looped differently before that"
        yield Finding(kind=Verdict.DIFFERS, text=text, consent="timing:restart")


def _handled_before_restart(run: Run) -> frozenset[str] | None:
    """Returns the events for which handlers had started by then, or None if the threads are too many or dropped."""
    if (count := run.wf_run.earlier_threads) > limits.THREADS_SHOWN_MAX:
        return None
    run.context.fuel += limits.FUEL_PER_WAKEUP * count
    threads = list(filter(None, map(run.active_thread, range(1, count + 1))))
    events = frozenset(each.interrupt_trigger_id.external_event_def_id.name for each in threads if each.type != CHILD)
    return events if len(threads) == count else None


def of_error(run: Run, plan: Plan, classes: Sequence[str]) -> Iterator[Finding]:
    """A past business error keeps its class names, so the clause for a renamed class would not catch it."""
    old, new = _business_errors(run.plan), _business_errors(plan)
    if (added := new - old) and new.isdisjoint(classes):
        for name in sorted(old.intersection(classes)):
            yield _finding(name, f"it has received the error {name}, which `except {min(added)}` would not catch")


def _business_errors(plan: Plan) -> set[str]:
    classes = plan.programs.module.definitions.classes.values()
    return {each.name for each in classes if isinstance(each, ExceptionClass) and each.failure}


def _finding(name: str, text: str) -> Finding:
    return Finding(kind=Verdict.DIFFERS, text=text, consent=f"value:{name}")


def _default(plan: Plan, name: str) -> VariableValue | None:
    declared = plan.entrypoint.variables.get(name)
    return None if declared is None or declared.required else declared.var_def.default_value


def _displaced(name: str, before: Plan, after: Plan) -> str | None:
    """Returns the parameter whose position `name` has taken, unless the code uses the two as it did before."""
    old, new = outcomes.parameters(before), outcomes.parameters(after)
    other = next(iter(old[new.index(name) :]), name)
    pair = {name, other}.__contains__

    def uses(plan: Plan) -> list[str]:
        nodes = (node for _, each in sorted(plan.spec.thread_specs.items()) for _, node in sorted(each.nodes.items()))
        return list(filter(pair, plan.programs.search.names_in(list(map(code_of, nodes)))))

    is_reordered = list(filter(pair, old)) != list(filter(pair, new))
    is_alike = before.entrypoint.types[name] == before.entrypoint.types[other]
    # Parameters of one type that change places may have swapped names, unless the code still uses them alike.
    return other if is_reordered and is_alike and uses(before) != uses(after) else None


class FieldChanges:
    """A record travels with all its fields, so nothing says which of them were passed."""

    def __init__(self, run: Run, plan: Plan) -> None:
        self._run, self._plan = run, plan
        self._doubts: dict[tuple[int, int], list[class_changes.Doubt]] = {}

    def findings(self, writer: Plan, load: Callable[[], VariableValue]) -> Iterator[Finding]:
        """`writer` is the version that has received the value. The doubts of the run's own version were accepted."""
        if (key := (writer.spec.id.major_version, writer.spec.id.revision)) not in self._doubts:
            first, own, new = (each.programs.document for each in (writer, self._run.plan, self._plan))
            active = version.active(self._run.context.txn)
            accepted = list(class_changes.doubts(first, own, active))
            self._doubts[key] = [each for each in class_changes.doubts(first, new, active) if each not in accepted]
        if not self._doubts[key]:
            return
        try:
            pending = [document_of(load(), meter := Meter(language=version.active(self._run.context.txn)))]
        except Raised, LimitExceeded, Incomplete:
            yield from (_finding(each.name, each.text) for each in self._doubts[key])  # It may have any of them.
            return
        self._run.context.fuel += meter.used
        for part in pending:
            if type(part) in (dict, list):
                yield from (_finding(each.name, each.text) for each in self._doubts[key] if each.concerns(part))
            pending += part.values() if type(part) is dict else part if type(part) is list else ()


class MemberChanges:
    """An enum member travels as its value, which the new code may give to another member."""

    def __init__(self, run: Run, plan: Plan) -> None:
        own, new = (each.programs.module.definitions.classes for each in (run.plan, plan))
        self._run, self._members = run, list(class_changes.misread_members(own, new))

    def findings(self, types: Iterable[object], load: Callable[[], VariableValue]) -> Iterator[Finding]:
        """`types` are those as which the run's own version reads the value."""
        classes = misreadings.classes_in(self._run.plan, types) if self._members else set()
        if not (members := [each for each in self._members if each.cls.id in classes]):
            return
        with suppress(Raised, LimitExceeded, Incomplete):  # It may then have any of them.
            parts = [document_of(load(), meter := Meter(language=version.active(self._run.context.txn)))]
            for part in parts:
                parts += [*part, *part.values()] if type(part) is dict else part if type(part) is list else ()
            scalars = {str(each) for each in parts if type(each) not in (dict, list)}
            self._run.context.fuel += meter.used + len(scalars) * len(members)
            members = [each for each in members if any(class_changes.may_encode(text, each) for text in scalars)]
        for name in (f"{each.cls.name}.{each.name}" for each in members):
            yield _finding(name, f"it has received the value of `{name}`, which the new code gives to another member")
