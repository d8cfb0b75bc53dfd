"""How the values of a run pass from a step of one WfSpec with a module to a step of another.

Variables keep their names. Temporaries (loop iterators, deadlines, locals of inlined functions) are matched by the
code that assigned them. A plan under which the new code would misread a value is refused.

A helper function's variable is recomputed even if the helper assigns it again after the loop. A value that an earlier
switch has kept is recomputed only when the code of its first value changes.
"""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Final

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs import tree
from konik.api.programs.serialization import comparable_argument, dump
from konik.api.programs.steps.kinds import Kind
from konik.api.programs.steps.traits import traits_of
from konik.statemachine.plan.annotations import clear_annotations
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.dataflow import INPUT, OUTCOME, UNASSIGNED, Dataflow, Preamble, local_name, step_label
from konik.statemachine.plan.node_code import code_of
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.values.walk import walk

_NO_VALUE: Final = frozenset((UNASSIGNED,))


class Mismatch(Rejection):
    """The values cannot be carried over. `reason` says why in the terms of the workflow's source."""

    def __init__(self, message: str, reason: str) -> None:
        super().__init__(Code.FAILED_PRECONDITION, message)
        self.reason = reason


@dataclass(frozen=True, slots=True)
class Carryover:
    temporaries: dict[str, str]
    """The old name of each new temporary that keeps its value. All others are unbound."""
    new_stacks: list[str]
    """The compensation stacks that start empty."""
    missing: list[str]
    """The variables that need a value from the request that applies the plan."""
    inputs: list[str]
    """The inputs of both versions that the new code may read."""
    preamble: Preamble | None
    """What the run executes before it starts the new step."""
    is_same_step: bool
    """Whether a wait that is in progress can continue as the new step."""
    can_restart: bool
    """Whether a wait that is in progress can be given up, and the new step started."""
    has_same_timer: bool
    """Whether the new step waits for the same thing, with the same code for its timeout or duration."""
    has_same_deadline: bool
    """Whether the same `with timeout(…)` is the innermost around both steps."""
    arguments: frozenset[str]
    """The names that the new step reads."""
    live: list[str]
    """The names that the new code may read before it assigns them."""


def carryover(old: Plan, source: str, new: Plan, target: str) -> Carryover:
    """Raises FAILED_PRECONDITION."""
    try:
        return _Matcher(old, source, new, target, None).match()
    except Rejection:
        # The new step may have other arguments, which the run then computes again.
        if (preamble := new.programs.dataflow.preamble(target)) is None:
            raise
        return _Matcher(old, source, new, target, preamble).match()


def carryover_during(old: Plan, source: str, new: Plan, target: str) -> Carryover:
    """Like `carryover`, for a step that continues with the arguments that the old version has given it."""
    return _Matcher(old, source, new, target, None, has_started=True).match()


