"""A compiled WfSpec: the lookups that the engine needs at each step, computed once."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Final, NamedTuple

from konik.api.pb.enums_pb2 import BOOL, DOUBLE, INT, RUNNING, STR
from konik.api.pb.expressions_pb2 import ASSIGN, TaskNode, VariableAssignment, VariableMutation
from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.retention_pb2 import Retention
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.values_pb2 import TypeDefinition
from konik.api.pb.wf_spec_pb2 import Edge, LegacyEdgeCondition, Node, ThreadSpec, ThreadVarDef, WfSpec
from konik.api.programs.notes import DeclaredTask
from konik.api.programs.steps.kinds import Kind, kind_of
from konik.api.programs.steps.traits import TRAITS, StepTraits
from konik.statemachine import limits, version
from konik.statemachine.limits.names import is_task_name
from konik.statemachine.plan.batches import CollectCall, batches_of
from konik.statemachine.plan.checks.references import node_outputs_used
from konik.statemachine.plan.programs import Programs
from konik.statemachine.plan.task_options import POLICY
from konik.statemachine.programs.meter import SMALL, RunCapacity, capacity_of
from konik.statemachine.storage.transaction import Readable
from konik.statemachine.version.released.untyped.programs import UntypedPrograms


class EdgePlan(NamedTuple):
    """An edge to the node `sink`. An edge without a condition is always taken."""

    sink: str
    condition: VariableAssignment | LegacyEdgeCondition | None
    mutations: tuple[VariableMutation, ...]
    output_to: str | None
    """The variable's name if the only mutation is `variable = output of the node`, as after most tasks."""


@dataclass(slots=True)
class NodePlan:
    """One graph node.

    `fresh` is the template of its NodeRuns, and `fresh_task` of a TASK node's TaskRuns; copy them, and never change
    them. `keeps_output` says whether its output is read after a thread has left it.
    """

    name: str
    kind: Kind
    node: Node
    edges: tuple[EdgePlan, ...]
    fresh: NodeRun
    fresh_task: TaskRun | None = None
    keeps_output: bool = False
    traits: StepTraits = field(init=False)
    program: str = field(init=False)
    places: Sequence[str] = field(init=False)
    has_time_limit: bool = field(init=False)

    def __post_init__(self) -> None:
        """Copies the fields that every step reads, because each read of a protobuf field makes a new object."""
        self.traits, self.program, self.places = TRAITS[self.kind], self.node.nop.program, tuple(self.node.places)
        self.has_time_limit = self.node.HasField("deadline") or self.node.HasField("timeout")


@dataclass(slots=True)
class ThreadPlan:
    """One ThreadSpec.

    `interrupts` maps ExternalEventDefs to the names of their handlers. `retention_ms` is how long a completed thread
    stays in its WfRun; with None it stays until the WfRun nears its thread limit. `kinds` has the kinds of its nodes.
    """

    name: str
    spec: ThreadSpec
    entrypoint: str = ""
    nodes: dict[str, NodePlan] = field(default_factory=dict)
    variables: dict[str, ThreadVarDef] = field(default_factory=dict)
    types: dict[str, TypeDefinition] = field(default_factory=dict)
    """The declared type of each variable."""
    interrupts: dict[str, str] = field(default_factory=dict)
    retention_ms: int | None = None
    kinds: frozenset[Kind] = frozenset()
    indexed_documents: tuple[str, ...] = ()
    """The variables that are indexed and may hold more than a scalar."""

    @property
    def waits_for_others(self) -> bool:
        """Whether it has a node that waits for the actions of other threads, which need not be its children."""
        return Kind.WAIT_FOR_THREADS in self.kinds or Kind.WAIT_FOR_CONDITION in self.kinds


