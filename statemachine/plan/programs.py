"""The linked programs of a WfSpec that has a module."""

import json
from collections import Counter
from contextlib import suppress
from functools import cached_property
from typing import Any

from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import Node, WfSpec
from konik.api.programs import exchanges, tree
from konik.api.programs.class_names import ClassNames
from konik.api.programs.notes import BLANK, CLASS_CHECK, VALIDATIONS, ClassCheck, DeclaredTask, Notes
from konik.api.programs.serialization import dump, parse_block
from konik.api.programs.walker import find, rewrite
from konik.statemachine import version
from konik.statemachine.plan import job_types
from konik.statemachine.plan.batch_uses import BatchUses
from konik.statemachine.plan.clauses import UNDO_STACK, Clauses
from konik.statemachine.plan.conditions import Conditions
from konik.statemachine.plan.dataflow import Dataflow
from konik.statemachine.plan.declared_results import DeclaredResult
from konik.statemachine.plan.fixed_values import FixedValues
from konik.statemachine.plan.labels import Label, label
from konik.statemachine.plan.node_code import CodeSearch, loop_variables
from konik.statemachine.plan.notes import checked_notes, class_checks_in
from konik.statemachine.plan.structure import WorkflowStructure
from konik.statemachine.plan.usages import Usages
from konik.statemachine.plan.value_flows import ValueFlows
from konik.statemachine.programs.codec import WireType
from konik.statemachine.programs.codec.screens import InputScreens
from konik.statemachine.programs.documents import ELEMENTS_MAX, elements
from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.programs.module import Expression, Module, Program, link_module
from konik.statemachine.programs.values.classes import ExceptionClass
from konik.statemachine.rejection import Rejection
from konik.statemachine.values.walk import walk