class _Matcher:
    def __init__(
        self, old: Plan, source: str, new: Plan, target: str, preamble: Preamble | None, *, has_started: bool = False
    ) -> None:
        self._old, self._source, self._before = old, source, old.programs.dataflow
        self._new, self._target, self._after = new, target, new.programs.dataflow
        self._preamble = preamble
        self._resumes = target if preamble is None else preamble.position
        self._has_started = has_started
        live = Dataflow.live_during if has_started else Dataflow.live
        self._live, self._was_live = live(self._after, self._resumes), live(self._before, source)

    def match(self) -> Carryover:
        leaves, arrives = self._old.entrypoint.nodes[self._source], self._new.entrypoint.nodes[self._target]
        if leaves.node.shielded or arrives.node.shielded:
            raise self._refusal(
                "a run cannot migrate inside `finally` or during compensation. Leave this step out",
                "the current step is in `finally`, or is a compensation",
            )
        is_same_step = self._has_started or (
            not self._preamble and _definition(leaves.node, self._before) == _definition(arrives.node, self._after)
        )
        if Kind.WAIT_FOR_CHILD_WF in (leaves.kind, arrives.kind):
            is_same_step &= step_label(self._source) == step_label(self._target)
            if not is_same_step:
                raise self._refusal("the wait for a child workflow can only become the wait for the same workflow")
        reads_outcome = OUTCOME in self._live
        if reads_outcome and not (
            self._has_same_origins(OUTCOME) and (is_same_step or not leaves.traits.migrates_while_open)
        ):
            raise self._refusal(
                "the new step uses the result of the step before it, which the run does not have",
                "the current step has changed, and needs the result of the step before it",
            )
        consumes = self._arguments_consume(leaves.node)
        if consumes and not is_same_step:
            raise self._refusal(
                "the step has changed, and its old arguments call code that may have changed a value, such as pop(). "
                "Migrate at another step",
                "the current step has changed, and computing its old arguments may have changed a variable",
            )
        (stacks, new_stacks), steps = self._match_stacks(), (leaves.node, arrives.node)
        # Starting the step again would need a result that is gone, repeat a side effect, or need another child.
        return Carryover(
            temporaries=stacks | self._match_temporaries(),
            new_stacks=new_stacks,
            missing=self._missing_variables(),
            inputs=self._kept_inputs(),
            preamble=self._preamble,
            is_same_step=is_same_step,
            can_restart=not (reads_outcome or consumes or arrives.kind == Kind.WAIT_FOR_CHILD_WF),
            has_same_timer=step_label(self._source) == step_label(self._target)
            and self._computes_alike(*(Node(timeout=each.timeout, sleep=each.sleep) for each in steps)),
            has_same_deadline=self._computes_alike(*(Node(deadline=each.deadline) for each in steps)),
            arguments=frozenset(self._after.search.names_in(code_of(arrives.node))),
            live=self._live,
        )

    def _computes_alike(self, old: Node, new: Node) -> bool:
        """Compares parts of the two steps, and the assignments of the temporaries that they read."""

        def meaning(part: Node, flow: Dataflow, step: str) -> Any:
            read = (name for name in flow.search.names_in(code_of(part)) if name in flow.temporaries)
            return _definition(part, flow), [flow.origins(step, name) for name in read]

        return bool(meaning(old, self._before, self._source) == meaning(new, self._after, self._target))

    def _arguments_consume(self, step: Node) -> bool:
        """Whether computing the old step's arguments can have had an effect, which the new step would repeat."""
        preamble = self._before.preamble(self._source)
        has_evaluated = traits_of(step).migrates_while_open and not step.HasField("wait_for_condition")
        arguments = code_of(step) if has_evaluated else []
        classes = self._old.programs.module.definitions.classes.values()
        methods = {"pop", "popitem", *(name for each in classes for name in each.methods)}
        for part in self._before.search.walk([arguments, preamble.statements if preamble else []]):
            match part:
                case tree.FunctionCall() | tree.BuiltInCall("next") | tree.Let(tree.Var()):
                    return True
                case tree.MethodCall(_, name) if name in methods:
                    return True
        return False

    def _refusal(self, reason: str, short: str = "") -> Mismatch:
        return Mismatch(f"Cannot migrate from node {self._source} to node {self._target}: {reason}", short or reason)

    def _has_same_origins(self, name: str) -> bool:
        return self._before.origins(self._source, name) == self._after.origins(self._resumes, name)

    def _match_stacks(self) -> tuple[dict[str, str], list[str]]:
        """The new version must know every compensation that the old one can have registered."""
        if unknown := sorted(self._before.compensations - self._after.compensations):
            raise self._refusal(
                f"the run may have to compensate with {unknown[0][0]}, but the new version has no such `undo`, or one "
                "with other arguments. Keep that `undo` until the runs of the old version have finished",
                f"the new code has no `undo` with {unknown[0][0]}, or one with other arguments",
            )
        before, after = self._before.stacks, self._after.stacks
        return dict(zip(after, before, strict=False)), after[len(before) :]

    def _match_temporaries(self) -> dict[str, str]:
        wanted = _by_origins(self._live, self._after, self._resumes)
        offered = _by_origins(self._was_live, self._before, self._source)
        stored = _by_origins(sorted(self._before.temporaries), self._before, self._source)
        matched: dict[str, str] = {}
        for (local, origins), names in wanted.items():
            # The new code may read a helper's variable that the old code no longer needed.
            found = offered.get((local, origins)) or (stored.get((local, origins), []) if local else [])
            if len(found) == len(names):
                matched.update(zip(names, found, strict=True))
            elif local and origins != _NO_VALUE:
                raise self._refusal(f"the variable {local!r} of a helper function is new or is assigned differently")
            elif UNASSIGNED not in origins:
                raise self._refusal(
                    "the new step is inside a loop, time limit, `except` clause or expression that is new or has "
                    "changed, so the run has no state for it. Migrate at a step before or after it",
                    "a loop, time limit, `except` clause or expression around the current step is new or has changed",
                )
        return matched

    def _kept_inputs(self) -> list[str]:
        before, after = (each.programs.module.definitions.inputs for each in (self._old, self._new))
        return sorted(name for name in after if name in before and name in self._live)

    def _missing_variables(self) -> list[str]:
        declared, missing = self._new.entrypoint.variables, []
        inputs = self._new.programs.module.definitions.inputs
        for name in sorted(declared.keys() & self._live):
            before, after = self._before.origins(self._source, name), self._after.origins(self._resumes, name)
            # An input stays in its Variable until it is read, and only inputs are read from there.
            has_value = bool(before - _NO_VALUE) and (INPUT not in before or name in inputs)
            takes_default = after == {INPUT} and not before and not declared[name].required
            # A variable may stay unset only if the new code allows for that, and no input would be lost.
            if not has_value and not takes_default and (UNASSIGNED not in after or INPUT in before):
                missing.append(name)
        return missing


def _by_origins(names: Iterable[str], flow: Dataflow, node: str) -> dict[tuple[str, frozenset[str]], list[str]]:
    """Groups the temporaries among the names by what they hold."""
    groups = defaultdict(list)
    for name in names:
        if name in flow.temporaries and name not in flow.stacks:
            groups[local_name(name), flow.origins(node, name)].append(name)
    return groups


def _definition(node: Node, flow: Dataflow) -> Any:
    """Returns what a step does, apart from its position in the graph."""
    step = Node()
    step.CopyFrom(node)
    clear_annotations(step)
    for field in ("outgoing_edges", "failure_edges", "shielded_if", "wait_for_child_wf"):
        step.ClearField(field)
    if step.sleep.is_duration:  # It follows from the code, and earlier releases have not set it.
        step.sleep.is_duration = False
    for _, part in walk(step, ""):
        if isinstance(part, VariableAssignment) and part.program:
            part.program = dump(flow.anonymous(comparable_argument(part.program)))
    return node.WhichOneof("node"), step