@dataclass(frozen=True, slots=True, eq=False)
class Semantics:
    """Selects a Plan's engine (`runs/engine.py`), and states the rules in which the engines' shared code differs."""

    has_separate_threads: bool
    """Every thread but the first is stored outside its WfRun, and moves only when it is woken itself."""
    reserves_events: bool
    """A wait keeps a correlated event until its thread takes it or gives up, however long the run is paused."""
    owns_children: bool
    """A child workflow stays until its parent has read its outcome, and is deleted with the parent."""
    keeps_null: bool
    """NULL is a value like any other: a default does not replace it, and a form accepts it."""
    shows_refused_starts: bool
    """A start that a schedule cannot make is stored as a failed run."""
    has_incarnations: bool
    """A run records what tells it from earlier runs with its id, and the version of the state machine at its start."""
    follows_masks: bool
    """What a task makes from masked inputs is masked too."""
    ends_reminders: bool
    """A reminder starts no attempt after its form is closed."""
    replaces_drafts: bool
    """A form's events keep who has saved it and when, but only the values of the latest draft."""
    can_be_retraced: bool
    """Its runs can be migrated and repaired by running code over their histories."""
    supervises_attempts: bool
    """A retry waits for the end of an attempt that has timed out, and not for the timeout of a lost worker."""
    has_codec: bool
    """Its values have Python types, and their JSON can have the escapes of `programs/codec/`."""
    trusts_exceptions: bool
    """A report that carries an exception is a business error, even with the status TASK_FAILED."""


LITTLEHORSE: Final = Semantics(
    has_separate_threads=False,
    reserves_events=False,
    owns_children=False,
    keeps_null=False,
    shows_refused_starts=False,
    has_incarnations=False,
    follows_masks=False,
    ends_reminders=False,
    replaces_drafts=False,
    can_be_retraced=False,
    supervises_attempts=False,
    has_codec=False,
    trusts_exceptions=False,
)
PYTHON: Final = Semantics(
    has_separate_threads=True,
    reserves_events=True,
    owns_children=True,
    keeps_null=True,
    shows_refused_starts=True,
    has_incarnations=True,
    follows_masks=True,
    ends_reminders=True,
    replaces_drafts=True,
    can_be_retraced=True,
    supervises_attempts=True,
    has_codec=True,
    trusts_exceptions=True,
)


