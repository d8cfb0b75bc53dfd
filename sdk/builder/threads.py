"""`ThreadBuilder`, which a workflow's functions receive and which turns their steps into a ThreadSpec.

Each step becomes a graph node. The builder refuses structural mistakes: a step after the end, a duplicate variable, or
a builder that is used after its function has returned. It leaves type checks to the cluster, which has the definitions.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Protocol

from konik.api.pb.enums_pb2 import LHErrorType, VariableType
from konik.api.pb.expressions_pb2 import (
    ExponentialBackoffRetryPolicy,
    TaskNode,
    VariableAssignment,
    VariableMutation,
    VariableMutationType,
)
from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.ids_pb2 import ExternalEventDefId, StructDefId, TaskDefId, WorkflowEventDefId
from konik.api.pb.values_pb2 import TypeDefinition
from konik.api.pb.wf_spec_pb2 import (
    EntrypointNode,
    ExitNode,
    ExternalEventNode,
    FailureDef,
    FailureHandlerDef,
    InterruptDef,
    Node,
    RunChildWfNode,
    SleepNode,
    StartMultipleThreadsNode,
    StartThreadNode,
    ThreadRetentionPolicy,
    ThreadSpec,
    ThrowEventNode,
    WaitForChildWfNode,
    WaitForConditionNode,
    WaitForThreadsNode,
    WaitForThreadsStrategy,
)
from konik.sdk.builder.expressions import Comparison, Expression, NodeOutput, assignment_of, condition_of
from konik.sdk.builder.failures import WaitForThreadsOutput, errors, exceptions, name_suffix
from konik.sdk.builder.graph import Graph, IfStatement
from konik.sdk.builder.programs import record_steps
from konik.sdk.builder.text import FormatString
from konik.sdk.builder.variables import WfRunVariable
from konik.sdk.clock import seconds
from konik.sdk.errors import WorkflowError

ThreadFunction = Callable[["ThreadBuilder"], object]
Inputs = Mapping[str, object]

LATEST = -1


def whole_seconds(duration: int | timedelta) -> int:
    """Converts a duration to whole seconds. Raises WorkflowError if it is negative or has a fraction of a second."""
    whole = int(seconds(duration))
    if whole != seconds(duration) or whole < 0:
        raise WorkflowError(f"a duration must be a non-negative whole number of seconds, not {seconds(duration)}")
    return whole


@dataclass(frozen=True)
class TaskDefaults:
    """The options of a task that does not set its own."""

    timeout_seconds: int | None = None
    retries: int | None = None
    exponential_backoff: ExponentialBackoffRetryPolicy | None = None


class WorkflowScope(Protocol):
    """What the threads of one workflow share while it is compiled. `Workflow` implements it."""

    task_defaults: TaskDefaults
    tasks_without_retries: list[str]

    def current_thread(self) -> ThreadBuilder: ...

    def add_thread(self, name: str, function: ThreadFunction) -> str: ...

    def register_external_event(self, name: str, payload: Any, config: CorrelatedEventConfig | None) -> None: ...

    def register_workflow_event(self, name: str, payload: Any) -> None: ...


class SpawnedThread:
    """A started thread, for `wait_for_threads`. `number` is the variable that holds its thread number."""

    def __init__(self, name: str, number: WfRunVariable) -> None:
        self.name = name
        self.number = number


class SpawnedThreads:
    """Several started threads, to wait for together."""

    def __init__(self, threads: WaitForThreadsNode) -> None:
        self.threads = threads

    @classmethod
    def from_list(cls, *spawned: SpawnedThread) -> SpawnedThreads:
        """Combines threads that were started individually."""
        threads = [WaitForThreadsNode.ThreadToWaitFor(thread_run_number=assignment_of(one.number)) for one in spawned]
        return cls(WaitForThreadsNode(threads=WaitForThreadsNode.ThreadsToWaitFor(threads=threads)))


class SpawnedChildWf:
    """A child run that was started by the RUN_CHILD_WF node named `node_name`."""

    def __init__(self, node_name: str, thread: ThreadBuilder) -> None:
        self.node_name = node_name
        self.thread = thread


class ThreadBuilder:
    """Records the steps of one workflow thread, in the order in which its methods are called.

    No step runs at that time. A step returns a `NodeOutput`, which represents its run-time result. A step's argument
    may be such an output, a variable, an expression built from them, or a constant. Python's own `if`, `while` and
    `try` execute at compile time. For run-time control flow, use `do_if`, `do_while` and the handlers.
    """

    def __init__(self, workflow: WorkflowScope) -> None:
        self._workflow = workflow
        self._graph = Graph()
        self._graph.add("entrypoint", Node(entrypoint=EntrypointNode()))
        self._variables: dict[str, WfRunVariable] = {}
        self._interrupts: list[InterruptDef] = []
        self._retention: ThreadRetentionPolicy | None = None
        self._finished = False

    @property
    def is_finished(self) -> bool:
        """Whether the thread's function has returned, so that no step can be added."""
        return self._finished

    def finish(self) -> ThreadSpec:
        """Ends the thread after its last step, and returns the ThreadSpec."""
        if not self._graph.is_ended:
            self._graph.add("exit", Node(exit=ExitNode()))
        self._finished = True
        return ThreadSpec(
            nodes=self._graph.nodes,
            variable_defs=[variable.declaration for variable in self._variables.values()],
            interrupt_defs=self._interrupts,
            retention_policy=self._retention,
        )

    def _add(self, label: str, node: Node) -> str:
        if self._finished:
            raise WorkflowError(
                f"{label!r} is added to a thread whose function has returned; use the builder inside it"
            )
        return self._graph.add(label, node)

    def _output(self, label: str, node: Node) -> NodeOutput:
        return NodeOutput(self._add(label, node), self)

    def add_mutation(self, mutation: VariableMutation) -> None:
        """Changes a variable between the previous step and the next one."""
        self._graph.mutate(mutation)

    def with_retention_policy(self, policy: ThreadRetentionPolicy) -> None:
        """Sets how long the cluster keeps the thread after it has finished. By default it keeps it forever."""
        self._retention = policy

    # Variables. They belong to this thread and are visible to its child threads. They are null until they get a value.

    def declare_bool(self, name: str, default_value: object = None) -> WfRunVariable:
        """Declares a BOOL variable."""
        return self.add_variable(name, VariableType.BOOL, default_value)

    def declare_int(self, name: str, default_value: object = None) -> WfRunVariable:
        """Declares an INT variable, which has 64 bits."""
        return self.add_variable(name, VariableType.INT, default_value)

    def declare_str(self, name: str, default_value: object = None) -> WfRunVariable:
        """Declares a STR variable."""
        return self.add_variable(name, VariableType.STR, default_value)

    def declare_double(self, name: str, default_value: object = None) -> WfRunVariable:
        """Declares a DOUBLE variable, which is Python's float."""
        return self.add_variable(name, VariableType.DOUBLE, default_value)

    def declare_bytes(self, name: str, default_value: object = None) -> WfRunVariable:
        """Declares a BYTES variable."""
        return self.add_variable(name, VariableType.BYTES, default_value)

    def declare_json_arr(self, name: str, default_value: object = None) -> WfRunVariable:
        """Declares a JSON_ARR variable, for a list."""
        return self.add_variable(name, VariableType.JSON_ARR, default_value)

    def declare_json_obj(self, name: str, default_value: object = None) -> WfRunVariable:
        """Declares a JSON_OBJ variable, for a dict or a dataclass."""
        return self.add_variable(name, VariableType.JSON_OBJ, default_value)

    def declare_timestamp(self, name: str, default_value: object = None) -> WfRunVariable:
        """Declares a TIMESTAMP variable, for an aware datetime."""
        return self.add_variable(name, VariableType.TIMESTAMP, default_value)

    def declare_wf_run_id(self, name: str, default_value: object = None) -> WfRunVariable:
        """Declares a WF_RUN_ID variable, for the id of a run."""
        return self.add_variable(name, VariableType.WF_RUN_ID, default_value)

    def declare_struct(self, name: str, struct_def: str, struct_def_version: int = LATEST) -> WfRunVariable:
        """Declares a variable for a struct of this StructDef. Version -1 means the latest."""
        return self._declare(
            name, TypeDefinition(struct_def_id=StructDefId(name=struct_def, version=struct_def_version))
        )

    def add_variable(self, name: str, variable_type: VariableType, default_value: object = None) -> WfRunVariable:
        """Declares a variable of a primitive type. `declare_int` and the like are shorthands for it."""
        variable = self._declare(name, TypeDefinition(primitive_type=variable_type))
        return variable if default_value is None else variable.with_default(default_value)

    def _declare(self, name: str, type_def: TypeDefinition) -> WfRunVariable:
        if name in self._variables:
            raise WorkflowError(f"the thread has a variable {name!r} already; choose another name")
        if self._graph.is_ended:
            raise WorkflowError(f"{name!r} cannot be declared after the end of the thread")
        self._variables[name] = WfRunVariable(name, type_def, self._workflow.current_thread)
        return self._variables[name]

    def mutate(self, variable: WfRunVariable, operation: VariableMutationType, value: object) -> None:
        """Changes a variable at this point of the thread. `variable.assign(value)` is the usual form."""
        variable.mutate(operation, value)

    def format(self, text: str, *arguments: object) -> FormatString:
        """Formats a string with run-time values, like `str.format`: `wf.format("order {}", order_id)`."""
        return FormatString(text, *arguments)

    # Steps

    def execute(
        self,
        task: str | FormatString | WfRunVariable,
        *arguments: object,
        timeout_seconds: int | timedelta | None = None,
        retries: int | None = None,
        exponential_backoff: ExponentialBackoffRetryPolicy | None = None,
    ) -> NodeOutput:
        """Runs the named task on a worker. The arguments are passed by position.

        An attempt fails with TIMEOUT if it takes longer than `timeout_seconds`. A failed task is retried up to
        `retries` times, either immediately or with `exponential_backoff`. An option that is not given comes from the
        workflow.

        If the workflow does not set it either, the timeout is 60 s and there are **no retries**, so a worker that is
        killed during the task fails the run. Set `retries` on every task that is safe to run twice.
        """
        defaults = self._workflow.task_defaults
        if retries is None and defaults.retries is None:
            self._workflow.tasks_without_retries.append(task if isinstance(task, str) else "a task named at run time")
        node = TaskNode(
            variables=[assignment_of(argument) for argument in arguments],
            timeout_seconds=defaults.timeout_seconds if timeout_seconds is None else whole_seconds(timeout_seconds),
            retries=defaults.retries if retries is None else retries,
            exponential_backoff=exponential_backoff or defaults.exponential_backoff,
        )
        if isinstance(task, str):
            node.task_def_id.CopyFrom(TaskDefId(name=task))
            return self._output(task, Node(task=node))
        node.dynamic_task.CopyFrom(assignment_of(task))
        return self._output(task.text if isinstance(task, FormatString) else task.name, Node(task=node))

    def wait_for_event(
        self,
        event_name: str,
        timeout: int | timedelta | Expression = 0,
        correlation_id: str | Expression | None = None,
        mask_correlation_id: bool | None = None,
        auto_register: bool = False,
        return_type: Any = None,
        correlated_event_config: CorrelatedEventConfig | None = None,
    ) -> NodeOutput:
        """Waits for an external event. The output is the event's content.

        The step fails with TIMEOUT if no event arrives within `timeout`, in seconds or as a timedelta. 0 waits forever.
        With a `correlation_id`, the step receives a correlated event that was published under this key. The key is
        masked if it is a masked variable, and `mask_correlation_id` overrides that.

        The event is registered with the workflow if you pass `return_type` (the Python type of the content),
        `correlated_event_config` or `auto_register`.
        """
        masked = isinstance(correlation_id, WfRunVariable) and correlation_id.is_masked
        node = ExternalEventNode(
            external_event_def_id=ExternalEventDefId(name=event_name),
            timeout_seconds=_seconds(timeout) if isinstance(timeout, Expression) or timeout else None,
            correlation_key=None if correlation_id is None else assignment_of(correlation_id),
            mask_correlation_key=masked if mask_correlation_id is None else mask_correlation_id,
        )
        output = self._output(event_name, Node(external_event=node))
        if auto_register or return_type is not None or correlated_event_config is not None:
            self._workflow.register_external_event(event_name, return_type, correlated_event_config)
        return output

    def throw_event(
        self, event_name: str, content: object, auto_register: bool = False, return_type: Any = None
    ) -> NodeOutput:
        """Throws a workflow event, which clients can await.

        The event is registered with the workflow if you pass `return_type` (the Python type of the content) or
        `auto_register`.
        """
        node = ThrowEventNode(event_def_id=WorkflowEventDefId(name=event_name), content=assignment_of(content))
        output = self._output(f"throw-{event_name}", Node(throw_event=node))
        if auto_register or return_type is not None:
            self._workflow.register_workflow_event(event_name, return_type)
        return output

    def wait_for_condition(self, condition: Expression) -> NodeOutput:
        """Waits until the condition is true. It is evaluated again whenever one of its variables changes."""
        node = WaitForConditionNode(condition=condition_of(condition))
        return self._output("wait-for-condition", Node(wait_for_condition=node))

    def sleep(self, duration: int | timedelta | Expression) -> None:
        """Waits for a duration, in seconds or as a timedelta."""
        if not isinstance(duration, Expression) and whole_seconds(duration) == 0:
            raise WorkflowError("sleep(0) has no meaning; give a number of seconds above 0")
        self._add("sleep", Node(sleep=SleepNode(raw_seconds=_seconds(duration))))

    def sleep_until(self, moment: object) -> None:
        """Waits until a timestamp: an aware datetime, a TIMESTAMP, or an INT of epoch milliseconds."""
        self._add("sleep", Node(sleep=SleepNode(timestamp=assignment_of(moment))))

    def fail(self, failure_name: str, message: str, output: object = None) -> None:
        """Fails the thread with a business error, which a handler in a parent can catch by its name.

        `message` is for people, and `output` is the content that the handler receives.
        """
        failure = FailureDef(failure_name=failure_name, message=message)
        if output is not None:
            failure.content.CopyFrom(assignment_of(output))
        self._add(failure_name, Node(exit=ExitNode(failure_def=failure)))

    def complete(self, output: object = None) -> None:
        """Completes the thread successfully. The output of the entrypoint thread is the run's output."""
        content = None if output is None else assignment_of(output)
        self._add("complete", Node(exit=ExitNode(return_content=content)))

    # Branches

    def do_if(
        self, condition: Expression, body: ThreadFunction, else_body: ThreadFunction | None = None
    ) -> IfStatement[ThreadBuilder]:
        """Runs the steps of `body` if the condition is true. Chain `.do_else_if(…)` and `.do_else(…)` to it."""
        statement: IfStatement[ThreadBuilder] = IfStatement(self._graph, self, condition_of(condition), body)
        if else_body is not None:
            statement.do_else(else_body)
        return statement

    def do_while(self, condition: Expression, body: ThreadFunction) -> None:
        """Repeats the steps of `body` while the condition is true. It is evaluated before each iteration."""
        otherwise = condition_of(condition.negate()) if isinstance(condition, Comparison) else None
        self._graph.loop(condition_of(condition), otherwise, lambda: record_steps(body, self))

    # Failures and interrupts

    def handle_error(self, node: NodeOutput, handler: ThreadFunction, error_type: LHErrorType | None = None) -> None:
        """Runs `handler` and continues if the step fails with this technical error, or with any if none is given."""
        self._handle(node, handler, errors(error_type), "-FAILURE_TYPE_ERROR")

    def handle_exception(self, node: NodeOutput, handler: ThreadFunction, exception_name: str | None = None) -> None:
        """Runs `handler` and continues if the step fails with this business error, or with any if none is given."""
        self._handle(node, handler, exceptions(exception_name), "")

    def handle_any_failure(self, node: NodeOutput, handler: ThreadFunction) -> None:
        """Runs `handler` and continues if the step fails in any way."""
        self._handle(node, handler, FailureHandlerDef(), "-any-failure")

    def _handle(self, node: NodeOutput, handler: ThreadFunction, failure: FailureHandlerDef, for_all: str) -> None:
        assignment_of(node)  # refuses a step of another thread
        suffix = name_suffix(failure) or for_all
        failure.handler_spec_name = self._workflow.add_thread(f"exn-handler-{node.node_name}{suffix}", handler)
        self._graph.nodes[node.node_name].failure_handlers.append(failure)

    def add_interrupt_handler(self, event_name: str, handler: ThreadFunction, event_type: Any = None) -> None:
        """Halts this thread and runs `handler` each time the event arrives.

        The event's content is the handler's variable `INPUT`. With `event_type`, the Python type of the content, the
        event is registered with the workflow.
        """
        thread = self._workflow.add_thread(f"interrupt-{event_name}", handler)
        event = ExternalEventDefId(name=event_name)
        self._interrupts.append(InterruptDef(external_event_def_id=event, handler_spec_name=thread))
        if event_type is not None:
            self._workflow.register_external_event(event_name, event_type, None)

    # Threads and child workflows

    def spawn_thread(self, function: ThreadFunction, thread_name: str, input: Inputs | None = None) -> SpawnedThread:
        """Starts a concurrent child thread. `input` gives values to the variables that it declares.

        To wait for it, pass `SpawnedThreads.from_list(thread)` to `wait_for_threads`.
        """
        node = StartThreadNode(thread_spec_name=self._workflow.add_thread(thread_name, function))
        _fill(node.variables, input)
        number = self._remember(self._add(thread_name, Node(start_thread=node)), VariableType.INT)
        return SpawnedThread(thread_name, number)

    def spawn_thread_for_each(
        self, items: Expression, function: ThreadFunction, thread_name: str, input: Inputs | None = None
    ) -> SpawnedThreads:
        """Starts a thread for each item of a list. The item is the thread's variable `INPUT`, if it declares one."""
        node = StartMultipleThreadsNode(
            thread_spec_name=self._workflow.add_thread(thread_name, function), iterable=assignment_of(items)
        )
        _fill(node.variables, input)
        numbers = self._remember(self._add(thread_name, Node(start_multiple_threads=node)), VariableType.JSON_ARR)
        return SpawnedThreads(WaitForThreadsNode(thread_list=assignment_of(numbers)))

    def _remember(self, node_name: str, variable_type: VariableType) -> WfRunVariable:
        """Keeps the numbers of started threads in a variable that is named like their node."""
        variable = self.add_variable(node_name, variable_type)
        variable.assign(NodeOutput(node_name, self))
        return variable

    def wait_for_threads(
        self, spawned: SpawnedThreads, strategy: WaitForThreadsStrategy = WaitForThreadsStrategy.WAIT_FOR_ALL
    ) -> WaitForThreadsOutput:
        """Waits for started threads. `strategy` selects all, the first to finish, or the first to succeed."""
        node = Node(wait_for_threads=spawned.threads)
        node.wait_for_threads.strategy = strategy
        return WaitForThreadsOutput(self._add("threads", node), self, node.wait_for_threads, self._workflow.add_thread)

    def run_wf(self, wf_spec_name: str, inputs: Inputs | None = None, child_id: object = None) -> SpawnedChildWf:
        """Starts a child run of another workflow's latest version. Without `child_id`, the cluster generates its id."""
        node = RunChildWfNode(
            wf_spec_name=wf_spec_name,
            major_version=LATEST,
            child_id=None if child_id is None else assignment_of(child_id),
        )
        _fill(node.inputs, inputs)
        return SpawnedChildWf(self._add(f"run-{wf_spec_name}", Node(run_child_wf=node)), self)

    def wait_for_child_wf(self, child: SpawnedChildWf) -> NodeOutput:
        """Waits for a child run that this thread started. The output is that run's output."""
        if child.thread is not self:
            raise WorkflowError("the child run was started by another thread; wait for it there")
        node = WaitForChildWfNode(
            child_wf_run_id=assignment_of(NodeOutput(child.node_name, self)), child_wf_run_source_node=child.node_name
        )
        return self._output("wait", Node(wait_for_child_wf=node))


def _seconds(duration: int | timedelta | Expression) -> VariableAssignment:
    return assignment_of(duration if isinstance(duration, Expression) else whole_seconds(duration))


def _fill(target: Any, inputs: Inputs | None) -> None:
    """Protobuf maps of messages can only be filled in place."""
    for name, value in (inputs or {}).items():
        target[name].CopyFrom(assignment_of(value))