class Programs:
    """Links each program on first use and keeps it. Linking raises InvalidProgram, but not for a registered WfSpec."""

    # `released/untyped/` replaces these for the entries of earlier versions.
    search = CodeSearch()
    batch_uses = BatchUses()
    _clauses_class: type[Clauses] = Clauses
    _conditions_class: type[Conditions] = Conditions
    _dataflow_class: type[Dataflow] = Dataflow
    _flows_class: type[ValueFlows] = ValueFlows
    _usages_class: type[Usages] = Usages

    def __init__(self, spec: WfSpec, active: int = version.KNOWN) -> None:
        self._spec = spec
        self._active = active
        self._elements = 0
        self._statements: dict[str, Program] = {}
        self._expressions: dict[str, Expression] = {}
        self._dataflows: dict[str, Dataflow | None] = {}
        self._without_handover: dict[str, Program] = {}
        self._output_types: dict[tuple[str, str], tree.Json] = {}
        self._declared_results: dict[str, DeclaredResult] = {}
        self._declared_answers: dict[tuple[str, str], DeclaredResult] = {}
        self._declared_contents: dict[tuple[str, bool], DeclaredResult] = {}
        self._checked_types: dict[exchanges.Key, WireType] = {}

    @cached_property
    def module(self) -> Module:
        return link_module(self._counted(self._spec.module), self._active)

    @property
    def class_names(self) -> ClassNames | None:
        """None also for a WfSpec without a module, which can be the child of one that has it."""
        return self.module.class_names if self._spec.module else None

    @cached_property
    def owned(self) -> dict[str, frozenset[str]]:
        """The names that each ThreadSpec owns."""
        return {
            name: frozenset((*thread.temporaries, *(each.var_def.name for each in thread.variable_defs)))
            for name, thread in self._spec.thread_specs.items()
        }

    @cached_property
    def loop_variables(self) -> dict[str, list[str]]:
        """The targets of each ThreadSpec's `for` loops that have steps, and of the `parallel` that starts it."""
        return {name: loop_variables(thread) for name, thread in self._spec.thread_specs.items()}

    @cached_property
    def dataflow(self) -> Dataflow:
        """Only migrations need it. Raises FAILED_PRECONDITION."""
        return self._dataflow_class(self._spec, self.module.definitions.inputs)

    def dataflow_of(self, thread: str) -> Dataflow | None:
        """Returns None for a ThreadSpec that is too complex to analyse."""
        if thread not in self._dataflows:
            try:
                self._dataflows[thread] = self._dataflow_class(self._spec, self.module.definitions.inputs, thread)
            except Rejection:
                self._dataflows[thread] = None
        return self._dataflows[thread]

    @cached_property
    def document(self) -> Any:
        """The module's JSON. Running a program does not need it."""
        return json.loads(self._spec.module or "{}")

    @cached_property
    def notes(self) -> Notes:
        return checked_notes(self.document)

    @property
    def typed(self) -> Programs:
        """The programs whose module has the types of the inputs. A job keeps those outside the module that it runs."""
        return self._of_job_types or self

    @cached_property
    def checking(self) -> Programs:
        """Like `typed`. A job's types are in the language version that reads every value which its worker reads."""
        return self._job_types_in(version.CHECKED_JOBS.version) or self

    @cached_property
    def _of_job_types(self) -> Programs | None:
        return self._job_types_in(version.JOB_TYPES.version)

    def _job_types_in(self, language: int) -> Programs | None:
        """Types that are malformed or exceed the limits of a module count as none."""
        if self._spec.job.types:
            with suppress(InvalidProgram):
                found = Programs(WfSpec(module=job_types.module_of(self._spec.job.types, language)))
                found.module.definitions.codec.link(found.document["result"])
                found.has_masks = self.has_masks
                return found
        return None

    def declared_result(self, task: str) -> DeclaredResult | None:
        """Returns None unless the notes declare the task with a well-formed type."""
        if task not in self._declared_results and (declared := self.notes.declarations.get(task)) is not None:
            with suppress(InvalidProgram):
                self._declared_results[task] = self._linked(declared)
        return self._declared_results.get(task)

    def declared_content(self, cls: ExceptionClass, is_strict: bool) -> DeclaredResult:
        """Describes the content of a declared task's business error as if it were the result."""
        if (key := (cls.id, is_strict)) not in self._declared_contents:
            task = DeclaredTask(cls.content, "", is_strict, self.notes.on_value("failure", cls.name))
            self._declared_contents[key] = self._linked(task)
        return self._declared_contents[key]

    def output_type(self, thread: str, node: str) -> tree.Json:
        """Returns the type as which the code after a step reads its output, or `exchanges.UNKNOWN`."""
        if (thread, node) not in self._output_types:
            spec = self._spec.thread_specs[thread]
            self._output_types[thread, node] = exchanges.output_type(spec.nodes[node], spec)
        return self._output_types[thread, node]

    def form_type(self, thread: str, node: str) -> tree.Json:
        name = self._spec.thread_specs[thread].nodes[node].user_task.user_task_def_name
        return exchanges.form_type(self.output_type(thread, node), name, self.document)

    def declared_answer(self, thread: str, node: str) -> DeclaredResult:
        """Describes the answer to a form as if it were the result of a strict task."""
        if (thread, node) not in self._declared_answers:
            self._declared_answers[thread, node] = self._linked(DeclaredTask(self.form_type(thread, node), "", True))
        return self._declared_answers[thread, node]

    @cached_property
    def event_types(self) -> dict[str, list[tree.Json]]:
        """The distinct types of each event whose content a program reads."""
        found: dict[str, list[tree.Json]] = {}
        for (kind, name), each in exchanges.exchanged(self._spec, self.document):
            if kind == "event" and each != exchanges.UNKNOWN and each not in found.setdefault(name, []):
                found[name].append(each)
        return found

    @cached_property
    def strict_inputs(self) -> dict[str, DeclaredResult]:
        """Describes each typed input as if it were the result of a strict task."""
        types = self.document.get("variables", {})
        names = [each for each in sorted(self.document.get("inputs", ())) if each in types]
        tasks = {name: DeclaredTask(types[name], "", True, self.notes.on_value("input", name)) for name in names}
        return {name: self._linked(task) for name, task in tasks.items()}

    @cached_property
    def may_have_sealed(self) -> bool:
        """False only if no type of the module has a `Sealed` part."""
        return 'sealed"' in self._spec.module

    def is_default(self, name: str, value: VariableValue) -> bool:
        """Returns whether the value is the default of that input."""
        variables = self._spec.thread_specs[self._spec.entrypoint_thread_name].variable_defs
        return any(x.var_def.name == name and not x.required and x.var_def.default_value == value for x in variables)

    @cached_property
    def may_validate(self) -> bool:
        """False if no step validates a value. It parses no notes."""
        return VALIDATIONS in self._spec.module

    def is_validation(self, node: Node, kind: str = VALIDATIONS) -> bool:
        """Returns whether the compiler has added the step to validate a value. Most notes are never parsed."""
        if not self.may_validate or not node.HasField("task"):
            return False
        return node.task.task_def_id.name in self.notes.values.get(kind, BLANK).parts

    @cached_property
    def class_checks(self) -> dict[exchanges.Key, ClassCheck]:
        """For each value from outside whose class may have to judge it. Most notes are never parsed."""
        has_any = CLASS_CHECK in self._spec.module or CLASS_CHECK in self._spec.job.types
        return class_checks_in(self.checking.notes) if has_any else {}

    def checked_type(self, key: exchanges.Key) -> WireType:
        """Returns the type in one of the `class_checks`. A malformed one counts as `any`."""
        if key not in self._checked_types:
            codec = self.checking.module.definitions.codec
            try:
                self._checked_types[key] = codec.link(self.class_checks[key].type)
            except InvalidProgram:
                self._checked_types[key] = codec.link("any")
        return self._checked_types[key]

    def _linked(self, task: DeclaredTask) -> DeclaredResult:
        return DeclaredResult(task, self.module.definitions.codec, self.notes, self.module.definitions.language)

    def argument_types(self, task: str) -> list[tree.Json]:
        """Returns the types in which a workflow or a job passes its arguments to the task."""
        return exchanges.argument_types(self._spec, self.typed.document, task)

    @cached_property
    def input_screens(self) -> InputScreens:
        definitions = self.module.definitions
        return InputScreens(definitions.variables, self.notes, definitions.language)

    @cached_property
    def sent_types(self) -> dict[exchanges.Key, tree.Json]:
        """The types of the result, the replies and the failures. A job has only the first, if any."""
        if "inputs" not in self.document:
            return {("result", ""): self.typed.document["result"]} if self._of_job_types else {}
        exchanged = exchanges.exchanged(self._spec, self.document)
        return {key: each for key, each in exchanged if key[0] in ("result", "reply", "failure")}

    @cached_property
    def structure(self) -> WorkflowStructure:
        return WorkflowStructure(self._spec, self.document, self.search)

    @cached_property
    def fixed_values(self) -> FixedValues:
        return FixedValues(self._spec, self.module.definitions.inputs)

    @cached_property
    def usages(self) -> Usages:
        return self._usages_class(self._spec)

    @cached_property
    def flows(self) -> ValueFlows:
        """Only migrations need it. Raises FAILED_PRECONDITION."""
        return self._flows_class(self._spec, self.module.definitions.inputs)

    @cached_property
    def has_masks(self) -> bool:
        return any(getattr(part, "masked", False) for _, part in walk(self._spec, ""))

    @cached_property
    def conditions(self) -> Conditions:
        return self._conditions_class(self._spec, self.owned[self._spec.entrypoint_thread_name])

    @cached_property
    def clauses(self) -> dict[str, Clauses]:
        """The `try` statements of each thread, by the name of its ThreadSpec."""
        return {name: self._clauses_class(thread) for name, thread in self._spec.thread_specs.items()}

    @cached_property
    def statements_of_steps(self) -> Counter[tuple[Label, str]]:
        """Counts the steps by their labels and the Python statements that they are part of."""
        nodes = (node for thread in self._spec.thread_specs.values() for node in thread.nodes.values())
        return Counter((label(node), node.source) for node in nodes if not node.HasField("nop"))

    def statements(self, text: str) -> Program:
        """Links a program of statements. An empty string is a program that does nothing."""
        if text not in self._statements:
            self._statements[text] = self.module.statements(self._counted(text or "[]"))
        return self._statements[text]

    def without_handover(self, text: str) -> Program:
        """Links a program for a branch that keeps its compensations, because its result is discarded."""
        if text not in self._without_handover:
            self._without_handover[text] = self.module.statements(self._cut_handover(text))
        return self._without_handover[text]

    def _cut_handover(self, text: str) -> str:
        """Removes the statements with which a branch gives its compensations to its parent, before its EXIT."""
        block, handover = parse_block(text), set[tree.Node]()
        for call in find(block, tree.MethodCall):
            match call:
                case tree.MethodCall(tree.Var(parent), "extend", [tree.Var(own) as stack]):
                    if parent.startswith(UNDO_STACK) and own.startswith(UNDO_STACK):
                        handover |= {tree.Do(call), tree.Do(tree.MethodCall(stack, "clear"))}
        if not handover:
            return text or "[]"
        return dump(rewrite(block, lambda node: None if isinstance(node, tree.Do) and node in handover else node))

    def expression(self, text: str) -> Expression:
        if text not in self._expressions:
            self._expressions[text] = self.module.expression(self._counted(text))
        return self._expressions[text]

    def _counted(self, text: str) -> str:
        """Linking is not metered, so the size of everything that is linked bounds its time."""
        self._elements += elements(text)
        if self._elements > ELEMENTS_MAX:
            raise InvalidProgram(f"the module and programs of the WfSpec have more than {ELEMENTS_MAX:,} elements")
        return text