class Plan:
    """A registered WfSpec, compiled."""

    def __init__(self, spec: WfSpec, active: int = version.KNOWN) -> None:
        self.spec = spec
        self.name = spec.id.name
        self.is_task = is_task_name(self.name)
        """Whether its runs are standalone tasks (`standalone.py`)."""
        self.threads = {name: _thread(spec.id, name, thread) for name, thread in sorted(spec.thread_specs.items())}
        self.entrypoint = self.threads[spec.entrypoint_thread_name]
        self.task_node = next((x for x in self.entrypoint.nodes.values() if self.is_task and x.kind == Kind.TASK), None)
        """The step of a standalone task."""
        declared = self.entrypoint.types if spec.module else {}
        self.string_inputs = [name for name, each in declared.items() if each.primitive_type == STR]
        """The variables of a WfSpec with a module for which a start's value can be converted to a STR."""
        identifying = [name for name, each in declared.items() if self.is_task and _identifies(each)]
        self.indexed_arguments = identifying[: limits.ARGUMENTS_INDEXED_MAX]
        """The parameters by which the runs of a standalone task are indexed."""
        self.variables: dict[str, ThreadVarDef] = {}
        for thread in self.threads.values():
            self.variables.update(thread.variables)
        self.indexed_variables = {name for name, each in self.variables.items() if each.searchable or each.json_indexes}
        self.has_conditions = any(Kind.WAIT_FOR_CONDITION in thread.kinds for thread in self.threads.values())
        waits = (each.node.external_event for thread in self.threads.values() for each in thread.nodes.values())
        self.events_since_start = sorted(
            {each.external_event_def_id.name for each in waits if each.drops_earlier}
            | {each.external_event_def_id.name for each in self.entrypoint.spec.interrupt_defs if each.drops_earlier}
        )
        """The events that a run drops if they were sent before its start."""
        self.further_waits: dict[tuple[str, str, str], bool] = {}
        """The cache of `further_waits.may_follow`."""
        self.has_blocks = any(Kind.ACQUIRE in thread.kinds for thread in self.threads.values())
        """Whether it has blocks under a limit."""
        self.has_limits = any(limits_of(x.node) for thread in self.threads.values() for x in thread.nodes.values())
        self.handlers_may_need_permits = self.has_blocks and _handlers_may_need_permits(spec)
        self.concurrent_handlers = frozenset(
            each.handler_spec_name for each in self.entrypoint.spec.interrupt_defs if each.concurrent
        )
        """The names of the handlers that do not pause the other threads."""
        self.has_retention = any(thread.retention_ms is not None for thread in self.threads.values())
        self.has_indexed_documents = any(thread.indexed_documents for thread in self.threads.values())
        self.retention = _retention(spec)
        self.steps_kept = spec.retention_policy.steps_kept
        self.hold_ms = spec.retention_policy.seconds_holding_failures * 1000
        """How long a thread holds an error that nothing will catch. 0: not at all."""
        self.restarts = any(node.node.exit.HasField("restart") for node in self.entrypoint.nodes.values())
        self.drops_history = bool(self.steps_kept) or self.restarts
        self.semantics = PYTHON if spec.module else LITTLEHORSE
        self._active = active
        self.programs = Programs(spec) if version.TYPED_ANALYSES.is_in(active) else UntypedPrograms(spec)

    @cached_property
    def capacity(self) -> RunCapacity:
        """The limits of its values. A job has no language version, so the active version decides."""
        if not self.spec.module:
            return SMALL
        return capacity_of(self._active if self.is_task else self.programs.module.definitions.language)

    @property
    def has_large_values(self) -> bool:
        """Whether an input, the arguments of a call or a result may have `limits.LARGE_VALUE_BYTES_MAX`."""
        return self.capacity is not SMALL

    @property
    def outlasts_lost_results(self) -> bool:
        """Whether a call succeeds although its result cannot be sent. Any client may read the result of a job."""
        is_workflow = bool(self.spec.module) and not self.is_task
        return is_workflow and version.LOST_RESULTS.is_in(self.programs.module.definitions.language)

    @cached_property
    def guards_keys(self) -> bool:
        """Whether its waits guard their keys against doubled events, and its sends can be refused for that."""
        return bool(self.spec.module) and version.GUARDED_KEYS.is_in(self.programs.module.definitions.language)

    @cached_property
    def reports_stuck_forms(self) -> bool:
        """Whether a form that nobody can answer gets an earlier assignee or a new link, or else is an incident."""
        return bool(self.spec.module) and version.STUCK_FORMS.is_in(self.programs.module.definitions.language)

    @cached_property
    def reports_late_events(self) -> bool:
        """Whether its waits guard their keys however they end, and for as long as their run is kept."""
        return bool(self.spec.module) and version.LATE_EVENTS.is_in(self.programs.module.definitions.language)

    @cached_property
    def keeps_classes(self) -> bool:
        """Whether the calls of a new run have `ScheduledTask.keeps_classes`."""
        if self.is_task or not self.spec.module:
            return self.is_task
        return version.KEPT_CLASSES.is_in(self.programs.module.definitions.language)

    @cached_property
    def declarations(self) -> Mapping[str, DeclaredTask]:
        """The tasks that another program serves, by name."""
        return self.programs.typed.notes.declarations

    @cached_property
    def _is_strict(self) -> bool:
        return "is_strict" in self.spec.module and bool(self.programs.notes.is_strict)  # Most notes are never parsed.

    def is_strict_in(self, state: Readable) -> bool:
        """Returns whether every input, event and answer for this version gets the strict check."""
        return self._is_strict and version.STRICT_WORKFLOWS.is_active(state)

    def declares(self, call: TaskNode) -> bool:
        """Earlier releases stored no declarations, but their calls of a Python function name its revision."""
        return not call.task_def_revision or call.task_def_id.name in self.declarations

    @cached_property
    def batches(self) -> dict[str, dict[str, CollectCall]]:
        """By the names of the ThreadSpec and of a wait."""
        return {name: batches_of(self.spec, name, self.programs) for name in self.threads}


def _is_indexed_document(variable: ThreadVarDef) -> bool:
    is_scalar = variable.var_def.type_def.primitive_type in (BOOL, DOUBLE, INT, STR)
    return not is_scalar and (variable.searchable or bool(variable.json_indexes))


def _thread(wf_spec_id: WfSpecId, name: str, spec: ThreadSpec) -> ThreadPlan:
    plan = ThreadPlan(name, spec)
    for node_name, node in sorted(spec.nodes.items()):
        if (kind := kind_of(node)) == Kind.UNKNOWN:
            raise ValueError(f"node {node_name} of thread {name} has no type; registration refuses such WfSpecs")
        fresh = NodeRun(wf_spec_id=wf_spec_id, thread_spec_name=name, node_name=node_name, status=RUNNING)
        # The contract has no NodeRun of type NOP; clients know it by its `node_name`.
        getattr(fresh, Kind.ENTRYPOINT if kind == Kind.NOP else kind).SetInParent()
        edges = tuple(_edge(edge, node_name) for edge in node.outgoing_edges)
        plan.nodes[node_name] = NodePlan(node_name, kind, node, edges, fresh)
        if kind == Kind.ENTRYPOINT:
            plan.entrypoint = node_name
        elif kind == Kind.TASK:
            plan.nodes[node_name].fresh_task = fresh_task_run(node.task, wf_spec_id)
    for interrupt in reversed(spec.interrupt_defs):  # the first handler for an event wins
        plan.interrupts[interrupt.external_event_def_id.name] = interrupt.handler_spec_name
    if spec.retention_policy.HasField("seconds_after_thread_termination"):
        plan.retention_ms = spec.retention_policy.seconds_after_thread_termination * 1000
    plan.variables = {variable.var_def.name: variable for variable in spec.variable_defs}
    plan.types = {name: variable.var_def.type_def for name, variable in plan.variables.items()}
    plan.indexed_documents = tuple(name for name, each in plan.variables.items() if _is_indexed_document(each))
    plan.kinds = frozenset(node.kind for node in plan.nodes.values())
    used = {name for node in plan.nodes.values() for name in _outputs_used(node)}
    for node_plan in plan.nodes.values():
        node_plan.keeps_output = node_plan.name in used
    return plan


def _identifies(declared: TypeDefinition) -> bool:
    return not declared.masked and (declared.is_any or declared.primitive_type in (STR, INT))


def fresh_task_run(node: TaskNode, wf_spec_id: WfSpecId) -> TaskRun:
    """Returns the template of a TASK node's TaskRuns, with a first attempt that has not started."""
    policy = {field.name: value for field, value in node.ListFields() if field.name in POLICY}
    attempts = limits.TASK_ATTEMPTS_MAX if node.unlimited_retries else 1 + node.retries
    fresh = TaskRun(timeout_seconds=node.timeout_seconds, total_attempts=attempts, **policy)
    fresh.source.wf_spec_id.CopyFrom(wf_spec_id)
    fresh.attempts.add()
    return fresh


def _edge(edge: Edge, source: str) -> EdgePlan:
    kind, mutations = edge.WhichOneof("edge_condition"), tuple(edge.variable_mutations)
    output_to = mutations[0].lhs_name if len(mutations) == 1 and _assigns_output(mutations[0], source) else None
    return EdgePlan(edge.sink_node_name, None if kind is None else getattr(edge, kind), mutations, output_to)


def _assigns_output(mutation: VariableMutation, node_name: str) -> bool:
    """Returns whether the mutation assigns the node's whole output to a whole variable, without a cast."""
    plain = VariableMutation(lhs_name=mutation.lhs_name, operation=ASSIGN)
    plain.rhs_assignment.node_output.node_name = node_name
    return mutation == plain


def _outputs_used(plan: NodePlan) -> set[str]:
    """Returns the nodes whose stored outputs this node reads, in its own work or on its edges.

    Its edges get its own output directly. After a handled failure there is none, so they read that of an earlier run.
    """
    work, edges = Node(), Node()
    work.CopyFrom(plan.node)
    work.ClearField("outgoing_edges")
    edges.outgoing_edges.extend(plan.node.outgoing_edges)
    on_edges = node_outputs_used(edges)
    if not plan.node.failure_handlers:
        on_edges.discard(plan.name)
    return node_outputs_used(work) | on_edges


def limits_of(node: Node) -> set[str]:
    """Returns the limits for which the step itself waits."""
    return {each.limit for each in (*node.acquire.permits, *node.task.permits)}


def _handlers_may_need_permits(spec: WfSpec) -> bool:
    pending = {each.handler_spec_name for each in spec.thread_specs[spec.entrypoint_thread_name].interrupt_defs}
    unseen = set(spec.thread_specs)
    while pending := pending & unseen:
        unseen -= pending
        nodes = [node for name in pending for node in spec.thread_specs[name].nodes.values()]
        if any(limits_of(each) or each.HasField("wait_for_child_wf") for each in nodes):
            return True
        starts = [each.start_multiple_threads for each in nodes]
        pending = {name for each in starts for name in (each.thread_spec_name, *each.group.branches)}
    return False


def _retention(spec: WfSpec) -> Retention:
    if not spec.retention_policy.HasField("seconds_after_wf_termination"):
        return Retention()
    source = Retention.BUILT_IN if is_task_name(spec.id.name) and not spec.declares_retention else Retention.CODE
    return Retention(seconds=spec.retention_policy.seconds_after_wf_termination, source=source)
